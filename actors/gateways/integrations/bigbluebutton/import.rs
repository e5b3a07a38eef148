//! Takes over a recording of a former BigBlueButton server. Its file and its row have ids that follow from its own, so an import
//! can be repeated. A tombstone is final, so a replacement gets the id of the next millisecond.

use super::failure::Failure;
use super::meeting::{Added, Imported, Meeting, Origin, Part, Stage, check_names, key};
use super::request::{hash, metadata_name};
use super::service::{BigBlueButton, now_ms};
use super::settings::random_key;
use super::table::Row;
use aws_lc_rs::digest::SHA256;
use bytes::Bytes;
use futures_util::Stream;
use serde::{Deserialize, Serialize};
use starling_objects::{Captions, Chat, Content, Entry, Previews, PutError};
use starling_protocol::livekit::{self as lk, EgressStatus};
use std::collections::BTreeMap;
use std::io;

const RECORD_ID_BYTES_MAX: usize = 128;
/// The year 2200 in milliseconds. LiveKit's times in nanoseconds end soon after it.
const TIME_MAX_MS: i64 = 7_258_118_400_000;
const DURATION_MAX_MS: u64 = 7 * 24 * 3_600_000;
const CAPTION_TRACKS_MAX: usize = 100;
const BREAKOUTS_MAX: usize = 500;
const LEFT_OUT: &str = "Not imported: ";
const LABEL_BYTES_MAX: usize = 200;
/// Values of the old metadata that `getRecordings` adds by itself.
const DERIVED_METADATA: [&str; 3] = ["isbreakout", "meetingid", "meetingname"];

/// The contents of a recording's `metadata.xml`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct OldMeeting {
    /// The name in `integrations.bigbluebutton` under which it is listed.
    pub application: String,
    /// `recordID`.
    pub record_id: String,
    /// `meetingID`.
    pub meeting_id: String,
    /// The name of the meeting.
    pub name: String,
    /// Unix time of the start, milliseconds.
    pub started_ms: i64,
    /// Unix time of the end.
    pub ended_ms: i64,
    /// Number of participants.
    pub participants: usize,
    /// Whether it is published.
    pub is_published: bool,
    /// Whether the old server has protected it.
    pub is_protected: bool,
    /// The `recordID` of the main room, for the recording of a breakout room.
    pub parent_id: String,
    /// The `recordID`s of its breakout rooms.
    pub breakout_ids: Vec<String>,
    /// Whether it replaces an earlier import, even a deleted one.
    pub replaces: bool,
    /// The values of `meta_*`.
    pub metadata: BTreeMap<String, String>,
}

/// A recording without the bytes of its video.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OldRecording {
    /// Its meeting.
    pub meeting: OldMeeting,
    /// Whether applications know it as the format `video`, and not as `presentation`.
    pub is_video_format: bool,
    /// Ending of the video's name, such as `mp4`.
    pub extension: String,
    /// Length of the video, milliseconds.
    pub duration_ms: u64,
    /// Size of the video.
    pub bytes: u64,
    /// Its CRC-32.
    pub checksum: u32,
    /// The parts that the video lacks.
    pub left_out: Vec<String>,
    /// May be empty.
    pub previews: Previews,
    /// May be empty.
    pub captions: Captions,
    /// May be empty.
    pub chat: Chat,
}

/// Whether the cluster has a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ImportState {
    /// The recording can be imported.
    Missing,
    /// The recording was imported.
    Present,
    /// The recording was imported, and deleted since.
    Deleted,
}

/// The result of an earlier import.
#[derive(Debug)]
pub struct ImportStatus {
    /// Whether there was an import.
    pub state: ImportState,
    /// The parts that the import has left out.
    pub left_out: Vec<String>,
    /// The row of the recording, unless the application has deleted it.
    earlier: Option<Meeting>,
    /// The row for a further import.
    next: Meeting,
}

