//! One member of a room.

use crate::continuity::document::{DataRecord, Listing, SessionRecord};
use crate::continuity::reliable_message::ReliableMessageBody;
use crate::endpoint::{Endpoint, Remote, Session};
use crate::legacy;
use crate::session_limit::{ReachedLimits, SessionLimit};
use crate::state::dynacast::Dynacast;
use crate::state::inbox::Inbox;
use crate::state::reorder_buffer::ReorderBuffer;
use crate::subrooms::record::{RemoteRecord, RemoteTrack};
use crate::track::TrackFacts;
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::{Channel, Kind};
use starling_media_types::id::PeerId;
use starling_media_types::measurement::Quality;
use starling_meeting::{Caller, OtherStreams};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::Kind as ParticipantKind;
use starling_protocol::token::Claims;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

/// A participant, or the room's recorders.
#[derive(Debug)]
pub(crate) struct Member {
    pub endpoint: Endpoint,
    pub info: lk::ParticipantInfo,
    /// The account of the member's token, if it has one. It never changes, because `Members` has an index of accounts.
    pub(super) account: String,
    /// `info` as clients receive it, encoded when it is first needed after a change.
    pub(super) encoded_info: OnceLock<Blob>,
    pub permission: lk::ParticipantPermission,
    /// Whether the participant waits until a host admits it. Until then its permission is not that of its token.
    pub waits: bool,
    /// Whether the member is an agent, a recorder or forwarded. These do not keep the room open.
    pub dependent: bool,
    /// Hidden from the others until the tracks of the rebuilt session are known.
    pub concealed: bool,
    /// Tracks of the rebuilt session whose `track_published` waits for its `participant_joined`.
    pub unreported_tracks: Vec<String>,
    pub listing: Listing,
    /// Time of the last message or change for which the member is listed; `None` if there was none at this host.
    pub active_at: Option<Instant>,
    /// Time from which clients have the update that listed a member of the audience. Its data messages wait until then.
    pub known_at: Option<Instant>,
    pub auto_subscribe: bool,
    /// Cameras that automatic subscription covers; `None` = all.
    pub auto_subscribe_cameras: Option<usize>,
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
    /// Published tracks. `Members` adds and removes them, because it has an index of them.
    pub(super) tracks: BTreeMap<String, RoomTrack>,
    /// Sequence number of the participant's last accepted reliable message.
    pub reliable_sequence: u32,
    /// Messages that arrived before an earlier one.
    pub reorder_buffer: ReorderBuffer,
    /// Nonces of the participant's last messages, by which repetitions are dropped.
    pub nonces: VecDeque<Blob>,
    pub other_streams: OtherStreams,
    /// Data tracks and data blobs.
    pub data: DataRecord,
    /// Quality and score of the participant's own connection.
    pub quality: (Quality, f32),
    pub sent: Sent,
    pub reached_limits: ReachedLimits,
}

/// The last updates about others that a member was sent.
#[derive(Debug, Default)]
pub(crate) struct Sent {
    /// Connection qualities by sid.
    pub qualities: BTreeMap<String, i32>,
    /// Levels of the active speakers by sid.
    pub speakers: BTreeMap<String, f32>,
}

/// One subscription.
#[derive(Clone, Debug)]
pub(crate) struct Subscribed {
    /// Sid of the publisher.
    pub publisher: String,
    pub kind: Kind,
    pub is_camera: bool,
}

/// One published track.
#[derive(Debug)]
pub(crate) struct RoomTrack {
    pub facts: TrackFacts,
    pub dynacast: Dynacast,
    /// Whether the publisher was notified of its first subscriber.
    pub subscribed_once: bool,
}

impl RoomTrack {
    pub(crate) fn new(facts: TrackFacts, subscribed_once: bool, pause_delay: Duration, now: Instant) -> Self {
        Self { facts, dynacast: Dynacast::new(now, pause_delay), subscribed_once }
    }
}

impl Member {
    /// A member without tracks or subscriptions.
    pub(crate) fn new(info: lk::ParticipantInfo, endpoint: Endpoint) -> Self {
        Self {
            account: endpoint.token().account,
            endpoint,
            encoded_info: OnceLock::new(),
            permission: info.permission.clone().unwrap_or_default(),
            waits: false,
            dependent: false,
            concealed: false,
            unreported_tracks: Vec::new(),
            listing: Listing::Role,
            active_at: None,
            known_at: None,
            auto_subscribe: true,
            auto_subscribe_cameras: None,
            choices: BTreeMap::new(),
            awaited: BTreeMap::new(),
            subscribed: BTreeMap::new(),
            crowded_out: BTreeSet::new(),
            refused: BTreeSet::new(),
            audience: lk::SubscriptionPermission { all_participants: true, ..Default::default() },
            tracks: BTreeMap::new(),
            reliable_sequence: 0,
            reorder_buffer: ReorderBuffer::default(),
            nonces: VecDeque::new(),
            other_streams: OtherStreams::default(),
            data: DataRecord::default(),
            quality: (Quality::Excellent, 5.0),
            sent: Sent::default(),
            reached_limits: ReachedLimits::default(),
            info,
        }
    }

