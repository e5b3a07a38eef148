//! The command line of ffmpeg for a scene. Comments name problems of ffmpeg that the options avoid; the tests cover them.
//!
//! A scene with a camera has a constant frame rate. Any other has frames only where its picture changes, and around key frames.

use super::composition::{Composition, Encoding};
use super::ffmpeg_process::FfmpegVersion;
use super::ffmpeg_task::{FfmpegTask, NULL_FORMAT, seconds};
use super::name_cards;
use super::scene::{FRAME_RATE, Scene, Tile};
use super::tile_source::tile_source;
use crate::codec::Source;
use crate::frame_index::STALL_US_MIN;
use crate::layout::{Canvas, TileRect};
use crate::manifest::{Manifest, Span, Track};
use crate::remux::TRACKS_FOLDER;
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Milliseconds between key frames: players seek to key frames, and previews decode only these.
const KEY_FRAME_MS: u32 = 2_000;
/// Background colour of the canvas.
const BACKGROUND: &str = "0x101010";
/// x264's constant rate factor.
const QUALITY: u8 = 23;
/// The factor for a scene whose videos all come from smaller layers. Their artefacts are not scaled away, and would cost bits.
const TILE_LAYER_QUALITY: u8 = 24;
/// The factor for a scene with few frames. x264 gives a frame more bits the longer it lasts.
const SPARSE_QUALITY: u8 = 26;
/// Drops a picture unless a block of 8 × 8 pixels differs from the last kept one by 4 levels on average, or 5 % of the blocks by 2.
const UNCHANGED_FILTER: &str = "mpdecimate=hi=256:lo=128:frac=0.05";

/// Encodes a scene without audio. The paths of its text files begin with `path`.
pub(super) fn encode_scene(
    manifest: &Manifest,
    scene: &Scene,
    composition: &Composition,
    path: &str,
    version: &FfmpegVersion,
) -> FfmpegTask {
    let Encoding { profile, video_kbps_max, .. } = composition.encoding;
    let distance = key_frame_distance(composition);
    // With `stitchable`, scenes of any quality have the same parameter sets.
    let mut encoder =
        "-c:v libx264 -preset veryfast -x264-params stitchable=1 -pix_fmt yuv420p -threads 1 -an".to_owned();
    let _ = write!(encoder, " -g {distance}");

    let rate = frame_rate(composition);
    if is_sparse(manifest, scene) {
        let _ = write!(encoder, " -crf {SPARSE_QUALITY} {} vfr", version.frame_rate_mode_option());
        let _ = write!(encoder, " -force_key_frames expr:gte(t*{rate}+0.5,n_forced*{distance})");
    } else if has_only_tile_layers(manifest, scene) {
        let _ = write!(encoder, " -crf {TILE_LAYER_QUALITY}");
    } else {
        let _ = write!(encoder, " -crf {QUALITY}");
    }
    if let Some(profile) = profile {
        let _ = write!(encoder, " -profile:v {profile}");
    }
    if let Some(kbps) = video_kbps_max {
        let _ = write!(encoder, " -maxrate {kbps}k -bufsize {}k", 2 * kbps);
    }

    render_scene(manifest, scene, composition, path).encoded(&encoder, "mp4")
}

