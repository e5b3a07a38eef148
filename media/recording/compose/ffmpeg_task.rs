//! The command lines of ffmpeg. Comments name problems of ffmpeg 5.1 that the options avoid; `tests.rs` covers them.

use super::audio_input::AudioInput;
use super::composition::{Channel, Composition, Encoding, FileType};
use super::name_cards;
use super::scene::{FRAME_RATE, Scene, Tile};
use crate::layout::{Canvas, TileRect};
use crate::manifest::{Manifest, Track};
use crate::remux::TRACKS_FOLDER;
use crate::rotation::Rotation;
use std::fmt::Write as _;

/// Most inputs of one mix. More inputs are first mixed in groups.
pub(super) const MIX_INPUTS_MAX: usize = 32;
/// Seconds between key frames: players seek to key frames, and previews decode only these.
const KEY_FRAME_MS: u32 = 2_000;
/// Default bit rate of the audio in kbit/s.
const AUDIO_KBPS: u32 = 128;
/// Samples per second of the audio, unless requested otherwise.
const AUDIO_HZ: u32 = 48_000;
/// Background colour of the canvas.
const BACKGROUND: &str = "0x101010";
/// ffmpeg's output format that discards all data.
pub(super) const NULL_FORMAT: &str = "null";
/// Width of the preview pictures, which are tiled in rows of [`SPRITE_COLUMNS`].
pub(super) const SPRITE_WIDTH: u32 = 160;
pub(super) const SPRITE_COLUMNS: i64 = 10;

/// One run of ffmpeg. Paths are relative to the recording's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FfmpegTask {
    /// Arguments before the output file. The name of the cached part is a hash of them.
    pub(super) arguments: Vec<String>,
    /// Text files that the arguments name, with their paths. A path has a hash of the content.
    pub(super) texts: Vec<(String, String)>,
    /// Output format as ffmpeg names it; also the file extension of the part.
    pub(super) format: &'static str,
    /// Description for progress reports and errors.
    pub(super) title: String,
    /// Length of the processed part of the recording in microseconds, from which the time limit follows.
    pub(super) length_us: i64,
}

impl FfmpegTask {
    /// A task with space-separated `arguments`; no argument may contain a space.
    fn new(arguments: &str, format: &'static str, title: impl Into<String>, length_us: i64) -> Self {
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        Self { arguments, texts: Vec::new(), format, title: title.into(), length_us }
    }

    fn with(mut self, option: &str, value: String) -> Self {
        self.arguments.extend([option.to_owned(), value]);
        self
    }

    fn encoded(mut self, arguments: &str, format: &'static str) -> Self {
        self.arguments.extend(arguments.split_whitespace().map(str::to_owned));
        self.format = format;
        self
    }
}

/// Encodes a scene without audio.
pub(super) fn encode_scene(
    manifest: &Manifest,
    scene: &Scene,
    composition: &Composition,
    parts_folder: &str,
) -> FfmpegTask {
    let Encoding { profile, video_kbps_max, key_frame_ms, .. } = composition.encoding;
    let key_frame_distance = (i64::from(key_frame_ms.unwrap_or(KEY_FRAME_MS)) * frame_rate(composition) / 1_000).max(1);
    let mut encoder = "-c:v libx264 -preset veryfast -crf 23 -pix_fmt yuv420p -threads 1 -an".to_owned();
    let _ = write!(encoder, " -g {key_frame_distance}");

    if let Some(profile) = profile {
        let _ = write!(encoder, " -profile:v {profile}");
    }
    if let Some(kbps) = video_kbps_max {
        let _ = write!(encoder, " -maxrate {kbps}k -bufsize {}k", 2 * kbps);
    }

    render_scene(manifest, scene, composition, parts_folder).encoded(&encoder, "mp4")
}

/// Pictures per second of the video. Scenes count frames of [`FRAME_RATE`] in any case.
const fn frame_rate(composition: &Composition) -> i64 {
    if composition.encoding.is_60_fps { 2 * FRAME_RATE } else { FRAME_RATE }
}

