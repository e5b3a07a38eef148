//! The space for the chat files of a meeting, and the parts of it that running uploads have reserved. Without I/O.

use crate::entry::{Entry, Person};
use crate::keys::Kind;
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Files of one meeting.
const FILES_MAX: u64 = 1_000;
/// Quarters of a meeting's space that one guest may use.
const QUARTERS_OF_GUEST: u64 = 1;
/// Quarters up to which guests may fill it. A guest can return as a new person, so the rest is kept for the hosts.
const QUARTERS_OF_ALL_GUESTS: u64 = 3;
/// Quarters up to which guests may fill a room in a day. They could otherwise start one meeting after another.
const QUARTERS_PER_DAY: u64 = 16;
const DAY_MS: i64 = 24 * 3_600_000;
/// Time for which a reservation lasts without a renewal. The space of an upload whose node has died is free after it.
const LEASE: Duration = Duration::from_secs(180);

/// Request for the space of one upload. It replaces an earlier one with the same id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// The file's id.
    pub(crate) id: String,
    pub(crate) room: RoomName,
    /// Files before this time belong to earlier meetings.
    pub(crate) meeting_start_ms: i64,
    pub(crate) person: Person,
    pub(crate) is_host: bool,
    pub(crate) bytes: u64,
}

/// A limit that a file would exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{scope}: the limit is {bytes} bytes in {files} files")]
pub struct QuotaError {
    scope: Scope,
    bytes: u64,
    files: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
enum Scope {
    #[error("the files of this room are too large together")]
    Meeting,
    #[error("your files in this meeting are too large together")]
    Guest,
    #[error("the files of this meeting are too large together, and the remaining space is for its hosts")]
    AllGuests,
    #[error("the files of the last 24 hours in this room are too large together")]
    Day,
}

#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    bytes: u64,
    files: u64,
}

impl Usage {
    fn add(&mut self, bytes: u64) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.files += 1;
    }

    fn check(self, scope: Scope, quarters: u64, meeting_bytes_max: u64) -> Result<(), QuotaError> {
        let bytes = meeting_bytes_max.saturating_mul(quarters) / 4;
        let files = FILES_MAX * quarters / 4;
        if self.bytes > bytes || self.files > files { Err(QuotaError { scope, bytes, files }) } else { Ok(()) }
    }
}

/// The reservations that this node has granted, by the files' ids, with their expiry.
#[derive(Debug, Default)]
pub(crate) struct Reservations(BTreeMap<String, (Reservation, Instant)>);

impl Reservations {
    /// Drops the reservations that have expired, and those whose files the catalog has.
    pub(crate) fn prune(&mut self, now: Instant, is_in_catalog: impl Fn(&str) -> bool) {
        self.0.retain(|id, (_, expiry)| now < *expiry && !is_in_catalog(id));
    }

    /// Grants a reservation if it fits beside the other ones and the room's `stored` objects.
    pub(crate) fn reserve<'a>(
        &mut self,
        new: Reservation,
        stored: impl Iterator<Item = &'a Entry>,
        meeting_bytes_max: u64,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), QuotaError> {
        let mut meeting = Usage::default();
        let mut own = Usage::default();
        let mut day = Usage::default();
        let mut count = |bytes: u64, time_ms: i64, is_own: bool| {
            if time_ms >= new.meeting_start_ms {
                meeting.add(bytes);
                if is_own {
                    own.add(bytes);
                }
            }
            if time_ms > now_ms - DAY_MS {
                day.add(bytes);
            }
        };

        for file in stored.filter(|entry| entry.kind() == Kind::File) {
            count(file.bytes(), file.about.time_ms, file.has(new.person));
        }

        let running = self.0.values().map(|(other, _)| other);
        for upload in running.filter(|other| other.room == new.room && other.id != new.id).chain([&new]) {
            count(upload.bytes, now_ms.max(new.meeting_start_ms), upload.person == new.person);
        }

        meeting.check(Scope::Meeting, 4, meeting_bytes_max)?;
        if !new.is_host {
            own.check(Scope::Guest, QUARTERS_OF_GUEST, meeting_bytes_max)?;
            meeting.check(Scope::AllGuests, QUARTERS_OF_ALL_GUESTS, meeting_bytes_max)?;
            day.check(Scope::Day, QUARTERS_PER_DAY, meeting_bytes_max)?;
        }

        self.0.insert(new.id.clone(), (new, now + LEASE));
        Ok(())
    }

    pub(crate) fn release(&mut self, id: &str) {
        self.0.remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::{Content, Description};
    use starling_runtime::clock;

    const START_MS: i64 = 10 * DAY_MS;

    /// Reserves bytes of a meeting's 100, and returns the limit that refuses them.
    fn refusal(reservations: &mut Reservations, stored: &[Entry], id: &str, person: &str, bytes: u64) -> Option<Scope> {
        let new = Reservation {
            id: id.into(),
            room: "room".into(),
            meeting_start_ms: START_MS,
            person: Person::with_identity(&person.into()),
            is_host: person == "host",
            bytes,
        };
        reservations.reserve(new, stored.iter(), 100, clock::now(), START_MS).err().map(|error| error.scope)
    }

    fn file(time_ms: i64, bytes: u64) -> Entry {
        Entry {
            about: Description { time_ms, ..Description::default() },
            content: Some(Content { bytes, ..Content::default() }),
            people: vec![Person::with_identity(&"ada".into())],
            ..Entry::default()
        }
    }

    #[test]
    fn running_uploads_count_and_guests_leave_room_for_hosts() {
        let mut reservations = Reservations::default();
        for (id, person, bytes, expected) in [
            ("a", "ada", 10, None),
            ("a", "ada", 20, None),
            ("b", "ada", 1, Some(Scope::Guest)),
            ("c", "bob", 25, None),
            ("d", "cy", 25, None),
            ("e", "dan", 1, Some(Scope::AllGuests)),
            ("f", "host", 25, None),
            ("g", "host", 1, Some(Scope::Meeting)),
        ] {
            assert_eq!(refusal(&mut reservations, &[file(START_MS, 5)], id, person, bytes), expected, "{id}");
        }
    }

    #[test]
    fn earlier_meetings_count_only_for_the_guests_of_the_same_day() {
        for (age_ms, bytes, person, expected) in [
            (1, 100, "ada", None),
            (1, 400, "ada", Some(Scope::Day)),
            (1, 400, "host", None),
            (DAY_MS, 400, "ada", None),
        ] {
            let stored = [file(START_MS - age_ms, bytes)];
            assert_eq!(refusal(&mut Reservations::default(), &stored, "a", person, 25), expected);
        }
    }

    #[test]
    fn space_of_a_dead_node_is_free_after_the_lease() {
        let mut reservations = Reservations::default();
        assert_eq!(refusal(&mut reservations, &[], "a", "host", 100), None);
        reservations.prune(clock::now(), |_| false);
        assert_eq!(refusal(&mut reservations, &[], "b", "host", 100), Some(Scope::Meeting));
        reservations.prune(clock::now() + LEASE, |_| false);
        assert_eq!(refusal(&mut reservations, &[], "b", "host", 100), None);
    }
}
