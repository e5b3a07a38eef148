//! Counts how a room's participants come back after a change of its host, for operators.

use starling_actor_types::recovery::Returns;
use starling_protocol::id::NodeId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time after which a participant who is not back counts as missing. A room rebuilds sessions for as long.
pub(crate) const RECOVERY_WAIT: Duration = Duration::from_secs(30);

/// The source of a room's sessions at a new host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryCause {
    /// The replica of a lost host.
    Takeover {
        /// The lost host, if this node had the replica.
        from: Option<NodeId>,
    },
    /// A migration.
    Move,
    /// The state of resuming clients, because no replica was found.
    Rebuild,
}

/// The result of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryReport {
    /// The source of the sessions.
    pub cause: RecoveryCause,
    /// Counter of the epoch under which the room started here.
    pub epoch: u64,
    /// The participants, by the way in which they came back.
    pub returns: Returns,
    /// Time until the last participant was back; `None` if no interruption was measured.
    pub longest: Option<Duration>,
}

/// The way in which a participant comes back, from the least noticeable one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    Kept,
    Resumed,
    Rejoined,
}

#[derive(Debug)]
struct Awaited {
    /// A participant without media is back with its signalling.
    has_media: bool,
    way: Way,
}

/// A recovery in progress.
#[derive(Debug)]
pub(crate) struct Recovery {
    report: RecoveryReport,
    began: Instant,
    /// Participants who are not back yet, by identity.
    awaited: BTreeMap<String, Awaited>,
}

impl Recovery {
    pub(crate) fn new(cause: RecoveryCause, epoch: u64, began: Instant) -> Self {
        let report = RecoveryReport { cause, epoch, returns: Returns::default(), longest: None };
        Self { report, began, awaited: BTreeMap::new() }
    }

    /// Adds a participant of the former host.
    pub(crate) fn expect(&mut self, identity: &str, has_media: bool) {
        self.awaited.insert(identity.into(), Awaited { has_media, way: Way::Kept });
    }

    /// A participant's session has a client here: by a migration, or on a WebSocket.
    pub(crate) fn session_opened(&mut self, identity: &str, way: Way, now: Instant) {
        let Some(awaited) = self.awaited.get_mut(identity) else { return };
        awaited.way = awaited.way.max(way);

        if way == Way::Kept && self.report.cause == RecoveryCause::Move {
            // The former host relays the media until the client has switched.
            self.count(identity);
        } else if !awaited.has_media {
            self.media_arrived(identity, now);
        }
    }

    /// A participant's connection works at this host.
    pub(crate) fn media_arrived(&mut self, identity: &str, now: Instant) {
        let Some(way) = self.count(identity) else { return };
        if way != Way::Kept || self.report.cause != RecoveryCause::Move {
            self.report.longest = Some(now.saturating_duration_since(self.began));
        }
    }

    fn count(&mut self, identity: &str) -> Option<Way> {
        let way = self.awaited.remove(identity)?.way;
        let returns = &mut self.report.returns;
        match way {
            Way::Kept => returns.kept += 1,
            Way::Resumed => returns.resumed += 1,
            Way::Rejoined => returns.rejoined += 1,
        }
        Some(way)
    }

    /// The end of the wait; `None` in a new room, to which no client of a former host has come.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let is_empty = self.awaited.is_empty() && self.report.returns == Returns::default();
        let is_new_room = self.report.cause == RecoveryCause::Rebuild && is_empty;
        (!is_new_room).then(|| self.began + RECOVERY_WAIT)
    }

    /// A rebuilt room has no list of its participants, so it always waits for the deadline.
    pub(crate) fn is_complete(&self, now: Instant) -> bool {
        let is_everybody_back = self.awaited.is_empty() && self.report.cause != RecoveryCause::Rebuild;
        is_everybody_back || now >= self.began + RECOVERY_WAIT
    }

    /// The result so far; `None` for a new room.
    pub(crate) fn finish(mut self, now: Instant) -> Option<RecoveryReport> {
        self.deadline()?;
        let waited = now.saturating_duration_since(self.began);
        self.report.returns.missing = u32::try_from(self.awaited.len()).unwrap_or(u32::MAX);
        self.report.returns.waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        Some(self.report)
    }
}
