//! One meeting, from its `create` to the deletion of its recording. Copies that have merged the same changes are equal.

use super::failure::Failure;
use super::request::{PARAMETERS_BYTES_MAX, Request, hash};
use super::settings::{Settings, random_key};
use super::xml::Xml;
use aws_lc_rs::digest::SHA256;
use serde::{Deserialize, Serialize};
use starling_meeting::application_rooms::{KEY_DIGITS, ROOM_PREFIX, id_of_room};
use starling_protocol::RoomName;
use starling_tables::Version;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// Length of an id or a name.
const TEXT_CHARS_MAX: usize = 256;
/// Time for which a moderator is expected after a `join`, or after a request from the lobby, which sends one every 20 s.
pub(super) const ARRIVAL_MS: i64 = 45_000;

/// The last step that is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Stage {
    #[default]
    Open,
    Ended,
    /// The callbacks about the end are queued.
    Announced,
    /// So is the attendance.
    Reported,
    /// So is the callback about the recording, if there is one.
    Closed,
    /// The recording is deleted, or there was none.
    Deleted,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Meeting {
    /// `internalMeetingID` and `recordID`: the [`key`] and the time of the creation.
    pub(super) id: String,
    pub(super) origin: Origin,
    pub(super) stage: Stage,
    /// `None` once the meeting is closed.
    pub(super) settings: Option<Box<Settings>>,
    /// Unix times in milliseconds: of the first join, of the end, and of the last visit to the lobby or the deletion.
    pub(super) started_ms: Option<i64>,
    pub(super) ended_ms: Option<i64>,
    pub(super) used_ms: i64,
    /// Unix time in milliseconds until which a moderator is expected to enter.
    #[serde(skip_serializing_if = "Added::is_unset")]
    pub(super) moderator_due_ms: Added<(Version, i64)>,
    pub(super) documents: BTreeMap<String, Document>,
    /// The PDFs of Office documents, by the document's id.
    #[serde(skip_serializing_if = "Added::is_unset")]
    pub(super) conversions: Added<BTreeMap<String, Content>>,
    /// A removed value is `None`.
    pub(super) metadata: BTreeMap<String, (Version, Option<String>)>,
    pub(super) is_unpublished: (Version, bool),
    pub(super) participants: usize,
    /// The files of the recording, in their order. A restart of all nodes begins another one.
    pub(super) parts: Vec<Part>,
    /// The recording plays only after a ticket from the application.
    #[serde(skip_serializing_if = "Added::is_unset")]
    pub(super) is_protected: Added<(Version, bool)>,
    #[serde(skip_serializing_if = "Added::is_unset")]
    pub(super) imported: Added<Option<Imported>>,
}

/// A field that released nodes lack. Nodes compare their tables by hashes, so it counts in the hash only if it is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Added<T>(pub(super) T);

impl<T: Default + PartialEq> Added<T> {
    fn is_unset(&self) -> bool {
        self.0 == T::default()
    }
}

impl<T: Default + PartialEq + Hash> Hash for Added<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !self.is_unset() {
            self.0.hash(hasher);
        }
    }
}

/// The facts about a recording from a BigBlueButton server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Imported {
    /// The `recordID` that the application has stored.
    pub(super) record_id: String,
    /// The `type` of its playback format.
    pub(super) format: String,
    /// The language and the label of each track of captions.
    pub(super) captions: Vec<(String, String)>,
    /// The `recordID` of the main room; empty unless this is a breakout room.
    pub(super) parent_id: String,
    pub(super) breakout_ids: Vec<String>,
}

/// The values that never change.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Origin {
    pub(super) application: String,
    /// `meetingID`.
    pub(super) external_id: String,
    pub(super) name: String,
    pub(super) created_ms: i64,
    /// The secret in the links to the recording.
    pub(super) playback_key: String,
}

/// Slides from the application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Document {
    pub(super) content: Content,
    pub(super) name: String,
    pub(super) is_current: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Content {
    /// The address from which it has to be fetched.
    Url(String),
    /// The reason why that has failed.
    Problem(String),
    /// The id of its chat file.
    File(String),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) egress_id: String,
    pub(super) duration_ms: u64,
    pub(super) bytes: u64,
}

/// The start of the ids of all meetings that an application has created with one `meetingID`.
pub(super) fn key(application: &str, external_id: &str) -> String {
    hash(&SHA256, &format!("{}:{application}{external_id}", application.len()))[..KEY_DIGITS].into()
}

/// Whether a room has the name of one that `create` makes.
#[must_use]
pub fn is_meeting_room(room: &RoomName) -> bool {
    id_of_room(room).is_some()
}

pub(super) fn player_path(egress_id: &str, playback_key: &str) -> String {
    format!("/r/{egress_id}/{playback_key}")
}

pub(super) fn check_names(external_id: &str, name: &str) -> Result<(), Failure> {
    if [external_id, name].iter().any(|text| text.chars().count() > TEXT_CHARS_MAX) {
        return Err(Failure::invalid(format!("meetingID and name may have {TEXT_CHARS_MAX} characters")));
    }
    if external_id.contains(|letter: char| letter == ',' || letter.is_control()) {
        return Err(Failure::invalid("meetingID must not contain commas or control characters"));
    }
    Ok(())
}

