//! The wall clock of a node jumps and later jumps back, as after a manual correction. Its monotonic clock is not
//! affected.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Jump of a wall clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockJump {
    /// Number of the node.
    pub node: usize,
    /// Size of the jump.
    pub seconds: i32,
}

impl InjectableFault for ClockJump {
    const KIND: &'static str = "jump";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        format!("the wall clock of the node jumps by {:+} s and back", self.seconds)
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.set_clock(self.seconds)?)
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        Ok(testbed.nodes[self.node].service.set_clock(0)?)
    }
}
