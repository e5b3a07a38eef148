//! The callers who manage the links and the telephone of a meeting: hosts, applications and operators.

use super::{address_of, identify, verified_claims};
use crate::config::MeetingAccess;
use crate::http::admin::may_operate;
use crate::http::meetings::refusal::MeetingRefusal;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::http::request::Parts;
use starling_access::{Action, Caller, Object};
use starling_audit::{AuditAction, AuditEvent, actor_of, admin_actor};
use starling_protocol::token::Claims;
use starling_protocol::{Realm, RoomName};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Extractor for a caller who may invite people to some meeting.
#[derive(Debug)]
pub(crate) enum Inviter {
    /// The holder of an access token.
    Token(Box<Caller>),
    /// The operator with this name and address, by the token or login of the admin API.
    Operator(String, IpAddr),
}

impl FromRequestParts<Arc<HttpState>> for Inviter {
    type Rejection = MeetingRefusal;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, MeetingRefusal> {
        if state.meetings.config.access == MeetingAccess::Off {
            return Err(MeetingRefusal::Off);
        }

        let claims = verified_claims(state, &parts.headers, None)?;
        let Some(claims) = claims.filter(|claims| claims.admin.is_empty()) else {
            let ConnectInfo(remote) = parts.extensions.get::<ConnectInfo<SocketAddr>>().ok_or(Refusal::Permission)?;
            return Ok(Self::Operator(may_operate(state, *remote, &parts.headers)?, remote.ip()));
        };

        let caller = Caller { address: address_of(parts), ..identify(state, claims, Action::Invite).await? };
        caller.may(Action::Invite, Object::Any).map_err(Refusal::from)?;
        Ok(Self::Token(Box::new(caller)))
    }
}

impl Inviter {
    /// Asks the policy for the room that the body names.
    ///
    /// # Errors
    /// [`Refusal`] with the policy's reason.
    pub(crate) fn may(&self, action: Action, room: &RoomName) -> Result<(), Refusal> {
        match self {
            _ if room.is_empty() => Err(Refusal::NoRoom),
            Self::Token(caller) => Ok(caller.may(action, Object::Room(room))?),
            Self::Operator(..) => Ok(()),
        }
    }

    /// The caller's name in logs and in the audit trail.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Token(caller) => actor_of(&caller.claims),
            Self::Operator(name, _) => admin_actor(name),
        }
    }

    /// The claims of the caller's access token.
    pub(crate) fn claims(&self) -> Option<&Claims> {
        match self {
            Self::Token(caller) => Some(&caller.claims),
            Self::Operator(..) => None,
        }
    }

    /// The realm to which the caller is confined, and with it the caller's invitations.
    pub(crate) fn realm(&self) -> Option<Realm> {
        self.claims()?.meeting_realm
    }

    /// An event of the audit trail with the caller as its actor.
    pub(crate) fn event(&self, action: AuditAction) -> AuditEvent {
        match self {
            Self::Token(caller) => AuditEvent::by(caller, action),
            Self::Operator(_, address) => AuditEvent::new(self.name(), action).address(*address),
        }
    }

    /// Whether the caller is the host of one meeting.
    pub(crate) fn is_host(&self) -> bool {
        matches!(self, Self::Token(caller) if caller.claims.video.only_room)
    }
}
