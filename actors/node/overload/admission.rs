//! Admission of people to a host. Joins are paced, so that their own work delays no sound, and each is charged until its media show
//! in the measured load. Joins that cannot start wait in a bounded queue.

use starling_cluster::member::Capacity;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Share of its CPU capacity up to which a node admits people. The rest absorbs key frames, moves and resumes.
const PEOPLE_CPU_SHARE: f64 = 0.85;
/// The same for new rooms; lower, so that latecomers still get into their meetings.
pub(super) const ROOMS_CPU_SHARE: f64 = 0.8;
/// Participants that a node admits whatever its load: so few are not its cause.
pub(super) const PARTICIPANTS_MIN: usize = starling_placement::PARTICIPANTS_MIN as usize;
/// CPU time of one join, milliseconds.
const JOIN_CPU_MS: f64 = 8.0;
/// CPU time of a refusal that has asked other nodes, milliseconds.
const REFUSAL_CPU_MS: f64 = 4.0;
/// Least CPU of the participants, with their signalling, as a multiple of that of their media.
const MEDIA_FACTOR: f64 = 1.3;
/// Largest share of the CPU capacity that joins may use.
const JOINS_CPU_SHARE: f64 = 0.4;
/// Joins that may start at once, as seconds of their rate.
const BURST_S: f64 = 0.2;
/// The charge for a person falls to 1/e in this time, in which tracks are published and bandwidth estimates rise.
const CHARGE_DECAY: Duration = Duration::from_secs(2);
/// Least charge for a person, thousandths of a core.
const PERSON_MILLICORES_MIN: f64 = 1.0;
/// Least lasting charge for a participant, thousandths of a core. Silent listeners use a third of it. A node filled by that measure could
/// neither resume all their sessions within a minute, nor forward a voice to them.
const SESSION_MILLICORES_MIN: f64 = 0.2;
/// Longest wait in the queue. LiveKit's SDKs wait 5 s for a WebSocket, and a signal node 6 s for the host.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(3);
/// Longest pause of a join for a strained node. The rest of its wait is left for its turn, so that strain alone refuses nobody.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Share of the process's CPU that joins may use after strain, if the declared capacity is larger. Those that have paused would
/// otherwise start all at once.
const STRAINED_CPU_SHARE: f64 = 0.5;
/// Time in which most of the work of a join is done: handshakes, offers to the others, and key frames.
const JOIN_WORK_TIME: Duration = Duration::from_millis(700);
/// Time after strain or overload in which joins are paced by the CPU that the process has, even if its declared capacity is larger.
const CAUTION_TIME: Duration = Duration::from_secs(60);
/// Waiting joins on the largest node.
const QUEUE_MAX: f64 = 4_096.0;
/// Weight of the newest measurement in the load.
const NEWEST_WEIGHT: f64 = 0.2;

/// The load of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) cpu_millicores: f64,
    /// The part of the media workers.
    pub(super) media_millicores: f64,
    pub(super) egress_mbps: f64,
    pub(super) participants: usize,
    /// Whether media begin to wait for the CPU. Joins then pause, but the node is not full.
    pub(super) is_strained: bool,
    pub(super) is_overloaded: bool,
}

/// The decision about a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Admitted,
    Refused,
}

/// Load, charges and waiting joins of one node. `T` identifies a waiting join.
#[derive(Debug)]
pub(super) struct Admission<T> {
    capacity: Capacity,
    pub(super) cpu_limit_millicores: u32,
    strained_at: Option<Instant>,
    overloaded_at: Option<Instant>,
    admitted_at: Option<Instant>,
    usage: Usage,
    /// CPU that remains in use when joins and refusals end. If those counted, a crowd would keep itself out of an empty node.
    lasting_millicores: f64,
    /// CPU time of the joins and refusals since the last measurement, milliseconds.
    passing_ms: f64,
    /// People whose media the measured load does not include yet.
    arriving: f64,
    /// Joins that may start now. Resumes make it negative.
    tokens: f64,
    at: Instant,
    /// Waiting joins with their deadlines.
    queue: VecDeque<(T, Instant)>,
    /// The time since which nobody has fitted.
    full_since: Option<Instant>,
}

impl<T> Admission<T> {
    pub(super) fn new(capacity: Capacity, cpu_limit_millicores: u32, now: Instant) -> Self {
        Self {
            capacity,
            cpu_limit_millicores,
            strained_at: None,
            overloaded_at: None,
            admitted_at: None,
            usage: Usage::default(),
            lasting_millicores: 0.0,
            passing_ms: 0.0,
            arriving: 0.0,
            tokens: 1.0,
            at: now,
            queue: VecDeque::new(),
            full_since: None,
        }
    }

    /// Adds the measurement of an interval of this length.
    pub(super) fn measured(&mut self, usage: Usage, length: Duration, now: Instant) {
        let average = |before: f64, newest: f64| before + (newest - before) * NEWEST_WEIGHT;
        let passing = std::mem::take(&mut self.passing_ms) / length.as_secs_f64();
        let lasting =
            (usage.cpu_millicores - passing).max(usage.media_millicores * MEDIA_FACTOR).min(usage.cpu_millicores);
        let reserved = usage.participants as f64 * SESSION_MILLICORES_MIN;
        self.lasting_millicores = average(self.lasting_millicores, lasting).max(reserved);
        let is_recent = |at: &Instant| now < *at + CAUTION_TIME;
        self.strained_at = usage.is_strained.then_some(now).or(self.strained_at.filter(is_recent));
        self.overloaded_at = usage.is_overloaded.then_some(now).or(self.overloaded_at.filter(is_recent));

        self.usage = Usage { egress_mbps: average(self.usage.egress_mbps, usage.egress_mbps), ..usage };
        self.advance(now);
    }

