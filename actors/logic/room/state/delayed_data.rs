//! Data messages that wait until their receivers have the update about the sender.

use crate::continuity::reliable_message::ReliableMessage;
use crate::effect::RoomEffect;
use starling_media_types::codec::Channel;
use starling_media_types::id::PeerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// Size of the waiting messages of one room, with their lists of receivers. Beyond it, the first ones are sent early.
pub(crate) const DELAYED_BYTES_MAX: usize = 8 << 20;

/// The due time of a delivery, and its number in the order of arrival.
type Turn = (Instant, u64);

#[derive(Debug)]
struct Delivery {
    message: ReliableMessage,
    channel: Channel,
    peers: Vec<PeerId>,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct DelayedData {
    waiting: BTreeMap<Turn, Delivery>,
    /// The last waiting delivery of each sender.
    last_turns: BTreeMap<String, Turn>,
    added: u64,
    bytes: usize,
}

impl DelayedData {
    pub(crate) fn push(&mut self, due: Instant, message: ReliableMessage, channel: Channel, peers: Vec<PeerId>) {
        let bytes =
            size_of::<Delivery>() + size_of_val(&*message) + size_of_val(peers.as_slice()) + message.payload.len();
        self.added += 1;
        self.bytes += bytes;
        self.last_turns.insert(message.sender.clone(), (due, self.added));
        self.waiting.insert((due, self.added), Delivery { message, channel, peers, bytes });
    }

    /// The due time of a sender's last waiting message.
    pub(crate) fn last_due(&self, sender: &str) -> Option<Instant> {
        self.last_turns.get(sender).map(|(due, _)| *due)
    }

    /// Cancels the waiting deliveries to one peer of these messages, and of those that it is no longer owed.
    pub(crate) fn withdraw(
        &mut self,
        peer: PeerId,
        messages: &[ReliableMessage],
        is_owed: impl Fn(&ReliableMessage) -> bool,
    ) {
        let positions: BTreeSet<_> = messages.iter().filter_map(|message| message.position).collect();
        for delivery in self.waiting.values_mut() {
            if delivery
                .message
                .position
                .is_some_and(|position| positions.contains(&position) || !is_owed(&delivery.message))
            {
                delivery.peers.retain(|receiver| *receiver != peer);
            }
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.waiting.keys().next().map(|(due, _)| *due)
    }

    /// The first delivery, if it is due or too much is waiting.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<RoomEffect> {
        (self.poll_timeout()? <= now || self.bytes > DELAYED_BYTES_MAX).then(|| self.pop()).flatten()
    }

    pub(crate) fn pop(&mut self) -> Option<RoomEffect> {
        let (turn, Delivery { message, channel, peers, bytes }) = self.waiting.pop_first()?;
        self.bytes -= bytes;
        if self.last_turns.get(&message.sender) == Some(&turn) {
            self.last_turns.remove(&message.sender);
        }
        Some(RoomEffect::SendData { peers, channel, payload: message.payload.bytes() })
    }
}
