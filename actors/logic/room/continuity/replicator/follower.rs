//! Replication state of one node that follows a room: its last acknowledged version, and the changes in flight.

use crate::continuity::document::Change;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Versions in flight to one node. Further changes wait, and follow in one message once these are acknowledged.
pub(crate) const REPLICA_WINDOW_VERSIONS: usize = 256;
/// Bytes in flight or waiting for one node and room, an eighth of a link's window. Beyond this a snapshot follows instead.
pub(crate) const REPLICA_WINDOW_BYTES: usize = starling_cluster_types::WINDOW_BYTES / 8;
/// Without an acknowledgement for this long, an empty change asks for one. A node that has missed a message answers with a
/// request for a snapshot; a node that is only slow is spared that work.
pub(crate) const REPLICA_RECEIPT_MAX: Duration = Duration::from_secs(2);
/// Unanswered empty changes after which a snapshot is sent all the same, in case the requests for one are lost.
pub(crate) const REPLICA_REMINDERS_MAX: u32 = 4;
/// Interval between two snapshots for one node.
pub(crate) const REPLICA_SNAPSHOT_PAUSE: Duration = Duration::from_millis(20);
/// A node without changes is sent an empty one this often, so that it keeps its replica.
pub(crate) const REPLICA_KEEPALIVE: Duration = Duration::from_secs(30);

/// A node that has, or will get, a replica.
#[derive(Debug)]
pub(crate) struct Follower {
    pub is_standby: bool,
    /// The previous standby: it keeps its replica until the standby has one.
    pub leaves: bool,
    /// The room may migrate to this node until this time.
    pub target_until: Option<Instant>,
    /// The last acknowledged version; 0 if none.
    pub has: u64,
    /// The last version that was sent; 0 if none.
    pub was_sent: u64,
    /// The version of the last snapshot. Earlier acknowledgements belong to an earlier replica.
    begun_at: u64,
    pub progress: Progress,
    /// The document exceeds the limits of the link or of the node, so waiting for the node would not end.
    pub is_over_limit: bool,
    /// No snapshot is sent before this time.
    rests_until: Instant,
}

/// Messages that the node needs next.
#[derive(Debug)]
pub(crate) enum Progress {
    /// A snapshot, from this time on.
    Due { at: Instant },
    /// Every change as it is made.
    Following(Flight),
    /// Nothing until `again_at`: the node is unreachable or refused the replica. Outputs do not wait for it.
    Away { again_at: Instant },
}

/// Changes in flight.
#[derive(Debug)]
pub(crate) struct Flight {
    /// Versions and their estimated bytes.
    sent: VecDeque<(u64, usize)>,
    bytes: usize,
    last: u64,
    /// Time of the last message or acknowledgement.
    at: Instant,
    /// A version was skipped. A snapshot follows once nothing is in flight.
    overflowed: bool,
    /// Changes after `last` that wait for the window, and the version that they lead to. `bytes` includes them.
    backlog: Option<(u64, Vec<Change>)>,
    /// Empty changes since the last acknowledgement.
    reminders: u32,
}

impl Follower {
    pub(crate) fn new(now: Instant) -> Self {
        let progress = Progress::Due { at: now };
        Self {
            is_standby: false,
            leaves: false,
            target_until: None,
            has: 0,
            was_sent: 0,
            begun_at: 0,
            progress,
            is_over_limit: false,
            rests_until: now,
        }
    }

    /// Whether the node is reachable and has, or will get, a replica. Only then do outputs wait for it.
    pub(crate) fn holds(&self) -> bool {
        !matches!(self.progress, Progress::Away { .. })
    }

    /// Whether nothing needs the node's replica any more.
    pub(crate) fn is_useless(&self) -> bool {
        !self.is_standby && !self.leaves && self.target_until.is_none()
    }

