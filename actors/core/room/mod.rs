//! The decisions of one room: its members, their subscriptions, data messages, speakers and timeouts. Each file adds the methods of
//! one subject. The actor of a session owns its connections and published tracks; the room stores what has been announced.

mod agent_jobs;
mod agents;
mod attendance;
mod audience;
pub(crate) mod auto_egress;
mod changes;
mod configure;
pub(crate) mod data;
mod data_tracks;
mod dynacast;
pub(crate) mod entry;
mod files;
mod forward;
pub(crate) mod info;
mod inspect;
pub(crate) mod join;
mod leave;
mod live;
mod meeting;
mod merge;
mod microphones;
mod omitted_values;
mod people;
mod quality;
mod recording;
mod reorder_buffer;
mod replay;
mod reservations;
mod restore;
mod rules;
pub(crate) mod server_api;
mod server_rpc;
mod subrooms;
mod subscription;
#[cfg(test)]
mod tests;
mod tracks;
mod updates;
mod webhooks;

use crate::config::{RoomsConfig, enabled_codecs};
use crate::continuity::document::RoomRecord;
use crate::effect::RoomEffect;
use crate::endpoint::Delivery;
use crate::endpoint::message::{FromEndpoint, ToEndpoint};
use crate::signal::Message;
use crate::state::attendances::Attendances;
use crate::state::delayed_data::DelayedData;
use crate::state::members::Members;
use crate::state::message_log::MessageLog;
use crate::state::room_data::{RoomData, Tracked};
use crate::state::server_calls::{ServerCall, ServerCalls};
use crate::state::speakers::Speakers;
use crate::state::updates::Updates;
use crate::subrooms::state::{Root, Sharing, Subroom};
use starling_actor_types::calendar::Calendar;
use starling_actor_types::ids::{Ids, Numbers};
use starling_cluster_types::member::MemberId;
use starling_media_types::id::RoomKey;
use starling_meeting::Meeting;
use starling_placement::Epoch;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::response::EncodedResponse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval at which changed connection qualities are sent to clients, as in LiveKit.
const QUALITY_INTERVAL: Duration = Duration::from_secs(5);

/// Interval at which an empty room checks whether its breakout rooms are still open.
const BREAKOUT_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// One room.
#[derive(Debug)]
pub struct RoomState {
    // The room document. Each part records its own changes.
    room: Tracked<RoomData>,
    members: Members,
    log: MessageLog,
    attendances: Attendances,
    /// Features of the meeting page, such as polls.
    meeting: Meeting,
    /// The record of `room` that followers have.
    replicated_room: RoomRecord,

    // State that ends with this host.
    /// This node, and the room's epoch here.
    host: Option<(MemberId, Epoch)>,
    /// A large room has one of these two.
    root: Option<Box<Root>>,
    subroom: Option<Box<Subroom>>,
    sharing: Sharing,
    /// Whether the former host is alive, and receives the media of each session until that continues here.
    has_migrated: bool,
    config: Arc<RoomsConfig>,
    key: RoomKey,
    ids: Ids,
    numbers: Numbers,
    calendar: Calendar,
    /// Participants, publishers and whether the room is recorded, as clients were or are about to be sent them.
    counted: (usize, usize, bool),
    /// The state that the meeting pages were last sent.
    announced_live: live::LiveState,
    /// Updates of the layout or the destinations that this node's egress service was sent, by the id of the egress.
    recording_updates: BTreeMap<String, u32>,
    server_calls: ServerCalls,
    /// Responses of clients to calls of the server API, by the call's id, until the host has taken them.
    finished_rpcs: Vec<(String, lk::RpcResponse)>,
    /// Handle of the data track that was published last.
    last_data_handle: u16,
    speakers: Speakers,
    /// By track sid.
    microphone_uses: BTreeMap<String, microphones::MicrophoneUse>,
    updates: Updates,
    delayed_data: DelayedData,
    auto_egress: auto_egress::AutoEgress,
    quality_at: Instant,
    room_update_at: Option<Instant>,
    /// Time at which a deserted room closes.
    closes_at: Option<Instant>,
    closed: bool,
    /// Whether the room's metadata was changed at this host.
    metadata_changed: bool,
    /// Whether another node serves the room.
    retired: bool,
    /// Messages with which endpoints have answered the current input.
    answers: VecDeque<(String, FromEndpoint)>,
    effects: VecDeque<RoomEffect>,
}

