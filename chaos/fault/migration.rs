//! An operator migrates rooms to a node, one after the other.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::http_client::post_admin;
use crate::testbed::{Testbed, TestbedError};
use serde_json::json;
use std::time::Duration;

/// Timeout for one migration.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Migration of rooms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// Room names.
    pub rooms: Vec<String>,
    /// Number of the target node.
    pub to: usize,
}

impl InjectableFault for Migration {
    const KIND: &'static str = "relocation";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        format!("{} migrate to the node", self.rooms.join(", "))
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.to]
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        let Some(http) = testbed.responsive_node(None) else { return Ok(()) };
        let to = testbed.nodes[self.to].name.clone();
        let rooms = self.rooms.clone();

        // Other faults must not wait for the migrations.
        tokio::spawn(async move {
            for room in rooms {
                // A refused migration leaves the room on its host.
                let _ = post_admin(&http, &format!("rooms/{room}/move"), &json!({ "to": to }), TIMEOUT).await;
            }
        });

        Ok(())
    }

    async fn revert(&self, _: usize, _: &mut Testbed) -> Result<(), TestbedError> {
        Ok(())
    }
}
