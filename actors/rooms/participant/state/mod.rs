//! State of a participant's session: a state machine without I/O, whose effects the actor executes. The other files of this folder
//! add its methods, one subject each.

pub(crate) mod client_return;
pub(crate) mod deferred_subscriptions;
pub(crate) mod relayed_peer;

use crate::participant::negotiate::{codec_policy, new_offerer};
use crate::participant::standby_path::StandbyPath;
use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::deferred_subscriptions::DeferredSubscriptions;
use crate::participant::state::relayed_peer::RelayedPeer;
use starling_media::codec::{Candidate, Channels, Codec, ExtensionIds, IceCredentials, SendSection};
use starling_media::command::{MediaCommand, Preference, Quality, VideoLimit};
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_media::sdp::{
    Answerer, FIRST_LOCAL_PREFERENCE, LocalTransport, Offerer, PublishedTrack, next_local_preference,
};
use starling_media::transport::Certificate;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::response::EncodedResponse;
use starling_protocol::token::Claims;
use starling_room_logic::signal::Message;
use starling_room_logic::{
    DisabledCodecs, FromEndpoint, MediaSettings, ReachedLimits, Resume, RoomsConfig, SessionOrigin, SessionStart,
    ToEndpoint, TokenValues, TrackFacts, TrackLabel, is_waiting, permission, signal,
};
use starling_runtime::clock::Calendar;
use starling_runtime::ids::{Ids, Numbers};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval between refresh tokens.
pub(crate) const TOKEN_REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// Least validity of a refresh token, in seconds.
pub(crate) const TOKEN_VALIDITY_MIN_S: i64 = 600;

/// Actions for the participant actor.
#[derive(Debug)]
pub(crate) enum ParticipantEffect {
    /// Send a message to the client.
    Send(Box<Message>),
    /// Send an encoded message to the client.
    Forward(EncodedResponse),
    /// Sign these claims and send them as a refresh token.
    SendToken(Box<Claims>),
    /// Sign these claims, and send them with the room to which the client has to move.
    SendRoomMoved { claims: Box<Claims>, moved: Box<lk::RoomMovedResponse> },
    /// Close the WebSocket.
    CloseWebSocket,
    /// Send a message to the room.
    Room(Box<FromEndpoint>),

    /// Send a command to the media worker.
    Media(Box<MediaCommand>),
    /// End the actor, which closes all peers.
    End,
}

/// The place of a session on this node: its room, and a media worker with its addresses and credentials.
#[derive(Debug)]
pub(crate) struct SessionPlace {
    pub config: Arc<RoomsConfig>,
    pub room_key: RoomKey,
    pub numbers: Numbers,
    pub candidates: Vec<Candidate>,
    pub certificate: Arc<Certificate>,
    /// Id and credentials of the publisher's peer and of the subscriber's.
    pub peers: [(PeerId, IceCredentials); 2],
}

/// One WebRTC connection of the client.
#[derive(Debug)]
pub(crate) struct Transport {
    pub peer: PeerId,
    pub local: LocalTransport,
    /// The credentials are new, and the client has not been sent them.
    pub has_unsent_credentials: bool,
    /// ICE username fragments of earlier generations, the last `GENERATIONS_KEPT_MAX`.
    pub earlier_ufrags: VecDeque<String>,
    /// First character of new ICE username fragments, if the peer has moved to another worker. ICE-TCP connections are routed to a
    /// worker by this character.
    pub ufrag_prefix: Option<char>,
    pub connected: bool,
    /// When the client closed the connection.
    pub closed_at: Option<Instant>,
    pub quality: (Quality, f32),
    pub standby_path: StandbyPath,
}

/// The subscriber connection of LiveKit protocol v0, on which the server makes the offers.
#[derive(Debug)]
pub(crate) struct Subscriber {
    pub transport: Transport,
    pub offerer: Offerer,
    pub offer_id: u32,
    /// When the pending offer was sent.
    pub offered_at: Option<Instant>,
}

/// A published track, announced or pending.
#[derive(Clone, Debug)]
pub(crate) struct OwnTrack {
    pub key: TrackKey,
    pub request: lk::AddTrackRequest,
    pub published: PublishedTrack,
    pub info: lk::TrackInfo,
    /// Codecs with fmtp that each section allows, by mid, most preferred first.
    pub sections: BTreeMap<String, Vec<(Codec, String)>>,
    /// Whether the room was notified of the track.
    pub announced: bool,
    /// SSRCs of the layers that have sent packets.
    pub layers: BTreeMap<u8, u32>,
    /// Codecs that the sections allowed at the last host, used until the track has sections here.
    pub codecs: Vec<(Codec, String)>,
}

