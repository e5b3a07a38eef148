//! Collects the votes of other nodes, and deletes the objects whose retention has passed by all of them.

use crate::agreement::{Vote, voters};
use crate::entry::Entry;
use crate::keys::{Kind, room_tag};
use crate::plan::Reason;
use crate::repair::RunningRooms;
use crate::service::{Objects, now_ms};
use crate::wire::GetVote;
use starling_cluster::View;
use starling_cluster::limits::CLOCK_SKEW_MS_MAX;
use starling_cluster::member::MemberId;
use starling_runtime::clock;
use starling_runtime::node_calls::call_all;
use starling_runtime::steady_clock::TimeBounds;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// Interval at which a node asks for the votes of others.
pub const VOTE_INTERVAL: Duration = Duration::from_secs(60);
/// The same after a voter has not answered.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The voters of this node, and whether any other node lives.
fn company(view: &View) -> (Vec<MemberId>, bool) {
    (voters(view), view.living().nth(1).is_some())
}

impl Objects {
    /// The time and retention by which objects are deleted; `None` while this node waits for the votes of others.
    pub fn agreed(&self) -> Option<Vote> {
        self.agreement.lock().agreed(clock::calendar())
    }

    /// The present time by the clocks of this node and its voters.
    pub fn time(&self) -> TimeBounds {
        self.agreement.lock().time(clock::calendar())
    }

    /// How far this node's clock is behind; 0 within the usual difference between two clocks.
    pub(crate) fn clock_lag_ms(&self) -> i64 {
        let lag_ms = self.time().latest_ms - now_ms();
        if lag_ms > CLOCK_SKEW_MS_MAX.cast_signed() { lag_ms } else { 0 }
    }

    pub(crate) fn own_vote(&self) -> Vote {
        self.agreement.lock().own(clock::calendar())
    }

    /// Whether the retention has passed, by this node's clock and settings. That is not enough to delete the object.
    pub fn is_expired(&self, entry: &Entry) -> bool {
        self.own_vote().has_expired(entry) && !self.catalog().is_needed(entry)
    }

    /// The end of an object's retention by this node's settings; `None` if it is kept forever.
    pub fn expiry_ms(&self, entry: &Entry) -> Option<i64> {
        self.config.retention().expiry_ms(entry)
    }

    pub(crate) async fn keep_agreed(&self) {
        let mut view = self.cluster.view();
        let mut pause = RETRY_PAUSE;
        loop {
            let seen = company(&view.borrow_and_update());
            let (asked, has_others) = &seen;
            let answers = call_all(asked, |node| async move { self.call(node, GetVote).await.ok() }).await;

            let votes = answers.answered.iter().map(|(_, vote)| *vote);
            self.agreement.lock().count(votes, *has_others, clock::now());
            if let Some(agreed) = self.agreed() {
                self.registry.limit_expiry(agreed.time_ms);
            }

            let wait = if answers.silent.is_empty() { VOTE_INTERVAL } else { pause };
            pause = if answers.silent.is_empty() { RETRY_PAUSE } else { VOTE_INTERVAL.min(2 * pause) };
            if let Ok(Err(_)) = timeout(wait, view.wait_for(|view| company(view) != seen)).await {
                return;
            }
        }
    }

    pub(crate) async fn delete_due(&self, mut due: Vec<(Reason, Entry)>, running_rooms: &RunningRooms) {
        let is_due =
            |(reason, entry): &(Reason, Entry)| *reason != Reason::Retention || !self.catalog().is_needed(entry);
        due.retain(is_due);
        if due.iter().any(|(_, entry)| entry.kind() == Kind::File) {
            // Files stay while their room runs. If a node does not answer, its rooms are unknown, so all files stay.
            let running: Option<BTreeSet<u128>> = running_rooms().await.map(|all| all.iter().map(room_tag).collect());
            due.retain(|(_, it)| {
                it.kind() != Kind::File || running.as_ref().is_some_and(|all| !all.contains(&it.room_tag()))
            });
            // A room may have ended and stored its content meanwhile.
            due.retain(is_due);
        }

        // An object that cannot be deleted must not hold up the others.
        let first = now_ms().unsigned_abs() as usize % due.len().max(1);
        due.rotate_left(first);
        for reason in Reason::ALL {
            let entries: Vec<Entry> = due.extract_if(.., |it| it.0 == reason).map(|it| it.1).collect();
            // A failure is logged, and the next round tries again.
            let _ = self.bury(&entries, reason).await;
        }
    }
}
