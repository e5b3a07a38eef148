//! The refusal of a join.

use serde::{Deserialize, Serialize};
use starling_meeting::Exclusion;
use std::borrow::Cow;

/// A join was refused before a session existed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum JoinError {
    /// The token lacks the `roomJoin` grant. The signal node refuses such a join itself.
    #[error("permissions denied")]
    #[serde(rename = "NoJoinGrant")]
    PermissionDenied,
    /// The participant was removed, or the room closed, after the token was issued. The serialized name is the one that
    /// nodes without revocations can read. They also answer with 401, which stops the retries of LiveKit's SDKs.
    #[error("token is revoked: its participant was removed or the room closed; join with a newly issued one")]
    #[serde(rename = "PermissionDenied")]
    TokenRevoked,
    /// A host has removed the person for the rest of the meeting. The meeting page looks for this text.
    #[error("a host has removed you for the rest of this meeting")]
    Banned,
    /// An application or another side has opened the room. A signal node of 0.3.0 reports the room as unavailable.
    #[error("this room belongs to somebody else, who has opened it first: use a link from there, or another name")]
    OtherRealm,
    /// The token names no identity.
    #[error("identity cannot be empty")]
    IdentityEmpty,
    /// The token names no room.
    #[error("room name cannot be empty")]
    RoomNameEmpty,
    /// The room name is too long.
    #[error("room name of {bytes} bytes exceeds the limit of {limit}")]
    RoomNameTooLong {
        /// Size of the name.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The room name has the form of a subroom's. The signal node refuses such a join itself.
    #[error("room names that end in ~SR_ and 12 letters or digits are reserved")]
    RoomNameReserved,
    /// A field that the participant supplies is too long.
    #[error("participant {what} of {bytes} bytes exceeds the limit of {limit}")]
    ParticipantFieldTooLong {
        /// `identity`, `name`, `metadata` or `attributes`.
        what: Cow<'static, str>,
        /// Size of the field.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The token names room settings that the configuration does not have.
    #[error("unknown room configuration {name:?}")]
    UnknownPreset {
        /// The name.
        name: String,
    },
    /// The room does not exist and automatic creation is off. livekit-client looks for this text.
    #[error("requested room does not exist")]
    RoomNotFound,
    /// The room is full.
    #[error("room has {limit} participants, which is its limit")]
    RoomFull {
        /// Maximum number of participants.
        limit: u32,
    },
    /// The node is full.
    #[error("node limits reached: {limit} {what}")]
    NodeFull {
        /// `rooms`, `participants` or `tracks`.
        what: Cow<'static, str>,
        /// The limit.
        limit: usize,
    },
    /// No node of the cluster can host the room.
    #[error("no node can take the room: {why}")]
    NoCapacity {
        /// The reason.
        why: String,
    },
    /// The node is shutting down, or an actor failed during the join. A retry may succeed.
    #[error("{reason}, try again")]
    Unavailable {
        /// The reason.
        reason: Cow<'static, str>,
    },
}

impl From<starling_meeting::MeetingError> for JoinError {
    fn from(error: starling_meeting::MeetingError) -> Self {
        Self::Unavailable { reason: error.to_string().into() }
    }
}

impl From<Exclusion> for JoinError {
    fn from(exclusion: Exclusion) -> Self {
        match exclusion {
            Exclusion::Removed => Self::TokenRevoked,
            Exclusion::Banned => Self::Banned,
        }
    }
}

impl JoinError {
    /// The HTTP status of the refusal.
    #[must_use]
    pub fn status(&self) -> u16 {
        match self {
            Self::PermissionDenied | Self::TokenRevoked => 401,
            Self::IdentityEmpty
            | Self::RoomNameEmpty
            | Self::RoomNameReserved
            | Self::RoomNameTooLong { .. }
            | Self::UnknownPreset { .. }
            | Self::ParticipantFieldTooLong { .. } => 400,
            Self::Banned | Self::OtherRealm => 403,
            Self::RoomNotFound => 404,
            Self::RoomFull { .. } => 429,
            Self::NodeFull { .. } | Self::NoCapacity { .. } | Self::Unavailable { .. } => 503,
        }
    }
}
