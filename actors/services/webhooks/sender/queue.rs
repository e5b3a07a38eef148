//! Events of one room name for one receiver: which one is sent next, and when. Without I/O.
//!
//! Events go out in order, and the first one is repeated until the receiver takes it. If it keeps failing, either the receiver
//! is down or its handler cannot process this event. To tell these apart, each further failure is followed by one attempt with
//! a later event. If the receiver takes that one, the failing event is set aside.

use crate::queue::{EarlierEvents, RoomStage};
use starling_backoff::Backoff;
use starling_media_types::id::RoomKey;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Pauses after failed attempts.
const BACKOFF: Backoff = Backoff::from_millis(500, 15_000);
/// Errors after which later events are tried: the attempts after which LiveKit drops an event.
const ERRORS_MAX: u32 = 5;
/// Interval at which a new room checks whether its predecessor on another node still has events.
pub(super) const ORDER_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time after a failure in which another node may try a later event. Later, the receiver may have recovered.
const OVERTAKE_WINDOW: Duration = Duration::from_millis(500);
/// Events of a queue, and the size of their bodies. Beyond either limit, the oldest is dropped.
const EVENTS_MAX: usize = 10_000;
const BYTES_MAX: usize = 32 << 20;

/// An event as it is sent.
#[derive(Debug, Default)]
pub(super) struct Event {
    /// `EV_…`.
    pub(super) id: String,
    /// Such as `room_started`.
    pub(super) name: String,
    /// Seconds since the epoch.
    pub(super) created_at: i64,
    /// See [`starling_room_logic::PendingWebhook::room_created_ms`].
    pub(super) room_created_ms: i64,
    /// See [`starling_room_logic::PendingWebhook::follows_other_parts`].
    pub(super) follows_other_parts: bool,
    /// See [`starling_room_logic::PendingWebhook::at_ms`].
    pub(super) at_ms: Option<i64>,
    pub(super) body: Vec<u8>,
    /// The request that is sent in place of the body.
    pub(super) callback: Option<crate::callback::Callback>,
    /// The URLs of the configuration when the event was queued. Only these may have any address.
    pub(super) trusted_urls: Vec<String>,
    /// All URLs that receive the event.
    pub(super) urls: BTreeSet<String>,
}

impl Event {
    /// Place among the events of a room name on all nodes.
    pub(super) fn rank(&self) -> (i64, RoomStage) {
        (self.room_created_ms, RoomStage::of(&self.name))
    }
}

/// An event in a queue.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The room or recording that keeps the event until it is delivered.
    pub(super) room: RoomKey,
    pub(super) event: Arc<Event>,
    /// Other nodes may have events with a lower [`Event::rank`].
    pub(super) awaits_other_nodes: bool,
    /// The room's previous host may have sent the event.
    pub(super) is_inherited: bool,
    /// Failed attempts.
    pub(super) failures: u32,
    /// Failed attempts that the event may have caused.
    errors: u32,
    /// The receiver has taken a later event.
    is_overtaken: bool,
}

impl Entry {
    pub(super) fn new(room: RoomKey, event: Arc<Event>) -> Self {
        let awaits_other_nodes = event.name == "room_started" || event.follows_other_parts;
        Self { room, event, awaits_other_nodes, is_inherited: false, failures: 0, errors: 0, is_overtaken: false }
    }
}

/// Kind of a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The receiver takes no events now, and may have said for how long.
    Unavailable(Option<Duration>),
    /// The receiver got the event and failed.
    Error,
    /// The receiver got the event and did not respond.
    Timeout,
}

/// What the sender does next.
#[derive(Debug)]
pub(super) enum Step {
    Send(Entry),
    WaitUntil(Instant),
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// Earliest time of the first event's next attempt.
    retry_at: Option<Instant>,
    /// Time of the first event's latest error, if it has had [`ERRORS_MAX`].
    stuck_at: Option<Instant>,
    tries_later_event: bool,
}

