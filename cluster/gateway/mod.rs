//! Message transport between this node and its peers: the only remotable actor, one pure protocol state per link, and
//! the envelope around every message. Links are identified by number here; [`crate::link`] authenticates them and
//! decides which ones exist.

mod actor;
mod endpoint;
mod endpoints;
mod envelope;
mod frames;
mod message;
mod reassembly;
mod sessions;
mod state;
#[cfg(test)]
mod tests;
mod transport;
mod window;

pub(crate) use frames::LinkStream;
pub(crate) use sessions::{SessionStream, Sessions, session_name};
pub(crate) use state::CloseReason;

/// A change of a link's status. The queue of these values needs no limit, because a link produces only a few of them
/// per second.
#[derive(Debug)]
pub(crate) struct StatusChange {
    /// The link's number.
    pub(crate) link: u64,
    /// The new status.
    pub(crate) status: LinkStatus,
}

/// Status of a link.
#[derive(Debug)]
pub(crate) enum LinkStatus {
    /// The peer's gateway was found; messages can be sent.
    Open,
    /// Nothing was received for [`crate::limits::LINK_SILENCE`].
    Silent,
    /// Data was received again after a silence.
    Recovered,
    /// The link is unusable and has to be closed.
    Failed(CloseReason),
    /// The link has ended.
    Ended,
}
