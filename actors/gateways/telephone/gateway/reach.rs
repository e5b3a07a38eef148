//! Whether a silent node has failed, or this one is cut off from it. Without I/O.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Nodes that fall silent within this time of each other count as lost together.
const TOGETHER: Duration = Duration::from_secs(10);

/// The time since which each node has been silent; `None` while it is reached.
#[derive(Debug)]
pub(super) struct Reach<Node>(BTreeMap<Node, Option<Instant>>);

impl<Node: Ord> Reach<Node> {
    pub(super) const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Takes the nodes that may still run, this one included, and whether each is reached.
    pub(super) fn update(&mut self, nodes: impl IntoIterator<Item = (Node, bool)>, now: Instant) {
        let entry = |(node, is_reached): (Node, bool)| {
            let since = if is_reached { None } else { self.0.get(&node)?.or(Some(now)) };
            Some((node, since))
        };
        self.0 = nodes.into_iter().filter_map(entry).collect();
    }

    /// Whether more nodes were lost together with this one than are still reached.
    pub(super) fn is_cut_off_from(&self, node: &Node) -> bool {
        let Some(&Some(lost_at)) = self.0.get(node) else { return false };
        let lost = self.0.values().flatten().filter(|&&at| at.max(lost_at) - at.min(lost_at) <= TOGETHER);
        lost.count() > self.0.values().filter(|since| since.is_none()).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_loss_of_a_majority_at_once_cuts_a_node_off() {
        const NEVER: u64 = u64::MAX;

        let cases: [(&[u64], bool); 5] = [
            (&[5, NEVER], false),
            (&[5, 7, NEVER], true),
            (&[60, 5, NEVER], false),
            (&[5, 5, NEVER, NEVER], false),
            (&[5, 6, 9, NEVER, NEVER], true),
        ];

        for (silent_from_s, is_cut_off) in cases {
            let mut reach = Reach::new();
            let start = starling_runtime::clock::now();
            for second in 0..600 {
                reach.update(
                    silent_from_s.iter().map(|from| second < *from).enumerate(),
                    start + Duration::from_secs(second),
                );
            }
            assert_eq!(reach.is_cut_off_from(&0), is_cut_off, "{silent_from_s:?}");
        }
    }
}
