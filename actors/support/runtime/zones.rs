//! The spread of copies over zones, for objects, tables and replicas of recordings.
//!
//! A node without a zone may stand anywhere. Its copy needs no further one, and it is not sent one for the sake of zones: otherwise
//! the last node of a cluster that is getting its zones would receive everything.

use starling_backoff::Backoff;
use starling_cluster::View;
use starling_cluster::member::{Member, MemberId};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for which a write waits for its second copy. It is acknowledged after that, and the repair continues.
pub const SECOND_COPY_WAIT: Duration = Duration::from_secs(5);

/// Pauses between the attempts to reach another zone.
const RETRY: Backoff = Backoff::from_millis(50, 500);

/// The zones of the copies of something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spread<'a> {
    /// The zone whose loss would destroy all copies.
    only_zone: Option<&'a str>,
}

impl<'a> Spread<'a> {
    /// From the zone of each copy.
    pub fn of(zones: impl IntoIterator<Item = &'a str>) -> Self {
        let mut zones = zones.into_iter();
        let only_zone = zones.next().filter(|first| !first.is_empty() && zones.all(|zone| zone == *first));
        Self { only_zone }
    }

    /// For copies on these members.
    pub fn on<'b>(view: &'a View, holders: impl IntoIterator<Item = &'b MemberId>) -> Self {
        Self::of(holders.into_iter().map(|holder| view.zone_of(holder)))
    }

    /// Whether all copies are in one zone, and a copy in `zone` would outlast its loss.
    #[must_use]
    pub fn is_widened_by(self, zone: &str) -> bool {
        self.only_zone.is_some_and(|only_zone| !zone.is_empty() && zone != only_zone)
    }

    /// The living members on which a copy would widen the spread.
    pub fn widening(self, view: &View) -> impl Iterator<Item = &Member> {
        let living = self.only_zone.into_iter().flat_map(|_| view.living());
        living.filter(move |member| self.is_widened_by(member.zone()))
    }

    /// Moves the nodes that would widen the spread to the front, and otherwise keeps the order.
    pub fn prefer_widening(self, view: &View, nodes: &mut [MemberId]) {
        nodes.sort_by_key(|node| !self.is_widened_by(view.zone_of(node)));
    }
}

/// Repeats an attempt until it reports that no other zone lacks a copy, for at most `limit`. Returns false after that time.
pub async fn spread_within<F: Future<Output = bool>>(limit: Duration, mut attempt: impl FnMut() -> F) -> bool {
    let attempts = async {
        let mut pause = RETRY.first;
        while !attempt().await {
            sleep(pause).await;
            pause = RETRY.next(pause);
        }
    };
    timeout(limit, attempts).await.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;

    #[test]
    fn only_copies_in_one_zone_are_widened_and_only_by_another_zone() {
        let widening = |zones: &[&str]| ["", "a", "b"].map(|it| Spread::of(zones.iter().copied()).is_widened_by(it));
        for zones in [&["a"][..], &["a", "a"]] {
            assert_eq!(widening(zones), [false, false, true], "{zones:?}");
        }
        for zones in [&[][..], &[""], &["", ""], &["a", ""], &["a", "a", "c"]] {
            assert_eq!(widening(zones), [false; 3], "{zones:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_end_with_a_success_or_at_the_limit() {
        let mut results = [false, false, true].into_iter();
        assert!(spread_within(SECOND_COPY_WAIT, || ready(results.next().unwrap())).await);

        let began = crate::clock::now();
        assert!(!spread_within(SECOND_COPY_WAIT, || ready(false)).await);
        assert_eq!(crate::clock::now() - began, SECOND_COPY_WAIT);
    }
}
