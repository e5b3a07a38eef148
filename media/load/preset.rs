//! Kinds of rooms. In each room, the first person speaks, and the other microphones are open and silent.

use serde::{Deserialize, Serialize};

/// Kind of room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Preset {
    /// Rooms of 20 with four microphones.
    Audio,
    /// Two people, who see each other in 720p.
    Call,
    /// Eight people with cameras: the speaker in 720p, the others in 180p.
    Meeting,
    /// Rooms of 100 with one camera in 720p.
    Lecture,
}

impl Preset {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Audio => "audio",
            Self::Call => "call",
            Self::Meeting => "meeting",
            Self::Lecture => "lecture",
        }
    }

    /// People in each room, unless the number of rooms is given.
    #[must_use]
    pub const fn room_size(self) -> usize {
        match self {
            Self::Audio => 20,
            Self::Call => 2,
            Self::Meeting => 8,
            Self::Lecture => 100,
        }
    }

    /// Most people of a room who publish.
    #[must_use]
    pub const fn publishers(self) -> usize {
        match self {
            Self::Audio => 4,
            Self::Call | Self::Meeting => 25,
            Self::Lecture => 1,
        }
    }

    /// Heights of the tiles in which a person sees the cameras; the last one repeats. Empty without cameras.
    #[must_use]
    pub const fn tiles(self) -> &'static [u16] {
        match self {
            Self::Audio => &[],
            Self::Call | Self::Lecture => &[720],
            Self::Meeting => &[720, 180],
        }
    }
}
