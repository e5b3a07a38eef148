//! Undelivered events of closed rooms and of recordings: those of this node, and copies for other nodes.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_core::{PendingWebhook, mark_delivered, webhook_room_name};
use starling_media_types::id::RoomKey;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Closed rooms of each other node whose events this node keeps, about 10 kB each. Further ones are only on their own node's disk.
pub const COPIES_MAX: usize = 1_000;
/// Undelivered events of one recording that are kept. Beyond it, another node does not get the oldest.
const RECORDING_EVENTS_MAX: usize = 100;

/// Message to the node with the copies: one byte of version, then MessagePack with field names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum BackupMessage {
    /// Keep the events of a closed room. `room` is a number of the sending process.
    Keep { room: u64, events: Vec<PendingWebhook> },
    /// All events of this room are delivered.
    Forget { room: u64 },
}

/// The events, shared by the tasks of a node.
#[derive(Debug, Default)]
pub(crate) struct WebhookBackups(Mutex<BackupState>);

impl WebhookBackups {
    pub(crate) fn state(&self) -> MutexGuard<'_, BackupState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A closed room or a recording of this node.
#[derive(Debug, Default)]
struct Kept {
    events: Vec<PendingWebhook>,
    /// Node with a copy; `None` if this node is alone.
    backup: Option<MemberId>,
}

/// Events of another node's closed room or recording.
#[derive(Debug)]
struct Copied {
    room_name: String,
    events: Vec<PendingWebhook>,
}

#[derive(Debug, Default)]
pub(crate) struct BackupState {
    kept: BTreeMap<RoomKey, Kept>,
    /// Numbers that stand for recordings with undelivered events.
    recordings: BTreeMap<String, RoomKey>,
    copies: BTreeMap<(MemberId, u64), Copied>,
}

impl BackupState {
    /// Keeps the events of a closed room.
    pub(crate) fn closed(&mut self, room: RoomKey, events: Vec<PendingWebhook>) {
        self.kept.entry(room).or_default().events.extend(events);
    }

    /// Keeps an event of a recording. Returns its number: that of its earlier undelivered events, otherwise `room`.
    pub(crate) fn recording_changed(&mut self, recording: &str, room: RoomKey, event: PendingWebhook) -> RoomKey {
        let room = *self.recordings.entry(recording.to_owned()).or_insert(room);
        let events = &mut self.kept.entry(room).or_default().events;
        events.push(event);
        events.drain(..events.len().saturating_sub(RECORDING_EVENTS_MAX));
        room
    }

    /// Chooses one of the `others` for the copy of a room's events, the same as before if possible.
    pub(crate) fn copy(&mut self, room: RoomKey, others: &[&MemberId]) -> Option<(MemberId, Vec<PendingWebhook>)> {
        let kept = self.kept.get_mut(&room)?;
        if !kept.backup.as_ref().is_some_and(|backup| others.contains(&backup)) {
            kept.backup = others.first().map(|other| (*other).clone());
        }
        Some((kept.backup.clone()?, kept.events.clone()))
    }

    /// The rooms of whose events no living node has a copy.
    pub(crate) fn without_copy(&self, living: &BTreeSet<&MemberId>) -> Vec<RoomKey> {
        self.kept
            .iter()
            .filter(|(_, kept)| kept.backup.as_ref().is_none_or(|backup| !living.contains(backup)))
            .map(|(room, _)| *room)
            .collect()
    }

    /// Marks an event as delivered. Returns the node with the room's copy once that is not needed any more.
    pub(crate) fn delivered(&mut self, room: RoomKey, id: &str, url: &str, urls: &[String]) -> Option<MemberId> {
        let kept = self.kept.get_mut(&room)?;
        mark_delivered(&mut kept.events, id, url, urls);
        if !kept.events.is_empty() {
            return None;
        }
        self.recordings.retain(|_, recording| *recording != room);
        self.kept.remove(&room)?.backup
    }

    /// Handles a message of another node. Returns whether there was space for its events.
    pub(crate) fn receive(&mut self, from: &MemberId, message: BackupMessage) -> bool {
        let rooms = self.copies.range((from.clone(), 0)..=(from.clone(), u64::MAX)).map(|((_, room), _)| *room);
        match message {
            BackupMessage::Keep { room, .. } if rooms.filter(|other| *other != room).count() >= COPIES_MAX => {
                return false;
            }
            BackupMessage::Keep { room, events } => {
                let first = events.first().and_then(|first| first.event.read().ok()).unwrap_or_default();
                let room_name = webhook_room_name(&first).to_owned();
                self.copies.insert((from.clone(), room), Copied { room_name, events });
            }
            BackupMessage::Forget { room } => drop(self.copies.remove(&(from.clone(), room))),
        }
        true
    }

