//! Builds one outgoing packet in the send arena: header, payload for this subscriber, encryption.

use super::header::Header;
use super::peer_sender::PeerSender;
use super::sink::PacketSink;
use crate::bwe::PacketId;
use crate::codec::{Codec, SendSection};
use crate::packet::{EncryptRtp, SourcePacket, red, vp8, vp9};
use std::time::Instant;

/// Number of codecs, the size of a payload table.
const CODECS: usize = 9;
const NOT_NEGOTIATED: u8 = 0xff;

/// Payload types by codec.
#[derive(Clone, Copy, Debug)]
pub(super) struct PayloadTable {
    pub(super) media: [u8; CODECS],
    rtx: [u8; CODECS],
    /// Whether the receiver acknowledges transport-wide numbers in this section. Firefox does so for video only; numbers
    /// on its audio would count as lost. One payload type suffices, because receivers send feedback for all packets of
    /// such a section.
    pub(super) transport_cc: bool,
    /// Whether plain Opus may be sent as RED.
    pub(super) may_build_red: bool,
    pub(super) strips_trailers: bool,
}

impl PayloadTable {
    pub(super) fn new(section: &SendSection) -> Self {
        let transport_cc = section.payloads.iter().any(|payload| payload.transport_cc);
        let media = [NOT_NEGOTIATED; CODECS];
        let rtx = [NOT_NEGOTIATED; CODECS];
        let mut table = Self {
            media,
            rtx,
            transport_cc,
            may_build_red: section.may_build_red,
            strips_trailers: section.strips_trailers,
        };

        // In reverse order, so that the first payload type of a codec wins.
        for payload in section.payloads.iter().rev() {
            table.media[payload.codec as usize] = payload.pt & 0x7f;
            table.rtx[payload.codec as usize] = payload.rtx_pt.map_or(NOT_NEGOTIATED, |pt| pt & 0x7f);
        }
        table
    }

    /// Returns the codec in which a packet is sent: its own, or Opus for RED if the subscriber has not negotiated RED.
    pub(super) fn outgoing(&self, codec: Codec) -> Option<Codec> {
        let has = |codec: Codec| self.media[codec as usize] != NOT_NEGOTIATED;
        match codec {
            _ if has(codec) => Some(codec),
            Codec::Red if has(Codec::Opus) => Some(Codec::Opus),
            _ => None,
        }
    }

    /// Returns the payload types of RED and of the Opus blocks in it, if both are negotiated.
    pub(super) fn red(&self) -> Option<(u8, u8)> {
        let types = (self.media[Codec::Red as usize], self.media[Codec::Opus as usize]);
        (types.0 != NOT_NEGOTIATED && types.1 != NOT_NEGOTIATED).then_some(types)
    }

    pub(super) fn rtx(&self, codec: Codec) -> Option<u8> {
        Some(self.rtx[codec as usize]).filter(|pt| *pt != NOT_NEGOTIATED)
    }
}

/// The parts of a packet to be written.
pub(super) struct OutgoingPacket<'a> {
    pub(super) header: Header<'a>,
    pub(super) index: u64,
    pub(super) original_sequence: Option<u16>,
    /// Whether the packet gets a transport-wide sequence number, if the peer has the extension.
    pub(super) transport_cc: bool,
    /// Identifies the media packet, for a repair if feedback reports a loss.
    pub(super) packet_id: Option<PacketId>,
    pub(super) body: &'a [u8],
    /// Replace the ids in the body.
    pub(super) picture_ids: Option<PictureIds>,
    /// Receives a copy of the encrypted packet.
    pub(super) copy: Option<&'a mut Vec<u8>>,
}

/// Picture id and TL0PICIDX of VP8 and VP9; other codecs have none.
#[derive(Clone, Copy, Debug)]
pub(super) struct PictureIds {
    pub(super) codec: Codec,
    pub(super) picture_id: Option<u16>,
    pub(super) tl0: Option<u8>,
}

