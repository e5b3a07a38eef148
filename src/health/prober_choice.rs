//! Choice of the nodes that probe this one. Pure.

use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId};
use std::collections::BTreeMap;

/// Stays with a prober that finds nothing wrong, and otherwise goes through all nodes.
#[derive(Debug, Default)]
pub(super) struct ProberChoice {
    /// Probers whose last report was missing or showed a problem, with the number of that failure.
    failed: BTreeMap<MemberId, u64>,
    failures: u64,
}

impl ProberChoice {
    /// Up to `count` probers. Each node begins with its successors by id, which spreads the work.
    pub(super) fn choose<'a>(&mut self, view: &'a View, count: usize) -> Vec<&'a Member> {
        self.failed.retain(|id, _| view.alive(id).is_some());
        let mut probers = view.living().filter(|member| member.link == LinkState::Up).collect::<Vec<_>>();
        let region = view.region_of(&view.me);
        probers.sort_by_cached_key(|it| {
            (it.health().fault.is_some(), self.failed.get(&it.id), it.region() != region, it.id < view.me)
        });
        probers.truncate(count);

        probers
    }

    pub(super) fn record(&mut self, prober: &MemberId, is_clean: bool) {
        if is_clean {
            self.failed.remove(prober);
        } else {
            self.failures += 1;
            self.failed.insert(prober.clone(), self.failures);
        }
    }
}
