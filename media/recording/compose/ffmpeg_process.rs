//! Runs ffmpeg with a time limit. Output files appear only when they are complete.
#![expect(clippy::disallowed_methods, reason = "time limits of child processes need the real clock")]

use super::OUTPUTS_FOLDER;
use super::ffmpeg_task::{FfmpegTask, NULL_FORMAT, version_test};
use crate::ffmpeg::{command, last_lines};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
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

/// Creates a part unless it exists from an earlier run. Returns its path and whether it existed.
pub(super) fn create_part(folder: &Path, parts: &str, task: &FfmpegTask) -> Result<(String, bool), FfmpegError> {
    let name = crc32fast::hash(task.arguments.join("\0").as_bytes());
    let path = format!("{parts}/{name:08x}.{}", task.format);
    let is_reused = folder.join(&path).exists();
    if !is_reused {
        run(folder, parts, task, &path)?;
    }
    Ok((path, is_reused))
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
    let log_path = folder.join(OUTPUTS_FOLDER).join("ffmpeg.log");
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
        .stderr(File::create(&log_path)?)
        .spawn()?;

    let time_limit = TIME_LIMIT + Duration::from_micros(task.length_us.unsigned_abs()) * TIME_LIMIT_PER_LENGTH;
    let has_ended = watch(&mut child, time_limit);
    if !has_ended {
        child.kill()?;
    }

    let status = child.wait()?;
    if !has_ended {
        return Err(FfmpegError::Stuck(task.title.clone()));
    }
    if !status.success() {
        let log = last_lines(&std::fs::read(&log_path)?);
        return Err(FfmpegError::Failed { title: task.title.clone(), status, log });
    }

    std::fs::remove_file(log_path)?;
    Ok(())
}

/// Waits until the child closes its standard output. Returns false when the child stops reporting progress or exceeds `time_limit`.
fn watch(child: &mut Child, time_limit: Duration) -> bool {
    let Some(output) = child.stdout.take() else { return true };
    let until = Instant::now() + time_limit;
    let (lines, progress) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        // The thread ends with the child, which then closes its output.
        for line in BufReader::new(output).lines() {
            if line.is_err() || lines.send(()).is_err() {
                break;
            }
        }
    });

    loop {
        match progress.recv_timeout(PROGRESS_TIMEOUT.min(until.saturating_duration_since(Instant::now()))) {
            Ok(()) if Instant::now() < until => {}
            Err(RecvTimeoutError::Disconnected) => return true,
            Ok(()) | Err(RecvTimeoutError::Timeout) => return false,
        }
    }
}
