//! A run of ffmpeg, and the command lines other than those of scenes and sound. Comments name problems of ffmpeg 5.1 that the options avoid; `tests.rs` covers them.

use super::composition::FileType;
use super::name_cards;
use crate::layout::Canvas;
use crate::manifest::{Manifest, Track};
use crate::remux::TRACKS_FOLDER;
use crate::rotation::Rotation;
use std::fmt::Write as _;

/// ffmpeg's output format that discards all data.
pub(super) const NULL_FORMAT: &str = "null";
/// Width of the preview pictures, which are tiled in rows of [`SPRITE_COLUMNS`].
pub(super) const SPRITE_WIDTH: u32 = 160;
pub(super) const SPRITE_COLUMNS: i64 = 10;

/// One run of ffmpeg. Paths are relative to the recording's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FfmpegTask {
    /// Arguments before the output file.
    pub(super) arguments: Vec<String>,
    /// Text files that the arguments name, with their paths.
    pub(super) texts: Vec<(String, String)>,
    /// Output format as ffmpeg names it; also the file extension of the part.
    pub(super) format: &'static str,
    /// Description for progress reports and errors.
    pub(super) title: String,
    /// Length of the processed part of the recording in microseconds, from which the time limit follows.
    pub(super) length_us: i64,
    /// Whether an output without a picture is a failure. ffmpeg reports success if an input has none that it can decode.
    pub(super) needs_picture: bool,
}

impl FfmpegTask {
    /// A task with space-separated `arguments`; no argument may contain a space.
    pub(super) fn new(arguments: &str, format: &'static str, title: impl Into<String>, length_us: i64) -> Self {
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        Self { arguments, texts: Vec::new(), format, title: title.into(), length_us, needs_picture: false }
    }

    pub(super) fn with(mut self, option: &str, value: String) -> Self {
        self.arguments.extend([option.to_owned(), value]);
        self
    }

    pub(super) fn encoded(mut self, arguments: &str, format: &'static str) -> Self {
        self.arguments.extend(arguments.split_whitespace().map(str::to_owned));
        self.format = format;
        self
    }
}

/// Draws a letter and discards the picture, to test whether ffmpeg has libass.
pub(super) fn render_name(parts_folder: &str) -> FfmpegTask {
    let path = format!("{parts_folder}/test.ass");
    let text = name_cards::names(&Manifest::new(0), &[], Canvas::DEFAULT);
    let task = FfmpegTask::new("-f lavfi -i color=s=64x64 -frames:v 1", NULL_FORMAT, "names", 0);
    FfmpegTask { texts: vec![(path.clone(), text)], ..task.with("-vf", format!("ass={path}")) }
}

/// Mixes silence with the newest option that compositions need, and discards the result.
pub(super) fn version_test() -> FfmpegTask {
    let arguments = "-f lavfi -i anullsrc -filter_complex amix=inputs=1:normalize=0 -t 0.1";
    FfmpegTask::new(arguments, NULL_FORMAT, "recordings need a working ffmpeg 4.4 or newer", 0)
}

/// Joins the scenes in an ffmpeg concat list with the mixed audio, without re-encoding. `chapters` is a text file with its path.
pub(super) fn join(
    list: Option<&str>,
    audio: Option<&str>,
    chapters: (String, String),
    file_type: FileType,
    duration_us: i64,
) -> FfmpegTask {
    let mut arguments = list.map(|list| format!("-f concat -safe 0 -i {list} ")).unwrap_or_default();
    arguments += &audio.map(|audio| format!("-i {audio} ")).unwrap_or_default();
    let inputs = usize::from(list.is_some()) + usize::from(audio.is_some());
    let _ = write!(arguments, "-f ffmetadata -i {} -map_chapters {inputs} ", chapters.0);

    for input in 0..inputs {
        let _ = write!(arguments, "-map {input} ");
    }

    arguments += if file_type == FileType::Mp4 { "-c copy -movflags +faststart" } else { "-c copy" };
    let task = FfmpegTask::new(&arguments, file_type.ending(), "complete video", duration_us);
    FfmpegTask { texts: vec![chapters], ..task }
}

/// Copies a track into another container.
pub(super) fn copy_track(track: &Track, format: &'static str) -> FfmpegTask {
    let mut arguments = format!("-i {TRACKS_FOLDER}/{} -c copy -movflags +faststart", track.file_name());
    if track.first_rotation() != Rotation::None {
        // Newer versions of ffmpeg ignore this, and copy the rotation from the file's header.
        let _ = write!(arguments, " -metadata:s:v rotate={}", track.first_rotation().counterclockwise_degrees());
    }
    FfmpegTask::new(&arguments, format, "file of the track", track.span.to_us - track.span.from_us)
}

/// A poster: the picture after a tenth of the video.
pub(super) fn poster(video: &str, duration_us: i64) -> FfmpegTask {
    let at = seconds(duration_us / 10);
    FfmpegTask::new(&format!("-ss {at} -i {video} -frames:v 1 -vf scale=640:-2 -q:v 3"), "mjpeg", "poster", 0)
}

/// One file with small pictures, one for every `interval_s`.
pub(super) fn sprite(video: &str, interval_s: i64, count: i64) -> FfmpegTask {
    let rows = (count + SPRITE_COLUMNS - 1) / SPRITE_COLUMNS;
    let filters =
        format!("fps=1/{interval_s}:start_time=0:round=up,scale={SPRITE_WIDTH}:-2,tile={SPRITE_COLUMNS}x{rows}");
    let arguments = format!("-skip_frame nokey -i {video} -frames:v 1 -q:v 5 -vf {filters}");
    FfmpegTask::new(&arguments, "mjpeg", "preview", interval_s * count * 1_000_000)
}

pub(super) fn seconds(us: i64) -> String {
    format!("{}.{:06}", us / 1_000_000, us % 1_000_000)
}
