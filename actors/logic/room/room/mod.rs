//! The decisions of one room: its members, their subscriptions, data messages, speakers and timeouts. These files connect the
//! `subjects` with the members. The actor of a session owns its connections and published tracks; the room stores what has been announced.

mod attendance;
mod audience;
mod captions;
mod changes;
mod cohosts;
mod configure;
pub(crate) mod data;
mod data_tracks;
mod dynacast;
pub(crate) mod entry;
mod forward;
pub(crate) mod info;
mod inspect;
pub(crate) mod join;
mod leave;
mod link_hosts;
mod meeting;
mod merge;
mod private_lists;
mod realm;
mod recovery;
mod removals;
mod reorder_buffer;
mod replay;
mod reservations;
mod restore;
pub(crate) mod server_api;
mod services;
mod standing;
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
use crate::room::subrooms::state::Part;
use crate::signal::Message;
use crate::state::attendances::Attendances;
use crate::state::delayed_data::DelayedData;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::state::message_log::MessageLog;
use crate::state::room_data::{RoomData, Tracked};
use crate::state::updates::Updates;
use crate::subjects::auto_egress::AutoEgress;
use crate::subjects::captions::Captions;
use crate::subjects::context::Outgoing;
use crate::subjects::microphones::Microphones;
use crate::subjects::privacy::{PrivateList, has_whole_list};
use crate::subjects::quality;
use crate::subjects::recovery::Recovery;
use crate::subjects::server_calls::ServerCalls;
use crate::subjects::speakers::Speakers;
use starling_actor_types::calendar::Calendar;
use starling_actor_types::ids::{Ids, Numbers};
use starling_media_types::id::RoomKey;
use starling_meeting::Meeting;
use starling_meeting::room_replies::{HostState, LiveState};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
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
    part: Part,
    /// Whether the former host is alive, and receives the media of each session until that continues here.
    has_migrated: bool,
    recovery: Option<Recovery>,
    config: Arc<RoomsConfig>,
    key: RoomKey,
    ids: Ids,
    numbers: Numbers,
    calendar: Calendar,
    /// Participants, publishers and whether the room is recorded, as clients were or are about to be sent them.
    counted: (usize, usize, bool),
    /// The state that the meeting pages were last sent.
    announced_live: LiveState,
    announced_hosts: HostState,
    captions: Captions,
    server_calls: ServerCalls,
    /// Handle of the data track that was published last.
    last_data_handle: u16,
    speakers: Speakers,
    microphones: Microphones,
    updates: Updates,
    /// By the sid of each session with the lock `people`.
    private_lists: BTreeMap<String, PrivateList>,
    delayed_data: DelayedData,
    auto_egress: AutoEgress,
    quality_at: Instant,
    room_update_at: Option<Instant>,
    /// Time at which a deserted room closes.
    closes_at: Option<Instant>,
    closed: bool,
    /// Whether the server API has changed the room's metadata at this host.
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
        name: &RoomName,
        numbers: Numbers,
        calendar: Calendar,
        seed: u64,
    ) -> Self {
        let now = calendar.at;
        let mut ids = Ids::from_seed(seed);
        let room = RoomData {
            sid: ids.sid("RM_"),
            name: name.clone(),
            creation_time_ms: calendar.unix_ms,
            codecs: enabled_codecs(&config.codecs),
            settings: config.room.defaults.clone(),
            start_is_unreported: true,
            sif_trailer: ids.bytes(16),
            ..RoomData::default()
        };

        let mut state = Self {
            part: Part::default(),
            has_migrated: false,
            recovery: None,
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
            announced_live: LiveState::default(),
            announced_hosts: HostState::default(),
            captions: Captions::default(),
            server_calls: ServerCalls::new(calendar),
            last_data_handle: 0,
            speakers: Speakers::default(),
            microphones: Microphones::default(),
            updates: Updates::default(),
            private_lists: BTreeMap::new(),
            delayed_data: DelayedData::default(),
            auto_egress: AutoEgress::default(),
            quality_at: now + QUALITY_INTERVAL,
            room_update_at: None,
            closed: false,
            metadata_changed: false,
            retired: false,
            answers: VecDeque::new(),
            effects: VecDeque::new(),
        };
        state.choose_role();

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
            self.room.omitted_values.deadline(self.calendar),
            self.next_parts_deadline(),
            self.server_calls.poll_timeout(),
            self.recovery.as_ref().and_then(Recovery::deadline),
        ];
        if self.retired { None } else { deadlines.into_iter().flatten().min() }
    }

    /// Handles all deadlines that have passed.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        self.end_complete_recovery(now);
        if self.closes_at.is_some_and(|at| at <= now) && self.meeting.has_breakouts() {
            self.closes_at = Some(now + BREAKOUT_CHECK_INTERVAL);
        } else if self.closes_at.is_some_and(|at| at <= now) {
            return self.close_deserted(now);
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

        self.room.omitted_values.expire(self.calendar, now);
        self.server_calls.expire(&mut self.log, &self.members, now);
        self.room.reservations.expire(now);
        if self.room.agents.next_deadline().is_some_and(|at| at <= now) {
            self.with_agents(now, |it, cx| it.handle_timeout(cx));
        }

        self.update_meeting(now);
        self.handle_parts_timeout(now);
        let mut outgoing = self.speakers.end_simulated(&mut self.members, now);
        outgoing.extend(self.speakers.resync(&self.members, now));

        if self.quality_at <= now {
            self.quality_at = now + QUALITY_INTERVAL;
            outgoing.extend(quality::changes(&mut self.members));
        }
        self.send_all(outgoing);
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
            FromEndpoint::Reconnected => self.note_media(sid, now),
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
            FromEndpoint::ReaderLag { is_behind } => self.note_lag(sid, is_behind, now),
            FromEndpoint::PublishDataTrack(request) => self.publish_data_track(sid, request, now),
            FromEndpoint::UnpublishDataTrack(request) => self.unpublish_data_track(sid, request, now),
            FromEndpoint::DataTracks(tracks) => self.restore_data_tracks(sid, tracks, now),
            FromEndpoint::UpdateDataSubscription(request) => self.update_data_subscription(sid, request),
            FromEndpoint::StoreDataBlob(request) => self.store_blob(sid, request),
            FromEndpoint::GetDataBlob(request) => self.get_blob(sid, request),
            FromEndpoint::Quality { quality, score } => {
                self.members.get_mut(sid).into_iter().for_each(|member| member.quality = (quality, score));
            }
            FromEndpoint::VideoShed { track_sid } => self.lower_quality_now(&track_sid, now),
            FromEndpoint::StreamPaused { track, paused } => {
                self.send_all(quality::stream_paused(&self.members, sid, track, paused))
            }
            FromEndpoint::Record { record, .. } => {
                if let Some(session) = self.members.session_mut(sid) {
                    session.update_record(*record);
                }
            }
            FromEndpoint::Rebuilt { tracks } => self.publish_rebuilt(sid, tracks, now),
            FromEndpoint::SimulateSpeaker { seconds } => {
                let outgoing = self.speakers.simulate(&mut self.members, sid, seconds, now);
                self.send_all(outgoing);
            }
        }

        self.check();
    }

    /// Completes an input: handles the answers of endpoints, and updates recorders and attendance once for all its changes.
    pub(crate) fn finish_input(&mut self, now: Instant) {
        if self.retired {
            return;
        }

        self.stop_ended_auto_egress(now);
        self.update_captions(now);
        self.announce_live_state(now);
        while let Some((sid, message)) = self.answers.pop_front() {
            self.handle_endpoint(&sid, message, now);
        }

        self.announce_host_state(now);
        self.fill_viewer_places(now);
        self.update_recorders();
        self.record_attendances(now, false);
        self.sync_parts(now);
        self.end_complete_recovery(now);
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

    fn send_all(&mut self, outgoing: Outgoing) {
        outgoing.into_iter().for_each(|(sid, message)| self.to(&sid, message));
    }

    /// Sends a message to all members but those who wait to be admitted. Private lists have their own updates.
    fn broadcast(&mut self, message: &EncodedResponse, except: Option<&str>) {
        if !self.closed {
            let is_update = message.is_update();
            let receives = |member: &Member| if is_update { has_whole_list(member) } else { !member.waits };
            for sid in self.members.select(|member| receives(member) && Some(member.info.sid.as_str()) != except) {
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
            self.closed || self.has_subrooms() || self.is_deserted() == self.closes_at.is_some(),
            "a deserted room has a closing time"
        );
    }
}
