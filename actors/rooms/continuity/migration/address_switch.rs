//! Step 9 of a migration, participant state: clients switch from the source's address to this node's. Until then the source
//! relays their datagrams.

use crate::participant::state::relayed_peer::{CANDIDATES_DELAY, CandidateSet, RelayedPeer};
use crate::participant::state::{ParticipantEffect, ParticipantState, WebSocketState};
use starling_media::command::MediaCommand;
use starling_media::id::{ConnectionId, PeerId};
use starling_media::sdp::{
    GENERATION_STRIDE, MAX_LOCAL_CANDIDATES, candidate_line, candidate_line_with_generation, next_local_preference,
};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::signal::Message;
use starling_room_logic::{FromEndpoint, signal};
use std::time::{Duration, Instant};

/// The relay ends after this, and a client that has not switched resumes. libwebrtc rejects an address that it has pruned for
/// 30 s, so a client that returns to a former host needs at least that long.
pub(crate) const ADDRESS_SWITCH_TIMEOUT: Duration = Duration::from_secs(90);
/// Timeout for clients to switch to a standby that continues from checkpoints. Otherwise they resume.
pub(crate) const RESCUED_SWITCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that a resuming client has at least to switch: livekit-client waits this long for its ICE restart.
pub(crate) const RESUMED_SWITCH_TIMEOUT: Duration = Duration::from_secs(15);

impl ParticipantState {
    /// Runs before the import is complete, because clients may switch to this node's address earlier.
    pub(crate) fn begin_relays(&mut self, now: Instant) {
        let subscriber = self.subscriber.as_ref().map(|subscriber| &subscriber.transport);
        let connected = std::iter::once(&self.publisher).chain(subscriber).filter(|transport| transport.connected);
        let begun = RelayedPeer { has_switched: false, until: now + ADDRESS_SWITCH_TIMEOUT, next_candidates: None };
        self.relayed_peers = connected.map(|transport| (transport.peer, begun)).collect();
    }

    /// All peers run here: schedules the candidates for the client. `is_rescued`: the former host is lost and relays nothing.
    /// `was_here`: the client stopped using this node's address recently.
    pub(crate) fn peers_imported(&mut self, is_rescued: bool, was_here: bool, now: Instant) {
        let until = now + if is_rescued { RESCUED_SWITCH_TIMEOUT } else { ADDRESS_SWITCH_TIMEOUT };
        let next_candidates = match (was_here, is_rescued) {
            (true, _) => (now, CandidateSet::UdpNextGeneration),
            (false, true) => (now, CandidateSet::Udp),
            (false, false) => (now + CANDIDATES_DELAY, CandidateSet::UdpNextGeneration),
        };

        for relay in self.relayed_peers.values_mut().filter(|relay| !relay.has_switched) {
            relay.until = until;
            relay.next_candidates = self.supports_migration.then_some(next_candidates);
        }

        if is_rescued {
            self.reapply_changes();
            if let Some(prompt) = self.ice_restart_prompt() {
                self.send(prompt);
            }
        }
    }

    /// The prompt for a client that reaches the new host only by an ICE restart, with which every resume begins. Firefox checks
    /// no candidates that arrive after ICE has connected, and behind a NAT the new host's checks do not reach it.
    pub(crate) fn ice_restart_prompt(&self) -> Option<Message> {
        self.keeps_dtls_session.then(|| signal::leave(DisconnectReason::Migration, Action::Resume))
    }

    /// The client uses this node's address. Earlier datagrams may still arrive through the former host, which ends the relay
    /// when none arrives any more.
    pub(crate) fn client_switched(&mut self, peer: PeerId, now: Instant) {
        if let Some(relay) = self.relayed_peers.get_mut(&peer).filter(|relay| !relay.has_switched) {
            *relay = RelayedPeer { has_switched: true, until: now + ADDRESS_SWITCH_TIMEOUT, next_candidates: None };
            self.room(FromEndpoint::Reconnected);
        }
    }

    /// The client has resumed, and earlier candidates may have been lost with its WebSocket. Its ICE restart does not replace
    /// them: libwebrtc keeps the low priority of an address that it knows already.
    pub(crate) fn repeat_candidates(&mut self, now: Instant) {
        for relay in self.relayed_peers.values_mut().filter(|relay| !relay.has_switched && self.supports_migration) {
            relay.next_candidates = Some((now + CANDIDATES_DELAY, CandidateSet::UdpNextGeneration));
        }
    }

