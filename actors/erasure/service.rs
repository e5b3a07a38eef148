//! Purges this node for each erasure that is new to it, and asks the other nodes for their progress.

use crate::purge::Stores;
use crate::subject::Subject;
use crate::table::{Erasure, ErasureTable};
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_backoff::Backoff;
use starling_cluster::limits::CLOCK_SKEW_MS_MAX;
use starling_cluster::member::MemberId;
use starling_node::Unavailable;
use starling_objects::Entry;
use starling_runtime::ids::Ids;
use starling_runtime::node_calls::{call_any_node, ids};
use starling_runtime::service::{CallRejection, Handler, Routes, Service, Topic};
use starling_runtime::{clock, requests};
use starling_storage::RowChange;
use starling_tables::{Registry, Table};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const ERASURES: Service = Service::new("progress of erasures", Topic(0x1501));
/// The table of the database with the ids of the erasures for which this file was rewritten. An old disk thus lacks them.
const PURGED: &str = "purged";
const CALL_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for which an operator's request waits for the nodes.
const PURGE_WAIT: Duration = Duration::from_secs(30);
/// The pause after a purge is this many times as long as the purge, so that users who keep deleting cannot keep the disks busy.
const PAUSE_FACTOR: u32 = 10;
const BACKOFF: Backoff = Backoff::from_secs(2, 600);

requests! {
    ERASURES;
    GetProgress() -> Progress;
}

/// Asks for the state of the erasures with these ids.
#[derive(Debug, Serialize, Deserialize)]
struct GetProgress(Vec<String>);

/// The state of an erasure at one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Progress {
    Waiting,
    Purged,
    /// The last attempt has failed for this reason.
    Failed(String),
}

/// The erasures of the cluster, and this node's work on them.
#[derive(Debug)]
pub struct Eraser {
    /// The services that it purges.
    pub stores: Stores,
    registry: Arc<Registry<ErasureTable>>,
    /// By the id of the erasure.
    attempts: Mutex<BTreeMap<String, Progress>>,
    /// An operator's request ends the pause between two purges.
    is_awaited: Notify,
}

impl Eraser {
    /// Starts the service, which runs for as long as its task.
    pub fn start(stores: Stores, routes: &mut Routes, tasks: &mut JoinSet<()>) -> Arc<Self> {
        let registry = Registry::new(Arc::clone(&stores.rooms.node().cluster), stores.rooms.storage());
        let eraser = Arc::new(Self { stores, registry, attempts: Mutex::default(), is_awaited: Notify::new() });
        eraser.registry.register(routes);
        routes.add::<GetProgress>(&eraser);

        let this = Arc::clone(&eraser);
        tasks.spawn(async move {
            tokio::join!(this.registry.run(), this.keep_purged());
        });
        eraser
    }

    /// Has every node purge its storage, after the subject's entries were deleted. Returns the ids for [`Self::unfinished`].
    pub async fn announce(&self, subject: &Subject) -> Result<Vec<String>, Unavailable> {
        let at_ms = clock::calendar().unix_ms;
        let erasure = |subject| Erasure { id: Ids::random().sid("ER_"), at_ms, node: self.stores.rooms.me(), subject };
        let erasures: Vec<Erasure> = subject.parts().into_iter().map(erasure).collect();

        self.registry.publish_all(&erasures).await;
        if !self.registry.store().await {
            return Err(Unavailable::new("the storage has not accepted the erasure"));
        }
        Ok(erasures.into_iter().map(|erasure| erasure.id).collect())
    }

    /// Whether an erasure would have covered an object, had retention not deleted it before.
    pub async fn has_missed(&self, entry: &Entry, deleted_ms: i64) -> Result<bool, Unavailable> {
        self.registry.complete().await?;
        let since_ms = deleted_ms - CLOCK_SKEW_MS_MAX.cast_signed();
        Ok(self.registry.table().entries().any(|it| it.at_ms >= since_ms && it.subject.covers_object(entry)))
    }

