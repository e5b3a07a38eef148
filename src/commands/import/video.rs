//! The runs of ffmpeg: reading the facts about a file, and making a video of a presentation.

use super::folders::at;
use super::timeline::milliseconds;
use crate::commands::error::AnyError;
use starling_recording::ffmpeg::{Log, command, last_lines};
use starling_recording::previews::CONTAINERS;
use starling_runtime::clock;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{DirBuilder, File};
use std::io::{self, BufRead, BufReader, Write as _};
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The area of slides and screens, and the column beside it for the cameras.
const WIDTH: u32 = 1280;
const HEIGHT: u32 = 720;
const CAMERAS_WIDTH: u32 = 320;
/// The rate at which BigBlueButton records cameras.
const FRAME_RATE: u32 = 15;
const BACKGROUND: &str = "0x202020";
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);
const WORK_PREFIX: &str = "starling-import-";
/// Time by which the packets of a whole file may end before its stated length.
const END_TOLERANCE_MS: u64 = 2_000;
const EMPTY_SLIDE: &str = "empty.png";

/// A folder below `TMPDIR` that is deleted with this value.
pub(super) struct WorkFolder {
    path: PathBuf,
    /// Shows other imports that the folder is in use.
    _lock: File,
}

impl WorkFolder {
    pub(super) fn new() -> Result<Self, AnyError> {
        let path =
            std::path::absolute(std::env::temp_dir())?.join(format!("{WORK_PREFIX}{:016x}", rand::random::<u64>()));
        DirBuilder::new().mode(0o700).create(&path).map_err(|error| at(&path, &error))?;
        let lock = File::open(&path)?;
        lock.lock()?;
        Ok(Self { path, _lock: lock })
    }