impl Queue {
    /// Adds an event. Returns those that are dropped for it.
    pub(super) fn push(&mut self, entry: Entry) -> Vec<Entry> {
        if self.position(&entry.event.id).is_some() {
            return Vec::new();
        }

        // Events that this node takes over from a lost one can belong to an earlier room, and those of another part to an earlier stage.
        let rank @ (created_ms, _) = entry.event.rank();
        let is_later = |known: &Entry| known.awaits_other_nodes && known.event.rank() > rank;
        let place = if created_ms > 0 { self.entries.iter().position(is_later) } else { None };
        self.bytes += entry.event.body.len();
        self.entries.insert(place.unwrap_or(self.entries.len()), entry);

        let mut dropped = Vec::new();
        while self.entries.len() > EVENTS_MAX || self.bytes > BYTES_MAX && self.entries.len() > 1 {
            dropped.extend(self.remove_at(0));
        }
        dropped
    }

    /// Removes events that another node sends from now on.
    pub(super) fn remove(&mut self, ids: &BTreeSet<String>) {
        self.entries.retain(|entry| !ids.contains(&entry.event.id));
        self.bytes = self.entries.iter().map(|entry| entry.event.body.len()).sum();
    }

    /// `None` if the queue is empty.
    pub(super) fn next(&mut self, now: Instant) -> Option<Step> {
        let first = self.entries.front()?;
        if std::mem::take(&mut self.tries_later_event)
            && let Some(later) = self.later_event()
        {
            return Some(Step::Send(later.clone()));
        }
        Some(self.retry_at.filter(|at| *at > now).map_or_else(|| Step::Send(first.clone()), Step::WaitUntil))
    }

    /// The earliest of the later events with the fewest failures. None passes an event that has not had its turn after
    /// the events on other nodes.
    fn later_event(&self) -> Option<&Entry> {
        let waits = |entry: &Entry| entry.awaits_other_nodes && entry.failures == 0;
        let end = self.entries.iter().position(waits).map_or(usize::MAX, |at| at + 1);
        self.entries.iter().take(end).skip(1).min_by_key(|entry| entry.failures)
    }

    /// Records what the other nodes have of earlier rooms. Returns whether the event may be sent now.
    pub(super) fn other_nodes_answered(&mut self, id: &str, earlier: EarlierEvents, now: Instant) -> bool {
        let Some(at) = self.position(id) else { return false };
        match earlier {
            EarlierEvents::None => self.entries[at].awaits_other_nodes = false,
            EarlierEvents::Waiting if at == 0 => self.retry_at = Some(now + ORDER_POLL_INTERVAL),
            EarlierEvents::Waiting | EarlierEvents::Stuck => {}
        }
        earlier != EarlierEvents::Waiting
    }

    /// No node has sent this event, and thus none has sent the later ones of its room.
    pub(super) fn found_unsent(&mut self, room: RoomKey) {
        self.entries.iter_mut().filter(|entry| entry.room == room).for_each(|entry| entry.is_inherited = false);
    }

    pub(super) fn contains(&self, id: &str) -> bool {
        self.position(id).is_some()
    }

    /// Answers a node whose next event has this [`Event::rank`] and time. Only the first event counts, so that two nodes
    /// never wait for each other.
    pub(super) fn earlier_than(&self, rank: (i64, RoomStage), at_ms: Option<i64>, now: Instant) -> EarlierEvents {
        let mut earlier =
            self.entries.iter().take_while(|entry| (entry.event.rank(), entry.event.at_ms) < (rank, at_ms)).peekable();
        if earlier.peek().is_none() {
            return EarlierEvents::None;
        }
        let has_just_failed = self.stuck_at.is_some_and(|at| now < at + OVERTAKE_WINDOW);
        let is_stuck = has_just_failed && earlier.all(|entry| entry.failures > 0);
        if is_stuck { EarlierEvents::Stuck } else { EarlierEvents::Waiting }
    }

    /// The receiver has accepted or refused an event.
    pub(super) fn taken(&mut self, id: &str) -> Option<Entry> {
        let at = self.position(id)?;
        self.entries.iter_mut().take(at).for_each(|entry| entry.is_overtaken = true);
        self.retry_at = None;
        self.remove_at(at)
    }

