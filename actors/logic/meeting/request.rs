//! Requests of meeting pages, and their replies.

use crate::TokenFacts;
use crate::method::Method;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;

/// Length of an id that a page chooses, bytes.
const ID_MAX: usize = 64;

/// Participant who sends a request or a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Caller {
    /// Identity of the participant.
    pub identity: ParticipantIdentity,
    /// Display name.
    pub name: String,
    /// Whether the participant's token has the grant `roomAdmin`.
    pub is_host: bool,
    /// Whether the participant may publish data.
    pub may_write: bool,
    /// Whether the participant is an agent, a recorder or an ingress. Only its room determines that.
    #[serde(skip)]
    pub is_service: bool,
    /// Further claims of the participant's token. Only its room determines them.
    #[serde(skip)]
    pub token: TokenFacts,
}

impl Caller {
    /// Refuses participants without the host's grant.
    ///
    /// # Errors
    /// [`MeetingError::NotHost`]
    pub fn require_host(&self) -> Result<(), MeetingError> {
        if self.is_host { Ok(()) } else { Err(MeetingError::NotHost) }
    }

    /// Refuses participants that may not publish data.
    ///
    /// # Errors
    /// [`MeetingError::ReadOnly`]
    pub fn require_write(&self) -> Result<(), MeetingError> {
        if self.may_write { Ok(()) } else { Err(MeetingError::ReadOnly) }
    }
}

/// Reason why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MeetingError {
    /// The path has no such feature or method.
    #[error("no such method: {0}")]
    UnknownMethod(String),
    /// The body is not the JSON that the method needs.
    #[error("invalid body: {0}")]
    Body(String),
    /// The request needs the grant of a host.
    #[error("permissions denied: only hosts may do this (grant roomAdmin)")]
    NotHost,
    /// A co-host has asked to remove a host by link, login or role.
    #[error("permissions denied: a co-host cannot remove a host by link, login or role")]
    Outranked,
    /// The participant has not been admitted yet.
    #[error("permissions denied: the participant waits until a host admits it")]
    Waits,
    /// The request needs the permission to publish data.
    #[error("permissions denied: the participant may not publish data (grant canPublishData)")]
    ReadOnly,
    /// A host has locked the named feature for the participant.
    #[error("permissions denied: a host has locked this feature ({0})")]
    Locked(&'static str),
    /// The request is not for the viewers of a webinar.
    #[error("permissions denied: viewers of a webinar may not do this")]
    Viewer,
    /// The application has turned the named feature off.
    #[error("permissions denied: this feature is turned off for the meeting ({0})")]
    Disabled(&'static str),
    /// The named feature needs content that the server of an encrypted meeting must not have.
    #[error("permissions denied: the meeting is end-to-end encrypted, which turns this feature off ({0})")]
    Encrypted(&'static str),
    /// The holder of the token has not entered the meeting.
    #[error("permissions denied: the participant is not in the meeting")]
    NotInMeeting,
    /// A host has removed the participant, or denied it entry.
    #[error("permissions denied: a host has removed the participant or denied it entry")]
    Removed,
    /// A host has deleted the named thing.
    #[error("a host has deleted this {0}")]
    Deleted(&'static str),
    /// The named thing does not exist.
    #[error("no such {0}")]
    NoSuch(&'static str),
    /// The state of the named thing does not allow the request.
    #[error("{0}")]
    Conflict(&'static str),
    /// Something is larger than allowed.
    #[error("{what} exceeds the limit of {max}")]
    TooLarge {
        /// The thing, with its unit.
        what: &'static str,
        /// The limit.
        max: usize,
    },
    /// A guest has used up their part of a shared limit.
    #[error("{what} exceeds the limit of {max} for one guest")]
    GuestShare {
        /// The thing, with its unit.
        what: &'static str,
        /// The part of one guest.
        max: usize,
    },
    /// The rest of a shared limit is for hosts.
    #[error("{what} exceeds the limit of {max} for guests; the rest is for hosts")]
    HostReserve {
        /// The thing, with its unit.
        what: &'static str,
        /// The total up to which guests may add.
        max: usize,
    },
}

impl MeetingError {
    pub(crate) fn unknown(method: &Method) -> Self {
        Self::UnknownMethod(method.path().into())
    }

    fn status(&self) -> u16 {
        match self {
            Self::UnknownMethod(_) | Self::NoSuch(_) => 404,
            Self::Body(_) => 400,
            Self::NotHost
            | Self::Outranked
            | Self::Waits
            | Self::ReadOnly
            | Self::Locked(_)
            | Self::Viewer
            | Self::Disabled(_)
            | Self::Encrypted(_)
            | Self::NotInMeeting
            | Self::Removed => 403,
            Self::Deleted(_) => 410,
            Self::Conflict(_) => 409,
            Self::TooLarge { .. } | Self::GuestShare { .. } | Self::HostReserve { .. } => 413,
        }
    }
}

/// HTTP response to a request: JSON, or the text of an error.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reply {
    /// HTTP status.
    pub status: u16,
    /// Body of the response.
    pub body: Blob,
}

impl Reply {
    /// A successful response.
    pub fn json(body: &impl Serialize) -> Self {
        Self::of(Ok(serde_json::json!(body)))
    }

    /// The response to a refused request.
    pub fn refusal(error: MeetingError) -> Self {
        Self::of(Err(error))
    }

    pub(crate) fn of(result: Result<serde_json::Value, MeetingError>) -> Self {
        match result {
            Ok(json) => Self { status: 200, body: json.to_string().into_bytes().into() },
            Err(error) => Self { status: error.status(), body: error.to_string().into_bytes().into() },
        }
    }
}

/// Refuses an id that cannot be part of a record's key.
pub(crate) fn check_id(id: &str) -> Result<(), MeetingError> {
    if id.is_empty() || id.len() > ID_MAX || !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
        return Err(MeetingError::Body(format!("id must have 1 to {ID_MAX} letters, digits and hyphens")));
    }
    Ok(())
}

/// Reads the body of a request.
///
/// # Errors
/// [`MeetingError::Body`]
pub(crate) fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, MeetingError> {
    serde_json::from_slice(body).map_err(|error| MeetingError::Body(error.to_string()))
}
