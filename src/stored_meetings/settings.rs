//! The settings of a meeting, changes to them, and the tags with which a room begins.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Longest title, characters: as long as a room name that is typed on the meeting page.
pub(crate) const TITLE_CHARS_MAX: usize = 256;

/// A feature that hosts can lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Lock {
    Chat,
    PrivateChat,
    Screen,
    Camera,
    Notes,
    Whiteboard,
}

impl Lock {
    pub(crate) const ALL: [Self; 6] =
        [Self::Chat, Self::PrivateChat, Self::Screen, Self::Camera, Self::Notes, Self::Whiteboard];

    pub(super) fn name(self) -> String {
        serde_json::to_value(self).ok().and_then(|name| name.as_str().map(str::to_owned)).unwrap_or_default()
    }
}

/// The settings that a meeting keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) title: Option<String>,
    pub(crate) has_waiting_room: bool,
    pub(crate) waits_for_host: bool,
    /// Locks for everybody.
    pub(crate) locks: BTreeSet<Lock>,
}

impl Settings {
    /// Whether the settings restrict guests.
    pub(crate) fn restrict_guests(&self) -> bool {
        self.has_waiting_room || self.waits_for_host || !self.locks.is_empty()
    }

    /// Tags that give a new room these settings.
    pub(crate) fn tags(&self) -> BTreeMap<&'static str, String> {
        let locks: Vec<String> = self.locks.iter().map(|lock| lock.name()).collect();
        let tags = [
            self.has_waiting_room.then(|| ("starling.entry", "waiting".to_owned())),
            self.waits_for_host.then(|| ("starling.wait_for_host", "true".to_owned())),
            (!locks.is_empty()).then(|| ("starling.locks", locks.join(","))),
        ];
        tags.into_iter().flatten().collect()
    }
}

/// New values for some of the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) title: Option<String>,
    pub(crate) has_waiting_room: Option<bool>,
    pub(crate) waits_for_host: Option<bool>,
    pub(crate) locks: BTreeMap<Lock, bool>,
}