/// Renders the pictures of a scene and discards them, to test whether its inputs can be decoded.
pub(super) fn render_scene(
    manifest: &Manifest,
    scene: &Scene,
    composition: &Composition,
    parts_folder: &str,
) -> FfmpegTask {
    let rate = frame_rate(composition);
    let start_us = scene.from * 1_000_000 / FRAME_RATE;
    let names = composition.has_names.then(|| SceneNames::new(manifest, scene, composition.canvas, parts_folder));
    let mut arguments = String::new();
    let mut graph = background(composition, names.as_ref().and_then(|names| names.plates.as_ref()));
    let videos = scene.tiles.iter().filter_map(|tile| Some((tile, &manifest.tracks[tile.track?])));

    let mut count = 0;
    for (index, (tile, track)) in videos.enumerate() {
        let offset_us = track.span.from_us - start_us;
        // Without -reinit_filter 0, ffmpeg restarts the whole filter graph when a publisher's picture size changes. -noaccurate_seek keeps
        // pictures from before the scene: the last of them is visible when the scene starts.
        arguments += "-threads 1 -reinit_filter 0 ";
        let still_from_us = track.still_from_us.filter(|from_us| *from_us <= start_us);
        let seek_us = still_from_us.unwrap_or(start_us) - track.span.from_us;
        if seek_us > 0 {
            let _ = write!(arguments, "-noaccurate_seek -ss {} ", seconds(seek_us));
        }

        let _ = write!(arguments, "-i {TRACKS_FOLDER}/{} ", track.file_name());
        graph += &tile_filters(index, tile, offset_us, rate, still_from_us.is_some());
        count = index + 1;
    }

    let mut output = format!("canvas{count}");
    let mut texts = Vec::new();
    if let Some(SceneNames { plates, names, areas }) = names {
        if let Some((path, _)) = &names {
            graph += &name_filters(path, &areas, composition.canvas, count);
            output = format!("named{count}");
        }
        texts.extend(plates.into_iter().chain(names));
    }

    let frames = scene.to - scene.from;
    let title = format!("frames {} to {}", scene.from, scene.to);
    let task = FfmpegTask::new(&arguments, NULL_FORMAT, title, frames * 1_000_000 / FRAME_RATE)
        .with("-filter_complex", graph)
        .with("-map", format!("[{output}]"))
        .with("-frames:v", (frames * rate / FRAME_RATE).to_string());

    FfmpegTask { texts, ..task }
}

/// Text files of a scene, with their paths.
struct SceneNames {
    /// Draws the plates; `None` without any.
    plates: Option<(String, String)>,
    /// Draws the names of videos; `None` without any.
    names: Option<(String, String)>,
    /// Areas with the names of videos.
    areas: Vec<TileRect>,
}

impl SceneNames {
    fn new(manifest: &Manifest, scene: &Scene, canvas: Canvas, parts_folder: &str) -> Self {
        let file = |text: String| (format!("{parts_folder}/{:08x}.ass", crc32fast::hash(text.as_bytes())), text);
        let videos = scene.tiles.iter().filter(|tile| tile.track.is_some() && tile.participant.is_some());
        let areas: Vec<TileRect> = videos.map(|tile| name_cards::name_area(tile.rect, canvas)).collect();
        let has_plates = scene.tiles.iter().any(|tile| tile.track.is_none());
        Self {
            plates: has_plates.then(|| file(name_cards::plates(manifest, &scene.tiles, canvas))),
            names: (!areas.is_empty()).then(|| file(name_cards::names(manifest, &scene.tiles, canvas))),
            areas,
        }
    }
}

/// The canvas before the videos. Plates are drawn once: libass needs longer for a picture than the encoder.
fn background(composition: &Composition, plates: Option<&(String, String)>) -> String {
    let canvas = composition.canvas;
    let rate = frame_rate(composition);
    // In ffmpeg 7, setpts drops the frame rate. Without fps, the last picture has no duration, and the scene is a frame too short.
    let still =
        plates.map(|(path, _)| format!(",trim=end_frame=1,ass={path},loop=-1:1:0,setpts=N/{rate}/TB,fps={rate}"));
    let (width, height) = (canvas.width(), canvas.height());
    format!("color=c={BACKGROUND}:s={width}x{height}:r={rate}{}[canvas0]", still.unwrap_or_default())
}

