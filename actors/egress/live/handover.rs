//! The new composing node's half of a handover. It composes at once, and keeps its segments and images until the previous node has
//! uploaded its own, because their numbers follow on.

use super::composing_node::FINISH_MAX;
use super::link::{FINISH_INTERVAL, call_other_node, transcoders};
use crate::cuts::Handover;
use crate::dependencies::Dependencies;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::clock;
use starling_streams::{CutsStatus, OutputState, StreamAnswer, StreamCall};
use std::sync::Arc;

/// `None` if the node with the id `from` is gone.
pub(super) fn handover(shared: &Dependencies, from: &str, id: &str) -> Option<Handover> {
    let node = transcoders(shared, id).into_iter().find(|node| node.node_id.to_string() == from)?;
    let cluster = Arc::clone(&shared.cluster);
    let id = id.to_owned();
    Some(Box::pin(async move {
        let status = last_status(&*cluster, &node, &id).await?;
        Some(with_loss(status, &node))
    }))
}

/// Ends the stream at that node, and waits for its uploads as long as the node answers.
async fn last_status(cluster: &dyn ClusterHandle, node: &MemberId, id: &str) -> Option<CutsStatus> {
    let call = |call| call_other_node(cluster, node, id, call);
    let mut answer = call(StreamCall::HandOver).await;
    if answer.is_none() {
        // The node may only be slow.
        answer = call(StreamCall::HandOver).await;
    }

    let Some(StreamAnswer::Finishing(mut status)) = answer else { return None };
    let deadline = clock::now() + FINISH_MAX;
    while !status.is_finished && clock::now() < deadline {
        tokio::time::sleep(FINISH_INTERVAL).await;
        match call(StreamCall::HandOver).await {
            Some(StreamAnswer::Finishing(newer)) => status = newer,
            None if cluster.view().borrow().alive(node).is_some() => {}
            _ => break,
        }
    }

    Some(*status)
}

/// Notes it if the node has not uploaded everything.
fn with_loss(mut status: CutsStatus, node: &MemberId) -> CutsStatus {
    let node = &node.node_id;
    let has_uploads = status.segments.is_some() || !status.images.is_empty();
    if let Some(failed) = status.segments.iter().chain(&status.images).find(|it| it.state == OutputState::Failed) {
        status.loss = format!("segments or images of node {node} are missing: {}", failed.error);
    } else if has_uploads && !status.is_finished {
        status.loss =
            format!("the last segments or images of node {node} are missing: its uploads have not succeeded in time");
    }
    status
}
