//! Reading, building and changing SCTP packets (RFC 9260 §3), where rtc-sctp has no interface for it.

use crate::transport::limits;

pub(crate) const COMMON_HEADER: usize = 12;
pub(crate) const CHUNK_HEADER: usize = 4;
/// Position of the verification tag in a packet.
pub(super) const TAG: usize = 4;
/// Position of the checksum in a packet.
const CHECKSUM: std::ops::Range<usize> = 8..12;

pub(crate) const DATA: u8 = 0;
pub(crate) const INIT: u8 = 1;
pub(crate) const INIT_ACK: u8 = 2;
pub(crate) const SACK: u8 = 3;
pub(crate) const ABORT: u8 = 6;
pub(super) const COOKIE_ECHO: u8 = 10;
/// Resets streams, which closes their channels (RFC 6525).
pub(super) const RECONFIG: u8 = 130;
/// Skips messages that the sender has abandoned (RFC 3758 §3.2).
pub(crate) const FORWARD_TSN: u8 = 192;

/// Position of the TSN in DATA, SACK and FORWARD-TSN chunks.
pub(crate) const TSN: usize = 4;
/// Position of the stream and its sequence number in a DATA chunk, and of the first such pair in a FORWARD-TSN chunk.
pub(crate) const STREAM: usize = 8;
/// Header of a DATA chunk; user data must follow.
pub(crate) const DATA_HEADER: usize = 16;
/// Position of the initiate tag in INIT and INIT ACK chunks.
pub(crate) const INITIATE_TAG: usize = 4;
/// Position of the initial TSN in INIT and INIT ACK chunks.
pub(crate) const INITIAL_TSN: usize = 16;

/// Flag of the last chunk of a message.
pub(crate) const ENDS: u8 = 0b0001;
/// Flag of the first chunk of a message.
pub(crate) const BEGINS: u8 = 0b0010;
/// Flags of a chunk that is a whole message.
pub(crate) const WHOLE: u8 = BEGINS | ENDS;
/// Flag of a chunk in an unordered message.
pub(crate) const UNORDERED: u8 = 0b0100;
/// Flag of a DATA chunk that requests a SACK without delay (RFC 7053).
pub(super) const SACK_IMMEDIATELY: u8 = 0b1000;

/// The common header of a packet, without its checksum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Header {
    source_port: u16,
    destination_port: u16,
    pub(super) tag: u32,
}

impl Header {
    pub(super) fn of(packet: &[u8]) -> Option<Self> {
        let (source_port, destination_port) = pair(packet, 0)?;
        Some(Self { source_port, destination_port, tag: verification_tag(packet)? })
    }

    /// The header of a packet in the opposite direction.
    pub(super) const fn reversed(self, tag: u32) -> Self {
        Self { source_port: self.destination_port, destination_port: self.source_port, tag }
    }

    /// Builds a packet with one chunk.
    pub(super) fn packet(self, chunk: &[u8]) -> Vec<u8> {
        let mut packet = Vec::with_capacity(COMMON_HEADER + chunk.len().next_multiple_of(4));
        packet.extend(self.source_port.to_be_bytes());
        packet.extend(self.destination_port.to_be_bytes());
        packet.extend(self.tag.to_be_bytes());
        packet.resize(COMMON_HEADER, 0);
        packet.extend(chunk);
        packet.resize(packet.len().next_multiple_of(4), 0);
        set_checksum(&mut packet);
        packet
    }
}

/// Builds a chunk. Its value must be shorter than 65,532 bytes.
pub(super) fn chunk(kind: u8, flags: u8, value: &[u8]) -> Vec<u8> {
    let length = (CHUNK_HEADER + value.len()) as u16;
    [&[kind, flags], &length.to_be_bytes(), value].concat()
}

/// Builds a FORWARD-TSN chunk. `streams` has the last skipped sequence number of ordered streams.
pub(super) fn forward_tsn(tsn: u32, streams: impl IntoIterator<Item = (u16, u16)>) -> Vec<u8> {
    let mut value = tsn.to_be_bytes().to_vec();
    for (stream, sequence) in streams {
        value.extend(stream.to_be_bytes());
        value.extend(sequence.to_be_bytes());
    }
    chunk(FORWARD_TSN, 0, &value)
}

/// The streams of a FORWARD-TSN chunk, each with its last skipped sequence number.
pub(crate) fn skipped_streams(chunk: &[u8]) -> impl Iterator<Item = (u16, u16)> {
    (STREAM..chunk.len()).step_by(4).filter_map(|at| pair(chunk, at))
}

/// Returns the verification tag of a packet.
pub(crate) fn verification_tag(packet: &[u8]) -> Option<u32> {
    word(packet, TAG)
}

pub(crate) fn word(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk().map(|bytes| u32::from_be_bytes(*bytes))
}

/// Reads two numbers of 16 bits.
pub(crate) fn pair(bytes: &[u8], at: usize) -> Option<(u16, u16)> {
    word(bytes, at).map(|word| ((word >> 16) as u16, word as u16))
}

/// Whether `tsn` comes after `other`, in serial number arithmetic (RFC 1982).
pub(super) const fn is_after(tsn: u32, other: u32) -> bool {
    tsn.wrapping_sub(other).cast_signed() > 0
}

/// Whether a packet contains a DATA chunk.
pub(crate) fn has_data(packet: &[u8]) -> bool {
    chunks(packet).any(|(kind, ..)| kind == DATA)
}

/// Whether a packet aborts an association. It may carry the sender's own tag (RFC 9260 §8.5.1).
pub(super) fn is_abort(packet: &[u8]) -> bool {
    packet.get(COMMON_HEADER) == Some(&ABORT)
}

/// Iterates over the chunks of a packet as `(type, flags, chunk)`.
pub(crate) fn chunks(packet: &[u8]) -> impl Iterator<Item = (u8, u8, &[u8])> {
    let mut rest = packet.get(COMMON_HEADER..).unwrap_or_default();
    std::iter::from_fn(move || {
        let [kind, flags, ..] = *rest else { return None };
        let length = length(rest)?;
        let chunk = &rest[..length];
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((kind, flags, chunk))
    })
    .take(limits::MAX_CHUNKS)
}

/// Calls `change` with each chunk of a packet, and renews the checksum.
pub(super) fn change_chunks(packet: &mut [u8], mut change: impl FnMut(&mut [u8])) {
    if packet.len() < COMMON_HEADER {
        return;
    }

    let mut at = COMMON_HEADER;
    while let Some(length) = packet.get(at..).and_then(length) {
        change(&mut packet[at..at + length]);
        at += length.next_multiple_of(4);
    }
    set_checksum(packet);
}

/// Length of the chunk or parameter with which `bytes` begin; `None` if it is truncated.
pub(super) fn length(bytes: &[u8]) -> Option<usize> {
    let length = usize::from(pair(bytes, 0)?.1);
    (CHUNK_HEADER..=bytes.len()).contains(&length).then_some(length)
}

/// Replaces bytes of a packet, and renews the checksum.
pub(super) fn overwrite(packet: &mut [u8], at: usize, bytes: &[u8]) {
    packet[at..at + bytes.len()].copy_from_slice(bytes);
    set_checksum(packet);
}

fn set_checksum(packet: &mut [u8]) {
    packet[CHECKSUM].fill(0);
    let checksum = crc32c::crc32c(packet);
    packet[CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
}
