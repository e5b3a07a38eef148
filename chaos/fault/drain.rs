//! An operator drains a node and later undrains it.

use super::injectable::InjectableFault;
use crate::history::FaultClass;
use crate::testbed::http_client::post_admin;
use crate::testbed::{Testbed, TestbedError};
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

/// Timeout of the request; a node responds as soon as the drain has started.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Pause before an undrain is repeated, because the node was paused or cut off.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const RETRIES_MAX: usize = 120;

/// Drain of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drain {
    /// Number of the node.
    pub node: usize,
}

impl Drain {
    fn path(&self, testbed: &Testbed, action: &str) -> String {
        format!("nodes/{}/{action}", testbed.nodes[self.node].name)
    }

    /// Returns whether the node has accepted the request.
    async fn request(&self, testbed: &Testbed, action: &str) -> bool {
        let Some(http) = testbed.responsive_node(Some(self.node)) else { return false };
        post_admin(&http, &self.path(testbed, action), &json!({}), TIMEOUT).await.is_ok()
    }
}

impl InjectableFault for Drain {
    const KIND: &'static str = "drain";
    const CLASS: FaultClass = FaultClass::Planned;

    fn description(&self) -> String {
        "drain, then undrain".into()
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        // If the node fails in between, the crash takes the drain's place.
        self.request(testbed, "drain").await;
        Ok(())
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        if self.request(testbed, "undrain").await {
            return Ok(());
        }

        let http = testbed.nodes[self.node].http();
        let path = self.path(testbed, "undrain");
        tokio::spawn(async move {
            for _ in 0..RETRIES_MAX {
                if post_admin(&http, &path, &json!({}), TIMEOUT).await.is_ok() {
                    break;
                }
                sleep(RETRY_PAUSE).await;
            }
        });
        Ok(())
    }
}
