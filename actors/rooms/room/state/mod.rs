//! State of a room, its effects and timeouts. It has no I/O; the actor executes the effects. The other files of `room` add most
//! methods, one subject each.

pub(crate) mod agents;
pub(crate) mod attendances;
mod auto_egress;
pub(crate) mod change_tracker;
pub(crate) mod dynacast;
pub(crate) mod recent_messages;
pub(crate) mod reorder_buffer;
pub(crate) mod reservations;
pub(crate) mod server_calls;
mod speakers;
pub(crate) mod updates;

use crate::agents::AgentCommand;
use crate::calls::call_log::CallLog;
use crate::config::{MediaSettings, RoomsConfig};
use crate::participant::ToParticipant;
use crate::recording::{RecordingControl, Roster};
use crate::replication::{DataRecord, OmittedValues, ParticipantRecord};
use crate::room::forward::{ForwardMessage, ForwardedParticipant};
use crate::room::message::FromParticipant;
use crate::room::state::agents::Agents;
use crate::room::state::attendances::Attendances;
use crate::room::state::auto_egress::AutoEgress;
use crate::room::state::change_tracker::ChangeTracker;
use crate::room::state::dynacast::Dynacast;
use crate::room::state::recent_messages::RecentMessages;
use crate::room::state::reorder_buffer::ReorderBuffer;
use crate::room::state::reservations::Reservations;
use crate::room::state::server_calls::{ServerCall, ServerCalls};
use crate::room::state::speakers::Speakers;
use crate::room::state::updates::Updates;
use crate::signal::Message;
use crate::track::TrackFacts;
use crate::webhook::state::PendingWebhook;
use starling_media::codec::{Channel, Kind, PlayoutDelay};
use starling_media::command::{MediaCommand, Quality};
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_meeting::{BreakoutEffect, Meeting};
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_runtime::blob::Blob;
use starling_runtime::clock::Calendar;
use starling_runtime::ids::{Ids, Numbers};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval at which changed connection qualities are sent to clients, as in LiveKit.
pub(crate) const QUALITY_INTERVAL: Duration = Duration::from_secs(5);

/// Interval at which an empty room checks whether its breakout rooms are still open.
const BREAKOUT_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Actions that the room actor has to execute.
#[derive(Debug)]
pub(crate) enum RoomEffect {
    /// Send a message to a participant's actor.
    To { sid: String, message: Box<ToParticipant> },
    /// Send a command to the media plane.
    Media(MediaCommand),
    /// Drop the handle of a participant's actor.
    Forget { sid: String },
    /// Start a recording.
    Record { info: Box<lk::EgressInfo>, is_paused: bool },
    /// Control a recording.
    OrderRecording { id: String, order: RecordingControl },
    /// Send the participants and their tracks to the recorders.
    Roster(Arc<Roster>),
    /// Send the current speakers to the recorders, loudest first.
    Speaking(Arc<Vec<String>>),
    /// Send a participant to another room, which moves to this node if it is elsewhere.
    Forward { room: String, participant: Box<ForwardedParticipant> },
    /// Act in another room of the meeting.
    Breakout(BreakoutEffect),
    /// Send a message to the room that forwards a participant here.
    ToForwardingRoom { source: RoomKey, message: ForwardMessage },
    /// Send a command to the agent service.
    Agent(AgentCommand),
    /// A call of the server API to a participant's client has ended.
    RpcFinished { call: String, response: lk::RpcResponse },
    /// Send a webhook event.
    Webhook(Arc<PendingWebhook>),
    /// End the room.
    Closed,
}

/// Start values of a joining participant's actor.
#[derive(Debug)]
pub(crate) struct Joined {
    pub sid: String,
    pub room_key: RoomKey,
    pub publisher: PeerId,
    pub subscriber: Option<PeerId>,
    pub subscriber_primary: bool,
    pub media: MediaSettings,
    pub response: Box<lk::JoinResponse>,
}

/// Session that a client can resume, with its first messages.
#[derive(Debug)]
pub(crate) struct Resumable {
    pub sid: String,
    pub response: lk::ReconnectResponse,
    pub updates: Vec<Message>,
}

