//! Batched changes of participants.

use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Interval of batches (LiveKit's 3 s).
pub(crate) const UPDATE_BATCH_INTERVAL: Duration = Duration::from_secs(3);

/// Shortest interval of batches that list a member of the audience.
pub(crate) const LISTING_INTERVAL: Duration = Duration::from_millis(500);

/// Time for which a departure is repeated to clients that resume, milliseconds. A session that is away for longer has ended.
const DEPARTURE_KEPT_MS: i64 = 60_000;
const DEPARTURES_MAX: usize = 200;

/// Batched changes, in the order of each session's first one. Only the latest change of a session is kept.
#[derive(Debug, Default)]
pub(crate) struct Updates {
    pub waiting: Vec<Update>,
    pub due: Option<Instant>,
    /// Time of the last batch.
    pub sent_at: Option<Instant>,
    /// Clients that may have missed updates of participants without tracks, because the previous host has failed.
    pub lacking_roster: VecDeque<String>,
    /// When the next of these clients receive the roster.
    pub roster_due: Option<Instant>,
    /// The last updates of those who have recently left, each with its Unix time in milliseconds.
    departures: VecDeque<(i64, Update)>,
}

/// The change of one session.
#[derive(Debug)]
pub(crate) struct Update {
    pub sid: String,
    pub identity: ParticipantIdentity,
    /// `lk::ParticipantInfo`.
    pub info: Blob,
}

impl Update {
    pub(crate) fn of(info: &lk::ParticipantInfo) -> Self {
        Self { sid: info.sid.clone(), identity: info.identity.as_str().into(), info: Blob::of(info) }
    }
}

impl Updates {
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.due.into_iter().chain(self.roster_due).min()
    }

    /// Brings a waiting batch forward as far as [`LISTING_INTERVAL`] allows, and returns its time.
    pub(crate) fn hasten(&mut self, now: Instant) -> Option<Instant> {
        let earliest = self.sent_at.map_or(now, |at| now.max(at + LISTING_INTERVAL));
        self.due = self.due.map(|due| due.min(earliest));
        self.due
    }

    pub(crate) fn add_departure(&mut self, update: Update, now_ms: i64) {
        self.departures.retain(|(at_ms, _)| *at_ms > now_ms - DEPARTURE_KEPT_MS);
        if self.departures.len() == DEPARTURES_MAX {
            self.departures.pop_front();
        }
        self.departures.push_back((now_ms, update));
    }

    /// The recent departures that a client may have missed since it has joined.
    pub(crate) fn departures_since(&self, joined_ms: i64, now_ms: i64) -> impl Iterator<Item = &Update> {
        let since_ms = joined_ms.max(now_ms - DEPARTURE_KEPT_MS);
        self.departures.iter().filter(move |(at_ms, _)| *at_ms >= since_ms).map(|(_, update)| update)
    }

    /// Drops the batched change of a session.
    pub(crate) fn forget(&mut self, sid: &str) {
        self.waiting.retain(|info| info.sid != sid);
    }

    /// Adds a change to the batch. It keeps the place of the session's first change, so that the end of an older
    /// session stays before the start of the next one.
    pub(crate) fn add(&mut self, info: Update, now: Instant) {
        self.due.get_or_insert(now + UPDATE_BATCH_INTERVAL);
        match self.waiting.iter_mut().find(|waiting| waiting.sid == info.sid) {
            Some(waiting) => *waiting = info,
            None => self.waiting.push(info),
        }
    }

    /// Removes the batched changes of an identity. Returns the ends of its earlier sessions, which must be sent before
    /// this update.
    pub(crate) fn take_earlier_sessions(&mut self, update: &Update) -> Vec<Update> {
        let of_identity = self.waiting.extract_if(.., |waiting| waiting.identity == update.identity);
        of_identity.filter(|waiting| waiting.sid != update.sid).collect()
    }
}
