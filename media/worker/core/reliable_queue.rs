//! Reliable messages that wait for one client's SCTP association.
//!
//! Waiting messages hold their senders' [`Credit`](crate::command::Credit), so that senders follow the pace of the client. A client
//! below the minimum rate is *slow* and holds up no sender. With `rtc.datachannel_slow_threshold` it loses messages, as in LiveKit.
//! Otherwise its messages wait up to a limit, at which its connection ends.

use super::backlog_budget::BacklogBudget;
use crate::transport::limits::RELIABLE_BUFFER;
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Time over which a client's rate is compared with the configured threshold. In LiveKit's 2 s, two retransmission timeouts in a
/// row would make a fast client slow.
const THRESHOLD_PERIOD: Duration = Duration::from_secs(5);
/// Minimum rate in bit/s without a configured threshold, and its period, which outlasts several retransmission timeouts.
const DEFAULT_MINIMUM: (u64, Duration) = (32_000, Duration::from_secs(10));
/// Bytes that may wait for a client that is not slow: the windows of 32 senders. Messages of the server API have no window.
const WAITING_MAX: usize = 16 << 20;
/// Bytes that a waiting message costs besides its payload.
const MESSAGE_OVERHEAD: usize = 64;
/// The association gets as many bytes as the client has acknowledged in this time, which exceeds usual round trips.
const SEND_AHEAD: Duration = Duration::from_millis(500);
/// Time for which messages wait or stay unacknowledged before the room is told that the client is behind.
const LAG_MAX: Duration = Duration::from_secs(1);
/// Least and most bytes in the association. Messages that it has taken can no longer be dropped.
const SEND_AHEAD_BYTES: (usize, usize) = (16 << 10, 1 << 20);

/// Bytes that the client has acknowledged since a time.
#[derive(Clone, Copy, Debug)]
struct Progress {
    since: Instant,
    bytes: usize,
}

/// The waiting messages of one client.
#[derive(Debug)]
pub(super) struct ReliableQueue {
    /// `rtc.datachannel_slow_threshold` in bit/s; 0 = none.
    threshold: u64,
    messages: VecDeque<Bytes>,
    bytes: usize,
    /// Unacknowledged bytes in the association.
    buffered: usize,
    /// Copies of the messages in the association, with the time at which it took them, and their size.
    unacknowledged: VecDeque<(Instant, Vec<u8>)>,
    unacknowledged_bytes: usize,
    /// Whether one of those messages had to wait.
    has_waited: bool,
    /// Time since which `has_waited` holds.
    waiting_since: Option<Instant>,
    /// Whether the room counts the client as behind.
    is_behind: bool,
    /// Progress in the current [`SEND_AHEAD`], and the bytes of the previous one.
    recent: (Progress, usize),
    /// Progress in the current period, while messages wait or the client is slow.
    period: Option<Progress>,
    is_slow: bool,
}

impl ReliableQueue {
    /// `has_migrated`: the former host may have reported that the client is behind.
    pub(super) fn new(threshold: u64, has_migrated: bool, now: Instant) -> Self {
        let recent = (Progress { since: now, bytes: 0 }, 0);
        Self {
            threshold,
            messages: VecDeque::new(),
            bytes: 0,
            buffered: 0,
            unacknowledged: VecDeque::new(),
            unacknowledged_bytes: 0,
            has_waited: false,
            waiting_since: None,
            is_behind: has_migrated,
            recent,
            period: None,
            is_slow: false,
        }
    }

    /// Continues the [backlog](Self::take_backlog) of another worker.
    pub(super) fn with_backlog(mut self, backlog: impl Iterator<Item = Vec<u8>>) -> Self {
        backlog.for_each(|message| self.push(message.into()));
        Self { has_waited: true, ..self }
    }

    /// Everything that a client which has fallen behind has not acknowledged. The messages of any other client are on their way.
    /// `None` if the budget does not cover it.
    pub(super) fn take_backlog(&mut self, budget: &mut BacklogBudget, now: Instant) -> Option<Vec<Vec<u8>>> {
        if !self.has_waited && self.unacknowledged.front().is_none_or(|(at, _)| now < *at + SEND_AHEAD) {
            return Some(Vec::new());
        }
        if !budget.spend(self.bytes + self.unacknowledged_bytes, now) {
            return None;
        }
        let waiting = self.take_all().into_iter().map(Vec::from);
        self.unacknowledged_bytes = 0;
        Some(self.unacknowledged.drain(..).map(|(_, message)| message).chain(waiting).collect())
    }

    /// The transport holds the messages that it has taken, so they are not on their way.
    pub(super) fn note_held(&mut self) {
        self.has_waited |= !self.unacknowledged.is_empty();
    }

    /// Drops the copies of acknowledged messages. While the client reports gaps, it may lack any of them.
    pub(super) fn drop_acknowledged(&mut self, has_gaps: bool) {
        let kept = if has_gaps && self.buffered > 0 { 2 * SEND_AHEAD_BYTES.1 } else { self.buffered };
        while let Some((_, message)) =
            self.unacknowledged.pop_front_if(|(_, first)| self.unacknowledged_bytes - first.len() >= kept)
        {
            self.unacknowledged_bytes -= message.len();
        }
        self.has_waited &= !self.unacknowledged.is_empty() || !self.messages.is_empty();
    }