/// A received track.
#[derive(Debug)]
pub(crate) struct Subscription {
    pub facts: TrackFacts,
    pub preference: Preference,
    /// The most that load shedding lets the client receive.
    pub limit: VideoLimit,
    /// Whether the media worker has a section for the track, and the codec in which it can be sent.
    pub has_section: bool,
    pub codec: String,
    /// Media and RTX SSRC towards this participant.
    pub ssrcs: (u32, u32),
    /// The client supports none of the track's codecs.
    pub is_unsupported: bool,
    /// Codec and quality in the last quality request to the room.
    pub wanted: Option<(String, Option<u8>)>,
}

/// State of the client's WebSocket. Each WebSocket has a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WebSocketState {
    Open(u64),
    Lost { at: Instant },
}

/// State of one session.
#[derive(Debug)]
pub(crate) struct ParticipantState {
    pub config: Arc<RoomsConfig>,
    pub calendar: Calendar,
    pub ids: Ids,
    pub numbers: Numbers,
    pub sid: String,
    pub info: lk::ParticipantInfo,
    pub permission: lk::ParticipantPermission,
    pub claims: Claims,
    pub adaptive_stream: bool,
    pub websocket: WebSocketState,
    pub started_at: Instant,
    pub was_connected: bool,
    pub ended: bool,
    pub refresh_at: Instant,
    pub disconnect_on_resume: bool,
    pub primary_is_subscriber: bool,
    /// Certificate of its peers, which the client verifies.
    pub certificate: Arc<Certificate>,
    pub publisher: Transport,
    pub answerer: Answerer,
    pub remote_ufrag: Option<String>,
    /// The offer in the join request, if it has to wait, and until when.
    pub join_offer: Option<(lk::SessionDescription, Instant)>,
    pub subscriber: Option<Subscriber>,
    pub negotiate_at: Option<Instant>,
    pub negotiated_at: Option<Instant>,
    /// Number of descriptions exchanged with the client.
    pub negotiations: u32,
    pub tracks: BTreeMap<String, OwnTrack>,
    pub queued_tracks: VecDeque<lk::AddTrackRequest>,
    /// Tracks that the server has muted, without a response of the client so far.
    pub unconfirmed_mutes: BTreeSet<TrackLabel>,
    /// The time until which the client's requests to unmute these tracks are refused.
    pub unmutes_outdated_until: Option<Instant>,
    pub subscriptions: BTreeMap<String, Box<Subscription>>,
    /// Subscriptions that start later, because the client rejoins.
    pub deferred: Option<DeferredSubscriptions>,
    /// The client's settings for received tracks, by track sid.
    pub settings: BTreeMap<String, lk::UpdateTrackSettings>,
    /// Track sids of the last ended subscriptions, whose settings are kept in case the client subscribes again.
    pub ended_subscriptions: VecDeque<String>,
    pub reached_limits: ReachedLimits,
    /// Tracks that the media worker sends to the client.
    pub senders: BTreeSet<TrackKey>,
    /// The last table of senders that the media worker was sent.
    pub sections: (ExtensionIds, Vec<SendSection>),
    pub room_key: RoomKey,
    pub sdk: i32,
    pub supports_migration: bool,
    /// The client cannot begin a new DTLS session. Its connections move with the room, and it resumes on them.
    pub keeps_dtls_session: bool,
    /// The client can neither follow its room nor resume.
    pub has_fixed_address: bool,
    /// The sections of the last offer to the Swift SDK, which sends its SyncState only once its subscriber is connected.
    pub offered_sections: String,
    /// Whether the client is a page in Safari, or in another browser of an iPhone or iPad.
    pub is_safari: bool,
    pub disabled_codecs: DisabledCodecs,
    pub negotiates_channels: bool,
    pub media_settings: MediaSettings,
    pub allow_pause: Option<bool>,
    /// Progress of the client's return, in a session restored from its record.
    pub client_return: Option<ClientReturn>,
    /// The client was sent to another host. Its peers stay until this time.
    pub departs_at: Option<Instant>,
    /// The session has ended here, but its client may continue it at another host with the same peer connections.
    pub may_resume_elsewhere: bool,
    /// Peers whose datagrams another node relays.
    pub relayed_peers: BTreeMap<PeerId, RelayedPeer>,
    pub effects: VecDeque<ParticipantEffect>,
}