    /// Whether a snapshot has to be sent now.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        match self.progress {
            Progress::Due { at } | Progress::Away { again_at: at } => at.max(self.rests_until) <= now,
            Progress::Following(_) => false,
        }
    }

    /// The node needs a snapshot.
    pub(crate) fn begins_anew(&mut self, now: Instant) {
        self.has = 0;
        self.progress = Progress::Due { at: now };
    }

    /// Registers a snapshot as sent. Changes follow from here on.
    pub(crate) fn sends_snapshot(&mut self, version: u64, now: Instant) {
        let sent = VecDeque::from([(version, 0)]);
        self.progress = Progress::Following(Flight {
            sent,
            bytes: 0,
            last: version,
            at: now,
            overflowed: false,
            backlog: None,
            reminders: 0,
        });

        self.was_sent = version;
        self.begun_at = version;
        self.rests_until = now + REPLICA_SNAPSHOT_PAUSE;
    }

    /// Registers the changes of a version as sent. Returns `false` if they must not be sent, because a snapshot is due or the window
    /// is full.
    pub(crate) fn takes(&mut self, version: u64, changes: &[Change], weight: usize, now: Instant) -> bool {
        let Progress::Following(flight) = &mut self.progress else { return false };
        if flight.overflowed {
            return false;
        }

        if flight.bytes + weight > REPLICA_WINDOW_BYTES {
            flight.overflowed = true;
            flight.backlog = None;
            self.drained(now);
            return false;
        }

        if flight.sent.len() >= REPLICA_WINDOW_VERSIONS || flight.backlog.is_some() {
            let (latest, backlog) = flight.backlog.get_or_insert_default();
            backlog.extend_from_slice(changes);
            *latest = version;
            flight.bytes += weight;
            return false;
        }

        if flight.sent.is_empty() {
            flight.at = now;
        }

        flight.sent.push_back((version, weight));
        flight.bytes += weight;
        flight.last = version;
        self.was_sent = version;
        true
    }

    /// Handles an acknowledgement.
    pub(crate) fn received(&mut self, version: u64, now: Instant) {
        let Progress::Following(flight) = &mut self.progress else { return };
        if version > flight.last || version < self.begun_at {
            return;
        }

        while let Some((_, weight)) = flight.sent.pop_front_if(|(sent, _)| *sent <= version) {
            flight.bytes -= weight;
        }

        flight.at = now;
        flight.reminders = 0;
        self.has = self.has.max(version);
        self.is_over_limit = false;
        self.drained(now);
    }

    /// Registers the waiting changes as sent, once nothing is in flight. Returns them with the versions before and after them.
    pub(crate) fn take_backlog(&mut self) -> Option<(u64, u64, Vec<Change>)> {
        let Progress::Following(flight) = &mut self.progress else { return None };
        let (version, changes) = flight.backlog.take_if(|_| flight.sent.is_empty())?;
        flight.sent.push_back((version, flight.bytes));
        self.was_sent = version;
        Some((std::mem::replace(&mut flight.last, version), version, changes))
    }

    /// Schedules the snapshot that replaces a skipped version, once nothing is in flight.
    fn drained(&mut self, now: Instant) {
        if let Progress::Following(flight) = &self.progress
            && flight.overflowed
            && flight.sent.is_empty()
        {
            self.progress = Progress::Due { at: now };
        }
    }

    /// Whether an empty change is due, so that the node keeps its replica.
    pub(crate) fn is_quiet(&self, now: Instant) -> bool {
        matches!(&self.progress, Progress::Following(flight) if flight.sent.is_empty() && now >= flight.at + REPLICA_KEEPALIVE)
    }

    /// Handles deadlines. Returns the version whose acknowledgement an empty change has to ask for.
    pub(crate) fn tick(&mut self, now: Instant) -> Option<u64> {
        self.target_until = self.target_until.filter(|until| now < *until);
        let Progress::Following(flight) = &mut self.progress else { return None };
        if flight.sent.is_empty() || now < flight.at + REPLICA_RECEIPT_MAX {
            return None;
        }
        if flight.reminders >= REPLICA_REMINDERS_MAX {
            self.progress = Progress::Due { at: now };
            return None;
        }

        flight.at = now;
        flight.reminders += 1;
        Some(flight.last)
    }

    pub(crate) fn next_deadline(&self) -> Instant {
        let progress = match &self.progress {
            Progress::Due { at } | Progress::Away { again_at: at } => (*at).max(self.rests_until),
            Progress::Following(flight) if flight.sent.is_empty() => flight.at + REPLICA_KEEPALIVE,
            Progress::Following(flight) => flight.at + REPLICA_RECEIPT_MAX,
        };
        self.target_until.map_or(progress, |until| until.min(progress))
    }
}
