//! Extractor for requests that change something: the user, the names in the path, and the body. Successful requests are
//! recorded in the journal and in the audit trail.

use super::authentication::{Administrator, Operator};
use super::body::DrainBody;
use crate::http::door::request_key;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, FromRequest, FromRequestParts, Path, RawPathParams, Request};
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;
use starling_audit::{AuditAction, AuditEvent, admin_actor};
use starling_node::DrainProgress;
use starling_protocol::id::NodeId;
use starling_runtime::journal::{EventFacts, EventKind};
use starling_runtime::service::Request as NodeRequest;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// A request that changes something. `target` has the names in the path.
#[derive(Debug)]
pub(super) struct ChangeRequest<Body, Names = String> {
    pub(super) state: Arc<HttpState>,
    pub(super) target: Names,
    pub(super) body: Body,
    /// The API key of its token; `None` for a login.
    pub(super) key: Option<String>,
    administrator: Administrator,
    /// The name in the path that is not a room's; empty without one.
    object: String,
    address: Option<IpAddr>,
}

impl<Body, Names> FromRequest<Arc<HttpState>> for ChangeRequest<Body, Names>
where
    Body: DeserializeOwned + Default,
    Names: DeserializeOwned + Send,
{
    type Rejection = Response;

    /// Checks the role first, so that a refusal reveals nothing else.
    async fn from_request(request: Request, state: &Arc<HttpState>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let Operator(administrator) = Operator::from_request_parts(&mut parts, state).await?;
        let Path(target) = Path::from_request_parts(&mut parts, state).await.map_err(IntoResponse::into_response)?;
        let names = RawPathParams::from_request_parts(&mut parts, state).await.map_err(IntoResponse::into_response)?;
        let object = names.iter().find(|(key, _)| *key != "room").map(|(_, name)| name.to_owned()).unwrap_or_default();
        let address = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|remote| remote.0.ip());
        let headers = parts.headers.clone();
        let bytes = Bytes::from_request(Request::from_parts(parts, body), state).await;
        let bytes = bytes.map_err(IntoResponse::into_response)?;
        let body = read_json(&headers, &bytes).map_err(|refusal| refusal.response())?;
        let key = request_key(state, &headers);

        Ok(Self { state: Arc::clone(state), target, body, key, administrator, object, address })
    }
}

impl<Body, Names> ChangeRequest<Body, Names> {
    /// Records that the request succeeded.
    pub(super) fn record(&self, action: &str, facts: EventFacts) {
        let who = &self.administrator.name;
        tracing::info!(who, action, room = facts.room.as_deref(), node = ?facts.to, "operator action completed");
        metrics::counter!("starling_admin_orders_total").increment(1);
        self.state.audit(self.audit_event(action, &facts));
        if let Ok(services) = self.state.services() {
            let facts = EventFacts { who: Some(who.clone()), action: Some(action.to_owned()), ..facts };
            services.rooms.journal().record(EventKind::Ordered, facts);
        }
    }

    /// An event of the audit trail with this request's administrator, object and address.
    pub(super) fn event(&self, action: AuditAction) -> AuditEvent {
        AuditEvent::new(admin_actor(&self.administrator.name), action).object(&self.object).address(self.address)
    }

    fn audit_event(&self, action: &str, facts: &EventFacts) -> AuditEvent {
        let event = match action {
            "close room" => self.event(AuditAction::MeetingEnded),
            "remove participant" => self.event(AuditAction::Removed),
            "delete meeting" => self.event(AuditAction::MeetingDeleted),
            "record" => self.event(AuditAction::RecordingStarted),
            "delete recording" => self.event(AuditAction::RecordingDeleted),
            _ => self.event(AuditAction::OperatorChange).detail(action),
        };

        // The record of an erasure must not bring the name back.
        if action.starts_with("erase") {
            return event.object("");
        }

        let event = event.room(facts.room.as_deref().unwrap_or_default());
        match &facts.to {
            Some(node) => event.object(node.to_string()),
            None => event,
        }
    }
}

impl<Body> ChangeRequest<Body> {
    /// Sends the request to the node in the path, and returns the progress of that node's drain.
    ///
    /// # Errors
    /// [`Refusal`] if the node is unknown or does not answer.
    pub(super) async fn call_node(
        &self,
        request: impl NodeRequest<Answer = DrainProgress>,
        action: &str,
    ) -> Result<DrainBody, Refusal> {
        let progress = self.state.services()?.operator.call(&self.target, request).await?;
        self.record(action, node_facts(&self.target));
        Ok(DrainBody::of(&progress))
    }
}

/// Journal facts about a node.
pub(super) fn node_facts(node: &str) -> EventFacts {
    EventFacts { to: NodeId::try_from(node.to_owned()).ok(), ..EventFacts::default() }
}
