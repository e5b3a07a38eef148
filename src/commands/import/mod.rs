//! `starling recording import`: reads the published recordings of a BigBlueButton server, and sends them to a node one by one.
//!
//! - `folders`: finds the recordings; `xml` reads their files
//! - `metadata`, `timeline`, `texts`: the meeting, the times of slides and screens, and chat and captions
//! - `source`: the choice among a recording's formats; `video`: the runs of ffmpeg
//! - `summary`: the results in words

mod folders;
mod metadata;
mod source;
mod summary;
#[cfg(test)]
mod tests;
mod texts;
mod timeline;
mod video;
mod xml;

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::error::AnyError;
use crate::commands::list_flags::utc;
use crate::commands::operate::{self, print_answer};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::{println, with_causes};
use bytes::{Bytes, BytesMut};
use clap::Args;
use folders::Folders;
use futures_util::{StreamExt, stream};
use serde_json::json;
use source::Source;
use starling::http::admin_api::ImportBody;
use starling_integrations::bigbluebutton::{ImportState, OldMeeting, OldRecording};
use starling_objects::Previews;
use starling_recording::previews::previews;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use summary::{Outcome, Summary};
use tokio::io::AsyncReadExt;
use video::WorkFolder;

const PIECE_BYTES: usize = 256 << 10;

#[derive(Args)]
pub(crate) struct ImportFlags {
    /// A copy of /var/bigbluebutton with `published` and `unpublished`, or a folder below it.
    folder: PathBuf,
    /// The name in integrations.bigbluebutton of the application that lists these recordings.
    #[arg(long)]
    application: String,
    /// Only recordings whose bbb-origin or bbb-origin-server-name has this value, for a server that several applications have shared.
    #[arg(long)]
    origin: Option<String>,
    /// Import only the recording with this id, in place of an earlier import of it, even a deleted one. Can be repeated.
    #[arg(long, value_name = "RECORD_ID")]
    replace: Vec<String>,
    /// Only print what would be imported, and what would be left out.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    flags: ApiFlags,
}

pub(crate) fn run(options: &ImportFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let all = folders::find(&options.folder)?;
    if let Some(id) = options.replace.iter().find(|id| !all.contains_key(*id)) {
        return Err(format!("--replace: {} has no recording {id}", options.folder.display()).into());
    }

    let chosen =
        Vec::from_iter(all.iter().filter(|(id, _)| options.replace.is_empty() || options.replace.contains(id)));
    starling_recording::ffmpeg::command()?;
    WorkFolder::delete_abandoned();
    let summary = operate::run(&options.flags, now_s, async |client| {
        let mut summary = Summary::new(options.dry_run);
        for (index, (id, folders)) in chosen.iter().enumerate() {
            let (title, outcome) = match metadata::read(folders, &options.application) {
                Ok(read) => (title_of(&read.0), import(&client, options, &all, folders, read).await),
                Err(error) => (String::new(), Err(error)),
            };

            let line = summary.add(id, outcome.or_else(|error| reason_to_go_on(error).map(Outcome::Failed))?);
            if !options.flags.json {
                println!("[{}/{}] {id}{title}: {line}", index + 1, chosen.len());
            }
        }
        Ok(summary)
    });

    let summary = summary.map_err(|error| format!("{}. The import can be repeated", with_causes(&*error)))?;
    print_answer(&options.flags, &json!(summary), &summary.sentence());
    summary.error(chosen.len()).map_or(Ok(()), |error| Err(error.into()))
}

/// The name and the day by which an operator recognises a recording.
fn title_of(meeting: &OldMeeting) -> String {
    let name = meeting.metadata.get("bbb-recording-name").unwrap_or(&meeting.name);
    let time = utc(meeting.started_ms);
    format!(" {name:?} of {}", time.get(.."2000-01-01".len()).unwrap_or_default())
}

/// The text of an error that concerns one recording. Any other error ends the import.
fn reason_to_go_on(error: AnyError) -> Result<String, AdminError> {
    match error.downcast::<AdminError>().map(|error| *error) {
        Ok(AdminError::Status { status: 400, text, .. }) => Ok(text.trim_start_matches("invalid body: ").trim().into()),
        Ok(error) => Err(error),
        Err(error) => Ok(with_causes(&*error)),
    }
}

