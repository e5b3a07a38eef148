//! Receive windows in SACK chunks (RFC 9260 §3.3.4), for which rtc-sctp has no interface.
//!
//! The server's window also counts messages that wait elsewhere in the node. A client's window that is nearly closed needs care:
//! pion drops data that arrive at a full buffer, which costs a retransmission timeout, and delays its SACK for a single packet.

use bytes::Bytes;

use super::packet::{COMMON_HEADER, DATA, Header, SACK, SACK_IMMEDIATELY, chunk, chunks, overwrite};

/// The window in SACK chunks that are not rtc-sctp's.
const SACK_WINDOW: u32 = 128 << 10;
/// Position of `a_rwnd` in a SACK chunk.
const WINDOW: usize = 8;
/// A client's window below this number of bytes is small: half of it holds less than two full packets.
const SMALL_WINDOW: u32 = 4_800;

/// Returns the packet that acknowledges the chunks up to `tsn`, in answer to one of the client.
pub(super) fn sack(received: &[u8], client_tag: u32, tsn: u32) -> Option<Bytes> {
    let no_gaps = 0;
    let value = [tsn, SACK_WINDOW, no_gaps].map(u32::to_be_bytes).concat();
    Some(Header::of(received)?.reversed(client_tag).packet(&chunk(SACK, 0, &value)).into())
}

/// Returns a packet of the server with an advertised window of at most `limit` bytes.
pub(super) fn limit(packet: Bytes, limit: usize) -> Bytes {
    let limit = u32::try_from(limit).unwrap_or(u32::MAX);
    let Some((at, _)) = window_of(&packet).filter(|(_, window)| *window > limit) else { return packet };
    let mut packet = Vec::from(packet);
    overwrite(&mut packet, at, &limit.to_be_bytes());
    packet.into()
}

/// Halves a small window in a packet of the client, so that the server never fills it, and records the result in `small_window`.
pub(super) fn halve_if_small(packet: &mut [u8], small_window: &mut Option<u32>) {
    let Some((at, window)) = window_of(packet) else { return };
    *small_window = (window < SMALL_WINDOW).then_some(window / 2);
    if let Some(half) = small_window {
        overwrite(packet, at, &half.to_be_bytes());
    }
}

/// Requests an immediate SACK for the last DATA chunk of a packet. A chunk beyond `window` is the probe of a closed window, for
/// which the client's delay is the right pace.
pub(super) fn request_sack(packet: &mut Bytes, window: u32) {
    let Some(at) = positions(packet, DATA).last() else { return };
    if u32::from(u16::from_be_bytes([packet[at + 2], packet[at + 3]])) <= window {
        let mut changed = packet.to_vec();
        overwrite(&mut changed, at + 1, &[packet[at + 1] | SACK_IMMEDIATELY]);
        *packet = changed.into();
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    const CHUNK: [u8; 20] = [DATA, 3, 0, 17, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0, 0, 53, 7, 0, 0, 0];

    fn sack(window: u32) -> Vec<u8> {
        [&[0; COMMON_HEADER][..], &CHUNK, &[SACK, 0, 0, 16, 0, 0, 0, 9], &window.to_be_bytes(), &[0; 4]].concat()
    }

    #[test]
    fn only_a_small_window_of_the_client_is_halved() {
        for (window, small, seen) in [(1_500, Some(750), 750), (100_000, None, 100_000)] {
            let mut packet = sack(window);
            let mut small_window = Some(1);
            halve_if_small(&mut packet, &mut small_window);
            assert_eq!((small_window, window_of(&packet).unwrap().1), (small, seen));
        }
    }

    #[test]
    fn last_data_chunk_requests_a_sack_unless_it_is_a_probe() {
        for (window, expected) in [(10, [3, 3]), (750, [3, 3 | SACK_IMMEDIATELY])] {
            let mut packet = Bytes::from([vec![0; COMMON_HEADER], CHUNK.repeat(2)].concat());
            request_sack(&mut packet, window);
            assert_eq!(chunks(&packet).map(|(_, flags, _)| flags).collect::<Vec<_>>(), expected);
        }
    }
}