    /// Decides about a join, or returns `None` and queues it for [`Self::poll`].
    pub(super) fn join(&mut self, join: T, now: Instant) -> Option<Verdict> {
        self.advance(now);
        if self.queue.is_empty() && self.try_admit() {
            return Some(Verdict::Admitted);
        }
        if self.refuses_joins() {
            return Some(Verdict::Refused);
        }
        self.queue.push_back((join, now + WAIT_MAX));
        None
    }

    /// Records the return of a person who was there. Its work delays the joins.
    pub(super) fn resume(&mut self, now: Instant) {
        self.advance(now);
        self.tokens = (self.tokens - 1.0).max(-self.join_rate());
    }

    /// Records that this node, as the signal node, has refused a join.
    pub(super) fn count_refusal(&mut self) {
        self.passing_ms += REFUSAL_CPU_MS;
    }

    /// Returns the charge of an admitted join that has opened no session here.
    pub(super) fn refund(&mut self) {
        self.arriving = (self.arriving - 1.0).max(0.0);
        self.tokens += 1.0;
    }

    /// The next waiting join that is decided.
    pub(super) fn poll(&mut self, now: Instant) -> Option<(T, Verdict)> {
        self.advance(now);
        let is_late = self.queue.front()?.1 <= now;
        let verdict = if self.try_admit() { Verdict::Admitted } else { Verdict::Refused };
        let is_decided = verdict == Verdict::Admitted || is_late || self.stays_full();
        self.queue.pop_front_if(|_| is_decided).map(|(join, _)| (join, verdict))
    }

    pub(super) fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Whether the work of joins is part of the load.
    pub(super) fn has_joins(&self, now: Instant) -> bool {
        self.admitted_at.is_some_and(|at| now < at + JOIN_WORK_TIME)
    }

    /// Whether a further join would not wait.
    pub(super) fn admits_at_once(&self) -> bool {
        self.queue.is_empty() && self.may_admit()
    }

    /// Whether a further join would wait in vain.
    pub(super) fn refuses_joins(&self) -> bool {
        self.stays_full() || self.queue.len() as f64 >= (self.join_rate() * WAIT_MAX.as_secs_f64()).min(QUEUE_MAX)
    }

    pub(super) fn refuses_rooms(&self) -> bool {
        self.usage.participants >= PARTICIPANTS_MIN
            && (self.usage.is_overloaded
                || share(self.lasting_millicores, self.capacity.cpu_millicores) >= ROOMS_CPU_SHARE)
    }

    fn stays_full(&self) -> bool {
        self.full_since.is_some_and(|since| self.at >= since + WAIT_MAX)
    }

    fn advance(&mut self, now: Instant) {
        let passed = now.saturating_duration_since(self.at);
        self.at += passed;
        self.arriving *= (-passed.div_duration_f64(CHARGE_DECAY)).exp();
        let rate = self.join_rate();
        self.tokens = (self.tokens + rate * passed.as_secs_f64()).min((rate * BURST_S).max(2.0));
        self.full_since = if self.has_space() { None } else { self.full_since.or(Some(now)) };
    }

    fn may_admit(&self) -> bool {
        let has_paused = self.queue.front().is_some_and(|(_, deadline)| *deadline + PAUSE_MAX <= self.at + WAIT_MAX);
        let has_turn = self.tokens >= 1.0 && (has_paused || !self.usage.is_strained);
        self.usage.participants < PARTICIPANTS_MIN || (has_turn && self.has_space())
    }

    fn try_admit(&mut self) -> bool {
        if !self.may_admit() {
            return false;
        }
        self.tokens = (self.tokens - 1.0).max(0.0);
        self.passing_ms += JOIN_CPU_MS;
        self.admitted_at = Some(self.at);
        self.arriving += 1.0;
        self.usage.participants += 1;
        true
    }

    /// Whether one more person fits, if those who arrive cost as much as those who are here.
    fn has_space(&self) -> bool {
        let Usage { egress_mbps, participants, is_overloaded, .. } = self.usage;
        // The load is that of the people whose media flow. With very few of them, it is mostly that of the idle node.
        let settled = (participants as f64 - self.arriving).max(participants as f64 / 2.0);
        let expected = |used: f64, least: f64| used + (self.arriving + 1.0) * (used / settled).max(least);
        participants < PARTICIPANTS_MIN
            || (!is_overloaded
                && share(expected(self.lasting_millicores, PERSON_MILLICORES_MIN), self.capacity.cpu_millicores)
                    <= PEOPLE_CPU_SHARE
                && share(expected(egress_mbps, 0.0), self.capacity.egress_mbps) <= 1.0)
    }

    /// Joins per second that the spare CPU allows.
    fn join_rate(&self) -> f64 {
        let millicores = match self.capacity.cpu_millicores {
            0 => self.cpu_limit_millicores,
            declared if self.overloaded_at.is_some() => declared.min(self.cpu_limit_millicores),
            declared => declared,
        };
        let spare = (1.0 - share(self.lasting_millicores, millicores)).clamp(1.0 - PEOPLE_CPU_SHARE, JOINS_CPU_SHARE);
        let most =
            self.strained_at.map_or(f64::INFINITY, |_| STRAINED_CPU_SHARE * f64::from(self.cpu_limit_millicores));
        (spare * f64::from(millicores)).min(most) / JOIN_CPU_MS
    }
}

/// The used share of a resource. One that the node does not declare (0) is unlimited.
pub(super) fn share(used: f64, capacity: u32) -> f64 {
    if capacity == 0 { 0.0 } else { used / f64::from(capacity) }
}
