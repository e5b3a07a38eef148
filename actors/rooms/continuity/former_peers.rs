//! Peers that a retired room still has on this node, for clients that may not have left yet.
//!
//! After a takeover such a peer is a stale twin of a connection that runs elsewhere, with the same ICE credentials and
//! addresses. It would answer the checks that the client sends to this node as its standby, and would keep the client's
//! paths when the room returns. So it is dropped as soon as this node stores or imports the session's connections.

use crate::local_rooms::{LocalRooms, PEERS_TIMEOUT};
use starling_media::command::MediaCommand;
use starling_media::id::{PeerId, RoomKey};
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::oneshot;

/// Peers of one incarnation of a room, by sid.
type Sessions = BTreeMap<String, Vec<PeerId>>;

/// The peers of all retired rooms. A room that returns and leaves again has several incarnations.
#[derive(Debug, Default)]
pub(crate) struct FormerPeers {
    rooms: BTreeMap<RoomName, BTreeMap<RoomKey, Sessions>>,
    names: BTreeMap<RoomKey, RoomName>,
}

impl FormerPeers {
    /// Adds the peers of a room that retires, each with the sid of its session.
    pub(crate) fn add(&mut self, room: &RoomName, key: RoomKey, peers: impl Iterator<Item = (PeerId, String)>) {
        let sessions = self.rooms.entry(room.clone()).or_default().entry(key).or_default();
        for (peer, sid) in peers {
            sessions.entry(sid).or_default().push(peer);
        }
        self.names.insert(key, room.clone());
    }

    /// Removes a retired room that has ended.
    pub(crate) fn remove(&mut self, key: RoomKey) {
        let Some(room) = self.names.remove(&key) else { return };
        let Some(incarnations) = self.rooms.get_mut(&room) else { return };

        incarnations.remove(&key);
        if incarnations.is_empty() {
            self.rooms.remove(&room);
        }
    }

    /// Removes and returns the peers of a session in all incarnations of its room.
    fn take(&mut self, room: &RoomName, sid: &str) -> Vec<PeerId> {
        let incarnations = self.rooms.get_mut(room).into_iter().flat_map(BTreeMap::values_mut);
        incarnations.filter_map(|sessions| sessions.remove(sid)).flatten().collect()
    }
}

impl LocalRooms {
    /// Drops the former peers of a session without a DTLS alert. Returns their workers.
    pub(crate) fn drop_former_peers(&self, room: &RoomName, sid: &str) -> BTreeSet<usize> {
        let peers = self.former_peers.lock().take(room, sid);

        let mut workers = BTreeSet::new();
        for peer in peers {
            let Some(worker) = self.peers.get(&peer).map(|entry| entry.worker) else { continue };
            // If an overloaded worker refuses the command, the peer ends with its retired room.
            let _ = self.send(worker, MediaCommand::DropPeer { peer });
            workers.insert(worker);
        }

        workers
    }

    /// Waits until these workers have executed all earlier commands.
    pub(crate) async fn await_workers(&self, workers: BTreeSet<usize>) {
        for worker in workers {
            let (reply, answer) = oneshot::channel();
            if self.send(worker, MediaCommand::Ping { reply }).is_ok() {
                let _ = tokio::time::timeout(PEERS_TIMEOUT, answer).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(list: &[(u64, &str)]) -> impl Iterator<Item = (PeerId, String)> {
        list.iter().map(|(peer, sid)| (PeerId(*peer), (*sid).to_owned()))
    }

    #[test]
    fn a_session_loses_its_peers_in_every_incarnation_of_its_room() {
        let room = RoomName::from("room");
        let other = RoomName::from("other");
        let mut former = FormerPeers::default();
        former.add(&room, RoomKey(1), peers(&[(1, "ada"), (2, "ada"), (3, "bob")]));
        former.add(&room, RoomKey(2), peers(&[(4, "ada")]));
        former.add(&other, RoomKey(3), peers(&[(5, "ada")]));

        assert_eq!(former.take(&room, "ada"), [PeerId(1), PeerId(2), PeerId(4)]);
        assert_eq!(former.take(&room, "ada"), []);
        assert_eq!(former.take(&room, "bob"), [PeerId(3)]);
    }

    #[test]
    fn the_end_of_one_incarnation_leaves_the_others() {
        let room = RoomName::from("room");
        let mut former = FormerPeers::default();
        former.add(&room, RoomKey(1), peers(&[(1, "ada")]));
        former.add(&room, RoomKey(2), peers(&[(2, "ada")]));

        former.remove(RoomKey(1));
        assert_eq!(former.take(&room, "ada"), [PeerId(2)]);

        former.remove(RoomKey(2));
        assert!(former.rooms.is_empty() && former.names.is_empty());
    }
}
