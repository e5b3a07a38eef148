//! Measurements of many people. Those of several threads, generators or seconds add up.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Different reasons of failures that are kept.
const REASONS_MAX: usize = 32;
/// A histogram has 2⁴ buckets for each doubling, so that it errs by at most 6 %.
const PRECISION_BITS: u32 = 4;

/// Distribution of durations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Histogram(Vec<u64>);

impl Histogram {
    /// Adds a value in microseconds.
    pub fn record_us(&mut self, micros: u32) {
        let shift = (micros | 1).ilog2().saturating_sub(PRECISION_BITS);
        let bucket = ((shift << PRECISION_BITS) + (micros >> shift)) as usize;
        if self.0.len() <= bucket {
            self.0.resize(bucket + 1, 0);
        }
        self.0[bucket] += 1;
    }

    /// Adds a value.
    pub fn record(&mut self, duration: Duration) {
        self.record_us(u32::try_from(duration.as_micros()).unwrap_or(u32::MAX));
    }

    fn add(&mut self, other: &Self) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        self.0.iter_mut().zip(&other.0).for_each(|(sum, count)| *sum += count);
    }

    /// Milliseconds that this share of the values does not exceed; `None` without values.
    #[must_use]
    pub fn percentile_ms(&self, share: f64) -> Option<f64> {
        let rank = ((self.0.iter().sum::<u64>() as f64 * share).ceil() as u64).max(1);
        let mut seen = 0;
        let bucket = self.0.iter().position(|count| {
            seen += count;
            seen >= rank
        })?;
        let shift = (bucket >> PRECISION_BITS).saturating_sub(1);
        let end = (bucket - (shift << PRECISION_BITS) + 1) as f64 * 2_f64.powi(shift as i32);
        Some((end - 1.0) / 1_000.0)
    }
}

macro_rules! counts {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// Events of a period.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default)]
        pub struct Counts {
            $($(#[$doc])* pub $name: u64,)*
            /// Received frames by simulcast layer, from the lowest.
            pub frames: [u64; 3],
            /// Time from a person's first attempt until DTLS is connected.
            pub join: Histogram,
            /// Time from sending an audio packet or the end of a frame to its arrival at the receiver's socket.
            pub delay: Histogram,
            /// The same for audio alone.
            pub audio_delay: Histogram,
            /// The same for video alone.
            pub video_delay: Histogram,
            /// The same for chat messages.
            pub chat_delay: Histogram,
            /// Time by which the generator was behind its schedule.
            pub lateness: Histogram,
            /// Reasons of refusals, of resumes and of lost sessions, with their numbers.
            pub reasons: BTreeMap<String, u64>,
        }

        impl Counts {
            /// Adds the counts of other people or of another period.
            pub fn add(&mut self, other: &Self) {
                $(self.$name += other.$name;)*
                self.frames.iter_mut().zip(other.frames).for_each(|(sum, frames)| *sum += frames);
                self.join.add(&other.join);
                self.delay.add(&other.delay);
                self.audio_delay.add(&other.audio_delay);
                self.video_delay.add(&other.video_delay);
                self.chat_delay.add(&other.chat_delay);
                self.lateness.add(&other.lateness);
                other.reasons.iter().for_each(|(reason, count)| self.add_reason(reason.clone(), *count));
            }
        }
    };
}

counts! {
    /// People whose join failed for the first time.
    refused,
    /// People who lost a session for the first time.
    dropped,
    /// People who came back with a new participant sid for the first time.
    rejoined,
    /// Sessions that continued on a new WebSocket.
    resumed,
    /// Connections that followed the server to another address.
    moved,
    /// Sent media packets, without retransmissions.
    packets_sent,
    /// Received media packets, without duplicates and padding.
    packets_received,
    /// Media packets that did not arrive in time, even after NACKs.
    packets_lost,
    /// Received audio packets among these.
    audio_received,
    /// Lost audio packets among these.
    audio_lost,
    /// Media packets that arrived after later ones.
    packets_repaired,
    /// Packets that were sent again after a NACK.
    packets_resent,
    /// Sent UDP payload.
    bytes_sent,
    /// Received UDP payload.
    bytes_received,
    /// Key frames that were sent on request.
    key_frames,
    /// Thousandths of the frames that the tiles should have received.
    milliframes_wanted,
    /// Received frames of at least the layer that their tile needs.
    frames_as_wanted,
    /// Sent chat messages.
    chat_sent,
    /// Received chat messages.
    chat_received,
    /// Chat messages that were missing between two received ones.
    chat_lost,
    /// Datagrams that the generator's own sockets dropped.
    socket_drops,
    /// CPU time of the generator's threads, microseconds.
    cpu_us,
}

impl Counts {
    pub(crate) fn add_reason(&mut self, reason: String, count: u64) {
        let has_room = self.reasons.len() < REASONS_MAX || self.reasons.contains_key(&reason);
        *self.reasons.entry(if has_room { reason } else { "other reasons".into() }).or_default() += count;
    }
}

/// The counts since the previous sample, and the state at its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// Events since the previous sample.
    pub counts: Counts,
    /// People who have a session and a media connection.
    pub connected: u64,
    /// Tracks of which a packet has arrived recently, over all receivers.
    pub tracks: u64,
    /// Subscribed audio tracks of which no packet has arrived recently. Their losses would show only with the next packet.
    #[serde(default)]
    pub silent_tracks: u64,
    /// Share of the time that the busiest thread spent on a CPU, thousandths.
    pub busy_permille: u64,
}

impl Sample {
    /// Adds the sample of other people in the same period.
    pub fn add(&mut self, other: &Self) {
        self.counts.add(&other.counts);
        self.connected += other.connected;
        self.tracks += other.tracks;
        self.silent_tracks += other.silent_tracks;
        self.busy_permille = self.busy_permille.max(other.busy_permille);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_at_most_a_sixteenth_too_high() {
        for micros in [0, 1, 15, 16, 31, 32, 33, 1_000, 123_456, u32::MAX] {
            let mut histogram = Histogram::default();
            histogram.record_us(micros);
            let found = histogram.percentile_ms(0.5).unwrap();
            let exact = f64::from(micros) / 1_000.0;
            assert!(exact <= found && found <= exact * 1.0625, "{micros} µs became {found} ms");
        }
        assert_eq!(Histogram::default().percentile_ms(0.5), None);
    }

    #[test]
    fn counts_of_two_threads_add_up() {
        let mut sum = Counts { refused: 1, ..Counts::default() };
        let mut other = Counts { refused: 2, ..Counts::default() };
        (0..19).for_each(|_| sum.delay.record_us(10));
        other.delay.record_us(30);
        (0..100).for_each(|number| other.add_reason(number.to_string(), 1));
        sum.add(&other);
        assert_eq!(
            (sum.refused, sum.delay.percentile_ms(0.95), sum.delay.percentile_ms(1.0)),
            (3, Some(0.01), Some(0.03))
        );
        assert_eq!((sum.reasons.len(), sum.reasons.values().sum::<u64>()), (REASONS_MAX + 1, 100));
    }
}