/// Overlays the names of videos, which are drawn once on a transparent picture. Only the areas with text are blended.
fn name_filters(path: &str, areas: &[TileRect], canvas: Canvas, videos: usize) -> String {
    let (width, height) = (canvas.width(), canvas.height());
    let mut graph = format!(
        ";color=c=black@0:s={width}x{height},format=yuva420p,trim=end_frame=1,ass={path}:alpha=1,split={}",
        areas.len()
    );
    for index in 0..areas.len() {
        let _ = write!(graph, "[text{index}]");
    }

    let mut before = format!("canvas{videos}");
    for (index, TileRect { x, y, width, height }) in areas.iter().enumerate() {
        let after = if index + 1 == areas.len() { format!("named{videos}") } else { format!("names{index}") };
        let _ = write!(graph, ";[text{index}]crop={width}:{height}:{x}:{y}[name{index}]");
        let _ = write!(graph, ";[{before}][name{index}]overlay={x}:{y}:eof_action=repeat[{after}]");
        before = after;
    }

    graph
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

/// The filters that scale a video into its tile and overlay it on the canvas. `is_still`: its last frame precedes the scene.
fn tile_filters(index: usize, tile: &Tile, offset_us: i64, frame_rate: i64, is_still: bool) -> String {
    let rect = tile.rect;
    let fitting = tile.rotation.fitting_filters(rect.width, rect.height, "", BACKGROUND);
    let timing = if is_still {
        // Without a later frame, fps would drop all of them. The overlay repeats the last one before its start.
        "null".to_owned()
    } else if offset_us > 0 {
        format!("setpts=PTS+{}/TB,fps={frame_rate}", seconds(offset_us))
    } else {
        format!("fps={frame_rate}:start_time=0")
    };

    format!(
        ";[{index}:v]{fitting},{timing}[tile{index}];\
         [canvas{index}][tile{index}]overlay={}:{}:eof_action=repeat[canvas{}]",
        rect.x,
        rect.y,
        index + 1,
    )
}

/// Mixes inputs into one of exactly `duration_us`, without loss, so that the result can be mixed again.
pub(super) fn mix_group(inputs: &[AudioInput], duration_us: i64) -> FfmpegTask {
    render_mix(inputs, duration_us).encoded("-c:a flac", "flac")
}

/// Mixes inputs into the audio of the file, of exactly `duration_us`.
pub(super) fn encode_mix(inputs: &[AudioInput], duration_us: i64, composition: &Composition) -> FfmpegTask {
    let Composition { encoding, file_type, .. } = composition;
    let kbps = encoding.audio_kbps.unwrap_or(AUDIO_KBPS);
    let hz = encoding.audio_hz.unwrap_or(AUDIO_HZ);
    let encoder = match file_type {
        FileType::Mp4 => format!("-c:a aac -b:a {kbps}k -ar {hz}"),
        // Opus is always decoded at 48 kHz. libopus refuses more than 256 kbit/s for each channel.
        FileType::Ogg => format!("-c:a libopus -b:a {}k -ar {AUDIO_HZ}", kbps.min(510)),
        FileType::Mp3 => format!("-c:a libmp3lame -b:a {}k -ar {}", kbps.min(320), hz.min(AUDIO_HZ)),
    };
    render_mix(inputs, duration_us).encoded(&encoder, file_type.ending())
}

/// Mixes inputs and discards the result, to test whether they can be decoded.
pub(super) fn render_mix(inputs: &[AudioInput], duration_us: i64) -> FfmpegTask {
    let mut arguments = String::new();
    let mut graph = String::new();
    for (index, input) in inputs.iter().enumerate() {
        if input.from_us < 0 {
            let _ = write!(arguments, "-ss {} ", seconds(-input.from_us));
        }

        let _ = write!(arguments, "-i {} ", input.path);
        // async=1000 compensates for a drifting microphone, but combined with first_pts=0 it inserts silence in the middle, so the start is
        // delayed by prepended silence. adelay would buffer the whole delay in memory.
        let format = "aformat=sample_fmts=fltp:sample_rates=48000:channel_layouts=stereo";
        let samples = input.from_us.max(0) * 48 / 1000;

        let pan = match input.channel {
            Channel::Both => "",
            Channel::Left => ",pan=stereo|c0=0.5*c0+0.5*c1|c1=0*c1",
            Channel::Right => ",pan=stereo|c0=0*c0|c1=0.5*c0+0.5*c1",
        };

        let _ = write!(graph, "[{index}:a]aresample=48000:async=1000,{format}{pan}[heard{index}];");
        let _ =
            write!(graph, "anullsrc=r=48000:cl=stereo,atrim=end_sample={},{format}[before{index}];", samples.max(1));
        let _ = write!(graph, "[before{index}][heard{index}]concat=n=2:v=0:a=1[in{index}];");
    }

    for index in 0..inputs.len() {
        let _ = write!(graph, "[in{index}]");
    }

    let duration = seconds(duration_us.max(1));
    // Without normalization the levels stay constant when participants join or leave.
    let _ = write!(graph, "amix=inputs={}:normalize=0:dropout_transition=0,alimiter=limit=0.9:level=0,", inputs.len());
    let _ = write!(graph, "apad=whole_dur={duration},atrim=end={duration}[out]");
    let title = format!("audio of {} tracks", inputs.len());
    FfmpegTask::new(&arguments, NULL_FORMAT, title, duration_us)
        .with("-filter_complex", graph)
        .with("-map", "[out]".to_owned())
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

fn seconds(us: i64) -> String {
    format!("{}.{:06}", us / 1_000_000, us % 1_000_000)
}
