//! The composition benchmark: CPU, time, memory, size and quality of composed videos, beside a released version and one plain ffmpeg
//! command. Also the forwarding delay of a live room on the same machine with and without a composition, in turn.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::compose_cases::{CLIP_S, Case};
use crate::load::Window;
use crate::process_usage::{self, children_cpu, tree_rss_kb, usage};
use crate::results::{append, median};
use crate::run::{Forwarder, Setting, measure};
use clap::Args;
use starling_recording::compose::OUTPUTS_FOLDER;
use starling_recording::manifest::{Manifest, Track};
use starling_recording::remux::{MANIFEST_FILE, TRACKS_FOLDER};
use std::error::Error;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Packets per second from the live room's publisher, and number of its subscribers.
const RATE: u64 = 150;
const SUBSCRIBERS: usize = 100;
/// Length of each measured window in seconds.
const WINDOW_S: f64 = 12.0;
/// Time between two samples of a composition's memory.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);
/// The latest video in a recording's folder.
const VIDEO: &str = "video.mp4";

/// Options of the composition benchmark.
#[derive(Args, Debug)]
pub(crate) struct ComposeArguments {
    /// Binary of the node.
    #[arg(long, default_value = "target/release/starling")]
    starling: PathBuf,
    /// Binary of a released version to compare with.
    #[arg(long)]
    released: Option<PathBuf>,
    /// Recordings to compose, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "four,sixteen,slides")]
    cases: Vec<Case>,
    /// Length of each recording in seconds.
    #[arg(long, default_value_t = CLIP_S)]
    seconds: u64,
    /// Leaves out the plain ffmpeg command.
    #[arg(long)]
    no_plain: bool,
    /// Windows of the live room with and without a composition; 0 skips this measurement.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// What one composition has cost.
#[derive(Clone, Copy, Debug)]
struct Cost {
    cpu_s: f64,
    /// The part of the CPU time that is not ffmpeg's.
    own_cpu_s: f64,
    clock_s: f64,
    peak_mb: u64,
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(arguments: &ComposeArguments) -> Result<(), Box<dyn Error>> {
    let folder = std::env::temp_dir().join(format!("starling-compose-{}", std::process::id()));
    fs::create_dir_all(&folder)?;
    let text = measure_cases(arguments, &folder);
    fs::remove_dir_all(&folder)?;

    let text = text?;
    println!("{text}");
    append(arguments.output.as_deref(), &text)?;
    Ok(())
}

fn measure_cases(arguments: &ComposeArguments, folder: &Path) -> Result<String, Box<dyn Error>> {
    let mut text = format!(
        "\nCompositions of {} s into 1280x720:\n\n\
         | | by | CPU | of it outside ffmpeg | clock | memory | size | SSIM |\n|---|---|---|---|---|---|---|---|\n",
        arguments.seconds
    );
    let mut live_room = String::new();

    for &case in &arguments.cases {
        let recording = folder.join("recording");
        case.record(folder, &recording, arguments.seconds)?;
        let mut add_row = |by: &str, Cost { cpu_s, own_cpu_s, clock_s, peak_mb }| {
            let megabytes = fs::metadata(recording.join(VIDEO))?.len() as f64 / 1e6;
            let ssim = similarity(case, &recording, arguments.seconds.min(CLIP_S))?;
            let costs = format!("{cpu_s:.1} s | {own_cpu_s:.1} s | {clock_s:.1} s | {peak_mb} MB");
            let _ = writeln!(text, "| {} | {by} | {costs} | {megabytes:.2} MB | {ssim:.4} |", case.title());
            Ok::<_, Box<dyn Error>>(())
        };

        add_row("this version", compose(&arguments.starling, &recording, case.layout())?)?;
        if let Some(released) = &arguments.released {
            add_row("the release", compose(released, &recording, case.layout())?)?;
        }
        if !arguments.no_plain {
            add_row(
                "one ffmpeg command",
                Cost { own_cpu_s: 0.0, ..run_measured(&mut plain_command(case, &recording)?)? },
            )?;
        }

        if arguments.rounds > 0 && live_room.is_empty() {
            live_room = measure_live_room(&arguments.starling, &recording, arguments.rounds)?;
        }
        fs::remove_dir_all(recording)?;
    }

    Ok(format!("{text}\n{}; load average {}.\n{live_room}", process_usage::machine(), process_usage::load_average()))
}

/// Composes a log from its start.
fn compose(starling: &Path, recording: &Path, layout: &str) -> Result<Cost, Box<dyn Error>> {
    for earlier in [OUTPUTS_FOLDER, TRACKS_FOLDER] {
        let _ = fs::remove_dir_all(recording.join(earlier));
    }
    let cost = run_measured(Command::new(starling).args(["recording", "compose", "--layout", layout]).arg(recording))?;
    fs::rename(recording.join(OUTPUTS_FOLDER).join(format!("{layout}.mp4")), recording.join(VIDEO))?;
    Ok(cost)
}

fn run_measured(command: &mut Command) -> Result<Cost, Box<dyn Error>> {
    let before = children_cpu();
    let start = Instant::now();
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn()?;
    let mut own_cpu_ns = 0;
    let mut peak_kb = 0;
    let status = loop {
        own_cpu_ns = own_cpu_ns.max(usage(child.id()).cpu_ns);
        peak_kb = peak_kb.max(tree_rss_kb(child.id()));
        match child.try_wait()? {
            Some(status) => break status,
            None => std::thread::sleep(SAMPLE_INTERVAL),
        }
    };

    if !status.success() {
        return Err(format!("{} has ended with {status}", command.get_program().display()).into());
    }
    Ok(Cost {
        cpu_s: (children_cpu() - before).as_secs_f64(),
        own_cpu_s: own_cpu_ns as f64 / 1e9,
        clock_s: start.elapsed().as_secs_f64(),
        peak_mb: peak_kb / 1_000,
    })
}

/// The filters that arrange the inputs `[tile0]` and so on.
fn grid(side: usize) -> String {
    let count = side * side;
    let inputs: Vec<String> = (0..count).map(|index| format!("[tile{index}]")).collect();
    let filter = if count == 1 { "null".to_owned() } else { format!("xstack=inputs={count}:grid={side}x{side}") };
    inputs.concat() + &filter
}

/// One command that makes the video of the best layers with the same encoders, without names.
fn plain_command(case: Case, recording: &Path) -> Result<Command, Box<dyn Error>> {
    let manifest = Manifest::parse(&fs::read(recording.join(MANIFEST_FILE))?)?;
    let (videos, sounds): (Vec<&Track>, Vec<&Track>) = manifest.tracks.iter().partition(|track| track.codec.is_video());
    let mut command = Command::new("ffmpeg");
    command.current_dir(recording).args(["-v", "error", "-y"]);
    for track in videos.iter().chain(&sounds) {
        command.arg("-i").arg(Path::new(TRACKS_FOLDER).join(track.file_name()));
    }

    let mut graph = String::new();
    for index in 0..videos.len() {
        let _ = write!(graph, "[{index}]scale=-2:{},fps=30[tile{index}];", 720 / case.side());
    }
    let _ = write!(graph, "{};amix=inputs={}:normalize=0", grid(case.side()), sounds.len());

    let encoders = "-c:v libx264 -preset veryfast -crf 23 -g 60 -c:a aac -b:a 128k -ac 2 -movflags +faststart";
    command.args(["-filter_complex", &graph]).args(encoders.split(' ')).arg(VIDEO);
    Ok(command)
}

/// The SSIM of the video's first seconds, against the participants' pictures before they were encoded.
fn similarity(case: Case, recording: &Path, seconds: u64) -> Result<f64, Box<dyn Error>> {
    let count = case.side().pow(2);
    let tiles: Vec<String> = (0..count).map(|index| format!("[tile{index}]")).collect();
    let tiles = format!("{},scale=-2:{},fps=30,split={count}{}", case.picture(), 720 / case.side(), tiles.concat());
    let graph = format!("{tiles};{}[original];[0:v]fps=30[video];[video][original]ssim=shortest=1", grid(case.side()));

    let arguments =
        ["-nostdin", "-i", VIDEO, "-filter_complex", &graph, "-an", "-t", &seconds.to_string(), "-f", "null", "-"];
    let log = Command::new("ffmpeg").current_dir(recording).args(arguments).output()?.stderr;
    let log = String::from_utf8_lossy(&log);
    let figure = log.rsplit_once("All:").and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    Ok(figure.ok_or_else(|| format!("ffmpeg has measured no SSIM: {log}"))?)
}

/// Measures the live room alone and during a composition, in turn.
fn measure_live_room(starling: &Path, recording: &Path, rounds: usize) -> Result<String, Box<dyn Error>> {
    let mut alone = Vec::new();
    let mut with = Vec::new();
    for _ in 0..rounds {
        alone.extend(measure_window()?);
        let is_over = AtomicBool::new(false);
        let windows = std::thread::scope(|scope| {
            let composer = scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    compose(starling, recording, "grid").map_err(|error| error.to_string())?;
                }
                Ok::<_, String>(())
            });

            let windows = measure_window();
            is_over.store(true, Ordering::Relaxed);
            let composed = composer.join().unwrap_or_else(|_| Err("composition panicked".into()));
            composed.map_err(Box::from).and(windows)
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
