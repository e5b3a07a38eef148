//! Events of the recorded room, such as joins, mutes and layout changes.

use crate::codec::{Codec, Source};
use crate::layout::Layout;
use serde::{Deserialize, Serialize};

/// An event of the recorded room. Segments repeat the events that still apply; a reader ignores repetitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    /// A participant joined.
    Joined {
        /// Sid of the participant.
        participant: String,
        /// Identity from the participant's token.
        identity: String,
        /// Display name; may be empty.
        name: String,
        /// Whether the participant is an agent.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_agent: bool,
        /// Number of LiveKit's `ParticipantInfo.Kind`; 0 in older logs.
        #[serde(default, skip_serializing_if = "crate::manifest::is_zero")]
        kind: i32,
    },
    /// A participant left; its tracks ended with it.
    Left {
        /// Sid of the participant.
        participant: String,
    },
    /// A track was published.
    Published {
        /// Number of the track in this epoch's log. Numbers are never reused within an epoch.
        track: u16,
        /// Sid of the track.
        sid: String,
        /// Sid of the publisher.
        participant: String,
        /// Codec.
        codec: Codec,
        /// Source.
        source: Source,
    },
    /// A smaller layer of a published camera is captured too, for its tile in the composed video. It has a number of its own, and
    /// ends like a track. Released versions skip this event, and so the layer's packets.
    TileLayer {
        /// Number of the layer in this epoch's log.
        track: u16,
        /// Sid of the camera.
        sid: String,
        /// Sid of the publisher.
        participant: String,
        /// Codec.
        codec: Codec,
    },
    /// A track ended.
    Unpublished {
        /// Number of the track.
        track: u16,
    },
    /// A published track is not recorded, because it is encrypted end to end.
    Encrypted {
        /// Sid of the track.
        sid: String,
        /// Sid of the publisher; empty in older logs.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        participant: String,
    },
    /// The publisher muted a track.
    Muted {
        /// Number of the track.
        track: u16,
    },
    /// The publisher unmuted a track.
    Unmuted {
        /// Number of the track.
        track: u16,
    },
    /// The active speakers changed.
    Speakers {
        /// Sids of the speaking participants, the loudest first; empty during silence.
        participants: Vec<String>,
    },
    /// A user requested another layout, which applies from here on.
    #[serde(rename = "arranged")]
    LayoutChanged {
        /// Requested layout.
        layout: Layout,
    },
    /// A host chose the spoken language, which applies from here on.
    Language {
        /// Code of ISO 639; empty for the operator's default.
        language: String,
    },
    /// The round-trip time between the node and a participant was measured.
    RoundTrip {
        /// Sid of the participant.
        participant: String,
        /// Microseconds.
        us: u32,
    },
    /// The recording was paused. It continues in the next epoch, and the time between is not part of it.
    Paused,
    /// The recorder has ended in order. Without it, a silent end could not be told from a lost one.
    Closed,
    /// The recorder could not write some records to its disk.
    #[serde(rename = "lost")]
    RecordsLost {
        /// Number of missing records.
        records: u64,
    },
}
