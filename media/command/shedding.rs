//! Load shedding: the order in which an overloaded node reduces video, and the measurements that drive it.

use super::Preference;
use crate::id::PeerId;
use std::time::Duration;

/// The extent to which a node reduces video. Each step moves a further eighth of the subscribers to the next level.
///
/// | level | cameras | shared screens |
/// |---|---|---|
/// | 1 | no high layer | |
/// | 2 | lowest layer | |
/// | 3 | lowest layer and frame rate | |
/// | 4 | only the active speaker | |
/// | 5 | none | |
/// | 6 | none | lowest layer and frame rate |
/// | 7 | none | none |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shedding(u8);

impl Shedding {
    /// Steps from one level to the next. A whole level can triple the load, which would overload the node again.
    pub const LEVEL_STEPS: u8 = 8;
    /// Subscribers receive what they request.
    pub const NONE: Self = Self(0);
    /// Subscribers receive no video.
    pub const ALL: Self = Self(7 * Self::LEVEL_STEPS);

    /// Reduces video by further steps.
    #[must_use]
    pub fn more(self, steps: u8) -> Self {
        Self(self.0.saturating_add(steps)).min(Self::ALL)
    }

    /// Takes steps back.
    #[must_use]
    pub fn less(self, steps: u8) -> Self {
        Self(self.0.saturating_sub(steps))
    }

    /// The highest level that applies to any subscriber.
    #[must_use]
    pub fn level(self) -> u8 {
        self.0.div_ceil(Self::LEVEL_STEPS)
    }

    /// The most that a subscriber may receive of one video.
    #[must_use]
    pub fn limit(self, peer: PeerId, is_screen: bool, is_active_speaker: bool) -> VideoLimit {
        // Hashed, because clients with two connections would use only every second rank.
        let rank = (peer.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - Self::LEVEL_STEPS.ilog2())) as u8;
        let (layers, is_slow) = match ((self.0 + rank) / Self::LEVEL_STEPS, is_screen) {
            (0, _) | (..=5, true) => return VideoLimit::NONE,
            (1, false) => (2, false),
            (2, false) => (1, false),
            (3, false) | (6, true) => (1, true),
            (4, false) => (u8::from(is_active_speaker), true),
            _ => (0, true),
        };
        VideoLimit { layers, is_slow }
    }
}

/// The most that an overloaded node sends a subscriber of one video.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VideoLimit {
    /// Number of spatial or simulcast layers from which the subscriber may choose; 0 pauses the video.
    pub layers: u8,
    /// Whether only the lowest temporal layer is sent.
    pub is_slow: bool,
}

impl VideoLimit {
    /// No limit.
    pub const NONE: Self = Self { layers: 3, is_slow: false };

    /// Reduces a subscriber's request to this limit.
    #[must_use]
    pub fn apply(self, preference: Preference) -> Preference {
        Preference {
            enabled: preference.enabled && self.layers > 0,
            spatial_max: preference.spatial_max.min(self.layers.saturating_sub(1)),
            temporal_max: if self.is_slow { 0 } else { preference.temporal_max },
            ..preference
        }
    }
}

/// Signs of overload at one worker since the previous [`MediaCommand::MeasurePressure`](super::MediaCommand::MeasurePressure).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    /// CPU time.
    pub cpu: Duration,
    /// Time in which the worker had work, including the time that it waited for a core.
    pub busy: Duration,
    /// Longest time for which input has waited for the worker.
    pub lag: Duration,
    /// Datagrams received.
    pub received: u64,
    /// Datagrams that the kernel dropped because a receive buffer was full.
    pub receive_drops: u64,
    /// Bytes sent.
    pub bytes_sent: u64,
    /// Datagrams dropped because the kernel's send buffer stayed full.
    pub send_drops: u64,
    /// Subscriptions to video, whether or not they are reduced.
    pub videos: usize,
    /// Subscribers whose feedback shows congestion.
    pub congested_peers: usize,
    /// IP addresses of the subscribers that send feedback.
    pub addresses: usize,
    /// Addresses at which most subscribers report congestion.
    pub congested_addresses: usize,
}

impl Pressure {
    /// The pressure of two workers: the longer of their busy times and lags, and the sums of the rest.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            cpu: self.cpu + other.cpu,
            busy: self.busy.max(other.busy),
            lag: self.lag.max(other.lag),
            received: self.received + other.received,
            receive_drops: self.receive_drops + other.receive_drops,
            bytes_sent: self.bytes_sent + other.bytes_sent,
            send_drops: self.send_drops + other.send_drops,
            videos: self.videos + other.videos,
            congested_peers: self.congested_peers + other.congested_peers,
            addresses: self.addresses + other.addresses,
            congested_addresses: self.congested_addresses + other.congested_addresses,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_reaches_a_further_eighth_of_the_subscribers() {
        for steps in 0..=Shedding::LEVEL_STEPS {
            let limits = (0..800).map(|peer| Shedding::NONE.more(steps).limit(PeerId(2 * peer), false, false));
            let limited = limits.filter(|limit| *limit != VideoLimit::NONE).count();
            assert!(limited.abs_diff(100 * usize::from(steps)) <= 5, "{steps} steps limit {limited} of 800");
        }
    }
}
