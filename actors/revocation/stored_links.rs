//! Withdrawn meeting links in the object storage, so that they survive a restart of all nodes. The nodes merge their
//! revocations with the stored ones, so that the order of their writes does not matter.

use crate::state::Revocation;
use crate::{Revocations, now_s};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

/// Object with the revocations of links, as JSON.
const KEY: &str = "meetings/withdrawn.json";
/// Time that the start of a node waits for the storage. Then it is tried again later.
pub(crate) const START_WAIT: Duration = Duration::from_secs(3);
/// Time that a request to withdraw links waits for the storage: less than the command line waits for its answer.
pub(crate) const REQUEST_WAIT: Duration = Duration::from_secs(8);
/// Pause after a failed attempt.
const RETRY: Duration = Duration::from_secs(5);
/// Longest pause between two checks whether the node is closing.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Reads and writes the withdrawn links, or leaves that to [`keep_stored`] if it takes too long. Returns whether they are stored.
pub(crate) async fn store_in_time(node: &Arc<Revocations>, wait: Duration) -> bool {
    let attempt = tokio::spawn({
        let node = Arc::clone(node);
        async move { store(&node).await }
    });
    let is_stored = matches!(timeout(wait, attempt).await, Ok(Ok(true)));
    if !is_stored {
        node.new_links.notify_one();
    }
    is_stored
}

/// Stores the links that other nodes withdraw, and repeats failed attempts, for as long as this node runs.
pub(crate) async fn keep_stored(node: Arc<Revocations>) {
    while !node.is_stopped.load(Ordering::Acquire) {
        if timeout(CHECK_INTERVAL, node.new_links.notified()).await.is_ok() && !store(&node).await {
            node.new_links.notify_one();
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Merges the withdrawn links of this node with the stored ones; returns whether both are the same now.
async fn store(node: &Revocations) -> bool {
    let _writing = node.storing.lock().await;
    let merge = |stored: Option<&[u8]>| {
        let stored = stored.map(|bytes| serde_json::from_slice::<Vec<Revocation>>(bytes).unwrap_or_default());
        let stored = stored.unwrap_or_default();
        let mut state = node.state();
        state.merge(stored.clone(), now_s());
        let all = state.withdrawn_links();
        if all == stored { None } else { serde_json::to_vec(&all).ok().map(Into::into) }
    };
    node.storage.merge_object(KEY, merge).await
}
