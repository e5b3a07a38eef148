//! One simulcast layer of VP8 with three temporal layers (RFC 7741), as libwebrtc sends it, with key frames and RTX on request.

use super::rtp_writer::{RtpWriter, Source, fill, timestamp};
use super::stamp::Stamp;
use crate::options::Layer;
use starling_client::MediaKind;
use starling_client::sdp::{LocalTrack, REPAIRED_RID, RID, RIDS, RTX};
use std::collections::VecDeque;

/// Longest part of a frame in one packet, bytes: with all headers, packets stay below libwebrtc's 1,200 bytes.
const PART_BYTES: u32 = 1_154;
/// Size of a key frame in other frames.
const KEY_FRAME_FACTOR: u32 = 4;
/// Shortest time between two key frames, microseconds; libwebrtc's encoder delays earlier requests too.
const KEY_FRAME_INTERVAL_US: i64 = 300_000;
/// Overdue frames that are sent at once, as time; after a longer delay the rest is skipped.
const CATCH_UP_US: i64 = 200_000;
/// Temporal layers of four consecutive frames, each with the bit that allows a receiver to add the layer there.
const TEMPORAL_LAYERS: [(u8, bool); 4] = [(0, false), (2, true), (1, true), (2, false)];
/// Packets that can be sent again: more than a second of the highest layer.
const HISTORY: usize = 256;

/// Everything from which a packet is written.
#[derive(Clone, Copy, Debug)]
struct Packet {
    descriptor: [u8; 6],
    is_key: bool,
    is_last: bool,
    timestamp: u32,
    bytes: u16,
    stamp: Stamp,
}

impl Packet {
    fn write(&self, layer: &Layer, out: &mut Vec<u8>) {
        let end = out.len() + self.descriptor.len() + usize::from(self.bytes);
        out.extend_from_slice(&self.descriptor);
        // The frame header (RFC 6386 §9.1), which only the first packet needs.
        out.extend_from_slice(&[0x10 | u8::from(!self.is_key), 0, 0, 0x9d, 0x01, 0x2a]);
        out.extend_from_slice(&layer.width.to_le_bytes());
        out.extend_from_slice(&layer.height.to_le_bytes());
        fill(out, end.saturating_sub(out.len() + Stamp::BYTES));
        self.stamp.write(out);
    }

    fn header(&self, payload_type: u8) -> (u8, u32) {
        (u8::from(self.is_last) << 7 | payload_type, self.timestamp)
    }
}

#[derive(Debug)]
pub(super) struct CameraLayer {
    layer: Layer,
    index: u8,
    rid: Option<u8>,
    pub(super) source: Source,
    repair: Source,
    /// The server may pause layers that no subscriber needs (dynacast).
    pub(super) is_active: bool,
    pub(super) needs_key_frame: bool,
    last_key_frame_us: i64,
    due_us: i64,
    picture_id: u16,
    /// `TL0PICIDX`: frames of the lowest temporal layer.
    base_frames: u8,
    since_key_frame: usize,
    history: VecDeque<Packet>,
    /// Packets that may be sent again, one for each sent one. Like libwebrtc's limit, it keeps NACKs from multiplying an overload.
    resends: usize,
}

impl CameraLayer {
    pub(super) fn new(layer: Layer, index: usize, track: &LocalTrack, now_us: i64) -> Self {
        let (ssrc, rtx_ssrc) = track.ssrcs[index];
        Self {
            layer,
            index: index as u8,
            rid: if track.ssrcs.len() > 1 { RIDS.get(index).map(|rid| rid.as_bytes()[0]) } else { None },
            source: Source::new(ssrc, track.mid),
            repair: Source::new(rtx_ssrc, track.mid),
            is_active: true,
            needs_key_frame: true,
            last_key_frame_us: now_us - KEY_FRAME_INTERVAL_US,
            due_us: now_us,
            picture_id: 0,
            base_frames: 0,
            since_key_frame: 0,
            history: VecDeque::new(),
            resends: 0,
        }
    }

    /// Sends the next frame if it is due, and returns whether it was a key frame.
    pub(super) fn poll(
        &mut self,
        writer: &mut RtpWriter,
        seat: u32,
        now_us: i64,
        send: &mut impl FnMut(&[u8]),
    ) -> Option<bool> {
        if !self.is_active {
            self.due_us = now_us;
            self.needs_key_frame = true;
        }

        if !self.is_active || self.due_us > now_us {
            return None;
        }

        let at_us = self.due_us.max(now_us - CATCH_UP_US);
        self.due_us = at_us + 1_000_000 / i64::from(self.layer.fps);
        let is_key = self.needs_key_frame && at_us - self.last_key_frame_us >= KEY_FRAME_INTERVAL_US;
        if is_key {
            self.needs_key_frame = false;
            self.last_key_frame_us = at_us;
            self.since_key_frame = 0;
        }

        let mut descriptor = self.next_descriptor(is_key);
        let frame_bytes = self.layer.bitrate / 8 / self.layer.fps * if is_key { KEY_FRAME_FACTOR } else { 1 };

        // Parts of equal size, as in libwebrtc. They also fit into one segmented message.
        let count = frame_bytes.div_ceil(PART_BYTES).max(1);
        for part in 1..=count {
            let packet = Packet {
                descriptor,
                is_key,
                is_last: part == count,
                timestamp: timestamp(MediaKind::Video, at_us),
                bytes: (frame_bytes / count) as u16,
                stamp: Stamp { seat, number: self.source.packets, sent_us: now_us as u32, layer: self.index },
            };

            // Only the first packet starts a partition.
            descriptor[0] &= !0x10;
            let header = packet.header(MediaKind::Video.payload_type());
            let rid = self.rid.map(|rid| (RID, rid));
            send(writer.write(&mut self.source, header, rid, |out| packet.write(&self.layer, out)));

            if self.history.len() >= HISTORY {
                self.history.pop_front();
            }
            self.history.push_back(packet);
            self.resends = (self.resends + 1).min(HISTORY);
        }

        Some(is_key)
    }

    /// Payload descriptor of a frame's first packet, with picture id, `TL0PICIDX` and temporal layer.
    fn next_descriptor(&mut self, is_key: bool) -> [u8; 6] {
        let (temporal, is_sync) = TEMPORAL_LAYERS[self.since_key_frame % TEMPORAL_LAYERS.len()];
        self.since_key_frame += 1;
        self.picture_id = (self.picture_id + 1) & 0x7fff;
        self.base_frames = self.base_frames.wrapping_add(u8::from(temporal == 0));

        let [high, low] = (0x8000 | self.picture_id).to_be_bytes();
        let is_unreferenced = u8::from(temporal == 2);
        [
            0x90 | is_unreferenced << 5,
            0xe0,
            high,
            low,
            self.base_frames,
            temporal << 6 | u8::from(is_key || is_sync) << 5,
        ]
    }

    /// Returns the retransmission (RFC 4588) of a recent packet.
    pub(super) fn resend<'a>(&mut self, writer: &'a mut RtpWriter, sequence: u16) -> Option<&'a [u8]> {
        let age = usize::from((self.source.packets as u16).wrapping_sub(sequence));
        let packet = self.history.get(self.history.len().checked_sub(age)?)?;
        self.resends = self.resends.checked_sub(1)?;
        Some(writer.write(&mut self.repair, packet.header(RTX), self.rid.map(|rid| (REPAIRED_RID, rid)), |out| {
            out.extend_from_slice(&sequence.to_be_bytes());
            packet.write(&self.layer, out);
        }))
    }
}
