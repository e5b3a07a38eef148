//! Whose a room is that has the name of a stored meeting. Anybody can type a name that an application or a colleague uses too.

use serde::{Deserialize, Serialize};

/// A running room of a stored meeting's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenRoom {
    /// Id of the room.
    pub sid: String,
    /// Seconds since the epoch.
    pub created_s: i64,
    /// Number of the breakout room, or 0.
    pub breakout: usize,
}

/// The consequence of a join for its room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoomUse {
    /// The room belongs to the meeting, unless it is [`Self::Foreign`].
    Own,
    /// The room belongs to the meeting only once an owner joins.
    Undecided,
    /// The room never belongs to the meeting.
    Foreign,
}

/// A room that has a meeting's name, but is not the owner's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct OtherRoom {
    /// Whether it stays so after an owner has joined.
    pub is_foreign: bool,
    /// Seconds since the epoch.
    pub created_s: i64,
    /// Number of the breakout room, or 0.
    pub breakout: usize,
}
