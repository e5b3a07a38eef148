//! The bandwidth that a subscriber's tracks use, and that better layers would need.

/// Bit rates of a subscriber's tracks, including audio, in bits per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BandwidthNeed {
    /// Bit rate of the layers being sent.
    pub allocated: u64,
    /// The part of it for audio.
    pub audio: u64,
    /// Estimate that would allow the next higher layer; `None` if every track has its best layer.
    pub next: Option<u64>,
    /// Bit rate of the best layers of all tracks.
    pub requested: u64,
    /// Whether a track has just started, or got a higher layer.
    pub is_raised: bool,
}
