//! The receive state of an SCTP association, and its messages before a restart.
//!
//! A new host that cannot continue the client's association restarts it. Until the client has processed the restart, it
//! sends with the previous tag and TSNs, and it drops its unacknowledged messages then. This module receives these
//! messages, so that none is lost or delivered twice.

use super::limits;
use super::sctp::packet::{
    BEGINS, DATA, DATA_HEADER, ENDS, FORWARD_TSN, UNORDERED, WHOLE, chunks, skipped_streams, verification_tag, word,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Chunks stored out of order, and missing TSNs that are still accepted late.
const OUT_OF_ORDER_MAX: usize = 1_024;

/// Receive state of an association: the server's verification tag, and the TSN up to which all of the client's chunks
/// were delivered. [`Self::track`] updates it before an export, [`Self::receive`] after the import.
///
/// Later chunks are delivered in order. A client that changes its path sends on two paths at once, and datagrams on the
/// old one take longer.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct PreviousAssociation {
    pub(super) tag: u32,
    /// The client's tag, with which its messages are acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) client_tag: Option<u32>,
    #[serde(rename = "highest")]
    pub(super) highest_tsn: u32,
    /// Time since the client's last DATA chunk; `None` if a restart need not wait for missing messages.
    #[serde(default, rename = "heard")]
    pub(super) last_data_age: Option<Duration>,
    /// Chunks after a gap, by their distance from `highest_tsn`.
    #[serde(default, rename = "waiting")]
    pub(super) out_of_order: BTreeMap<u32, Chunk>,
    /// Beginning of a message whose remaining chunks are missing.
    #[serde(default, rename = "begun")]
    pub(super) partial: Option<Message>,
    #[serde(default)]
    pub(super) is_partial_unordered: bool,
    /// Next stream sequence number of each ordered stream: up to `highest_tsn`, and in an export after all delivered messages.
    #[serde(default)]
    pub(super) next_sequence: BTreeMap<u16, u16>,
    /// The state is that of a checkpoint: the former host has acknowledged an unknown number of chunks after `highest_tsn`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_outdated: bool,
    /// Missing TSNs that later chunks no longer wait for; they are still accepted.
    #[serde(skip)]
    late_tsns: BTreeSet<u32>,
    /// The client has processed the restart: chunks that still arrive were in flight, and are delivered at once.
    #[serde(skip)]
    is_restarted: bool,
}

/// One DATA chunk.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Chunk {
    pub(super) flags: u8,
    /// Stream sequence number.
    pub(super) sequence: u16,
    /// The previous association has delivered the message already.
    #[serde(rename = "is_told")]
    pub(super) is_delivered: bool,
    pub(super) message: Message,
}

/// A message of the client.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Message {
    pub(super) stream: u16,
    pub(super) protocol: u32,
    pub(super) payload: Vec<u8>,
}

impl PreviousAssociation {
    pub(super) fn new(tag: u32, highest_tsn: u32) -> Self {
        Self { tag, highest_tsn, ..Self::default() }
    }

    /// The state of an association that began after the checkpoint, from a packet with DATA on it.
    pub(super) fn discovered(packet: &[u8]) -> Option<Self> {
        let (_, _, data) = chunks(packet).find(|(kind, ..)| *kind == DATA)?;
        let highest_tsn = word(data, 4)?.wrapping_sub(limits::MAX_TSN_AHEAD);

        Some(Self { is_outdated: true, ..Self::new(verification_tag(packet)?, highest_tsn) })
    }

    /// Whether a packet belongs to the previous association.
    pub(super) fn owns(&self, packet: &[u8]) -> bool {
        verification_tag(packet) == Some(self.tag)
    }

    /// Follows a live association, which delivers its messages itself: keeps only the chunks that it cannot deliver
    /// yet.
    pub(super) fn track(&mut self, packet: &[u8]) {
        let mut delivered = Vec::new();
        for (kind, flags, chunk) in chunks(packet) {
            let is_next = word(chunk, 4) == Some(self.highest_tsn.wrapping_add(1));
            let is_alone = self.partial.is_none() && self.out_of_order.is_empty() && flags & WHOLE == WHOLE;
            if kind == DATA && is_next && is_alone {
                self.highest_tsn = self.highest_tsn.wrapping_add(1);
                self.record_delivered(flags, word(chunk, 8).unwrap_or_default());
            } else {
                self.receive_chunk(kind, flags, chunk, &mut delivered);
            }

            if self.out_of_order.len() >= OUT_OF_ORDER_MAX {
                self.deliver(OUT_OF_ORDER_MAX, &mut delivered);
            }
            delivered.clear();
        }
    }

