//! An overloaded node: its process runs for only a part of each period, as under the CPU limit of a control group.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Throttling of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Throttle {
    /// Number of the node.
    pub node: usize,
}

impl InjectableFault for Throttle {
    const KIND: &'static str = "throttle";
    const CLASS: FaultClass = FaultClass::NodeFailure;

    fn description(&self) -> String {
        "the process runs for 25 ms in every 100 ms".into()
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.throttle(id, self.node);
        Ok(())
    }

    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.end_throttle(id);
        Ok(())
    }
}
