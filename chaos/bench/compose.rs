//! The composition benchmark: the speed of composing a recording, and the forwarding delay of a live room on the same
//! machine with and without a composition, in turn.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::load::Window;
use crate::process_usage::{self, children_cpu};
use crate::results::{append, median};
use crate::run::{Forwarder, Setting, measure};
use clap::Args;
use serde_json::json;
use starling_recording::compose::{Canvas, Composition, Layout, OUTPUTS_FOLDER, compose};
use starling_recording::manifest::Manifest;
use starling_recording::remux::TRACKS_FOLDER;
use std::error::Error;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

type Failure = Box<dyn Error + Send + Sync>;

/// Participants of the recording, each with a camera of 1280 × 720 and a microphone.
const PARTICIPANTS: usize = 4;
/// Packets per second from the live room's publisher, and number of its subscribers.
const RATE: u64 = 150;
const SUBSCRIBERS: usize = 100;
/// Length of each measured window in seconds.
const WINDOW_S: f64 = 12.0;

/// Options of the composition benchmark.
#[derive(Args, Debug)]
pub(crate) struct ComposeArguments {
    /// Length of the recording in seconds.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Windows of the live room with and without a composition; 0 skips this measurement.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// A recording with track files, whose folder is deleted when this value is dropped.
struct Recording {
    folder: PathBuf,
    manifest: Manifest,
}

impl Drop for Recording {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(arguments: &ComposeArguments) -> Result<(), Box<dyn Error>> {
    let recording = Recording::make(arguments.seconds)?;
    let start = Instant::now();
    let before = children_cpu();
    recording.compose().map_err(|error| error as Box<dyn Error>)?;

    let wall = start.elapsed().as_secs_f64();
    let cpu = (children_cpu() - before).as_secs_f64();
    let seconds = arguments.seconds as f64;
    let mut text = format!(
        "\nComposition of {PARTICIPANTS} cameras of 720p30 into one of 1280x720, {seconds} s: {:.2} x realtime per core ({cpu:.1} s of CPU, \
         {wall:.1} s by the clock). {}; load average {}.\n",
        seconds / cpu,
        process_usage::machine(),
        process_usage::load_average(),
    );

    if arguments.rounds > 0 {
        text += &measure_live_room(&recording, arguments.rounds)?;
    }

    println!("{text}");
    append(arguments.output.as_deref(), &text)?;
    Ok(())
}

/// Measures the live room alone and during a composition, in turn.
fn measure_live_room(recording: &Recording, rounds: usize) -> Result<String, Box<dyn Error>> {
    let mut alone = Vec::new();
    let mut with = Vec::new();
    for _ in 0..rounds {
        alone.extend(measure_window()?);
        let is_over = AtomicBool::new(false);
        let windows = std::thread::scope(|scope| {
            let composer = scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    recording.compose()?;
                }
                Ok::<_, Failure>(())
            });

            let windows = measure_window();
            is_over.store(true, Ordering::Relaxed);
            let composed = composer.join().unwrap_or_else(|_| Err("composition panicked".into()));
            composed.map_err(|error| error as Box<dyn Error>).and(windows)
        })?;
        with.extend(windows);
    }

    let mut text = format!(
        "\nA live room on the same machine, {RATE} packets/s to each of {SUBSCRIBERS} subscribers, medians of {rounds} windows, measured in turn:\n\n\
         | | delay p50 | delay p99 | loss |\n|---|---|---|---|\n"
    );
    for (name, windows) in [("alone", &alone), ("while ffmpeg composes", &with)] {
        let figure = |pick: fn(&Window) -> f64| median(windows.iter().map(pick).collect()).unwrap_or_default();
        text += &format!(
            "| {name} | {:.2} ms | {:.2} ms | {:.3} % |\n",
            figure(|window| window.delay_p50_us) / 1e3,
            figure(|window| window.delay_p99_us) / 1e3,
            figure(|window| window.loss) * 100.0,
        );
    }

    Ok(text)
}

fn measure_window() -> Result<Vec<Window>, Box<dyn Error>> {
    let setting =
        Setting { rates: &[RATE], decrypting_subscribers: SUBSCRIBERS, seconds: WINDOW_S, stop_at_loss: false };
    Ok(measure(Forwarder::Starling, SUBSCRIBERS, setting)?)
}

impl Recording {
    fn make(seconds: u64) -> Result<Self, Box<dyn Error>> {
        let folder = std::env::temp_dir().join(format!("starling-compose-{}", std::process::id()));
        fs::create_dir_all(folder.join(TRACKS_FOLDER))?;
        let recording = Self { manifest: Manifest::parse(manifest(seconds).to_string().as_bytes())?, folder };
        let tracks = recording.folder.join(TRACKS_FOLDER);
        let picture = format!("testsrc2=s=1280x720:r=30:d={seconds}");
        let sound = format!("sine=frequency=300:sample_rate=48000:duration={seconds}");

        let video = "-c:v libvpx -deadline realtime -cpu-used 8 -b:v 1500k -g 300 -auto-alt-ref 0";
        for (number, source, codec) in [(0, picture, video), (1, sound, "-c:a libopus -b:a 40k")] {
            let path = tracks.join(format!("track-1-{number}.webm"));
            let mut command = Command::new("ffmpeg");
            command.args(["-nostdin", "-v", "error", "-f", "lavfi", "-i", &source]).args(codec.split(' ')).arg(&path);
            if !command.status()?.success() {
                return Err("ffmpeg cannot create a track file".into());
            }
            for person in 1..PARTICIPANTS {
                fs::copy(&path, tracks.join(format!("track-1-{}.webm", 2 * person + number)))?;
            }
        }

        Ok(recording)
    }

    fn compose(&self) -> Result<(), Failure> {
        compose(&self.folder, &self.manifest, &Composition::new(Layout::Grid, Canvas::DEFAULT), |_| {})?;
        Ok(fs::remove_dir_all(self.folder.join(OUTPUTS_FOLDER))?)
    }
}

/// A manifest in which all participants are present during the whole recording.
fn manifest(seconds: u64) -> serde_json::Value {
    let to_us = seconds * 1_000_000;
    let participant = |number: usize| {
        let name = format!("person-{number}");
        json!({ "sid": name, "identity": name, "name": name, "from_us": 0, "to_us": to_us })
    };

    let track = |number: usize| {
        let (codec, source) = if number.is_multiple_of(2) { ("vp8", "camera") } else { ("opus", "microphone") };
        json!({
            "sid": format!("track-{number}"), "epoch": 1, "number": number, "participant": format!("person-{}", number / 2),
            "codec": codec, "source": source, "from_us": 0, "to_us": to_us, "lost_packets": 0,
        })
    };

    json!({
        "version": 1, "started_unix_us": 0, "duration_us": to_us, "segments": [], "gaps": [], "speakers": [],
        "participants": (0..PARTICIPANTS).map(participant).collect::<Vec<_>>(),
        "tracks": (0..2 * PARTICIPANTS).map(track).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_manifest_is_valid() {
        let manifest = Manifest::parse(manifest(5).to_string().as_bytes()).expect("the generated manifest must parse");
        assert_eq!((manifest.tracks.len(), manifest.tracks[3].file_name().as_str()), (8, "track-1-3.webm"));
    }
}
