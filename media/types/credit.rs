//! Flow control of reliable data messages, from their sender to the slowest receiver.
//!
//! A message uses a part of its sender's window until the last receiver's SCTP association has taken it. The rest of the window is
//! the receive window that the sender's client sees, so that a full queue anywhere on the way slows the client.

use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Bytes of one sender's messages that may wait in the node.
const WINDOW: usize = 512 << 10;
/// Bytes that a message costs besides its payload, which limits a window to 2,048 messages.
const MESSAGE_OVERHEAD: usize = 256;

/// The window of one sender.
#[derive(Debug, Default)]
pub struct SenderWindow {
    used: Arc<AtomicUsize>,
}

impl SenderWindow {
    /// Takes the credit for a message of `bytes`.
    pub fn take(&self, bytes: usize) -> Credit {
        let cost = bytes + MESSAGE_OVERHEAD;
        self.used.fetch_add(cost, Ordering::Relaxed);
        Credit { _share: Arc::new(Share { used: Arc::clone(&self.used), cost }) }
    }

    /// Whether every credit has been dropped.
    pub fn is_unused(&self) -> bool {
        self.used.load(Ordering::Relaxed) == 0
    }

    /// Free bytes. `None` if the client has sent twice its window: probes of a closed window add up, and a client may ignore it.
    pub fn free(&self) -> Option<usize> {
        let used = self.used.load(Ordering::Relaxed);
        (used < 2 * WINDOW).then(|| WINDOW.saturating_sub(used))
    }
}

/// The part of a sender's window that one message uses. It is free again once all clones are dropped.
#[derive(Clone, Debug)]
pub struct Credit {
    _share: Arc<Share>,
}

impl Credit {
    /// Returns the same bytes, which hold this credit until their last clone is dropped.
    #[must_use]
    pub fn attach(&self, payload: Bytes) -> Bytes {
        Bytes::from_owner(Attached { payload, _credit: self.clone() })
    }
}

#[derive(Debug)]
struct Share {
    used: Arc<AtomicUsize>,
    cost: usize,
}

impl Drop for Share {
    fn drop(&mut self) {
        self.used.fetch_sub(self.cost, Ordering::Relaxed);
    }
}

struct Attached {
    payload: Bytes,
    _credit: Credit,
}

impl AsRef<[u8]> for Attached {
    fn as_ref(&self) -> &[u8] {
        &self.payload
    }
}