    /// State for an export. Complete messages that rtc-sctp has delivered out of TSN order are marked as delivered.
    pub(super) fn export(&self) -> Self {
        let mut exported = self.clone();
        let mut next = std::mem::take(&mut exported.next_sequence);
        let mut parts = Vec::new();
        let mut before = 0;
        for (ahead, chunk) in &self.out_of_order {
            if chunk.flags & BEGINS != 0 || *ahead != before + 1 {
                parts.clear();
            }

            before = *ahead;
            parts.push(*ahead);
            let begins = self.out_of_order.get(&parts[0]).is_some_and(|first| first.flags & BEGINS != 0);
            if !begins || chunk.flags & ENDS == 0 {
                continue;
            }

            let next = next.entry(chunk.message.stream).or_default();
            let is_ordered = chunk.flags & UNORDERED == 0;
            if is_ordered && chunk.sequence != *next {
                continue;
            }

            *next = next.wrapping_add(u16::from(is_ordered));
            for ahead in parts.drain(..) {
                if let Some(delivered) = exported.out_of_order.get_mut(&ahead) {
                    delivered.is_delivered = true;
                    delivered.message.payload.clear();
                }
            }
        }

        exported.next_sequence = next;
        exported
    }

    /// Time that the client may need to retransmit lost messages. A restart must wait for that, since it makes the
    /// client drop them.
    pub(super) fn restart_delay(&self) -> Duration {
        match self.last_data_age {
            None => Duration::ZERO,
            Some(_) if !self.is_complete() => limits::GAP_WAIT,
            Some(_) if self.is_outdated => limits::BACKED_OFF_WAIT,
            Some(ago) => limits::RETRANSMISSION_WAIT.saturating_sub(ago),
        }
    }

    /// Whether no chunk is known to be missing.
    pub(super) fn is_complete(&self) -> bool {
        self.out_of_order.is_empty() && self.partial.is_none()
    }

    /// Drops chunks after a gap, and the beginning of an incomplete message. A checkpoint omits them: by the time it is
    /// used, the association itself has delivered them. The client may have sent others to the lost host just before.
    pub(super) fn drop_out_of_order(&mut self) {
        self.is_outdated = true;
        self.last_data_age = Some(Duration::ZERO);
        self.out_of_order.clear();
        self.partial = None;
    }

    /// Returns the messages that a packet completes.
    pub(super) fn receive(&mut self, packet: &[u8]) -> Vec<Message> {
        let mut messages = Vec::new();
        for (kind, flags, chunk) in chunks(packet) {
            self.receive_chunk(kind, flags, chunk, &mut messages);
        }
        if self.is_restarted {
            messages.extend(self.finish());
        }
        messages
    }

    fn receive_chunk(&mut self, kind: u8, flags: u8, chunk: &[u8], messages: &mut Vec<Message>) {
        if kind == DATA
            && let Some((tsn, chunk)) = Chunk::read(chunk, flags)
        {
            self.receive_data(tsn, chunk, messages);
        } else if kind == FORWARD_TSN
            && let Some(tsn) = word(chunk, 4)
        {
            self.skip_to(tsn, messages);
            for (stream, sequence) in skipped_streams(chunk) {
                self.record_sequence(stream, sequence);
            }
        }
    }

    fn receive_data(&mut self, tsn: u32, chunk: Chunk, messages: &mut Vec<Message>) {
        if self.late_tsns.remove(&tsn) {
            // Deliver a late chunk if it is a whole message. The other parts of a fragmented one are gone.
            messages.extend((chunk.flags & WHOLE == WHOLE).then_some(chunk.message));
            return;
        }

        if self.is_outdated {
            self.catch_up(tsn);
        }

        let ahead = tsn.wrapping_sub(self.highest_tsn);
        // The next expected chunk is always accepted, since it releases those that wait.
        let has_room = ahead == 1 || self.out_of_order.len() < OUT_OF_ORDER_MAX;
        if ahead == 0 || ahead > self.reach(limits::MAX_TSN_AHEAD) || !has_room {
            return;
        }
        self.out_of_order.entry(ahead).or_insert(chunk);
        self.deliver(self.contiguous(), messages);
    }