impl RoomState {
    /// A new room, which starts at the calendar's time.
    #[must_use]
    pub fn new(
        config: Arc<RoomsConfig>,
        key: RoomKey,
        name: &str,
        numbers: Numbers,
        calendar: Calendar,
        seed: u64,
    ) -> Self {
        let (now, mut ids) = (calendar.at, Ids::from_seed(seed));
        let room = RoomData {
            sid: ids.sid("RM_"),
            name: name.into(),
            creation_time_ms: calendar.unix_ms,
            codecs: enabled_codecs(&config.codecs),
            settings: config.room.defaults.clone(),
            start_is_unreported: true,
            sif_trailer: ids.bytes(16),
            ..RoomData::default()
        };
        let mut state = Self {
            host: None,
            root: None,
            subroom: None,
            sharing: Sharing::default(),
            has_migrated: false,
            closes_at: Some(now + Duration::from_secs(room.settings.empty_timeout_s.into())),
            room: Tracked::new(room),
            members: Members::default(),
            log: MessageLog::new(Ids::from_seed(!seed).seed()),
            attendances: Attendances::default(),
            meeting: Meeting::default(),
            replicated_room: RoomRecord::default(),
            config,
            key,
            ids,
            numbers,
            calendar,
            counted: (0, 0, false),
            announced_live: live::LiveState::default(),
            recording_updates: BTreeMap::new(),
            server_calls: ServerCalls::new(),
            finished_rpcs: Vec::new(),
            last_data_handle: 0,
            speakers: Speakers::default(),
            microphone_uses: BTreeMap::new(),
            updates: Updates::default(),
            delayed_data: DelayedData::default(),
            auto_egress: auto_egress::AutoEgress::default(),
            quality_at: now + QUALITY_INTERVAL,
            room_update_at: None,
            closed: false,
            metadata_changed: false,
            retired: false,
            answers: VecDeque::new(),
            effects: VecDeque::new(),
        };
        state.start_subroom();
        state
    }

    /// Returns the next effect.
    pub(crate) fn poll_effect(&mut self) -> Option<RoomEffect> {
        self.effects.pop_front()
    }