    /// The member of a session in a room document, disconnected and without its tracks.
    pub(crate) fn restore(record: SessionRecord) -> Option<Self> {
        let SessionRecord {
            info,
            permission,
            is_dependent,
            protocol,
            auto_subscribe,
            auto_subscribe_cameras,
            choices,
            audience,
            reliable_sequence,
            nonces,
            signal_node,
            data,
            admitted,
            admitted_ms,
            behind_since_ms,
            held,
            listing,
            own,
            track_keys: _,
            remote: _,
        } = record;

        let mut inbox = Inbox::restored(admitted, held.unwrap_or_default());
        inbox.admitted_ms = admitted_ms;
        inbox.behind_since_ms = behind_since_ms;

        let session = Session { record: own, protocol, signal_node, awaits_resume: true, inbox, ..Session::default() };
        Some(Self {
            permission: permission.read().ok()?,
            dependent: is_dependent,
            reorder_buffer: ReorderBuffer { awaits_first: true, ..ReorderBuffer::default() },
            listing,
            auto_subscribe,
            auto_subscribe_cameras,
            choices,
            audience: audience.read().ok()?,
            reliable_sequence,
            nonces,
            data,
            ..Self::new(info.read().ok()?, Endpoint::Session(Box::new(session)))
        })
    }

    /// The record in the room document. Sessions have one, and the shared members of other parts, so that subscriptions to them
    /// continue at the next host. Other members return by themselves.
    pub(crate) fn record(&self, with_track_keys: bool) -> Option<SessionRecord> {
        if self.remote().is_some() {
            let data = DataRecord { handles: self.data.handles.clone(), ..DataRecord::default() };
            let remote = || Some(Box::new(RemoteRecord { quality: None, ..self.remote_record() }));
            let reliable_sequence = self.reliable_sequence;
            let record = || SessionRecord { remote: remote(), data, reliable_sequence, ..SessionRecord::default() };
            return self.is_shared().then(record);
        }

        let track_keys = self.tracks.iter().map(|(sid, track)| (sid.clone(), track.facts.key));
        let session = self.session()?;
        Some(SessionRecord {
            info: self.encoded_info().clone(),
            permission: Blob::of(&self.permission),
            is_dependent: self.dependent,
            protocol: session.protocol,
            auto_subscribe: self.auto_subscribe,
            auto_subscribe_cameras: self.auto_subscribe_cameras,
            choices: self.choices.clone(),
            audience: Blob::of(&self.audience),
            reliable_sequence: self.reliable_sequence,
            nonces: self.nonces.clone(),
            signal_node: session.signal_node.clone(),
            data: self.data.clone(),
            listing: self.listing,
            track_keys: if with_track_keys { track_keys.collect() } else { BTreeMap::new() },
            admitted: session.inbox.admitted.clone(),
            admitted_ms: session.inbox.admitted_ms,
            behind_since_ms: session.inbox.behind_since_ms,
            held: session.inbox.held.clone(),
            remote: None,
            own: session.record.clone(),
        })
    }

    /// The member for the other parts of a large room.
    pub(crate) fn remote_record(&self) -> RemoteRecord {
        let tracks = self.tracks.iter().map(|(sid, RoomTrack { facts, .. })| RemoteTrack {
            sid: sid.clone(),
            key: facts.key,
            kind: facts.kind,
            codecs: facts.codecs.clone(),
            is_idle: false,
        });

        let token = self.endpoint.token();
        RemoteRecord {
            home: self.remote().map(|remote| remote.home.clone()).unwrap_or_default(),
            node: self.remote().and_then(|remote| remote.node.clone()),
            is_arriving: false,
            info: self.encoded_info().clone(),
            listing: self.listing,
            is_dependent: self.dependent,
            is_concealed: self.concealed,
            waits: self.waits,
            is_host: self.is_host(),
            may_record: token.may_record,
            token,
            audience: Blob::of(&self.audience),
            quality: Some(self.quality),
            tracks: tracks.collect(),
            blobs: self.data.blobs.clone(),
        }
    }

    /// Reports that a request of the member is refused because of a limit.
    pub(crate) fn report_limit(&mut self, limit: SessionLimit, reason: &dyn Display) {
        self.reached_limits.report(&self.info.sid, limit, reason);
    }

    pub(crate) fn remote(&self) -> Option<&Remote> {
        if let Endpoint::Remote(remote) = &self.endpoint { Some(remote) } else { None }
    }

    /// The node that receives the member's tracks. `me` is the room's host.
    pub(crate) fn media_node<'a>(&'a self, me: &'a MemberId) -> Option<&'a MemberId> {
        match &self.endpoint {
            Endpoint::Remote(remote) => remote.node.as_ref(),
            Endpoint::Forwarded { node: Some(node), .. } => Some(node),
            _ => Some(me),
        }
    }

