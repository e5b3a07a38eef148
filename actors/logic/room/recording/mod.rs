//! Recordings as rooms see them: requests, changes, and the messages of a room to the egress service of its node.

pub mod cuts;
mod encoding;
pub mod file_name;
mod media_source;
pub(crate) mod output;
pub(crate) mod plan;
pub(crate) mod plan_error;
pub mod results;
pub(crate) mod secrets;
pub(crate) mod selection;
pub mod streams;

use crate::track::TrackFacts;
use serde::{Deserialize, Serialize};
use starling_media_types::id::RoomKey;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::sync::Arc;

/// A message from a room to the egress service of its node.
#[derive(Debug)]
pub enum EgressCommand {
    /// Record the room.
    Record {
        /// The room.
        room: RoomKey,
        /// Its home worker.
        worker: usize,
        /// Request and status of the recording.
        info: Box<lk::EgressInfo>,
        /// Whether the recording is paused.
        is_paused: bool,
        /// Highest epoch of its earlier recorders; 0 = none, or unknown.
        last_epoch: u32,
    },
    /// Participants and tracks of a recorded room have changed.
    Roster {
        /// The room.
        room: RoomKey,
        /// All participants.
        roster: Arc<Roster>,
    },
    /// Start, change or end the captions of a room.
    Captions {
        /// The room.
        room: RoomKey,
        /// Its home worker.
        worker: usize,
        /// The microphones that need captions; `None` ends them.
        roster: Option<Arc<Roster>>,
    },
    /// Active speakers of a recorded room have changed.
    Speakers {
        /// The room.
        room: RoomKey,
        /// Their sids, the loudest first.
        sids: Arc<Vec<String>>,
    },
    /// Stop, pause or resume a recording, or change its layout.
    Control {
        /// The recording's id.
        id: String,
        /// The change.
        control: RecordingControl,
    },
    /// The room has closed on this node.
    RoomClosed {
        /// The room.
        room: RoomKey,
        /// Whether it continues on another node, with its recordings.
        is_elsewhere: bool,
    },
}

/// A message about captions from the egress service to a room.
#[derive(Debug)]
pub enum CaptionEvent {
    /// An utterance has its text.
    Text {
        /// Sid of the microphone's track.
        track: String,
        /// The text.
        text: String,
    },
    /// Whether captions are being lost.
    Failing(bool),
}

/// A change to a running recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingControl {
    /// End it and compose the file.
    Stop,
    /// Leave out the following part.
    Pause,
    /// Continue after a pause.
    Resume,
    /// Arrange the participants' pictures in another way from now on.
    #[serde(rename = "Arrange")]
    UpdateLayout {
        /// LiveKit's name of the layout.
        layout: String,
    },
    /// Add and remove destinations of a live stream.
    UpdateStream(StreamChange),
}

/// URLs of `UpdateStream`, with their keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamChange {
    /// URLs to add.
    pub add: Vec<String>,
    /// URLs to remove.
    pub remove: Vec<String>,
}

impl std::fmt::Debug for StreamChange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} added, {} removed", self.add.len(), self.remove.len())
    }
}

/// Error of a recording whose tracks are all encrypted.
pub fn encrypted_tracks_error<'a>(sids: impl Iterator<Item = &'a str>) -> String {
    let sids = Vec::from_iter(sids).join(", ");
    format!("nothing to record: {sids} cannot be decoded because of end-to-end encryption")
}

/// Participants of a room, with their tracks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Roster {
    /// In the order in which they joined.
    pub participants: Vec<RosterParticipant>,
    /// Their spoken language; empty unless a host has chosen one.
    pub language: String,
}

/// A participant that other participants can see.
#[derive(Clone, Debug, PartialEq)]
pub struct RosterParticipant {
    /// `PA_…`.
    pub sid: String,
    /// Identity.
    pub identity: ParticipantIdentity,
    /// Display name.
    pub name: String,
    /// Number of LiveKit's `ParticipantInfo.Kind`.
    pub kind: i32,
    /// Published tracks.
    pub tracks: Vec<TrackFacts>,
}
