//! Full disk of a node: writes fail.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Full disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FullDisk {
    /// Number of the node.
    pub node: usize,
}

impl InjectableFault for FullDisk {
    const KIND: &'static str = "full";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        "the disk of the node is full".into()
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.set_disk_full(true)?)
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.set_disk_full(false)?)
    }
}
