//! Messages between workers other than media. A newer message replaces a waiting one of the same kind, and none is
//! lost.

use super::super::track::{SourceRate, SourceReport};
use crate::codec::{Codec, Kind};
use crate::command::SpeakerLevel;
use crate::forward::speaker::Speech;
use crate::id::{RoomKey, TrackKey};

/// Missed packets of one source that are sent to migrated subscriptions: 0.3 s of a 4 Mbit/s video. After a longer gap
/// none are sent; the clients request the packets that they still need.
pub(super) const RESUMED_MAX: u64 = 128;

/// A message from one worker to another.
#[derive(Clone, Debug)]
pub(crate) enum WorkerMessage {
    /// The sender has lost its state, with its subscriptions and publishers.
    Reset,
    /// Layers of a track, as bits, for which the sender has subscribers; `None` = the sender has no subscriber, or has
    /// the publisher itself.
    Interest {
        track: TrackKey,
        demand: Option<(u8, Kind)>,
        /// Last packets of subscriptions that migrated to the sender.
        resume: Vec<ResumePoint>,
    },
    /// Subscribers of the sender need key frames of these layers (bits).
    KeyFrameRequest { track: TrackKey, layers: u8 },
    /// Packets missing in the sender's history that its subscribers requested, by numbering and sequence number.
    ResendRequest { track: TrackKey, packets: Vec<(u64, u64)> },
    /// The sources of a track whose publisher the sender has.
    TrackInfo(TrackInfo),
    /// A route to another node has changed, and the track now comes from the sender. The answer is an interest with resume points.
    NewOrigin { track: TrackKey },
    /// The sender no longer has the track's publisher.
    TrackEnded { track: TrackKey },
    /// Active speakers among the sender's peers of a room; empty = no one speaks any more.
    SpeakerLevels { room: RoomKey, levels: Vec<SpeakerLevel> },
}

/// The last packet of a source that was sent to migrated subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResumePoint {
    pub(super) numbering_id: u64,
    /// Sequence number of the newest packet sent.
    pub(super) after: u64,
}

/// State of a track at its publisher's worker.
#[derive(Clone, Debug)]
pub(crate) struct TrackInfo {
    pub(super) track: TrackKey,
    pub(super) kind: Kind,
    pub(super) muted: bool,
    pub(super) speech: Option<Speech>,
    pub(super) sources: Vec<SourceInfo>,
}

/// State of one source layer.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceInfo {
    pub(super) layer: u8,
    pub(super) codec: Codec,
    pub(super) numbering_id: u64,
    pub(super) rate: SourceRate,
    pub(super) report: Option<SourceReport>,
}
