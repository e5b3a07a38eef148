//! State and decisions of one media worker, without I/O: the caller passes the time, and datagrams are written into the
//! send arena.
//!
//! After every input, call `poll_event` until it returns `None`. Call `forward_due` after each received batch,
//! `process_backlog` once per turn (and soon again if it returns `true`), and `handle_timeout` no later than the time
//! from `poll_timeout`.

mod allocate;
mod backlog;
mod cascade;
mod commands;
mod connection_quality;
mod datagram_relay;
mod feedback;
mod forward;
mod forwarding_queue;
mod migrated_peers;
mod migration;
mod pacers;
mod pacing;
mod peer;
mod peer_lifecycle;
mod process_backlog;
mod publications;
mod receive_prefetch;
mod recorder;
mod reliable_queue;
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

use crate::command::{MediaEvent, PeerEnd, RelayTarget};
use crate::id::{ConnectionId, Path, PeerId};
use crate::transport::{DatagramClass, TransportEvent, binding_response, classify, is_for_turn_server, local_ufrag};
use crate::worker::arena::SendArena;
use crate::worker::impairer::Direction;
use std::time::{Duration, Instant};

/// Time after the last authenticated packet during which a path stays with its peer. It covers the clients' interval of
/// consent checks (RFC 7675 §5.1: up to 6 s).
const PATH_BINDING_TIME: Duration = Duration::from_secs(6);

impl WorkerCore {
    /// Processes one datagram. RTP is decrypted in place.
    pub(crate) fn handle_datagram(&mut self, now: Instant, path: Path, datagram: &mut [u8], arena: &mut SendArena) {
        self.counters.datagrams_in += 1;
        self.counters.bytes_in += datagram.len() as u64;
        if arena.impairer.drops(Direction::In, datagram) {
            return;
        }
        let class = classify(datagram);
        let peer = match class {
            DatagramClass::Stun => {
                local_ufrag(datagram).and_then(|ufrag| self.by_ufrag.get(ufrag)).or_else(|| self.by_path.get(&path))
            }
            DatagramClass::Dtls | DatagramClass::Rtp | DatagramClass::Rtcp => self.by_path.get(&path),
            DatagramClass::Unknown => None,
        };
        let Some(&index) = peer else {
            self.handle_unmatched(now, class, path, datagram, arena);
            return;
        };
        if class != DatagramClass::Stun && self.peers[index].transport.media_received_on(now, path) {
            self.pump(now, index, arena);
            if !self.peers.contains(index) {
                return;
            }
        }
        match class {
            DatagramClass::Rtp => self.handle_rtp(now, index, datagram),
            DatagramClass::Rtcp => self.handle_rtcp(now, index, datagram, arena),
            DatagramClass::Stun => {
                self.peers[index].transport.handle_stun(now, path, datagram);
                self.pump(now, index, arena);
                // The path may have belonged to another peer when this peer first authenticated on it.
                let last_received = self.peers.get(index).and_then(|peer| peer.transport.last_received_on(path));
                if last_received == Some(now) && self.by_path.get(&path) != Some(&index) {
                    self.bind_path(now, index, path);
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
        class: DatagramClass,
        path: Path,
        datagram: &[u8],
        arena: &mut SendArena,
    ) {
        let is_udp = matches!(path, Path::Udp { .. });
        if let Some(response) = binding_response(datagram, path.remote()).filter(|_| is_udp) {
            arena.send(path, &response);
            return;
        }
        if self.config.has_turn_server && is_for_turn_server(datagram) {
            self.turn_requests.push_back((path, datagram.into()));
            return;
        }
        let ufrag = if class == DatagramClass::Stun { local_ufrag(datagram) } else { None };
        // A datagram from another worker must not return there.
        let mut other_worker =
            || if arena.sockets.is_shared(path) { None } else { self.worker_routes.find(now, ufrag, path) };
        if let Some(peer) = self.migrated_peers.find(ufrag, &path) {
            if !self.migrated_peers.receive(now, peer, path, datagram) {
                self.counters.datagrams_refused += 1;
            }
        } else if let Some(worker) = other_worker() {
            let to = RelayTarget::Worker(worker);
            self.routed.push_back(RelayedDatagram { peer: PeerId(0), to, path, datagram: datagram.into() });
        } else {
            self.counters.datagrams_refused += 1;
        }
    }

    /// Sends the transport's datagrams and processes its events.
    fn pump(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let (mut ended, mut eventful) = (self.send_reliable(now, index), false);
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

    /// Binds a path to a peer, unless another peer has authenticated on it recently. Otherwise a participant could
    /// forge another one's source address and receive its datagrams.
    fn bind_path(&mut self, now: Instant, index: usize, path: Path) {
        let is_in_use = |owner: usize| {
            let last_received = self.peers.get(owner).and_then(|peer| peer.transport.last_received_on(path));
            last_received.is_some_and(|last_received| now.saturating_duration_since(last_received) < PATH_BINDING_TIME)
        };
        if !self.by_path.get(&path).is_some_and(|owner| *owner != index && is_in_use(*owner)) {
            self.unbind_path(path);
            self.by_path.insert(path, index);
            self.peers[index].paths.push(path);
        }
    }

    fn unbind_path(&mut self, path: Path) {
        if let Some(owner) = self.by_path.remove(&path) {
            self.peers[owner].paths.retain(|bound| *bound != path);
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
            TransportEvent::PathAuthenticated(path) => self.bind_path(now, index, path),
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
