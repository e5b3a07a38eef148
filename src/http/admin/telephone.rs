//! Registrations and calls of the whole cluster.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::authentication::Viewer;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use utoipa::ToSchema;

/// The telephone service.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TelephoneBody {
    /// The nodes with a SIP port.
    pub nodes: Vec<SipNodeBody>,
    /// Ids of such nodes that have not answered.
    pub missing: Vec<String>,
    pub registrations: Vec<RegistrationBody>,
    /// All running calls, and then the last 50 that have ended within an hour.
    pub calls: Vec<CallBody>,
}

/// A node with a SIP port.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SipNodeBody {
    pub node_id: String,
    pub address: String,
    /// Why the node has last refused an incoming call.
    pub last_refusal: Option<String>,
    /// Milliseconds since the epoch.
    pub last_refusal_ms: Option<i64>,
}

/// The registration of an account.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RegistrationBody {
    pub provider: String,
    pub node_id: String,
    /// Null while the account is registered.
    pub error: Option<String>,
}

/// A telephone call.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CallBody {
    pub id: String,
    pub node_id: String,
    /// `in` or `out`.
    pub direction: String,
    pub trunk: String,
    /// The last digits of the other party's number.
    pub number: String,
    /// Empty before a PIN.
    pub room: String,
    /// `dialing`, `ringing`, `pin`, `automation`, `active` or `hangup`.
    pub state: String,
    /// The codec, and whether SRTP is used.
    pub media: String,
    /// Milliseconds since the epoch.
    pub started_ms: i64,
    /// Why the call has ended, or cannot move to another node.
    pub reason: String,
    /// Why packets of the phone were dropped; empty if none were.
    pub warning: String,
}

/// SIP ports, registrations and telephone calls.
#[utoipa::path(get, path = "/telephone", tag = "look",
    responses((status = 200, body = TelephoneBody), (status = "default", description = COMMON)))]
pub(super) async fn telephone(_: Viewer, State(state): State<Arc<HttpState>>) -> Answer {
    let service = state.telephone().map_err(Refusal::from)?;
    let gateways = service.gateways().await;
    let calls = service.calls().await.map_err(Refusal::from)?.into_iter().map(|(node, call)| CallBody {
        id: call.id,
        node_id: node.node_id.to_string(),
        direction: if call.is_outgoing { "out" } else { "in" }.into(),
        trunk: call.trunk,
        number: call.number,
        room: call.room.into(),
        state: call.stage.name().into(),
        media: call.media,
        started_ms: call.started_ms,
        reason: call.reason,
        warning: call.warning,
    });

    let mut body = TelephoneBody {
        nodes: Vec::new(),
        missing: gateways.missing(),
        registrations: Vec::new(),
        calls: calls.collect(),
    };

    for (node, status) in gateways.answered {
        let node_id = node.node_id.to_string();
        let (last_refusal_ms, last_refusal) = status.last_refusal.unzip();
        let registrations = status.registrations.into_iter();
        body.registrations.extend(registrations.map(|it| RegistrationBody {
            provider: it.provider,
            node_id: node_id.clone(),
            error: it.error,
        }));
        body.nodes.push(SipNodeBody { node_id, address: status.address, last_refusal, last_refusal_ms });
    }

    answer(&body)
}
