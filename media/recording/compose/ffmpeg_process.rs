//! Runs ffmpeg with a time limit. Output files appear only when they are complete.
#![expect(clippy::disallowed_methods, reason = "time limits of child processes need the real clock")]

use super::composition::OUTPUTS_FOLDER;
use super::ffmpeg_task::{FfmpegTask, NULL_FORMAT, version_test};
use crate::ffmpeg::{command, last_lines};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// Longest time without a progress report before ffmpeg counts as stuck. It reports twice a second, except while it moves the index of a
/// long video to the front.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(300);
/// Time limit of a task: a constant, and a multiple of the length that it processes. Both are generous because a busy node leaves ffmpeg
/// little CPU time.
const TIME_LIMIT: Duration = Duration::from_secs(600);
const TIME_LIMIT_PER_LENGTH: u32 = 100;
/// Attempts for each task.
const ATTEMPTS: u32 = 2;

/// A run of ffmpeg failed.
#[derive(Debug, thiserror::Error)]
pub enum FfmpegError {
    /// ffmpeg could not be started, or one of its files could not be accessed.
    #[error("cannot run ffmpeg: {0}")]
    Start(#[from] io::Error),
    /// No folder of `PATH` has ffmpeg.
    #[error("ffmpeg is not installed on the node that composes the recording")]
    Missing,
    /// ffmpeg exited with an error.
    #[error("{title}: ffmpeg ended with {status}: {log}")]
    Failed {
        /// Description of the task.
        title: String,
        /// Exit status.
        status: ExitStatus,
        /// Last lines of its log.
        log: String,
    },
    /// ffmpeg has ended without an error, but has made no picture.
    #[error("{0}: ffmpeg made no picture")]
    NoPicture(String),
    /// ffmpeg reported no progress for [`PROGRESS_TIMEOUT`], or exceeded its time limit.
    #[error("{0}: ffmpeg made no progress or exceeded its time limit")]
    Stuck(String),
}

impl FfmpegError {
    /// Whether an undecodable input may be the cause: ffmpeg was started and failed.
    pub(super) const fn may_be_caused_by_input(&self) -> bool {
        !matches!(self, Self::Start(_) | Self::Missing)
    }
}

/// The installed version of ffmpeg, as it prints it.
#[derive(Clone, Debug)]
pub(super) struct FfmpegVersion(String);

impl FfmpegVersion {
    pub(super) fn installed() -> Result<Self, FfmpegError> {
        let output = command().map_err(|_| FfmpegError::Missing)?.arg("-version").stdin(Stdio::null()).output()?;
        Ok(Self(String::from_utf8_lossy(&output.stdout).into_owned()))
    }

    /// The option that allows a variable frame rate. ffmpeg 5.1, with libavformat 59.27, has renamed it.
    pub(super) fn frame_rate_mode_option(&self) -> &'static str {
        let numbers = self.0.lines().find_map(|line| line.strip_prefix("libavformat")).unwrap_or_default();
        let numbers: Vec<u32> = numbers.split('.').take(2).filter_map(|number| number.trim().parse().ok()).collect();
        if numbers[..] < [59, 27][..] { "-vsync" } else { "-fps_mode" }
    }
}

/// Runs a task with up to [`ATTEMPTS`] attempts. An incomplete output stays in the folder `parts`.
pub(super) fn run(folder: &Path, parts: &str, task: &FfmpegTask, output: &str) -> Result<(), FfmpegError> {
    let name = output.rsplit('/').next().unwrap_or_default();
    // Without `setpriv`, ffmpeg outlives a killed node. The process id in the name keeps the next node's file separate.
    let part = format!("{parts}/{name}.{}.part", std::process::id());
    let mut result = ffmpeg(folder, task, &part);
    for _ in 1..ATTEMPTS {
        if !result.as_ref().is_err_and(FfmpegError::may_be_caused_by_input) {
            break;
        }
        result = ffmpeg(folder, task, &part);
    }

    result?;
    std::fs::rename(folder.join(part), folder.join(output))?;
    Ok(())
}

/// Whether ffmpeg can decode the inputs of a task without output.
pub(super) fn can_decode(folder: &Path, task: &FfmpegTask) -> bool {
    debug_assert_eq!(task.format, NULL_FORMAT);
    ffmpeg(folder, task, "-").is_ok()
}

/// Fails if ffmpeg is too old or broken, in which case all tracks would count as undecodable.
pub(super) fn check_version(folder: &Path) -> Result<(), FfmpegError> {
    ffmpeg(folder, &version_test(), "-")
}

fn ffmpeg(folder: &Path, task: &FfmpegTask, output: &str) -> Result<(), FfmpegError> {
    static RUNS: AtomicU64 = AtomicU64::new(0);

    let outputs = folder.join(OUTPUTS_FOLDER);
    let log_path = outputs.join(format!("ffmpeg.{}.log", RUNS.fetch_add(1, Ordering::Relaxed)));
    let result = ffmpeg_with_log(folder, task, output, &log_path);
    // The log of the latest failure stays for the operator.
    let _ = match result {
        Ok(()) => std::fs::remove_file(log_path),
        Err(_) => std::fs::rename(log_path, outputs.join("ffmpeg.log")),
    };
    result
}

fn ffmpeg_with_log(folder: &Path, task: &FfmpegTask, output: &str, log_path: &Path) -> Result<(), FfmpegError> {
    for (path, text) in &task.texts {
        std::fs::write(folder.join(path), text)?;
    }

    let mut child = command()
        .map_err(|_| FfmpegError::Missing)?
        .args("-y -v warning -nostats -progress pipe:1 -filter_complex_threads 1".split(' '))
        .args(&task.arguments)
        .args(["-f", task.format, output])
        .current_dir(folder)
        .stdin(Stdio::null())
        .stderr(File::create(log_path)?)
        .spawn()?;

    let time_limit = TIME_LIMIT + Duration::from_micros(task.length_us.unsigned_abs()) * TIME_LIMIT_PER_LENGTH;
    let pictures = watch(&mut child, time_limit);
    if pictures.is_none() {
        child.kill()?;
    }

    let status = child.wait()?;
    let pictures = pictures.ok_or_else(|| FfmpegError::Stuck(task.title.clone()))?;
    if !status.success() {
        let log = last_lines(&std::fs::read(log_path)?);
        return Err(FfmpegError::Failed { title: task.title.clone(), status, log });
    }
    if task.needs_picture && pictures == 0 {
        return Err(FfmpegError::NoPicture(task.title.clone()));
    }
    Ok(())
}

/// Waits until the child closes its standard output, and returns the number of its pictures. `None` when the child stops reporting
/// progress or exceeds `time_limit`.
fn watch(child: &mut Child, time_limit: Duration) -> Option<u64> {
    let output = child.stdout.take()?;
    let until = Instant::now() + time_limit;
    let (lines, progress) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        // The thread ends with the child, which then closes its output.
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            if lines.send(line).is_err() {
                break;
            }
        }
    });

    let mut pictures = 0;
    loop {
        match progress.recv_timeout(PROGRESS_TIMEOUT.min(until.saturating_duration_since(Instant::now()))) {
            Ok(line) if Instant::now() < until => {
                pictures = line.strip_prefix("frame=").and_then(|count| count.trim().parse().ok()).unwrap_or(pictures);
            }
            Err(RecvTimeoutError::Disconnected) => return Some(pictures),
            Ok(_) | Err(RecvTimeoutError::Timeout) => return None,
        }
    }
}
