//! Datagrams that wait to be sent, in one buffer that many clients use in turn.

use std::net::SocketAddr;
use std::ops::Range;

/// Datagrams to send.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The datagrams, one after the other.
    pub bytes: Vec<u8>,
    /// Destinations, and adjacent ranges of `bytes`.
    pub datagrams: Vec<(SocketAddr, Range<usize>)>,
}

impl Outbox {
    /// Adds the datagram that `write` appends to the buffer, if it returns a destination.
    pub(crate) fn write(&mut self, write: impl FnOnce(&mut Vec<u8>) -> Option<SocketAddr>) -> bool {
        let start = self.bytes.len();
        write(&mut self.bytes).map(|to| self.datagrams.push((to, start..self.bytes.len()))).is_some()
    }

    /// Adds a datagram.
    pub fn push(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.datagrams.push((to, self.bytes.len()..self.bytes.len() + datagram.len()));
        self.bytes.extend_from_slice(datagram);
    }

    /// The datagrams with their destinations.
    pub fn iter(&self) -> impl Iterator<Item = (SocketAddr, &[u8])> {
        self.datagrams.iter().map(|(to, range)| (*to, &self.bytes[range.clone()]))
    }

    /// Removes all datagrams.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.datagrams.clear();
    }
}
