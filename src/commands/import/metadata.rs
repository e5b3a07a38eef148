//! Reads `metadata.xml`. Each format has one, and BigBlueButton changes them all when an application updates a recording.

use super::folders::{Folders, METADATA, at, format_of, name_above};
use super::xml::{self, Element};
use crate::commands::error::AnyError;
use starling_integrations::bigbluebutton::OldMeeting;
use std::path::Path;

#[derive(Default)]
struct Metadata {
    meeting: OldMeeting,
    state: String,
    duration_ms: Option<u64>,
}

/// The meeting, and the length of its recording if the file has it.
pub(super) fn read(folders: &Folders, application: &str) -> Result<(OldMeeting, Option<u64>), AnyError> {
    // Only the file of a presentation has the number of participants.
    let mut candidates: Vec<&Path> = folders.all().collect();
    candidates.sort_by_key(|folder| (!folder.join(METADATA).is_file(), format_of(folder) != "presentation"));
    let folder = candidates.first().ok_or("the recording has no folder")?;
    let file = folder.join(METADATA);

    let mut metadata = Metadata::default();
    metadata.meeting.is_published = true;
    xml::read(&file, |element| metadata.add(&element))?;
    let Metadata { mut meeting, state, duration_ms } = metadata;
    if !matches!(&*state, "" | "available" | "published" | "unpublished") {
        return Err(at(&file, &format!("its state is {state:?}, not \"published\" or \"unpublished\"")).into());
    }

    for (field, name) in [(&mut meeting.meeting_id, "meetingid"), (&mut meeting.name, "meetingname")] {
        if let Some(value) = meeting.metadata.get(name).filter(|value| !value.is_empty()) {
            field.clone_from(value);
        }
    }
    if meeting.record_id.is_empty() {
        meeting.record_id = name_above(folder, 0).into();
    }

    // Some versions give a main room this placeholder as its parent.
    if matches!(&*meeting.parent_id, "bbb-none" | "unknown") {
        meeting.parent_id.clear();
    }

    meeting.application = application.into();
    meeting.is_published &= state != "unpublished" && name_above(folder, 2) != "unpublished";
    Ok((meeting, duration_ms))
}

impl Metadata {
    fn add(&mut self, element: &Element) {
        let meeting = &mut self.meeting;
        let text = element.text();
        match element.path.strip_prefix("recording/").unwrap_or_default() {
            "id" => meeting.record_id = text.into(),
            "state" => self.state = text.into(),
            "published" => meeting.is_published = text != "false",
            "protected" => meeting.is_protected = text == "true",
            "breakout" => meeting.parent_id = element.attribute("parentMeetingId").into(),
            "breakoutRooms/breakoutRoom" => meeting.breakout_ids.push(text.into()),
            "start_time" => meeting.started_ms = text.parse().unwrap_or_default(),
            "end_time" => meeting.ended_ms = text.parse().unwrap_or_default(),
            "participants" => meeting.participants = text.parse().unwrap_or_default(),
            "playback/duration" => self.duration_ms = text.parse().ok().filter(|ms| *ms > 0),
            "meeting" => {
                meeting.meeting_id = element.attribute("externalId").into();
                meeting.name = element.attribute("name").into();
            }
            path if path.strip_prefix("meta/") == Some(element.name()) => {
                meeting.metadata.insert(element.name().to_ascii_lowercase(), text.into());
            }
            _ => {}
        }
    }
}
