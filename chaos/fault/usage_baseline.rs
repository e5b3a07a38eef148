//! No fault: the resource usage of all nodes at this point becomes the baseline for the end of the run. Pools and
//! allocators have grown to their usual size by now.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Measurement of the baseline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsageBaseline;

impl InjectableFault for UsageBaseline {
    const KIND: &'static str = "weigh";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        "the present resource usage becomes the baseline".into()
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.baseline = testbed.resource_usage().await;
        Ok(())
    }

    async fn revert(&self, _: usize, _: &mut Testbed) -> Result<(), TestbedError> {
        Ok(())
    }
}
