//! Errors of media relocation and startup.

use starling_media::worker::SendCommandError;

/// A room's media could not be moved to another worker.
#[derive(Debug, thiserror::Error)]
pub enum RelocateError {
    /// The room does not exist.
    #[error("requested room does not exist")]
    NoRoom,
    /// The media worker does not exist.
    #[error("media worker {worker} does not exist")]
    NoWorker {
        /// Index of the worker.
        worker: usize,
    },
    /// The media plane refused the command.
    #[error(transparent)]
    Media(#[from] SendCommandError),
}

/// The rooms of a node could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// An actor did not start.
    #[error("supervisor cannot start")]
    Spawn(#[from] ractor::SpawnErr),
    /// The media plane has no worker.
    #[error("media plane has no worker")]
    NoWorkers,
    /// The object storage cannot be used.
    #[error(transparent)]
    Storage(#[from] starling_storage::StorageError),
}
