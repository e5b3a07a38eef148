//! Decides whether a data directory has been away for so long that it would bring deleted data back. Pure.

use starling_objects::TOMBSTONE_KEPT_MS;

const DAY_MS: i64 = 24 * 3_600_000;
/// Longest absence after which the cluster still has all deletions that the directory has missed.
pub(super) const ABSENCE_MAX_MS: i64 = TOMBSTONE_KEPT_MS - DAY_MS;

/// Signs that the cluster has served without this directory. Times are milliseconds since the epoch.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// For each other living node, the start of its own long absence, if it had one.
    pub(super) pauses: Vec<Option<i64>>,
    /// The last change of a table in the bucket.
    pub(super) bucket_written_ms: Option<i64>,
    /// Other nodes or the bucket exist, but do not answer.
    pub(super) is_incomplete: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The whole cluster was off, so that the directory has missed nothing.
    ClusterWasOff,
    Outdated,
    Undecided,
}

/// The verdict on a directory that has last served at this time, which is longer ago than [`ABSENCE_MAX_MS`].
pub(super) fn judge(served_ms: i64, evidence: &Evidence) -> Verdict {
    let has_stopped_too = |time_ms: i64| time_ms <= served_ms + DAY_MS;
    if !evidence.pauses.is_empty() {
        let latest_ms = evidence.pauses.iter().flatten().copied().max();
        return if latest_ms.is_some_and(has_stopped_too) { Verdict::ClusterWasOff } else { Verdict::Outdated };
    }

    match evidence.bucket_written_ms {
        Some(written_ms) if !has_stopped_too(written_ms) => Verdict::Outdated,
        _ if evidence.is_incomplete => Verdict::Undecided,
        _ => Verdict::ClusterWasOff,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVED_MS: i64 = 500 * DAY_MS;

    #[test]
    fn directory_is_outdated_if_another_node_has_served_longer() {
        for (days, verdict) in [
            (vec![None], Verdict::Outdated),
            (vec![Some(510)], Verdict::Outdated),
            (vec![Some(500), Some(510)], Verdict::Outdated),
            (vec![Some(500), None], Verdict::ClusterWasOff),
            (vec![Some(400)], Verdict::ClusterWasOff),
        ] {
            let pauses = days.iter().map(|day| day.map(|day| day * DAY_MS)).collect();
            assert_eq!(judge(SERVED_MS, &Evidence { pauses, ..Evidence::default() }), verdict, "{days:?}");
        }
    }

    #[test]
    fn node_that_is_alone_goes_by_its_bucket_and_waits_for_former_members() {
        let alone = |day: Option<i64>, is_incomplete| {
            let bucket_written_ms = day.map(|day| day * DAY_MS);
            judge(SERVED_MS, &Evidence { pauses: Vec::new(), bucket_written_ms, is_incomplete })
        };
        assert_eq!([alone(None, false), alone(Some(500), false)], [Verdict::ClusterWasOff; 2]);
        assert_eq!([alone(Some(590), true), alone(None, true)], [Verdict::Outdated, Verdict::Undecided]);
    }
}
