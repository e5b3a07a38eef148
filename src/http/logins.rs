//! Access of the routes to the table of ended logins.

use super::refusal::Refusal;
use super::state::HttpState;
use starling_access::Alias;
use starling_cluster::messaging::ClusterHandle;
use starling_logins::EndedLogins;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The account of a user of the admin page. Its logouts are stored apart from those of the meeting page.
pub(super) fn admin_account(name: &str) -> String {
    format!("admin:{name}")
}

/// The accounts of `password:NAME` or `openid:ID` on both pages.
fn accounts_of(account: &str) -> Result<Vec<String>, Refusal> {
    match account.split_once(':') {
        Some(("password", name)) if !name.is_empty() => Ok(vec![account.to_owned(), admin_account(name)]),
        Some(("openid", id)) if !id.is_empty() => Ok(vec![account.to_owned()]),
        _ => Err(Refusal::Body("the account must be password:NAME or openid:ID".into())),
    }
}

impl HttpState {
    /// Reads the ended logins, and keeps them up to date for as long as the task runs.
    pub(crate) fn start_logins(
        &self,
        cluster: &Arc<dyn ClusterHandle>,
        storage: &Storage,
        routes: &mut Routes,
        tasks: &mut JoinSet<()>,
    ) {
        let logins = self.ended_logins.get_or_init(|| EndedLogins::new(Arc::clone(cluster), storage, routes));
        tasks.spawn(Arc::clone(logins).run());
    }

    /// Waits a few seconds at most until the ended logins have been read from the storage.
    pub(crate) async fn read_logins(&self) {
        if let Some(logins) = self.ended_logins.get() {
            logins.read().await;
        }
    }

    /// The ended logins, once this node has all of them.
    ///
    /// # Errors
    /// [`Refusal`] while the node starts, and if neither the storage nor another node provides them.
    pub(super) async fn logins(&self) -> Result<&EndedLogins, Refusal> {
        let logins = self.ended_logins.get().ok_or(Refusal::Starting)?;
        logins.complete().await?;
        Ok(logins.as_ref())
    }

    /// Like [`Self::logins`], without waiting.
    pub(super) fn logins_now(&self) -> Result<&EndedLogins, Refusal> {
        let logins = self.ended_logins.get().ok_or(Refusal::Starting)?;
        if !logins.is_complete() {
            return Err(Unavailable::new("this node has not read the ended logins yet").into());
        }
        Ok(logins.as_ref())
    }

    /// Ends the present logins of `password:NAME` or `openid:ID` on all nodes, and those of `NAME` to the admin page. The user cannot
    /// log in until [`Self::readmit`].
    ///
    /// # Errors
    /// [`Refusal`] for another form of account, and if the change cannot be stored.
    pub(crate) async fn end_logins(&self, account: &str) -> Result<(), Refusal> {
        Ok(self.logins().await?.end_all(&accounts_of(account)?).await?)
    }

    /// Lets an offboarded user log in again.
    ///
    /// # Errors
    /// As [`Self::end_logins`].
    pub(crate) async fn readmit(&self, account: &str) -> Result<(), Refusal> {
        Ok(self.logins().await?.readmit(&accounts_of(account)?).await?)
    }

    pub(crate) fn is_offboarded(&self, account: Alias) -> bool {
        self.ended_logins.get().is_some_and(|logins| logins.is_offboarded(account))
    }

    /// Whether [`Self::end_logins`] has ended the account's meeting token with this date.
    pub(crate) fn is_login_ended(&self, account: &str, issued_ms: i64) -> bool {
        !account.is_empty() && self.ended_logins.get().is_some_and(|logins| logins.ends_token(account, issued_ms))
    }

    /// `Claims::issued_ms` for a new meeting token of an account, or of a guest if that is empty. With the clock's time instead,
    /// [`Self::is_login_ended`] would depend on the nodes' clocks.
    pub(super) async fn date_meeting_token(&self, account: &str) -> i64 {
        match self.ended_logins.get() {
            Some(logins) if !account.is_empty() => logins.date_token(account).await,
            _ => clock::calendar().unix_ms,
        }
    }
}
