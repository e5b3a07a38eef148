//! The features that hosts can lock, and sets of them.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A feature that hosts can lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum Lock {
    /// Messages, files and new polls.
    Chat,
    /// Messages to single participants other than hosts.
    PrivateChat,
    /// Screen sharing, with its sound.
    Screen,
    /// The camera.
    Camera,
    /// Changes of the notes.
    Notes,
    /// Changes of the whiteboard, and the pointer on it.
    Whiteboard,
    /// The cameras of other guests.
    OtherCameras,
    /// The list of the other guests.
    People,
    /// Messages to everybody.
    PublicChat,
    /// Files in the chat.
    Files,
    /// New polls.
    Polls,
}

impl Lock {
    /// All locks.
    pub const ALL: [Self; 11] = [
        Self::Chat,
        Self::PrivateChat,
        Self::Screen,
        Self::Camera,
        Self::Notes,
        Self::Whiteboard,
        Self::OtherCameras,
        Self::People,
        Self::PublicChat,
        Self::Files,
        Self::Polls,
    ];

    /// Name in requests, tags and attributes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Chat => "chat",
            Self::PrivateChat => "private_chat",
            Self::Screen => "screen",
            Self::Camera => "camera",
            Self::Notes => "notes",
            Self::Whiteboard => "whiteboard",
            Self::OtherCameras => "other_cameras",
            Self::People => "people",
            Self::PublicChat => "public_chat",
            Self::Files => "files",
            Self::Polls => "polls",
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|lock| lock.name() == name.trim())
    }
}

/// A set of locks. Its text has their names, separated by commas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Locks(u16);

impl Locks {
    /// Reads the text of a set. Names of later versions are skipped.
    pub fn parse(names: &str) -> Self {
        names.split(',').filter_map(Lock::named).collect()
    }

    /// Whether the set has this lock.
    pub fn has(self, lock: Lock) -> bool {
        self.0 & (1 << lock as u8) != 0
    }

    /// Whether nothing is locked.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = Lock> {
        Lock::ALL.into_iter().filter(move |lock| self.has(*lock))
    }
}

impl FromIterator<Lock> for Locks {
    fn from_iter<I: IntoIterator<Item = Lock>>(locks: I) -> Self {
        Self(locks.into_iter().fold(0, |bits, lock| bits | (1 << lock as u8)))
    }
}

impl fmt::Display for Locks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.iter().map(Lock::name).collect();
        formatter.write_str(&names.join(","))
    }
}