impl ParticipantState {
    /// A session that starts at the calendar's time. A client that joins gets its peers at once, others when they return.
    pub(crate) fn new(start: SessionStart, place: SessionPlace, calendar: Calendar, seed: u64) -> Self {
        let mut state = Self::unopened(&start, place, calendar, seed);
        match start.origin {
            SessionOrigin::Joined { websocket, rejoins } => {
                state.websocket = WebSocketState::Open(websocket);
                state.deferred = DeferredSubscriptions::new(rejoins, state.sdk, calendar.at);
                state.open_peers(calendar.at);
            }
            SessionOrigin::Restored | SessionOrigin::Rebuilt => state.restore(&start),
        }

        state
    }

    fn unopened(session: &SessionStart, place: SessionPlace, calendar: Calendar, seed: u64) -> Self {
        let SessionPlace { config, room_key, numbers, candidates, certificate, peers: [publisher, subscriber] } = place;
        let start = &session.record;
        let now = calendar.at;
        let policy = codec_policy(&start.disabled_codecs, &config.codecs);

        let transport = |(peer, ice): (PeerId, IceCredentials)| Transport {
            peer,
            local: LocalTransport {
                ice,
                fingerprint: certificate.fingerprint(),
                candidates: candidates.clone(),
                local_preference: FIRST_LOCAL_PREFERENCE,
                ice_lite: start.ice_lite,
            },
            has_unsent_credentials: false,
            earlier_ufrags: VecDeque::new(),
            ufrag_prefix: None,
            connected: false,
            closed_at: None,
            quality: (Quality::Excellent, 5.0),
            standby_path: StandbyPath::default(),
        };

        let publisher = transport(publisher);
        let subscriber = start.is_dual.then(|| Subscriber {
            transport: transport(subscriber),
            offerer: new_offerer(policy.clone(), start.is_safari, start.sdk),
            offer_id: 0,
            offered_at: None,
        });

        Self {
            answerer: Answerer::new(policy, subscriber.is_none()).avoid_section_reuse(start.is_safari),
            certificate,
            permission: session.permission.clone(),
            config,
            calendar,
            ids: Ids::from_seed(seed),
            numbers,
            sid: session.info.sid.clone(),
            info: session.info.clone(),
            claims: start.claims.clone(),
            adaptive_stream: start.adaptive_stream,
            websocket: WebSocketState::Lost { at: now },
            started_at: now,
            was_connected: start.was_connected,
            ended: false,
            refresh_at: now,
            disconnect_on_resume: false,
            primary_is_subscriber: start.subscriber_primary,
            publisher,
            remote_ufrag: None,
            join_offer: None,
            subscriber,
            negotiate_at: None,
            negotiated_at: None,
            negotiations: start.negotiations,
            tracks: BTreeMap::new(),
            queued_tracks: VecDeque::new(),
            unconfirmed_mutes: start.unconfirmed_mutes.clone(),
            unmutes_outdated_until: None,
            subscriptions: BTreeMap::new(),
            deferred: None,
            settings: BTreeMap::new(),
            ended_subscriptions: VecDeque::new(),
            reached_limits: ReachedLimits::default(),
            senders: BTreeSet::new(),
            sections: (ExtensionIds::default(), Vec::new()),
            room_key,
            sdk: start.sdk,
            offered_sections: start.offered_sections.clone(),
            supports_migration: start.supports_migration,
            keeps_dtls_session: start.keeps_dtls_session,
            has_fixed_address: start.has_fixed_address,
            is_safari: start.is_safari,
            disabled_codecs: start.disabled_codecs.clone(),
            negotiates_channels: start.negotiates_channels,
            media_settings: start.media,
            allow_pause: start.allow_pause,
            client_return: None,
            departs_at: None,
            may_resume_elsewhere: false,
            relayed_peers: BTreeMap::new(),
            effects: VecDeque::new(),
        }
    }

    /// Origin of the data channels of a client that connects for the first time.
    pub(crate) fn first_channels(&self) -> Channels {
        if self.negotiates_channels { Channels::Negotiated } else { Channels::OpenedByClient }
    }

