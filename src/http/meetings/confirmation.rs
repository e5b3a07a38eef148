//! The wait of a node that has started alone. Its disk lacks the withdrawals and offboardings of the time in which it was off.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_runtime::calls::Unavailable;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time after a power cut in which the other nodes return, if they still exist.
const MEMBERS_WAIT: Duration = Duration::from_secs(900);
/// Time for which a request waits for the tables of a node that has just returned.
const TABLES_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl HttpState {
    /// Notes that this node knows of others, and has met none of them at its start.
    pub(crate) fn note_lone_start(&self) {
        self.meetings.lone_start.get_or_init(|| ());
    }

    /// Fails while other nodes may have withdrawn a link or ended a login without this node's knowledge.
    ///
    /// # Errors
    /// [`Refusal`] until another node has sent its tables, for 15 minutes at most.
    pub(crate) async fn require_confirmed(&self) -> Result<(), Refusal> {
        if !self.is_unconfirmed() {
            return Ok(());
        }

        let has_company = self.services()?.view.borrow().living().nth(1).is_some();
        let confirmation = async {
            while self.is_unconfirmed() {
                sleep(POLL_INTERVAL).await;
            }
        };
        if has_company && timeout(TABLES_WAIT, confirmation).await.is_ok() {
            return Ok(());
        }

        let reason =
            "this node has started alone, and accepts links and logins once another node returns, or after 15 minutes";
        Err(Unavailable::new(reason).into())
    }

    fn is_unconfirmed(&self) -> bool {
        if self.meetings.lone_start.get().is_none() {
            return false;
        }

        let times = [
            self.meetings.stored.get().and_then(|stored| stored.time_unconfirmed()),
            self.ended_logins.get().and_then(|logins| logins.time_unconfirmed()),
            self.rooms().ok().and_then(|rooms| rooms.revocations().time_unconfirmed()),
        ];
        times.into_iter().flatten().any(|time| time < MEMBERS_WAIT)
    }
}
