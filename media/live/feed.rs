//! Messages between the recorder at a room's host and the composer.

use crate::picture::Size;
use serde::{Deserialize, Serialize};
use starling_recording::log::Event;
use std::collections::{BTreeMap, BTreeSet};

/// The records of a few milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// Greater for each new recorder, whose first feed describes the whole room.
    pub epoch: u64,
    /// In the order of their arrival at the host.
    pub records: Vec<Record>,
}

/// A record as in the log of a recording. `track` is the number of [`Event::Published`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum Record {
    /// An RTP packet.
    Rtp {
        track: u16,
        #[serde(with = "serde_bytes")]
        packet: Vec<u8>,
    },
    /// The two clocks of a sender report.
    SenderReport { track: u16, ntp: u64, timestamp: u32 },
    /// An event of the room.
    Event(Event),
}

/// Sizes and key frames that the composer needs, by the sids of the video tracks, and what its stream lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demand {
    /// Sizes of the visible tracks.
    pub sizes: BTreeMap<String, Size>,
    /// Tracks that wait for a key frame.
    pub key_frames: BTreeSet<String>,
    /// Visible tracks whose tile is empty.
    pub blank: BTreeSet<String>,
    /// Seconds so far for which sound came too late.
    pub late_sound_s: u32,
}
