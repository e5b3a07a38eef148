//! Copies the file of a track into another container, without decoding it.

use super::composition::OUTPUTS_FOLDER;
use super::error::{ComposeError, at, make_folder};
use super::{ffmpeg_process, ffmpeg_task};
use crate::manifest::Track;
use std::path::{Path, PathBuf};

/// A file format besides WebM and Matroska, in which tracks are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Container {
    /// MP4, for H.264.
    Mp4,
    /// Ogg, for Opus.
    Ogg,
}

/// Copies a track after [`crate::remux::remux`] and returns the path of the new file.
///
/// # Errors
/// When a file cannot be written, or ffmpeg is missing or fails.
pub fn copy_track(folder: &Path, track: &Track, container: Container) -> Result<PathBuf, ComposeError> {
    let format = match container {
        Container::Mp4 => "mp4",
        Container::Ogg => "ogg",
    };
    let parts = format!("{OUTPUTS_FOLDER}/parts-track");
    make_folder(&folder.join(&parts))?;

    let output = format!("{OUTPUTS_FOLDER}/track.{format}");
    ffmpeg_process::run(folder, &parts, &ffmpeg_task::copy_track(track, format), &output)?;
    let parts = folder.join(parts);
    std::fs::remove_dir_all(&parts).map_err(at(&parts))?;
    Ok(folder.join(output))
}
