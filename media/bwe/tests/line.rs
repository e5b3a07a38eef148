//! The viewer's line: a bottleneck with a queue or a policer, random loss, and a rate that changes.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::VecDeque;

/// Bytes of IP, UDP and Ethernet headers, which count on the line but not in RTP's bit rates.
const HEADER_BYTES: f64 = 42.0;

/// Milliseconds from one stall to the next.
const STALL_INTERVAL: u64 = 1_130;

#[derive(Clone, Debug)]
pub(super) struct Line {
    /// Rate in bits per second from each millisecond on.
    pub(super) rates: Vec<(u64, f64)>,
    /// Share of packets lost at random.
    pub(super) loss: f64,
    /// Longest queue in milliseconds; 0 = a policer, which drops instead.
    pub(super) queue_ms: f64,
    /// Bytes that a policer or a shaper lets pass at once.
    pub(super) burst: f64,
    /// Milliseconds for which nothing passes, about every second, as on Wi-Fi and mobile networks.
    pub(super) stall_ms: u64,
    /// One-way delay in milliseconds.
    pub(super) delay: u64,
    pub(super) random: SmallRng,
    /// Packets in the queue, with their remaining bytes.
    pub(super) queue: VecDeque<(u64, f64, u64)>,
    pub(super) queued: f64,
    pub(super) credit: f64,
    /// Queueing delay of each delivered packet in milliseconds.
    pub(super) waits: Vec<(u64, u32)>,
}

impl Line {
    pub(super) fn new(rate: f64, seed: u64) -> Self {
        Self {
            rates: vec![(0, rate)],
            loss: 0.0,
            queue_ms: 400.0,
            burst: 0.0,
            stall_ms: 0,
            delay: 20,
            random: SmallRng::seed_from_u64(seed),
            queue: VecDeque::new(),
            queued: 0.0,
            credit: 0.0,
            waits: Vec::new(),
        }
    }

    /// Creates a line like those of `make quality`: a token bucket with a queue of 300 ms.
    pub(super) fn shaped(rates: Vec<(u64, f64)>, seed: u64) -> Self {
        Self { rates, burst: 3_000.0, queue_ms: 300.0, ..Self::new(0.0, seed) }
    }

    fn rate(&self, now: u64) -> f64 {
        self.rates.iter().rev().find(|(from, _)| *from <= now).map_or(0.0, |(_, rate)| *rate)
    }

    /// Sends a packet, which [`Self::advance`] returns unless it is lost.
    pub(super) fn send(&mut self, now: u64, id: u64, size: usize) {
        let size = size as f64 + HEADER_BYTES;
        if self.random.random::<f64>() < self.loss {
            return;
        }

        if self.queue_ms == 0.0 {
            if self.credit >= size {
                self.credit -= size;
                self.queue.push_back((id, 0.0, now));
            }
        } else if self.queued * 8_000.0 / self.rate(now) <= self.queue_ms {
            self.queued += size;
            self.queue.push_back((id, size, now));
        }
    }

    /// Advances by one millisecond. Returns the packets that leave the bottleneck.
    pub(super) fn advance(&mut self, now: u64) -> Vec<u64> {
        if now % STALL_INTERVAL < self.stall_ms {
            return Vec::new();
        }

        let bytes = self.rate(now) / 8_000.0;
        self.credit = (self.credit + bytes).min(self.burst.max(bytes));
        let mut delivered = Vec::new();
        while let Some((id, size, since)) = self.queue.front_mut() {
            let carried = self.credit.min(*size);
            *size -= carried;
            self.credit -= carried;
            self.queued -= carried;

            if *size > 0.0 {
                break;
            }

            self.waits.push((now, (now - *since) as u32));
            delivered.push(*id);
            self.queue.pop_front();
        }

        delivered
    }
}
