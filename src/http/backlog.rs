//! New connections that wait for their first read. If a crowd's requests all ran at once, each would end after its client had given up,
//! and the retries would keep it so. Therefore they start in turns, and the newest first, whose clients still have time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Connections that start in one turn.
const TURN: usize = 16;
/// Wait after which a connection that its client has closed is dropped. Before that, it may be one that was closed for writing only.
const CLOSED_WAIT: Duration = Duration::from_secs(1);
/// Wait after which a connection goes before the newer ones. Clients that resume have given up by then.
const OVERDUE_WAIT: Duration = Duration::from_secs(10);

/// Accepted connections, oldest first. The limit of connections bounds their number.
#[derive(Debug)]
pub(super) struct Backlog<T>(VecDeque<(T, Instant)>);

impl<T> Backlog<T> {
    pub(super) fn new() -> Self {
        Self(VecDeque::new())
    }

    pub(super) fn push(&mut self, connection: T, now: Instant) {
        self.0.push_back((connection, now));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Drops the connections whose clients have given up, and returns those that start now.
    pub(super) fn next_turn(&mut self, now: Instant, is_closed: impl Fn(&T) -> bool) -> Vec<T> {
        self.0.retain(|(connection, since)| now < *since + CLOSED_WAIT || !is_closed(connection));

        let overdue = self.0.iter().take(TURN / 2).take_while(|(_, since)| now >= *since + OVERDUE_WAIT).count();
        let mut turn: Vec<_> = self.0.drain(..overdue).collect();
        turn.extend(self.0.drain(self.0.len().saturating_sub(TURN - overdue)..));
        turn.into_iter().map(|(connection, _)| connection).collect()
    }

    pub(super) fn into_connections(self) -> impl Iterator<Item = T> {
        self.0.into_iter().map(|(connection, _)| connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;
    use std::ops::Range;

    fn backlog_of(connections: Range<usize>, now: Instant) -> Backlog<usize> {
        let mut backlog = Backlog::new();
        connections.for_each(|connection| backlog.push(connection, now));
        backlog
    }

    #[test]
    fn a_crowd_starts_in_turns_from_the_newest_on() {
        let now = clock::now();
        let mut backlog = backlog_of(0..40, now);
        for turn in [24..40, 8..24, 0..8] {
            assert_eq!(backlog.next_turn(now, |_| false), Vec::from_iter(turn));
        }
        assert!(backlog.is_empty());
    }

    #[test]
    fn closed_connections_are_dropped_only_after_a_wait() {
        let now = clock::now();
        assert_eq!(backlog_of(0..3, now).next_turn(now, |_| true), [0, 1, 2]);
        assert_eq!(backlog_of(0..3, now).next_turn(now + CLOSED_WAIT, |connection| *connection != 1), [1]);
    }

    #[test]
    fn patient_clients_share_the_turns_with_new_ones() {
        let now = clock::now();
        let mut backlog = backlog_of(0..20, now);
        (20..60).for_each(|connection| backlog.push(connection, now + OVERDUE_WAIT));
        assert_eq!(backlog.next_turn(now + OVERDUE_WAIT, |_| false), Vec::from_iter((0..8).chain(52..60)));
    }
}
