//! Tokens that rooms refuse because their participant was removed or the room was closed, and withdrawn meeting links.
//!
//! A client that is disconnected at that moment retries with its old token, through any node. Every node therefore
//! stores all revocations and refuses such a client before it looks for the room; otherwise the join would create the
//! room again. Revocations are not part of the room document because they have to outlive the room.

mod excess;
mod state;

pub use state::{MeetingDates, Revocation, TooManyLinks};

use crate::state::RevocationState;
use starling_cluster::messaging::ClusterHandle;
use starling_protocol::RoomName;
use starling_protocol::token::Claims;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_tables::{ExportedTable, Registry, Table};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Maximum wait for the other nodes and the storage before a participant is removed or a room is closed.
const REVOCATION_WAIT: Duration = Duration::from_millis(250);
/// Time that the start of a node waits for the storage. Then it is tried again later.
const START_WAIT: Duration = Duration::from_secs(3);

/// Revocations that this node has stored.
#[derive(Debug)]
pub struct Revocations {
    registry: Arc<Registry<RevocationState>>,
    task: JoinHandle<()>,
}

impl Revocations {
    /// Reads the revocations from the storage, and starts the task that keeps other nodes and the storage up to date.
    pub async fn start(cluster: Arc<dyn ClusterHandle>, storage: &Storage) -> Arc<Self> {
        let registry = Registry::new(cluster, storage);
        let running = Arc::clone(&registry);
        let task = tokio::spawn(async move { running.run().await });
        let _ = timeout(START_WAIT, registry.read()).await;
        Arc::new(Self { registry, task })
    }

    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.registry
    }

    /// Ends the task.
    pub fn stop(&self) {
        self.task.abort();
    }

    /// Waits until this node has all revocations.
    ///
    /// # Errors
    /// [`Unavailable`] if neither the storage nor another node provides them in time.
    pub async fn complete(&self) -> Result<(), Unavailable> {
        self.registry.complete().await
    }

    /// The time since this node's start, as long as its own disk is its only source.
    pub fn time_unconfirmed(&self) -> Option<Duration> {
        self.registry.time_unconfirmed()
    }

    /// Waits until the withdrawn links are stored; returns false if the storage fails. The node then keeps trying.
    pub async fn store_links(&self) -> bool {
        self.registry.store().await
    }

    /// Whether rooms refuse this token.
    pub fn refuses(&self, claims: &Claims) -> bool {
        self.registry.table().refuses(claims)
    }

    /// The wanted revocations among those that name an identity.
    pub fn of_identities(&self, is_wanted: impl Fn(&Revocation) -> bool) -> Vec<Revocation> {
        self.registry.table().entries().filter(|it| !it.identity.is_empty() && is_wanted(it)).cloned().collect()
    }

    /// Whether the revocations of this room refuse the token, which may be for one of its breakout rooms.
    pub fn refuses_in(&self, room: &RoomName, claims: &Claims) -> bool {
        self.registry.table().refuses_in(room, claims)
    }

    /// The issue times up to which a room's tokens of the meeting page have ended.
    pub fn meeting_dates(&self, room: &RoomName) -> MeetingDates {
        self.registry.table().meeting_dates(room)
    }

    /// Whether this meeting link was withdrawn.
    pub fn withdraws(&self, room: &RoomName, link: &str, created_at: i64) -> bool {
        self.registry.table().withdraws(room, link, created_at)
    }

    /// Unix time up to which the links of a room are withdrawn; 0 = none.
    pub fn links_until(&self, room: &RoomName) -> i64 {
        self.registry.table().links_until(room)
    }

    /// Revokes tokens on every node. Returns when all nodes and the storage have acknowledged, or after a quarter of a second: a
    /// failing disk must not keep a host from removing somebody.
    pub async fn revoke(&self, revocations: Vec<Revocation>) {
        let registry = Arc::clone(&self.registry);
        registry.merge(revocations.clone());
        // A separate task, so that sending continues when the caller stops waiting.
        let done = tokio::spawn(async move { tokio::join!(registry.publish_all(&revocations), registry.store()) });
        let _ = timeout(REVOCATION_WAIT, done).await;
    }

    /// Withdraws one meeting link of a room, or all of them, on every node.
    ///
    /// # Errors
    /// [`TooManyLinks`] if the room or the cluster has too many withdrawn links.
    pub async fn withdraw(&self, revocation: Revocation) -> Result<(), TooManyLinks> {
        self.registry.table().check_limits(&revocation, clock::calendar().unix_ms / 1_000)?;
        let revocation = self.registry.table().covering_newest_link(revocation);
        self.revoke(vec![revocation]).await;
        Ok(())
    }

    /// Answers the other nodes.
    pub fn register(&self, routes: &mut Routes) {
        self.registry.register(routes);
    }
}