impl OldMeeting {
    /// The row without its file.
    fn row(&self) -> Result<Meeting, Failure> {
        check_names(&self.meeting_id, &self.name)?;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_wrong = |id: &String| id.len() > RECORD_ID_BYTES_MAX || !id.bytes().all(is_plain);
        let mut ids = [&self.record_id, &self.parent_id].into_iter().chain(&self.breakout_ids);
        if self.record_id.is_empty() || ids.any(is_wrong) {
            let rule = format!("1 to {RECORD_ID_BYTES_MAX} letters, digits, - _ and .");
            return Err(Failure::invalid(format!("a recordID must have {rule}")));
        }
        if self.breakout_ids.len() > BREAKOUTS_MAX {
            return Err(Failure::invalid(format!("a recording may have {BREAKOUTS_MAX} breakout rooms")));
        }
        if self.meeting_id.is_empty() {
            return Err(Failure::invalid("the meetingID is missing"));
        }
        if [self.started_ms, self.ended_ms].iter().any(|time| !(1..TIME_MAX_MS).contains(time)) {
            return Err(Failure::invalid("the start and the end must be times from 1970 to 2199, in milliseconds"));
        }

        let mut metadata = BTreeMap::new();
        for (name, value) in &self.metadata {
            metadata.insert(metadata_name(name)?, ((0, 0), Some(value.clone())));
        }
        metadata.retain(|name, _| !DERIVED_METADATA.contains(&name.as_str()));

        let meeting = Meeting {
            id: format!("{}-{}", key(&self.application, &self.meeting_id), self.started_ms),
            origin: Origin {
                application: self.application.clone(),
                external_id: self.meeting_id.clone(),
                name: self.name.clone(),
                created_ms: self.started_ms,
                playback_key: random_key(),
            },
            stage: Stage::Closed,
            started_ms: Some(self.started_ms),
            ended_ms: Some(self.ended_ms),
            metadata,
            is_unpublished: ((0, 0), !self.is_published),
            participants: self.participants,
            ..Meeting::default()
        };
        meeting.check_metadata()?;
        Ok(meeting)
    }
}

impl OldRecording {
    fn check(&self) -> Result<(), Failure> {
        let tracks = &self.captions.tracks;
        let rule = if self.bytes == 0 || !(1..=DURATION_MAX_MS).contains(&self.duration_ms) {
            "the video must not be empty, or longer than 7 days".into()
        } else if !matches!(&*self.extension, "mp4" | "webm" | "ogg") {
            "the extension must be mp4, webm or ogg".into()
        } else if tracks.len() > CAPTION_TRACKS_MAX {
            format!("a recording may have {CAPTION_TRACKS_MAX} tracks of captions")
        } else if tracks.iter().any(|it| it.language.len().max(it.label.len()) > LABEL_BYTES_MAX) {
            format!("the language and the label of captions may have {LABEL_BYTES_MAX} bytes")
        } else if self.left_out.concat().len() > 10 * LABEL_BYTES_MAX {
            format!("left_out may have {} bytes", 10 * LABEL_BYTES_MAX)
        } else {
            return Ok(());
        };
        Err(Failure::invalid(rule))
    }

    /// The entry of the video. Its retention runs from now, so that an old archive does not expire as it arrives.
    fn entry(&self, meeting: &Meeting) -> Entry {
        let egress_id = egress_id(meeting);
        let room_name = meeting.room().to_string();
        let [started_at, ended_at, updated_at] =
            [self.meeting.started_ms, self.meeting.ended_ms, now_ms()].map(|ms| ms * 1_000_000);
        let file = lk::FileInfo {
            filename: format!("{}.{}", self.meeting.record_id, self.extension),
            location: format!("/recordings/{egress_id}"),
            duration: self.duration_ms.cast_signed() * 1_000_000,
            size: self.bytes.cast_signed(),
            started_at,
            ended_at,
        };

        let request = lk::RoomCompositeEgressRequest { room_name: room_name.clone(), ..Default::default() };
        let lacks = (!self.left_out.is_empty()).then(|| format!("{LEFT_OUT}{}", self.left_out.join("; ")));
        let mut entry = Entry::of_recording(&lk::EgressInfo {
            egress_id,
            room_name,
            status: EgressStatus::EgressComplete.into(),
            started_at,
            ended_at,
            updated_at,
            details: lacks.unwrap_or_default(),
            request: Some(lk::egress_info::Request::RoomComposite(request)),
            file_results: vec![file],
            ..Default::default()
        });
        entry.content =
            Some(Content { version: now_ms(), bytes: self.bytes, checksum: Some(self.checksum), erasures: 0 });
        entry
    }
}

fn egress_id(meeting: &Meeting) -> String {
    format!("EG_{}", &hash(&SHA256, &meeting.id)[..20])
}

