//! The time and the retention on which a node and its neighbours agree. Only these delete objects, so that one node's clock or settings
//! cannot. Pure.

use crate::entry::Entry;
use crate::keys::Kind;
use serde::{Deserialize, Serialize};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_runtime::clock::{Calendar, millis};
use starling_runtime::steady_clock::{SteadyClock, TimeBounds};
use std::time::{Duration, Instant};

/// Other nodes that a node asks, so that the cost does not grow with the cluster.
const VOTERS_MAX: usize = 4;
/// Time after which a node that has lost all others decides by itself: its cluster has shrunk.
pub const ALONE_TIME: Duration = Duration::from_secs(3 * 24 * 3_600);

/// Times for which objects are kept. Zero means forever.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// Recordings and their transcripts.
    pub recordings: Duration,
    /// Chat files.
    pub files: Duration,
    /// Reports of rooms.
    pub reports: Duration,
    /// Chat, notes and polls of rooms.
    pub content: Duration,
}

impl Retention {
    /// The end of an object's retention; `None` if it is kept forever.
    pub(crate) fn expiry_ms(&self, entry: &Entry) -> Option<i64> {
        let keep = match entry.kind() {
            _ if entry.is_shared_content() => self.content,
            Kind::Recording | Kind::Transcript => self.recordings,
            Kind::File => self.files,
            Kind::Report | Kind::Connections => self.reports,
        };
        let keep_ms = [millis(keep), entry.delivered_keep_ms.0].into_iter().filter(|ms| *ms > 0).min()?;
        Some(entry.about.kept_since_ms.saturating_add(keep_ms))
    }

    /// The shortest time that is not forever.
    pub(crate) fn shortest(&self) -> Option<Duration> {
        [self.recordings, self.files, self.reports, self.content].into_iter().filter(|time| !time.is_zero()).min()
    }

    fn longer(self, other: Self) -> Self {
        let longer = |one: Duration, other: Duration| match one.is_zero() || other.is_zero() {
            true => Duration::ZERO,
            false => one.max(other),
        };
        Self {
            recordings: longer(self.recordings, other.recordings),
            files: longer(self.files, other.files),
            reports: longer(self.reports, other.reports),
            content: longer(self.content, other.content),
        }
    }
}

/// The time and the retention of one node, or of several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// Milliseconds since the epoch.
    pub time_ms: i64,
    /// The settings.
    pub retention: Retention,
}

impl Vote {
    pub(crate) fn has_expired(&self, entry: &Entry) -> bool {
        self.retention.expiry_ms(entry).is_some_and(|expiry_ms| expiry_ms <= self.time_ms)
    }

    /// The vote by which only that has expired which has by both.
    fn and(self, other: Self) -> Self {
        Self { time_ms: self.time_ms.min(other.time_ms), retention: self.retention.longer(other.retention) }
    }
}

/// The nodes whose votes this node needs: the next ones by id.
pub(crate) fn voters(view: &View) -> Vec<MemberId> {
    let (before, after): (Vec<_>, Vec<_>) = view
        .living()
        .filter(|member| member.id != view.me && member.metadata.is_some())
        .map(|member| member.id.clone())
        .partition(|id| *id < view.me);
    after.into_iter().chain(before).take(VOTERS_MAX).collect()
}

/// This node's vote, and the latest ones of its voters.
#[derive(Debug)]
pub(crate) struct Agreement {
    retention: Retention,
    clock: SteadyClock,
    /// The combined votes of the other nodes, and when they arrived.
    others: Option<(Vote, Instant)>,
    decides_alone_at: Instant,
}

impl Agreement {
    /// `trusted` starts the [`SteadyClock`]. A node that finds no other one decides by itself after `alone_time`.
    pub(crate) fn new(retention: Retention, trusted: Calendar, alone_time: Duration) -> Self {
        Self { retention, clock: SteadyClock::new(trusted), others: None, decides_alone_at: trusted.at + alone_time }
    }

    /// Takes the answers of the voters. `has_others`: another node lives, even if none has answered.
    pub(crate) fn count(&mut self, votes: impl Iterator<Item = Vote>, has_others: bool, now: Instant) {
        self.others = votes.reduce(Vote::and).map(|vote| (vote, now));
        if has_others {
            self.decides_alone_at = now + ALONE_TIME;
        }
    }

    pub(crate) fn own(&mut self, now: Calendar) -> Vote {
        Vote { time_ms: self.clock.read(now).earliest_ms, retention: self.retention }
    }

    /// `None` while this node has to wait for others.
    pub(crate) fn agreed(&mut self, now: Calendar) -> Option<Vote> {
        let own = self.own(now);
        match self.others(now.at) {
            Some(others) => Some(own.and(others)),
            None => (now.at >= self.decides_alone_at).then_some(own),
        }
    }

    /// The bounds of this node's clock, and of those of its voters.
    pub(crate) fn time(&mut self, now: Calendar) -> TimeBounds {
        let own = self.clock.read(now);
        let Some(others) = self.others(now.at) else { return own };
        TimeBounds { earliest_ms: own.earliest_ms.min(others.time_ms), latest_ms: own.latest_ms.max(others.time_ms) }
    }

    fn others(&self, now: Instant) -> Option<Vote> {
        let (vote, at) = self.others?;
        Some(Vote { time_ms: Calendar { at, unix_ms: vote.time_ms }.unix_ms(now), ..vote })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    const DAY: Duration = Duration::from_secs(24 * 3_600);

    fn vote(day: u32, keep_days: u32) -> Vote {
        Vote {
            time_ms: millis(DAY * day),
            retention: Retention { recordings: DAY * keep_days, ..Retention::default() },
        }
    }

    fn node(own: Vote, alone_time: Duration) -> (Agreement, Calendar) {
        let now = Calendar { at: clock::now(), unix_ms: own.time_ms };
        (Agreement::new(own.retention, now, alone_time), now)
    }

    fn later(now: Calendar, time: Duration) -> Calendar {
        Calendar { at: now.at + time, unix_ms: now.unix_ms + millis(time) }
    }

    #[test]
    fn earliest_clock_and_longest_retention_count() {
        for (own, others, agreed) in [
            (vote(700, 180), [vote(500, 180), vote(500, 180)], vote(500, 180)),
            (vote(500, 1), [vote(500, 180), vote(500, 1)], vote(500, 180)),
            (vote(500, 180), [vote(700, 1), vote(500, 0)], vote(500, 0)),
        ] {
            let (mut agreement, now) = node(own, Duration::ZERO);
            agreement.count(others.into_iter(), true, now.at);
            assert_eq!(agreement.agreed(now), Some(agreed));
        }
    }

    #[test]
    fn node_that_has_lost_the_others_waits_three_days() {
        let (mut agreement, now) = node(vote(500, 1), Duration::ZERO);
        assert_eq!(agreement.agreed(now), Some(vote(500, 1)), "it has never had any");

        agreement.count([].into_iter(), true, now.at);
        assert_eq!(agreement.agreed(later(now, DAY * 2)), None);
        assert_eq!(agreement.agreed(later(now, DAY * 3)), Some(vote(503, 1)));
    }

    #[test]
    fn node_with_a_slow_clock_dates_objects_by_the_others() {
        let (mut agreement, now) = node(vote(300, 180), ALONE_TIME);
        agreement.count([vote(500, 180)].into_iter(), true, now.at);
        assert_eq!(agreement.time(later(now, DAY)).latest_ms, millis(DAY * 501));
    }
}
