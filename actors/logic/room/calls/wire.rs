//! Calls of the server API for a room, and their answers. They cross links between nodes.

use crate::calls::released;
use crate::recording::RecordingControl;
use crate::snapshot::ParticipantQuality;
use prost::Message;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_meeting::method::{InternalMethod, Method};
use starling_meeting::{Caller, Reply};
use starling_placement::Epoch;
use starling_protocol::livekit as lk;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::time::Duration;

/// Call for a room. It reaches the room as its caller has made it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum RoomCall {
    /// Changes a participant; answered with `lk::ParticipantInfo`.
    UpdateParticipant(#[serde(with = "released")] lk::UpdateParticipantRequest),
    /// Mutes or unmutes a track; answered with `lk::TrackInfo`.
    MuteTrack(#[serde(with = "released::MuteTrack")] lk::MuteRoomTrackRequest),
    /// Removes a participant and revokes its tokens.
    RemoveParticipant { identity: ParticipantIdentity },
    /// Changes the room's metadata; answered with `lk::Room`.
    UpdateMetadata(#[serde(with = "released::UpdateMetadata")] lk::UpdateRoomMetadataRequest),
    /// Subscribes a participant to tracks, or unsubscribes it.
    UpdateSubscriptions(#[serde(with = "released")] lk::UpdateSubscriptionsRequest),
    /// Sends an `lk::DataPacket` as the server; `channel` is an index in
    /// [`CHANNELS`](crate::CHANNELS).
    SendData { packet: Blob, channel: u8 },
    /// Starts a recording of the room: `lk::EgressInfo` with the request. With `reuse`, a running recording of the same
    /// request is the answer instead.
    Record {
        info: Blob,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        reuse: bool,
    },
    /// Controls a running recording.
    OrderRecording { id: String, order: RecordingControl },
    /// Checks whether a participant may upload a chat file.
    MayWrite { identity: ParticipantIdentity },
    /// Closes the room and revokes its participants' tokens.
    Delete,
    /// Reads the media quality of the room's participants.
    Quality,
    /// Changes the settings of a room that placement has assigned to this host: `lk::CreateRoomRequest`. Answered with
    /// `lk::Room`.
    Create { request: Blob, epoch: Epoch },
    /// Reads the room: `lk::Room`.
    Room,
    /// Reads all participants: `lk::ListParticipantsResponse`.
    Participants,
    /// Reads a participant: `lk::ParticipantInfo`.
    Participant { identity: ParticipantIdentity },
    /// Calls a method of a participant's client: `lk::PerformRpcRequest`. Answered with `lk::RpcResponse`.
    PerformRpc { request: Blob, timeout_ms: u32 },
    /// Removes a participant, who may join again with the same token.
    Disconnect { identity: ParticipantIdentity },
    /// Sends a participant to another room: `lk::Room`.
    MoveParticipant { identity: ParticipantIdentity, room: Blob },
    /// Forwards a participant to another room.
    ForwardParticipant { identity: ParticipantIdentity, room: RoomName },
    /// Performs a request of a meeting page. Answered with [`RoomAnswer::Meeting`].
    Meeting {
        from: Caller,
        #[serde(rename = "path")]
        method: Method,
        body: Blob,
    },
    /// Closes the room. Its tokens stay valid.
    Close,
    /// Dispatches agents: `lk::CreateAgentDispatchRequest`. Answered with `lk::AgentDispatch`.
    CreateDispatch { request: Blob },
    /// Deletes a dispatch of agents. Answered with `lk::AgentDispatch`.
    DeleteDispatch { id: String },
    /// Reads the dispatch with this id, or all: `lk::ListAgentDispatchResponse`.
    Dispatches { id: String },
    /// Reserves an identity for a participant that is about to be moved or forwarded here and, with `takes_place`, one of
    /// the room's places. The room keeps the metadata and attributes of a moved `participant` (`lk::ParticipantInfo`) that
    /// are too large for its token.
    Reserve {
        identity: ParticipantIdentity,
        takes_place: bool,
        #[serde(default)]
        participant: Option<Blob>,
    },
    /// Ends a reservation whose participant does not come.
    CancelReservation { identity: ParticipantIdentity },
}

/// Answer to a [`RoomCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RoomAnswer {
    /// The room does not exist.
    Nothing,
    /// The call succeeded.
    Done,
    /// Media quality of each participant.
    Quality(Vec<ParticipantQuality>),
    /// The changed participant, room or track.
    Is(Blob),
    /// Reply to a request of a meeting page.
    Meeting(Reply),
    /// The room refused the call.
    Refused(CallRefusal),
    /// The subroom with this name performs the call. The root's host passes it on, so no other node receives this answer.
    Delegated(RoomName),
}

/// Reason why a room refuses a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CallRefusal {
    /// No node hosts the room.
    #[error("requested room does not exist")]
    NoRoom,
    /// The room has no participant with this identity.
    #[error("participant does not exist")]
    NoParticipant,
    /// The participant has no such track.
    #[error("track is not found")]
    NoTrack,
    /// The room has no such dispatch.
    #[error("agent dispatch does not exist")]
    NoDispatch,
    /// The host's configuration does not let the server API unmute tracks.
    #[error("remote unmute not enabled")]
    UnmuteDisabled,
    /// The room or its node has no free place.
    #[error("the destination room is full")]
    Full,
    /// The identity is in the room, or on its way there.
    #[error("a participant with this identity is in the destination room")]
    IdentityTaken,
    /// The participant could not join the room with its token.
    #[error("the participant's token is revoked in the destination room")]
    TokenRevoked,
    /// A limit of recordings, dispatches, forwarded participants or reservations is reached.
    #[error("the room has reached its limit for this kind of request")]
    TooMany,
    /// The host cannot decode the request.
    #[error("the room's node cannot read the request")]
    Unreadable,
    /// The participant belongs to another room, whose next update would undo the change.
    #[error("the participant is forwarded from another room; change it there")]
    Forwarded,
    /// An `UpdateStream` has lost a race with another one, or with the failure of a destination.
    #[error("the destinations of the egress have changed meanwhile, so none of the update was applied")]
    StreamChanged,
    /// The participant is an encoder or a player, which has no SDK to carry the call out.
    #[error(
        "a WHIP, WHEP or RTMP participant cannot move, change subscriptions or answer RPCs; to move an ingress, use UpdateIngress"
    )]
    NoSdk,
    /// The participant's attributes would exceed their limit together with the new ones.
    #[error("attributes of {bytes} bytes, with those that the participant has, exceed the limit of {limit}")]
    AttributesTooLarge {
        /// Size of all keys and values after the change.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// A user or a Jitsi application has opened a room of this name.
    #[error("this room belongs to somebody else")]
    OtherRealm,
}

