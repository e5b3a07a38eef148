//! Continuation of a migrated association. The client notices nothing, and retransmits lost messages as usual.
//!
//! rtc-sctp cannot import an association. So the new host plays the client: it opens a new association in memory, and replays what the
//! former host had received but not delivered. [`Renumbering`] then translates the server's own numbers in each packet.

use std::collections::BTreeMap;
use std::time::Instant;

use rtc_sctp::{Payload, PayloadProtocolIdentifier as Protocol};

use super::inherited_chunks::InheritedChunks;
use super::packet::{
    self, BEGINS, COOKIE_ECHO, DATA, FORWARD_TSN, Header, INIT, INITIAL_TSN, INITIATE_TAG, RECONFIG, UNORDERED, WHOLE,
};
use super::renumbering::Renumbering;
use super::send_state::{SendState, SendTracker};
use super::{ChannelStart, ChannelState, Sctp};
use crate::transport::limits;
use crate::transport::sctp_filter::PacketFilter;
use crate::transport::sctp_previous_association::{Message, PreviousAssociation};

/// The client's receive window in bytes, until its first SACK.
const ASSUMED_WINDOW: u32 = 1 << 20;
/// Parameter of an INIT chunk: the client supports RECONFIG and FORWARD-TSN, as RFC 8831 §6.1 requires.
const SUPPORTED_EXTENSIONS: [u8; 6] = [0x80, 0x08, 0, 6, RECONFIG, FORWARD_TSN];
/// Position of the first parameter in an INIT ACK chunk. rtc-sctp puts its cookie there.
const COOKIE: usize = 20;
/// Stream sequence numbers to which successive FORWARD-TSN chunks advance at most. A step of 2¹⁵ would count as a step back.
const SEQUENCE_STEPS: [u16; 3] = [0x6000, 0xc000, 0xffff];
/// Bytes in each replayed chunk of an incomplete message.
const FRAGMENT_BYTES: usize = 60_000;

impl Sctp {
    /// Returns what the next host needs besides [`Self::export_previous`] to continue the association; `None` if it has to restart it.
    pub(in super::super) fn export_sent(&self) -> Option<SendState> {
        if self.up { self.sent.export() } else { None }
    }

    /// Continues the first of `associations`. `None` if rtc-sctp does not accept its state.
    pub(in super::super) fn continued(
        channels: &BTreeMap<u16, ChannelState>,
        associations: &[PreviousAssociation],
        mut sent: SendState,
        now: Instant,
    ) -> Option<Self> {
        let (received, earlier) = associations.split_first()?;
        let inherited = InheritedChunks::new(&mut sent);
        let mut sctp = Self::waiting_for_init(ChannelStart::Client);
        sctp.catch_panics(|sctp| sctp.renumbering = sctp.rebuild(now, received, &sent).map(Box::new));
        sctp.renumbering.as_ref()?;

        sctp.up = true;
        sctp.channels = channels.clone();
        for (id, state) in channels {
            sctp.open_stream(*id, state.reliability);
        }

        sctp.filter = PacketFilter::continuing(received.clone());
        sctp.sent = SendTracker::import(sent);
        sctp.inherited = Some(Box::new(inherited));
        sctp.last_data_at = received.last_data_age.and_then(|age| now.checked_sub(age));
        sctp.previous = earlier.to_vec();
        sctp.finish_previous();
        Some(sctp)
    }

    /// Creates an association with the receive state of the former host.
    fn rebuild(&mut self, now: Instant, received: &PreviousAssociation, sent: &SendState) -> Option<Renumbering> {
        let (first_tsn, chunks) = replay(received);
        let (header, initial_tsn) = self.shake_hands(now, sent.header, first_tsn)?;

        // A FORWARD-TSN advances only the streams that exist.
        let (_, association) = self.association.as_mut()?;
        for id in received.next_sequence.keys() {
            association.open_stream(*id, Protocol::Binary).ok()?;
        }
        for chunk in chunks {
            self.pass_to_association(now, header.packet(&chunk));
        }

        // Only the placeholders of delivered messages are readable.
        let (_, association) = self.association.as_mut()?;
        for id in association.stream_ids() {
            while let Ok(Some(_)) = association.stream(id).and_then(|mut stream| stream.read_sctp()) {}
        }
        while association.poll().is_some() {}

        Some(Renumbering::new(sent, header.tag, initial_tsn, first_tsn))
    }

