//! The outcome of a change of host for a room's participants.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A room's participants by the way in which they came back at its new host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Returns {
    /// Participants whose connections continued.
    pub kept: u32,
    /// Participants who resumed their sessions.
    pub resumed: u32,
    /// Participants who joined again, with new sessions.
    pub rejoined: u32,
    /// Participants who were not back after `waited_ms`.
    pub missing: u32,
    /// Time for which the host counted, milliseconds.
    pub waited_ms: u64,
}

impl fmt::Display for Returns {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kept, resumed, rejoined, missing, .. } = self;
        write!(
            formatter,
            "{kept} kept their connections, {resumed} resumed, {rejoined} joined again, {missing} not back"
        )
    }
}