/// One participant in its room.
#[derive(Debug)]
pub(crate) struct Member {
    pub info: lk::ParticipantInfo,
    pub permission: lk::ParticipantPermission,
    /// The room that has the participant's connection, if it is forwarded from there.
    pub forwarded_by: Option<RoomKey>,
    /// Whether the participant waits until a host admits it. Until then its permission is not that of its token.
    pub waits: bool,
    /// Whether the participant is an agent or a recorder. These do not keep the room open.
    pub dependent: bool,
    pub protocol: i32,
    pub auto_subscribe: bool,
    /// Tracks that the client explicitly subscribed to or unsubscribed from.
    pub choices: BTreeMap<String, bool>,
    /// Requested tracks that do not exist yet, with the time at which the request fails.
    pub awaited: BTreeMap<String, Instant>,
    /// Current subscriptions by track.
    pub subscribed: BTreeMap<String, Subscribed>,
    /// Requested tracks that exceed the subscription limits.
    pub crowded_out: BTreeSet<String>,
    /// Requested tracks that their publisher does not allow.
    pub refused: BTreeSet<String>,
    /// Participants that may subscribe to the tracks of this one.
    pub audience: lk::SubscriptionPermission,
    /// Published tracks.
    pub tracks: BTreeMap<String, RoomTrack>,
    pub publisher_peer: PeerId,
    pub subscriber_peer: Option<PeerId>,
    /// Peer for outgoing data messages. `open` lists its open channels.
    pub data_peer: PeerId,
    pub open: BTreeSet<Channel>,
    /// Sequence number of the participant's last accepted reliable message.
    pub reliable_sequence: u32,
    /// Messages that arrived before an earlier one.
    pub reorder_buffer: ReorderBuffer,
    /// Nonces of the participant's last messages, by which repetitions are dropped.
    pub nonces: VecDeque<Blob>,
    /// Time at which the session was restored on this node, until its client has received the missed messages.
    pub restored_at: Option<Instant>,
    /// Whether the session was restored here and its client has not resumed yet.
    pub awaits_resume: bool,
    /// Whether the WebSocket is closed. The client may be connected to another host of this room if the network is
    /// partitioned.
    pub websocket_closed: bool,
    /// Hidden from the others until the tracks of the rebuilt session are known.
    pub concealed: bool,
    /// Last messages that a resuming client has received from each publisher, kept until its channel is open.
    pub receive_states: Option<Vec<lk::DataChannelReceiveState>>,
    /// Signal node: the node where the WebSocket ends, or ended last.
    pub signal_node: Option<NodeId>,
    /// Number of the current WebSocket. The end of an older one is ignored.
    pub websocket: u64,
    /// Data tracks and data blobs.
    pub data: DataRecord,
    /// Last record of the participant's actor.
    pub own: ParticipantRecord,
    /// Quality and score of the participant's own connection.
    pub quality: (Quality, f32),
    /// Qualities in the updates that the client received, by sid.
    pub quality_sent: BTreeMap<String, i32>,
    /// Speakers in the last update that the client received.
    pub speakers_sent: BTreeMap<String, f32>,
}

impl Member {
    pub(crate) fn visible(&self) -> bool {
        !self.permission.hidden && !self.concealed
    }
}

/// One subscription.
#[derive(Clone, Debug)]
pub(crate) struct Subscribed {
    /// Sid of the publisher.
    pub publisher: String,
    pub kind: Kind,
}

/// One published track.
#[derive(Debug)]
pub(crate) struct RoomTrack {
    pub facts: TrackFacts,
    pub dynacast: Dynacast,
    /// Whether the publisher was notified of its first subscriber.
    pub subscribed_once: bool,
}

