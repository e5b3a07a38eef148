//! Network partitions: nodes are cut off from each other completely or in part. Clients reach every node, except
//! where their media or its public link are blocked.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{DropRule, Testbed, TestbedError};
use std::collections::BTreeSet;

/// Partition; variants name the node by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partition {
    /// The first nodes, as many as this number, and the others receive nothing from each other.
    Split(usize),
    /// The node and the others receive nothing from each other.
    Isolated(usize),
    /// The node receives nothing from the others; they receive its packets.
    Inbound(usize),
    /// Gossip between the node and the others is blocked; links stay open.
    Gossip(usize),
    /// Links between the node and the others are blocked; gossip continues.
    Links(usize),
    /// The node receives no media from clients.
    Media(usize),
    /// Only the cluster port of the node works, as if its public link were cut.
    Public(usize),
}

impl Partition {
    fn centre(self) -> usize {
        match self {
            Self::Split(node)
            | Self::Isolated(node)
            | Self::Inbound(node)
            | Self::Gossip(node)
            | Self::Links(node)
            | Self::Public(node)
            | Self::Media(node) => node,
        }
    }

    /// Rule that drops packets on their way to a node, in a cluster of `count` nodes.
    fn drop_rule(self, node: usize, count: usize) -> Option<DropRule> {
        let others = |side: &dyn Fn(usize) -> bool| {
            let blocked: BTreeSet<usize> = (0..count).filter(|other| side(*other) != side(node)).collect();
            Some(blocked).filter(|blocked| !blocked.is_empty())
        };
        let centre = self.centre();

        match self {
            Self::Split(size) => others(&|node| node < size).map(DropRule::From),
            Self::Isolated(_) => others(&|node| node == centre).map(DropRule::From),
            Self::Inbound(_) if node == centre => others(&|node| node == centre).map(DropRule::From),
            Self::Gossip(_) => others(&|node| node == centre).map(DropRule::Gossip),
            Self::Links(_) => others(&|node| node == centre).map(DropRule::Links),
            Self::Media(_) if node == centre => Some(DropRule::Media),
            Self::Public(_) if node == centre => Some(DropRule::Public),
            Self::Inbound(_) | Self::Media(_) | Self::Public(_) => None,
        }
    }
}

impl InjectableFault for Partition {
    const KIND: &'static str = "cut";
    const CLASS: FaultClass = FaultClass::Network;

    fn description(&self) -> String {
        match self {
            Self::Split(size) => format!("the first {size} nodes and the others receive nothing from each other"),
            Self::Isolated(_) => "the node and the others receive nothing from each other".into(),
            Self::Inbound(_) => "the node receives nothing from the others".into(),
            Self::Gossip(_) => "no gossip between the node and the others".into(),
            Self::Links(_) => "no links between the node and the others".into(),
            Self::Media(_) => "the node receives no media from clients".into(),
            Self::Public(_) => "the node and clients receive nothing from each other".into(),
        }
    }

    fn nodes(&self) -> Vec<usize> {
        if let Self::Split(size) = self { (0..*size).collect() } else { vec![self.centre()] }
    }

    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        let count = testbed.nodes.len();
        for node in 0..count {
            if let Some(drop_rule) = self.drop_rule(node, count) {
                testbed.set_drop_rules(id, node, vec![drop_rule])?;
            }
        }
        Ok(())
    }

    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.revert_network_fault(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_drops_its_packets_at_its_nodes() {
        let from = |nodes: &[usize]| Some(DropRule::From(nodes.iter().copied().collect()));
        let all = |partition: Partition| (0..3).map(|node| partition.drop_rule(node, 3)).collect::<Vec<_>>();
        assert_eq!(all(Partition::Split(1)), [from(&[1, 2]), from(&[0]), from(&[0])]);
        assert_eq!(all(Partition::Isolated(1)), [from(&[1]), from(&[0, 2]), from(&[1])]);
        assert_eq!(all(Partition::Inbound(1)), [None, from(&[0, 2]), None]);
        assert_eq!(all(Partition::Media(2)), [None, None, Some(DropRule::Media)]);
        assert!(matches!(
            all(Partition::Gossip(0))[..],
            [Some(DropRule::Gossip(_)), Some(DropRule::Gossip(_)), Some(DropRule::Gossip(_))]
        ));
    }
}
