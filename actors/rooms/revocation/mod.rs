//! Tokens that rooms refuse because their participant was removed or the room was closed, and withdrawn meeting links.
//!
//! A client that is disconnected at that moment retries with its old token, through any node. Every node therefore
//! stores all revocations and refuses such a client before it looks for the room; otherwise the join would create the
//! room again. Revocations are not part of the room document because they have to outlive the room. `stored_links` keeps withdrawn
//! links over a restart of all nodes.

pub(crate) mod state;
pub(crate) mod stored_links;

pub use state::{Revocation, TooManyLinks};

use crate::node_context::NodeContext;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, Topic, Unreadable};
use starling_runtime::clock;
use starling_runtime::encoding::{decode, encode};
use state::Batch;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum wait for acknowledgements before a participant is removed or a room is closed.
pub(crate) const REVOCATION_WAIT: Duration = Duration::from_millis(250);
/// Time for a node to acknowledge revocations. After it, they are sent again.
pub(crate) const REVOCATION_ACK_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two attempts to send unacknowledged revocations.
pub(crate) const REVOCATION_RETRY: Duration = Duration::from_secs(1);

/// Topic of messages with a [`Call`].
pub(crate) const REVOCATION: Topic = Topic(0x0600);

/// Message to another node: one byte of version, then MessagePack with field names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Call {
    /// Adds revocations. The answer is a `bool`.
    Revoke { revocations: Vec<Revocation> },
}

/// Revokes tokens on every node. Returns when all nodes have acknowledged, or after [`REVOCATION_WAIT`]. Nodes without
/// an acknowledgement are sent the revocations again later.
pub(crate) async fn revoke(context: &Arc<NodeContext>, revocations: Vec<Revocation>) {
    let withdraws_links = revocations.iter().any(Revocation::withdraws_links);
    let batches = {
        let mut state = context.revocations.state();
        state.revoke(revocations, now_s());
        state.due(&others(context))
    };
    // A separate task, so that sending continues when the caller stops waiting.
    let sent = tokio::spawn(send(Arc::clone(context), batches));
    if withdraws_links {
        context.revocations.new_links.notify_one();
    }
    let _ = timeout(REVOCATION_WAIT, sent).await;
}

/// Withdraws one meeting link of a room, or all of them, on every node.
///
/// # Errors
/// [`TooManyLinks`] if the room or the cluster has too many withdrawn links.
pub(crate) async fn withdraw(context: &Arc<NodeContext>, revocation: Revocation) -> Result<(), TooManyLinks> {
    context.revocations.state().check_limits(&revocation, now_s())?;
    revoke(context, vec![revocation]).await;
    Ok(())
}

/// Sends unacknowledged revocations to other nodes for as long as this node runs.
pub(crate) async fn resend_unacknowledged(context: Arc<NodeContext>) {
    let mut view = context.cluster.view();
    while !context.closing.load(Ordering::Acquire) {
        let batches = context.revocations.state().due(&others(&context));
        send(Arc::clone(&context), batches).await;
        if let Ok(Err(_)) = timeout(REVOCATION_RETRY, view.changed()).await {
            return;
        }
    }
}

/// Handles a [`Call`] of another node.
pub(crate) fn serve(context: &NodeContext, body: &[u8]) -> Result<Bytes, Unreadable> {
    let answer = decode::<Call>(body).and_then(|Call::Revoke { revocations }| {
        let withdraws_links = revocations.iter().any(Revocation::withdraws_links);
        context.revocations.state().merge(revocations, now_s());
        if withdraws_links {
            context.revocations.new_links.notify_one();
        }
        encode(&true)
    });
    answer.map_err(|error| Unreadable { why: error.to_string() })
}

async fn send(context: Arc<NodeContext>, batches: Vec<Batch>) {
    let sent = batches.into_iter().map(async |batch| {
        if !is_acknowledged(&context, &batch).await {
            context.revocations.state().not_acknowledged(&batch);
        }
    });
    futures_util::future::join_all(sent).await;
}

async fn is_acknowledged(context: &NodeContext, (to, revocations): &Batch) -> bool {
    let Ok(body) = encode(&Call::Revoke { revocations: revocations.clone() }) else { return true };
    match context.cluster.call(to, REVOCATION, body, REVOCATION_ACK_TIMEOUT).await {
        // Older nodes do not support this topic. A retry would not help.
        Ok(_) | Err(CallError::Unreadable { .. }) => true,
        Err(error) => {
            tracing::debug!(%to, %error, "revoked tokens not acknowledged");
            false
        }
    }
}

fn others(context: &NodeContext) -> BTreeSet<MemberId> {
    let view = context.cluster.view();
    let view = view.borrow();
    view.living().map(|member| member.id.clone()).filter(|member| *member != context.me).collect()
}

fn now_s() -> i64 {
    clock::calendar().unix_ms / 1_000
}
