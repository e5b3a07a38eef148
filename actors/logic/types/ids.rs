//! Ids: LiveKit's sids, which clients see, and numbers for the media plane, which are valid in one process only.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use starling_media_types::id::{PeerId, RoomKey, TrackKey};
use starling_protocol::livekit as lk;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Longest sid that is accepted from a client, in bytes. This server's sids have at most 17.
pub const SID_BYTES_MAX: usize = 64;

/// Random characters of a sid, as many as in LiveKit.
const SID_RANDOM_CHARACTERS: usize = 12;

/// Generator of random sids, SSRCs and ICE credentials. The same seed gives the same sequence, for tests and simulations.
#[derive(Debug)]
pub struct Ids(StdRng);

impl Ids {
    /// A generator with this seed.
    pub fn from_seed(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    /// A generator with a seed from the operating system.
    pub fn random() -> Self {
        Self(rand::make_rng())
    }

    /// Seed for the [`Ids`] of another state machine.
    pub fn seed(&mut self) -> u64 {
        self.0.random()
    }

    /// A sid that begins with `prefix`, for example `PA_`.
    pub fn sid(&mut self, prefix: &str) -> String {
        let random = (0..SID_RANDOM_CHARACTERS).map(|_| char::from(self.0.sample(rand::distr::Alphanumeric)));
        prefix.chars().chain(random).collect()
    }

    /// `TR_`, kind letter, source letter, random characters.
    pub fn track_sid(&mut self, kind: lk::TrackType, source: lk::TrackSource) -> String {
        let kind = if kind == lk::TrackType::Video { 'V' } else { 'A' };
        let source = match source {
            lk::TrackSource::Camera => "C",
            lk::TrackSource::Microphone => "M",
            lk::TrackSource::ScreenShare => "S",
            lk::TrackSource::ScreenShareAudio => "s",
            lk::TrackSource::Unknown => "",
        };
        self.sid(&format!("TR_{kind}{source}"))
    }

    /// An SSRC, never 0: some implementations use 0 for "no SSRC".
    pub fn ssrc(&mut self) -> u32 {
        self.0.random_range(1..=u32::MAX)
    }

    /// Random bytes.
    pub fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.0.random()).collect()
    }
}

/// Whether a text from a client has the form of a sid.
pub fn is_sid(text: &str, prefix: &str) -> bool {
    let random = if text.len() <= SID_BYTES_MAX { text.strip_prefix(prefix) } else { None };
    random.is_some_and(|random| {
        random.len() >= SID_RANDOM_CHARACTERS && random.bytes().all(|byte| byte.is_ascii_alphanumeric())
    })
}

/// Counter for numbers that are unique in this process. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Numbers {
    last: Arc<AtomicU64>,
    /// Added to the numbers of tracks.
    track_base: u64,
}

impl Numbers {
    /// A counter whose tracks start at `track_base`. With a random one, they are unique in the cluster, as backhauls need them.
    pub fn with_track_base(track_base: u64) -> Self {
        Self { last: Arc::default(), track_base }
    }

    /// The next number.
    pub fn next(&self) -> u64 {
        self.last.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Number of a new peer.
    pub fn peer(&self) -> PeerId {
        PeerId(self.next())
    }

    /// Number of a new room.
    pub fn room(&self) -> RoomKey {
        RoomKey(self.next())
    }

    /// Number of a new track.
    pub fn track(&self) -> TrackKey {
        TrackKey(self.track_base.wrapping_add(self.next()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_track_sid_contains_kind_and_source() {
        let mut ids = Ids::from_seed(1);
        assert!(ids.track_sid(lk::TrackType::Video, lk::TrackSource::Camera).starts_with("TR_VC"));
        assert!(ids.track_sid(lk::TrackType::Audio, lk::TrackSource::ScreenShareAudio).starts_with("TR_As"));
        assert_eq!(ids.track_sid(lk::TrackType::Audio, lk::TrackSource::Unknown).len(), 4 + SID_RANDOM_CHARACTERS);
    }
}