impl BigBlueButton {
    /// Whether a recording still has to be imported.
    ///
    /// # Errors
    /// If [`Self::import`] would refuse it.
    pub async fn import_status(&self, old: &OldMeeting) -> Result<ImportStatus, Failure> {
        if self.options.secrets.secret(&old.application).is_none() {
            let names = Vec::from_iter(self.options.secrets.iter().map(|(name, _)| name)).join(", ");
            let reason = format!("integrations.bigbluebutton has no application {:?}, only [{names}]", old.application);
            return Err(Failure::new("unknownApplication", reason));
        }

        tokio::try_join!(self.registry.complete(), self.rooms.objects().complete())?;
        self.require_current()?;

        let objects = self.rooms.objects();
        let is_own = |it: &&Meeting| it.record_id() == old.record_id && it.origin.application == old.application;
        let earlier = self.registry.table().with_record_id(&old.record_id).find(is_own).cloned();
        let file = earlier.as_ref().and_then(|it| objects.catalog().get(&it.parts.first()?.egress_id)?.egress());

        let mut next = old.row()?;
        let mut is_deleted = earlier.is_some();
        for time_ms in old.started_ms.. {
            next.id = format!("{}-{time_ms}", next.key());
            match self.get(&next.id) {
                _ if objects.catalog().is_deleted(&egress_id(&next)) => is_deleted = true,
                Some(known) if known.stage == Stage::Deleted => is_deleted = true,
                // A released node has stored the row without its `recordID`.
                Some(known) if known.imported.0.is_none() && objects.entry(&egress_id(&next)).is_some() => break,
                Some(_) => {}
                None => break,
            }
        }

        let state = match file {
            Some(_) => ImportState::Present,
            None if is_deleted => ImportState::Deleted,
            None => ImportState::Missing,
        };
        let left_out = file.iter().filter_map(|info| info.details.strip_prefix(LEFT_OUT)).flat_map(|it| it.split("; "));
        Ok(ImportStatus { state, left_out: left_out.map(String::from).collect(), earlier, next })
    }

    /// Stores a recording if it is missing or a replacement, and returns the status before that. The row comes after the files, so
    /// applications list only whole recordings.
    ///
    /// # Errors
    /// If it is invalid, the video does not match its checksum, or the storage fails.
    pub async fn import(
        &self,
        old: &OldRecording,
        video: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<ImportStatus, Failure> {
        old.check()?;
        let status = self.import_status(&old.meeting).await?;
        if status.state != ImportState::Missing && !old.meeting.replaces {
            return Ok(status);
        }

        let mut meeting = status.next.clone();
        meeting.parts = vec![self.store_files(old, old.entry(&meeting), video).await?];
        meeting.is_protected = self.first_protection().max(Added(((0, 0), old.meeting.is_protected)));
        meeting.imported = Added(Some(Imported {
            record_id: old.meeting.record_id.clone(),
            format: if old.is_video_format { "video" } else { "presentation" }.into(),
            captions: old.captions.tracks.iter().map(|it| (it.language.clone(), it.label.clone())).collect(),
            parent_id: old.meeting.parent_id.clone(),
            breakout_ids: old.meeting.breakout_ids.clone(),
        }));

        match status.earlier.clone() {
            Some(earlier) => self.replace(earlier, meeting).await?,
            None => self.store(&[Row::Meeting(meeting.into())]).await?,
        }
        Ok(status)
    }

    /// Keeps the changes that the application has made since the earlier import.
    async fn replace(&self, earlier: Meeting, new: Meeting) -> Result<(), Failure> {
        let objects = self.rooms.objects();
        let files = earlier.parts.iter().filter_map(|part| objects.entry(&part.egress_id)).collect();
        let tombstone = Row::Meeting(earlier.tombstone(now_ms()).into());
        let Meeting { metadata, is_unpublished, is_protected, .. } = earlier;

        self.store(&[Row::Meeting(Meeting { metadata, is_unpublished, is_protected, ..new }.into()), tombstone])
            .await?;
        Ok(objects.delete(files).await?)
    }

    async fn store_files(
        &self,
        old: &OldRecording,
        entry: Entry,
        video: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<Part, Failure> {
        let objects = self.rooms.objects();
        objects.restore(entry.clone(), video).await.map_err(|error| match error {
            PutError::Body(error) => Failure::invalid(error),
            PutError::Storage(error) => error.into(),
        })?;

        if !old.previews.is_empty() {
            objects.attach(&entry, &old.previews).await?;
        }
        if !old.captions.tracks.is_empty() {
            objects.attach(&entry, &old.captions).await?;
        }
        if !old.chat.messages.is_empty() {
            objects.attach(&entry, &old.chat).await?;
        }
        objects.store_catalog().await?;
        Ok(Part { egress_id: entry.id, duration_ms: old.duration_ms, bytes: old.bytes })
    }
}
