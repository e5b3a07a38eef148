//! One stored meeting. Each setting has a version of its own, so that changes of different settings at different nodes all last.

use super::settings::{Change, Settings};
use serde::{Deserialize, Serialize};
use starling_meeting::Lock;
use starling_registry::{Version, version_after};
use std::collections::BTreeMap;

/// Rooms whose reports a meeting remembers, breakout rooms included; beyond them the oldest goes.
pub(crate) const ROOMS_MAX: usize = 200;

/// A value with the version of its last change, which decides their order.
type Versioned<T> = (Version, T);

/// The creation of a meeting. If two nodes create the same one, the earlier creation counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origin {
    /// Milliseconds since the epoch.
    pub(crate) created_ms: i64,
    /// The user to whom the meeting belongs.
    pub(crate) owner: Option<String>,
    /// Whether the owner has created it on the start page.
    pub(crate) is_reserved: bool,
}

/// A meeting, as nodes exchange and store it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredMeeting {
    pub(crate) room: String,
    /// Last deletion of a meeting in this room, milliseconds since the epoch. It wins over all changes that were made without it.
    pub(super) deleted_ms: i64,
    /// `None` once the meeting is deleted.
    pub(super) origin: Option<Origin>,
    /// Last recorded use, milliseconds since the epoch.
    pub(super) used_ms: i64,
    title: Versioned<Option<String>>,
    has_waiting_room: Versioned<bool>,
    waits_for_host: Versioned<bool>,
    /// By name, so that the locks of later versions are kept.
    locks: BTreeMap<String, Versioned<bool>>,
    /// Rooms in which the meeting took place, by sid: creation in seconds since the epoch, and the breakout room's number or 0.
    pub(crate) rooms: BTreeMap<String, (i64, usize)>,
}

impl StoredMeeting {
    /// A meeting with the default settings, or without `origin` a deletion.
    pub(super) fn new(room: &str, deleted_ms: i64, origin: Option<Origin>) -> Self {
        Self { room: room.to_owned(), deleted_ms, origin, ..Self::default() }
    }

    pub(crate) fn owner(&self) -> Option<&str> {
        self.origin.as_ref()?.owner.as_deref()
    }

    pub(crate) fn title(&self) -> Option<&str> {
        self.title.1.as_deref()
    }

    pub(crate) fn created_ms(&self) -> i64 {
        self.origin.as_ref().map_or(0, |origin| origin.created_ms)
    }

    pub(crate) fn is_reserved(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.is_reserved)
    }

    pub(crate) fn settings(&self) -> Settings {
        let is_locked = |lock: &Lock| self.locks.get(lock.name()).is_some_and(|(_, is_locked)| *is_locked);
        Settings {
            title: self.title.1.clone(),
            has_waiting_room: self.has_waiting_room.1,
            waits_for_host: self.waits_for_host.1,
            locks: Lock::ALL.into_iter().filter(is_locked).collect(),
        }
    }

    pub(super) fn apply(&mut self, change: &Change, now: Version) {
        fn set<T>(field: &mut Versioned<T>, value: Option<T>, now: Version) {
            if let Some(value) = value {
                *field = (version_after(field.0, now), value);
            }
        }
        set(&mut self.title, change.title.clone().map(Some), now);
        set(&mut self.has_waiting_room, change.has_waiting_room, now);
        set(&mut self.waits_for_host, change.waits_for_host, now);
        for (lock, is_locked) in &change.locks {
            set(self.locks.entry(lock.name().to_owned()).or_default(), Some(*is_locked), now);
        }
        self.used_ms = self.used_ms.max(now.0);
    }

    /// Merges another copy of this meeting.
    pub(super) fn merge(&mut self, other: Self) {
        fn later<T: Ord>(field: &mut T, other: T) {
            if *field < other {
                *field = other;
            }
        }
        if self.deleted_ms != other.deleted_ms {
            if self.deleted_ms < other.deleted_ms {
                *self = other;
            }
            return;
        }
        self.origin = self.origin.take().into_iter().chain(other.origin).min();
        later(&mut self.used_ms, other.used_ms);
        later(&mut self.title, other.title);
        later(&mut self.has_waiting_room, other.has_waiting_room);
        later(&mut self.waits_for_host, other.waits_for_host);
        for (name, lock) in other.locks {
            later(self.locks.entry(name).or_default(), lock);
        }
        for (sid, room) in other.rooms {
            later(self.rooms.entry(sid).or_default(), room);
        }
        while self.rooms.len() > ROOMS_MAX {
            let oldest = self.rooms.iter().min_by_key(|(_, room)| **room).map(|(sid, _)| sid.clone());
            self.rooms.remove(&oldest.unwrap_or_default());
        }
    }
}