impl Meeting {
    pub(super) fn read(request: &Request, created_ms: i64) -> Result<Self, Failure> {
        let external_id = request.required("meetingID")?;
        let name = request.get("name").unwrap_or(external_id);
        check_names(external_id, name)?;

        Ok(Self {
            id: format!("{}-{created_ms}", key(&request.application, external_id)),
            origin: Origin {
                application: request.application.clone(),
                external_id: external_id.into(),
                name: name.into(),
                created_ms,
                playback_key: random_key(),
            },
            settings: Some(Box::new(Settings::read(request, name)?)),
            used_ms: created_ms,
            metadata: request.metadata()?.into_iter().map(|(name, value)| (name, ((0, 0), Some(value)))).collect(),
            ..Self::default()
        })
    }

    pub(super) fn key(&self) -> &str {
        self.id.get(..KEY_DIGITS).unwrap_or_default()
    }

    /// The `recordID` by which the application knows the recording.
    pub(super) fn record_id(&self) -> &str {
        self.imported.0.as_ref().map_or(&self.id, |imported| &imported.record_id)
    }

    /// The row that remains after the deletion.
    pub(super) fn tombstone(&self, now_ms: i64) -> Self {
        Self { id: self.id.clone(), stage: Stage::Deleted, used_ms: now_ms, ..Self::default() }
    }

    /// Refuses metadata that have outgrown the parameters of a call.
    pub(super) fn check_metadata(&self) -> Result<(), Failure> {
        let size = |(name, (_, value)): (&String, &(Version, Option<String>))| {
            "&meta_".len() + name.len() + value.as_ref().map_or(0, String::len)
        };
        if self.metadata.iter().map(size).sum::<usize>() > PARAMETERS_BYTES_MAX {
            return Err(Failure::invalid(format!("the metadata of a recording may have {PARAMETERS_BYTES_MAX} bytes")));
        }
        Ok(())
    }

    /// Each meeting has a room of its own, so no token leads into a later meeting with the same `meetingID`.
    pub(super) fn room(&self) -> RoomName {
        format!("{ROOM_PREFIX}{}", self.id).into()
    }

    pub(super) fn settings(&self) -> &Settings {
        static NONE: std::sync::LazyLock<Settings> = std::sync::LazyLock::new(Settings::default);
        self.settings.as_deref().unwrap_or(&NONE)
    }

    pub(super) fn metadata(&self) -> BTreeMap<&str, &str> {
        self.metadata.iter().filter_map(|(name, (_, value))| Some((name.as_str(), value.as_deref()?))).collect()
    }

    pub(super) fn metadata_xml(&self) -> Xml {
        self.metadata().into_iter().fold(Xml::default(), |xml, (name, value)| xml.text(name, value))
    }

    /// Applications rename a recording in its metadata.
    pub(super) fn recording_title(&self) -> &str {
        let metadata = self.metadata();
        let names = ["bbb-recording-name", "recording-name", "name"];
        names
            .iter()
            .find_map(|name| metadata.get(name).copied().filter(|it| !it.is_empty()))
            .unwrap_or(&self.origin.name)
    }

    pub(super) fn playback_path(&self, part: &Part) -> String {
        player_path(&part.egress_id, &self.origin.playback_key)
    }

    pub(super) fn start_ms(&self) -> i64 {
        self.started_ms.unwrap_or(self.origin.created_ms)
    }

    /// Whether a moderator is on the way into the room. The meeting then counts as running.
    pub(super) fn expects_moderator(&self, now_ms: i64) -> bool {
        let Added((_, due_ms)) = self.moderator_due_ms;
        // The upper limit is for a node whose clock is far ahead.
        (now_ms + 1..now_ms + 2 * ARRIVAL_MS).contains(&due_ms)
    }

    pub(super) fn merge(&mut self, other: Self) {
        let earlier = |one: Option<i64>, other: Option<i64>| one.into_iter().chain(other).min();
        self.stage = self.stage.max(other.stage);
        self.used_ms = self.used_ms.max(other.used_ms);

        if self.stage == Stage::Deleted {
            *self = Self { id: other.id, stage: self.stage, used_ms: self.used_ms, ..Self::default() };
            return;
        }

        self.id = other.id;
        keep_greater(&mut self.origin, other.origin);
        keep_greater(&mut self.settings, other.settings);
        keep_greater(&mut self.is_unpublished, other.is_unpublished);
        keep_greater(&mut self.moderator_due_ms, other.moderator_due_ms);
        keep_greater(&mut self.participants, other.participants);
        keep_greater(&mut self.parts, other.parts);
        keep_greater(&mut self.is_protected, other.is_protected);
        keep_greater(&mut self.imported, other.imported);
        self.started_ms = earlier(self.started_ms, other.started_ms);
        self.ended_ms = earlier(self.ended_ms, other.ended_ms);

        for (name, value) in other.metadata {
            keep_greater(self.metadata.entry(name).or_default(), value);
        }
        for (id, document) in other.documents {
            keep_greater(self.documents.entry(id).or_insert_with(|| document.clone()), document);
        }
        for (id, content) in other.conversions.0 {
            keep_greater(self.conversions.0.entry(id).or_insert_with(|| content.clone()), content);
        }
        if self.stage == Stage::Closed {
            self.conversions.0.clear();
            (self.settings, self.documents) = Default::default();
            self.moderator_due_ms = Added::default();
        }
    }
}

fn keep_greater<T: Ord>(own: &mut T, other: T) {
    if other > *own {
        *own = other;
    }
}
