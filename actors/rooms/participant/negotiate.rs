//! SDP negotiation: offers, answers, and when to negotiate next.

use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::{ParticipantState, Subscriber, Transport, WebSocketState};
use starling_media::codec::{Codec, IceCredentials};
use starling_media::command::MediaCommand;
use starling_media::sdp::{CodecPolicy, Offerer, SdpError, next_local_preference, sections_of};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::signal::Message;
use starling_room_logic::{DisabledCodecs, SessionLimit};
use std::time::{Duration, Instant};

/// Delay of the first negotiation after a pause, so that several changes share it.
pub(crate) const NEGOTIATION_DEBOUNCE_FIRST: Duration = Duration::from_millis(10);
/// Least interval between further negotiations.
pub(crate) const NEGOTIATION_DEBOUNCE_NEXT: Duration = Duration::from_millis(150);

impl ParticipantState {
    /// The client offers on its publisher (v0) or only (v1) connection.
    pub(crate) fn client_offered(&mut self, offer: &lk::SessionDescription, now: Instant) {
        // A newer offer replaces the one in the join request.
        self.join_offer = None;
        let Some(offer) = self.hold_offer(offer) else { return };
        let ufrag = ufrag_of(&offer.sdp);
        let is_new = self.remote_ufrag.is_some() && ufrag.is_some() && ufrag != self.remote_ufrag;
        let is_restart = is_new && !self.keeps_ice_credentials();
        if is_restart {
            self.restart_publisher_ice();
        }

        let local = self.publisher.local.clone();
        let (sdp, negotiated) = match self.answerer.apply_offer(&local, &offer.sdp) {
            Ok(answer) => answer,
            // The connection continues with the last answer. A client that joined again would only repeat this offer.
            Err(error @ (SdpError::TooLarge { .. } | SdpError::TooMany { .. })) if self.publisher.connected => {
                return self.refuse_at_limit(SessionLimit::Description, &error.to_string(), None);
            }
            Err(error) => return self.negotiation_failed(&error),
        };
        self.remote_ufrag = ufrag;
        self.negotiations = self.negotiations.wrapping_add(1);

        let peer = self.publisher.peer;
        if is_restart {
            self.media(MediaCommand::RestartIce { peer, local: local.ice, generation: local.local_preference });
        }

        self.media(MediaCommand::SetRemote { peer, remote: negotiated.remote.clone() });
        self.set_receivers(&negotiated, now);
        let mut mid_to_track_id = std::collections::HashMap::new();
        if self.subscriber.is_none() {
            self.set_senders(negotiated.extensions, negotiated.senders.clone());
            mid_to_track_id.extend(negotiated.mid_to_track_id);
        }

        let answer = lk::SessionDescription { r#type: "answer".into(), sdp, id: offer.id, mid_to_track_id };
        self.send(Message::Answer(answer));
        self.credentials_sent(peer);

        if self.subscriber.is_none() {
            let incompatible = self.answerer.incompatible();
            self.refuse_incompatible(&incompatible);
            self.negotiate_soon(now);
        }
    }

    /// Whether the server keeps its ICE credentials when the client restarts ICE on the publisher. RFC 8445 §9 requires new
    /// credentials in the answer. But libwebrtc already checks new ports with the old ones, and would be silent for a round
    /// trip. The answer contains new credentials for other clients, and for clients without a connection.
    fn keeps_ice_credentials(&self) -> bool {
        let Transport { connected, closed_at, .. } = &self.publisher;
        self.supports_migration && *connected && closed_at.is_none()
    }

    /// The client answers the server's offer. Answers to earlier offers are ignored.
    pub(crate) fn client_answered(&mut self, answer: &lk::SessionDescription, now: Instant) {
        let Some(subscriber) = &mut self.subscriber else { return };
        let is_stale = answer.id != 0 && answer.id != subscriber.offer_id;
        if is_stale || subscriber.offered_at.is_none() {
            metrics::counter!("starling_actors_answers_stale_total").increment(1);
            return;
        }

        let negotiated = match subscriber.offerer.apply_answer(&answer.sdp) {
            Ok(negotiated) => negotiated,
            Err(error) => return self.negotiation_failed(&error),
        };
        subscriber.offered_at = None;
        self.negotiations = self.negotiations.wrapping_add(1);

        let peer = subscriber.transport.peer;
        let incompatible = subscriber.offerer.incompatible();
        self.media(MediaCommand::SetRemote { peer, remote: negotiated.remote });
        self.set_senders(negotiated.extensions, negotiated.senders);
        self.refuse_incompatible(&incompatible);
        self.negotiate_soon(now);
    }

    fn negotiation_failed(&mut self, error: &SdpError) {
        tracing::warn!(sid = %self.sid, %error, "negotiation failed");
        metrics::counter!("starling_actors_negotiations_failed_total").increment(1);
        self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
    }

    /// Schedules a negotiation after a short delay, so that several changes share it.
    pub(crate) fn negotiate_soon(&mut self, now: Instant) {
        let quiet = self.negotiated_at.is_none_or(|at| now >= at + NEGOTIATION_DEBOUNCE_NEXT);
        let wait = if quiet { NEGOTIATION_DEBOUNCE_FIRST } else { NEGOTIATION_DEBOUNCE_NEXT };
        self.negotiate_at.get_or_insert(now + wait);
    }

    /// If anything has changed, sends an offer (v0) or asks the client for one (v1).
    pub(crate) fn negotiate(&mut self, now: Instant) {
        self.negotiate_at = None;
        if matches!(self.websocket, WebSocketState::Lost { .. }) || self.awaits_sync_state() {
            return;
        }

        let message = self.next_negotiation(now);
        let lacks_sections = match &self.subscriber {
            Some(subscriber) => subscriber.offerer.lacks_sections(),
            None => self.answerer.lacks_sections(),
        };
        if lacks_sections {
            let reason = "its description has room for no more tracks, and further subscriptions wait";
            self.reached_limits.report(&self.sid, SessionLimit::Sections, &reason);
        }

        let Some(message) = message else { return };
        self.negotiated_at = Some(now);
        self.send(message);
        if let Some(peer) = self.subscriber.as_ref().map(Subscriber::peer) {
            self.credentials_sent(peer);
        }
    }

    /// The offer (v0) or the request for one (v1), if anything has changed.
    fn next_negotiation(&mut self, now: Instant) -> Option<Message> {
        match &mut self.subscriber {
            Some(subscriber) => {
                let sdp = subscriber.offerer.create_offer(&subscriber.transport.local)?;
                subscriber.offer_id += 1;
                if self.sdk == lk::client_info::Sdk::Swift as i32 {
                    self.offered_sections = sections_of(&sdp);
                }

                self.negotiations = self.negotiations.wrapping_add(1);
                subscriber.offered_at = Some(now);
                let id = subscriber.offer_id;
                let r#type = "offer".to_owned();

                // Browsers keep the old track id of a section that carries a new track, so clients need this map.
                let mid_to_track_id = subscriber.offerer.mid_to_track_id().into_iter().collect();
                Some(Message::Offer(lk::SessionDescription { r#type, sdp, id, mid_to_track_id }))
            }
            None => {
                let (num_audios, num_videos) = self.answerer.sections_requirement()?;
                Some(Message::MediaSectionsRequirement(lk::MediaSectionsRequirement { num_audios, num_videos }))
            }
        }
    }

    /// After a resume the next offer of the server restarts ICE.
    pub(crate) fn restart_subscriber(&mut self, now: Instant) {
        let Some(subscriber) = &mut self.subscriber else { return };
        if subscriber.offer_id == 0 || self.client_return.as_ref().is_some_and(ClientReturn::is_subscriber_closed) {
            return;
        }

        let ids = &mut self.ids;
        next_generation(&mut subscriber.transport, || ids.sid(""));
        let Subscriber { transport, offerer, offered_at, .. } = subscriber;
        offerer.forget_unanswered_offer();
        offerer.request_offer();
        *offered_at = None;

        let peer = transport.peer;
        let local = transport.local.ice.clone();
        let generation = transport.local.local_preference;
        self.media(MediaCommand::RestartIce { peer, local, generation });
        self.negotiated_at = None;
        self.negotiate_at = None;
        self.negotiate_soon(now);
    }

    fn restart_publisher_ice(&mut self) {
        let ids = &mut self.ids;
        next_generation(&mut self.publisher, || ids.sid(""));
    }
}

/// The negotiation of a subscriber connection. Like Safari, Go's SDK loses tracks in sections that are used again: pion closes
/// the receiver of a section for good once the section is inactive in two offers.
pub(crate) fn new_offerer(policy: CodecPolicy, is_safari: bool, sdk: i32) -> Offerer {
    Offerer::new(policy).avoid_section_reuse(is_safari || sdk == lk::client_info::Sdk::Go as i32)
}

/// Begins a new ICE generation: credentials that start with the worker's character, and candidates with a higher priority than
/// all earlier ones.
pub(crate) fn next_generation(transport: &mut Transport, mut random: impl FnMut() -> String) {
    transport.remember_generation();
    transport.has_unsent_credentials = true;
    let local = &mut transport.local;
    let ufrag_prefix: String = transport.ufrag_prefix.or_else(|| local.ice.ufrag.chars().next()).into_iter().collect();
    let pwd = format!("{}{}", random(), random());
    local.ice = IceCredentials { ufrag: format!("{ufrag_prefix}{}", random()), pwd };
    local.local_preference = next_local_preference(Some(local.local_preference));
}

/// The first ICE username fragment of a description. A new one means an ICE restart.
pub(crate) fn ufrag_of(sdp: &str) -> Option<String> {
    sdp.lines().find_map(|line| line.trim_end().strip_prefix("a=ice-ufrag:")).map(str::to_owned)
}

/// Codecs of a client's session descriptions.
pub(crate) fn codec_policy(disabled: &DisabledCodecs, enabled: &[Codec]) -> CodecPolicy {
    let (enabled, receive_only) = disabled.negotiable(enabled);
    CodecPolicy { enabled, receive_only }
}
