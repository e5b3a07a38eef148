//! Queues of the work that may wait while media flows: data messages to many peers, and handshakes.

use crate::codec::Channel;
use crate::id::{Path, PeerId};
use bytes::Bytes;
use std::collections::VecDeque;

/// Messages that may wait: the windows of 32 senders. Further ones are dropped and counted.
const MESSAGES_MAX: usize = 65_536;
/// Bytes of waiting messages and their receiver lists: 256 messages of the largest size. Further ones are dropped and
/// counted.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// A data message and its remaining receivers.
#[derive(Debug)]
struct Message {
    /// In reverse order.
    peers: Vec<PeerId>,
    channel: Channel,
    payload: Bytes,
}

impl Message {
    fn cost(&self) -> usize {
        self.payload.len() + self.peers.capacity() * size_of::<PeerId>()
    }
}

/// The waiting messages and handshake datagrams.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    messages: VecDeque<Message>,
    message_bytes: usize,
    pub(super) handshakes: VecDeque<(PeerId, Path, Box<[u8]>)>,
}

impl Backlog {
    /// Adds a message. Returns `false` if the queue is full.
    pub(super) fn push_message(&mut self, mut peers: Vec<PeerId>, channel: Channel, payload: Bytes) -> bool {
        peers.reverse();
        let message = Message { peers, channel, payload };
        let bytes = self.message_bytes + message.cost();
        if self.messages.len() >= MESSAGES_MAX || bytes > MESSAGE_BYTES_MAX {
            return false;
        }
        self.message_bytes = bytes;
        self.messages.push_back(message);
        true
    }

    /// Removes the next receiver and returns it with the message.
    pub(super) fn next_delivery(&mut self) -> Option<(PeerId, Channel, Bytes)> {
        loop {
            let message = self.messages.front_mut()?;
            if let Some(peer) = message.peers.pop() {
                return Some((peer, message.channel, message.payload.clone()));
            }
            self.message_bytes -= message.cost();
            self.messages.pop_front();
        }
    }

    /// Removes and returns the messages that wait for one peer.
    pub(super) fn take_messages_for(&mut self, peer: PeerId) -> Vec<(Channel, Bytes)> {
        let mut taken = Vec::new();
        for message in &mut self.messages {
            let before = message.peers.len();
            message.peers.retain(|one| *one != peer);
            let count = before - message.peers.len();
            taken.extend(std::iter::repeat_n((message.channel, message.payload.clone()), count));
        }
        taken
    }

    pub(super) fn is_empty(&self) -> bool {
        self.messages.is_empty() && self.handshakes.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(backlog: &mut Backlog, peers: &[u64], payload: &Bytes) -> bool {
        backlog.push_message(peers.iter().copied().map(PeerId).collect(), Channel::Reliable, payload.clone())
    }

    #[test]
    fn queued_messages_keep_their_order_and_are_bounded() {
        let mut backlog = Backlog::default();
        let one = Bytes::from_static(b"1");
        let other = Bytes::from_static(b"2");
        assert!(push(&mut backlog, &[1, 2, 3], &one) && push(&mut backlog, &[2, 3, 2], &other));
        assert_eq!(
            backlog.take_messages_for(PeerId(2)).iter().map(|(_, payload)| payload[0]).collect::<Vec<_>>(),
            b"122"
        );

        let rest: Vec<_> = std::iter::from_fn(|| backlog.next_delivery()).map(|it| (it.0.0, it.2[0])).collect();
        assert_eq!(rest, [(1, b'1'), (3, b'1'), (3, b'2')]);
        assert!(backlog.is_empty() && backlog.message_bytes == 0);

        let taken: usize = (0..MESSAGES_MAX + 9).map(|_| usize::from(push(&mut backlog, &[1], &one))).sum();
        assert_eq!(taken, MESSAGES_MAX);
        while backlog.next_delivery().is_some() {}

        let large = Bytes::from(vec![0; 1 << 20]);
        let taken: usize = (0..99).map(|_| usize::from(push(&mut backlog, &[1], &large))).sum();
        assert_eq!(taken, 63, "and the lists count");

        while backlog.next_delivery().is_some() {}
        assert_eq!(backlog.message_bytes, 0);
    }
}
