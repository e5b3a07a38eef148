//! Bit rate of a layer for allocation. Key frames move a short average by 15 %, at which layers would be raised when
//! they seem cheap and lowered soon after. A long average alone would follow a publisher's real increase too slowly.

/// Weights of the newest interval of 200 ms in the averages over about 2 s and 5 s.
const SHORT_WEIGHT: f64 = 0.1;
const LONG_WEIGHT: f64 = 0.04;
/// Share of the short average that counts at least.
const SHORT_SHARE: f64 = 0.85;

/// Intervals without a packet after which a layer has stopped; a still screen sends a frame each second. The average starts
/// anew then, or the layer would seem cheap when it continues.
const SILENT_INTERVALS_MAX: u8 = 7;

/// Smoothed bit rate. Exported state has only the result, from which both averages continue.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(from = "f64", into = "f64")]
pub struct BitRate {
    short: f64,
    long: f64,
    /// Intervals since the first packet. At first they have equal weights, so that the first key frame soon counts little.
    intervals: u8,
    /// The newest intervals without a packet.
    silent: u8,
    /// Bit rate after the last interval with packets.
    before_stop: f64,
}

impl BitRate {
    /// Adds the bit rate of one interval.
    pub fn add(&mut self, bps: f64) {
        self.silent = if bps == 0.0 { self.silent + 1 } else { 0 };
        if self.silent >= SILENT_INTERVALS_MAX || bps == 0.0 && self.intervals == 0 {
            *self = Self { before_stop: self.before_stop, ..Self::default() };
            return;
        }

        self.intervals = self.intervals.saturating_add(1);
        let equal = 1.0 / f64::from(self.intervals);
        self.short += (bps - self.short) * equal.max(SHORT_WEIGHT);
        self.long += (bps - self.long) * equal.max(LONG_WEIGHT);

        if self.silent == 0 {
            self.before_stop = self.bps();
        }
    }

    /// Returns bits per second; 0 before the first packet.
    #[must_use]
    pub fn bps(&self) -> f64 {
        self.long.max(self.short * SHORT_SHARE)
    }

    /// Returns [`Self::bps`], or the last bit rate of a layer that has stopped and is not measured again yet.
    #[must_use]
    pub fn expected_bps(&self) -> f64 {
        if self.intervals == 0 { self.before_stop } else { self.bps() }
    }
}

impl From<f64> for BitRate {
    fn from(bps: f64) -> Self {
        Self { short: bps, long: bps, intervals: if bps == 0.0 { 0 } else { u8::MAX }, silent: 0, before_stop: bps }
    }
}

impl From<BitRate> for f64 {
    fn from(rate: BitRate) -> Self {
        rate.bps()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_frame_hardly_counts_and_a_lasting_increase_does() {
        let mut rate = BitRate::from(1e6);
        rate.add(2.5e6);
        assert!(rate.bps() < 1.07e6, "{rate:?}");
        (0..15).for_each(|_| rate.add(3e6));
        assert!(rate.bps() > 2.2e6, "{rate:?}");
    }

    #[test]
    fn layer_that_continues_after_a_stop_has_its_full_rate() {
        let mut rate = BitRate::from(1e6);
        (0..300).for_each(|_| rate.add(0.0));
        assert_eq!((rate.bps(), rate.expected_bps()), (0.0, 1e6));
        rate.add(1e6);
        assert_eq!(rate.bps(), 1e6);
    }

    #[test]
    fn first_key_frame_counts_little_after_two_seconds() {
        let mut rate = BitRate::default();
        for bps in [0.0, 0.0, 2.5e6].into_iter().chain([1e6; 9]) {
            rate.add(bps);
        }
        assert!((1.1e6..1.2e6).contains(&rate.bps()), "{rate:?}");
    }
}
