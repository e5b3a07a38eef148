//! Composes the tracks of a recording into one video: encodes scenes one by one, mixes the audio, and joins both.
//!
//! Each finished part is cached under a hash of its ffmpeg command until the composition is complete, so that a composition that was
//! interrupted continues with the next part.

mod audio_input;
mod chapters;
mod composition;
mod container;
mod ffmpeg_process;
mod ffmpeg_task;
mod name_cards;
mod parts;
mod picture;
mod scene;
mod text;
mod webvtt;

pub use crate::layout::{Canvas, Layout, LayoutError, TileRect, tile_rects};
pub use composition::{AudioMixing, AudioSource, Channel, Composition, Encoding, FileType};
pub use container::{Container, copy_track};
pub use ffmpeg_process::FfmpegError;
pub use name_cards::{name_area, name_card};
pub use scene::{Scene, Tile, scenes};
pub use webvtt::speaker_subtitles;

use crate::manifest::Manifest;
use audio_input::audio_inputs;
use parts::PartEncoder;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// Subfolder of a recording's folder for composed files.
pub const OUTPUTS_FOLDER: &str = "out";
/// Most pictures in a preview.
const PREVIEWS_MAX: i64 = 100;
/// Shortest time between two preview pictures in seconds, the same as between key frames.
const PREVIEW_S_MIN: i64 = 2;

/// Reason why a recording cannot be composed.
#[derive(Debug, thiserror::Error)]
pub enum ComposeError {
    /// A file operation failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// ffmpeg failed in every attempt.
    #[error(transparent)]
    Ffmpeg(#[from] FfmpegError),
    /// The recording has no track that the layout shows, and no audio.
    #[error("recording has no track to compose")]
    NoTracks,
}

/// Progress of a composition after one more part.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Progress<'a> {
    /// Description of the finished part.
    pub title: &'a str,
    /// Completed share of the work, from 0 to 1.
    pub share: f64,
    /// Whether the part comes from an earlier, interrupted composition.
    pub is_reused: bool,
}

/// A finished composition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Composed {
    /// Path of the video.
    pub path: PathBuf,
    /// Sids of tracks that ffmpeg cannot decode, at least in part. The video lacks them where decoding fails.
    pub undecodable_tracks: BTreeSet<String>,
    /// Whether the video lacks the requested names, because ffmpeg was built without libass.
    pub lacks_names: bool,
}

/// Composes a recording after [`crate::remux::remux`] and returns the path of the video. Writes poster, preview and subtitles beside it.
///
/// # Errors
/// When there is nothing to compose, a file cannot be written, or ffmpeg is missing or fails. The next call reuses finished parts.
pub fn compose(
    folder: &Path,
    manifest: &Manifest,
    composition: &Composition,
    progress: impl FnMut(Progress<'_>),
) -> Result<Composed, ComposeError> {
    let Composition { layout, canvas, file_type, .. } = *composition;
    let parts_folder = format!("{OUTPUTS_FOLDER}/parts-{layout}");
    make_folder(&folder.join(&parts_folder))?;

    let wants_names = composition.has_names && layout != Layout::AudioOnly;
    let has_names = wants_names && ffmpeg_process::can_decode(folder, &ffmpeg_task::render_name(&parts_folder));
    let composition = &Composition { has_names, ..composition.clone() };
    let scenes = scenes(manifest, composition);

    let audio_inputs = audio_inputs(manifest, &composition.audio_mixing);
    if scenes.is_empty() && audio_inputs.is_empty() {
        return Err(ComposeError::NoTracks);
    }

    let mut parts =
        PartEncoder::new(folder, &parts_folder, composition, manifest.duration_us, !scenes.is_empty(), progress);

    let mut list = String::new();
    for scene in &scenes {
        let path = parts.scene(manifest, scene)?;
        // ffmpeg resolves paths in the list relative to the list's folder.
        let name = path.rsplit('/').next().unwrap_or_default();
        list += &format!("file {name}\n");
    }

    let audio = parts.mix(audio_inputs)?;
    let list_path = format!("{parts_folder}/list");
    write(&folder.join(&list_path), &list)?;

    let list = (!scenes.is_empty()).then_some(&*list_path);
    let chapters = chapters::metadata(&chapters::chapters(manifest), manifest.duration_us);
    let chapters = (format!("{parts_folder}/{:08x}.chapters", crc32fast::hash(chapters.as_bytes())), chapters);
    let joined = parts.join(&ffmpeg_task::join(list, audio.as_deref(), chapters, file_type, manifest.duration_us))?;
    let undecodable_tracks = parts.undecodable_tracks;

    let video = format!("{OUTPUTS_FOLDER}/{layout}.{}", file_type.ending());
    if !scenes.is_empty() {
        write_poster_and_preview(folder, &parts_folder, &joined, layout, canvas, manifest.duration_us)?;
    }

    write(&folder.join(format!("{OUTPUTS_FOLDER}/speakers.vtt")), &speaker_subtitles(manifest))?;
    let path = folder.join(&video);

    // Move the video last: if it exists, all other files are complete.
    std::fs::rename(folder.join(joined), &path).map_err(at(&path))?;
    let parts_folder = folder.join(parts_folder);
    std::fs::remove_dir_all(&parts_folder).map_err(at(&parts_folder))?;
    Ok(Composed { path, undecodable_tracks, lacks_names: wants_names && !has_names })
}

/// Writes the poster, the preview pictures and their index.
fn write_poster_and_preview(
    folder: &Path,
    parts: &str,
    video: &str,
    layout: Layout,
    canvas: Canvas,
    duration_us: i64,
) -> Result<(), ComposeError> {
    let duration_s = duration_us / 1_000_000 + 1;
    let interval_s = PREVIEW_S_MIN.max((duration_s + PREVIEWS_MAX - 1) / PREVIEWS_MAX);
    let count = (duration_s + interval_s - 1) / interval_s;

    ffmpeg_process::run(
        folder,
        parts,
        &ffmpeg_task::poster(video, duration_us),
        &format!("{OUTPUTS_FOLDER}/{layout}.jpg"),
    )?;

    let sprite = format!("{layout}-preview.jpg");
    ffmpeg_process::run(
        folder,
        parts,
        &ffmpeg_task::sprite(video, interval_s, count),
        &format!("{OUTPUTS_FOLDER}/{sprite}"),
    )?;

    let index = webvtt::previews(&sprite, canvas, interval_s, count, duration_us);
    write(&folder.join(format!("{OUTPUTS_FOLDER}/{layout}-preview.vtt")), &index)
}

fn make_folder(path: &Path) -> Result<(), ComposeError> {
    std::fs::create_dir_all(path).map_err(at(path))
}

fn write(path: &Path, text: &str) -> Result<(), ComposeError> {
    std::fs::write(path, text).map_err(at(path))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> ComposeError + '_ {
    |source| ComposeError::Io { path: path.to_owned(), source }
}

#[cfg(test)]
mod picture_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod version_tests;
