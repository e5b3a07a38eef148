//! Errors of the server API, as Twirp clients expect them.

use crate::http::response::json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use starling_access::Denial;
use starling_egress::EgressError;
use starling_node::{CallRefusal, TransferError, Unavailable};
use starling_room_logic::JoinError;
use starling_webhooks::WebhookError;

/// Twirp's error codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    Aborted,
    AlreadyExists,
    BadRoute,
    Canceled,
    DeadlineExceeded,
    FailedPrecondition,
    Internal,
    InvalidArgument,
    Malformed,
    NotFound,
    PermissionDenied,
    ResourceExhausted,
    Unauthenticated,
    Unavailable,
    Unimplemented,
}

impl Code {
    /// Name and HTTP status.
    fn describe(self) -> (&'static str, StatusCode) {
        match self {
            Self::Aborted => ("aborted", StatusCode::CONFLICT),
            Self::AlreadyExists => ("already_exists", StatusCode::CONFLICT),
            Self::BadRoute => ("bad_route", StatusCode::NOT_FOUND),
            Self::Canceled => ("canceled", StatusCode::REQUEST_TIMEOUT),
            Self::DeadlineExceeded => ("deadline_exceeded", StatusCode::REQUEST_TIMEOUT),
            Self::PermissionDenied => ("permission_denied", StatusCode::FORBIDDEN),
            Self::Internal => ("internal", StatusCode::INTERNAL_SERVER_ERROR),
            Self::FailedPrecondition => ("failed_precondition", StatusCode::PRECONDITION_FAILED),
            Self::InvalidArgument => ("invalid_argument", StatusCode::BAD_REQUEST),
            Self::Malformed => ("malformed", StatusCode::BAD_REQUEST),
            Self::NotFound => ("not_found", StatusCode::NOT_FOUND),
            Self::ResourceExhausted => ("resource_exhausted", StatusCode::TOO_MANY_REQUESTS),
            Self::Unauthenticated => ("unauthenticated", StatusCode::UNAUTHORIZED),
            Self::Unavailable => ("unavailable", StatusCode::SERVICE_UNAVAILABLE),
            Self::Unimplemented => ("unimplemented", StatusCode::NOT_IMPLEMENTED),
        }
    }
}

/// Error of a call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct TwirpError {
    code: Code,
    message: String,
    meta: Vec<(&'static str, String)>,
}

impl TwirpError {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), meta: Vec::new() }
    }

    pub(super) fn with_meta(self, meta: Vec<(&'static str, String)>) -> Self {
        Self { meta, ..self }
    }

    /// There is no method with this path.
    pub(crate) fn no_handler(path: &str) -> Self {
        Self::new(Code::BadRoute, format!("no handler for path {path:?}"))
    }
}

impl IntoResponse for TwirpError {
    fn into_response(self) -> Response {
        let (code, status) = self.code.describe();
        let mut body = json!({ "code": code, "msg": self.message });
        for (name, value) in self.meta {
            body["meta"][name] = value.into();
        }
        json(status, &body)
    }
}

impl From<Denial> for TwirpError {
    fn from(denial: Denial) -> Self {
        let text = match denial {
            Denial::Grant(grant) => format!("permissions denied: the token needs the grant {grant}"),
            Denial::OtherRecording => "permissions denied: the recording is not of the token's meeting".into(),
            denial => denial.to_string(),
        };
        Self::new(Code::Unauthenticated, text)
    }
}

impl From<EgressError> for TwirpError {
    fn from(error: EgressError) -> Self {
        let code = match error {
            EgressError::Plan(_) | EgressError::Address { .. } => Code::InvalidArgument,
            EgressError::Refused(refusal) => return refusal.into(),
            EgressError::TooMany => Code::ResourceExhausted,
            EgressError::Unavailable(_) => Code::Unavailable,
            EgressError::NoRoom | EgressError::Unknown => Code::NotFound,
            EgressError::Encrypted(_) | EgressError::Over { .. } | EgressError::Running(_) => Code::FailedPrecondition,
        };
        Self::new(code, error.to_string())
    }
}

impl From<Unavailable> for TwirpError {
    fn from(error: Unavailable) -> Self {
        Self::new(Code::Unavailable, error.to_string())
    }
}

impl From<CallRefusal> for TwirpError {
    fn from(refusal: CallRefusal) -> Self {
        let code = match refusal {
            CallRefusal::Full | CallRefusal::TooMany => Code::ResourceExhausted,
            CallRefusal::IdentityTaken | CallRefusal::OtherRealm => Code::AlreadyExists,
            CallRefusal::TokenRevoked
            | CallRefusal::UnmuteDisabled
            | CallRefusal::Forwarded
            | CallRefusal::NoSdk
            | CallRefusal::StreamChanged => Code::FailedPrecondition,
            CallRefusal::NoRoom | CallRefusal::NoParticipant | CallRefusal::NoTrack | CallRefusal::NoDispatch => {
                Code::NotFound
            }
            CallRefusal::AttributesTooLarge { .. } => Code::InvalidArgument,
            CallRefusal::Unreadable => Code::Internal,
        };
        Self::new(code, refusal.to_string())
    }
}

impl From<TransferError> for TwirpError {
    fn from(error: TransferError) -> Self {
        match error {
            TransferError::NoParticipant => Self::new(Code::NotFound, error.to_string()),
            TransferError::Destination(error) => error.into(),
            TransferError::Refused(refusal) => refusal.into(),
            TransferError::Unavailable(error) => error.into(),
        }
    }
}

impl From<WebhookError> for TwirpError {
    fn from(error: WebhookError) -> Self {
        Self::new(Code::InvalidArgument, error.to_string())
    }
}

impl From<JoinError> for TwirpError {
    /// A room could not be created.
    fn from(error: JoinError) -> Self {
        let code = match error {
            JoinError::RoomNameEmpty
            | JoinError::RoomNameTooLong { .. }
            | JoinError::RoomNameReserved
            | JoinError::UnknownPreset { .. }
            | JoinError::ParticipantFieldTooLong { .. } => Code::InvalidArgument,
            JoinError::NodeFull { .. } | JoinError::NoCapacity { .. } => Code::ResourceExhausted,
            JoinError::OtherRealm => Code::AlreadyExists,
            _ => Code::Unavailable,
        };
        Self::new(code, error.to_string())
    }
}
