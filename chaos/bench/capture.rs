//! The recording benchmark: CPU and memory that a node needs to record many rooms at once. Real participants join a
//! complete node, and its recordings are checked for missing packets.

use crate::people::{People, Publishes};
use crate::process_usage::{self, usage};
use crate::results::append;
use clap::Args;
use starling_chaos::bot::{development_token, join_claims};
use starling_chaos::testbed::Server;
use starling_recording::log::segment_files;
use starling_recording::remux::{SEGMENTS_FOLDER, remux};
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time of sending before the measurement starts.
const WARM_UP: Duration = Duration::from_secs(5);

/// Options of the recording benchmark.
#[derive(Args, Debug)]
pub(crate) struct CaptureArguments {
    /// Binary of the node.
    #[arg(long)]
    starling: PathBuf,
    /// Number of rooms, each with a room composite recording.
    #[arg(long, default_value_t = 100)]
    rooms: usize,
    /// Participants of each room, each with a camera and a microphone.
    #[arg(long = "people", default_value_t = 4)]
    participants: usize,
    /// Length of the measurement in seconds.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Folder for the recordings, which need about 9 MB per second and hundred participants; a temporary folder by
    /// default.
    #[arg(long)]
    folder: Option<PathBuf>,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Totals of all recordings.
#[derive(Debug, Default)]
struct Totals {
    recordings: usize,
    tracks: usize,
    bytes: u64,
    packets_lost: u64,
    gaps: usize,
    seconds: f64,
}

/// A folder that is deleted when this value is dropped.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(arguments: &CaptureArguments) -> Result<(), Box<dyn Error>> {
    let parent = arguments.folder.clone().unwrap_or_else(std::env::temp_dir);
    let folder = Folder(parent.join(format!("starling-capture-{}", std::process::id())));
    let data_dir = format!("--data-dir={}", folder.0.display());
    let node = Server::starling(&arguments.starling, &[&data_dir, "--roles=room,record", "--set=logging.level=warn"])?;
    let recordings = folder.0.join("recordings");
    let idle = usage(node.pid());

    let mut people = People::start(&node.url, arguments.rooms * arguments.participants)?;
    for room in 0..arguments.rooms {
        for identity in (0..arguments.participants).map(|number| format!("person-{number}")) {
            let token = token(&format!("capture-{room}"), &identity);
            people.add(identity, token, Publishes { camera: true, microphone: true }, None);
        }
    }

    people.run_until_connected()?;
    people.run_until("all rooms are being recorded", |_| recording_count(&recordings) == arguments.rooms)?;
    people.run_for(WARM_UP)?;

    let before = usage(node.pid());
    let length = Duration::from_secs(arguments.seconds);
    let packets = people.run_for(length)?.packets_sent;
    let after = usage(node.pid());
    let seconds = length.as_secs_f64();
    let load_average = process_usage::load_average();

    people.leave();
    people.run_until("all recordings have ended", |_| open_segment_count(&recordings) == 0)?;
    let totals = read_back(&recordings)?;
    let line = format!(
        "\nCapture of {} rooms at once, {} participants with camera and microphone: {:.0} packets/s, {:.0} Mbit/s written; \
         the whole node took {:.0} % of a core and {} MB ({} MB idle). Read back: {} recordings, {} tracks, {} gaps, {} packets \
         missing. {}; load average {load_average}.",
        arguments.rooms,
        arguments.rooms * arguments.participants,
        packets as f64 / seconds,
        totals.bytes as f64 * 8.0 / 1e6 / totals.seconds.max(1.0) * totals.recordings as f64,
        (after.cpu_ns - before.cpu_ns) as f64 / 1e7 / seconds,
        after.rss_kb / 1_000,
        idle.rss_kb / 1_000,
        totals.recordings,
        totals.tracks,
        totals.gaps,
        totals.packets_lost,
        process_usage::machine(),
    );
    println!("{line}");
    append(arguments.output.as_deref(), &format!("{line}\n"))?;

    Ok(())
}

/// An access token whose room is recorded from its first participant on, and closes one second after the last one
/// leaves.
fn token(room: &str, identity: &str) -> String {
    let mut claims = join_claims(identity, room);
    claims.video.can_subscribe = Some(false);
    claims.room_config = Some(serde_json::json!({ "departureTimeout": 1, "egress": { "room": {} } }));
    development_token(&claims)
}

fn recording_folders(recordings: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(recordings).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.join(SEGMENTS_FOLDER).is_dir()).collect()
}

/// Number of recordings with at least one segment.
fn recording_count(recordings: &Path) -> usize {
    recording_folders(recordings)
        .iter()
        .filter(|folder| segment_files(&folder.join(SEGMENTS_FOLDER)).is_ok_and(|files| !files.is_empty()))
        .count()
}

/// Number of incomplete segments.
fn open_segment_count(recordings: &Path) -> usize {
    let files = recording_folders(recordings)
        .into_iter()
        .flat_map(|folder| fs::read_dir(folder.join(SEGMENTS_FOLDER)).into_iter().flatten());
    files.flatten().filter(|file| file.path().extension().is_some_and(|extension| extension == "part")).count()
}

/// Converts each recording as a composition would, sums up the results, and deletes it.
fn read_back(recordings: &Path) -> Result<Totals, Box<dyn Error>> {
    let mut totals = Totals::default();
    for folder in recording_folders(recordings) {
        let manifest = remux(&folder)?;
        totals.recordings += 1;
        totals.tracks += manifest.tracks.len();
        totals.bytes += manifest.segments.iter().map(|segment| segment.bytes).sum::<u64>();
        totals.packets_lost += manifest.tracks.iter().map(|track| track.lost_packets).sum::<u64>();
        totals.gaps += manifest.gaps.len();
        totals.seconds += manifest.duration_us as f64 / 1e6;
        fs::remove_dir_all(folder)?;
    }

    Ok(totals)
}
