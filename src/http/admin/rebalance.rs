//! The balance of the nodes' loads: its preview, and an operator's rebalance.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::authentication::Monitor;
use super::body::Empty;
use super::change_request::ChangeRequest;
use crate::http::state::HttpState;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use starling_placement::{BalanceMove, BalanceReport, NodeShare};
use starling_runtime::journal::EventFacts;
use std::sync::Arc;
use utoipa::ToSchema;

/// Loads of the nodes, and the moves that even them out.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RebalanceBody {
    /// `even` or `uneven`, before the moves.
    pub state: String,
    /// Difference between two nodes of a region above which the loads are uneven, percent of capacity.
    pub limit_percent: u8,
    /// Reason why no rooms had moved automatically; `null` if the loads were even.
    #[schema(required)]
    pub waits: Option<String>,
    /// Nodes that accept rooms.
    pub nodes: Vec<NodeShareBody>,
    pub moves: Vec<BalanceMoveBody>,
}

/// Load of a node, percent of its capacity by the scarcer of CPU and egress.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeShareBody {
    pub node_id: String,
    /// Measured before the moves.
    pub percent: u32,
    /// Expected after them.
    pub percent_after: u32,
}

/// A move for balance.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BalanceMoveBody {
    /// Room name; empty for monitors.
    pub room: String,
    pub participants: u32,
    pub from: String,
    pub to: String,
    /// Whether a client has to resume.
    pub is_noticed: bool,
    /// Reason why the move has failed; always `null` in a preview.
    #[schema(required)]
    pub error: Option<String>,
}

impl RebalanceBody {
    fn of(report: BalanceReport, has_names: bool) -> Self {
        let node = |NodeShare { node, percent, percent_after }| NodeShareBody {
            node_id: node.node_id.to_string(),
            percent,
            percent_after,
        };
        let planned = |BalanceMove { room, participants, from, to, is_noticed, error }| BalanceMoveBody {
            room: if has_names { room.to_string() } else { String::new() },
            participants,
            from: from.node_id.to_string(),
            to: to.node_id.to_string(),
            is_noticed,
            error: error.map(|error| error.to_string()),
        };

        Self {
            state: if report.waits.is_some() { "uneven" } else { "even" }.into(),
            limit_percent: report.limit_percent,
            waits: report.waits.map(|why| why.to_string()),
            nodes: report.nodes.into_iter().map(node).collect(),
            moves: report.moves.into_iter().map(planned).collect(),
        }
    }
}

/// Moves that a rebalance would perform now, and the reason why they do not happen automatically. For monitors, the names of the rooms
/// are empty.
#[utoipa::path(get, path = "/rebalance", tag = "look",
    responses((status = 200, body = RebalanceBody), (status = "default", description = COMMON)))]
pub(super) async fn preview_rebalance(monitor: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    let report = state.rooms()?.rebalance(true).await?;
    answer(RebalanceBody::of(report, monitor.sees_content()))
}

/// Evens out the loads now, even with rooms that have moved recently. Answers when the moves have ended, within 30 s. Each move that
/// has failed has an `error`.
#[utoipa::path(post, path = "/rebalance", tag = "act", request_body = Empty,
    responses((status = 200, body = RebalanceBody), (status = "default", description = COMMON)))]
pub(super) async fn rebalance(change: ChangeRequest<Empty, ()>) -> Answer {
    let report = change.state.rooms()?.rebalance(false).await?;
    change.record("rebalance", EventFacts::default());
    answer(RebalanceBody::of(report, true))
}
