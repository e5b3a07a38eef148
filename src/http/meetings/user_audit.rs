//! Extractor with which a handler records the acts of the logged-in user in the audit trail. It admits and refuses nobody.

use super::login::user;
use crate::http::clock;
use crate::http::state::HttpState;
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::http::request::Parts;
use starling_audit::{AuditAction, AuditEvent};
use starling_protocol::RoomName;
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// The user and the address of a request.
#[derive(Debug)]
pub(crate) struct UserAudit {
    state: Arc<HttpState>,
    account: String,
    address: Option<IpAddr>,
}

impl FromRequestParts<Arc<HttpState>> for UserAudit {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Infallible> {
        let account = user(state, &parts.headers, clock::now_s()).map(|user| user.as_owner()).unwrap_or_default();
        let address = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|remote| remote.0.ip());
        Ok(Self { state: Arc::clone(state), account, address })
    }
}

impl UserAudit {
    /// Records an act in a room. `object` is the id of a past meeting or a recording, or empty.
    pub(super) fn record(&self, action: AuditAction, room: &RoomName, object: &str) {
        self.record_with(action, room, object, "");
    }

    /// Like [`Self::record`], with a few fixed words.
    pub(super) fn record_with(&self, action: AuditAction, room: &RoomName, object: &str, detail: &str) {
        let event = AuditEvent::new(&self.account, action).room(room).object(object);
        self.state.audit(event.detail(detail).address(self.address));
    }
}
