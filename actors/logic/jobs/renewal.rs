//! The time at which a node renews the jobs that it has by rank. No record shows whether another node has had them meanwhile, so every
//! event after which one may have counts.

use crate::policy::Policy;
use crate::reach::Reach;
use starling_cluster_types::member::MemberId;
use std::time::{Duration, Instant};

/// Time in which the other node releases the job. It is also the shortest time between two renewals.
const RELEASE_TIME: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Renewal {
    /// The candidates and the last pause at the previous update.
    seen: Option<(Vec<MemberId>, Option<Instant>)>,
    /// The times that the earliest and the latest pending event require.
    due: Option<(Instant, Instant)>,
}

impl Renewal {
    /// Returns whether the jobs have to be renewed now.
    pub(crate) fn update(&mut self, reach: &Reach, policy: &Policy) -> bool {
        let now = reach.now();
        let seen = (reach.candidates(policy, ""), reach.paused_at());
        if self.seen.as_ref().is_some_and(|before| *before != seen) {
            self.request(now + RELEASE_TIME);
        }
        self.seen = Some(seen);

        // A renewal would take the job back from the larger side.
        if reach.is_minority(policy) {
            return false;
        }

        let Some((_, last)) = self.due.take_if(|(first, _)| *first <= now) else { return false };
        if last > now {
            self.request(now + RELEASE_TIME);
        }
        true
    }

    pub(crate) fn request(&mut self, at: Instant) {
        let (first, last) = self.due.unwrap_or((at, at));
        self.due = Some((first.min(at), last.max(at)));
    }
}
