//! Epochs: numbered placements of a room.

use serde::{Deserialize, Serialize};
use starling_cluster_types::member::MemberId;

/// One placement of a room. Epochs are ordered by counter, then by the deciding node, so that two directory nodes never
/// create equal ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// Greater than the counter of every earlier placement that the deciding node had received.
    pub counter: u64,
    /// The process of the directory node that decided.
    pub decider: MemberId,
}

impl std::fmt::Display for Epoch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}/{}", self.counter, self.decider)
    }
}

/// Requested properties of a room that does not exist yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomHints {
    /// Most participants that the room may have; 0 = unspecified.
    pub max_participants: u32,
    /// Region of the room; empty = unspecified.
    pub region: String,
    /// A client resumes, so the room has run. The directory node learns this from [`crate::Message::Needed`].
    #[serde(skip)]
    pub is_return: bool,
}

/// The host of a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    /// The process of the node that hosts the room.
    pub host: MemberId,
    /// The room's epoch, for [`crate::Input::Attach`] at the host.
    pub epoch: Epoch,
}
