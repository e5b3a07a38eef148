//! State and decisions of one media worker, without I/O: the caller passes the time, and datagrams are written into the
//! send arena.
//!
//! After every input, call `poll_event` until it returns `None`. Call `forward_due` after each received batch,
//! `process_backlog` once per turn (and soon again if it returns `true`), and `handle_timeout` no later than the time
//! from `poll_timeout`.

mod activity;
mod allocate;
mod backlog;
mod backlog_budget;
mod cascade;
mod commands;
mod connection_quality;
mod datagram_relay;
mod feedback;
mod flowing_layers;
mod forward;
mod forwarding_queue;
mod migrated_peers;
mod migration;
mod pacers;
mod pacing;
mod paths;
mod peer;
mod peer_lifecycle;
mod pressure;
mod process_backlog;
mod publications;
mod receive_prefetch;
mod recorder;
mod relay_paths;
mod reliable_queue;
mod replay;
mod ring;
mod room_audio;
mod snapshot;
mod speakers;
mod state;
mod subscriptions;
mod tick;
mod track;
mod worker_routes;

pub(crate) use cascade::{WorkerMessage, packet_ring};
pub(crate) use migrated_peers::RelayedDatagram;
pub(crate) use state::{CoreConfig, TurnTraffic, WorkerCore};
pub(crate) use worker_routes::WorkerRoutes;

use crate::backhaul::cipher::Address;
use crate::command::{MediaEvent, PeerEnd};
use crate::id::{ConnectionId, Path};
use crate::transport::{
    DatagramClass, StandbyCheck, TransportEvent, binding_response, classify, is_for_turn_server, local_ufrag,
};
use crate::worker::arena::SendArena;
use crate::worker::impairer::Direction;
use std::net::SocketAddr;
use std::time::Instant;

/// Origin of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Network,
    /// Another worker has received and counted the datagram. It is not handed over again, so that it cannot circle.
    Worker,
}

impl WorkerCore {
    /// Processes one datagram. RTP is decrypted in place.
    pub(crate) fn handle_datagram(&mut self, now: Instant, path: Path, datagram: &mut [u8], arena: &mut SendArena) {
        self.counters.datagrams_in += 1;
        self.counters.bytes_in += datagram.len() as u64;
        if arena.impairer.drops(Direction::In, datagram) {
            return;
        }
        self.dispatch(now, Origin::Network, path, datagram, arena);
    }

    /// Processes a datagram that another worker has received from `remote` at `local`.
    pub(crate) fn handle_from_worker(
        &mut self,
        now: Instant,
        local: SocketAddr,
        remote: SocketAddr,
        datagram: &mut [u8],
        arena: &mut SendArena,
    ) {
        self.counters.datagrams_from_workers += 1;
        match arena.sockets.socket_at(local) {
            Some(socket) => self.dispatch(now, Origin::Worker, Path::Udp { socket, remote }, datagram, arena),
            None => self.counters.datagrams_refused += 1,
        }
    }

    fn dispatch(&mut self, now: Instant, origin: Origin, path: Path, datagram: &mut [u8], arena: &mut SendArena) {
        let class = classify(datagram);
        let ufrag = if class == DatagramClass::Stun { local_ufrag(datagram) } else { None };
        let peer = match ufrag {
            Some(ufrag) => self.by_ufrag.get(ufrag),
            None if class == DatagramClass::Unknown => None,
            None => self.by_path.get(&path),
        };

        let Some(&index) = peer else {
            match Address::parse(datagram) {
                Some(to) => self.handle_backhaul_datagram(now, to, path, origin == Origin::Network, datagram, arena),
                None => self.handle_unmatched(now, origin, ufrag, path, datagram, arena),
            }
            return;
        };

        if class != DatagramClass::Stun && self.peers[index].transport.media_received_on(now, path) {
            self.pump(now, index, arena);
            if !self.peers.contains(index) {
                return;
            }
        }

        if matches!(class, DatagramClass::Rtp | DatagramClass::Rtcp) && !path.is_relayed() {
            self.peers[index].last_media = Some(now);
        }

        match class {
            DatagramClass::Rtp => self.handle_rtp(now, index, datagram),
            DatagramClass::Rtcp => self.handle_rtcp(now, index, datagram, arena),
            DatagramClass::Stun => {
                self.peers[index].transport.handle_stun(now, path, datagram);
                self.pump(now, index, arena);
                // Each check renews the binding. The path may also have belonged to another peer at the first one.
                let last_received = self.peers.get(index).and_then(|peer| peer.transport.last_received_on(path));
                if last_received == Some(now) {
                    self.peers[index].last_check = now;
                    self.bind_path(now, index, path, arena);
                }
            }
            // A handshake costs as much as hundreds of packets, so `process_backlog` handles a few per turn.
            DatagramClass::Dtls if !self.peers[index].transport.is_connected() => {
                self.queue_handshake(index, path, datagram);
            }
            DatagramClass::Dtls => {
                self.peers[index].transport.handle_dtls(now, path, datagram);
                self.pump(now, index, arena);
            }
            DatagramClass::Unknown => {}
        }
    }

