//! Joins the parts of a composition without decoding them, and writes the files that accompany the video.

use super::composition::{Composition, OUTPUTS_FOLDER};
use super::error::{ComposeError, at};
use super::part_encoder::{PartEncoder, PartFile};
use super::parts::{Content, Part};
use super::webvtt::{self, speaker_subtitles};
use super::{chapters, ffmpeg_process, ffmpeg_task, sound};
use crate::layout::{Canvas, Layout};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Most pictures in a preview.
const PREVIEWS_MAX: i64 = 100;
/// Shortest time between two preview pictures in seconds, the same as between key frames.
const PREVIEW_S_MIN: i64 = 2;

/// Joins the parts, writes the files beside the video, and deletes the parts. Returns the path of the video.
pub(super) fn join(
    encoder: &PartEncoder<'_>,
    parts: &[Part],
    files: &BTreeMap<String, PartFile>,
) -> Result<PathBuf, ComposeError> {
    let PartEncoder { folder, manifest, parts_folder, .. } = encoder;
    let Composition { layout, canvas, file_type, .. } = encoder.composition;
    let list = write_scene_list(encoder, parts, files)?;
    let sound = join_sound(encoder, parts, files)?;

    let chapters = chapters::metadata(&chapters::chapters(manifest), manifest.duration_us);
    let chapters = (encoder.relative_path("chapters"), chapters);
    let task = ffmpeg_task::join(list.as_deref(), sound.as_deref(), chapters, file_type, manifest.duration_us);
    let name = format!("{layout}.{}", file_type.ending());
    encoder.run(&task, &name)?;

    if list.is_some() {
        let joined = encoder.relative_path(&name);
        write_poster_and_preview(folder, parts_folder, &joined, layout, canvas, manifest.duration_us)?;
    }
    write(&folder.join(format!("{OUTPUTS_FOLDER}/speakers.vtt")), &speaker_subtitles(manifest))?;

    // Logs of failed attempts, and of processes that were killed.
    for file in std::fs::read_dir(folder.join(OUTPUTS_FOLDER)).into_iter().flatten().flatten() {
        if file.path().extension().is_some_and(|extension| extension == "log") {
            let _ = std::fs::remove_file(file.path());
        }
    }

    // Move the video last: if it exists, all other files are complete.
    let path = folder.join(OUTPUTS_FOLDER).join(&name);
    std::fs::rename(encoder.path(&name), &path).map_err(at(&path))?;
    let parts_folder = folder.join(parts_folder);
    std::fs::remove_dir_all(&parts_folder).map_err(at(&parts_folder))?;
    Ok(path)
}

/// Writes the scenes into a list for ffmpeg's concat demuxer, and returns its path; `None` without scenes.
fn write_scene_list(
    encoder: &PartEncoder<'_>,
    parts: &[Part],
    files: &BTreeMap<String, PartFile>,
) -> Result<Option<String>, ComposeError> {
    let mut list = String::new();
    for part in parts.iter().filter(|part| matches!(part.content, Content::Scene(_))) {
        // ffmpeg resolves paths relative to the list. The file of a scene with few frames may not have its exact length.
        let length = ffmpeg_task::seconds(part.span.to_us - part.span.from_us);
        let _ = writeln!(list, "file {}\nduration {length}", files[&part.name].name);
    }

    write(&encoder.path("list"), &list)?;
    Ok((!list.is_empty()).then(|| encoder.relative_path("list")))
}

/// Writes the pieces of the sound into one file, and returns its path; `None` without sound.
fn join_sound(
    encoder: &PartEncoder<'_>,
    parts: &[Part],
    files: &BTreeMap<String, PartFile>,
) -> Result<Option<String>, ComposeError> {
    const NAME: &str = "sound.aac";

    let path = encoder.path(NAME);
    let mut joined = File::create(&path).map_err(at(&path))?;
    let mut has_sound = false;
    for part in parts {
        let Content::Sound(piece, _) = &part.content else { continue };
        let name = &files[&part.name].name;
        let Some(frames) = &piece.frames else { return Ok(Some(encoder.relative_path(name))) };

        let piece_path = encoder.path(name);
        let stream = std::fs::read(&piece_path).map_err(at(&piece_path))?;
        let Some(frames) = sound::adts_frames(&stream, frames) else {
            // The next attempt encodes it again.
            let _ = std::fs::remove_file(&piece_path);
            return Err(at(&piece_path)(io::ErrorKind::UnexpectedEof.into()));
        };
        joined.write_all(frames).map_err(at(&path))?;
        has_sound = true;
    }

    Ok(has_sound.then(|| encoder.relative_path(NAME)))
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

fn write(path: &Path, text: &str) -> Result<(), ComposeError> {
    std::fs::write(path, text).map_err(at(path))
}