    /// Waits for all living nodes. Returns those that have not finished, each with the reason.
    pub async fn unfinished(&self, erasures: &[String]) -> Vec<(MemberId, String)> {
        let nodes = ids(self.stores.rooms.view().borrow().living());
        let reasons = join_all(nodes.iter().map(|node| timeout(PURGE_WAIT, self.await_node(node, erasures)))).await;

        let is_late = |_| Some(format!("it has not finished within {} seconds, and continues", PURGE_WAIT.as_secs()));
        let reasons = reasons.into_iter().map(|reason| reason.unwrap_or_else(is_late));
        nodes.into_iter().zip(reasons).filter_map(|(node, reason)| Some((node, reason?))).collect()
    }

    /// Returns the reason if the node will not finish soon.
    async fn await_node(&self, node: &MemberId, erasures: &[String]) -> Option<String> {
        let cluster = &*self.stores.rooms.node().cluster;
        while self.stores.rooms.view().borrow().alive(node).is_some() {
            match call_any_node(cluster, self, node, GetProgress(erasures.to_vec()), CALL_TIMEOUT).await {
                Ok(Progress::Purged) => return None,
                Ok(Progress::Failed(reason)) => return Some(format!("{reason}; it keeps trying")),
                Ok(Progress::Waiting) | Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
        Some("it has stopped, and removes them when it returns".into())
    }

    /// Erasures that arrive during a purge or its pause share the next one.
    async fn keep_purged(&self) {
        self.read_purged().await;
        let mut changes = self.registry.changes();
        let mut failures = 0;
        loop {
            let pending = self.pending();
            if pending.is_empty() {
                // The sender lives as long as `self`.
                let _ = changes.changed().await;
                continue;
            }

            let started = clock::now();
            let progress = match self.purge(&pending).await {
                Ok(()) => {
                    tracing::info!(erasures = pending.len(), "the bytes of erased data are removed from this node");
                    failures = 0;
                    Progress::Purged
                }
                Err(error) => {
                    tracing::warn!(reason = error.reason, "the bytes of erased data are not all removed yet");
                    failures += 1;
                    Progress::Failed(error.reason)
                }
            };
            self.attempts.lock().extend(pending.into_iter().map(|erasure| (erasure.id, progress.clone())));

            let rest = ((clock::now() - started) * PAUSE_FACTOR).min(BACKOFF.max);
            // The pause ends this wait too.
            let _ = timeout(rest.max(BACKOFF.pause(failures)), self.is_awaited.notified()).await;
        }
    }

    fn pending(&self) -> Vec<Erasure> {
        let attempts = self.attempts.lock();
        let is_pending = |erasure: &&Erasure| attempts.get(&erasure.id) != Some(&Progress::Purged);
        self.registry.table().entries().filter(is_pending).cloned().collect()
    }

    async fn read_purged(&self) {
        let Some(database) = self.stores.rooms.storage().database() else { return };
        // After a failure, which is logged, the node purges once more.
        let rows = database.read(PURGED).await.unwrap_or_default();
        let purged = rows.into_iter().filter_map(|id| String::from_utf8(id).ok());
        self.attempts.lock().extend(purged.map(|id| (id, Progress::Purged)));
    }

    async fn purge(&self, erasures: &[Erasure]) -> Result<(), Unavailable> {
        self.registry.complete().await?;
        self.stores.purge(erasures).await?;

        let mut rows: Vec<RowChange> = erasures.iter().map(|it| (it.id.clone(), Some(it.id.clone().into()))).collect();
        rows.extend(self.take_expired().into_iter().map(|id| (id, None)));
        match self.stores.rooms.storage().database() {
            Some(database) => database.write(PURGED, rows).await,
            None => Ok(()),
        }
    }

    /// Forgets the erasures that have left the table, and returns their ids.
    fn take_expired(&self) -> Vec<String> {
        let mut attempts = self.attempts.lock();
        let table = self.registry.table();
        attempts.extract_if(.., |id, _| table.entry(id).is_none()).map(|(id, _)| id).collect()
    }
}

impl Handler<GetProgress> for Eraser {
    async fn handle(&self, _: &MemberId, GetProgress(erasures): GetProgress) -> Result<Progress, CallRejection> {
        let attempts = self.attempts.lock();
        let mut all = erasures.iter().map(|id| attempts.get(id).cloned().unwrap_or(Progress::Waiting));
        let progress = all.find(|progress| *progress != Progress::Purged).unwrap_or(Progress::Purged);
        if progress == Progress::Waiting {
            self.is_awaited.notify_waiters();
        }
        Ok(progress)
    }
}