    /// An event leaves the queue without an answer of the receiver.
    pub(super) fn discard(&mut self, id: &str) -> Option<Entry> {
        self.remove_at(self.position(id)?)
    }

    /// The same for those of these events that the queue has.
    pub(super) fn discard_all(&mut self, ids: &BTreeSet<String>) -> Vec<Entry> {
        let places: Vec<usize> =
            (0..self.entries.len()).filter(|at| ids.contains(&self.entries[*at].event.id)).collect();
        places.into_iter().rev().filter_map(|at| self.remove_at(at)).collect()
    }

    /// An attempt has failed. Returns the event if it is set aside.
    pub(super) fn failed(&mut self, id: &str, failure: Failure, now: Instant) -> Option<Entry> {
        let at = self.position(id)?;
        let entry = &mut self.entries[at];
        entry.failures = entry.failures.saturating_add(1);

        let pause = BACKOFF.pause(entry.failures);
        let pause = match failure {
            Failure::Unavailable(wanted) => {
                self.retry_at = self.retry_at.max(Some(now + pause.max(wanted.unwrap_or_default())));
                return None;
            }
            Failure::Error => {
                entry.errors = entry.errors.saturating_add(1);
                pause
            }
            Failure::Timeout => {
                entry.errors = ERRORS_MAX;
                pause
            }
        };

        if at > 0 {
            return None;
        }
        if std::mem::take(&mut entry.is_overtaken) {
            return self.remove_at(0).map(|entry| Entry { awaits_other_nodes: false, ..entry });
        }

        self.tries_later_event = entry.errors >= ERRORS_MAX;
        self.stuck_at = self.tries_later_event.then_some(now);
        self.retry_at = Some(now + pause);
        None
    }

    /// Whether events are going out without failures.
    pub(super) fn is_flowing(&self) -> bool {
        self.entries.front().is_some_and(|first| first.failures == 0)
    }

    fn position(&self, id: &str) -> Option<usize> {
        self.entries.iter().position(|entry| entry.event.id == id)
    }

