//! Bit rate at which packets arrive at the receiver, by the receiver's clock.

/// Length of one bucket in microseconds.
const BUCKET_MICROS: i64 = 50_000;
/// Buckets of the window; the newest one is incomplete. A longer window would include the time before a sudden drop.
const BUCKETS: usize = 5;
/// Bytes in the window from which empty buckets are a stall of the path and no low bit rate.
const STALL_BYTES: u64 = 4_500;

/// Bytes received in a sliding window.
#[derive(Debug, Default)]
pub(super) struct AcknowledgedRate {
    buckets: [u32; BUCKETS],
    newest: Option<i64>,
    first: i64,
}

impl AcknowledgedRate {
    pub(super) fn add(&mut self, arrival_micros: i64, bytes: u16) {
        let bucket = arrival_micros.div_euclid(BUCKET_MICROS);
        let Some(newest) = self.newest else {
            self.newest = Some(bucket);
            self.first = bucket;
            self.buckets[place(bucket)] = u32::from(bytes);
            return;
        };

        let ahead = bucket.saturating_sub(newest);
        if ahead >= BUCKETS as i64 || ahead <= -(BUCKETS as i64) {
            // After a pause or a clock change the earlier buckets are meaningless.
            *self = Self { newest: Some(bucket), first: bucket, ..Self::default() };
        } else {
            for fresh in newest + 1..=bucket {
                self.buckets[place(fresh)] = 0;
            }
            self.newest = Some(newest.max(bucket));
        }

        let sum = &mut self.buckets[place(bucket)];
        *sum = sum.saturating_add(u32::from(bytes));
    }

    /// Returns bits per second over the complete buckets; `None` until there are three. While packets wait in the
    /// bottleneck's queue, this is its rate.
    pub(super) fn bps(&self) -> Option<u64> {
        let newest = self.newest?;
        let full = (newest - self.first).min(BUCKETS as i64 - 1);
        if full < 3 {
            return None;
        }

        let buckets = || (newest - full..newest).map(|bucket| u64::from(self.buckets[place(bucket)]));
        let bytes: u64 = buckets().sum();
        let busy = if bytes < STALL_BYTES { full } else { buckets().filter(|bytes| *bytes > 0).count() as i64 };

        // `busy` is 1 to 4.
        Some(bytes * 8 * 1_000_000 / (busy * BUCKET_MICROS).unsigned_abs())
    }
}

fn place(bucket: i64) -> usize {
    bucket.rem_euclid(BUCKETS as i64) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledged_rate_of_a_steady_stream_is_exact() {
        let mut rate = AcknowledgedRate::default();
        for packet in 0..100 {
            rate.add(packet * 10_000, 1000);
        }
        let bps = rate.bps().unwrap();
        assert!((780_000..=820_000).contains(&bps), "{bps}");
        rate.add(10_000_000, 1000);
        assert_eq!(rate.bps(), None, "after a pause it starts over");
    }
}
