//! Export and import of a peer: the state with which another worker, process or node continues with the same ICE
//! credentials, keys, SSRCs and numbering.

mod checkpoint;
mod peer_state;

use super::peer::{Peer, PeerSender};
use super::reliable_queue::ReliableQueue;
use super::state::WorkerCore;
use crate::codec::Kind;
use crate::command::{DatagramRelay, ImportContext, MediaEvent, PeerEnd};
use crate::downtrack::{Subscription, SubscriptionState};
use crate::id::{Path, PeerId, RoomKey};
use crate::sdp::next_local_preference;
use crate::transport::{Transport, TransportConfig};
use crate::uptrack::Uptracks;
use crate::worker::arena::SendArena;
use peer_state::{LayerState, PeerState, PeerTransport, VERSION};
use serde_bytes::ByteBuf;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Largest accepted state in bytes. A peer with the most streams and subscriptions stays below it.
const STATE_BYTES_MAX: usize = 4 << 20;

/// Interval of requests to a client that still uses its old address. libwebrtc ignores a candidate pair that it has
/// pruned, for example when a peer returns to a former address, until it has received no request on the pair for 30 s.
const REDIRECT_INTERVAL: Duration = Duration::from_secs(35);

impl WorkerCore {
    /// Exports a peer and removes it from this worker. The peer is removed before its state is returned, so that
    /// nothing is encrypted for it here afterwards. A peer that is still connecting cannot be exported and ends.
    pub(super) fn export_peer(&mut self, now: Instant, id: PeerId, arena: &mut SendArena) -> Option<Vec<u8>> {
        self.by_id.get(&id)?;
        self.send_queued_data(now, id, arena);
        let index = *self.by_id.get(&id)?;
        self.forward_now(now, arena);
        self.send_waiting(now, index, None, arena);

        // Packets without feedback would count as lost in the client's congestion control.
        if self.peers[index].transport.selected_path().is_some() {
            self.peers[index].uptracks.make_feedback_due(now);
            self.send_uptrack_feedback(now, index, arena);
        }

        // Datagrams encrypted here must leave before any that the importer encrypts.
        arena.flush();
        let Some(mut state) = self.peer_state(now, index, arena) else {
            self.end_peer(index, Some(PeerEnd::Fault));
            return None;
        };

        let queue = self.peers[index].reliable.as_mut();
        let backlog = queue.map_or(Some(Vec::new()), |queue| queue.take_backlog(&mut self.backlog_budget, now));

        // A client whose backlog is too large resumes, and gets what the room's log has.
        let bytes = backlog.and_then(|backlog| {
            state.backlog = backlog.into_iter().map(ByteBuf::from).collect();
            rmp_serde::to_vec_named(&state).ok().filter(|bytes| bytes.len() <= STATE_BYTES_MAX)
        });
        let paths = self.peers[index].paths.clone();
        let selected = self.peers[index].transport.selected_path();
        self.migrated_peers.add(now, id, self.peers[index].ufrags.clone(), paths, selected);

        if self.peers[index].has_fixed_address {
            self.migrated_peers.make_lasting(now, id, self.peers[index].transport.close_alert());
        }

        self.detach_tracks(index);
        self.end_peer(index, None);
        if let Some(until) = self.migrated_peers.poll_timeout() {
            self.wake_by(until);
        }
        bytes
    }

    /// Detaches the tracks of a peer that publishes them elsewhere now. The histories stay for retransmissions to
    /// subscribers here.
    fn detach_tracks(&mut self, index: usize) {
        for track in std::mem::take(&mut self.peers[index].published) {
            if !self.tracks[track].is_forwarded() {
                self.end_published(track);
                continue;
            }
            self.tracks[track].publisher = None;
            let key = self.tracks[track].key;
            self.remove_meter(key);
            self.detach_publisher(track);
        }
    }