    /// Whether the client is behind, if that has changed. It has caught up once it has acknowledged everything.
    pub(super) fn poll_lag(&mut self, now: Instant) -> Option<bool> {
        self.waiting_since = self.has_waited.then(|| self.waiting_since.unwrap_or(now));
        let oldest = self.unacknowledged.front().map(|(at, _)| *at).into_iter().chain(self.waiting_since).min();
        let is_behind = oldest.is_some_and(|at| self.is_behind || now >= at + LAG_MAX);
        (std::mem::replace(&mut self.is_behind, is_behind) != is_behind).then_some(is_behind)
    }

    /// Whether there is nothing to send or to measure.
    pub(super) fn is_idle(&self) -> bool {
        self.messages.is_empty() && self.unacknowledged.is_empty() && self.period.is_none()
    }

    pub(super) fn push(&mut self, message: Bytes) {
        self.bytes += message.len() + MESSAGE_OVERHEAD;
        // A copy has no credit.
        self.messages.push_back(if self.is_slow { Bytes::copy_from_slice(&message) } else { message });
    }

    /// Records the number of bytes that the association still holds.
    pub(super) fn set_buffered(&mut self, buffered: usize, now: Instant) {
        let acknowledged = std::mem::replace(&mut self.buffered, buffered).saturating_sub(buffered);
        if now >= self.recent.0.since + SEND_AHEAD {
            self.recent = (Progress { since: now, bytes: 0 }, self.recent.0.bytes);
        }
        self.recent.0.bytes += acknowledged;
        if let Some(period) = &mut self.period {
            period.bytes += acknowledged;
        }
    }

    /// Returns the next message if the association may take it.
    pub(super) fn poll_message(&mut self, now: Instant) -> Option<Bytes> {
        let allowed = self.recent.0.bytes.max(self.recent.1).clamp(SEND_AHEAD_BYTES.0, SEND_AHEAD_BYTES.1);
        self.has_waited |= self.buffered >= allowed && !self.messages.is_empty();
        let message = self.messages.pop_front_if(|_| self.buffered < allowed)?;
        self.bytes -= message.len() + MESSAGE_OVERHEAD;
        self.buffered += message.len();
        self.unacknowledged_bytes += message.len();
        self.unacknowledged.push_back((now, message.to_vec()));
        Some(message)
    }

    /// Judges the client's rate, after the association has taken what it may. Returns the number of dropped messages.
    pub(super) fn judge_rate(&mut self, now: Instant) -> usize {
        if self.messages.is_empty() && (!self.is_slow || self.buffered == 0) {
            self.period = None;
            self.is_slow = false;
            return 0;
        }

        let (minimum, length) = if self.threshold > 0 { (self.threshold, THRESHOLD_PERIOD) } else { DEFAULT_MINIMUM };
        let period = self.period.get_or_insert(Progress { since: now, bytes: 0 });
        let elapsed = now.saturating_duration_since(period.since);
        if elapsed >= length {
            let is_slow = (period.bytes as u128) * 8_000 < u128::from(minimum) * elapsed.as_millis();
            *period = Progress { since: now, bytes: 0 };
            if is_slow && !self.is_slow {
                self.messages.iter_mut().for_each(|message| *message = Bytes::copy_from_slice(message));
            }
            self.is_slow = is_slow;
        }

        if self.is_slow && self.threshold > 0 { self.take_all().len() } else { 0 }
    }

    /// Whether more messages wait than the node keeps for a client.
    pub(super) fn has_overflowed(&self) -> bool {
        self.bytes > if self.is_slow { RELIABLE_BUFFER } else { WAITING_MAX }
    }

    pub(super) fn take_all(&mut self) -> VecDeque<Bytes> {
        self.bytes = 0;
        if !self.is_slow {
            self.period = None;
        }
        std::mem::take(&mut self.messages)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn client_is_behind_until_it_has_acknowledged_a_long_backlog() {
        let start = Instant::now();
        let mut queue = ReliableQueue::new(0, false, start);
        (0..8).for_each(|_| queue.push(vec![0; SEND_AHEAD_BYTES.0].into()));

        let changes = (0..12).filter_map(|step| {
            let now = start + SEND_AHEAD * step;
            queue.set_buffered(0, now);
            queue.drop_acknowledged(false);
            while queue.poll_message(now).is_some() {}
            Some((step, queue.poll_lag(now)?))
        });
        assert_eq!(changes.collect::<Vec<_>>(), [(2, true), (8, false)]);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn message_that_waits_for_a_restart_moves_on() {
        let now = Instant::now();
        let mut queue = ReliableQueue::new(0, false, now);
        queue.push(vec![1].into());
        queue.poll_message(now).unwrap();
        queue.note_held();
        assert_eq!(queue.take_backlog(&mut BacklogBudget::default(), now), Some(vec![vec![1]]));
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn backlog_has_every_message_that_may_lie_in_a_gap() {
        for (has_gaps, expected) in [(false, vec![vec![3]]), (true, vec![vec![1], vec![2], vec![3]])] {
            let now = Instant::now();
            let mut queue = ReliableQueue::new(0, false, now);
            (1..=3).for_each(|byte| queue.push(vec![byte].into()));
            while queue.poll_message(now).is_some() {}
            queue.set_buffered(1, now);
            queue.drop_acknowledged(has_gaps);
            assert_eq!(queue.take_backlog(&mut BacklogBudget::default(), now + SEND_AHEAD), Some(expected));
        }
    }
}
