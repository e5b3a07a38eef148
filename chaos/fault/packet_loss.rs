//! Packet loss of gossip and media on the way to every node.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{DropRule, Testbed, TestbedError};

/// Packet loss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PacketLoss {
    /// Lost datagrams, percent.
    pub percent: u8,
}

impl InjectableFault for PacketLoss {
    const KIND: &'static str = "loss";
    const CLASS: FaultClass = FaultClass::Load;

    fn description(&self) -> String {
        format!("{} % of all datagrams are lost", self.percent)
    }

    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        (0..testbed.nodes.len())
            .try_for_each(|node| testbed.set_drop_rules(id, node, vec![DropRule::Random(self.percent)]))
    }

    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.revert_network_fault(id)
    }
}