impl PictureIds {
    /// Writes the ids into a payload. A payload without readable descriptor stays unchanged; `Uptracks` forwards none.
    fn write(self, payload: &mut [u8]) {
        let _ = match self.codec {
            Codec::Vp8 => vp8::rewrite(payload, self.picture_id, self.tl0),
            Codec::Vp9 => vp9::rewrite(payload, self.picture_id, self.tl0),
            _ => Ok(()),
        };
    }
}

/// Returns the payload to send, or `None` if the packet's RED payload is invalid.
pub(super) fn body<'a>(packet: &SourcePacket<'a>, outgoing: Codec, strips_trailers: bool) -> Option<&'a [u8]> {
    if packet.codec == Codec::Red && outgoing == Codec::Opus && !packet.payload.is_empty() {
        red::primary(packet.payload).ok()
    } else if strips_trailers && packet.marker {
        Some(without_trailer(packet.payload))
    } else {
        Some(packet.payload)
    }
}

/// Removes LiveKit's packet trailer from the last packet of a frame. It ends with its whole length, inverted, and `LKTS`.
fn without_trailer(payload: &[u8]) -> &[u8] {
    let [.., inverted @ 0..=0xfa, b'L', b'K', b'T', b'S'] = payload else { return payload };
    payload.len().checked_sub(usize::from(!inverted)).map_or(payload, |length| &payload[..length])
}

/// Writes, encrypts and commits a packet. Returns its transport-wide sequence number.
pub(super) fn write_packet<S: EncryptRtp, K: PacketSink>(
    now: Instant,
    outgoing: OutgoingPacket<'_>,
    peer_sender: &mut PeerSender<S, K::Destination>,
    sink: &mut K,
) -> Option<u16> {
    let OutgoingPacket { mut header, index, original_sequence, transport_cc, packet_id, body, picture_ids, copy } =
        outgoing;
    header.transport_cc = if transport_cc { peer_sender.extensions.transport_cc.map(|_| 0) } else { None };

    let layout = header.layout(&peer_sender.extensions);
    let start = layout.length + if original_sequence.is_some() { 2 } else { 0 };
    let total = start + body.len() + peer_sender.encryptor.overhead();
    if header.transport_cc.is_some() {
        header.transport_cc = peer_sender.next_transport_sequence(total, packet_id, now);
    }

    header.abs_send_time = peer_sender.abs_send_time(now);
    let slot = sink.slot(total);
    header.write(&peer_sender.extensions, layout, slot);
    if let Some(sequence) = original_sequence {
        slot[layout.length..start].copy_from_slice(&sequence.to_be_bytes());
    }

    let payload = &mut slot[start..start + body.len()];
    payload.copy_from_slice(body);
    if let Some(picture_ids) = picture_ids {
        picture_ids.write(payload);
    }

    peer_sender.encryptor.encrypt(slot, layout.length, index);
    if let Some(copy) = copy {
        copy.clear();
        copy.extend_from_slice(slot);
    }
    sink.commit(&peer_sender.destination, total);

    header.transport_cc
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trailer_is_removed_from_the_end_of_a_frame_on_request() {
        let sent = |payload: &'static [u8], marker, strips_trailers| {
            let codec = Codec::Vp8;
            let info = crate::packet::PayloadInfo::default();
            let packet = SourcePacket { sequence: 1, timestamp: 1, marker, codec, info, payload, extension_bytes: &[] };
            body(&packet, codec, strips_trailers).unwrap()
        };

        let whole = b"frame12\xf8LKTS";
        assert_eq!(sent(whole, true, true), b"frame");
        assert_eq!([sent(whole, false, true), sent(whole, true, false)], [whole; 2]);
        for other in [&b"frame\x00LKTS"[..], b"frame\xfbLKTS", b"LKTS", b"frame"] {
            assert_eq!(sent(other, true, true), other);
        }
    }
}
