//! The modes of the waiting room.

use serde::{Deserialize, Serialize};

/// Rule for participants without the host's grant who join.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum EntryMode {
    /// They enter at once.
    #[default]
    Open,
    /// They wait until a host admits them.
    Waiting,
    /// They wait, and hosts are not asked.
    Locked,
}

impl EntryMode {
    /// Name in requests, events and the attribute of participants who wait.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Waiting => "waiting",
            Self::Locked => "locked",
        }
    }
}