/// One room.
#[derive(Debug)]
pub(crate) struct RoomState {
    pub config: Arc<RoomsConfig>,
    pub key: RoomKey,
    pub room: lk::Room,
    /// Participants by sid.
    pub members: BTreeMap<String, Member>,
    /// Sids of the participants by identity.
    pub identities: BTreeMap<String, String>,
    /// Sids of publisher and track, by the track's key in the media plane.
    pub track_owners: BTreeMap<TrackKey, (String, String)>,
    pub data: RecentMessages,
    pub server_calls: ServerCalls,
    /// Recent changes of the server API.
    pub calls: CallLog,
    pub reservations: Reservations,
    /// Handle of the data track that was published last.
    pub last_data_handle: u16,
    /// Undelivered webhook events, oldest first.
    pub webhooks: Vec<PendingWebhook>,
    pub agents: Agents,
    /// Features of the meeting page, such as polls.
    pub meeting: Meeting,
    pub media: MediaSettings,
    /// Rooms to which participants are forwarded, by identity.
    pub forwards: BTreeMap<String, BTreeSet<String>>,
    /// Values of participants who have left with a token that lacks them, oldest first.
    pub omitted_values: Vec<OmittedValues>,
    pub speakers: Speakers,
    pub updates: Updates,
    pub quality_at: Instant,
    pub ids: Ids,
    pub numbers: Numbers,
    pub calendar: Calendar,
    /// LiveKit's `sif_trailer`: clients with end-to-end encryption do not decrypt frames that end with these bytes.
    pub sif_trailer: Vec<u8>,
    /// Whether no participant has joined yet. The first one's token configures the room.
    pub unconfigured: bool,
    /// Whether the room is new, and `room_started` waits for the request that configures it.
    pub start_is_unreported: bool,
    /// Time at which a deserted room closes.
    pub closes_at: Option<Instant>,
    pub closed: bool,
    pub room_update_at: Option<Instant>,
    /// Start of this actor.
    pub started_at: Instant,
    /// Whether the room's metadata was changed since then.
    pub metadata_changed: bool,
    /// Whether another node serves the room.
    pub retired: bool,
    /// Recordings by `EG_…`.
    pub recordings: BTreeMap<String, lk::EgressInfo>,
    /// Paused recordings.
    pub paused: BTreeSet<String>,
    /// Configuration of automatic recordings, of the room and of its participants and tracks.
    pub egress: lk::RoomEgress,
    /// State of automatic recordings.
    pub auto_egress: AutoEgress,
    /// Speakers in the last update that recorders received.
    pub recorded_speakers: Vec<String>,
    /// Whether recorders need a new roster.
    pub roster_changed: bool,
    /// Attendance for the room's report.
    pub attendances: Attendances,
    /// Changes that are not replicated yet.
    pub changes: ChangeTracker,
    pub effects: VecDeque<RoomEffect>,
}

impl RoomState {
    pub(crate) fn new(
        config: Arc<RoomsConfig>,
        key: RoomKey,
        name: &str,
        preset: Option<&lk::RoomConfiguration>,
        numbers: Numbers,
        calendar: Calendar,
        seed: u64,
    ) -> Self {
        let now = calendar.at;
        let mut ids = Ids::from_seed(seed);
        let room = lk::Room {
            sid: ids.sid("RM_"),
            name: name.into(),
            empty_timeout: config.room.empty_timeout_s,
            departure_timeout: config.room.departure_timeout_s,
            max_participants: config.room.max_participants,
            creation_time: calendar.unix_ms(now) / 1_000,
            creation_time_ms: calendar.unix_ms(now),
            enabled_codecs: crate::config::enabled_codecs(&config.codecs),
            metadata: config.room.metadata.clone(),
            ..Default::default()
        };
        let mut state = Self {
            closes_at: Some(now + Duration::from_secs(room.empty_timeout.into())),
            key,
            room,
            members: BTreeMap::new(),
            identities: BTreeMap::new(),
            track_owners: BTreeMap::new(),
            data: RecentMessages::default(),
            server_calls: ServerCalls::new(),
            calls: CallLog::default(),
            reservations: Reservations::default(),
            last_data_handle: 0,
            webhooks: Vec::new(),
            agents: Agents::default(),
            meeting: Meeting::default(),
            media: config.room.media,
            forwards: BTreeMap::new(),
            omitted_values: Vec::new(),
            speakers: Speakers::default(),
            updates: Updates::default(),
            quality_at: now + QUALITY_INTERVAL,
            sif_trailer: ids.bytes(16),
            unconfigured: true,
            start_is_unreported: false,
            ids,
            numbers,
            calendar,
            closed: false,
            room_update_at: None,
            started_at: now,
            metadata_changed: false,
            retired: false,
            recordings: BTreeMap::new(),
            paused: BTreeSet::new(),
            egress: lk::RoomEgress::default(),
            auto_egress: AutoEgress::default(),
            recorded_speakers: Vec::new(),
            roster_changed: false,
            attendances: Attendances::default(),
            changes: ChangeTracker::default(),
            effects: VecDeque::new(),
            config,
        };
        if preset.is_some() {
            state.configure(preset, now);
        }
        state
    }

