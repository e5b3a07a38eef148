//! The descriptors for which a worker waits: its waker, and both receive queues of each of its own sockets.

use crate::worker::arena::SendArena;
use crate::worker::socket::{Inbox, readable, wait_readable};
use crate::worker::wake::Waker;
use std::time::Duration;

/// Poll entries of one worker.
#[derive(Debug)]
pub(crate) struct Descriptors {
    /// The waker, the media queue of each socket, and then the feedback queue of each socket.
    entries: Vec<libc::pollfd>,
    /// Indices of the sockets in the arena.
    sockets: Vec<u8>,
}

impl Descriptors {
    pub(crate) fn new(waker: &Waker, arena: &SendArena) -> Self {
        let queues = |inbox| arena.sockets.own().map(move |(_, socket)| socket.descriptor_of(inbox));
        let all = std::iter::once(waker.descriptor()).chain(queues(Inbox::Media)).chain(queues(Inbox::Feedback));
        Self { entries: all.map(readable).collect(), sockets: arena.sockets.own().map(|(index, _)| index).collect() }
    }

    /// Sleeps until there is input or `wait` has elapsed. Without `with_feedback`, call [`Self::poll_feedback`] before reading it.
    pub(crate) fn wait(&mut self, wait: Duration, with_feedback: bool) {
        let end = if with_feedback { self.entries.len() } else { self.start_of(Inbox::Feedback) };
        wait_readable(&mut self.entries[..end], wait);
    }

    /// Finds the feedback queues with datagrams, without sleeping.
    pub(crate) fn poll_feedback(&mut self) {
        let start = self.start_of(Inbox::Feedback);
        wait_readable(&mut self.entries[start..], Duration::ZERO);
    }

    /// Whether another thread has woken the worker.
    pub(crate) fn is_woken(&self) -> bool {
        self.entries[0].revents != 0
    }

    /// Returns the sockets that had datagrams in this queue when it was last polled.
    pub(crate) fn ready(&self, inbox: Inbox) -> impl Iterator<Item = u8> {
        let entries = self.sockets.iter().zip(&self.entries[self.start_of(inbox)..]);
        entries.filter(|(_, entry)| entry.revents != 0).map(|(socket, _)| *socket)
    }

    fn start_of(&self, inbox: Inbox) -> usize {
        match inbox {
            Inbox::Media => 1,
            Inbox::Feedback => 1 + self.sockets.len(),
        }
    }
}
