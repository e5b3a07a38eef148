//! Tokens that rooms refuse because their participant was removed or the room was closed, and withdrawn meeting links.
//!
//! A client that is disconnected at that moment retries with its old token, through any node. Every node therefore
//! stores all revocations and refuses such a client before it looks for the room; otherwise the join would create the
//! room again. Revocations are not part of the room document because they have to outlive the room. `stored_links` keeps withdrawn
//! links over a restart of all nodes.

mod state;
mod stored_links;

pub use state::{Revocation, TooManyLinks};

use crate::state::RevocationState;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, ClusterHandle, Topic, Unreadable};
use starling_protocol::token::Claims;
use starling_runtime::clock;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::node_calls::other_nodes;
use starling_storage::Storage;
use state::Batch;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

/// Maximum wait for acknowledgements before a participant is removed or a room is closed.
pub(crate) const REVOCATION_WAIT: Duration = Duration::from_millis(250);
/// Time for a node to acknowledge revocations. After it, they are sent again.
pub(crate) const REVOCATION_ACK_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two attempts to send unacknowledged revocations.
pub(crate) const REVOCATION_RETRY: Duration = Duration::from_secs(1);

/// Topic of messages with a [`Call`].
pub const REVOCATION: Topic = Topic(0x0600);

/// Message to another node: one byte of version, then MessagePack with field names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Call {
    /// Adds revocations. The answer is a `bool`.
    Revoke { revocations: Vec<Revocation> },
}

/// Revocations that this node has stored.
#[derive(Debug)]
pub struct Revocations {
    cluster: Arc<dyn ClusterHandle>,
    storage: Arc<Storage>,
    is_stopped: AtomicBool,
    state: Mutex<RevocationState>,
    /// Notified when another node has withdrawn links.
    new_links: Notify,
    /// Held while withdrawn links are written: folders have no conditional writes.
    storing: tokio::sync::Mutex<()>,
}

impl Revocations {
    /// Reads the withdrawn links from the storage, and starts the tasks that keep other nodes and the storage up to date.
    pub async fn start(cluster: Arc<dyn ClusterHandle>, storage: Arc<Storage>) -> Arc<Self> {
        let (is_stopped, state, new_links, storing) = Default::default();
        let this = Arc::new(Self { cluster, storage, is_stopped, state, new_links, storing });
        stored_links::store_in_time(&this, stored_links::START_WAIT).await;
        tokio::spawn(stored_links::keep_stored(Arc::clone(&this)));
        tokio::spawn(resend_unacknowledged(Arc::clone(&this)));
        this
    }

    /// Ends the tasks.
    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Release);
    }

    /// Waits until the withdrawn links are stored; returns false if the storage fails. The node then keeps trying.
    pub async fn store_links(self: &Arc<Self>) -> bool {
        stored_links::store_in_time(self, stored_links::REQUEST_WAIT).await
    }

    /// Whether rooms refuse this token.
    pub fn refuses(&self, claims: &Claims) -> bool {
        self.state().refuses(claims)
    }

    /// Whether this meeting link was withdrawn.
    pub fn withdraws(&self, room: &str, link: &str, created_at: i64) -> bool {
        self.state().withdraws(room, link, created_at)
    }

    /// Unix time up to which the links of a room are withdrawn; 0 = none.
    pub fn links_until(&self, room: &str) -> i64 {
        self.state().links_until(room)
    }

    /// A poisoned lock is safe to use: the state is consistent after each statement that could panic.
    fn state(&self) -> MutexGuard<'_, RevocationState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Revokes tokens on every node. Returns when all nodes have acknowledged, or after [`REVOCATION_WAIT`]. Nodes without
    /// an acknowledgement are sent the revocations again later.
    pub async fn revoke(self: &Arc<Self>, revocations: Vec<Revocation>) {
        let withdraws_links = revocations.iter().any(Revocation::withdraws_links);
        let batches = {
            let mut state = self.state();
            state.revoke(revocations, now_s());
            state.due(&others(self))
        };
        // A separate task, so that sending continues when the caller stops waiting.
        let sent = tokio::spawn(send(Arc::clone(self), batches));
        if withdraws_links {
            self.new_links.notify_one();
        }
        let _ = timeout(REVOCATION_WAIT, sent).await;
    }

    /// Withdraws one meeting link of a room, or all of them, on every node.
    ///
    /// # Errors
    /// [`TooManyLinks`] if the room or the cluster has too many withdrawn links.
    pub async fn withdraw(self: &Arc<Self>, revocation: Revocation) -> Result<(), TooManyLinks> {
        self.state().check_limits(&revocation, now_s())?;
        self.revoke(vec![revocation]).await;
        Ok(())
    }

    /// Handles a [`Call`] of another node.
    pub fn serve(&self, body: &[u8]) -> Result<Bytes, Unreadable> {
        let answer = decode::<Call>(body).and_then(|Call::Revoke { revocations }| {
            let withdraws_links = revocations.iter().any(Revocation::withdraws_links);
            self.state().merge(revocations, now_s());
            if withdraws_links {
                self.new_links.notify_one();
            }
            encode(&true)
        });
        answer.map_err(|error| Unreadable { why: error.to_string() })
    }
}

/// Sends unacknowledged revocations to other nodes for as long as this node runs.
pub(crate) async fn resend_unacknowledged(node: Arc<Revocations>) {
    let mut view = node.cluster.view();
    while !node.is_stopped.load(Ordering::Acquire) {
        let batches = node.state().due(&others(&node));
        send(Arc::clone(&node), batches).await;
        if let Ok(Err(_)) = timeout(REVOCATION_RETRY, view.changed()).await {
            return;
        }
    }
}

async fn send(node: Arc<Revocations>, batches: Vec<Batch>) {
    let sent = batches.into_iter().map(async |batch| {
        if !is_acknowledged(&node, &batch).await {
            node.state().not_acknowledged(&batch);
        }
    });
    futures_util::future::join_all(sent).await;
}

async fn is_acknowledged(node: &Revocations, (to, revocations): &Batch) -> bool {
    let Ok(body) = encode(&Call::Revoke { revocations: revocations.clone() }) else { return true };
    match node.cluster.call(to, REVOCATION, body, REVOCATION_ACK_TIMEOUT).await {
        // Older nodes do not support this topic. A retry would not help.
        Ok(_) | Err(CallError::Unreadable { .. }) => true,
        Err(error) => {
            tracing::debug!(%to, %error, "revoked tokens not acknowledged");
            false
        }
    }
}

fn others(revocations: &Revocations) -> BTreeSet<MemberId> {
    other_nodes(&*revocations.cluster).into_iter().collect()
}

fn now_s() -> i64 {
    clock::calendar().unix_ms / 1_000
}
