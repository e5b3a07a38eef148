//! Progress of a client's return to a session that was restored from its record.

use starling_protocol::livekit as lk;
use std::time::Instant;

/// Progress of a client's return to a session that was restored from its record.
#[derive(Debug, Default)]
pub(crate) struct ClientReturn {
    /// The session had no record. Other participants are notified of it once the client's tracks are known.
    pub is_rebuilt: bool,
    pub publisher_open: bool,
    pub subscriber_open: bool,
    /// SyncState has arrived, or is not awaited any more.
    pub is_synced: bool,
    /// SyncState did not arrive in time.
    pub is_late: bool,
    /// Until when SyncState is awaited.
    pub sync_by: Option<Instant>,
    /// The newest offer that arrived before SyncState, and until when a newer one is awaited.
    pub offer: Option<lk::SessionDescription>,
    pub offer_by: Option<Instant>,
    /// The client has not made its first offer since SyncState.
    first_offer: bool,
    /// When the new peers were opened; `None` once they are connected.
    pub reopened_at: Option<Instant>,
}

impl ClientReturn {
    /// No peer is open yet. `subscriber_open`: the session has no subscriber connection to open.
    pub(crate) fn new(is_rebuilt: bool, subscriber_open: bool) -> Self {
        Self { is_rebuilt, subscriber_open, first_offer: true, ..Self::default() }
    }

    /// Whether this offer has to contain all announced tracks.
    pub(crate) fn take_first_offer(&mut self) -> bool {
        self.is_synced && std::mem::take(&mut self.first_offer)
    }

    /// Whether the client's return is complete.
    pub(crate) fn is_settled(&self) -> bool {
        let is_open = self.publisher_open && self.subscriber_open;
        is_open && self.is_synced && self.offer.is_none() && self.reopened_at.is_none()
    }

    pub(crate) fn is_subscriber_closed(&self) -> bool {
        !self.subscriber_open
    }
}
