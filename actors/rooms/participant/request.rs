//! Requests of clients, one arm for each message of `SignalRequest`.

use crate::participant::state::{ParticipantState, WebSocketState};

use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::request_response::{Reason, Request as Asked};
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::simulate_scenario::Scenario;
use starling_room_logic::{FromEndpoint, SessionLimit, TRACK_CHOICES_MAX, signal};
use starling_runtime::ids::SID_BYTES_MAX;
use std::borrow::Cow;
use std::time::Instant;

/// Bytes of an ICE candidate in a request. Longer ones are counted and ignored.
pub(crate) const CANDIDATE_BYTES_MAX: usize = 4 * 1024;

impl ParticipantState {
    /// Handles one request of the WebSocket `websocket`. Late requests of an earlier WebSocket are ignored.
    pub(crate) fn handle_request(&mut self, websocket: u64, request: lk::SignalRequest, now: Instant) {
        if self.ended || self.websocket != WebSocketState::Open(websocket) {
            return;
        }
        let Some(request) = request.message else { return };

        match request {
            Request::Offer(offer) => self.client_offered(&offer, now),
            Request::Answer(answer) => self.client_answered(&answer, now),
            Request::Trickle(trickle) => {
                check_candidate(&trickle);
                self.answer_join_offer(now);
            }
            Request::AddTrack(request) => self.add_track(request, now),
            Request::Mute(request) => self.mute_by_client(&request.sid, request.muted, now),
            Request::Subscription(request) => self.room(FromEndpoint::UpdateSubscription(request)),
            Request::TrackSetting(request) => self.apply_track_settings(&request),
            Request::Leave(request) => self.end(leave_reason(&request, self.info.kind()), None, true),
            #[expect(deprecated, reason = "replaced by UpdateTrackSettings and dynacast")]
            Request::UpdateLayers(_) => {}
            Request::SubscriptionPermission(request) => self.room(FromEndpoint::SubscriptionPermission(request)),
            Request::SyncState(request) => self.sync_state(&request, now),
            Request::Simulate(request) => self.simulate(&request),
            Request::Ping(_) | Request::PingReq(_) => {
                signal::pong(&request, self.calendar.unix_ms(now)).into_iter().for_each(|pong| self.send(pong));
            }
            Request::UpdateMetadata(request) => self.room(FromEndpoint::UpdateMetadata(Box::new(request))),

            Request::UpdateAudioTrack(request) => self.update_audio_track(request, now),
            Request::UpdateVideoTrack(request) => self.update_video_track(request, now),
            Request::PublishDataTrackRequest(request) => self.room(FromEndpoint::PublishDataTrack(request)),
            Request::UnpublishDataTrackRequest(request) => self.room(FromEndpoint::UnpublishDataTrack(request)),
            Request::UpdateDataSubscription(request) => self.room(FromEndpoint::UpdateDataSubscription(request)),
            Request::StoreDataBlobRequest(request) => self.room(FromEndpoint::StoreDataBlob(request)),
            Request::GetDataBlobRequest(request) => self.room(FromEndpoint::GetDataBlob(request)),
        }
    }

    pub(crate) fn refuse(&mut self, reason: Reason, text: &str, request: Option<Asked>) {
        self.send(signal::answer_request(0, reason, text, request));
    }

    /// Refuses a request because of a limit.
    pub(crate) fn refuse_at_limit(&mut self, limit: SessionLimit, text: &str, request: Option<Asked>) {
        self.reached_limits.report(&self.sid, limit, &text);
        self.refuse(Reason::LimitExceeded, text, request);
    }

    /// Handles the SyncState of a resuming client: its sections, tracks, subscriptions and received messages.
    pub(crate) fn sync_state(&mut self, sync: &lk::SyncState, now: Instant) {
        self.apply_sync_state(&with_roles(sync, self.subscriber.is_some()), now);
        let unknown = sync.publish_tracks.iter().filter_map(|published| published.track.as_ref());
        if unknown.map(|track| &track.sid).any(|sid| !self.tracks.contains_key(sid)) {
            self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
            return;
        }

        if let Some(subscription) = &sync.subscription {
            self.room(FromEndpoint::UpdateSubscription(subscription.clone()));
        }

        for track_sid in sync.track_sids_disabled.iter().take(TRACK_CHOICES_MAX) {
            let mut settings = self.settings.get(track_sid).cloned().unwrap_or_default();
            settings.track_sids = vec![track_sid.clone()];
            settings.disabled = true;
            self.apply_track_settings(&settings);
        }

        let data_tracks: Vec<_> = sync.publish_data_tracks.iter().filter_map(|track| track.info.clone()).collect();
        if !data_tracks.is_empty() {
            self.room(FromEndpoint::DataTracks(data_tracks));
        }
        if let Some(subscription) = &sync.data_subscription {
            self.room(FromEndpoint::UpdateDataSubscription(subscription.clone()));
        }

        self.room(FromEndpoint::ReceiveStates(sync.datachannel_receive_states.clone()));
        self.negotiate_soon(now);
    }

