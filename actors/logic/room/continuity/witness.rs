//! The witness of fencing terms: decides once whether host or standby continues a room's connections. A state machine without
//! I/O.

use serde::{Deserialize, Serialize};
use starling_cluster_types::member::MemberId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Stored decisions, about 100 bytes each. At the limit the witness repeats them, and makes no new ones.
pub(crate) const VERDICTS_MAX: usize = 65_536;
/// A decision is stored at least this long. No host uses only its reserved indices for as long.
pub(crate) const VERDICT_KEPT: Duration = Duration::from_secs(24 * 3_600);

/// The decisions of this node.
#[derive(Debug, Default)]
pub struct Witness {
    /// By host and number of the fencing term.
    verdicts: BTreeMap<(MemberId, u64), (Side, Instant)>,
}

impl Witness {
    /// Decides for the node that asks first, and repeats that decision to the other one. `None` if no decision can be stored.
    pub fn decide(&mut self, host: MemberId, term: u64, side: Side, now: Instant) -> Option<Side> {
        let key = (host, term);
        if let Some((decided, _)) = self.verdicts.get(&key) {
            return Some(*decided);
        }

        if self.verdicts.len() >= VERDICTS_MAX {
            self.verdicts.retain(|_, (_, at)| now.saturating_duration_since(*at) < VERDICT_KEPT);
        }

        // A decision that is not stored could later be made differently.
        if self.verdicts.len() >= VERDICTS_MAX {
            return None;
        }
        self.verdicts.insert(key, (side, now));
        Some(side)
    }
}

/// The two nodes that may continue a room's connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Side {
    /// The host, which wants to use all SRTP and SRTCP indices again.
    Host,
    /// The standby, which wants to continue from its checkpoints.
    Standby,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_witness_decides_once_for_the_node_that_asks_first() {
        let mut witness = Witness::default();
        let now = crate::tests::now();
        let host = || crate::tests::node_metadata("ND_a").member;
        for (term, first, second) in [(1, Side::Standby, Side::Host), (2, Side::Host, Side::Standby)] {
            for side in [first, second, first] {
                assert_eq!(witness.decide(host(), term, side, now), Some(first));
            }
        }
    }

    #[test]
    fn a_full_witness_makes_no_new_decision() {
        let mut witness = Witness::default();
        let now = crate::tests::now();
        let host = || crate::tests::node_metadata("ND_a").member;
        for term in 0..VERDICTS_MAX as u64 {
            assert!(witness.decide(host(), term, Side::Host, now).is_some());
        }
        assert_eq!(witness.decide(host(), u64::MAX, Side::Standby, now), None);
        assert!(witness.decide(host(), u64::MAX, Side::Standby, now + VERDICT_KEPT).is_some());
    }
}
