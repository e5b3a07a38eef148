//! Output commit: outputs to a client are held until the standby has the record that they depend on. Otherwise a client could
//! receive the result of a change that is then lost with the host.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Outputs wait this long for the standby's acknowledgement. Then they are sent and counted as unreplicated.
pub(crate) const OUTPUT_COMMIT_TIMEOUT: Duration = Duration::from_millis(250);
/// Outputs that may wait, as many as fit into a WebSocket's queue. Beyond this all are sent and counted as unreplicated.
pub(crate) const HELD_OUTPUTS_MAX: usize = 1_024;

/// A record without an acknowledgement.
#[derive(Clone, Copy, Debug)]
struct Awaited {
    number: u64,
    until: Instant,
}

/// Held outputs in their order, each with the newest record at its time.
#[derive(Debug)]
pub struct OutputCommit<T> {
    /// The newest record without an acknowledgement.
    newest: Option<Awaited>,
    held: VecDeque<(Awaited, T)>,
    unreplicated: u64,
}

impl<T> Default for OutputCommit<T> {
    fn default() -> Self {
        Self { newest: None, held: VecDeque::new(), unreplicated: 0 }
    }
}

impl<T> OutputCommit<T> {
    /// Outputs from here on wait for the acknowledgement of this record.
    pub fn wait_for(&mut self, number: u64, now: Instant) {
        self.newest = Some(Awaited { number, until: now + OUTPUT_COMMIT_TIMEOUT });
    }

    /// Adds an output. Returns the outputs that can be sent now.
    pub fn push(&mut self, output: T) -> Vec<T> {
        let Some(awaited) = self.newest.or(self.held.back().map(|(awaited, _)| *awaited)) else {
            return vec![output];
        };
        self.held.push_back((awaited, output));
        if self.held.len() > HELD_OUTPUTS_MAX {
            self.unreplicated += 1;
            return self.flush();
        }
        Vec::new()
    }

    /// The standby has this record and all earlier ones. Returns the outputs that can be sent now.
    pub fn recorded(&mut self, number: u64) -> Vec<T> {
        self.newest.take_if(|newest| newest.number <= number);
        self.release(|awaited| awaited.number <= number)
    }

    /// Returns the outputs that have waited for `OUTPUT_COMMIT_TIMEOUT`.
    pub fn handle_timeout(&mut self, now: Instant) -> Vec<T> {
        self.newest.take_if(|newest| newest.until <= now);
        let released = self.release(|awaited| awaited.until <= now);
        self.unreplicated += u64::from(!released.is_empty());
        released
    }

    /// When to call [`OutputCommit::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.held.front().map(|(awaited, _)| awaited.until)
    }

    /// Returns all outputs.
    pub fn flush(&mut self) -> Vec<T> {
        self.newest = None;
        self.held.drain(..).map(|(_, output)| output).collect()
    }

    /// How often outputs were sent without an acknowledgement since the last call.
    pub fn take_unreplicated(&mut self) -> u64 {
        std::mem::take(&mut self.unreplicated)
    }

    fn release(&mut self, is_free: impl Fn(&Awaited) -> bool) -> Vec<T> {
        let mut released = Vec::new();
        while let Some((_, output)) = self.held.pop_front_if(|(awaited, _)| is_free(awaited)) {
            released.push(output);
        }
        released
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn outputs_wait_in_order_for_the_acknowledgement_of_their_record() {
        let mut gate = OutputCommit::default();
        let now = crate::tests::now();
        assert_eq!(gate.push('a'), ['a'], "no record is unacknowledged");

        gate.wait_for(1, now);
        assert!(gate.push('b').is_empty());
        gate.wait_for(2, now);
        assert!(gate.push('c').is_empty());
        assert_eq!(gate.recorded(1), ['b'], "outputs of a later record stay held");
        assert!(gate.push('d').is_empty());
        assert_eq!(gate.recorded(2), ['c', 'd']);
        assert_eq!(gate.push('e'), ['e']);
        assert_eq!((gate.take_unreplicated(), gate.poll_timeout()), (0, None));
    }

    #[test]
    fn an_acknowledgement_covers_earlier_records_and_no_later_ones() {
        let mut gate = OutputCommit::default();
        let now = crate::tests::now();
        gate.wait_for(1, now);
        gate.push('a');
        gate.wait_for(2, now);
        gate.push('b');
        assert!(gate.recorded(0).is_empty());
        assert_eq!(gate.recorded(3), ['a', 'b']);
    }

    #[test]
    fn outputs_are_sent_after_the_limit_and_counted() {
        let mut gate = OutputCommit::default();
        let now = crate::tests::now();
        gate.wait_for(1, now);
        gate.push('a');

        let later = now + Duration::from_millis(100);
        gate.wait_for(2, later);
        gate.push('b');
        assert_eq!(gate.poll_timeout(), Some(now + OUTPUT_COMMIT_TIMEOUT));
        assert_eq!(gate.handle_timeout(now + OUTPUT_COMMIT_TIMEOUT), ['a']);
        assert_eq!(gate.handle_timeout(later + OUTPUT_COMMIT_TIMEOUT), ['b']);
        assert_eq!(gate.push('c'), ['c'], "an expired record holds no further outputs");
        assert_eq!(gate.take_unreplicated(), 2);
    }

    #[test]
    fn outputs_beyond_the_limit_release_all_held_ones() {
        let mut gate = OutputCommit::default();
        let now = crate::tests::now();
        gate.wait_for(1, now);
        let released: Vec<usize> = (0..=HELD_OUTPUTS_MAX).flat_map(|output| gate.push(output)).collect();
        assert_eq!(released, (0..=HELD_OUTPUTS_MAX).collect::<Vec<_>>());
        assert_eq!(gate.push(0), [0]);
        assert_eq!(gate.take_unreplicated(), 1);
    }
}