    /// Processes a datagram that belongs to no peer here. It may belong to a peer that has migrated, to one of another
    /// worker, or to a client of the TURN server.
    fn handle_unmatched(
        &mut self,
        now: Instant,
        origin: Origin,
        ufrag: Option<&[u8]>,
        path: Path,
        datagram: &[u8],
        arena: &mut SendArena,
    ) {
        let is_udp = matches!(path, Path::Udp { .. });
        if let Some(response) = binding_response(datagram, path.remote())
            && is_udp
        {
            arena.send(path, &response);
            return;
        }

        if self.config.has_turn_server && is_for_turn_server(datagram) {
            self.turn_requests.push_back((path, datagram.into()));
            return;
        }

        let migrated = self.migrated_peers.find(ufrag, &path);
        // A peer that has left the node may have returned to another worker.
        let may_be_elsewhere =
            origin == Origin::Network && migrated.is_none_or(|peer| self.migrated_peers.has_left_node(peer));
        if may_be_elsewhere && self.hand_over(now, ufrag, path, datagram, arena) {
            return;
        }
        if let Some(check) = ufrag.and_then(|ufrag| self.receive_as_standby(now, ufrag, path, datagram, arena)) {
            let Some(response) = check.response else { return };
            arena.send(path, &response);
            if migrated.is_some_and(|peer| self.migrated_peers.answered_as_standby(now, peer, path)) {
                self.route_relayed_path(now, path, arena);
            }
            return;
        }
        if let Some(peer) = migrated.filter(|peer| self.migrated_peers.has_lost_importer(now, *peer)) {
            return self.close_relayed(peer, arena);
        }

        // A client that sends on a path of the standby stays there for as long as its checks are answered.
        let is_media = matches!(classify(datagram), DatagramClass::Rtp | DatagramClass::Rtcp | DatagramClass::Dtls);
        let substitute =
            if is_media { migrated.and_then(|peer| self.migrated_peers.substitute_for(peer, path)) } else { None };
        if is_media && (migrated.is_none() || substitute.is_some()) {
            self.config.standby_paths.media_received(now, path.remote());
        }

        let path = substitute.unwrap_or(path);
        if !migrated.is_some_and(|peer| self.migrated_peers.receive(now, peer, path, datagram)) {
            self.counters.datagrams_refused += 1;
        }
    }

    /// Records the ICE check of a client whose room has its standby on this node. `None` for other checks.
    fn receive_as_standby<'a>(
        &self,
        now: Instant,
        ufrag: &[u8],
        path: Path,
        check: &'a [u8],
        arena: &SendArena,
    ) -> Option<StandbyCheck<'a>> {
        let Path::Udp { socket, remote } = path else { return None };
        let local = arena.sockets.local_of(socket)?;
        self.config.standby_paths.receive(now, ufrag, local, remote, check)
    }

    /// Sends the transport's datagrams and processes its events.
    fn pump(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let mut ended = self.send_reliable(now, index);
        let mut eventful = false;
        while let Some((path, datagram)) = self.peers[index].transport.poll_transmit() {
            arena.send(path, &datagram);
        }

        while let Some(event) = self.peers[index].transport.poll_event() {
            eventful = true;
            ended = ended.or(self.handle_transport_event(now, index, event, arena));
        }

        match ended {
            Some(end) => self.end_peer(index, Some(end)),
            None => {
                let peer = &mut self.peers[index];
                peer.transport.limit_receive_window(peer.window.free());
                let due = if eventful { peer.wake_now(now) } else { peer.wake_for_transport(now) };
                self.wake_by(due);
            }
        }
    }

    /// Removes the path of a TCP connection that has ended.
    pub(crate) fn close_connection(&mut self, now: Instant, connection: ConnectionId, arena: &mut SendArena) {
        let over = |path: &Path| matches!(path, Path::Tcp { connection: of, .. } if *of == connection);
        let known = self.by_path.iter().find(|(path, _)| over(path)).map(|(path, index)| (*path, *index));
        let Some((path, index)) = known else { return };
        self.unbind_path(path);
        self.peers[index].transport.close_path(path);
        self.pump(now, index, arena);
    }

    fn handle_transport_event(
        &mut self,
        now: Instant,
        index: usize,
        event: TransportEvent,
        arena: &mut SendArena,
    ) -> Option<PeerEnd> {
        let peer = self.peers[index].id;
        match event {
            TransportEvent::Connected => {
                self.events.push_back(MediaEvent::PeerConnected { peer });
                self.open_peer_sender(now, index);
            }
            TransportEvent::PathAuthenticated(path) => self.bind_path(now, index, path, arena),
            TransportEvent::PathExpired(path) => {
                if self.by_path.get(&path) == Some(&index) {
                    self.unbind_path(path);
                }
            }
            TransportEvent::PathChanged(path) => {
                match self.peer_senders.get_mut(index).and_then(Option::as_mut) {
                    Some(peer_sender) => peer_sender.destination = path.into(),
                    // DTLS may complete before the client nominates a path. After an import, it completed long before.
                    None => {
                        self.open_peer_sender(now, index);
                        self.forward_held(now, index, arena);
                    }
                }

                // The relayed path is the one used before the migration. A client that only answers checks here still
                // sends through the relay.
                let is_used = !path.is_relayed() && self.peers[index].transport.is_used_by_peer(path);
                if is_used && self.peer_senders.get(index).is_some_and(Option::is_some) {
                    self.push_replaceable(MediaEvent::PathChanged { peer, remote: path.remote() });
                }
            }
            TransportEvent::ChannelOpen(channel) => self.events.push_back(MediaEvent::ChannelOpen { peer, channel }),
            TransportEvent::ChannelClosed(_) => {}
            TransportEvent::Data { channel, payload } => self.push_data(index, channel, payload),
            TransportEvent::Closed(end) => return Some(end),
        }

        None
    }
}

#[cfg(test)]
mod tests;
