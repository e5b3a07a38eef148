//! Receive windows in SACK chunks (RFC 9260 §3.3.4), for which rtc-sctp has no interface.
//!
//! The server's window also counts messages that wait elsewhere in the node. A client's window that is nearly closed needs care:
//! pion drops data that arrive at a full buffer, which costs a retransmission timeout, and delays its SACK for a single packet.

use bytes::Bytes;

use crate::transport::sctp_previous_association::{COMMON_HEADER, DATA, chunks};

const SACK: u8 = 3;
/// Position of `a_rwnd` in a SACK chunk.
const WINDOW: usize = 8;
/// Position of the checksum in a packet.
const CHECKSUM: std::ops::Range<usize> = 8..12;
/// Flag of a DATA chunk that requests a SACK without delay (RFC 7053).
const SACK_IMMEDIATELY: u8 = 0b1000;
/// A client's window below this number of bytes is small: half of it holds less than two full packets.
const SMALL_WINDOW: u32 = 4_800;

/// Returns a packet of the server with an advertised window of at most `limit` bytes.
pub(super) fn limit(packet: Bytes, limit: usize) -> Bytes {
    let limit = u32::try_from(limit).unwrap_or(u32::MAX);
    let Some((at, _)) = window_of(&packet).filter(|(_, window)| *window > limit) else { return packet };
    let mut packet = Vec::from(packet);
    overwrite(&mut packet, at, &limit.to_be_bytes());
    packet.into()
}

/// Halves a small window in a packet of the client, so that the server never fills it. Returns whether the window is small;
/// `None` for a packet without one.
pub(super) fn halve_if_small(packet: &mut [u8]) -> Option<bool> {
    let (at, window) = window_of(packet)?;
    if window < SMALL_WINDOW {
        overwrite(packet, at, &(window / 2).to_be_bytes());
    }
    Some(window < SMALL_WINDOW)
}

/// Requests an immediate SACK for the last DATA chunk of these packets. A single chunk may be the probe of a closed window, for which
/// the client's delay is the right pace.
pub(super) fn request_sack(packets: &mut [Bytes]) {
    let data =
        packets.iter().enumerate().flat_map(|(index, packet)| positions(packet, DATA).map(move |at| (index, at)));
    let Some((index, at)) = data.skip(1).last() else { return };
    let mut packet = packets[index].to_vec();
    let flags = packet[at + 1] | SACK_IMMEDIATELY;
    overwrite(&mut packet, at + 1, &[flags]);
    packets[index] = packet.into();
}

/// Positions of a packet's chunks of one kind.
fn positions(packet: &[u8], wanted: u8) -> impl Iterator<Item = usize> {
    let mut next = COMMON_HEADER;
    chunks(packet).filter_map(move |(kind, _, chunk)| {
        let at = next;
        next += chunk.len().next_multiple_of(4);
        (kind == wanted).then_some(at)
    })
}

/// Position and value of the window in a packet with a SACK chunk.
fn window_of(packet: &[u8]) -> Option<(usize, u32)> {
    let (_, _, sack) = chunks(packet).find(|(kind, ..)| *kind == SACK)?;
    Some((positions(packet, SACK).next()? + WINDOW, u32::from_be_bytes(*sack.get(WINDOW..)?.first_chunk()?)))
}

fn overwrite(packet: &mut [u8], at: usize, bytes: &[u8]) {
    packet[at..at + bytes.len()].copy_from_slice(bytes);
    packet[CHECKSUM].fill(0);
    let checksum = crc32c::crc32c(packet);
    packet[CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHUNK: [u8; 20] = [DATA, 3, 0, 17, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0, 0, 53, 7, 0, 0, 0];

    fn sack(window: u32) -> Vec<u8> {
        [&[0; COMMON_HEADER][..], &CHUNK, &[SACK, 0, 0, 16, 0, 0, 0, 9], &window.to_be_bytes(), &[0; 4]].concat()
    }

    #[test]
    fn only_a_small_window_of_the_client_is_halved() {
        for (window, is_small, seen) in [(1_500, true, 750), (100_000, false, 100_000)] {
            let mut packet = sack(window);
            assert_eq!(halve_if_small(&mut packet), Some(is_small));
            assert_eq!(window_of(&packet).unwrap().1, seen);
        }
    }

    #[test]
    fn last_of_several_data_chunks_requests_a_sack() {
        for (count, expected) in [(1, &[3][..]), (3, &[3, 3, 3 | SACK_IMMEDIATELY])] {
            let mut packets = [Bytes::from([vec![0; COMMON_HEADER], CHUNK.repeat(count)].concat())];
            request_sack(&mut packets);
            assert_eq!(chunks(&packets[0]).map(|(_, flags, _)| flags).collect::<Vec<_>>(), expected);
        }
    }
}