async fn import(
    client: &AdminClient,
    options: &ImportFlags,
    all: &BTreeMap<String, Folders>,
    folders: &Folders,
    (mut meeting, duration_ms): (OldMeeting, Option<u64>),
) -> Result<Outcome, AnyError> {
    if let Some(wanted) = &options.origin {
        let origins = origins_of(&meeting, all);
        if !origins.iter().any(|origin| origin.eq_ignore_ascii_case(wanted)) {
            return Ok(Outcome::OtherOrigin(origins));
        }
    }

    meeting.replaces = !options.replace.is_empty();
    let status = client.post("/admin/api/v1/imports/check", &json!(meeting)).await?;
    if let Some(outcome) = earlier_outcome(&status, &meeting) {
        return Ok(outcome);
    }

    let mut left_out = Vec::new();
    let source = Source::choose(folders, duration_ms, &mut left_out)?;
    let chat = texts::chat(folders, &mut left_out);
    let captions = texts::captions(folders, &mut left_out);
    if options.dry_run {
        return Ok(Outcome::Imported(left_out));
    }

    let work = WorkFolder::new()?;
    let video = source.video(&work, &mut left_out)?;
    let images = match previews(&video, source.duration_ms()) {
        Ok(images) => images,
        Err(_) if source.has_picture() => {
            left_out.push("previews, because the video is damaged or cut off".into());
            Vec::new()
        }
        Err(_) => Vec::new(),
    };

    let (bytes, checksum) = measure(&video)?;
    let recording = OldRecording {
        meeting,
        is_video_format: folders.get("presentation").is_none() && folders.get("video").is_some(),
        extension: source.extension().into(),
        duration_ms: source.duration_ms(),
        bytes,
        checksum,
        left_out,
        previews: Previews::new(&images),
        captions,
        chat,
    };
    let answer = send(client, &recording, &video).await?;
    Ok(earlier_outcome(&answer, &recording.meeting).unwrap_or(Outcome::Imported(recording.left_out)))
}

/// The values that `--origin` matches. A breakout room may lack the metadata of its main room.
fn origins_of(meeting: &OldMeeting, all: &BTreeMap<String, Folders>) -> Vec<String> {
    let parent = all.get(&meeting.parent_id).and_then(|folders| metadata::read(folders, "").ok());
    let metadata = &parent.as_ref().map_or(meeting, |(parent, _)| parent).metadata;
    ["bbb-origin", "bbb-origin-server-name"].iter().filter_map(|name| metadata.get(*name).cloned()).collect()
}

/// `None` if the recording is new to the cluster, or replaces the earlier one.
fn earlier_outcome(answer: &ImportBody, meeting: &OldMeeting) -> Option<Outcome> {
    match answer.state {
        _ if meeting.replaces => None,
        ImportState::Missing => None,
        ImportState::Present => Some(Outcome::Present(answer.left_out.clone())),
        ImportState::Deleted => Some(Outcome::Deleted),
    }
}

/// The length and the CRC-32 of a file.
fn measure(path: &Path) -> io::Result<(u64, u32)> {
    let mut file = BufReader::with_capacity(PIECE_BYTES, File::open(path)?);
    let mut hasher = crc32fast::Hasher::new();
    let mut bytes = 0;
    while let piece @ [_, ..] = file.fill_buf()? {
        let length = piece.len();
        hasher.update(piece);
        bytes += length as u64;
        file.consume(length);
    }
    Ok((bytes, hasher.finalize()))
}

async fn send(client: &AdminClient, recording: &OldRecording, video: &Path) -> Result<ImportBody, AnyError> {
    let line = Bytes::from(serde_json::to_string(recording)? + "\n");
    let pieces = stream::try_unfold(tokio::fs::File::open(video).await?, |mut file| async move {
        let mut piece = BytesMut::with_capacity(PIECE_BYTES);
        let length = file.read_buf(&mut piece).await?;
        Ok::<_, io::Error>((length > 0).then(|| (piece.freeze(), file)))
    });

    let body = reqwest::Body::wrap_stream(stream::iter([Ok(line)]).chain(pieces));
    let answer = client.open("/admin/api/v1/imports", Some(("application/x-starling-import", body))).await?;
    Ok(client.read_json(answer).await?)
}
