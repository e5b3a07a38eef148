//! Keeps passing states, such as one failed request, from being reported as problems. Pure.

use starling_cluster::member::Problem;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time for which a problem has to last.
fn patience(problem: Problem) -> Duration {
    // The first order of a certificate takes up to a minute.
    Duration::from_secs(if problem == Problem::NoCertificate { 90 } else { 5 })
}

/// The present problems, each with the time at which it began.
#[derive(Debug, Default)]
pub(super) struct Lasting(BTreeMap<Problem, Instant>);

impl Lasting {
    /// Takes the problems that are found now, and returns those that have lasted.
    pub(super) fn update(&mut self, found: BTreeSet<Problem>, now: Instant) -> BTreeSet<Problem> {
        self.0 = found.into_iter().map(|problem| (problem, self.0.get(&problem).copied().unwrap_or(now))).collect();
        self.0.iter().filter(|(problem, since)| now >= **since + patience(**problem)).map(|it| *it.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_counts_after_five_seconds_without_a_break() {
        let start = starling_runtime::clock::now();
        let mut lasting = Lasting::default();
        let counts =
            [(0, true), (4, false), (6, true), (10, true), (11, true), (12, false)].map(|(second, is_found)| {
                let found = BTreeSet::from_iter(is_found.then_some(Problem::DiskFull));
                lasting.update(found, start + Duration::from_secs(second)).len()
            });
        assert_eq!(counts, [0, 0, 0, 0, 1, 0]);
    }
}
