//! Datagrams that wait for space in the kernel's send buffer. One frame for 250 viewers is several times as large as the buffer
//! that an unprivileged process gets by default, although the link carries it in milliseconds.

use crate::worker::socket::Message;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// Longest wait of video. Packets leave in order, so this is also the delay that video adds to sound on a full link.
const VIDEO_WAIT_MAX: Duration = Duration::from_millis(100);
/// Longest wait of sound, RTCP and ICE checks.
const WAIT_MAX: Duration = Duration::from_millis(300);
/// Largest datagram that is treated as sound: speech with redundancy, and its headers.
const SOUND_BYTES_MAX: usize = 450;
/// Waiting bytes from which video is dropped, and from which everything is.
const VIDEO_BYTES_MAX: usize = 16 << 20;
const BYTES_MAX: usize = 20 << 20;

#[derive(Debug)]
struct Waiting {
    message: Message,
    bytes: Box<[u8]>,
    expires: Instant,
}

/// The waiting messages of one worker.
#[derive(Debug, Default)]
pub(crate) struct SendBacklog {
    /// By socket; no queue is empty.
    queues: BTreeMap<u8, VecDeque<Waiting>>,
    bytes: usize,
    dropped: u64,
}

impl SendBacklog {
    pub(crate) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// Whether messages wait for this socket. Later ones must not overtake them.
    pub(crate) fn holds(&self, socket: u8) -> bool {
        self.queues.contains_key(&socket)
    }

    /// Number of datagrams that expired or did not fit.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Copies a message whose bytes are in `arena`.
    pub(crate) fn push(&mut self, socket: u8, message: Message, arena: &[u8], now: Instant) {
        let is_video = message.segment > SOUND_BYTES_MAX;
        let (bytes_max, wait) = if is_video { (VIDEO_BYTES_MAX, VIDEO_WAIT_MAX) } else { (BYTES_MAX, WAIT_MAX) };
        if self.bytes + message.length > bytes_max {
            self.dropped += message.count as u64;
            return;
        }

        self.bytes += message.length;
        let bytes = arena[message.offset..message.offset + message.length].into();
        let waiting = Waiting { message: Message { offset: 0, ..message }, bytes, expires: now + wait };
        self.queues.entry(socket).or_default().push_back(waiting);
    }

    /// Passes each socket's messages to `send`, until that returns false because the socket is full.
    pub(crate) fn drain(&mut self, now: Instant, mut send: impl FnMut(u8, Message, &mut [u8]) -> bool) {
        self.queues.retain(|socket, queue| {
            while let Some(waiting) = queue.front_mut() {
                if waiting.expires <= now {
                    self.dropped += waiting.message.count as u64;
                } else if !send(*socket, waiting.message, &mut waiting.bytes) {
                    return true;
                }
                self.bytes -= waiting.message.length;
                queue.pop_front();
            }

            false
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::downtrack::testing::start;
    use crate::worker::socket::RawAddress;

    fn push(backlog: &mut SendBacklog, socket: u8, length: usize, now: Instant) {
        let to = RawAddress::new(([192, 0, 2, 1], 9).into());
        backlog.push(socket, Message { to, offset: 7, length, segment: length, count: 1 }, &[0; 2_048], now);
    }

    /// Lengths of the messages that leave through one socket while the others are full.
    fn sent(backlog: &mut SendBacklog, open: u8, now: Instant) -> Vec<usize> {
        let mut lengths = Vec::new();
        backlog.drain(now, |socket, _, bytes| {
            lengths.extend((socket == open).then_some(bytes.len()));
            socket == open
        });
        lengths
    }

    #[test]
    fn messages_leave_in_order_and_a_full_socket_delays_no_other() {
        let mut backlog = SendBacklog::default();
        let now = start();
        for (socket, length) in [(0, 1_200), (1, 900), (0, 100)] {
            push(&mut backlog, socket, length, now);
        }
        assert_eq!(sent(&mut backlog, 1, now), [900]);
        assert_eq!(sent(&mut backlog, 0, now), [1_200, 100]);
        assert_eq!((backlog.is_empty(), backlog.bytes, backlog.dropped()), (true, 0, 0));
    }

    #[test]
    fn link_that_stays_full_costs_video_and_no_sound() {
        let mut backlog = SendBacklog::default();
        let now = start();
        (0..20_000).for_each(|_| push(&mut backlog, 0, 1_200, now));
        assert!(backlog.bytes <= VIDEO_BYTES_MAX);
        push(&mut backlog, 0, 300, now);
        assert_eq!(sent(&mut backlog, 0, now + VIDEO_WAIT_MAX), [300]);
        assert_eq!(backlog.dropped(), 20_000);
    }
}
