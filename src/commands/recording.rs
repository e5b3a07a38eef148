//! `starling recording`: manages the recordings of a running cluster, and composes a captured recording on this
//! machine.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::{Answer, Page};
use crate::commands::import::{self, ImportFlags};
use crate::commands::list_flags::ListFlags;
use crate::commands::operate::{post, print_answer, run as request};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::println;
use crate::commands::table::{cells, listed, text};
use clap::{Args, Subcommand};
use serde_json::json;
use starling::http::admin_api::RecordingBody;
use starling_egress::PAUSED;
use starling_recording::compose::{Canvas, Composition, Layout, ThisMachine, compose};
use starling_recording::remux::remux;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time after which `start` checks that a node could begin the recording.
const START_CHECK_DELAY: Duration = Duration::from_millis(300);

#[derive(Subcommand)]
pub(crate) enum RecordingCommand {
    /// List the recordings of the cluster.
    List(ListFlags),
    /// Start to record a room.
    Start {
        /// Name of the room.
        room: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Stop a recording; its file is composed afterwards.
    Stop(OneRecording),
    /// Pause a recording; the file leaves out the paused time.
    Pause(OneRecording),
    /// Resume a paused recording.
    Resume(OneRecording),
    /// Compose or upload a recording again after a failure.
    Retry(OneRecording),
    /// Delete a finished recording on all reachable nodes.
    Delete(OneRecording),
    /// Import the recordings of a BigBlueButton server, so that Moodle or Greenlight keep them; needs ffmpeg. It can be repeated.
    Import(ImportFlags),
    /// Compose a captured recording into a video on this machine; needs ffmpeg. Parts of an interrupted run are reused.
    Compose {
        /// Directory of the recording: its segments are in `raw`, the video is written to `out`.
        folder: PathBuf,
        /// Arrangement of the videos throughout: grid, speaker, single or audio-only. Without it, the recorded layouts apply.
        #[arg(long)]
        layout: Option<Layout>,
        /// Width and height of the video, pixels.
        #[arg(long, default_value = "1280x720", value_name = "WIDTHxHEIGHT")]
        size: Canvas,
    },
}

#[derive(Args)]
pub(crate) struct OneRecording {
    /// Id of the recording, `EG_…`.
    id: String,
    #[command(flatten)]
    flags: ApiFlags,
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Runs a `starling recording` command.
pub(crate) fn run(command: &RecordingCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    let one = |OneRecording { id, flags }: &OneRecording, what: &str, result: &str| {
        post(
            flags,
            now_s,
            &format!("/admin/api/v1/recordings/{}/{what}", encode_segment(id)),
            &format!("{id} {result}"),
        )
    };

    match command {
        RecordingCommand::List(flags) => {
            flags.print(now_s, "recordings", &["ID", "ROOM", "STATE", "SECONDS", "BYTES", "FILE"], row)
        }
        RecordingCommand::Start { room, flags } => start(room, flags, now_s),
        RecordingCommand::Stop(recording) => one(recording, "stop", "has stopped, its file is being composed"),
        RecordingCommand::Pause(recording) => one(recording, "pause", "is paused"),
        RecordingCommand::Resume(recording) => one(recording, "resume", "is recording again"),
        RecordingCommand::Retry(recording) => one(recording, "retry", "is being tried again"),
        RecordingCommand::Delete(recording) => one(recording, "delete", "is deleted"),
        RecordingCommand::Import(flags) => import::run(flags, now_s),
        RecordingCommand::Compose { folder, layout, size } => compose_here(folder, *layout, *size),
    }
}

fn start(room: &str, flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let (begun, recordings) = request(flags, now_s, async |client| {
        let begun: Answer<RecordingBody> =
            client.post(&format!("/admin/api/v1/rooms/{}/record", encode_segment(room)), &json!({})).await?;
        tokio::time::sleep(START_CHECK_DELAY).await;
        // The room has accepted the recording, even if the list is unavailable.
        let page =
            client.get::<Page<RecordingBody>>(&format!("/admin/api/v1/recordings?search={}", text(&begun.id))).await;
        Ok((begun, page.map(|page| page.items).unwrap_or_default()))
    })?;

    let id = text(&begun.id);
    if let Some(failed) = recordings.iter().find(|it| it.id == id && it.status == "failed") {
        return Err(format!("recording {id} has failed: {}", text(&failed.error)).into());
    }
    print_answer(flags, &begun, &format!("{room} is recorded as {id}"));
    Ok(())
}

fn compose_here(folder: &Path, layout: Option<Layout>, size: Canvas) -> Result<(), AnyError> {
    let mut manifest = remux(folder)?;
    if layout.is_some() {
        manifest.layouts.clear();
    }

    let seconds = manifest.duration_us as f64 / 1e6;
    println!("{seconds:.1} s, {} participants, {} tracks", manifest.participants.len(), manifest.tracks.len());

    for gap in &manifest.gaps {
        let [from, to] = [gap.span.from_us, gap.span.to_us].map(|us| us as f64 / 1e6);
        println!("missing from {from:.3} to {to:.3} s: {}", gap.reason);
    }

    let composition = Composition::new(layout.unwrap_or(Layout::Grid), size);
    let video = compose(folder, &manifest, &composition, &ThisMachine, |part| {
        let [from, to] = [part.span.from_us, part.span.to_us].map(|us| us as f64 / 1e6);
        let suffix = if part.took.is_none() { " (reused)" } else { "" };
        println!("{:3.0} % {from:.1} to {to:.1} s{suffix}", part.share * 100.0);
    })?;
    for track in &video.undecodable_tracks {
        println!("{track} is missing or incomplete: it could not be decoded");
    }

    println!("{}", video.path.display());
    Ok(())
}

fn row(one: &RecordingBody) -> Vec<String> {
    let file = one.file.as_ref();
    let state = if one.details == PAUSED { &one.details } else { &one.status };
    let streams = listed(one.streams.iter().map(|stream| format!("{} ({})", text(&stream.url), stream.state)));
    let output = match file {
        Some(file) => &file.name,
        None if streams.is_empty() && state == "failed" => &one.error,
        None => &streams,
    };

    cells![one.id, one.room, state, file.map(|file| file.duration_ms / 1_000), file.map(|file| file.bytes), output]
}
