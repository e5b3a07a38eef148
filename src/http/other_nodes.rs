//! `GET /meet/nodes`: the other nodes, at which the meeting page continues when its own node dies.

use super::door::{Permitted, ReadLobby};
use super::refusal::Refusal;
use super::response::{json, open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::get;
use serde::Serialize;
use serde_json::json;
use starling_cluster::member::MemberState;
use std::sync::Arc;

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct OtherNodeList {
    /// URLs of the other nodes.
    nodes: Vec<String>,
}

/// The route, also for pages that continue here and have another origin.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new().route("/meet/nodes", get(list).options(preflight)).layer(from_fn(open_to_pages))
}

/// URLs of the other nodes.
/// `{"nodes": ["https://n2.example.org"]}`, for a token that may join a room.
async fn list(State(state): State<Arc<HttpState>>, _: Permitted<ReadLobby>) -> Result<Response, Refusal> {
    other_nodes(&state)
}

/// The list, for a request whose permission has been checked.
pub(super) fn other_nodes(state: &HttpState) -> Result<Response, Refusal> {
    let view = state.services()?.view.borrow().clone();
    let others = view.members.values().filter(|member| member.id != view.me && member.state == MemberState::Serving);
    let urls = others.filter_map(|member| member.metadata.as_ref().map(|metadata| metadata.http.clone()));
    Ok(json(StatusCode::OK, &json!(OtherNodeList { nodes: urls.filter(|url| !url.is_empty()).collect() })))
}
