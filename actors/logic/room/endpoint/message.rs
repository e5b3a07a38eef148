//! Messages between a room and the endpoints of its members.

use crate::continuity::document::ParticipantRecord;
use crate::signal::Message;
use crate::track::TrackFacts;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::Channel;
use starling_media_types::id::{PeerId, RoomKey, TrackKey};
use starling_media_types::measurement::Quality;
use starling_protocol::join::JoinParameters;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::response::EncodedResponse;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeMap;

/// Messages of a room to the endpoint of a member. An endpoint ignores those that do not concern its kind.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum ToEndpoint {
    /// Forward this to the client; other members receive the same bytes.
    Encoded(EncodedResponse),
    /// Requests that the client sent with its join (protocol v1). They follow the first subscriptions, so that the answer has those.
    Bundled { add_tracks: Vec<lk::AddTrackRequest>, offer: Option<lk::SessionDescription> },
    /// Forward this to the client.
    Signal(Message),
    /// Send this track to the client.
    Subscribe(Box<TrackFacts>),
    /// A subscribed track has changed.
    TrackChanged(Box<TrackFacts>),
    /// Stop sending this track.
    Unsubscribe { track_sid: String },
    /// The participant is a co-host from now on, and may record if the host who gave the role may.
    HostGranted { may_record: bool },
    /// The participant is no longer a co-host.
    HostRevoked,
    /// The participant's permissions have changed.
    PermissionChanged(Box<lk::ParticipantPermission>),
    /// Name, metadata or attributes have changed. They go into refresh tokens.
    InfoChanged(Box<lk::ParticipantInfo>),
    /// The server API mutes one of the participant's tracks.
    MuteTrack { track_sid: String, muted: bool },
    /// The standby has the `FromEndpoint::Record` with this number.
    Recorded { number: u64 },
    /// After a network partition: the room's other host has a different record of this session. The participant starts again from
    /// that record, unless its client is connected here.
    ReplaceRecord(Box<SessionStart>),
    /// After a network partition: the client was connected to the room's other host, and will resume here.
    ClientReturning,
    /// Another node serves the room: the client is sent `Leave{RESUME}`. Its peers stay until the client closes them.
    ResumeElsewhere { reason: lk::DisconnectReason },
    /// The client has to join this room instead.
    MoveToRoom(Box<lk::Room>),
    /// End the session.
    Leave { reason: lk::DisconnectReason, action: Action },
}

/// Messages from the endpoint of a member to its room.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum FromEndpoint {
    /// The primary peer connection is established.
    Connected,
    /// A connection of a session that began at another host works at this one.
    Reconnected,
    /// A data channel to the client is open on this peer.
    ChannelOpened { channel: Channel, peer: PeerId },
    /// The WebSocket with this number was closed. The client may resume, or may have resumed already.
    WebSocketClosed { websocket: u64 },
    /// The participant has left and its actor is ending.
    Left { reason: lk::DisconnectReason },
    /// A track was published or changed.
    TrackChanged(Box<TrackFacts>),
    /// A track was unpublished.
    TrackUnpublished { track_sid: String },
    /// The client subscribes to tracks or unsubscribes from them.
    UpdateSubscription(lk::UpdateSubscription),
    /// The client restricts the subscribers of its tracks.
    SubscriptionPermission(lk::SubscriptionPermission),
    /// The client changes its name, metadata or attributes.
    UpdateMetadata(Box<lk::UpdateParticipantMetadata>),
    /// The quality that the client needs of a video track, in this codec; `None` = no video.
    RequestQuality { track_sid: String, codec: String, quality: Option<u8> },
    /// Load shedding has lowered the requested quality, so the publisher stops unused layers without the usual delay.
    VideoShed { track_sid: String },
    /// The media of a subscription is negotiated.
    Subscribed { track_sid: String },
    /// Last reliable messages that a resuming client has received from each publisher.
    ReceiveStates(Vec<lk::DataChannelReceiveState>),
    /// The client has fallen behind with its reliable messages, or has caught up.
    ReaderLag { is_behind: bool },
    /// The client publishes a data track.
    PublishDataTrack(lk::PublishDataTrackRequest),
    /// The client unpublishes a data track.
    UnpublishDataTrack(lk::UnpublishDataTrackRequest),
    /// All data tracks of a resuming client.
    DataTracks(Vec<lk::DataTrackInfo>),
    /// The client subscribes to data tracks or unsubscribes from them.
    UpdateDataSubscription(lk::UpdateDataSubscription),
    /// The client stores a data blob.
    StoreDataBlob(lk::StoreDataBlobRequest),
    /// The client reads a data blob.
    GetDataBlob(lk::GetDataBlobRequest),
    /// The connection quality changed.
    Quality { quality: Quality, score: f32 },
    /// Congestion control paused or resumed a subscription.
    StreamPaused { track: TrackKey, paused: bool },
    /// The participant's own record changed. `ToEndpoint::Recorded` confirms that the standby has it.
    Record { number: u64, record: Box<ParticipantRecord> },
    /// All tracks of a session that was rebuilt from its client's `SyncState`.
    Rebuilt { tracks: Vec<TrackFacts> },
    /// Simulates speech, as requested by `SimulateScenario`.
    SimulateSpeaker { seconds: u32 },
}

/// Start values of a session's actor.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "as in the room document")]
pub struct SessionStart {
    pub info: lk::ParticipantInfo,
    pub permission: lk::ParticipantPermission,
    pub record: ParticipantRecord,
    /// Keys of the published tracks in this node's media plane, by sid.
    pub tracks: BTreeMap<String, TrackKey>,
    pub origin: SessionOrigin,
}

/// The way in which a session comes to this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum SessionOrigin {
    /// The client joins on the WebSocket with this number; with `rejoins`, because a server sent it `Leave{RECONNECT}`.
    Joined { websocket: u64, rejoins: bool },
    /// The room document has the session. Its client has to return.
    Restored,
    /// The session is rebuilt from the state of its resuming client, because no record exists.
    Rebuilt,
}

/// A resuming client.
#[derive(Clone, Debug)]
pub struct Resume {
    /// Claims of its new token.
    pub claims: Claims,
    /// Parameters of its request.
    pub parameters: JoinParameters,
    /// Updates to send first: all participants, then the room.
    pub updates: Vec<EncodedResponse>,
}

/// A participant as its room sends it to another one.
#[derive(Clone, Debug)]
pub struct ForwardedParticipant {
    /// The room that has the participant's connection.
    pub source: RoomKey,
    /// The node that receives its tracks, if its session is in a subroom.
    pub node: Option<MemberId>,
    /// The participant; `Disconnected` ends the forwarding.
    pub info: lk::ParticipantInfo,
    /// All published tracks.
    pub tracks: Vec<TrackFacts>,
}

/// Messages between the rooms of a forwarded participant.
#[derive(Debug)]
pub enum ForwardMessage {
    /// To the other room: the participant has changed.
    Participant(Box<ForwardedParticipant>),
    /// To the participant's room: the other room needs these qualities of a video track.
    Quality {
        /// Name of the other room.
        room: RoomName,
        /// The qualities.
        update: Box<lk::SubscribedQualityUpdate>,
    },
    /// To the participant's room: the other room has removed the participant.
    Removed {
        /// Name of the other room.
        room: RoomName,
        /// The participant.
        identity: ParticipantIdentity,
    },
    /// To the participant's room: the other room has moved to this node or away from it, and needs the participant again.
    Resend {
        /// Name of the other room.
        room: RoomName,
    },
}