    /// Opens an association in the client's name. Returns the header of the client's packets, and rtc-sctp's initial TSN.
    fn shake_hands(&mut self, now: Instant, to_client: Header, first_tsn: u32) -> Option<(Header, u32)> {
        let most_streams = u32::MAX;
        let mut init = [to_client.tag, ASSUMED_WINDOW, most_streams, first_tsn].map(u32::to_be_bytes).concat();
        init.extend(SUPPORTED_EXTENSIONS);
        let answer = self.exchange(now, to_client.reversed(0).packet(&packet::chunk(INIT, 0, &init)))?;

        let (_, _, init_ack) = packet::chunks(&answer).next()?;
        let header = to_client.reversed(packet::word(init_ack, INITIATE_TAG)?);
        let parameter = init_ack.get(COOKIE..)?;
        let cookie = &parameter[packet::CHUNK_HEADER..packet::length(parameter)?];
        self.exchange(now, header.packet(&packet::chunk(COOKIE_ECHO, 0, cookie)))?;

        Some((header, packet::word(init_ack, INITIAL_TSN)?))
    }

    /// Passes a packet to rtc-sctp, and returns the answer.
    fn exchange(&mut self, now: Instant, request: Vec<u8>) -> Option<bytes::Bytes> {
        self.pass_to_association(now, request);
        let (_, association) = self.association.as_mut()?;
        match association.poll_transmit(now)?.message {
            Payload::RawEncode(packets) => packets.into_iter().next(),
            _ => None,
        }
    }
}

/// Returns the chunks that bring a new association into a receive state, and the first of their TSNs.
fn replay(received: &PreviousAssociation) -> (u32, Vec<Vec<u8>>) {
    let fragments = received.partial.as_ref().map_or(0, |partial| partial.payload.len().div_ceil(FRAGMENT_BYTES));
    let before = received.highest_tsn.wrapping_sub((SEQUENCE_STEPS.len() + fragments) as u32);
    let mut tsn = before;
    let mut chunks = Vec::new();

    for step in SEQUENCE_STEPS {
        tsn = tsn.wrapping_add(1);
        let streams = received.next_sequence.iter().take(limits::MAX_STREAMS);
        let skipped = streams.filter_map(|(stream, next)| Some((*stream, step.min(*next).checked_sub(1)?)));
        chunks.push(packet::forward_tsn(tsn, skipped));
    }

    if let Some(partial) = &received.partial {
        let sequence = received.next_sequence.get(&partial.stream).copied().unwrap_or_default();
        let ordering = if received.is_partial_unordered { UNORDERED } else { 0 };
        for (index, payload) in partial.payload.chunks(FRAGMENT_BYTES).enumerate() {
            tsn = tsn.wrapping_add(1);
            let flags = if index == 0 { ordering | BEGINS } else { ordering };
            chunks.push(data_chunk(tsn, flags, sequence, partial, payload));
        }
    }

    for (ahead, chunk) in &received.out_of_order {
        let tsn = received.highest_tsn.wrapping_add(*ahead);
        let message = &chunk.message;
        chunks.push(if chunk.is_delivered {
            let placeholder = Message { protocol: Protocol::Binary as u32, payload: Vec::new(), ..*message };
            data_chunk(tsn, WHOLE | UNORDERED, 0, &placeholder, &[0])
        } else {
            data_chunk(tsn, chunk.flags, chunk.sequence, message, &message.payload)
        });
    }

    (before.wrapping_add(1), chunks)
}

/// Builds a DATA chunk with a part of a message.
fn data_chunk(tsn: u32, flags: u8, sequence: u16, message: &Message, payload: &[u8]) -> Vec<u8> {
    let mut value = tsn.to_be_bytes().to_vec();
    value.extend(message.stream.to_be_bytes());
    value.extend(sequence.to_be_bytes());
    value.extend(message.protocol.to_be_bytes());
    value.extend(payload);
    packet::chunk(DATA, flags, &value)
}
