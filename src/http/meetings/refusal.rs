//! Refused requests of the meeting page, with a code for which the page has a text in each language.

use crate::http::refusal::Refusal;
use crate::http::response::json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::json;
use starling_access::EntryRefusal;
use starling_protocol::token::TokenError;
use starling_stored_meetings::TooManyMeetings;

/// Reason why a request of the meeting page is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MeetingRefusal {
    #[error("meetings.access is off: joining needs an access token")]
    Off,
    #[error("this link is not valid: it is incomplete, changed, or for another meeting")]
    LinkInvalid,
    #[error("this link has expired")]
    LinkExpired,
    #[error("this link was withdrawn")]
    LinkWithdrawn,
    #[error("joining needs a link, or the login of one of the meeting's hosts")]
    LinkRequired,
    #[error("joining needs a login")]
    LoginRequired,
    #[error("this is a breakout room: join its main room instead")]
    BreakoutRoom,
    #[error("this meeting belongs to an application: join it from there")]
    ApplicationRoom,
    #[error("this room belongs to somebody else: joining needs a link or a token from there")]
    OtherRealm,
    #[error("only the owner of this meeting may delete it or change its co-owners")]
    OwnerOnly,
    #[error("this meeting is still running: end it first")]
    Running,
    #[error("a recording is still running or being processed: try again when it is ready")]
    RecordingUnfinished,
    #[error("jwt: {0}")]
    Jwt(TokenError),
    #[error(transparent)]
    TooMany(#[from] TooManyMeetings),
    #[error(transparent)]
    Other(#[from] Refusal),
}

/// The reasons for which the meeting page has texts of its own.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) enum RefusalCode {
    Off,
    LinkExpired,
    LinkInvalid,
    LinkWithdrawn,
    LinkRequired,
    LoginRequired,
    TooManyMeetings,
    MeetingRunning,
    RecordingUnfinished,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct RefusalBody {
    code: Option<RefusalCode>,
    msg: String,
}

impl MeetingRefusal {
    /// Code for the meeting page, if it has a text of its own for the reason.
    pub(super) fn code(&self) -> Option<RefusalCode> {
        match self {
            Self::Off => Some(RefusalCode::Off),
            Self::Jwt(TokenError::Expired) => Some(RefusalCode::LinkExpired),
            Self::LinkInvalid | Self::Jwt(_) => Some(RefusalCode::LinkInvalid),
            Self::LinkExpired => Some(RefusalCode::LinkExpired),
            Self::LinkWithdrawn => Some(RefusalCode::LinkWithdrawn),
            Self::LinkRequired | Self::ApplicationRoom | Self::OtherRealm => Some(RefusalCode::LinkRequired),
            Self::LoginRequired => Some(RefusalCode::LoginRequired),
            Self::TooMany(_) => Some(RefusalCode::TooManyMeetings),
            Self::Running => Some(RefusalCode::MeetingRunning),
            Self::RecordingUnfinished => Some(RefusalCode::RecordingUnfinished),
            Self::BreakoutRoom | Self::OwnerOnly | Self::Other(_) => None,
        }
    }
}

impl From<EntryRefusal> for MeetingRefusal {
    fn from(refusal: EntryRefusal) -> Self {
        match refusal {
            EntryRefusal::Off => Self::Off,
            EntryRefusal::ApplicationRoom => Self::ApplicationRoom,
            EntryRefusal::OtherRealm => Self::OtherRealm,
            EntryRefusal::BreakoutRoom => Self::BreakoutRoom,
            EntryRefusal::LoginRequired => Self::LoginRequired,
            EntryRefusal::LinkRequired => Self::LinkRequired,
            EntryRefusal::LinkRefused => Self::LinkInvalid,
        }
    }
}

impl IntoResponse for MeetingRefusal {
    fn into_response(self) -> Response {
        let status = match &self {
            Self::Off => StatusCode::NOT_FOUND,
            Self::LinkInvalid | Self::BreakoutRoom | Self::ApplicationRoom | Self::Jwt(_) => StatusCode::FORBIDDEN,
            Self::OwnerOnly | Self::OtherRealm => StatusCode::FORBIDDEN,
            Self::LinkExpired | Self::LinkWithdrawn => StatusCode::GONE,
            Self::LinkRequired | Self::LoginRequired => StatusCode::UNAUTHORIZED,
            Self::TooMany(_) | Self::Running | Self::RecordingUnfinished => StatusCode::CONFLICT,
            Self::Other(refusal) => return refusal.response(),
        };
        json(status, &json!(RefusalBody { code: self.code(), msg: self.to_string() }))
    }
}