    fn peer_state(&self, now: Instant, index: usize, arena: &SendArena) -> Option<PeerState> {
        let peer = &self.peers[index];
        let transport = match (peer.transport.export(now), peer.transport.unconnected_config()) {
            (Some(state), _) => PeerTransport::Established(Box::new(state)),
            (None, Some((local, channels, certificate))) => {
                PeerTransport::NotConnected { local, channels, certificate }
            }
            (None, None) => return None,
        };

        let path = match peer.transport.selected_path() {
            Some(Path::Udp { socket, remote }) => arena.sockets.local_of(socket).map(|local| (local, remote)),
            Some(path @ Path::Tcp { .. }) => Some((([0, 0, 0, 0], 0).into(), path.remote())),
            None => None,
        };

        let subscriptions = peer.subscriptions.iter().filter_map(|reference| {
            let track = self.tracks.get(reference.track)?;
            Some(track.subscriber(index, reference.ssrc)?.subscription.export())
        });
        Some(PeerState {
            version: VERSION,
            transport,
            path,
            ufrags: peer.ufrags.iter().map(|ufrag| ufrag.to_vec()).collect(),
            uptracks: peer.uptracks.export(now),
            layers: self.layer_states(index),
            senders: (peer.send_extensions, peer.senders.clone()),
            subscriptions: subscriptions.collect(),
            numbering_ids: self.subscription_numbering_ids(index),
            used_ssrcs: peer.used_ssrcs.clone(),
            peer_sender: self
                .peer_senders
                .get(index)
                .and_then(Option::as_ref)
                .map(PeerSender::export)
                .or(peer.imported_peer_sender),
            preferences: peer.preferences.iter().map(|(track, preference)| (*track, *preference)).collect(),
            muted: peer.muted.clone(),
            allow_pause: peer.allow_pause,
            has_fixed_address: peer.has_fixed_address,
            backlog: Vec::new(),
        })
    }

    fn subscription_numbering_ids(&self, index: usize) -> Vec<(u32, u64)> {
        let numbering_ids = self.peers[index].subscriptions.iter().filter_map(|reference| {
            let track = self.tracks.get(reference.track)?;
            let subscriber = track.subscriber(index, reference.ssrc)?;
            Some((reference.ssrc, track.numbering_id_of(subscriber).or(subscriber.last_numbering_id)?))
        });
        numbering_ids.collect()
    }

    fn layer_states(&self, index: usize) -> Vec<LayerState> {
        let sources = self.peers[index].sources.iter().enumerate();
        let layers = sources.filter_map(|(stream, place)| {
            let (track, source) = (*place)?;
            let track = self.tracks.get(track)?;
            let source = track.sources.get(source)?;
            let layer = source.layer;
            let codec = source.codec;
            let rate = source.rate;
            let numbering_id = source.numbering_id;
            Some(LayerState { stream, track: track.key, layer, codec, rate, numbering_id })
        });
        layers.collect()
    }

    /// Continues with a peer that another worker exported, and redirects the client to this worker's address.
    pub(super) fn import_peer(
        &mut self,
        now: Instant,
        id: PeerId,
        room: RoomKey,
        bytes: &[u8],
        context: Option<Box<ImportContext>>,
        arena: &mut SendArena,
    ) -> Result<(), String> {
        if bytes.len() > STATE_BYTES_MAX {
            return Err(format!("peer state of {} bytes is over the limit of {STATE_BYTES_MAX}", bytes.len()));
        }
        if self.by_id.contains_key(&id) {
            return Err(format!("peer {} exists already", id.0));
        }

        let mut state: PeerState = rmp_serde::from_slice(bytes).map_err(|error| format!("peer state: {error}"))?;
        if state.version != VERSION {
            return Err(format!("peer state has version {}, this node reads {VERSION}", state.version));
        }

        if let Some(context) = &context {
            state.renumber(&context.tracks)?;
        }

        let age = context.as_ref().map_or(Duration::ZERO, |context| context.age);
        let transport = self.imported_transport(now, state.transport)?;
        let has_relay = state.path.is_some() && context.as_ref().is_some_and(|context| context.relay.is_some());
        if context.is_some() && transport.is_connected() && !transport.can_redirect_peer() && !has_relay {
            return Err("peer is reached by ICE-TCP only through its former node".into());
        }

        let ufrags = state.ufrags.into_iter().map(Vec::into_boxed_slice).collect();
        let mut peer = Peer::new(id, room, transport, ufrags, now);
        peer.uptracks = Uptracks::import(now, state.uptracks, age).map_err(|error| format!("peer state: {error}"))?;
        peer.preferences = state.preferences.into_iter().collect();
        peer.muted = state.muted;
        peer.has_migrated = true;

        if !state.backlog.is_empty() {
            let queue = ReliableQueue::new(self.config.slow_reader_threshold, true, now);
            peer.reliable = Some(Box::new(queue.with_backlog(state.backlog.into_iter().map(ByteBuf::into_vec))));
        }

        peer.has_fixed_address = state.has_fixed_address;
        peer.allow_pause = state.allow_pause;
        peer.imported_peer_sender = state.peer_sender;

        // Imported subscriptions use their SSRCs again. Other subscriptions must not.
        let going_on = |ssrc: &u32| state.subscriptions.iter().any(|it| it.ssrc() == *ssrc || it.rtx_ssrc() == *ssrc);
        peer.used_ssrcs = state.used_ssrcs.into_iter().filter(|ssrc| !going_on(ssrc)).collect();
        self.migrated_peers.remove(id);
        self.end_former_peers(&peer.ufrags);
        let index = self.insert_peer(peer, now);
        self.import_receivers(index);
        self.import_layers(now, index, state.layers);

        let (extensions, sections) = state.senders;
        self.set_senders(now, id, extensions, sections);
        self.import_subscriptions(now, index, state.subscriptions, &state.numbering_ids, age);

        match context {
            Some(context) => {
                self.peers[index].transport.set_generation(context.generation);
                self.continue_from_node(now, index, state.path, context.relay, arena);
            }
            None => self.continue_from_worker(now, index, state.path, arena),
        }

        if self.by_id.get(&id) == Some(&index) {
            self.forward_held(now, index, arena);
        }
        Ok(())
    }