    fn open_peers(&mut self, now: Instant) {
        self.open_publisher(self.first_channels());
        self.open_subscriber(Channels::OpenedByServer);
        if self.primary_is_subscriber
            && let Some(subscriber) = &mut self.subscriber
        {
            subscriber.offerer.request_offer();
            self.negotiate_soon(now);
        }
    }

    /// The peers have moved to another worker with other addresses.
    pub(crate) fn relocated(&mut self, candidates: &[Candidate], ufrag_prefix: Option<char>) {
        self.set_candidates(candidates);
        let subscriber = self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport);
        for transport in std::iter::once(&mut self.publisher).chain(subscriber) {
            transport.ufrag_prefix = ufrag_prefix;
            transport.local.local_preference = next_local_preference(Some(transport.local.local_preference));
        }
    }

    /// The next descriptions contain these candidates.
    pub(crate) fn set_candidates(&mut self, candidates: &[Candidate]) {
        let subscriber = self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport);
        for transport in std::iter::once(&mut self.publisher).chain(subscriber) {
            transport.local.candidates = candidates.to_vec();
        }
    }

    /// Ids of the session's peers.
    pub(crate) fn peers(&self) -> impl Iterator<Item = PeerId> + use<> {
        std::iter::once(self.publisher.peer).chain(self.subscriber.as_ref().map(|subscriber| subscriber.transport.peer))
    }

    /// Returns the next effect.
    pub(crate) fn poll_effect(&mut self) -> Option<ParticipantEffect> {
        self.effects.pop_front()
    }

    /// Handles a message of the room.
    pub(crate) fn handle_room(&mut self, message: ToEndpoint, now: Instant) {
        if self.ended {
            return;
        }

        match message {
            ToEndpoint::Signal(message) => self.send(message),
            ToEndpoint::Encoded(response) => self.effects.push_back(ParticipantEffect::Forward(response)),
            ToEndpoint::Bundled { add_tracks, offer } => {
                add_tracks.into_iter().for_each(|request| self.add_track(request, now));
                if let Some(offer) = offer.filter(|offer| !offer.sdp.is_empty()) {
                    self.client_offered_in_join(offer, now);
                }
            }
            ToEndpoint::Subscribe(facts) => {
                if let Some(facts) = self.defer_subscription(*facts) {
                    self.subscribe(facts, now);
                }
            }
            ToEndpoint::TrackChanged(facts) => self.subscribed_track_changed(*facts, now),
            ToEndpoint::Unsubscribe { track_sid } => self.unsubscribe(&track_sid, now),
            ToEndpoint::PermissionChanged(permission) => self.set_permission(*permission, now),
            ToEndpoint::HostGranted { may_record } => {
                permission::grant_cohost(&mut self.claims.video, may_record);
                self.send_token(now);
            }
            ToEndpoint::HostRevoked => {
                permission::revoke_cohost(&mut self.claims.video);
                self.send_token(now);
            }
            ToEndpoint::InfoChanged(info) => self.set_info(*info, now),
            ToEndpoint::MuteTrack { track_sid, muted } => self.mute_by_server(&track_sid, muted, now),
            // Handled by the actor.
            ToEndpoint::Recorded { .. } | ToEndpoint::ReplaceRecord(_) => {}
            ToEndpoint::ClientReturning => self.client_returning(now),
            ToEndpoint::ResumeElsewhere { reason } => self.resume_elsewhere(reason, now),
            ToEndpoint::MoveToRoom(room) => self.move_to_room(*room, now),
            ToEndpoint::Leave { reason, action } => self.end(reason, Some(action), false),
        }
    }

    fn set_info(&mut self, info: lk::ParticipantInfo, now: Instant) {
        let old = std::mem::replace(&mut self.info, info);
        // A client that joins again, for example at another node, has these values from its latest token.
        if old.attributes != self.info.attributes || old.name != self.info.name || old.metadata != self.info.metadata {
            self.send_token(now);
        }
        self.mute_forbidden_tracks(now);
        self.unpublish_locked_tracks();
    }

    /// The client has resumed on a new WebSocket.
    pub(crate) fn resume(&mut self, websocket: u64, resume: Resume, now: Instant) {
        if self.ended {
            self.send(signal::leave(DisconnectReason::StateMismatch, Action::Reconnect));
            return;
        }

        self.websocket = WebSocketState::Open(websocket);
        if self.keeps_dtls_session && self.awaits_sync_state() {
            // The transports have been replaced, and the client would not repeat its handshake.
            return self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
        }

        self.restart_closed_grace(now);
        self.claims.renew(&resume.claims);
        // Before the updates, to which livekit-client responds with its own state of each track.
        self.repeat_unconfirmed_mutes(now);
        self.effects.extend(resume.updates.into_iter().map(ParticipantEffect::Forward));

        if std::mem::take(&mut self.disconnect_on_resume) {
            self.effects.push_back(ParticipantEffect::CloseWebSocket);
            self.websocket = WebSocketState::Lost { at: now };
            return;
        }

        if !self.client_returned(now) {
            self.restart_subscriber(now);
        }

        self.await_ice_restart(now);
        self.repeat_candidates(now);
        self.send_token(now);
        if let Some(sync) = resume.parameters.sync_state {
            self.sync_state(&sync, now);
        }
        if let Some(offer) = resume.parameters.publisher_offer.filter(|offer| !offer.sdp.is_empty()) {
            self.client_offered(&offer, now);
        }

        self.negotiate_soon(now);
    }

    /// The WebSocket `websocket` has closed. The end of an earlier one is ignored.
    pub(crate) fn websocket_closed(&mut self, websocket: u64, now: Instant) {
        if self.websocket == WebSocketState::Open(websocket) {
            self.websocket = WebSocketState::Lost { at: now };
            self.room(FromEndpoint::WebSocketClosed { websocket });
        }
    }

    fn set_permission(&mut self, permission: lk::ParticipantPermission, now: Instant) {
        self.permission = permission;
        let is_unsupported: Vec<String> = self
            .tracks
            .iter()
            .filter(|(_, track)| !permission::may_publish(&self.permission, track.info.source))
            .map(|(sid, _)| sid.clone())
            .collect();
        self.unpublish_by_server(is_unsupported);
        self.send_token(now);
    }

    /// Sends a refresh token with the participant's current permissions and metadata.
    pub(crate) fn send_token(&mut self, now: Instant) {
        self.refresh_at = now + TOKEN_REFRESH_INTERVAL;
        let claims = Box::new(self.current_claims(now));
        self.effects.push_back(ParticipantEffect::SendToken(claims));
    }

    /// Has the client join another room. It keeps its devices, and publishes its tracks there.
    fn move_to_room(&mut self, room: lk::Room, now: Instant) {
        let mut claims = self.current_claims(now);
        claims.video.room.clone_from(RoomName::from_ref(&room.name));
        claims.room_config = None;
        let participant = Some(self.info.clone());
        let moved = Box::new(lk::RoomMovedResponse { room: Some(room), participant, ..Default::default() });
        // SDKs that join again take their token from this message, not from `RoomMoved`.
        self.effects.push_back(ParticipantEffect::SendToken(Box::new(claims.clone())));
        self.effects.push_back(ParticipantEffect::SendRoomMoved { claims: Box::new(claims), moved });
        self.end(DisconnectReason::Migration, Some(Action::Reconnect), false);
    }

    /// Claims of the client's token with its current name, metadata and permission.
    fn current_claims(&self, now: Instant) -> Claims {
        let now_s = self.calendar.unix_ms(now) / 1_000;
        let mut claims = self.claims.clone();
        claims.prolong(now_s + TOKEN_VALIDITY_MIN_S);
        claims.name.clone_from(&self.info.name);

        let TokenValues { metadata, attributes, omits_values } = TokenValues::of(&self.info, &self.claims);
        claims.metadata = metadata;
        claims.omits_values = omits_values;

        if !is_waiting(&self.info, &self.permission) {
            claims.attributes = attributes;
            permission::into_grants(&self.permission, &mut claims.video);
        }
        claims
    }

    pub(crate) fn send(&mut self, message: Message) {
        self.effects.push_back(ParticipantEffect::Send(Box::new(message)));
    }

    pub(crate) fn room(&mut self, message: FromEndpoint) {
        self.effects.push_back(ParticipantEffect::Room(Box::new(message)));
    }

    pub(crate) fn media(&mut self, command: MediaCommand) {
        self.effects.push_back(ParticipantEffect::Media(Box::new(command)));
    }
}
