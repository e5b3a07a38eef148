//! Keeps the table of ingresses the same on all nodes and in the object storage, so that it survives the loss of any node and a restart
//! of all.

use crate::digest::{Digest, Transfer};
use crate::table::{Entry, Table, Version, version_after};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, IncomingMessage, MessageHandler, Topic};
use starling_rooms::NodeContext;
use starling_runtime::node_calls::{count_dropped, other_nodes};
use starling_runtime::{clock, encoding};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

/// Topic of calls with a [`Call`].
const INGRESS: Topic = Topic(0x0800);
/// Object with all entries, as JSON.
const KEY: &str = "ingress/ingresses.json";
/// Entries in one message: at most 0.6 MB.
const BATCH_MAX: usize = 100;
const WAITING_CALLS_MAX: usize = 1_024;
const CALL_TIMEOUT: Duration = Duration::from_secs(1);
const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// A request to another node. The answer is a `bool`, except for [`Call::Compare`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    /// Merge these entries, given as JSON. `is_last`: the receiver now has all that the sender knows.
    Merge { entries: String, is_last: bool },
    /// End a WHIP or WHEP session, if the receiver has it.
    Stop { resource: String },
    /// Compare the tables. The answer is that of [`Transfer::request`].
    Compare { digest: Digest },
    /// Check whether the receiver has a WHIP or WHEP session.
    Has { resource: String },
}

/// Calls of other nodes that wait for the ingress service.
#[derive(Debug)]
pub struct IngressCalls(pub(crate) mpsc::Receiver<IncomingMessage>);

#[derive(Debug)]
struct Diverter {
    calls: mpsc::Sender<IncomingMessage>,
    rest: Arc<dyn MessageHandler>,
}

impl MessageHandler for Diverter {
    fn handle_message(&self, inbound: IncomingMessage) {
        if inbound.topic != INGRESS {
            self.rest.handle_message(inbound);
        } else if self.calls.try_send(inbound).is_err() {
            count_dropped("overload");
        }
    }

    fn link_lost(&self, member: &MemberId) {
        self.rest.link_lost(member);
    }
}

/// Takes the calls about ingresses out of the messages of other nodes.
#[must_use]
pub fn divert_calls(rest: Arc<dyn MessageHandler>) -> (Arc<dyn MessageHandler>, IngressCalls) {
    let (calls, receiver) = mpsc::channel(WAITING_CALLS_MAX);
    (Arc::new(Diverter { calls, rest }), IngressCalls(receiver))
}

#[derive(Debug)]
pub(crate) struct Registry {
    node: Arc<NodeContext>,
    table: Mutex<Table>,
    /// The nodes that have acknowledged everything.
    synced: Mutex<BTreeSet<MemberId>>,
    transfer: Mutex<Transfer>,
    /// Changes with the table.
    pub(crate) changes: watch::Sender<()>,
    is_stored: AtomicBool,
    /// Whether the storage has been read, and whether another node has sent its table.
    was_read: AtomicBool,
    was_sent: AtomicBool,
    /// Folders have no conditional writes.
    storing: tokio::sync::Mutex<()>,
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn next_version(before: Version) -> Version {
    version_after(before, clock::calendar().unix_ms, rand::random())
}

impl Registry {
    pub(crate) fn new(node: Arc<NodeContext>) -> Self {
        let (table, synced, transfer, changes, is_stored, was_read, was_sent, storing) = Default::default();
        Self { node, table, synced, transfer, changes, is_stored, was_read, was_sent, storing }
    }

    pub(crate) fn table(&self) -> MutexGuard<'_, Table> {
        lock(&self.table)
    }

    /// Whether this node knows the ingresses, so that one which it lacks does not exist.
    pub(crate) fn is_complete(&self) -> bool {
        let others = other_nodes(&*self.node.cluster);
        let has_asked_all = || others.iter().all(|other| lock(&self.synced).contains(other));
        self.was_sent.load(Ordering::Relaxed) || self.was_read.load(Ordering::Relaxed) && has_asked_all()
    }

    fn merge(&self, entries: Vec<Entry>) {
        if self.table().merge(entries, clock::calendar().unix_ms) {
            self.is_stored.store(false, Ordering::Relaxed);
        }
        self.changes.send_replace(());
    }

    /// Answers [`Call::Compare`].
    pub(crate) fn compare(&self, from: &MemberId, digest: &[u64]) -> Option<Vec<u8>> {
        let own = self.table().digest(clock::calendar().unix_ms);
        lock(&self.transfer).request(from, digest, &own, clock::now())
    }

    /// Carries out [`Call::Merge`].
    pub(crate) fn receive(&self, from: &MemberId, entries: Vec<Entry>, is_last: bool) {
        self.merge(entries);
        self.was_sent.fetch_or(is_last, Ordering::Relaxed);
        lock(&self.transfer).received(from, is_last, clock::now());
    }

