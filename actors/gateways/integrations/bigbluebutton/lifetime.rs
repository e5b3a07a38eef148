//! Decides when an open meeting ends by itself. Without I/O.

use super::meeting::Meeting;

const MINUTE_MS: i64 = 60_000;

/// The people in a meeting's rooms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Nobody,
    OnlyViewers,
    /// At least one moderator, or people whose roles do not matter.
    Moderated,
    /// The room does not answer, or may run on the other side of a partition.
    Unknown,
}

/// The observations of one coordinator. Its successor begins again, so that people have time to return after an outage.
#[derive(Debug)]
pub(super) struct Lifetime {
    occupied_ms: i64,
    moderated_ms: i64,
}

impl Lifetime {
    pub(super) fn new(now_ms: i64) -> Self {
        Self { occupied_ms: now_ms, moderated_ms: now_ms }
    }

    /// Returns the reason if the meeting has to end.
    pub(super) fn observe(&mut self, meeting: &Meeting, presence: Presence, now_ms: i64) -> Option<&'static str> {
        if presence != Presence::Nobody {
            self.occupied_ms = now_ms;
        }
        if presence != Presence::OnlyViewers {
            self.moderated_ms = now_ms;
        }

        let settings = meeting.settings();
        let has_passed = |since_ms: i64, minutes: u32| now_ms - since_ms > i64::from(minutes) * MINUTE_MS;
        let idle_minutes = if meeting.started_ms.is_some() { settings.empty_minutes } else { settings.unused_minutes };
        if settings.duration_minutes > 0 && has_passed(meeting.origin.created_ms, settings.duration_minutes) {
            Some("its duration is over")
        } else if has_passed(self.occupied_ms.max(meeting.used_ms).max(meeting.start_ms()), idle_minutes) {
            Some("it is empty")
        } else {
            settings
                .unmoderated_minutes
                .filter(|minutes| has_passed(self.moderated_ms, *minutes))
                .map(|_| "it has no moderator")
        }
    }
}