    /// The client has resumed, and switches by its ICE restart. A prompt to resume would abort that, and it would join again.
    pub(crate) fn await_ice_restart(&mut self, now: Instant) {
        for relay in self.relayed_peers.values_mut().filter(|relay| !relay.has_switched) {
            relay.until = relay.until.max(now + RESUMED_SWITCH_TIMEOUT);
        }
    }

    /// The former host is gone. A client that has not switched is unreachable and has to resume.
    pub(crate) fn relay_lost(&mut self, peer: PeerId, now: Instant) {
        self.end_relay(peer, now);
    }

    pub(crate) fn relay_deadline(&self) -> Option<Instant> {
        self.relayed_peers
            .values()
            .filter(|relay| relay.has_switched || !self.has_fixed_address)
            .map(|relay| relay.next_candidates.map_or(relay.until, |(at, _)| at.min(relay.until)))
            .min()
    }

    /// Ends expired relays, and sends candidates to clients that have not switched.
    pub(crate) fn relays_due(&mut self, now: Instant) {
        let due = self.relayed_peers.iter_mut().filter_map(|(peer, relay)| Some((*peer, relay.due(now)?)));
        for (peer, candidates) in due.collect::<Vec<_>>() {
            self.send_candidates(peer, candidates);
        }
        let due: Vec<PeerId> =
            self.relayed_peers.iter().filter(|(_, relay)| relay.until <= now).map(|(peer, _)| *peer).collect();
        for peer in due {
            self.end_relay(peer, now);
        }
    }

    /// The client was sent new ICE credentials. A libwebrtc that switched to this node with the old ones would continue to
    /// check with them, so it also needs new candidates.
    pub(crate) fn credentials_sent(&mut self, peer: PeerId) {
        let subscriber = self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport);
        let transport = subscriber.filter(|transport| transport.peer == peer).unwrap_or(&mut self.publisher);
        let may_have_moved = transport.local.local_preference > next_local_preference(None) + GENERATION_STRIDE;
        if std::mem::take(&mut transport.has_unsent_credentials) && may_have_moved && self.supports_migration {
            self.send_candidates(peer, CandidateSet::UdpNextGeneration);
        }
    }

    pub(crate) fn send_candidates(&mut self, peer: PeerId, candidates: CandidateSet) {
        let Some(local) = self.transport_mut(peer).map(|transport| transport.local.clone()) else { return };
        if candidates == CandidateSet::UdpNextGeneration {
            self.media(MediaCommand::ExpectOutage { peer });
        }

        for (index, candidate) in (0..MAX_LOCAL_CANDIDATES)
            .zip(&local.candidates)
            .filter(|(_, one)| one.tcp == (candidates == CandidateSet::Tcp))
        {
            let line = match candidates {
                CandidateSet::UdpNextGeneration => {
                    candidate_line_with_generation(candidate, index, local.local_preference)
                }
                CandidateSet::Udp | CandidateSet::Tcp => candidate_line(candidate, index, local.local_preference),
            };
            self.trickle(peer, &line);
        }
    }

    /// Sends the client one candidate for a connection.
    pub(crate) fn trickle(&mut self, peer: PeerId, line: &str) {
        let (mid, target) = if peer == self.publisher.peer {
            (self.answerer.first_mid().unwrap_or("0"), lk::SignalTarget::Publisher)
        } else {
            ("0", lk::SignalTarget::Subscriber)
        };

        let init = serde_json::json!({ "candidate": line, "sdpMid": mid, "sdpMLineIndex": 0 });
        let trickle = lk::TrickleRequest {
            candidate_init: init.to_string(),
            target: target as i32,
            ..lk::TrickleRequest::default()
        };
        self.send(Message::Trickle(trickle));
    }

    fn end_relay(&mut self, peer: PeerId, now: Instant) {
        let Some(relay) = self.relayed_peers.remove(&peer) else { return };
        self.media(MediaCommand::EndRelay { connection: ConnectionId::relayed(peer) });
        let result = if relay.has_switched { "followed" } else { "resumed" };
        metrics::counter!("starling_handover_peers_total", "result" => result).increment(1);
        if !relay.has_switched && matches!(self.websocket, WebSocketState::Open(_)) {
            self.send(signal::leave(DisconnectReason::Migration, Action::Resume));
            self.effects.push_back(ParticipantEffect::CloseWebSocket);
            self.websocket = WebSocketState::Lost { at: now };
        }
    }

    /// The relays that still run.
    pub(crate) fn relayed_connections(&self) -> impl Iterator<Item = ConnectionId> {
        self.relayed_peers.keys().map(|peer| ConnectionId::relayed(*peer))
    }
}
