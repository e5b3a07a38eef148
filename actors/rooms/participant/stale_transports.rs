//! Replacement of transports that cannot continue, because the client was connected to another host meanwhile, or because another
//! node may use the same keys. New transports begin like those of a restored session.

use crate::participant::description::codecs_of;
use crate::participant::negotiate::{codec_policy, new_offerer, next_generation, ufrag_of};
use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::{ParticipantEffect, ParticipantState, Transport, WebSocketState};
use crate::participant::subscribe::subscribed_track;
use starling_media::codec::ExtensionIds;
use starling_media::command::{MediaCommand, Quality};
use starling_media::sdp::Answerer;
use starling_media::transport::Certificate;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::signal;
use std::sync::Arc;
use std::time::Instant;

/// Username fragments of earlier ICE generations that a transport keeps. A client that misses as many restarts in a row gets
/// new transports.
pub(crate) const GENERATIONS_KEPT_MAX: usize = 32;

impl Transport {
    /// Whether this ICE username fragment belongs to any generation of this transport.
    fn is_described_by(&self, ufrag: &str) -> bool {
        self.local.ice.ufrag == ufrag || self.earlier_ufrags.iter().any(|earlier_ufrags| earlier_ufrags == ufrag)
    }

    /// Keeps the username fragment of a generation that ends.
    pub(crate) fn remember_generation(&mut self) {
        if self.earlier_ufrags.len() >= GENERATIONS_KEPT_MAX {
            self.earlier_ufrags.pop_front();
        }
        self.earlier_ufrags.push_back(self.local.ice.ufrag.clone());
    }
}

impl ParticipantState {
    /// Replaces the transports if the client's last description of the server belongs to none of them. A client that cannot
    /// begin a new DTLS session has to join again instead.
    pub(crate) fn replace_stale_transports(&mut self, sync: &lk::SyncState) {
        let (transport, ours) = match &self.subscriber {
            Some(subscriber) => (&subscriber.transport, &sync.offer),
            None => (&self.publisher, &sync.answer),
        };
        let ufrag = ours.as_ref().and_then(|description| ufrag_of(&description.sdp));
        if ufrag.is_some_and(|ufrag| !transport.is_described_by(&ufrag)) {
            metrics::counter!("starling_actors_transports_left_total").increment(1);
            if self.keeps_dtls_session {
                tracing::info!(sid = %self.sid, "resuming client was connected to another host, and has to join again");
                return self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
            }
            tracing::info!(sid = %self.sid, "resuming client was connected to another host, its transports are replaced");
            self.reset_transports();
        }
    }

    /// Another node may encrypt with the same keys. A disconnected client gets new connections when it returns. With `all` a
    /// connected client resumes for new ones. They need another `certificate`, or the client would not repeat its DTLS handshake.
    pub(crate) fn replace_connections(&mut self, all: bool, certificate: Arc<Certificate>, now: Instant) {
        let is_here = matches!(self.websocket, WebSocketState::Open(_));
        // A session whose client is still returning has no checkpoint, so no other node has its keys.
        let is_away = self.client_return.as_ref().is_some_and(|client_return| !client_return.is_settled());
        if self.ended || is_away || self.departs_at.is_some() || (is_here && !all) {
            return;
        }

        if is_here {
            self.send(signal::leave(DisconnectReason::Migration, Action::Resume));
            self.effects.push_back(ParticipantEffect::CloseWebSocket);
            self.websocket = WebSocketState::Lost { at: now };
        }

        self.certificate = certificate;
        self.reset_transports();
    }

    fn reset_transports(&mut self) {
        let Self { publisher, subscriber, certificate, ids, effects, .. } = self;
        let mut transports = vec![publisher];
        transports.extend(subscriber.as_mut().map(|subscriber| &mut subscriber.transport));

        for transport in transports {
            let command = MediaCommand::DropPeer { peer: transport.peer };
            effects.push_back(ParticipantEffect::Media(Box::new(command)));
            next_generation(transport, || ids.sid(""));
            // A transport from another node has that node's certificate.
            transport.local.fingerprint = certificate.fingerprint();
            transport.connected = false;
            transport.closed_at = None;
            transport.quality = (Quality::Excellent, 5.0);
        }

        self.remote_ufrag = None;
        self.senders.clear();
        self.sections = (ExtensionIds::default(), Vec::new());
        self.negotiate_at = None;
        self.negotiated_at = None;

        let policy = codec_policy(&self.disabled_codecs, &self.config.codecs);
        self.answerer = Answerer::new(policy.clone(), self.subscriber.is_none()).avoid_section_reuse(self.is_safari);
        for track in self.tracks.values_mut() {
            track.codecs = codecs_of(track);
            track.sections.clear();
            track.layers.clear();
            self.answerer.publish(track.published.clone());
        }

        if let Some(subscriber) = &mut self.subscriber {
            subscriber.offerer = new_offerer(policy, self.is_safari, self.sdk);
            subscriber.offered_at = None;
        }

        let mut wanted = Vec::new();
        let syncs_streams = self.syncs_streams();
        for subscription in self.subscriptions.values_mut() {
            subscription.has_section = false;
            subscription.is_unsupported = false;
            let (ssrc, rtx_ssrc) = subscription.ssrcs;
            wanted.push(subscribed_track(&subscription.facts, ssrc, rtx_ssrc, syncs_streams));
        }

        for track in wanted {
            self.add_to_sdp(track);
        }
        self.client_return = Some(ClientReturn::new(false, self.subscriber.is_none()));
    }
}
