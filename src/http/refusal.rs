//! Refused requests, with the HTTP status and text that LiveKit has for the same case.

use super::response::text;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use starling_access::Denial;
use starling_egress::EgressError;
use starling_meeting::Reply;
use starling_node::{OperatorError, Unavailable};
use starling_objects::{ConversionError, FileError};
use starling_placement::MoveRefusal;
use starling_protocol::join::JoinParseError;
use starling_protocol::limits::LimitError;
use starling_protocol::token::TokenError;
use starling_revocation::TooManyLinks;
use starling_room_logic::JoinError;

/// Time after which a client may retry a refused request: as long as a join or a placement takes.
const RETRY_AFTER_SECONDS: &str = "1";

/// Reason why a request is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    /// The Authorization header has another scheme than Bearer.
    #[error("invalid authorization header. Must start with Bearer ")]
    Header,
    /// The token is invalid.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The request has no token, or the token lacks the grant.
    #[error("permissions denied")]
    Permission,
    /// The link is that of a protected recording, and the browser has not come from its application.
    #[error("the recording is protected: open it in the application that lists it")]
    Protected,
    /// The access policy has refused the request.
    #[error(transparent)]
    Denied(#[from] Denial),
    /// The join has metadata or attributes, which its token does not permit.
    #[error("permissions denied: metadata and attributes of a join need the grant canUpdateOwnMetadata")]
    OwnMetadata,
    /// The token names no room.
    #[error("no room name")]
    NoRoom,
    /// A name or another text is too long.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The parameters of the join are invalid.
    #[error(transparent)]
    Parameters(#[from] JoinParseError),
    /// The room refused the join.
    #[error(transparent)]
    Room(#[from] JoinError),
    /// The token is valid but lacks a grant.
    #[error("permissions denied: the token lacks the grant {grant}")]
    Grant {
        /// The missing grant.
        grant: &'static str,
    },
    /// The node has not joined its cluster yet.
    #[error("node is starting")]
    Starting,
    /// The node is draining. It still accepts sessions, but load balancers should not send new ones.
    #[error("node is draining")]
    Draining,
    /// An operator's request failed.
    #[error(transparent)]
    Operator(#[from] OperatorError),
    /// A recording could not be started or changed.
    #[error(transparent)]
    Egress(#[from] EgressError),
    /// A chat file was refused.
    #[error(transparent)]
    File(#[from] FileError),
    /// A document was not converted.
    #[error(transparent)]
    Conversion(#[from] ConversionError),
    /// The meeting in the room refused the request.
    #[error("{}", String::from_utf8_lossy(.0.body.as_ref()))]
    Meeting(Reply),
    /// Requests that change something must have the type JSON, which pages of other sites cannot send.
    #[error("content-type must be application/json")]
    ContentType,
    /// The body of the request is invalid.
    #[error("invalid body: {0}")]
    Body(String),
    /// A parameter of the query is invalid.
    #[error("invalid query: {0}")]
    Query(String),
    /// Something has to end first.
    #[error("{0}")]
    InUse(String),
    /// The administrator's role does not allow the request.
    #[error(transparent)]
    AdminRole(#[from] starling_access::AdminRefusal),
    /// Wrong user or password.
    #[error("wrong user or password")]
    Login,
    /// Too many logins failed.
    #[error("too many failed logins, try again in some minutes")]
    TooManyAttempts,
    /// Too many links to meetings are withdrawn.
    #[error(transparent)]
    Links(#[from] TooManyLinks),
    /// A room or node did not answer.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The named thing does not exist.
    #[error("no such {0}")]
    Unknown(&'static str),
    /// The recording exists, but is not complete.
    #[error("the recording has no file: its status is {}", .0.as_str_name())]
    NoFile(starling_protocol::livekit::EgressStatus),
    /// Another node sent an unexpected answer, because it runs another version.
    #[error("the node sent an unknown answer: it runs another version")]
    Unreadable,
    /// The route accepts only WebSockets.
    #[error("this route accepts only WebSockets")]
    WebSocket,
    /// The node is stopping.
    #[error("node is shutting down")]
    ShuttingDown,
}

impl Refusal {
    /// HTTP status of the response. Where LiveKit refuses the same request, it is LiveKit's.
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            Self::Header | Self::Token(_) | Self::Permission | Self::OwnMetadata | Self::Login => {
                StatusCode::UNAUTHORIZED
            }
            Self::Denied(denial) => denial_status(denial),
            Self::NoRoom | Self::Limit(_) | Self::Parameters(_) => StatusCode::BAD_REQUEST,
            Self::Room(error) => StatusCode::from_u16(error.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            Self::Grant { .. } | Self::AdminRole(_) | Self::Protected => StatusCode::FORBIDDEN,
            Self::TooManyAttempts | Self::Egress(EgressError::TooMany) => StatusCode::TOO_MANY_REQUESTS,
            Self::Unknown(_) | Self::NoFile(_) => StatusCode::NOT_FOUND,
            Self::Unreadable => StatusCode::BAD_GATEWAY,
            Self::WebSocket => StatusCode::UPGRADE_REQUIRED,
            Self::Starting | Self::ShuttingDown | Self::Unavailable(_) | Self::Egress(EgressError::Unavailable(_)) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            // HAProxy's `http-check disable-on-404` takes this as "no new connections", and keeps the existing ones.
            Self::Draining => StatusCode::NOT_FOUND,
            Self::ContentType => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::Body(_) | Self::Query(_) => StatusCode::BAD_REQUEST,
            Self::Egress(EgressError::Plan(_) | EgressError::Address { .. }) => StatusCode::BAD_REQUEST,
            Self::Egress(EgressError::NoRoom | EgressError::Unknown) => StatusCode::NOT_FOUND,
            Self::Meeting(reply) => StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            Self::Egress(
                EgressError::Encrypted(_)
                | EgressError::Over { .. }
                | EgressError::Running(_)
                | EgressError::Refused(_),
            ) => StatusCode::CONFLICT,
            Self::File(error) => file_status(error),
            Self::Conversion(error) => conversion_status(error),
            Self::Links(_) | Self::InUse(_) => StatusCode::CONFLICT,
            Self::Operator(error) => operator_status(error),
        }
    }

    /// The HTTP response.
    pub(crate) fn response(&self) -> Response {
        let status = self.status();
        let mut response = text(status, self.to_string());
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static(RETRY_AFTER_SECONDS));
        }
        response
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        self.response()
    }
}

fn denial_status(denial: &Denial) -> StatusCode {
    match denial {
        Denial::Unauthorized => StatusCode::UNAUTHORIZED,
        Denial::NoRoom | Denial::NoIdentity => StatusCode::BAD_REQUEST,
        Denial::OtherRecording => StatusCode::NOT_FOUND,
        Denial::Grant(_)
        | Denial::Revoked
        | Denial::Removed
        | Denial::NotInMeeting
        | Denial::OtherBreakoutRoom
        | Denial::Role(_) => StatusCode::FORBIDDEN,
    }
}

fn file_status(error: &FileError) -> StatusCode {
    match error {
        FileError::Disabled | FileError::NotPermitted => StatusCode::FORBIDDEN,
        FileError::Name | FileError::Incomplete => StatusCode::BAD_REQUEST,
        FileError::Type { .. } => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        FileError::TooLarge { .. } | FileError::Quota(_) => StatusCode::PAYLOAD_TOO_LARGE,
        FileError::NoStorage | FileError::Storage | FileError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}

fn conversion_status(error: &ConversionError) -> StatusCode {
    match error {
        ConversionError::NoDocument => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        ConversionError::Unsupported => StatusCode::NOT_IMPLEMENTED,
        ConversionError::Failed(_) => StatusCode::UNPROCESSABLE_ENTITY,
        ConversionError::Busy => StatusCode::TOO_MANY_REQUESTS,
        ConversionError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}

fn operator_status(error: &OperatorError) -> StatusCode {
    match error {
        OperatorError::UnknownNode { .. } | OperatorError::Move(MoveRefusal::NoSuchRoom) => StatusCode::NOT_FOUND,
        OperatorError::NoAnswer { .. } | OperatorError::Move(MoveRefusal::TimedOut) => StatusCode::GATEWAY_TIMEOUT,
        OperatorError::Move(MoveRefusal::NoCapacity { .. }) => StatusCode::SERVICE_UNAVAILABLE,
        OperatorError::Alive { .. } => StatusCode::CONFLICT,
        OperatorError::Move(
            MoveRefusal::TargetNotAble { .. } | MoveRefusal::AlreadyMoving | MoveRefusal::Aborted { .. },
        ) => StatusCode::CONFLICT,
    }
}
