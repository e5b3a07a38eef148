//! The packets for a recorder: those that a client would receive, unencrypted and in sending order.
//!
//! The worker collects packets without a lock and passes them on between two batches. If the recorder holds the lock at
//! that moment, the packets wait for the next batch.

use std::sync::{Arc, Mutex, PoisonError, TryLockError};
use std::time::{Duration, Instant};

/// Bytes that may wait for one recorder: two seconds of thirty large videos. Packets beyond it are dropped and counted.
pub const CAPTURE_BYTES_MAX: usize = 16 << 20;
/// Bytes before a batch: its time in microseconds and its length.
const BATCH_HEADER: usize = 12;
/// Bytes before a packet: its length.
const PACKET_HEADER: usize = 2;

#[derive(Debug, Default)]
struct Queue {
    bytes: Vec<u8>,
    lost: u64,
}

/// Creates both ends of a recorder's queue. Packet times are relative to `started`.
#[must_use]
pub fn capture(started: Instant) -> (CaptureWriter, Capture) {
    let waiting = Arc::new(Mutex::new(Queue::default()));
    let writer = CaptureWriter { waiting: Arc::clone(&waiting), started, batch: Vec::new(), packets: 0 };
    (writer, Capture { waiting, taken: Vec::new() })
}

/// The worker's end of the queue.
#[derive(Debug)]
pub struct CaptureWriter {
    waiting: Arc<Mutex<Queue>>,
    started: Instant,
    /// Packets of the current batch.
    batch: Vec<u8>,
    packets: u64,
}

impl CaptureWriter {
    /// Adds one packet to the batch.
    pub(crate) fn push(&mut self, packet: &[u8]) {
        // A datagram is never longer.
        let Ok(length) = u16::try_from(packet.len()) else { return };
        self.batch.extend_from_slice(&length.to_le_bytes());
        self.batch.extend_from_slice(packet);
        self.packets += 1;
    }

    /// Whether the batch has packets.
    pub(crate) fn is_due(&self) -> bool {
        !self.batch.is_empty()
    }

    /// Whether the recorder has dropped its end of the queue.
    pub(crate) fn has_ended(&self) -> bool {
        Arc::strong_count(&self.waiting) == 1
    }

    /// Passes the batch to the recorder. Returns `false` if the recorder has ended.
    pub(crate) fn flush(&mut self, now: Instant) -> bool {
        if self.has_ended() {
            return false;
        }

        let mut waiting = match self.waiting.try_lock() {
            Ok(waiting) => waiting,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) if self.batch.len() < CAPTURE_BYTES_MAX => return true,
            Err(TryLockError::WouldBlock) => self.waiting.lock().unwrap_or_else(PoisonError::into_inner),
        };

        if waiting.bytes.len() + BATCH_HEADER + self.batch.len() > CAPTURE_BYTES_MAX {
            waiting.lost += self.packets;
        } else {
            let at_us = now.saturating_duration_since(self.started).as_micros() as u64;
            waiting.bytes.extend_from_slice(&at_us.to_le_bytes());
            // Below [`CAPTURE_BYTES_MAX`].
            waiting.bytes.extend_from_slice(&(self.batch.len() as u32).to_le_bytes());
            waiting.bytes.extend_from_slice(&self.batch);
        }

        drop(waiting);
        self.batch.clear();
        self.packets = 0;
        true
    }
}

/// The recorder's end of the queue.
#[derive(Debug)]
pub struct Capture {
    waiting: Arc<Mutex<Queue>>,
    taken: Vec<u8>,
}

impl Capture {
    /// Returns all waiting RTP and compound RTCP packets, each with the time since the start, and the number of packets
    /// dropped because the queue was full.
    pub fn take(&mut self) -> (Packets<'_>, u64) {
        self.taken.clear();
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::swap(&mut waiting.bytes, &mut self.taken);
        let lost = std::mem::take(&mut waiting.lost);
        drop(waiting);
        (Packets { rest: &self.taken, batch: &[], at: Duration::ZERO }, lost)
    }
}

/// Iterator over packets in sending order.
#[derive(Clone, Debug)]
pub struct Packets<'a> {
    rest: &'a [u8],
    batch: &'a [u8],
    at: Duration,
}

impl<'a> Iterator for Packets<'a> {
    type Item = (Duration, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        if self.batch.is_empty() {
            let (header, rest) = self.rest.split_first_chunk::<BATCH_HEADER>()?;
            let (at, length) = header.split_first_chunk::<8>()?;
            self.at = Duration::from_micros(u64::from_le_bytes(*at));
            let length = u32::from_le_bytes(*length.first_chunk()?);
            (self.batch, self.rest) = rest.split_at_checked(length as usize)?;
        }

        let (length, rest) = self.batch.split_first_chunk::<PACKET_HEADER>()?;
        let (packet, rest) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        self.batch = rest;
        Some((self.at, packet))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::downtrack::testing::start;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn captured_packets_have_the_time_of_their_batch() {
        let start = start();
        let (mut writer, mut capture) = capture(start);
        writer.push(b"one");
        writer.push(b"");
        assert!(writer.is_due() && writer.flush(start + 3 * MS) && !writer.is_due());

        writer.push(b"three");
        writer.flush(start + 5 * MS);
        let (packets, lost) = capture.take();
        let packets: Vec<_> = packets.collect();
        assert_eq!(packets, [(3 * MS, &b"one"[..]), (3 * MS, b""), (5 * MS, b"three")]);
        assert_eq!(lost, 0);
        assert_eq!(capture.take().0.count(), 0);
    }

    #[test]
    fn slow_recorder_has_a_bounded_queue_and_gets_the_drop_count() {
        let start = start();
        let (mut writer, mut capture) = capture(start);
        for _ in 0..CAPTURE_BYTES_MAX / 1_000 {
            writer.push(&[7; 1_000]);
            writer.flush(start);
        }

        let (packets, lost) = capture.take();
        assert_eq!(packets.count() as u64 + lost, CAPTURE_BYTES_MAX as u64 / 1_000);
        assert!(lost > 0);
        assert_eq!(capture.take().1, 0, "the count is reset");
    }

    #[test]
    fn captured_packets_wait_while_the_recorder_holds_the_lock() {
        let start = start();
        let (mut writer, mut capture) = capture(start);
        writer.push(b"one");

        let held = capture.waiting.lock().unwrap();
        assert!(writer.flush(start) && writer.is_due());
        drop(held);
        assert!(writer.flush(start));
        assert_eq!(capture.take().0.count(), 1);

        drop(capture);
        assert!(!writer.flush(start), "the recorder has ended");
    }
}