    /// Time of the next call of [`RoomState::handle_timeout`].
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let deadlines = [
            self.closes_at,
            self.room_update_at,
            (self.members.counts().participants > 0).then_some(self.quality_at),
            self.members.next_deadline(),
            self.speakers.poll_timeout(),
            self.updates.poll_timeout(),
            self.delayed_data.poll_timeout(),
            self.room.agents.next_deadline(),
            self.room.reservations.next_deadline(),
            self.next_meeting_deadline(),
            self.omitted_values_deadline(),
            self.next_parts_deadline(),
            self.server_calls.values().map(ServerCall::deadline).min(),
        ];
        deadlines.into_iter().flatten().min().filter(|_| !self.retired)
    }

    /// Handles all deadlines that have passed.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.closes_at.is_some_and(|at| at <= now) && self.meeting.has_breakouts() {
            self.closes_at = Some(now + BREAKOUT_CHECK_INTERVAL);
        } else if self.closes_at.is_some_and(|at| at <= now) {
            return self.close(DisconnectReason::RoomClosed, Action::Disconnect, now);
        }
        if self.room_update_at.take_if(|at| *at <= now).is_some() {
            self.broadcast_room();
        }
        self.send_due_batch(now);
        self.send_due_data(now);
        self.send_due_rosters(now);
        for sid in self.members.due(now) {
            self.forward_reordered(&sid, now);
            self.expire_report_wait(&sid, now);
            self.expire_awaited_tracks(&sid, now);
            self.lower_qualities(&sid, now);
        }
        self.expire_omitted_values(now);
        self.expire_server_calls(now);
        self.room.reservations.expire(now);
        self.handle_agent_timeouts(now);
        self.update_meeting(now);
        self.handle_parts_timeout(now);
        self.end_simulated_speakers(now);
        self.resync_speakers(now);
        if self.quality_at <= now {
            self.quality_at = now + QUALITY_INTERVAL;
            self.send_quality_changes();
        }
    }

    /// Handles a message of a member's endpoint. Messages of members that have left are ignored.
    pub(crate) fn handle_endpoint(&mut self, sid: &str, message: FromEndpoint, now: Instant) {
        if !self.members.contains(sid) {
            return;
        }
        if self.retired {
            self.handle_retired(sid, &message, now);
            return;
        }
        match message {
            FromEndpoint::ChannelOpened { channel, peer } => self.channel_opened(sid, channel, peer, now),
            FromEndpoint::Connected => self.connected(sid, now),
            FromEndpoint::WebSocketClosed { websocket } => self.websocket_closed(sid, websocket),
            FromEndpoint::Left { reason } => self.remove(sid, reason, now),
            FromEndpoint::TrackChanged(facts) => self.track_changed(sid, *facts, now),
            FromEndpoint::TrackUnpublished { track_sid } => self.track_unpublished(sid, &track_sid, now),
            FromEndpoint::UpdateSubscription(request) => self.update_subscription(sid, &request, now),
            FromEndpoint::SubscriptionPermission(audience) => self.set_audience(sid, audience),
            FromEndpoint::UpdateMetadata(request) => self.update_own_metadata(sid, *request, now),
            FromEndpoint::RequestQuality { track_sid, codec, quality } => {
                self.request_quality(sid, &track_sid, codec, quality, now)
            }
            FromEndpoint::Subscribed { track_sid } => self.first_subscribed(sid, &track_sid),
            FromEndpoint::ReceiveStates(states) => self.messages_reported(sid, &states, now),
            FromEndpoint::PublishDataTrack(request) => self.publish_data_track(sid, request, now),
            FromEndpoint::UnpublishDataTrack(request) => self.unpublish_data_track(sid, request, now),
            FromEndpoint::DataTracks(tracks) => self.restore_data_tracks(sid, tracks, now),
            FromEndpoint::UpdateDataSubscription(request) => self.update_data_subscription(sid, request),
            FromEndpoint::StoreDataBlob(request) => self.store_blob(sid, request),
            FromEndpoint::GetDataBlob(request) => self.get_blob(sid, request),
            FromEndpoint::Quality { quality, score } => self.set_quality(sid, quality, score),
            FromEndpoint::VideoShed { track_sid } => self.lower_quality_now(&track_sid, now),
            FromEndpoint::StreamPaused { track, paused } => self.stream_paused(sid, track, paused),
            FromEndpoint::Record { record, .. } => {
                if let Some(session) = self.members.session_mut(sid) {
                    session.record = *record;
                }
            }
            FromEndpoint::Rebuilt { tracks } => self.publish_rebuilt(sid, tracks, now),
            FromEndpoint::SimulateSpeaker { seconds } => self.simulate_speaker(sid, seconds, now),
        }
        self.check();
    }

    /// Completes an input: handles the answers of endpoints, and updates recorders and attendance once for all its changes.
    pub(crate) fn finish_input(&mut self, now: Instant) {
        if self.retired {
            return;
        }
        self.stop_ended_auto_egress(now);
        self.announce_live_state(now);
        while let Some((sid, message)) = self.answers.pop_front() {
            self.handle_endpoint(&sid, message, now);
        }
        self.fill_viewer_places(now);
        self.update_recorders();
        self.record_attendances(now, false);
        self.sync_parts(now);
    }

    /// Sends a message to the endpoint of a member.
    pub(crate) fn to(&mut self, sid: &str, message: ToEndpoint) {
        if self.retired || self.closed {
            return;
        }
        match self.members.deliver(&self.room.name, sid, message) {
            Some(Delivery::Effect(effect)) => self.effects.push_back(effect),
            Some(Delivery::Answer(answer)) => self.answers.push_back((sid.into(), answer)),
            Some(Delivery::Remote(message)) => self.pass_to_remote(sid, message),
            None => {}
        }
    }

    /// Sends a message to all members but those who wait to be admitted.
    fn broadcast(&mut self, message: &EncodedResponse, except: Option<&str>) {
        if !self.closed {
            for sid in self.members.select(|member| !member.waits && Some(member.info.sid.as_str()) != except) {
                self.to(&sid, ToEndpoint::Encoded(message.clone()));
            }
        }
    }

    fn broadcast_room(&mut self) {
        self.broadcast(&self.room_update(), None);
        self.share_room();
    }

    fn room_update(&self) -> EncodedResponse {
        Message::RoomUpdate(lk::RoomUpdate { room: Some(self.info()) }).into()
    }

    fn check(&self) {
        debug_assert!(
            self.closed || self.root.is_some() || self.is_deserted() == self.closes_at.is_some(),
            "a deserted room has a closing time"
        );
    }
}
