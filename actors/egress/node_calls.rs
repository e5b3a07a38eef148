//! Requests to the egress services of other nodes.

use crate::wire::{EgressAnswer, EgressCall, NodeCall};
use starling_cluster::member::{Member, MemberId};
use starling_objects::NODE_CALL_TIMEOUT;
use starling_protocol::livekit as lk;
use starling_rooms::NodeContext;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{self, other_nodes};

/// Sends a request to another node; [`EgressAnswer::Nothing`] if it does not answer in time.
pub(crate) async fn call_node(shared: &NodeContext, member: &MemberId, call: EgressCall) -> EgressAnswer {
    try_call_node(shared, member, call).await.unwrap_or(EgressAnswer::Nothing)
}

/// Sends a request to another node, and fails if it does not answer in time.
pub(crate) async fn try_call_node(
    shared: &NodeContext,
    member: &MemberId,
    call: EgressCall,
) -> Result<EgressAnswer, Unavailable> {
    let answer = node_calls::call_node(&*shared.cluster, member, &NodeCall::Archive { call }, NODE_CALL_TIMEOUT).await;
    answer.ok_or_else(|| node_calls::silent(member))
}

/// Repeats a request until the node answers; [`EgressAnswer::Nothing`] once it is dead.
pub(crate) async fn call_living_node(
    shared: &NodeContext,
    member: &MemberId,
    call: EgressCall,
) -> Result<EgressAnswer, Unavailable> {
    let answer = node_calls::call_living_node(&*shared.cluster, member, &NodeCall::Archive { call }).await?;
    Ok(answer.unwrap_or(EgressAnswer::Nothing))
}

/// All recordings of another node; none once it is dead.
pub(crate) async fn list_recordings(
    shared: &NodeContext,
    member: &MemberId,
) -> Result<Vec<lk::EgressInfo>, Unavailable> {
    let mut found = Vec::<lk::EgressInfo>::new();
    let mut call = EgressCall::List;
    loop {
        let (page, has_more) = match call_living_node(shared, member, call).await? {
            EgressAnswer::Page(page) => (page, true),
            EgressAnswer::List(rest) => (rest, false),
            _ => return Ok(found),
        };

        let known = found.len();
        found.extend(page.iter().filter_map(|info| info.read::<lk::EgressInfo>().ok()));
        if !has_more || found.len() <= known {
            return Ok(found);
        }
        let Some(last) = found.last() else { return Ok(found) };

        call = EgressCall::ListAfter { id: last.egress_id.clone() };
    }
}

/// The latest status of a recording on the other nodes.
pub(crate) async fn latest_status(shared: &NodeContext, id: &str) -> Option<lk::EgressInfo> {
    let mut latest: Option<lk::EgressInfo> = None;
    for member in other_nodes(&*shared.cluster) {
        let status = EgressCall::Status { id: id.into() };
        let EgressAnswer::List(found) = call_node(shared, &member, status).await else { continue };
        let found = found.iter().filter_map(|egress| egress.read::<lk::EgressInfo>().ok());
        latest = latest.into_iter().chain(found).max_by_key(|egress| (egress.updated_at, egress.status));
    }
    latest
}

/// Whether a node has a version without the catalog of objects.
pub(crate) fn is_older(shared: &NodeContext, node: &MemberId) -> bool {
    shared.cluster.view().borrow().alive(node).is_some_and(Member::predates_catalog)
}
