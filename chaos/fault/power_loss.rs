//! Power loss of a node's machine: unlike after `kill -9`, neither other nodes nor clients receive a reset.

use super::injectable::InjectableFault;
use super::{Crash, RestartMode};
use crate::history::FaultClass;
use crate::testbed::{DropRule, Testbed, TestbedError};

/// Power loss of a node, followed by a new start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PowerLoss {
    /// Number of the node.
    pub node: usize,
}

impl PowerLoss {
    const fn crash(&self) -> Crash {
        Crash { node: self.node, restart: RestartMode::Intact }
    }
}

impl InjectableFault for PowerLoss {
    const KIND: &'static str = "power loss";
    const CLASS: FaultClass = FaultClass::NodeFailure;

    fn description(&self) -> String {
        "all packets are dropped, then kill -9; starts again".into()
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.set_drop_rules(id, self.node, vec![DropRule::Everything])?;
        self.crash().inject(id, testbed).await
    }

    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.revert_network_fault(id)?;
        self.crash().revert(id, testbed).await
    }
}
