//! Settings of the audit trail.

use super::duration;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The audit trail. No counterpart in LiveKit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Audit {
    /// Time for which an entry of the audit trail is stored, with its names and address; 0 = until the trail is full.
    #[serde(with = "duration")]
    pub keep: Duration,
}

impl Default for Audit {
    fn default() -> Self {
        Self { keep: Duration::from_secs(90 * 24 * 3_600) }
    }
}