/// One of the attempts to deliver a call to the room's host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// Id of the call, the same in all attempts.
    pub id: String,
    /// Epoch under which the caller expects the room at this host.
    pub epoch: Option<Epoch>,
    /// Milliseconds since an earlier attempt that may have been applied; `None` if there was none.
    pub repeats_after_ms: Option<u32>,
}

/// A node's reply to an [`Attempt`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum HostReply {
    /// The room has performed the call, now or at an earlier attempt.
    Answered(RoomAnswer),
    /// The node does not have the room, or the room is overloaded. This attempt was not applied.
    NotHere,
    /// The room has moved. This attempt was not applied.
    Moved {
        /// The new host.
        host: MemberId,
        /// The room's epoch there.
        epoch: Epoch,
    },
    /// The room moved or failed before it answered. This attempt may have been applied.
    Interrupted,
    /// The room's log does not reach back to the earlier attempt, so the room does not risk applying the call twice.
    Forgotten,
}

impl RoomCall {
    /// Time that the host needs to answer, beyond that of the messages.
    #[must_use]
    pub fn duration(&self) -> Duration {
        match self {
            Self::PerformRpc { timeout_ms, .. } => Duration::from_millis((*timeout_ms).into()),
            _ => Duration::ZERO,
        }
    }

    /// The error for the answer [`RoomAnswer::Nothing`].
    #[must_use]
    pub fn not_found(&self) -> CallRefusal {
        match self {
            Self::MuteTrack(_) => CallRefusal::NoTrack,
            Self::DeleteDispatch { .. } => CallRefusal::NoDispatch,
            Self::UpdateParticipant(_)
            | Self::UpdateSubscriptions(_)
            | Self::Participant { .. }
            | Self::Disconnect { .. }
            | Self::PerformRpc { .. } => CallRefusal::NoParticipant,
            _ => CallRefusal::NoRoom,
        }
    }

    /// Whether the call changes nothing.
    pub(crate) fn only_reads(&self) -> bool {
        if let Self::Meeting { method, .. } = self {
            return *method == InternalMethod::Standing;
        }

        matches!(
            self,
            Self::Room
                | Self::Participants
                | Self::Participant { .. }
                | Self::Dispatches { .. }
                | Self::MayWrite { .. }
                | Self::Quality
        )
    }

    /// Whether applying the call twice in a row has the same result as applying it once.
    #[must_use]
    pub fn is_idempotent(&self) -> bool {
        self.only_reads()
            || matches!(
                self,
                Self::Create { .. }
                    | Self::UpdateParticipant { .. }
                    | Self::UpdateMetadata { .. }
                    | Self::UpdateSubscriptions { .. }
                    | Self::MuteTrack { .. }
            )
    }

    /// Whether the call stays in effect when the host that applied it is merged into another one.
    pub(crate) fn survives_merge(&self) -> bool {
        matches!(
            self,
            Self::SendData { .. }
                | Self::PerformRpc { .. }
                | Self::Meeting { .. }
                | Self::RemoveParticipant { .. }
                | Self::Disconnect { .. }
                | Self::MoveParticipant { .. }
                | Self::Record { .. }
        )
    }

    /// The id of a message with a nonce. An application that sends it again repeats the same call.
    #[must_use]
    pub fn own_id(&self) -> Option<String> {
        let Self::SendData { packet, .. } = self else { return None };
        let lk::data_packet::Value::User(user) = packet.read::<lk::DataPacket>().ok()?.value? else { return None };
        Some(format!("{:x}", u128::from_be_bytes(user.nonce.try_into().ok()?)))
    }
}

impl RoomAnswer {
    /// Answer with a protobuf message.
    pub fn of(message: &impl Message) -> Self {
        Self::Is(Blob::of(message))
    }

    /// Answer without a message.
    pub fn done(done: bool) -> Self {
        if done { Self::Done } else { Self::Nothing }
    }

    /// Decodes the answer's message.
    pub fn message<M: Message + Default>(self) -> Option<M> {
        match self {
            Self::Is(blob) => blob.read().ok(),
            Self::Nothing
            | Self::Done
            | Self::Quality(_)
            | Self::Meeting(_)
            | Self::Refused(_)
            | Self::Delegated(_) => None,
        }
    }

    /// Returns whether the call succeeded.
    pub fn is_done(&self) -> bool {
        !matches!(self, Self::Nothing | Self::Refused(_))
    }
}
