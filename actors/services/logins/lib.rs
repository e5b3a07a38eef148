//! Logins that have ended before their cookies expire: by a logout, or because an operator has offboarded the account.
//! Cookies are signed tokens that every node accepts, so every node has the whole table.

mod stamp;
mod table;

pub use stamp::LoginStamp;

use starling_access::Alias;
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_tables::{ExportedTable, Registry};
use std::sync::Arc;
use std::time::Duration;
use table::{AccountRow, LoginTable};
use tokio::time::{Instant, timeout, timeout_at};

/// Longest wait of a join for the other nodes to receive the date of its token. Slower ones get it with the next sync.
const TOKEN_DATE_WAIT: Duration = Duration::from_millis(250);
/// Longest wait of a starting node for the storage.
const START_WAIT: Duration = Duration::from_secs(3);

/// This node's copy of the ended logins.
#[derive(Debug)]
pub struct EndedLogins {
    registry: Arc<Registry<LoginTable>>,
    start_deadline: Instant,
}

impl EndedLogins {
    /// An empty table, which answers the other nodes.
    pub fn new(cluster: Arc<dyn ClusterHandle>, storage: &Storage, routes: &mut Routes) -> Arc<Self> {
        let start_deadline = Instant::from_std(clock::now() + START_WAIT);
        let registry = Registry::new(cluster, storage);
        registry.register(routes);
        Arc::new(Self { registry, start_deadline })
    }

    /// Exchanges the table with the other nodes and the storage, and never returns.
    pub async fn run(self: Arc<Self>) {
        self.registry.run().await;
    }

    /// Waits until the storage has been read, so that the node's first joins meet the table.
    pub async fn read(&self) {
        // A node whose storage fails starts anyway, and gets the table from the others.
        let _ = timeout_at(self.start_deadline, self.registry.read()).await;
    }

    /// Waits until this node has the whole table.
    pub async fn complete(&self) -> Result<(), Unavailable> {
        self.registry.complete().await
    }

    /// Whether [`Self::complete`] would return at once.
    pub fn is_complete(&self) -> bool {
        self.registry.is_complete()
    }

    /// The time since this node's start, as long as its own disk is its only source.
    pub fn time_unconfirmed(&self) -> Option<Duration> {
        self.registry.time_unconfirmed()
    }

    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.registry
    }

    /// The stamp for a new login; `None` for an offboarded account.
    pub fn begin(&self, account: &str) -> Option<LoginStamp> {
        let table = self.registry.table();
        (!table.is_offboarded(Alias::of(account))).then(|| table.begin(account, rand::random(), now_ms()))
    }

    /// Whether the account may not log in.
    pub fn is_offboarded(&self, account: Alias) -> bool {
        self.registry.table().is_offboarded(account)
    }

    /// Whether a logout or an offboarding has ended this login.
    pub fn has_ended(&self, account: &str, stamp: LoginStamp) -> bool {
        self.registry.table().has_ended(account, stamp)
    }

    /// Whether a meeting token with this date is older than the last end of all the account's logins.
    pub fn ends_token(&self, account: &str, issued_ms: i64) -> bool {
        self.registry.table().ends_token(account, issued_ms)
    }

    /// The date for a new meeting token. Other nodes receive it, so that they can end the token whatever their clocks show.
    pub async fn date_token(&self, account: &str) -> i64 {
        let date = self.registry.table().date_token(account, now_ms());
        if let Some(change) = date.change {
            let _ = timeout(TOKEN_DATE_WAIT, self.registry.publish(change)).await;
        }
        date.issued_ms
    }

    /// Ends one login, which would last until `until_s`, on all nodes.
    pub async fn log_out(&self, account: &str, stamp: LoginStamp, until_s: i64) -> Result<(), Unavailable> {
        let change = self.registry.table().log_out(account, stamp, until_s);
        let change = change.map_err(|error| Unavailable::new(error.to_string()))?;
        self.store(&[change]).await
    }

    /// Ends all logins and meeting tokens of these accounts on all nodes, and refuses new ones.
    pub async fn end_all(&self, accounts: &[String]) -> Result<(), Unavailable> {
        let end = |account: &String| self.registry.table().end_all(account, now_ms());
        let changes: Vec<AccountRow> = accounts.iter().map(end).collect();
        self.store(&changes).await
    }

    /// Lets these accounts log in again.
    pub async fn readmit(&self, accounts: &[String]) -> Result<(), Unavailable> {
        let readmit = |account: &String| self.registry.table().readmit(account);
        let changes: Vec<AccountRow> = accounts.iter().filter_map(readmit).collect();
        self.store(&changes).await
    }

    async fn store(&self, changes: &[AccountRow]) -> Result<(), Unavailable> {
        self.registry.publish_all(changes).await;
        if self.registry.store().await {
            Ok(())
        } else {
            Err(Unavailable::new("the storage has not accepted the change of the login, so a restart may undo it"))
        }
    }
}

fn now_ms() -> i64 {
    clock::calendar().unix_ms
}
