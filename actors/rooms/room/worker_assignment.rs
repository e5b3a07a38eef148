//! Assignment of participants to media workers. A large room spreads over the workers of its node: once the home worker
//! has its share, new participants go to the least loaded worker. Existing ones are not moved.

use crate::local_rooms::LocalRooms;
use bytes::Bytes;
use starling_media::codec::Channel;
use starling_media::command::MediaCommand;
use starling_media::id::{PeerId, RoomKey};
use std::collections::BTreeMap;

/// The worker for a room's next participant: the home worker while it has fewer than `share` of the room's peers, then
/// the worker with the fewest peers of all rooms. The home worker wins a tie, then the lowest index.
pub(crate) fn choose_worker(home: usize, share: usize, at_home: usize, of_node: &[usize]) -> usize {
    if at_home < share {
        return home;
    }
    let least = of_node.iter().enumerate().min_by_key(|(worker, peers)| (**peers, *worker != home, *worker));
    least.map_or(home, |(worker, _)| worker)
}

/// Peers of a room by worker.
pub(crate) fn peers_by_worker(context: &LocalRooms, room: RoomKey) -> BTreeMap<usize, Vec<PeerId>> {
    let mut peers: BTreeMap<usize, Vec<PeerId>> = BTreeMap::new();
    for (peer, entry) in context.peers.of_room(room) {
        peers.entry(entry.worker).or_default().push(peer);
    }
    peers
}

/// Sends a data message to the worker of each receiver, in order.
pub(crate) fn send_data(context: &LocalRooms, home: usize, peers: Vec<PeerId>, channel: Channel, payload: &Bytes) {
    let mut receivers: BTreeMap<usize, Vec<PeerId>> = BTreeMap::new();
    for peer in peers {
        let worker = context.peers.get(&peer).map_or(home, |entry| entry.worker);
        receivers.entry(worker).or_default().push(peer);
    }

    for (worker, peers) in receivers {
        let payload = payload.clone();
        // A data message for a full worker is dropped; `send` counts it.
        let _ = context.send(worker, MediaCommand::SendData { peers, channel, payload });
    }
}

#[cfg(test)]
mod tests {
    use crate::room::worker_assignment::*;

    #[test]
    fn small_room_stays_on_busy_home_worker() {
        assert_eq!(choose_worker(1, 10, 9, &[0, 900, 0]), 1);
        assert_eq!(choose_worker(0, 10, 0, &[]), 0);
    }

    #[test]
    fn large_room_uses_least_loaded_worker() {
        assert_eq!(choose_worker(1, 10, 10, &[5, 10, 4]), 2);
        assert_eq!(choose_worker(1, 10, 10, &[12, 10, 12]), 1, "the home worker wins a tie");
        assert_eq!(choose_worker(1, 10, 10, &[10, 10, 10]), 1);
        assert_eq!(choose_worker(2, 10, 10, &[3, 3, 10]), 0);
    }

    #[test]
    fn joins_spread_evenly_over_workers() {
        let mut peers = vec![0; 4];
        for _ in 0..400 {
            let worker = choose_worker(0, 40, peers[0], &peers);
            peers[worker] += 1;
        }
        assert_eq!(peers, [100; 4]);
    }
}
