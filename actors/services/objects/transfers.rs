//! Copies between nodes. A holder asks another node to keep an object, and that node fetches and verifies it.

use crate::entry::{CopyState, Entry};
use crate::keys::Kind;
use crate::own_copies::Depth;
use crate::plan::{COPIES, Nodes, Work};
use crate::reads::Source;
use crate::service::{Objects, now_ms};
use crate::wire::{KeepAnswer, KeepCopy, from_json, to_json};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::call_node;
use starling_runtime::service::CallError;
use starling_runtime::zones::{SECOND_COPY_WAIT, Spread, spread_within};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

const PARALLEL_COPIES: usize = 4;
/// Failures in a row after which a node gets no further objects of a kind in this round.
const FAILURES_MAX: u32 = 8;
/// Time for which a request to keep an object waits for a transfer that is running.
const BUSY_AFTER: Duration = Duration::from_secs(20);
/// Time limit of such a request. The transfer goes on after it.
const KEEP_TIMEOUT: Duration = Duration::from_secs(60);

impl Objects {
    /// Makes the second copy of an object that was just written. Only a merge and a copy for another zone get several attempts.
    pub(crate) async fn copy_now(&self, id: &str) {
        let attempt = || async move {
            if self.entry(id).is_some_and(|entry| self.nodes().has_unmerged_version(&entry)) {
                // The next attempt repeats a merge that fails.
                let _ = self.check_all(&[id], Depth::Length).await;
            }
            if self.entry(id).is_some_and(|entry| self.nodes().work(&entry, false) == Some(Work::Copy)) {
                self.copy_all(vec![id.into()], &Nodes::repair_targets).await;
            }

            let nodes = self.nodes();
            !self.entry(id).is_some_and(|entry| nodes.lacks_zone(&entry) || nodes.has_unmerged_version(&entry))
        };

        // After a failure, the object counts as at risk until the repair has copied it.
        spread_within(SECOND_COPY_WAIT, attempt).await;
    }

    /// Gives each object to the first of its `targets` that accepts it, and returns those that have succeeded.
    pub(crate) async fn copy_all(
        &self,
        ids: Vec<String>,
        targets: &(dyn Fn(&Nodes, &Entry) -> Vec<MemberId> + Sync),
    ) -> Vec<(Entry, MemberId)> {
        let failures = &Mutex::new(BTreeMap::<(MemberId, Kind), u32>::new());
        let copy = |id: String| async move {
            let entry = self.entry(&id).filter(|entry| entry.is_held_by(self.name()))?;
            for node in targets(&self.nodes(), &entry) {
                let key = (node.clone(), entry.kind());
                if failures.lock().get(&key) >= Some(&FAILURES_MAX) {
                    continue;
                }
                if self.copy_to(&entry, &node).await {
                    failures.lock().remove(&key);
                    return Some((entry, node));
                }

                *failures.lock().entry(key).or_default() += 1;
            }

            tokio::task::consume_budget().await;
            None
        };
        stream::iter(ids).map(copy).buffer_unordered(PARALLEL_COPIES).filter_map(std::future::ready).collect().await
    }

    /// Moves an object to the nodes that rank first for it in two zones, so that a restore through one node fills all disks evenly.
    pub(crate) async fn spread(&self, id: &str) -> Result<(), Unavailable> {
        let Some(entry) = self.entry(id).filter(|entry| entry.is_held_by(self.name())) else { return Ok(()) };
        let nodes = self.nodes();
        let mut candidates = nodes.ranked(&entry);
        let mut holders = Vec::new();
        while holders.len() < COPIES && !candidates.is_empty() {
            let node = candidates.remove(0);
            if node == self.me || self.copy_to(&entry, &node).await {
                holders.push(node);
                Spread::on(&nodes.view, &holders).prefer_widening(&nodes.view, &mut candidates);
            }
        }

        if holders.len() == COPIES && !holders.contains(&self.me) {
            let _lock = self.lock(id).await;
            self.remove_own(&entry).await?;
            self.apply(entry.claimed(self.name(), CopyState::Missing, now_ms()));
        }

        Ok(())
    }

    /// Returns whether the node has a copy, and does not leave.
    async fn copy_to(&self, entry: &Entry, node: &MemberId) -> bool {
        let request = KeepCopy { entry: to_json(entry) };
        let mut is_first = true;
        loop {
            match call_node(&*self.cluster, node, &request, KEEP_TIMEOUT).await {
                Ok(KeepAnswer::Kept(kept)) => {
                    return from_json(&kept).map(|kept| self.registry.merge(vec![kept])).is_some();
                }
                Ok(KeepAnswer::Fetching) => {}
                // A large object takes longer than a call may.
                Err(CallError::TimedOut { .. }) if is_first => {}
                _ => return false,
            }

            is_first = false;
        }
    }

    /// Answers [`KeepCopy`].
    pub(crate) async fn keep(&self, from: &MemberId, entry: Entry) -> Result<KeepAnswer, Unavailable> {
        let id = entry.id.clone();
        let Ok(lock) = timeout(BUSY_AFTER, self.lock(&id)).await else { return Ok(KeepAnswer::Fetching) };

        let current = || self.entry(&id).unwrap_or_else(|| entry.clone());
        self.apply(entry.clone());

        self.check(current(), Depth::Checksum(Duration::ZERO)).await?;
        let entry = current();
        if !entry.is_deleted() && !entry.is_held_by(self.name()) {
            if entry.kind().is_report() {
                self.rewrite_report(&id, None).await?;
            } else {
                self.write(entry.clone(), &mut self.stream(&entry, Source::Node(from.clone()))).await?;
            }
            metrics::counter!("starling_storage_copied_bytes_total").increment(current().bytes());
        }

        drop(lock);
        let ids = [&id];
        tokio::join!(self.store_catalog(), self.announce(&ids)).0?;
        Ok(KeepAnswer::Kept(to_json(&current())))
    }
}
