//! Requests to the egress services of other nodes.

use crate::dependencies::Dependencies;
use crate::nodes::wire::{GetStatus, ListAfter, ListFirst, Page};
use starling_cluster::member::MemberId;
use starling_objects::NODE_CALL_TIMEOUT;
use starling_protocol::livekit as lk;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{self, call_living_node, other_nodes};
use starling_runtime::service::{CallError, Confirmation, Request};

/// Sends a request to another node, with the usual time limit.
pub(crate) async fn call_node<R: Request>(
    shared: &Dependencies,
    node: &MemberId,
    request: R,
) -> Result<R::Answer, CallError> {
    node_calls::call_node(&*shared.cluster, node, &request, NODE_CALL_TIMEOUT).await
}

/// Whether another node answers with yes.
pub(crate) async fn confirms(
    shared: &Dependencies,
    node: &MemberId,
    request: impl Request<Answer = Confirmation>,
) -> bool {
    call_node(shared, node, request).await == Ok(Confirmation::Yes)
}

/// All recordings of another node; none once it is dead.
pub(crate) async fn list_recordings(
    shared: &Dependencies,
    node: &MemberId,
) -> Result<Vec<lk::EgressInfo>, Unavailable> {
    let mut found = Vec::<lk::EgressInfo>::new();
    let mut answer = call_living_node(&*shared.cluster, node, &ListFirst).await?;
    while let Some(page) = answer {
        let (Page::Last(recordings) | Page::Partial(recordings)) = &page;
        let known = found.len();
        found.extend(recordings.iter().filter_map(|info| info.read::<lk::EgressInfo>().ok()));

        let (Page::Partial(_), Some(last)) = (page, found[known..].last()) else { break };
        answer = call_living_node(&*shared.cluster, node, &ListAfter { id: last.egress_id.clone() }).await?;
    }

    Ok(found)
}

/// The latest status of a recording on the other nodes.
pub(crate) async fn latest_status(shared: &Dependencies, id: &str) -> Option<lk::EgressInfo> {
    let mut latest: Option<lk::EgressInfo> = None;
    for member in other_nodes(&*shared.cluster) {
        let Ok(Some(found)) = call_node(shared, &member, GetStatus { id: id.into() }).await else { continue };
        let found = found.iter().filter_map(|egress| egress.read::<lk::EgressInfo>().ok());
        latest = latest.into_iter().chain(found).max_by_key(|egress| (egress.updated_at, egress.status));
    }
    latest
}