    /// Whether all parts of a large room need the member.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_listed() || !self.tracks.is_empty()
    }

    /// The member as the meeting sees it.
    pub(crate) fn caller(&self) -> Caller {
        Caller {
            identity: self.identity().clone(),
            name: self.info.name.clone(),
            is_host: self.is_host(),
            may_write: self.permission.can_publish_data,
            is_service: self.is_service(),
            token: self.endpoint.token(),
        }
    }

    /// Whether the member is an agent, a recorder or an ingress.
    pub(crate) fn is_service(&self) -> bool {
        self.dependent || self.info.kind() == ParticipantKind::Ingress
    }

    pub(crate) fn is_host(&self) -> bool {
        self.remote().map_or(self.claims().video.room_admin, |remote| remote.is_host)
    }

    pub(crate) fn encoded_info(&self) -> &Blob {
        self.encoded_info.get_or_init(|| Blob::of(&self.info))
    }

    pub(crate) fn session(&self) -> Option<&Session> {
        if let Endpoint::Session(session) = &self.endpoint { Some(session) } else { None }
    }

    pub(crate) fn session_mut(&mut self) -> Option<&mut Session> {
        if let Endpoint::Session(session) = &mut self.endpoint { Some(session) } else { None }
    }

    /// The claims of the member's token; without a session, none that grant anything.
    pub(crate) fn claims(&self) -> &Claims {
        static NONE: LazyLock<Claims> = LazyLock::new(Claims::default);
        self.session().map_or(&NONE, |session| &session.record.claims)
    }

    /// The peer on which this data channel to the member is open.
    pub(crate) fn data_peer(&self, channel: Channel) -> Option<PeerId> {
        self.session()?.channels.get(&channel).copied()
    }

    /// Whether the member is owed a message that is addressed to it.
    pub(crate) fn is_owed(&self, message: &ReliableMessageBody) -> bool {
        !self.waits && message.sender != self.info.sid && self.session().is_some_and(|it| it.inbox.is_owed(message))
    }

    pub(crate) fn awaits_resume(&self) -> bool {
        self.session().is_some_and(|session| session.awaits_resume)
    }

    /// Whether the session was restored, and its client cannot resume until its connections are imported.
    pub(crate) fn awaits_connections(&self) -> bool {
        self.session().is_some_and(|session| session.awaits_resume && session.record.keeps_dtls_session)
    }

    pub(crate) fn is_disconnected(&self) -> bool {
        self.session().is_some_and(Session::is_disconnected)
    }

    pub(crate) fn visible(&self) -> bool {
        !self.permission.hidden && !self.concealed
    }

    /// Whether other clients receive updates about the member.
    pub(crate) fn is_listed(&self) -> bool {
        self.visible() && self.listing != Listing::Unlisted
    }

    /// Whether the member is listed in a room of any size: publishers, hosts, and services such as agents.
    pub(crate) fn has_role(&self) -> bool {
        let publishes = self.info.is_publisher || !self.tracks.is_empty() || !self.info.data_tracks.is_empty();
        publishes || self.is_host() || self.dependent || self.info.kind() != ParticipantKind::Standard
    }

    /// Whether the member takes one of the places of `max_participants`.
    pub(crate) fn takes_place(&self) -> bool {
        !self.dependent && !self.waits
    }

    /// Whether the member records the room, as LiveKit's own egress does.
    pub(crate) fn records(&self) -> bool {
        legacy::is_recorder(&self.permission) || self.info.kind == ParticipantKind::Egress as i32
    }

    pub(crate) fn identity(&self) -> &ParticipantIdentity {
        ParticipantIdentity::from_ref(&self.info.identity)
    }

    pub(crate) fn tracks(&self) -> &BTreeMap<String, RoomTrack> {
        &self.tracks
    }

    pub(crate) fn track_mut(&mut self, track_sid: &str) -> Option<&mut RoomTrack> {
        self.tracks.get_mut(track_sid)
    }

    pub(crate) fn tracks_mut(&mut self) -> impl Iterator<Item = &mut RoomTrack> {
        self.tracks.values_mut()
    }

    /// Lists the current tracks in the info. As in LiveKit, a participant stays a publisher after its last track, until it loses the
    /// permission.
    pub(crate) fn list_tracks(&mut self) {
        self.info.tracks = self.tracks.values().map(|track| track.facts.info.clone()).collect();
        self.info.is_publisher |= !self.tracks.is_empty();
    }

    /// The earliest timeout of this member.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let dynacast = self.tracks.values().filter_map(|track| track.dynacast.poll_timeout());
        let report = self.session().and_then(|session| session.inbox.deadline);
        self.awaited.values().copied().chain(dynacast).chain(report).chain(self.reorder_buffer.deadline).min()
    }
}
