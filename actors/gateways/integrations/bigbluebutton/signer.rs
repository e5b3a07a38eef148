//! Links to recordings that expire. The node signs them with its API keys.

use starling_runtime::calls::Unavailable;
use std::fmt::Debug;

/// The thing that a signed link opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The player of a protected recording, once.
    Ticket,
    /// The previews, but not the video.
    Previews,
    /// The captions, but not the video.
    TextTracks,
}

/// Signs links that expire.
pub trait Signer: Debug + Send + Sync {
    /// One segment of a path, for the file with this id.
    ///
    /// # Errors
    /// [`Unavailable`] if the node has no API key.
    fn link(&self, egress_id: &str, purpose: Purpose) -> Result<String, Unavailable>;
}
