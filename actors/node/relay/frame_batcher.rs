//! Sending side of one direction of a relayed session: batches frames, and decides how long to retry when the link's
//! window is full. Pure; a bounded channel queues the frames in front of it.

use starling_cluster::messaging::CastError;
use starling_runtime::blob::Blob;
use std::time::Duration;
use std::time::Instant;

/// Frames in one message between nodes.
pub(crate) const RELAY_BATCH_FRAMES_MAX: usize = 64;
/// Size at which a message takes no further frame: one part of the link, so that a session does not block the others.
pub(crate) const RELAY_BATCH_BYTES_MAX: usize = starling_cluster::limits::PART_BYTES;
/// Pause after a message has found the link's window full, before it is sent again.
pub(crate) const RELAY_RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// A session ends if its frames have found the window full for this long, and its client resumes. The limit is shorter
/// than the client's own timeout of 5 s.
pub(crate) const RELAY_RETRY_TIMEOUT: Duration = Duration::from_secs(3);

/// Result of sending a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SendOutcome {
    /// The link has accepted the batch.
    Sent,
    /// The window is full: send the batch again at this time.
    RetryAt(Instant),
    /// The session has to end.
    Failed(CastError),
}

/// Batches and numbers the frames of one direction.
#[derive(Debug, Default)]
pub(crate) struct FrameBatcher {
    next: u64,
    frames: Vec<Blob>,
    bytes: usize,
    stuck_since: Option<Instant>,
}

impl FrameBatcher {
    /// Adds a frame to the batch.
    pub(crate) fn push(&mut self, frame: Blob) {
        self.bytes += frame.len();
        self.frames.push(frame);
    }

    /// Returns whether the batch takes another frame. The first frame always fits.
    pub(crate) fn has_room(&self) -> bool {
        self.frames.len() < RELAY_BATCH_FRAMES_MAX && self.bytes < RELAY_BATCH_BYTES_MAX
    }

    /// Returns whether the batch has no frames.
    pub(crate) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    /// The frames of the batch, and the sequence number of the first.
    pub(crate) fn batch(&self) -> (u64, Vec<Blob>) {
        (self.next, self.frames.clone())
    }

    /// Number of frames that were sent.
    pub(crate) fn sent(&self) -> u64 {
        self.next
    }

    /// Handles the result of sending the batch. Only a full window is temporary.
    pub(crate) fn record_result(&mut self, result: Result<(), CastError>, now: Instant) -> SendOutcome {
        match result {
            Ok(()) => {
                self.next += self.frames.len() as u64;
                self.frames.clear();
                self.bytes = 0;
                self.stuck_since = None;
                SendOutcome::Sent
            }
            Err(error @ CastError::Congested(_)) => {
                let since = *self.stuck_since.get_or_insert(now);
                if now.saturating_duration_since(since) >= RELAY_RETRY_TIMEOUT {
                    return SendOutcome::Failed(error);
                }
                SendOutcome::RetryAt(now + RELAY_RETRY_INTERVAL)
            }
            Err(error @ (CastError::NoLink(_) | CastError::TooLarge { .. })) => SendOutcome::Failed(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn congested() -> Result<(), CastError> {
        Err(CastError::Congested(crate::tests::node_metadata("ND_a").member))
    }

    #[test]
    fn frame_numbers_continue_across_batches() {
        let mut batcher = FrameBatcher::default();
        let now = starling_runtime::clock::now();
        batcher.push(vec![1].into());
        batcher.push(vec![2].into());
        assert_eq!(batcher.batch().0, 0);
        assert_eq!(batcher.record_result(Ok(()), now), SendOutcome::Sent);
        assert!(batcher.is_empty());

        batcher.push(vec![3].into());
        assert_eq!(batcher.batch(), (2, vec![vec![3].into()]));
        assert_eq!(batcher.sent(), 2);
    }

    #[test]
    fn full_window_is_retried_until_the_timeout() {
        let mut batcher = FrameBatcher::default();
        let start = starling_runtime::clock::now();
        batcher.push(vec![1].into());

        let mut now = start;
        while let SendOutcome::RetryAt(at) = batcher.record_result(congested(), now) {
            assert_eq!(batcher.batch().0, 0);
            now = at;
        }
        let waited = now - start;

        assert!(waited >= RELAY_RETRY_TIMEOUT && waited < RELAY_RETRY_TIMEOUT + Duration::from_secs(1), "{waited:?}");
    }

    #[test]
    fn retry_timeout_restarts_after_a_success() {
        let mut batcher = FrameBatcher::default();
        let now = starling_runtime::clock::now();
        batcher.push(vec![1].into());
        assert!(matches!(batcher.record_result(congested(), now), SendOutcome::RetryAt(_)));
        assert_eq!(batcher.record_result(Ok(()), now), SendOutcome::Sent);
        batcher.push(vec![2].into());
        assert!(matches!(batcher.record_result(congested(), now + RELAY_RETRY_TIMEOUT), SendOutcome::RetryAt(_)));
    }

    #[test]
    fn batch_is_limited_in_frames_and_bytes() {
        let mut batcher = FrameBatcher::default();
        batcher.push(vec![0; RELAY_BATCH_BYTES_MAX].into());
        assert!(!batcher.has_room());
        let mut batcher = FrameBatcher::default();
        (0..RELAY_BATCH_FRAMES_MAX).for_each(|_| batcher.push(Blob::default()));
        assert!(!batcher.has_room());
    }
}
