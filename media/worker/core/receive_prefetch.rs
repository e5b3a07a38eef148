//! Prefetching for a batch of received datagrams. With many publishers, a peer's state leaves the cache between two of its
//! frames. Loading it for all senders of the batch at once, one level of pointers after the other, overlaps the waits.

use super::state::WorkerCore;
use crate::id::Path;
use crate::prefetch::{prefetch, prefetch_slice};
use crate::transport::DatagramClass;

/// Senders whose state is loaded ahead. That of more would push the first ones' out of the cache.
const SENDERS_MAX: usize = 32;
/// Subscribers of a track that are loaded ahead; forwarding prefetches the following ones.
const FIRST_SUBSCRIBERS: usize = 2;

impl WorkerCore {
    /// Starts loading the state that these datagrams need. Has no other effect.
    pub(crate) fn prefetch_senders(&self, datagrams: impl Iterator<Item = (Path, DatagramClass)>) {
        let mut publishers = [0; SENDERS_MAX];
        let mut count = 0;
        let mut last = None;
        let changes = datagrams.filter(|datagram| last.replace(*datagram) != Some(*datagram));
        for (path, class) in changes.take(SENDERS_MAX) {
            let Some(&index) = self.by_path.get(&path) else { continue };
            let peer = &self.peers[index];
            peer.transport.prefetch_inbound(class);

            if class == DatagramClass::Rtp {
                prefetch(&peer.uptracks);
                prefetch(&peer.sources);
                prefetch(&peer.published);
                prefetch(&peer.due);
                publishers[count] = index;
                count += 1;
            } else if let Some(peer_sender) = self.peer_senders.get(index) {
                prefetch(peer_sender);
            }
        }

        let publishers = || publishers[..count].iter().map(|index| &self.peers[*index]);
        for peer in publishers() {
            peer.uptracks.prefetch_streams();
            prefetch_slice(&peer.sources);
            prefetch_slice(&peer.published);
        }

        for track in publishers().flat_map(|peer| &peer.published).filter_map(|track| self.tracks.get(*track)) {
            prefetch_slice(&track.sources);
            prefetch_slice(&track.subscribers[..track.subscribers.len().min(FIRST_SUBSCRIBERS)]);
        }
    }
}