    /// Applies a change here and on the other nodes. Those that do not answer get it with the next sync.
    pub(crate) async fn publish(&self, entry: Entry) {
        self.merge(vec![entry.clone()]);
        let entries = &[entry];
        let send = async |to: MemberId| {
            if !self.send(&to, entries, false).await {
                lock(&self.synced).remove(&to);
            }
        };
        join_all(other_nodes(&*self.node.cluster).into_iter().map(send)).await;
    }

    /// Compares the table with the nodes that may lack a part of it, and sends the parts that differ.
    pub(crate) async fn sync(&self) {
        let mut others = other_nodes(&*self.node.cluster);
        {
            let mut synced = lock(&self.synced);
            synced.retain(|member| others.contains(member));
            others.retain(|member| !synced.contains(member));
        }
        if others.is_empty() {
            return;
        }
        let is_whole = self.was_read.load(Ordering::Relaxed);
        let compare = Call::Compare { digest: self.table().digest(clock::calendar().unix_ms) };
        let send = async |to: MemberId| {
            let Some(entries) = self.entries_for(&to, &compare).await else { return };
            for batch in entries.chunks(BATCH_MAX) {
                if !self.send(&to, batch, false).await {
                    return;
                }
            }
            if is_whole && self.send(&to, &[], true).await {
                lock(&self.synced).insert(to);
            }
        };
        join_all(others.into_iter().map(send)).await;
    }

    /// The entries that a node may lack; `None` if it does not answer, or is receiving those of another node.
    async fn entries_for(&self, to: &MemberId, compare: &Call) -> Option<Vec<Entry>> {
        match self.node.cluster.call(to, INGRESS, encoding::encode(compare).ok()?, CALL_TIMEOUT).await {
            Ok(answer) => {
                encoding::decode::<Option<Vec<u8>>>(&answer).ok()?.map(|parts| self.table().entries_of(&parts))
            }
            // Older nodes cannot compare.
            Err(CallError::Unreadable { .. }) => Some(self.table().entries().cloned().collect()),
            Err(_) => None,
        }
    }

    async fn send(&self, to: &MemberId, entries: &[Entry], is_last: bool) -> bool {
        let Ok(entries) = serde_json::to_string(entries) else { return false };
        self.call(to, &Call::Merge { entries, is_last }).await.is_some()
    }

    /// `None` if the node does not answer. Older nodes have no ingresses, and count as answering no.
    pub(crate) async fn call(&self, to: &MemberId, call: &Call) -> Option<bool> {
        match self.node.cluster.call(to, INGRESS, encoding::encode(call).ok()?, CALL_TIMEOUT).await {
            Ok(answer) => encoding::decode(&answer).ok(),
            Err(CallError::Unreadable { .. }) => Some(false),
            Err(_) => None,
        }
    }

    /// Merges the table with the stored one, if its settings have changed. Returns whether both are the same.
    pub(crate) async fn store(&self) -> bool {
        let _writing = self.storing.lock().await;
        if self.is_stored.swap(true, Ordering::Relaxed) {
            return true;
        }
        let mut is_readable = true;
        let merge = |stored: Option<&[u8]>| {
            // An object that cannot be read is left for the operator, and not overwritten.
            let stored = stored.map_or(Ok(Vec::new()), serde_json::from_slice::<Vec<Entry>>);
            let stored = stored.inspect_err(|error| {
                tracing::error!(key = KEY, line = error.line(), "stored ingresses cannot be read")
            });
            is_readable = stored.is_ok();
            let (stored, mut table) = (stored.ok()?, self.table());
            if table.merge(stored.clone(), clock::calendar().unix_ms) {
                lock(&self.synced).clear();
            }
            let all: Vec<&Entry> = table.entries().collect();
            all.iter().copied().ne(&stored).then(|| serde_json::to_vec(&all).ok().map(Into::into))?
        };
        let is_stored =
            timeout(STORAGE_TIMEOUT, self.node.storage.merge_object(KEY, merge)).await == Ok(true) && is_readable;
        self.is_stored.fetch_and(is_stored, Ordering::Relaxed);
        self.was_read.fetch_or(is_stored, Ordering::Relaxed);
        is_stored
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_of_nodes_without_digests_stay_readable() {
        let read = |call| encoding::decode::<Call>(&encoding::encode(&call).unwrap()).unwrap();
        let merge = read(serde_json::json!({ "Merge": { "entries": "[]", "is_last": true } }));
        assert!(matches!(merge, Call::Merge { is_last: true, .. }));
        assert!(matches!(read(serde_json::json!({ "Stop": { "resource": "WH_a" } })), Call::Stop { .. }));
    }
}