    /// Applies the room settings of the first token. Later tokens change nothing.
    pub(crate) fn configure(&mut self, preset: Option<&lk::RoomConfiguration>, now: Instant) {
        if !std::mem::replace(&mut self.unconfigured, false) {
            return;
        }
        self.changes.mark_room();
        let Some(preset) = preset else { return self.dispatch_configured(Vec::new(), now) };
        self.apply_settings(self.without_chosen_settings(preset.clone()));
        // Jobs describe the room with these settings.
        self.dispatch_configured(preset.agents.clone(), now);
        let empty_until = self.calendar.at + Duration::from_secs(self.room.empty_timeout.into());
        self.closes_at = self.closes_at.map(|_| empty_until);
    }

    /// Replaces the settings for which there is a new value, except agents.
    pub(crate) fn apply_settings(&mut self, settings: lk::RoomConfiguration) {
        let room = &mut self.room;
        for (field, value) in [
            (&mut room.empty_timeout, settings.empty_timeout),
            (&mut room.departure_timeout, settings.departure_timeout),
            (&mut room.max_participants, settings.max_participants),
        ] {
            if value > 0 {
                *field = value;
            }
        }
        if !settings.metadata.is_empty() {
            room.metadata = settings.metadata;
            self.metadata_changed = true;
        }
        self.configure_entry(&settings.tags);
        self.egress = settings.egress.unwrap_or_else(|| std::mem::take(&mut self.egress));
        self.media.sync_streams |= settings.sync_streams;
        if settings.min_playout_delay > 0 || settings.max_playout_delay > 0 {
            let ms = |ms: u32| u16::try_from(ms).unwrap_or(u16::MAX);
            let (min_ms, max_ms) = (ms(settings.min_playout_delay), ms(settings.max_playout_delay));
            self.media.playout_delay = Some(PlayoutDelay { min_ms, max_ms: max_ms.max(min_ms) });
        }
    }

    /// The next action for the actor.
    pub(crate) fn poll_effect(&mut self) -> Option<RoomEffect> {
        self.effects.pop_front()
    }

