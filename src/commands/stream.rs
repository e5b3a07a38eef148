//! `starling stream`: starts, lists and stops the live streams of a running cluster.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::{Answer, Page};
use crate::commands::operate::{self, post, print_answer};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::query;
use crate::commands::table::{cells, table, text};
use clap::{Args, Subcommand};
use serde_json::json;
use starling::http::admin_api::{LinkBody, RecordingBody, StreamBody, StreamDestination};

/// The URL that stands for the lines of the standard input.
const STANDARD_INPUT: &str = "-";

#[derive(Subcommand)]
pub(crate) enum StreamCommand {
    /// List the live streams of the cluster, with the state of each destination.
    List(ApiFlags),
    /// Start a live stream of a room.
    Start(Start),
    /// Stop a live stream.
    Stop {
        /// Id of the stream, `EG_…`.
        id: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
}

#[derive(Args)]
pub(crate) struct Start {
    /// Name of the room.
    room: String,
    /// RTMP, RTMPS or SRT URLs with their keys. `-` reads URLs from the standard input, one per line, which keeps the
    /// keys out of the shell's history.
    #[arg(value_name = "DESTINATION")]
    destinations: Vec<String>,
    /// Serve the stream from the cluster as HLS, and print the addresses of its watch page and its playlist.
    #[arg(long)]
    hls: bool,
    /// Arrangement of the videos: grid, speaker, single or audio-only.
    #[arg(long, default_value = "grid")]
    layout: String,
    #[command(flatten)]
    flags: ApiFlags,
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Runs a `starling stream` command.
pub(crate) fn run(command: &StreamCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        StreamCommand::List(flags) => print_streams(flags, now_s),
        StreamCommand::Start(arguments) => start(arguments, now_s),
        StreamCommand::Stop { id, flags } => {
            let path = format!("/admin/api/v1/recordings/{}/stop", encode_segment(id));
            post(flags, now_s, &path, &format!("{id} has stopped"))
        }
    }
}

fn start(Start { room, destinations, hls, layout, flags }: &Start, now_s: fn() -> i64) -> Result<(), AnyError> {
    if destinations.is_empty() && !hls {
        return Err("give the URL of a destination, or --hls".into());
    }

    let body = json!({ "urls": read_urls(destinations)?, "layout": layout, "hls": hls });
    let path = format!("/admin/api/v1/rooms/{}/stream", encode_segment(room));
    let started: Answer<StreamBody> = operate::run(flags, now_s, async |client| client.post(&path, &body).await)?;
    let id = text(&started.stream.id);

    let mut sentence = format!("{room} is going live as {id}; `starling stream list` shows its state");
    if let Some((page, playlist)) = started.watch_path.as_ref().and_then(|path| hls_urls(flags, path)) {
        sentence = format!("{sentence}\nwatch page: {page}\nplaylist:   {playlist}");
    }
    print_answer(flags, &started, &sentence);
    Ok(())
}

/// The URLs of the watch page and the playlist.
fn hls_urls(flags: &ApiFlags, watch_path: &str) -> Option<(String, String)> {
    let node = flags.access.url.trim_end_matches('/');
    let link = watch_path.strip_prefix("/w/")?;
    Some((format!("{node}/w/{link}"), format!("{node}/hls/{link}/index.m3u8")))
}

fn read_urls(arguments: &[String]) -> Result<Vec<String>, AnyError> {
    let mut urls: Vec<String> = arguments.iter().filter(|url| *url != STANDARD_INPUT).cloned().collect();
    if urls.len() < arguments.len() {
        let input = std::io::read_to_string(std::io::stdin())?;
        if input.trim().is_empty() {
            return Err("the standard input has no URL".into());
        }
        urls.extend(input.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned));
    }
    Ok(urls)
}

fn print_streams(flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let mut streams = query::get::<Page<Answer<RecordingBody>>>(flags, now_s, "/admin/api/v1/recordings")?.items;
    streams.retain(|egress| !egress.streams.is_empty());
    for egress in &mut streams {
        add_link(flags, now_s, egress)?;
    }

    let rows = streams.iter().flat_map(|egress| egress.streams.iter().map(|it| row(egress, it)));
    let table = table(&["ID", "ROOM", "STATE", "DESTINATION", "REASON"], rows.collect());
    print_answer(flags, &json!({ "recordings": streams }), table.trim_end());
    Ok(())
}

/// Replaces the path of a running stream's playlist, which answers 401, by its URL with a link.
fn add_link(flags: &ApiFlags, now_s: fn() -> i64, egress: &mut Answer<RecordingBody>) -> Result<(), AnyError> {
    let is_served = |it: &StreamDestination| {
        matches!(it.state.as_str(), "connecting" | "live") && it.kind == "hls" && it.url.starts_with("/hls/")
    };
    let Some(place) = egress.streams.iter().position(is_served) else { return Ok(()) };

    let path = format!("/admin/api/v1/recordings/{}/link", encode_segment(&egress.id));
    let link: LinkBody = operate::run(flags, now_s, async |client| client.post(&path, &json!({})).await)?;
    if let Some((_, playlist)) = hls_urls(flags, &link.watch_path) {
        egress.json["streams"][place]["url"] = playlist.as_str().into();
        egress.body.streams[place].url = playlist;
    }
    Ok(())
}

fn row(egress: &RecordingBody, destination: &StreamDestination) -> Vec<String> {
    // A stream that waits for a node has the reason in its details.
    let is_waiting = destination.error.is_empty() && destination.state == "connecting";
    let reason = if is_waiting { &egress.details } else { &destination.error };
    cells![egress.id, egress.room, destination.state, destination.url, reason]
}
