//! Errors in egress requests, and the limits that they name.

use crate::recording::streams::StreamError;
use starling_actor_types::bucket::BucketError;
use starling_recording::compose::LayoutError;

/// Files of one recording.
pub(super) const FILES_MAX: usize = 4;
/// Longest template of a file's name: the limit for names in S3.
pub(super) const FILEPATH_BYTES_MAX: usize = 1_024;
/// Webhooks that one request may name: each of them costs the node a request for every event.
pub const WEBHOOKS_MAX: usize = 10;

/// Errors in a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// An option of LiveKit that Starling does not have.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// The template of the file's name is too long.
    #[error("filepath has {0} bytes, at most {FILEPATH_BYTES_MAX} are allowed")]
    FilepathTooLong(usize),
    /// The request has too many files.
    #[error("{0} file outputs are named, at most {FILES_MAX} are allowed")]
    TooManyFiles(usize),
    /// The request has too many webhooks.
    #[error("webhooks: {0} are named, at most {WEBHOOKS_MAX} are allowed")]
    TooManyWebhooks(usize),
    /// Options do not fit together.
    #[error("{0}")]
    Conflict(&'static str),
    /// A bucket is described wrongly.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The destinations of a stream are wrong.
    #[error(transparent)]
    Stream(#[from] StreamError),
    /// A required field is empty.
    #[error("{0} is missing")]
    Missing(&'static str),
    /// The layout of a recording without one was to be changed.
    #[error("only recordings of whole rooms with video have a layout")]
    NoLayout,
    /// Unknown layout, or an invalid size.
    #[error(transparent)]
    Layout(#[from] LayoutError),
}