    /// Ends the uncertainty of a checkpoint if this chunk is a retransmission, or follows the checkpoint directly. A client
    /// retransmits its earliest unacknowledged chunk first (RFC 9260 §6.3.3), so the former host has all earlier ones.
    fn catch_up(&mut self, tsn: u32) {
        let ahead = tsn.wrapping_sub(self.highest_tsn);
        let earliest = self.out_of_order.first_key_value().map_or(1, |(earliest, _)| *earliest);
        if (1..=earliest).contains(&ahead) {
            self.is_outdated = false;
            self.advance(ahead - 1);
        }
    }

    /// The largest accepted distance from `highest_tsn`. A checkpoint may be any number of chunks behind.
    fn reach(&self, usual: u32) -> u32 {
        if self.is_outdated { i32::MAX.cast_unsigned() } else { usual }
    }

    /// Number of stored chunks that follow `highest_tsn` without a gap.
    fn contiguous(&self) -> usize {
        (1..).zip(self.out_of_order.keys()).take_while(|(next, ahead)| next == *ahead).count()
    }

    /// Handles a FORWARD-TSN: delivers the stored chunks up to `tsn`, and expects no others.
    fn skip_to(&mut self, tsn: u32, messages: &mut Vec<Message>) {
        let ahead = tsn.wrapping_sub(self.highest_tsn);
        if ahead == 0 || ahead > self.reach(limits::MAX_FORWARD_TSN) {
            return;
        }
        self.is_outdated = false;

        self.deliver(self.out_of_order.range(..=ahead).count(), messages);
        let rest = tsn.wrapping_sub(self.highest_tsn);
        if rest > 0 {
            self.partial = None;
            self.advance(rest);
        }

        self.deliver(self.contiguous(), messages);
    }

    /// Ends the previous association after the restart: delivers all stored chunks, and waits for no missing ones.
    pub(super) fn finish(&mut self) -> Vec<Message> {
        self.is_restarted = true;
        let mut messages = Vec::new();
        let last = self.out_of_order.last_key_value().map_or(0, |(ahead, _)| *ahead);
        let missing = (1..last).filter(|ahead| !self.out_of_order.contains_key(ahead));
        let room = OUT_OF_ORDER_MAX.saturating_sub(self.late_tsns.len());
        self.late_tsns.extend(missing.take(room).map(|ahead| self.highest_tsn.wrapping_add(ahead)));
        self.deliver(self.out_of_order.len(), &mut messages);
        messages
    }

    /// Delivers the first `count` stored chunks.
    fn deliver(&mut self, count: usize, messages: &mut Vec<Message>) {
        let mut passed = 0;
        let mut before = 0;
        for _ in 0..count {
            let Some((ahead, chunk)) = self.out_of_order.pop_first() else { break };
            if ahead != before + 1 {
                self.partial = None;
            }
            passed = ahead;
            before = ahead;
            messages.extend(self.reassemble(chunk));
        }

        self.advance(passed);
    }

    /// Raises `highest_tsn`.
    fn advance(&mut self, ahead: u32) {
        if ahead > 0 {
            self.highest_tsn = self.highest_tsn.wrapping_add(ahead);
            let rest = std::mem::take(&mut self.out_of_order);
            self.out_of_order = rest.into_iter().map(|(place, chunk)| (place - ahead, chunk)).collect();
        }
    }

    /// Adds a chunk to its message, and returns the message if it is complete. Chunks of a message have consecutive
    /// TSNs (RFC 9260 §6.9).
    fn reassemble(&mut self, chunk: Chunk) -> Option<Message> {
        let Chunk { flags, sequence, is_delivered, message } = chunk;
        if flags & ENDS != 0 {
            self.record_delivered(flags, (u32::from(message.stream) << 16) | u32::from(sequence));
        }

        if is_delivered {
            self.partial = None;
            return None;
        }

        let whole = match self.partial.take() {
            _ if flags & BEGINS != 0 => message,
            Some(mut begun) if begun.payload.len() + message.payload.len() <= limits::MAX_MESSAGE => {
                begun.payload.extend(message.payload);
                begun
            }
            _ => return None,
        };

        if flags & ENDS == 0 {
            self.partial = Some(whole);
            self.is_partial_unordered = flags & UNORDERED != 0;
            return None;
        }
        Some(whole)
    }