    /// Removes and returns the copies for nodes that are not living, by room.
    pub(crate) fn take_lost(&mut self, living: &BTreeSet<&MemberId>) -> Vec<Vec<PendingWebhook>> {
        self.copies.extract_if(.., |(from, _), _| !living.contains(from)).map(|(_, copy)| copy.events).collect()
    }

    /// Nodes for which this one keeps events of a room with this name that was created before `created_ms`.
    pub(crate) fn owners_of_copies(&self, room_name: &str, created_ms: i64) -> Vec<MemberId> {
        let is_earlier = |copy: &Copied| copy.events.first().is_some_and(|first| first.room_created_ms < created_ms);
        let found = self.copies.iter().filter(|(_, copy)| copy.room_name == room_name && is_earlier(copy));
        found.map(|((owner, _), _)| owner.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_cluster::member::BootId;

    fn pending(id: &str) -> PendingWebhook {
        PendingWebhook { id: id.into(), ..PendingWebhook::default() }
    }

    fn member(node_id: &str) -> MemberId {
        MemberId { node_id: node_id.to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) }
    }

    #[test]
    fn events_need_a_new_copy_when_the_node_with_theirs_is_gone() {
        let (mut state, backup) = (BackupState::default(), member("ND_b"));
        state.closed(RoomKey(1), vec![pending("a")]);
        state.copy(RoomKey(1), &[&backup]);
        assert_eq!((state.without_copy(&[&backup].into()), state.without_copy(&[].into())), (vec![], vec![RoomKey(1)]));
    }

    #[test]
    fn copy_is_dropped_once_every_url_has_received_every_event() {
        let (urls, backup) = (["a".to_owned(), "b".to_owned()], member("ND_b"));
        let mut state = BackupState::default();
        state.closed(RoomKey(1), vec![pending("EV_1"), pending("EV_2")]);
        assert_eq!(
            state.copy(RoomKey(1), &[&backup]).map(|(to, events)| (to, events.len())),
            Some((backup.clone(), 2))
        );
        for (id, url) in [("EV_1", "a"), ("EV_1", "b"), ("EV_2", "b"), ("EV_2", "b")] {
            assert_eq!(state.delivered(RoomKey(1), id, url, &urls), None, "{id} {url}");
        }
        assert_eq!(state.delivered(RoomKey(1), "EV_2", "a", &urls), Some(backup));
        assert_eq!(state.delivered(RoomKey(1), "EV_2", "a", &urls), None);
    }

    #[test]
    fn events_of_a_recording_stay_together_until_all_are_delivered() {
        let [first, second] = ["ND_a", "ND_b"].map(member);
        let mut state = BackupState::default();
        let requested = PendingWebhook { requested: BTreeSet::from(["r".to_owned()]), ..pending("EV_1") };
        assert_eq!(state.recording_changed("EG_1", RoomKey(7), requested), RoomKey(7));
        assert_eq!(state.copy(RoomKey(7), &[&second]).unwrap().0, second);
        assert_eq!(state.recording_changed("EG_1", RoomKey(8), pending("EV_2")), RoomKey(7));
        let (backup, events) = state.copy(RoomKey(7), &[&first, &second]).unwrap();
        assert_eq!((&backup, events.len()), (&second, 2), "the same node keeps all events");
        let urls = ["a".to_owned()];
        for (id, url) in [("EV_1", "a"), ("EV_2", "a")] {
            assert_eq!(state.delivered(RoomKey(7), id, url, &urls), None, "{id} {url}");
        }
        assert_eq!(state.delivered(RoomKey(7), "EV_1", "r", &urls), Some(second));
        assert_eq!(state.recording_changed("EG_1", RoomKey(9), pending("EV_3")), RoomKey(9));
    }

    #[test]
    fn a_node_at_its_limit_can_update_its_copies_and_displaces_no_other() {
        let (mut state, busy) = (BackupState::default(), member("ND_a"));
        let keep = |room| BackupMessage::Keep { room, events: vec![pending("EV_1")] };
        assert_eq!((0..2_000).filter(|room| state.receive(&busy, keep(*room))).count(), COPIES_MAX);
        assert!(state.receive(&busy, keep(0)) && state.receive(&member("ND_b"), keep(0)));
    }

    #[test]
    fn copies_of_a_lost_node_are_taken_once() {
        let (here, lost) = (member("ND_a"), member("ND_b"));
        let mut state = BackupState::default();
        for (from, room) in [(&here, 1), (&lost, 1), (&lost, 2), (&lost, 3)] {
            assert!(state.receive(from, BackupMessage::Keep { room, events: vec![pending("EV_1")] }));
        }
        assert!(state.receive(&lost, BackupMessage::Forget { room: 3 }));
        assert_eq!(state.take_lost(&BTreeSet::from([&here])).len(), 2);
        assert!(state.take_lost(&BTreeSet::from([&here])).is_empty());
    }
}