    fn imported_transport(&self, now: Instant, transport: PeerTransport) -> Result<Transport, String> {
        match transport {
            PeerTransport::Established(state) => {
                Transport::import(*state, now).map_err(|error| format!("peer state: {error}"))
            }
            PeerTransport::NotConnected { local, channels, certificate } => {
                Ok(Transport::new(TransportConfig { certificate, local, channels, gcm: self.config.gcm }, now))
            }
        }
    }

    /// Continues on the old path if its socket belongs to this process, and redirects the client by ICE checks from
    /// this worker's address with a higher priority.
    fn continue_from_worker(
        &mut self,
        now: Instant,
        index: usize,
        before: Option<(SocketAddr, SocketAddr)>,
        arena: &mut SendArena,
    ) {
        let peer = &mut self.peers[index];
        peer.next_redirect = now + REDIRECT_INTERVAL;
        let transport = &mut peer.transport;
        transport.set_generation(next_local_preference(Some(transport.generation())));

        if !transport.is_connected() {
            return;
        }

        if let Some((local, remote)) = before
            && let Some(socket) = arena.sockets.socket_at(local)
        {
            transport.use_imported_path(now, Path::Udp { socket, remote });
        }

        let beside = before.map(|(local, _)| local);
        let requests = transport.redirect_peer(now, |remote| arena.sockets.towards(remote, beside));
        if requests == 0 {
            // An ICE-TCP connection cannot migrate, so the client must reconnect.
            self.events.push_back(MediaEvent::PeerEnded { peer: self.peers[index].id, end: PeerEnd::ConsentExpired });
            self.end_peer(index, None);
            return;
        }

        self.bind_redirect_paths(now, index, arena);
        self.open_peer_sender(now, index);
        self.pump(now, index, arena);
    }

    /// Continues through a datagram relay of the former node, and redirects the client to this node.
    fn continue_from_node(
        &mut self,
        now: Instant,
        index: usize,
        before: Option<(SocketAddr, SocketAddr)>,
        relay: Option<DatagramRelay>,
        arena: &mut SendArena,
    ) {
        let peer = &mut self.peers[index];
        peer.next_redirect = now + REDIRECT_INTERVAL;
        if !peer.transport.is_connected() {
            return;
        }

        let has_relay = relay.is_some();
        if let Some((_, remote)) = before
            && let Some(DatagramRelay { connection, out }) = relay
        {
            arena.connections.open(connection, out);
            peer.transport.use_imported_path(now, Path::Tcp { connection, remote });
        }

        let used = before.map(|(_, remote)| remote);
        let mut unanswered = None;
        for open in peer.ufrags.iter().flat_map(|ufrag| self.config.standby_paths.take(now, ufrag, used)) {
            if let Some(socket) = arena.sockets.socket_at(open.local) {
                let path = Path::Udp { socket, remote: open.remote };
                peer.transport.add_standby_path(now, path, &open.remote_ufrag, open.unanswered_check.is_none());
                unanswered = unanswered.or(open.unanswered_check.map(|check| (path, check)));
            }
        }

        // Sockets of another machine may have the same addresses as ours, so they must not select a socket.
        if !peer.has_fixed_address {
            peer.transport.redirect_peer(now, |remote| arena.sockets.towards(remote, None));
        }

        // Without a relay the client hears nothing until it switches, and its next check may be half a second away.
        if let Some((path, check)) = unanswered
            && !has_relay
        {
            peer.transport.handle_stun(now, path, &check);
        }

        self.bind_redirect_paths(now, index, arena);
        self.open_peer_sender(now, index);
        self.pump(now, index, arena);
    }

