//! Interface of a fault: its name and class, how to inject it and how to revert it.

use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// One type of fault.
pub(super) trait InjectableFault {
    /// Name in reports and in `history.json`. Invariants compare it too. Some names are older than those of the files.
    const KIND: &'static str;
    /// Invariants that may be broken meanwhile.
    const CLASS: FaultClass;
    /// Description for the report.
    fn description(&self) -> String;
    /// Numbers of the affected nodes; none by default.
    fn nodes(&self) -> Vec<usize> {
        Vec::new()
    }
    /// Injects the fault; `id` is its number in this run.
    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError>;
    /// Reverts the fault.
    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError>;
}
