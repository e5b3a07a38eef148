//! Peers from their opening to their end, and changes of their connections.

use super::peer::Peer;
use super::state::WorkerCore;
use crate::codec::{Channel, IceCredentials, RemoteTransport};
use crate::command::{MediaEvent, PeerEnd};
use crate::id::{PeerId, RoomKey};
use crate::transport::{Transport, TransportConfig};
use crate::worker::arena::SendArena;
use std::time::Instant;

/// Peers of one worker.
const PEERS_MAX: usize = 20_000;

/// Returns the local ufrags by which ICE checks find a transport.
fn ufrags(transport: &Transport) -> Vec<Box<[u8]>> {
    transport.local_ufrags().map(|ufrag| ufrag.as_bytes().into()).collect()
}

impl WorkerCore {
    /// Opens a peer, or reports its end if it cannot be opened.
    pub(super) fn open_peer(
        &mut self,
        now: Instant,
        id: PeerId,
        room: RoomKey,
        config: TransportConfig,
        generation: u16,
        allow_pause: Option<bool>,
    ) {
        if self.peers.len() >= PEERS_MAX || self.by_id.contains_key(&id) {
            self.events.push_back(MediaEvent::PeerEnded { peer: id, end: PeerEnd::Fault });
            return;
        }

        let mut transport = Transport::new(config, now);
        transport.set_generation(generation);
        let ufrags = ufrags(&transport);
        let mut peer = Peer::new(id, room, transport, ufrags, now);
        peer.allow_pause = allow_pause;
        self.insert_peer(peer, now);
    }

    /// Adds a peer to all indexes.
    pub(super) fn insert_peer(&mut self, mut peer: Peer, now: Instant) -> usize {
        let id = peer.id;
        let due = peer.wake_now(now);
        let ufrags = peer.ufrags.clone();
        let index = self.peers.insert(peer);
        if self.peer_senders.len() <= index {
            self.peer_senders.resize_with(index + 1, || None);
        }

        self.by_id.insert(id, index);
        self.by_room.insert((self.peers[index].room, index));
        for ufrag in ufrags {
            self.routes.claim_ufrag(now, &ufrag);
            self.by_ufrag.insert(ufrag, index);
        }

        self.wake_by(due);
        index
    }

    /// Ends the peers that a connection with these ufrags has left here before another node took it over. They would keep its
    /// paths, and their end would remove its ufrags from the indexes.
    pub(super) fn end_former_peers(&mut self, ufrags: &[Box<[u8]>]) {
        for ufrag in ufrags {
            if let Some(&index) = self.by_ufrag.get(ufrag) {
                self.end_peer(index, None);
            }
        }
    }

    pub(super) fn set_remote(&mut self, now: Instant, peer: PeerId, remote: RemoteTransport, arena: &mut SendArena) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].transport.set_remote(remote);
        self.pump(now, index, arena);
    }

    pub(super) fn take_ice_control(&mut self, now: Instant, peer: PeerId, arena: &mut SendArena) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].transport.take_ice_control(now);
        self.pump(now, index, arena);
    }

    pub(super) fn expect_outage(&mut self, now: Instant, peer: PeerId) {
        if let Some(&index) = self.by_id.get(&peer) {
            self.peers[index].transport.expect_outage(now);
        }
    }

    pub(super) fn set_channels(
        &mut self,
        now: Instant,
        peer: PeerId,
        channels: Vec<(u16, Channel)>,
        arena: &mut SendArena,
    ) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].transport.restore_channels(now, channels);
        self.pump(now, index, arena);
    }

    pub(super) fn restart_ice(&mut self, now: Instant, peer: PeerId, local: IceCredentials, generation: u16) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let peer = &mut self.peers[index];
        peer.transport.restart_ice(local);
        peer.transport.set_generation(generation);

        let valid = ufrags(&peer.transport);
        for outdated in std::mem::replace(&mut peer.ufrags, valid.clone()).iter().filter(|ufrag| !valid.contains(ufrag))
        {
            self.by_ufrag.remove(outdated);
            self.drop_ufrag_route(outdated);
        }

        for ufrag in valid {
            self.routes.claim_ufrag(now, &ufrag);
            self.by_ufrag.insert(ufrag, index);
        }
    }

    pub(super) fn close_peer(&mut self, peer: PeerId, arena: &mut SendArena) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].transport.close();
        while let Some((path, datagram)) = self.peers[index].transport.poll_transmit() {
            arena.send(path, &datagram);
        }
        self.end_peer(index, None);
    }

    pub(super) fn drop_peer(&mut self, peer: PeerId) {
        if let Some(&index) = self.by_id.get(&peer) {
            self.end_peer(index, None);
        }
    }

    /// Removes a peer. `end` is reported to the control plane; `None` if the control plane requested the removal.
    pub(super) fn end_peer(&mut self, index: usize, end: Option<PeerEnd>) {
        let Some(peer) = self.peers.try_remove(index) else { return };
        self.by_id.remove(&peer.id);
        for ufrag in &peer.ufrags {
            self.by_ufrag.remove(ufrag);
            self.drop_ufrag_route(ufrag);
        }

        for path in &peer.paths {
            self.by_path.remove(path);
            self.drop_path_route(*path);
        }

        self.by_room.remove(&(peer.room, index));
        self.forwarding.remove_peer(index);
        self.pacing.remove_peer(index);
        if let Some(peer_sender) = self.peer_senders.get_mut(index) {
            *peer_sender = None;
        }
        for subscription in &peer.subscriptions {
            self.remove_subscriber(subscription.track, index, subscription.ssrc);
        }
        for track in peer.published {
            self.end_published(track);
        }

        self.remove_room_if_empty(peer.room);
        if let Some(end) = end {
            self.events.push_back(MediaEvent::PeerEnded { peer: peer.id, end });
        }
    }
}
