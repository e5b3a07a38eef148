//! Failures of a composition.

use super::ffmpeg_process::FfmpegError;
use std::io;
use std::path::{Path, PathBuf};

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
    /// [`super::Resources::with_core`] has refused a core.
    #[error("the composition was cancelled")]
    Cancelled,
}

pub(super) fn make_folder(path: &Path) -> Result<(), ComposeError> {
    std::fs::create_dir_all(path).map_err(at(path))
}

pub(super) fn at(path: &Path) -> impl FnOnce(io::Error) -> ComposeError + '_ {
    |source| ComposeError::Io { path: path.to_owned(), source }
}
