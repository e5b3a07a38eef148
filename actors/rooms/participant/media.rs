//! Events of the media workers about this participant's peers.

use crate::participant::state::{ParticipantState, Transport, WebSocketState};
use starling_media::command::{MediaCommand, MediaEvent, PeerEnd, Quality};
use starling_media::id::PeerId;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::FromEndpoint;
use std::time::Instant;

impl ParticipantState {
    /// Handles one event of a media worker.
    pub(crate) fn handle_media(&mut self, event: MediaEvent, now: Instant) {
        if self.ended {
            return;
        }

        match event {
            MediaEvent::PeerConnected { peer } => self.peer_connected(peer, now),
            MediaEvent::PeerEnded { peer, end } => self.peer_ended(peer, end, now),
            MediaEvent::ChannelOpen { peer, channel } => {
                if peer == self.data_peer() {
                    self.room(FromEndpoint::ChannelOpened { channel, peer });
                }
            }
            MediaEvent::LayerStarted { track, codec, layer, ssrc, .. } => {
                self.layer_started(track, codec, layer, ssrc, now);
            }
            MediaEvent::Quality { peer, quality, score } => {
                if let Some(transport) = self.transport_mut(peer) {
                    transport.quality = (quality, score);
                }
                if let (Quality::Lost, WebSocketState::Lost { at }) = (quality, &mut self.websocket) {
                    *at = now;
                }
                let (quality, score) = self.worst_quality();
                self.room(FromEndpoint::Quality { quality, score });
            }
            MediaEvent::StreamPaused { track, paused, .. } => self.room(FromEndpoint::StreamPaused { track, paused }),
            MediaEvent::ReaderLag { is_behind, .. } => self.room(FromEndpoint::ReaderLag { is_behind }),
            MediaEvent::VideoLimited { track, limit, .. } => self.limit_video(track, limit),
            MediaEvent::PathChanged { peer, .. } => self.client_switched(peer, now),
            MediaEvent::Barrier { .. }
            | MediaEvent::Data { .. }
            | MediaEvent::Speakers { .. }
            | MediaEvent::CheckpointDue { .. } => {}
        }
    }

    fn peer_connected(&mut self, peer: PeerId, now: Instant) {
        if let Some(transport) = self.transport_mut(peer) {
            transport.connected = true;
        }
        if self.has_fixed_address {
            self.media(MediaCommand::FixAddress { peer });
        }
        if peer == self.primary_peer() || !self.primary_is_subscriber {
            if self.client_return.as_ref().is_some_and(|client_return| client_return.reopened_at.is_some()) {
                self.room(FromEndpoint::Reconnected);
            }
            self.reconnected();
        }

        // If the publisher is the primary peer, either peer may connect first, and the first one counts.
        if !self.was_connected && (peer == self.primary_peer() || !self.primary_is_subscriber) {
            self.was_connected = true;
            self.extend_deferral(now);
            self.room(FromEndpoint::Connected);
        }

        self.announce_negotiated_tracks(now);
    }

    /// The worker has deleted the peer with its DTLS and SRTP state, so the client cannot resume, only rejoin. If the client
    /// closed the peer, it has `PEER_CLOSED_GRACE` to close its WebSocket.
    fn peer_ended(&mut self, peer: PeerId, end: PeerEnd, now: Instant) {
        let Some(transport) = self.transport_mut(peer) else { return };
        transport.connected = false;
        if end == PeerEnd::Closed {
            transport.closed_at = Some(now);
        }

        if self.departs_at.is_some() {
            let is_connected = self.subscriber.as_ref().is_some_and(|one| one.transport.connected);
            if !is_connected && !self.publisher.connected {
                self.end(DisconnectReason::Migration, None, true);
            }
            return;
        }

        match end {
            PeerEnd::Closed => {}
            PeerEnd::HandshakeFailed | PeerEnd::Fault => {
                self.end(DisconnectReason::MediaFailure, Some(Action::Reconnect), true);
            }
            PeerEnd::ConsentExpired => {
                self.end(DisconnectReason::ConnectionTimeout, Some(Action::Reconnect), true);
            }
        }
    }

    pub(crate) fn transport_mut(&mut self, peer: PeerId) -> Option<&mut Transport> {
        if self.publisher.peer == peer {
            return Some(&mut self.publisher);
        }
        self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport).filter(|transport| transport.peer == peer)
    }

    fn primary_peer(&self) -> PeerId {
        let subscriber = if self.primary_is_subscriber { self.subscriber.as_ref() } else { None };
        subscriber.map_or(self.publisher.peer, |subscriber| subscriber.transport.peer)
    }

    /// The peer whose data channels carry data to the client.
    pub(crate) fn data_peer(&self) -> PeerId {
        self.primary_peer()
    }

    fn worst_quality(&self) -> (Quality, f32) {
        let publisher = self.publisher.quality;
        let subscriber = self.subscriber.as_ref().map_or(publisher, |subscriber| subscriber.transport.quality);
        if subscriber.0 < publisher.0 { subscriber } else { publisher }
    }
}