    fn simulate(&mut self, request: &lk::SimulateScenario) {
        match &request.scenario {
            Some(Scenario::SpeakerUpdate(seconds)) => {
                let seconds = u32::try_from(*seconds).unwrap_or(0);
                self.room(FromEndpoint::SimulateSpeaker { seconds });
            }
            Some(Scenario::ServerLeave(_)) => {
                self.end(DisconnectReason::ServerShutdown, Some(Action::Disconnect), true);
            }
            Some(Scenario::NodeFailure(_) | Scenario::LeaveRequestFullReconnect(_)) => {
                self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
            }
            Some(Scenario::Migration(_)) => {
                self.send(signal::leave(DisconnectReason::Migration, Action::Resume));
            }
            Some(Scenario::SwitchCandidateProtocol(_)) => {
                self.send(signal::leave(DisconnectReason::UnknownReason, Action::Resume));
            }
            Some(Scenario::DisconnectSignalOnResume(_) | Scenario::DisconnectSignalOnResumeNoMessages(_)) => {
                self.disconnect_on_resume = true;
            }
            Some(Scenario::SubscriberBandwidth(_)) | None => {}
        }
    }

    /// Applies the client's settings for received tracks.
    pub(crate) fn apply_track_settings(&mut self, request: &lk::UpdateTrackSettings) {
        if self.settings.len() >= TRACK_CHOICES_MAX {
            self.settings.retain(|track_sid, _| self.subscriptions.contains_key(track_sid));
        }

        let mut refused = 0;
        for track_sid in &request.track_sids {
            let is_full = self.settings.len() >= TRACK_CHOICES_MAX && !self.settings.contains_key(track_sid);
            if is_full || track_sid.len() > SID_BYTES_MAX {
                refused += 1;
                continue;
            }
            let settings = lk::UpdateTrackSettings { track_sids: Vec::new(), ..*request };
            self.settings.insert(track_sid.clone(), settings);
            self.update_preference(track_sid);
        }

        if refused > 0 {
            metrics::counter!("starling_actors_settings_refused_total").increment(refused);
            let reason = format_args!("settings exceed {TRACK_CHOICES_MAX} tracks, or {SID_BYTES_MAX} bytes of a sid");
            self.reached_limits.report(&self.sid, SessionLimit::TrackSettings, &reason);
        }
    }
}

/// The reason that others see when a client leaves. A client cannot claim one of the server's reasons, such as a removal.
fn leave_reason(request: &lk::LeaveRequest, kind: lk::participant_info::Kind) -> DisconnectReason {
    use DisconnectReason::{AgentError, ClientInitiated, UserRejected, UserUnavailable};

    match request.reason() {
        reason @ (UserUnavailable | UserRejected | AgentError) => reason,
        reason @ (DisconnectReason::SipTrunkFailure | DisconnectReason::MediaFailure)
            if kind == lk::participant_info::Kind::Sip =>
        {
            reason
        }
        _ => ClientInitiated,
    }
}

/// Returns a SyncState whose descriptions are named by their types. With one peer connection, Go's SDK sends the server's answer
/// as `offer`, and its own offer as `answer`.
fn with_roles(sync: &lk::SyncState, is_dual: bool) -> Cow<'_, lk::SyncState> {
    let is_swapped = !is_dual && sync.offer.as_ref().is_some_and(|description| description.r#type == "answer");
    if !is_swapped {
        return Cow::Borrowed(sync);
    }
    let mut named = sync.clone();
    std::mem::swap(&mut named.offer, &mut named.answer);
    Cow::Owned(named)
}

/// Counts invalid candidates. Valid ones are not needed: the client's ICE checks contain its addresses.
fn check_candidate(trickle: &lk::TrickleRequest) {
    let text = &trickle.candidate_init;
    let is_json = text.len() <= CANDIDATE_BYTES_MAX && serde_json::from_str::<serde_json::Value>(text).is_ok();
    if !(is_json || trickle.r#final && text.is_empty()) {
        metrics::counter!("starling_actors_candidates_refused_total").increment(1);
    }
}
