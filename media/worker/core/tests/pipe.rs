//! The network between a client and its node, with delay, loss and a bottleneck.

use rand::RngExt;
use rand::rngs::SmallRng;
use std::time::{Duration, Instant};

/// One direction of one client's connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pipe {
    pub(super) latency: Duration,
    pub(super) jitter: Duration,
    pub(super) loss: f64,
    pub(super) duplicate: f64,
    /// Bandwidth of the bottleneck in bits per second.
    pub(super) rate: Option<u64>,
    /// Longest delay of the bottleneck's queue.
    pub(super) queue: Duration,
    pub(super) dropped: u64,
    pub(super) carried: u64,
    pub(super) free_at: Option<Instant>,
}

impl Default for Pipe {
    fn default() -> Self {
        Self {
            latency: Duration::from_millis(5),
            jitter: Duration::ZERO,
            loss: 0.0,
            duplicate: 0.0,
            rate: None,
            queue: Duration::from_millis(300),
            dropped: 0,
            carried: 0,
            free_at: None,
        }
    }
}

impl Pipe {
    /// Returns the arrival time of each copy of a datagram of `size` bytes.
    pub(super) fn carry(&mut self, now: Instant, size: usize, random: &mut SmallRng) -> Vec<Instant> {
        if random.random::<f64>() < self.loss {
            self.dropped += 1;
            return Vec::new();
        }

        let mut leaves = now;
        if let Some(rate) = self.rate {
            let begins = self.free_at.map_or(now, |at| at.max(now));
            if begins - now > self.queue {
                self.dropped += 1;
                return Vec::new();
            }
            leaves = begins + Duration::from_secs_f64(size as f64 * 8.0 / rate as f64);
            self.free_at = Some(leaves);
        }

        self.carried += 1;
        let copies = if random.random::<f64>() < self.duplicate { 2 } else { 1 };
        (0..copies).map(|_| leaves + self.latency + self.jitter.mul_f64(random.random::<f64>())).collect()
    }
}
