//! `starling recording import`: reads the published recordings of a BigBlueButton server, and sends them to a node one by one.
//!
//! - `folders`: finds the recordings; `xml` reads their files
//! - `metadata`, `timeline`, `texts`: the meeting, the times of slides and screens, and chat and captions
//! - `source`: the choice among a recording's formats; `video`: the runs of ffmpeg

mod folders;
mod metadata;
mod source;
#[cfg(test)]
mod tests;
mod texts;
mod timeline;
mod video;
mod xml;

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::error::AnyError;
use crate::commands::operate::{self, print_answer};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::{println, with_causes};
use bytes::{Bytes, BytesMut};
use clap::Args;
use folders::Folders;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use serde_json::{Value, json};
use source::Source;
use starling_integrations::bigbluebutton::{ImportState, OldMeeting, OldRecording};
use starling_objects::Previews;
use starling_recording::previews::previews;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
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
    /// Only print what would be imported, and what would be left out.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    flags: ApiFlags,
}

/// The result for one recording.
enum Outcome {
    /// With the parts that were left out.
    Imported(Vec<String>),
    Present,
    Deleted,
    OtherOrigin,
}

/// The answer with `--json`.
#[derive(Default, Serialize)]
struct Summary {
    imported: usize,
    present: usize,
    deleted: usize,
    other_origin: usize,
    incomplete: Vec<Value>,
    failed: Vec<Value>,
}

pub(crate) fn run(options: &ImportFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let recordings = folders::find(&options.folder)?;
    starling_recording::ffmpeg::command()?;
    let summary = operate::run(&options.flags, now_s, async |client| {
        let mut summary = Summary::default();
        for (index, (id, folders)) in recordings.iter().enumerate() {
            let result = match import(&client, options, folders).await {
                Ok(outcome) => Ok(outcome),
                Err(error) => Err(reason_to_go_on(error)?),
            };

            let line = summary.add(id, result, options.dry_run);
            if !options.flags.json {
                println!("[{}/{}] {id}: {line}", index + 1, recordings.len());
            }
        }
        Ok(summary)
    });

    let summary = summary.map_err(|error| format!("{}. The import can be repeated", with_causes(&*error)))?;
    print_answer(&options.flags, &json!(summary), &summary.sentence(options.dry_run));
    match summary.failed.len() {
        0 => Ok(()),
        count => Err(format!("{count} of {} recordings cannot be imported", recordings.len()).into()),
    }
}

/// The text of an error that concerns one recording. Any other error ends the import.
fn reason_to_go_on(error: AnyError) -> Result<String, AdminError> {
    match error.downcast::<AdminError>().map(|error| *error) {
        Ok(AdminError::Status { status: 400, text, .. }) => Ok(text.trim_start_matches("invalid body: ").trim().into()),
        Ok(error) => Err(error),
        Err(error) => Ok(with_causes(&*error)),
    }
}

async fn import(client: &AdminClient, options: &ImportFlags, folders: &Folders) -> Result<Outcome, AnyError> {
    let (meeting, duration_ms) = metadata::read(folders, &options.application)?;
    if options.origin.as_ref().is_some_and(|origin| !has_origin(&meeting, origin)) {
        return Ok(Outcome::OtherOrigin);
    }
    if let Some(outcome) = earlier_outcome(&client.post("/admin/api/v1/imports/check", &json!(meeting)).await?)? {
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
    Ok(earlier_outcome(&answer)?.unwrap_or(Outcome::Imported(recording.left_out)))
}

fn has_origin(meeting: &OldMeeting, origin: &str) -> bool {
    let mut values = ["bbb-origin", "bbb-origin-server-name"].iter().filter_map(|name| meeting.metadata.get(*name));
    values.any(|value| value.eq_ignore_ascii_case(origin))
}

/// `None` if the cluster had no such recording before the request.
fn earlier_outcome(answer: &Value) -> Result<Option<Outcome>, AnyError> {
    Ok(match serde_json::from_value(answer["state"].clone())? {
        ImportState::Missing => None,
        ImportState::Present => Some(Outcome::Present),
        ImportState::Deleted => Some(Outcome::Deleted),
    })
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

async fn send(client: &AdminClient, recording: &OldRecording, video: &Path) -> Result<Value, AnyError> {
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

impl Summary {
    /// Counts a result, and returns it in words.
    fn add(&mut self, id: &str, result: Result<Outcome, String>, is_dry_run: bool) -> String {
        match result {
            Ok(Outcome::Imported(left_out)) => {
                let done = if is_dry_run { "would be imported" } else { "imported" };
                self.imported += 1;
                if left_out.is_empty() {
                    return done.into();
                }
                self.incomplete.push(json!({ "record_id": id, "left_out": left_out }));
                format!("{done}; left out: {}", left_out.join("; "))
            }
            Ok(Outcome::Present) => {
                self.present += 1;
                "imported before".into()
            }
            Ok(Outcome::Deleted) => {
                self.deleted += 1;
                "skipped: it was deleted after an earlier import".into()
            }
            Ok(Outcome::OtherOrigin) => {
                self.other_origin += 1;
                "skipped: it has another origin".into()
            }
            Err(error) => {
                self.failed.push(json!({ "record_id": id, "error": error }));
                format!("FAILED: {error}")
            }
        }
    }

    fn sentence(&self, is_dry_run: bool) -> String {
        let others = [
            (self.incomplete.len(), "of them without some parts"),
            (self.present, "imported before"),
            (self.deleted, "deleted since"),
            (self.other_origin, "of another origin"),
            (self.failed.len(), "failed"),
        ];
        let mut parts =
            vec![format!("{} {}", self.imported, if is_dry_run { "would be imported" } else { "imported" })];
        parts.extend(others.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")));
        parts.join(", ")
    }
}