    fn remove_at(&mut self, at: usize) -> Option<Entry> {
        let entry = self.entries.remove(at)?;
        self.bytes -= entry.event.body.len();
        if at == 0 {
            self.retry_at = None;
            self.stuck_at = None;
        }
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(id: &str, room_created_ms: i64) -> Entry {
        let event = Event { id: id.into(), name: id.into(), room_created_ms, ..Event::default() };
        Entry::new(RoomKey(1), Arc::new(event))
    }

    fn queue(ids: &[&str]) -> (Queue, Instant) {
        let mut queue = Queue::default();
        ids.iter().for_each(|id| assert!(queue.push(entry(id, 10)).is_empty()));
        (queue, starling_runtime::clock::now())
    }

    /// Sends events to a receiver that fails by id and second. Returns each event's end with its second; `!` = set aside.
    fn play(ids: &[&str], receiver: impl Fn(&str, u64) -> Option<Failure>) -> Vec<String> {
        let (mut queue, start) = queue(ids);
        let mut ends = Vec::new();
        let mut now = start;
        while let Some(step) = queue.next(now) {
            let second = (now - start).as_secs();
            assert!(second < 3_600, "the queue is blocked after {ends:?}");
            match step {
                Step::WaitUntil(at) => now = at,
                Step::Send(Entry { event, .. }) => ends.extend(match receiver(&event.id, second) {
                    None => queue.taken(&event.id).map(|_| format!("{} {second}", event.id)),
                    Some(failure) => queue.failed(&event.id, failure, now).map(|_| format!("!{} {second}", event.id)),
                }),
            }
        }

        ends
    }

    #[test]
    fn event_that_always_fails_is_set_aside() {
        let failing = |ids: &'static str, failure| move |id: &str, _| ids.contains(id).then_some(failure);
        assert_eq!(play(&["a", "b", "c"], failing("a", Failure::Error)), ["b 7", "!a 7", "c 7"]);
        assert_eq!(play(&["a", "b", "c", "d"], failing("ab", Failure::Error)), ["c 15", "!a 15", "!b 15", "d 15"]);
        let rooms =
            play(&["room_finished", "room_started", "b"], failing("room_finished room_started", Failure::Error));
        assert_eq!(rooms, ["b 15", "!room_finished 15", "!room_started 15"]);
        assert_eq!(play(&["a", "b"], failing("a", Failure::Timeout)), ["b 0", "!a 0"]);
    }

    #[test]
    fn receiver_that_was_down_gets_all_events_in_order() {
        for failure in [Failure::Error, Failure::Timeout, Failure::Unavailable(None)] {
            let ends = play(&["a", "b", "c"], |_, second| (second < 600).then_some(failure));
            assert_eq!(ends, ["a 600", "b 600", "c 600"]);
        }
    }

    #[test]
    fn retry_after_lengthens_the_pause() {
        let busy = Failure::Unavailable(Some(Duration::from_secs(40)));
        assert_eq!(play(&["a"], |_, second| (second == 0).then_some(busy)), ["a 40"]);
    }

    #[test]
    fn later_room_waits_until_the_earlier_one_is_done_or_stuck() {
        let (mut queue, now) = queue(&["room_finished"]);
        assert_eq!(
            [10, 11].map(|ms| queue.earlier_than((ms, RoomStage::Started), None, now)),
            [EarlierEvents::None, EarlierEvents::Waiting]
        );

        (0..ERRORS_MAX).for_each(|_| drop(queue.failed("room_finished", Failure::Error, now)));
        let answers = [now, now + OVERTAKE_WINDOW].map(|at| queue.earlier_than((11, RoomStage::Started), None, at));
        assert_eq!(answers, [EarlierEvents::Stuck, EarlierEvents::Waiting]);

        queue.taken("room_finished");
        assert_eq!(queue.earlier_than((11, RoomStage::Started), None, now), EarlierEvents::None);
    }

    #[test]
    fn end_of_a_large_room_follows_the_events_of_its_subrooms() {
        let (mut queue, now) = queue(&[]);
        let event = Event {
            id: "end".into(),
            name: "room_finished".into(),
            room_created_ms: 10,
            follows_other_parts: true,
            ..Event::default()
        };
        queue.push(Entry::new(RoomKey(2), Arc::new(event)));

        queue.push(entry("left", 10));
        let answers =
            |queue: &Queue| [RoomStage::Running, RoomStage::Finished].map(|it| queue.earlier_than((10, it), None, now));
        assert_eq!(answers(&queue), [EarlierEvents::None, EarlierEvents::Waiting]);

        queue.taken("left");
        assert_eq!(answers(&queue), [EarlierEvents::None; 2]);
    }

    #[test]
    fn returning_participant_waits_only_for_earlier_events() {
        let (mut queue, now) = queue(&[]);
        queue
            .push(Entry::new(RoomKey(2), Arc::new(Event { room_created_ms: 10, at_ms: Some(50), ..Event::default() })));
        let answers = [None, Some(50), Some(51)].map(|at_ms| queue.earlier_than((10, RoomStage::Running), at_ms, now));
        assert_eq!(answers, [EarlierEvents::None, EarlierEvents::None, EarlierEvents::Waiting]);
    }

    #[test]
    fn events_of_a_lost_node_go_before_those_of_a_later_room() {
        let (mut queue, _) = queue(&["room_started"]);
        for (id, room_created_ms) in [("left", 9), ("finished", 9), ("joined", 10), ("egress", 0), ("left", 9)] {
            queue.push(entry(id, room_created_ms));
        }
        let ids: Vec<&str> = queue.entries.iter().map(|entry| entry.event.id.as_str()).collect();
        assert_eq!(ids, ["left", "finished", "room_started", "joined", "egress"]);
    }

    #[test]
    fn oldest_events_are_dropped_beyond_the_size_limit() {
        let mut queue = Queue::default();
        let dropped = (0..40).flat_map(|number| {
            let event = Event { id: number.to_string(), body: vec![0; 1 << 20], ..Event::default() };
            queue.push(Entry::new(RoomKey(1), Arc::new(event)))
        });
        assert_eq!(dropped.map(|entry| entry.event.id.clone()).collect::<String>(), "01234567");
    }
}
