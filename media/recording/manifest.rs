//! The manifest of a recording (`manifest.json`): participants, tracks, speakers and gaps. It can be rebuilt from the log segments.

use crate::codec::{Codec, Source};
use crate::frame_index::FrameIndex;
use crate::layout::Layout;
use crate::rotation::Rotation;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

const VERSION: u32 = 1;
/// Longest recording: one week, in microseconds.
pub(crate) const DURATION_US_MAX: i64 = 7 * 24 * 3_600_000_000;

/// An interval of a recording in microseconds since its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// Start of the interval.
    pub from_us: i64,
    /// End of the interval, exclusive.
    pub to_us: i64,
}

impl Span {
    /// Whether the intervals have a time in common.
    pub(crate) const fn overlaps(self, other: Self) -> bool {
        self.from_us < other.to_us && other.from_us < self.to_us
    }
}

/// The contents of `manifest.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// Version of the manifest format.
    pub version: u32,
    /// Start of the recording in microseconds since 1970.
    pub started_unix_us: u64,
    /// Length of the recording in microseconds, without pauses.
    pub duration_us: i64,
    /// Time up to which a recorder was running, with or without media; `None` if the log ends with a pause.
    #[serde(skip)]
    pub logged_until_us: Option<i64>,
    /// Segments of the log.
    pub segments: Vec<Segment>,
    /// Intervals with missing data.
    pub gaps: Vec<Gap>,
    /// Pauses. Their time is not part of the recording.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pauses: Vec<Pause>,
    /// Participants in the order in which they joined.
    pub participants: Vec<Participant>,
    /// Tracks in the order of their start.
    pub tracks: Vec<Track>,
    /// Smaller layers of cameras, each with the sid of its track.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tile_layers: Vec<Track>,
    /// Sids of tracks that were not recorded, because they are encrypted end to end.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub encrypted_tracks: BTreeSet<String>,
    /// Sids of the participants who published these tracks, by the sid of the track.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub encrypted_by: BTreeMap<String, String>,
    /// Sids of videos that were published for a while, but sent no picture that can be decoded.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub blank_tracks: BTreeSet<String>,
    /// Sids of videos whose first picture reached a recorder late or never, each with the time until then.
    #[serde(skip)]
    pub picture_waits: Vec<(String, Span)>,
    /// Changes of the active speakers; each entry applies until the next one.
    pub speakers: Vec<SpeakerChange>,
    /// Layouts that were requested during the recording; each entry applies until the next one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub layouts: Vec<LayoutChange>,
    /// Spoken languages that hosts have chosen, each with its start in microseconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub languages: Vec<(i64, String)>,
}

/// One file of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Segment {
    /// Epoch of the recorder that wrote the segment.
    pub epoch: u32,
    /// Index of the segment in its epoch, from 0.
    pub number: u32,
    /// File size.
    pub bytes: u64,
    /// Start in microseconds since the start of the recording.
    #[serde(skip)]
    pub from_us: i64,
    /// Byte ranges that could not be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<(u64, u64)>,
}

/// A pause that was requested by a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// Time of the pause in microseconds since the start of the recording.
    pub at_us: i64,
    /// Length of the pause in microseconds.
    pub length_us: i64,
}

/// An interval with missing data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The interval.
    #[serde(flatten)]
    pub span: Span,
    /// Cause of the gap.
    pub reason: GapReason,
}

/// Cause of a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GapReason {
    /// A recorder ended unexpectedly, and the next one had not started yet.
    NoRecorder,
    /// The recorder could not write to its disk.
    NotWritten,
    /// A segment has damaged bytes.
    Damaged,
    /// A segment is missing.
    Lost,
    /// The log begins after the recording, or ends before it.
    NotStored,
}

impl fmt::Display for GapReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoRecorder => "no recorder was running",
            Self::NotWritten => "the recorder could not write to its disk",
            Self::Damaged => "a segment is damaged",
            Self::NotStored => "no node has stored this part",
            Self::Lost => "a segment is missing",
        })
    }
}

/// A participant of the recorded room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Participant {
    /// Sid of the participant.
    pub sid: String,
    /// Identity from the participant's token.
    pub identity: String,
    /// Display name; may be empty.
    pub name: String,
    /// Whether the participant is an agent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_agent: bool,
    /// Number of LiveKit's `ParticipantInfo.Kind`; 0 in older logs.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub kind: i32,
    /// Time from joining to leaving.
    #[serde(flatten)]
    pub span: Span,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) fn is_zero(number: &i32) -> bool {
    *number == 0
}

impl Participant {
    /// The name, or the identity of a participant without one.
    #[must_use]
    pub fn display_name(&self) -> &str {
        if self.name.trim().is_empty() { &self.identity } else { &self.name }
    }
}

