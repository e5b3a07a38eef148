//! Datagrams that wait to be sent, in one buffer that many clients use in turn.

use std::net::SocketAddr;
use std::ops::Range;

/// Datagrams to send.
#[derive(Debug, Default)]
pub struct Outbox {
    pub(crate) bytes: Vec<u8>,
    /// Destinations, and adjacent ranges of `bytes`.
    pub(crate) datagrams: Vec<(SocketAddr, Range<usize>)>,
}

impl Outbox {
    /// Adds the datagram that `write` appends to the buffer, unless it returns `None`.
    pub(crate) fn write(&mut self, to: SocketAddr, write: impl FnOnce(&mut Vec<u8>) -> Option<()>) -> Option<()> {
        let start = self.bytes.len();
        let written = write(&mut self.bytes);
        match written {
            Some(()) => self.datagrams.push((to, start..self.bytes.len())),
            None => self.bytes.truncate(start),
        }
        written
    }

    pub(crate) fn push(&mut self, to: SocketAddr, datagram: &[u8]) {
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