    /// Deletes the folders of imports that were killed. An empty one may be about to be locked.
    pub(super) fn delete_abandoned() {
        for entry in std::fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(WORK_PREFIX)
                && entry.path().join(EMPTY_SLIDE).is_file()
                && File::open(entry.path()).is_ok_and(|folder| folder.try_lock().is_ok())
            {
                let _ = std::fs::remove_dir_all(entry.path());
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

/// A file that ffmpeg can open.
pub(super) struct Media {
    pub(super) path: PathBuf,
    pub(super) duration_ms: u64,
    pub(super) has_picture: bool,
    /// The end of its last packet.
    content_ms: u64,
}

impl Media {
    /// `duration_ms` applies to a file that does not state its length.
    pub(super) fn probe(path: PathBuf, duration_ms: Option<u64>) -> Result<Self, AnyError> {
        // Copying the packets reads the whole file without decoding it.
        let mut ffmpeg = command()?;
        ffmpeg
            .args(["-hide_banner", "-nostats", "-progress", "pipe:1", "-format_whitelist", CONTAINERS, "-i"])
            .arg(&path);
        let output = ffmpeg.args("-c copy -f null -".split(' ')).stdin(Stdio::null()).output()?;
        let text = String::from_utf8_lossy(&output.stderr);
        let streams: Vec<&str> = text.lines().filter(|line| line.trim_start().starts_with("Stream #")).collect();
        if streams.is_empty() {
            return Err(at(&path, &format!("ffmpeg cannot read it: {}", last_lines(&output.stderr))).into());
        }

        let content_ms =
            String::from_utf8_lossy(&output.stdout).lines().filter_map(progress_ms).max().unwrap_or_default();
        let stated = text.lines().find_map(|line| clock_time_ms(line.trim_start().strip_prefix("Duration: ")?));
        let duration_ms = stated.or(duration_ms).unwrap_or(content_ms);
        Ok(Self { path, duration_ms, has_picture: streams.iter().any(|line| line.contains(": Video: ")), content_ms })
    }

    /// Names the part that the file lacks, if it ends before this time.
    pub(super) fn missing_end(&self, wanted_ms: u64) -> Option<String> {
        let name = self.path.file_name().unwrap_or_default().display();
        let [content_s, wanted_s] = [self.content_ms, wanted_ms].map(|ms| ms / 1_000);
        let is_cut = self.content_ms + END_TOLERANCE_MS < wanted_ms;
        is_cut.then(|| format!("the end of {name}, which is cut off after {content_s} of {wanted_s} s"))
    }
}

/// The position in a line of ffmpeg's progress.
fn progress_ms(line: &str) -> Option<u64> {
    Some(line.strip_prefix("out_time_us=")?.parse::<u64>().ok()? / 1_000)
}

/// Reads the `01:02:03.45` with which a text begins.
fn clock_time_ms(text: &str) -> Option<u64> {
    let parts = text.split(',').next()?.split(':');
    parts.map(milliseconds).try_fold(0_u64, |sum, part| sum.checked_mul(60)?.checked_add(part?))
}

/// The files of the format `presentation`. All begin at the start of the recording.
pub(super) struct Presentation {
    /// The cameras in one picture, and all sound.
    pub(super) cameras: Media,
    pub(super) screen: Option<Media>,
    pub(super) screen_times: Vec<Range<u64>>,
    /// Each change of the slide with its file.
    pub(super) slides: Vec<(u64, Option<PathBuf>)>,
    pub(super) duration_ms: u64,
}

impl Presentation {
    pub(super) fn render(&self, work: &WorkFolder, left_out: &mut Vec<String>) -> Result<PathBuf, AnyError> {
        std::fs::write(work.path().join("slides.txt"), self.draw_slides(work, left_out)?)?;
        let output = work.path().join("video.mp4");

        let mut ffmpeg = command()?;
        ffmpeg.current_dir(work.path()).args("-v error -nostats -progress pipe:1 -f concat -i slides.txt".split(' '));
        for media in [Some(&self.cameras), self.screen.as_ref()].into_iter().flatten() {
            ffmpeg.args(["-format_whitelist", CONTAINERS, "-i"]).arg(&media.path);
        }
        ffmpeg.args(["-filter_complex", &self.graph(), "-map", "[out]", "-map", "1:a:0?"]);
        ffmpeg.args("-c:v libx264 -preset veryfast -crf 26 -g 150 -pix_fmt yuv420p".split(' '));
        // Gaps in the old sound would otherwise make it run ahead of the slides.
        ffmpeg.args("-af aresample=async=1:first_pts=0 -c:a aac -b:a 64k -movflags +faststart".split(' '));
        ffmpeg.arg(&output);

        run_with_progress(ffmpeg, self.duration_ms)?;
        Ok(output)
    }

    /// Scales each slide once, and returns the script of ffmpeg's `concat` that shows them.
    fn draw_slides(&self, work: &WorkFolder, left_out: &mut Vec<String>) -> Result<String, AnyError> {
        draw(None, &work.path().join(EMPTY_SLIDE))?;
        let mut drawn = BTreeMap::<&Path, Option<String>>::new();
        for file in self.slides.iter().filter_map(|(_, file)| file.as_deref()) {
            let name = format!("{}.png", drawn.len());
            drawn.entry(file).or_insert_with(|| draw(Some(file), &work.path().join(&name)).ok().map(|()| name));
        }

        let failed = drawn.values().filter(|name| name.is_none()).count();
        if failed > 0 && failed == drawn.len() {
            return Err("ffmpeg can read none of its slides. Those in SVG need an ffmpeg with librsvg".into());
        } else if failed > 0 {
            left_out.push(format!("slides whose files are damaged: {failed}"));
        }

        let mut script = String::new();
        let ends = self.slides.iter().skip(1).map(|(from_ms, _)| *from_ms).chain([self.duration_ms]);
        for ((from_ms, file), to_ms) in self.slides.iter().zip(ends).filter(|((from_ms, _), to_ms)| from_ms < to_ms) {
            let name = file.as_deref().and_then(|file| drawn[file].as_deref()).unwrap_or(EMPTY_SLIDE);
            write!(script, "file {name}\nduration {}ms\n", to_ms - from_ms)?;
        }

        Ok(script + &format!("file {EMPTY_SLIDE}\n"))
    }

    /// A plain background sets the pace. Repeating each slide at the frame rate would fill the memory with its copies.
    fn graph(&self) -> String {
        let has_content = self.screen.is_some() || self.slides.iter().any(|(_, file)| file.is_some());
        let has_column = has_content && self.cameras.has_picture;
        let width = if has_column { WIDTH + CAMERAS_WIDTH } else { WIDTH };
        let mut graph = format!(
            "color={BACKGROUND}:size={width}x{HEIGHT}:rate={FRAME_RATE}:duration={}ms[background];[background][0:v]overlay",
            self.duration_ms
        );

        if self.screen.is_some() {
            let term = |time: &Range<u64>| format!("between(t*1000,{},{})", time.start, time.end);
            let times = Vec::from_iter(self.screen_times.iter().map(term)).join("+");
            let scaled = fit(WIDTH, HEIGHT);
            let _ = write!(graph, "[slides];[2:v]{scaled}[screen];[slides][screen]overlay=enable='{times}'");
        }
        if self.cameras.has_picture {
            let (left, scaled) = if has_column { (WIDTH, fit(CAMERAS_WIDTH, HEIGHT)) } else { (0, fit(WIDTH, HEIGHT)) };
            let _ =
                write!(graph, "[content];[1:v]{scaled}[cameras];[content][cameras]overlay=x={left}:eof_action=pass");
        }

        graph + "[out]"
    }
}

/// Filters that centre a picture in an area.
fn fit(width: u32, height: u32) -> String {
    format!(
        "scale={width}:{height}:force_original_aspect_ratio=decrease:force_divisible_by=2,\
         pad={width}:{height}:-1:-1:{BACKGROUND},setsar=1"
    )
}

/// Writes a slide in the size of the video. Its transparent parts are white paper.
fn draw(slide: Option<&Path>, output: &Path) -> Result<(), AnyError> {
    let mut ffmpeg = command()?;
    ffmpeg.args(["-v", "error", "-timelimit", "60"]);
    if let Some(slide) = slide {
        let is_svg = slide.extension().is_some_and(|it| it == "svg");
        if is_svg {
            // The decoder would otherwise draw it in points, and a text would be blurred.
            ffmpeg.args([
                "-f",
                "svg_pipe",
                "-width",
                &WIDTH.to_string(),
                "-height",
                &WIDTH.to_string(),
                "-keep_ar",
                "1",
            ]);
        } else {
            ffmpeg.args(["-f", "image2", "-pattern_type", "none"]);
        }
        let paper = "format=rgba,split[ink][paper];[paper]lutrgb=255:255:255:255[white];[white][ink]overlay=format=rgb";
        ffmpeg.arg("-i").arg(slide).args(["-filter_complex", &format!("{paper},{}", fit(WIDTH, HEIGHT))]);
    } else {
        ffmpeg.args(["-f", "lavfi", "-i", &format!("color={BACKGROUND}:size={WIDTH}x{HEIGHT}")]);
    }

    ffmpeg.args("-frames:v 1 -pix_fmt rgb24 -compression_level 1 -update 1".split(' ')).arg(output);
    let result = ffmpeg.stdin(Stdio::null()).output()?;
    if result.status.success() && output.is_file() { Ok(()) } else { Err(last_lines(&result.stderr).into()) }
}

fn run_with_progress(mut ffmpeg: Command, duration_ms: u64) -> Result<(), AnyError> {
    let log = Log::of(ffmpeg.stdin(Stdio::null()))?;
    let mut child = ffmpeg.spawn()?;
    drop(ffmpeg);

    let mut next = clock::now() + PROGRESS_INTERVAL;
    for line in child.stdout.take().into_iter().flat_map(|output| BufReader::new(output).lines().map_while(Result::ok))
    {
        if let Some(done_ms) = progress_ms(&line)
            && clock::now() >= next
        {
            next = clock::now() + PROGRESS_INTERVAL;
            // The import does not depend on its progress being read.
            let _ = writeln!(
                io::stderr(),
                "  making the video of a presentation: {} %",
                done_ms * 100 / duration_ms.max(1)
            );
        }
    }

    if child.wait()?.success() { Ok(()) } else { Err(log.explain("ffmpeg has failed").into()) }
}