    /// Repeats the redirection of a client that is still reached through another worker's socket or a datagram relay.
    pub(super) fn retry_redirect(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let peer = &mut self.peers[index];
        if peer.next_redirect > now
            || peer.has_fixed_address && peer.transport.selected_path().is_some_and(Path::is_relayed)
        {
            return;
        }

        peer.next_redirect = now + REDIRECT_INTERVAL;
        let needs_redirect = |path: &Path| arena.sockets.is_shared(*path) || path.is_relayed();
        let Some(path) = peer.transport.selected_path().filter(needs_redirect) else { return };

        let beside = match path {
            Path::Udp { socket, .. } => arena.sockets.local_of(socket),
            Path::Tcp { .. } => None,
        };
        peer.transport.redirect_peer(now, |remote| arena.sockets.towards(remote, beside));
        self.bind_redirect_paths(now, index, arena);
        self.pump(now, index, arena);
    }

    /// Binds the paths of the redirecting ICE checks. Their responses carry no ufrag, so they are recognized by path
    /// only.
    fn bind_redirect_paths(&mut self, now: Instant, index: usize, arena: &SendArena) {
        for path in self.peers[index].transport.redirect_paths().to_vec() {
            self.bind_path(now, index, path, arena);
        }
    }

    fn import_layers(&mut self, now: Instant, index: usize, layers: Vec<LayerState>) {
        /// Streams of one peer.
        const STREAMS_MAX: usize = crate::uptrack::STREAMS_MAX;

        for state in layers.into_iter().take(STREAMS_MAX).filter(|state| state.stream < STREAMS_MAX) {
            let Some(track) = self.published_index(state.track) else { continue };
            let Some(entry) = self.tracks.get_mut(track).filter(|entry| entry.publisher == Some(index)) else {
                continue;
            };

            // The state of a checkpoint has no numbering id.
            let numbering_id =
                if state.numbering_id == 0 { self.cascade.next_numbering_id() } else { state.numbering_id };
            let source = entry.import_source(state.layer, state.codec, numbering_id);
            let rate = &mut entry.sources[source].rate;
            *rate = state.rate;
            rate.last_packet = Some(now);

            let sources = &mut self.peers[index].sources;
            if sources.len() <= state.stream {
                sources.resize(state.stream + 1, None);
            }
            sources[state.stream] = Some((track, source));
            self.choose_codecs(track);
        }
    }

    fn import_receivers(&mut self, index: usize) {
        for section in self.peers[index].uptracks.sections().to_vec() {
            self.publish(index, section.track, section.kind);
        }
    }

    fn import_subscriptions(
        &mut self,
        now: Instant,
        index: usize,
        states: Vec<SubscriptionState>,
        numbering_ids: &[(u32, u64)],
        age: Duration,
    ) {
        let references = self.peers[index].subscriptions.clone();
        for state in states {
            let ssrc = state.ssrc();
            let Some(reference) = references.iter().find(|reference| reference.ssrc == ssrc) else { continue };
            let Some(section) = self.peers[index].senders.iter().find(|section| section.ssrc == ssrc) else { continue };

            let imported = Subscription::import(section, state, age, now);
            let muted = self.tracks[reference.track].muted;
            let is_video = section.kind == Kind::Video;
            let subscriber = self.tracks[reference.track].subscriber_mut(index, ssrc);
            match (imported, subscriber) {
                (Ok(mut imported), Some(subscriber)) => {
                    // The track may have been muted or unmuted since the export.
                    if muted {
                        imported.pause();
                    } else {
                        imported.resume();
                    }

                    subscriber.evaluated_packets = imported.snapshot().packets;
                    subscriber.evaluated_octets = imported.octets();

                    // The client may show the video as paused, also since a checkpoint. The next allocation corrects that.
                    let may_be_paused = imported.target().is_none() || !age.is_zero();
                    subscriber.congested |= is_video && may_be_paused && subscriber.preference.enabled;
                    subscriber.subscription = imported;
                    subscriber.last_numbering_id =
                        numbering_ids.iter().find(|(of, _)| *of == ssrc).map(|(_, numbering_id)| *numbering_id);
                    self.tracks[reference.track].continue_or_restart_subscriber(index, ssrc);
                    self.queue_missed(index, reference.track, ssrc);
                    self.subscriptions_changed(reference.track, index);
                }
                // A new numbering would repeat indices, so the subscription must not send at all.
                (Err(_), _) => {
                    self.peers[index].subscriptions.retain(|reference| reference.ssrc != ssrc);
                    self.remove_subscriber(reference.track, index, ssrc);
                }
                (Ok(_), None) => {}
            }
        }
    }
}