/// Renders the pictures of a scene and discards them, to test whether its inputs can be decoded.
pub(super) fn render_scene(manifest: &Manifest, scene: &Scene, composition: &Composition, path: &str) -> FfmpegTask {
    let rate = frame_rate(composition);
    let frames = (scene.to - scene.from) * rate / FRAME_RATE;
    let span = scene.span();
    let is_sparse = is_sparse(manifest, scene);
    let names = composition.has_names.then(|| SceneNames::new(manifest, scene, composition.canvas, path));

    let mut graph = background(composition, names.as_ref().and_then(|names| names.plates.as_ref()));
    // fps drops the last frame of its input.
    let _ = write!(graph, ",trim=end_frame={}", frames + 1);
    if is_sparse {
        graph += &required_frames(frames, key_frame_distance(composition));
    }

    let mut arguments = String::new();
    let videos: Vec<_> =
        scene.tiles.iter().filter_map(|tile| Some((tile, tile_source(manifest, tile, span)?))).collect();
    if !videos.is_empty() {
        graph += "[background];";
        for (index, (tile, track)) in videos.iter().enumerate() {
            arguments += &input(track, span);
            let _ = write!(graph, "[{index}:v]{}[tile{index}];", tile_filters(tile, track, span, rate));
        }
        graph += &stack_filter(videos.iter().map(|(tile, _)| tile.rect));
    }

    // The stack has a frame for each one of any input.
    graph += &match is_sparse {
        true => format!(",settb=1/{rate},select='lt(pts,{frames})*not(lte(pts,prev_selected_pts))'[canvas0]"),
        false => format!(",fps={rate}[canvas0]"),
    };

    let mut overlays = 0;
    let mut texts = Vec::new();
    if let Some(SceneNames { plates, names, areas }) = names {
        if let Some((path, _)) = &names {
            graph += &name_filters(path, &areas, composition.canvas);
            overlays = areas.len();
        }
        texts.extend(plates.into_iter().chain(names));
    }

    let title = format!("frames {} to {}", scene.from, scene.to);
    let task = FfmpegTask::new(&arguments, NULL_FORMAT, title, span.to_us - span.from_us)
        .with("-filter_complex", graph)
        .with("-map", format!("[canvas{overlays}]"))
        .with("-frames:v", frames.to_string());

    FfmpegTask { texts, needs_picture: true, ..task }
}

/// Whether the scene shows only screens and plates, which rarely change.
fn is_sparse(manifest: &Manifest, scene: &Scene) -> bool {
    scene.tiles.iter().filter_map(|tile| tile.track).all(|track| manifest.tracks[track].source == Source::ScreenShare)
}

/// Whether no tile is drawn from its track's best layer.
fn has_only_tile_layers(manifest: &Manifest, scene: &Scene) -> bool {
    let mut sources = scene.tiles.iter().filter_map(|tile| tile_source(manifest, tile, scene.span()));
    sources.all(|source| manifest.tile_layers.iter().any(|layer| std::ptr::eq(layer, source)))
}

/// Pictures per second of the video. Scenes count frames of [`FRAME_RATE`] in any case.
fn frame_rate(composition: &Composition) -> i64 {
    composition.encoding.frame_rate().into()
}

fn key_frame_distance(composition: &Composition) -> i64 {
    (i64::from(composition.encoding.key_frame_ms.unwrap_or(KEY_FRAME_MS)) * frame_rate(composition) / 1_000).max(1)
}

/// The filter that keeps the frames which a sparse scene has even if nothing changes.
///
/// x264 gives a frame the decoding time of the second one before it. So two frames directly precede each key frame, or a seek would land
/// seconds late. The first and the last three keep the decoding times in order where scenes are joined.
fn required_frames(frames: i64, key_frame_distance: i64) -> String {
    format!(",select='lt(n,3)+gte(n,{})+lt(mod(n+2,{key_frame_distance}),3)'", frames - 3)
}

/// The arguments that open a video at the last key frame before the scene.
fn input(track: &Track, scene: Span) -> String {
    // Without -reinit_filter 0, ffmpeg restarts the whole filter graph when a publisher's picture size changes. -noaccurate_seek keeps
    // pictures from before the scene: the last of them is visible when the scene starts.
    let mut arguments = "-threads 1 -reinit_filter 0 ".to_owned();
    let seek_us = scene.from_us.min(track.still_from_us.unwrap_or(i64::MAX)) - track.span.from_us;
    if seek_us > 0 {
        let _ = write!(arguments, "-noaccurate_seek -ss {} ", seconds(seek_us));
    }
    arguments + &format!("-i {TRACKS_FOLDER}/{} ", track.file_name())
}

