//! Slow disk of a node: each `fsync` takes up to seconds.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Slow disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowDisk {
    /// Number of the node.
    pub node: usize,
    /// Duration of each `fsync`, milliseconds.
    pub sync_ms: u32,
}

impl InjectableFault for SlowDisk {
    const KIND: &'static str = "slow";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        format!("each fsync on the disk of the node takes {} ms", self.sync_ms)
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.slow_disk(self.sync_ms)?)
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.slow_disk(0)?)
    }
}