    /// Time of the next call of [`RoomState::handle_timeout`].
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        if self.retired {
            return None;
        }
        let awaited = self.members.values().flat_map(|member| member.awaited.values().copied());
        let dynacast = self.members.values().flat_map(|member| member.tracks.values());
        let dynacast = dynacast.filter_map(|track| track.dynacast.poll_timeout());
        let quality = (!self.members.is_empty()).then_some(self.quality_at);
        let (speakers, updates) = (self.speakers.poll_timeout(), self.updates.poll_timeout());
        let agents = self.agents.next_deadline();
        let meeting = self.next_meeting_deadline();
        let single = [self.closes_at, self.room_update_at, quality, speakers, updates, agents, meeting];
        let single = single.into_iter().chain([self.omitted_values_deadline()]);
        let reorder_buffer = self.members.values().filter_map(|member| member.reorder_buffer.deadline);
        let server_calls = self.server_calls.values().map(ServerCall::deadline);
        awaited
            .chain(reorder_buffer)
            .chain(server_calls)
            .chain(self.reservations.next_deadline())
            .chain(dynacast)
            .chain(single.flatten())
            .min()
    }

    /// Handles all deadlines that have passed.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.closes_at.is_some_and(|at| at <= now) && self.meeting.has_breakouts() {
            self.closes_at = Some(now + BREAKOUT_CHECK_INTERVAL);
        } else if self.closes_at.is_some_and(|at| at <= now) {
            self.close(DisconnectReason::RoomClosed, Action::Disconnect, now);
            return;
        }
        if self.room_update_at.is_some_and(|at| at <= now) {
            self.room_update_at = None;
            self.broadcast_room();
        }
        self.send_due_batch(now);
        self.expire_reorder_buffers(now);
        self.expire_awaited_tracks(now);
        self.expire_omitted_values(now);
        self.expire_server_calls(now);
        self.expire_reservations(now);
        self.handle_agent_timeouts(now);
        self.update_meeting(now);
        self.update_dynacast(now);
        self.end_simulated_speakers(now);
        self.resync_speakers(now);
        if self.quality_at <= now {
            self.quality_at = now + QUALITY_INTERVAL;
            self.send_quality_changes();
        }
    }

    /// Handles a message of a participant's actor. Messages of participants that have left are ignored.
    pub(crate) fn handle_participant(&mut self, sid: &str, message: FromParticipant, now: Instant) {
        if !self.members.contains_key(sid) {
            return;
        }
        if self.retired {
            self.handle_retired(sid, &message);
            return;
        }
        match message {
            FromParticipant::Connected => self.connected(sid, now),
            FromParticipant::WebSocketClosed { websocket } => self.websocket_closed(sid, websocket),
            FromParticipant::Left { reason } => self.remove(sid, reason, now),
            FromParticipant::TrackChanged(facts) => self.track_changed(sid, *facts, now),
            FromParticipant::TrackUnpublished { track_sid } => self.track_unpublished(sid, &track_sid, now),
            FromParticipant::UpdateSubscription(request) => self.update_subscription(sid, &request, now),
            FromParticipant::SubscriptionPermission(audience) => self.set_audience(sid, audience),
            FromParticipant::UpdateMetadata(request) => self.update_own_metadata(sid, *request, now),
            FromParticipant::RequestQuality { track_sid, codec, quality } => {
                self.request_quality(sid, &track_sid, codec, quality, now)
            }
            FromParticipant::Subscribed { track_sid } => self.first_subscribed(sid, &track_sid),
            FromParticipant::ReceiveStates(states) => self.replay_since(sid, &states, now),
            FromParticipant::PublishDataTrack(request) => self.publish_data_track(sid, request, now),
            FromParticipant::UnpublishDataTrack(request) => self.unpublish_data_track(sid, request, now),
            FromParticipant::DataTracks(tracks) => self.restore_data_tracks(sid, tracks, now),
            FromParticipant::UpdateDataSubscription(request) => self.update_data_subscription(sid, request),
            FromParticipant::StoreDataBlob(request) => self.store_blob(sid, request),
            FromParticipant::GetDataBlob(request) => self.get_blob(sid, request),
            FromParticipant::Quality { quality, score } => self.set_quality(sid, quality, score),
            FromParticipant::StreamPaused { track, paused } => self.stream_paused(sid, track, paused),
            FromParticipant::Record { record, .. } => self.set_own_record(sid, *record),
            FromParticipant::Rebuilt { tracks } => self.publish_rebuilt(sid, tracks, now),
            FromParticipant::SimulateSpeaker { seconds } => self.simulate_speaker(sid, seconds, now),
        }
        self.check();
    }

    pub(crate) fn broadcast_room(&mut self) {
        let update = Message::RoomUpdate(lk::RoomUpdate { room: Some(self.room.clone()) });
        self.broadcast(&update, None);
    }

    /// Sends a message to all participants but those who wait to be admitted.
    pub(crate) fn broadcast(&mut self, message: &Message, except: Option<&str>) {
        if self.closed {
            return;
        }
        let receivers = self.members.iter().filter(|(sid, member)| Some(sid.as_str()) != except && !member.waits);
        for sid in receivers.map(|(sid, _)| sid.clone()).collect::<Vec<_>>() {
            self.to(&sid, ToParticipant::Signal(message.clone()));
        }
    }

    pub(crate) fn to(&mut self, sid: &str, message: ToParticipant) {
        if self.retired || self.closed {
            return;
        }
        self.effects.push_back(RoomEffect::To { sid: sid.into(), message: Box::new(message) });
    }

    pub(crate) fn check(&self) {
        debug_assert_eq!(self.identities.len(), self.members.len(), "one session per identity");
        debug_assert!(
            self.closed || self.is_deserted() == self.closes_at.is_some(),
            "a deserted room has a closing time"
        );
    }
}