/// The filters that scale a video to its tile, and give its frames the times of the scene.
fn tile_filters(tile: &Tile, track: &Track, scene: Span, rate: i64) -> String {
    let mut filters = String::new();
    let offset_us = track.span.from_us - scene.from_us;
    if offset_us > 0 {
        let _ = write!(filters, "setpts=PTS+{}/TB,", seconds(offset_us));
    }

    // The stack has no output until each tile has a frame, so a first frame that comes late moves to the start.
    let _ = write!(filters, "setpts='if(N,PTS,min(PTS,0))',trim=end={},", seconds(scene.to_us - scene.from_us));
    // Frames since the last key frame have to be decoded, but only the latest have to be scaled.
    let before = Span { from_us: scene.from_us - STALL_US_MIN, to_us: scene.from_us };
    if track.frames.stalled_us(before) == 0 {
        let _ = write!(filters, "select='gte(t,-{})',", seconds(STALL_US_MIN));
    }

    let fitting = tile.rotation.fitting_filters(tile.rect.width, tile.rect.height, "", BACKGROUND) + ",format=yuv420p";
    let sizes: BTreeSet<_> = track.frames.sizes(scene).collect();
    filters += &match sizes.first() {
        _ if track.source != Source::ScreenShare => fitting,
        // mpdecimate cannot follow a change of the size. The first scale guards against one, and otherwise costs nothing.
        Some((width, height)) if sizes.len() == 1 => format!("scale={width}:{height},{UNCHANGED_FILTER},{fitting}"),
        _ => format!("{fitting},{UNCHANGED_FILTER}"),
    };

    // Frames of all tiles at the same times keep the stack from making more pictures than the video needs.
    filters + &format!(",settb=1/{rate}")
}

/// The filter that copies the tiles onto the background, and repeats the last frame of each. `overlay` would take three times as long.
fn stack_filter(rects: impl ExactSizeIterator<Item = TileRect>) -> String {
    let count = rects.len();
    let mut inputs = "[background]".to_owned();
    let mut layout = "0_0".to_owned();
    for (index, rect) in rects.enumerate() {
        let _ = write!(inputs, "[tile{index}]");
        let _ = write!(layout, "|{}_{}", rect.x, rect.y);
    }
    format!("{inputs}xstack=inputs={}:layout={layout}", count + 1)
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
    fn new(manifest: &Manifest, scene: &Scene, canvas: Canvas, path: &str) -> Self {
        let file = |kind: &str, text: String| (format!("{path}.{kind}.ass"), text);
        let videos = scene.tiles.iter().filter(|tile| tile.track.is_some() && tile.participant.is_some());
        let areas: Vec<TileRect> = videos.map(|tile| name_cards::name_area(tile.rect, canvas)).collect();
        let has_plates = scene.tiles.iter().any(|tile| tile.track.is_none());
        Self {
            plates: has_plates.then(|| file("plates", name_cards::plates(manifest, &scene.tiles, canvas))),
            names: (!areas.is_empty()).then(|| file("names", name_cards::names(manifest, &scene.tiles, canvas))),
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
    format!("color=c={BACKGROUND}:s={width}x{height}:r={rate},format=yuv420p{}", still.unwrap_or_default())
}

/// Overlays the names of videos, which are drawn once on a transparent picture. Only the areas with text are blended.
fn name_filters(path: &str, areas: &[TileRect], canvas: Canvas) -> String {
    let (width, height) = (canvas.width(), canvas.height());
    let mut graph = format!(
        ";color=c=black@0:s={width}x{height},format=yuva420p,trim=end_frame=1,ass={path}:alpha=1,split={}",
        areas.len()
    );
    for index in 0..areas.len() {
        let _ = write!(graph, "[text{index}]");
    }

    for (index, TileRect { x, y, width, height }) in areas.iter().enumerate() {
        let _ = write!(graph, ";[text{index}]crop={width}:{height}:{x}:{y}[name{index}]");
        let _ = write!(graph, ";[canvas{index}][name{index}]overlay={x}:{y}:eof_action=repeat[canvas{}]", index + 1);
    }

    graph
}
