//! The end of a session, and its deadlines.

use crate::continuity::migration::session_migration::RESUME_ELSEWHERE_GRACE;
use crate::participant::state::{ParticipantEffect, ParticipantState, WebSocketState};
use starling_media::command::Quality;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::{FromEndpoint, signal};
use std::time::{Duration, Instant};

/// Time for the client's primary peer connection to be established. Then the session ends.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for the client to answer an offer, the same as in clients. Then it has to rejoin.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for a client that closed its peer connection to close its WebSocket too. Then it has to rejoin.
pub(crate) const PEER_CLOSED_GRACE: Duration = Duration::from_secs(5);

impl ParticipantState {
    /// Ends the session: sends the client a `Leave` with `action`, if there is one, and notifies the room if `tell_room`.
    pub(crate) fn end(&mut self, reason: DisconnectReason, action: Option<Action>, tell_room: bool) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }

        let is_sent_away =
            self.departs_at.is_some() || action == Some(Action::Resume) || reason == DisconnectReason::ServerShutdown;
        self.may_resume_elsewhere = is_sent_away && !self.has_fixed_address;

        if let Some(action) = action {
            self.send(signal::leave(reason, action));
        }

        self.effects.push_back(ParticipantEffect::CloseWebSocket);
        if tell_room {
            self.room(FromEndpoint::Left { reason });
        }
        self.effects.push_back(ParticipantEffect::End);
    }

    /// Another node serves the room, and the client has to resume there. Until then this node still forwards its media.
    pub(crate) fn resume_elsewhere(&mut self, reason: DisconnectReason, now: Instant) {
        self.send(signal::leave(reason, Action::Resume));
        self.effects.push_back(ParticipantEffect::CloseWebSocket);
        self.websocket = WebSocketState::Lost { at: now };
        self.departs_at = Some(now + RESUME_ELSEWHERE_GRACE);
    }

    /// The client was at another host until now. It has the full grace period to return.
    pub(crate) fn client_returning(&mut self, now: Instant) {
        if let WebSocketState::Lost { at } = &mut self.websocket {
            *at = now;
            self.restart_closed_grace(now);
        }
    }

    /// Restarts the grace period of closed transports. A client that was at another host has closed them here, and sends
    /// SyncState soon.
    pub(crate) fn restart_closed_grace(&mut self, now: Instant) {
        let subscriber = self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport);
        for transport in std::iter::once(&mut self.publisher).chain(subscriber) {
            transport.closed_at = transport.closed_at.map(|_| now);
        }
    }

    /// When to call [`ParticipantState::handle_timeout`].
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        if self.ended {
            return None;
        }
        if let Some(until) = self.departs_at {
            return Some(until);
        }

        let deadlines = [
            self.sync_deadline(),
            self.held_offer_deadline(),
            self.join_offer_deadline(),
            self.reopened_deadline(),
            self.websocket_deadline(),
            self.join_deadline(),
            self.answer_deadline(),
            self.closed_deadline(),
            self.negotiate_at,
            self.deferral_deadline(),
            self.relay_deadline(),
            self.standby_deadline(),
            matches!(self.websocket, WebSocketState::Open(_)).then_some(self.refresh_at),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Handles all deadlines that have passed.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.ended {
            return;
        }

        let is_due = |deadline: Option<Instant>| deadline.is_some_and(|at| at <= now);
        if let Some(until) = self.departs_at {
            if until <= now {
                self.end(DisconnectReason::Migration, None, true);
            }
            return;
        }

        if is_due(self.websocket_deadline()) {
            let reason =
                if self.was_connected { DisconnectReason::ConnectionTimeout } else { DisconnectReason::SignalClose };
            self.end(reason, None, true);
        } else if is_due(self.join_deadline()) {
            self.end(DisconnectReason::JoinFailure, Some(Action::Disconnect), true);
        } else if is_due(self.answer_deadline()) {
            self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
        } else if is_due(self.closed_deadline()) || is_due(self.reopened_deadline()) {
            self.end(DisconnectReason::ConnectionTimeout, Some(Action::Reconnect), true);
        }

        if self.ended {
            return;
        }

        if matches!(self.websocket, WebSocketState::Open(_)) && self.refresh_at <= now {
            self.send_token(now);
        }
        if is_due(self.relay_deadline()) {
            self.relays_due(now);
        }
        if is_due(self.standby_deadline()) {
            self.repeat_standby(now);
        }
        if is_due(self.sync_deadline()) {
            self.sync_state_missed(now);
        }
        if is_due(self.held_offer_deadline()) {
            self.held_offer_due(now);
        }
        if is_due(self.join_offer_deadline()) {
            self.answer_join_offer(now);
        }
        if is_due(self.deferral_deadline()) {
            self.start_deferred(now);
        }
        if is_due(self.negotiate_at) {
            self.negotiate(now);
        }
    }

    /// A participant without a WebSocket stays as long as its connection works, as in LiveKit.
    fn websocket_deadline(&self) -> Option<Instant> {
        match self.websocket {
            WebSocketState::Open(_) => None,
            WebSocketState::Lost { .. } if self.has_media() => None,
            WebSocketState::Lost { at } => Some(at + Duration::from_secs(self.config.reconnect_grace_s.into())),
        }
    }

    /// Whether a peer connection is established on which packets arrive.
    fn has_media(&self) -> bool {
        let subscriber = self.subscriber.as_ref().map(|subscriber| &subscriber.transport);
        let mut transports = std::iter::once(&self.publisher).chain(subscriber);
        transports.any(|transport| transport.connected && transport.quality.0 != Quality::Lost)
    }

    /// A v0 client without permission to subscribe connects only when it publishes, which may be never.
    fn join_deadline(&self) -> Option<Instant> {
        let must_connect = self.subscriber.is_none() || self.primary_is_subscriber;
        (must_connect && !self.was_connected).then(|| self.started_at + JOIN_TIMEOUT)
    }

    fn answer_deadline(&self) -> Option<Instant> {
        let offered_at = self.subscriber.as_ref()?.offered_at?;
        matches!(self.websocket, WebSocketState::Open(_)).then(|| offered_at + ANSWER_TIMEOUT)
    }

    fn closed_deadline(&self) -> Option<Instant> {
        let subscriber = self.subscriber.as_ref().and_then(|subscriber| subscriber.transport.closed_at);
        let closed_at = [self.publisher.closed_at, subscriber].into_iter().flatten().min()?;
        Some(closed_at + PEER_CLOSED_GRACE)
    }
}
