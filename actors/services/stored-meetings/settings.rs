//! The settings of a meeting, changes to them, and the tags with which a room begins.

use super::room_use::SeenRoom;
use super::schedule::Schedule;
use starling_meeting::Lock;
use starling_protocol::Realm;
use std::collections::{BTreeMap, BTreeSet};

/// Longest title, characters: as long as a room name that is typed on the meeting page.
pub const TITLE_CHARS_MAX: usize = 256;

/// The settings that a meeting keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// The title for pages and invitations.
    pub title: Option<String>,
    /// Whether guests wait until a host admits them.
    pub has_waiting_room: bool,
    /// Whether guests wait until a host has entered.
    pub waits_for_host: bool,
    /// Locks for everybody.
    pub locks: BTreeSet<Lock>,
    /// Whether guests are viewers.
    pub is_webinar: bool,
    /// Whether the public chat, notes and polls are stored when a room ends.
    pub keeps_content: bool,
    /// The value by which pages recognise the key of an end-to-end encrypted meeting.
    pub key_check: Option<String>,
}

impl Settings {
    /// Whether the settings restrict guests.
    pub fn restrict_guests(&self) -> bool {
        self.has_waiting_room || self.waits_for_host || !self.locks.is_empty() || self.is_webinar
    }

    /// Tags that give a new room these settings.
    pub fn tags(&self) -> BTreeMap<&'static str, String> {
        let locks: Vec<&str> = self.locks.iter().map(|lock| lock.name()).collect();
        let tags = [
            self.has_waiting_room.then(|| ("starling.entry", "waiting".to_owned())),
            self.waits_for_host.then(|| ("starling.wait_for_host", "true".to_owned())),
            (!locks.is_empty()).then(|| ("starling.locks", locks.join(","))),
            self.is_webinar.then(|| ("starling.webinar", "true".to_owned())),
            self.keeps_content.then(|| ("starling.keep_content", "true".to_owned())),
            self.key_check.clone().map(|key_check| ("starling.key_check", key_check)),
        ];
        tags.into_iter().flatten().collect()
    }
}

/// New values for some of the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// The title for pages and invitations.
    pub title: Option<String>,
    /// Whether guests wait until a host admits them.
    pub has_waiting_room: Option<bool>,
    /// Whether guests wait until a host has entered.
    pub waits_for_host: Option<bool>,
    /// The locks to set or lift.
    pub locks: BTreeMap<Lock, bool>,
    /// Whether guests are viewers.
    pub is_webinar: Option<bool>,
    /// Whether the public chat, notes and polls are stored when a room ends.
    pub keeps_content: Option<bool>,
    /// Makes a new meeting an end-to-end encrypted one.
    pub key_check: Option<String>,
    /// `Some(None)` removes the date.
    pub schedule: Option<Option<Schedule>>,
    /// The names of all co-owners.
    pub co_owners: Option<BTreeSet<String>>,
    /// The realm of the host or the application that requests the PIN.
    pub pin_realm: Option<Option<Realm>>,
    /// A room of other people that is running when the meeting is first stored.
    pub foreign_room: Option<SeenRoom>,
}