/// A published track in one epoch of the recorder. A track that spans two epochs has two entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Track {
    /// Sid of the track.
    pub sid: String,
    /// Epoch of the recorder.
    pub epoch: u32,
    /// Number of the track in that epoch.
    pub number: u16,
    /// Sid of its participant.
    pub participant: String,
    /// Codec.
    pub codec: Codec,
    /// Source.
    pub source: Source,
    /// Interval that the track's file covers.
    #[serde(flatten)]
    pub span: Span,
    /// Intervals in which the participant had muted the track.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub muted: Vec<Span>,
    /// Packets that the recorder never received.
    pub lost_packets: u64,
    /// Changes of a video's rotation; each entry applies until the next one. The file's pictures are as they were sent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rotations: Vec<RotationChange>,
    /// Time of the last frame, if the video then stands still until its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub still_from_us: Option<i64>,
    /// Key frames and stalls of a video.
    #[serde(skip)]
    pub frames: FrameIndex,
}

/// The rotation of a video from a time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotationChange {
    /// Start in microseconds since the start of the recording.
    pub from_us: i64,
    /// The rotation.
    pub rotation: Rotation,
}

impl Track {
    /// The rotation of the first picture.
    #[must_use]
    pub fn first_rotation(&self) -> Rotation {
        let first = self.rotations.first().filter(|first| first.from_us <= self.span.from_us);
        first.map_or(Rotation::None, |first| first.rotation)
    }

    /// Name of the track's file in the folder `tracks`.
    #[must_use]
    pub fn file_name(&self) -> String {
        let extension = if self.codec.fits_webm() { "webm" } else { "mkv" };
        format!("track-{}-{}.{extension}", self.epoch, self.number)
    }
}

/// The active speakers from a time on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpeakerChange {
    /// Start in microseconds since the start of the recording.
    pub from_us: i64,
    /// Sids of the speaking participants, the loudest first; empty during silence.
    pub participants: Vec<String>,
}

/// The requested layout from a time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LayoutChange {
    /// Start in microseconds since the start of the recording.
    pub from_us: i64,
    /// Layout.
    pub layout: Layout,
}

/// Reason why a manifest cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// The file is not JSON, or lacks fields.
    #[error("invalid manifest: {0}")]
    Json(#[from] serde_json::Error),
    /// The manifest has another format version.
    #[error("manifest has format version {0}; this program reads version {VERSION}")]
    Version(u32),
    /// A time is more than [`DURATION_US_MAX`] away from the start.
    #[error("manifest has a time more than {} hours from its start", DURATION_US_MAX / 3_600_000_000)]
    Time,
}

impl Manifest {
    /// An empty manifest of the current version.
    pub(crate) const fn new(started_unix_us: u64) -> Self {
        Self {
            version: VERSION,
            started_unix_us,
            duration_us: 0,
            logged_until_us: None,
            segments: Vec::new(),
            gaps: Vec::new(),
            pauses: Vec::new(),
            participants: Vec::new(),
            tracks: Vec::new(),
            tile_layers: Vec::new(),
            encrypted_tracks: BTreeSet::new(),
            encrypted_by: BTreeMap::new(),
            blank_tracks: BTreeSet::new(),
            picture_waits: Vec::new(),
            speakers: Vec::new(),
            layouts: Vec::new(),
            languages: Vec::new(),
        }
    }

    /// Parses the contents of `manifest.json`.
    ///
    /// # Errors
    /// When the JSON is invalid, has another version, or contains times that are out of range.
    pub fn parse(json: &[u8]) -> Result<Self, ManifestError> {
        let manifest: Self = serde_json::from_slice(json)?;
        if manifest.version != VERSION {
            return Err(ManifestError::Version(manifest.version));
        }
        if manifest.times().any(|time| !(-DURATION_US_MAX..=DURATION_US_MAX).contains(&time)) {
            return Err(ManifestError::Time);
        }
        Ok(manifest)
    }

    /// All times that scenes and subtitles are computed from. They may be negative: the clocks of two recorders differ slightly.
    fn times(&self) -> impl Iterator<Item = i64> + '_ {
        let tracks = self.tracks.iter().chain(&self.tile_layers);
        let tracks = tracks.flat_map(|track| track.muted.iter().chain([&track.span]));
        let spans = tracks.chain(self.participants.iter().map(|participant| &participant.span));
        let speakers = self.speakers.iter().map(|speakers| speakers.from_us);
        let layouts = self.layouts.iter().map(|change| change.from_us);
        let turns = self.tracks.iter().flat_map(|track| &track.rotations).map(|change| change.from_us);
        let stills = self.tracks.iter().filter_map(|track| track.still_from_us);
        let others = speakers.chain(layouts).chain(turns).chain(stills).chain([self.duration_us]);
        spans.flat_map(|span| [span.from_us, span.to_us]).chain(others)
    }

    /// Sids of the encrypted tracks, each with the name of its participant: `TR_1 (Ada)`.
    #[must_use]
    pub fn described_encrypted_tracks(&self) -> BTreeSet<String> {
        let name = |track: &str| {
            let sid = self.encrypted_by.get(track)?;
            self.participants.iter().find(|participant| participant.sid == *sid).map(Participant::display_name)
        };
        let describe = |track: &String| name(track).map_or_else(|| track.clone(), |name| format!("{track} ({name})"));
        self.encrypted_tracks.iter().map(describe).collect()
    }

    /// The contents of `manifest.json`.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        // Serialization cannot fail: the structures contain only strings and numbers.
        serde_json::to_vec_pretty(self).unwrap_or_default()
    }
}