    /// Records the sequence number of a complete message on an ordered stream. `place` is the chunk's stream id and
    /// sequence number.
    fn record_delivered(&mut self, flags: u8, place: u32) {
        if flags & UNORDERED == 0 {
            self.record_sequence((place >> 16) as u16, place as u16);
        }
    }

    /// Advances a stream past a sequence number. Older numbers have no effect.
    fn record_sequence(&mut self, stream: u16, sequence: u16) {
        if self.next_sequence.len() < limits::MAX_STREAMS || self.next_sequence.contains_key(&stream) {
            let next = self.next_sequence.entry(stream).or_default();
            if sequence.wrapping_sub(*next).cast_signed() >= 0 {
                *next = sequence.wrapping_add(1);
            }
        }
    }

    /// The client has closed a stream, and numbers it from 0 if it opens it again.
    pub(super) fn reset_stream(&mut self, stream: u16) {
        self.next_sequence.remove(&stream);
    }
}

impl Chunk {
    fn read(chunk: &[u8], flags: u8) -> Option<(u32, Self)> {
        let payload = chunk.get(DATA_HEADER..).filter(|payload| !payload.is_empty())?.to_vec();
        let place = word(chunk, 8)?;
        let protocol = word(chunk, 12)?;
        let message = Message { stream: (place >> 16) as u16, protocol, payload };
        Some((word(chunk, 4)?, Self { flags, sequence: place as u16, is_delivered: false, message }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::sctp::packet::COMMON_HEADER;
    use proptest::prelude::*;

    fn packet(tag: u32, chunks: &[(u32, u8, &[u8])]) -> Vec<u8> {
        let mut bytes = vec![0; COMMON_HEADER];
        bytes[4..8].copy_from_slice(&tag.to_be_bytes());
        for (tsn, flags, payload) in chunks {
            bytes.extend_from_slice(&[DATA, *flags]);
            bytes.extend_from_slice(&((payload.len() + DATA_HEADER) as u16).to_be_bytes());
            bytes.extend_from_slice(&tsn.to_be_bytes());
            bytes.extend_from_slice(&[0, 2, 0, 0, 0, 0, 0, 53]);
            bytes.extend_from_slice(payload);
            bytes.resize(bytes.len().next_multiple_of(4), 0);
        }

        bytes
    }

    fn payloads(messages: Vec<Message>) -> Vec<Vec<u8>> {
        messages.into_iter().map(|message| message.payload).collect()
    }

    #[test]
    fn messages_are_delivered_once() {
        let mut before = PreviousAssociation::new(7, u32::MAX);
        let bytes = packet(7, &[(u32::MAX, WHOLE, b"old"), (0, WHOLE, b"new"), (1, WHOLE, b"more")]);
        assert!(before.owns(&bytes) && !before.owns(&packet(8, &[])));
        assert_eq!(payloads(before.receive(&bytes)), [&b"new"[..], b"more"]);
        assert!(before.receive(&bytes).is_empty());
        let far = packet(7, &[(limits::MAX_TSN_AHEAD + 3, WHOLE, b"far")]);
        assert!(before.receive(&far).is_empty());
    }

    #[test]
    fn missing_message_delays_later_ones_and_is_accepted_late() {
        let mut before = PreviousAssociation::new(7, 9);
        assert!(before.receive(&packet(7, &[(11, WHOLE, b"b"), (13, WHOLE, b"d")])).is_empty());
        assert_eq!(payloads(before.receive(&packet(7, &[(10, WHOLE, b"a")]))), [b"a", b"b"]);
        assert_eq!(payloads(before.finish()), [b"d"]);
        let bytes = packet(7, &[(12, WHOLE, b"c"), (13, WHOLE, b"d"), (14, WHOLE, b"e")]);
        assert_eq!(payloads(before.receive(&bytes)), [b"c", b"e"]);
        assert!(before.receive(&bytes).is_empty());
    }

    #[test]
    fn messages_after_the_restart_are_delivered_at_once() {
        let mut before = PreviousAssociation::new(7, 9);
        assert!(before.finish().is_empty());
        assert_eq!(payloads(before.receive(&packet(7, &[(11, WHOLE, b"b")]))), [b"b"]);
        assert_eq!(payloads(before.receive(&packet(7, &[(10, WHOLE, b"a")]))), [b"a"]);
    }

    #[test]
    fn next_expected_message_is_accepted_when_the_buffer_is_full() {
        let mut before = PreviousAssociation::new(7, 0);
        for tsn in 2..3_000 {
            assert!(before.receive(&packet(7, &[(tsn, WHOLE, b"later")])).is_empty());
        }
        assert_eq!(before.receive(&packet(7, &[(1, WHOLE, b"first")])).len(), OUT_OF_ORDER_MAX + 1);
    }

    #[test]
    fn fragments_are_joined_and_incomplete_messages_dropped() {
        let mut before = PreviousAssociation::new(7, 0);
        assert!(before.receive(&packet(7, &[(1, BEGINS, b"one "), (3, ENDS, b"three")])).is_empty());
        assert_eq!(payloads(before.receive(&packet(7, &[(2, 0, b"two ")]))), [b"one two three"]);
        assert!(before.receive(&packet(7, &[(4, 0, b"whose"), (5, BEGINS, b"begun"), (7, ENDS, b"end")])).is_empty());
        assert!(before.finish().is_empty());
        assert_eq!(payloads(before.receive(&packet(7, &[(8, WHOLE, b"next")]))), [b"next"]);
    }

    #[test]
    fn export_contains_undelivered_messages() {
        let mut live = PreviousAssociation::new(7, 0);
        live.track(&packet(7, &[(1, WHOLE, b"delivered"), (2, BEGINS, b"one ")]));
        let mut moved = live.export();
        assert_eq!(payloads(moved.receive(&packet(7, &[(2, BEGINS, b"one "), (3, ENDS, b"two")]))), [b"one two"]);
        live.track(&packet(7, &[(3, ENDS, b"two"), (5, WHOLE | UNORDERED, b"told as it came"), (6, WHOLE, b"waits")]));
        let mut moved = live.export();
        assert_eq!(payloads(moved.receive(&packet(7, &[(4, WHOLE, b"lost once")]))), [&b"lost once"[..], b"waits"]);
        live.drop_out_of_order();
        assert_eq!(payloads(live.receive(&packet(7, &[(4, WHOLE, b"lost once")]))), [b"lost once"]);
    }

    #[test]
    fn messages_abandoned_by_the_client_are_not_awaited() {
        let mut before = PreviousAssociation::new(7, 0);
        assert!(before.receive(&packet(7, &[(2, WHOLE, b"b"), (5, WHOLE, b"e"), (7, WHOLE, b"g")])).is_empty());
        let mut skip = packet(7, &[]);
        skip.extend([FORWARD_TSN, 0, 0, 8, 0, 0, 0, 4]);
        assert_eq!(payloads(before.receive(&skip)), [b"b", b"e"]);
        assert_eq!(payloads(before.receive(&packet(7, &[(6, WHOLE, b"f")]))), [b"f", b"g"]);
    }

    proptest! {
            #![proptest_config(ProptestConfig::with_cases(300))]

            #[test]
            fn random_packets_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..120)) {
                let mut before = PreviousAssociation::new(0, 0);
                prop_assert!(before.receive(&bytes).len() <= limits::MAX_CHUNKS);
            }

            #[test]
            fn each_message_is_delivered_once_in_any_order_of_arrival(order in Just((1..30_u32).collect::<Vec<_>>()).prop_shuffle(), settled in 0..30_usize) {
                let mut before = PreviousAssociation::new(7, 0);
    let mut delivered = Vec::new();
                for (place, tsn) in order.iter().enumerate() {
                    if place == settled {
                        delivered.extend(payloads(before.finish()));
                    }
                    delivered.extend(payloads(before.receive(&packet(7, &[(*tsn, WHOLE, &tsn.to_be_bytes())]))));
                }

                delivered.extend(payloads(before.finish()));
                if settled >= order.len() {
                    prop_assert!(delivered.is_sorted());
                }
                delivered.sort();
                prop_assert_eq!(delivered, (1..30_u32).map(|tsn| tsn.to_be_bytes().to_vec()).collect::<Vec<_>>());
            }
        }
}
