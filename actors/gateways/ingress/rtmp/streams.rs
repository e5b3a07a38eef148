//! The RTP streams of a sender: their packets, retransmissions and sender reports.

use starling_client::sdp::{AUDIO_LEVEL, MID, RID, RIDS};
use starling_client::{Codec, LocalTrack, MediaKind};
use starling_media::packet::rtcp::{self, RtcpItem};
use starling_rtmp::RtmpError;
use starling_rtmp::h264::Packetizer;
use std::collections::VecDeque;

/// Packets of a stream that can be sent again: a second at 9 Mbit/s.
const HISTORY_MAX: usize = 1_024;
/// An NTP time for the sender's time 0. Only differences between the streams matter.
const NTP_START: u64 = 3_900_000_000 << 32;

#[derive(Debug, Default)]
struct Stream {
    ssrc: u32,
    mid: u8,
    packets: u32,
    octets: u32,
    history: VecDeque<Vec<u8>>,
    packetizer: Packetizer,
    last_ms: Option<u32>,
}

impl Stream {
    /// The time of the next frame. That of a new transcoder may be before the last one of its predecessor.
    fn advance(&mut self, at_ms: u32) -> u32 {
        let earliest_ms = self.last_ms.map_or(at_ms, |last_ms| last_ms.wrapping_add(1));
        *self.last_ms.insert(if at_ms.wrapping_sub(earliest_ms).cast_signed() < 0 { earliest_ms } else { at_ms })
    }

    /// `extension` is an element in the one-byte form of RFC 8285.
    fn packet(&mut self, second_byte: u8, timestamp: u32, extension: [u8; 2], payload: &[u8]) -> &[u8] {
        let sequence = (self.packets as u16).to_be_bytes();
        let ssrc = self.ssrc.to_be_bytes();
        self.packets = self.packets.wrapping_add(1);
        self.octets = self.octets.wrapping_add(payload.len() as u32);
        self.history.truncate(HISTORY_MAX - 1);

        self.history.push_front(
            [
                &[0x90, second_byte][..],
                &sequence,
                &timestamp.to_be_bytes(),
                &ssrc,
                &[0xbe, 0xde, 0, 1, MID << 4, b'0' + self.mid],
                &extension,
                payload,
            ]
            .concat(),
        );

        &self.history[0]
    }
}

#[derive(Debug)]
pub(super) struct Streams {
    audio: Option<Stream>,
    /// From the lowest layer.
    video: Vec<Stream>,
    pub(super) level: u8,
}

impl Streams {
    pub(super) const fn new() -> Self {
        Self { audio: None, video: Vec::new(), level: 127 }
    }

    pub(super) fn add(&mut self, track: &LocalTrack) {
        let mut layers = track.ssrcs.iter().map(|&(ssrc, _)| Stream { ssrc, mid: track.mid, ..Stream::default() });
        match track.kind {
            MediaKind::Audio => self.audio = layers.next(),
            MediaKind::Video => self.video = layers.collect(),
        }
    }

    pub(super) fn opus(&mut self, at_ms: u32, payload: &[u8], mut send: impl FnMut(&[u8])) {
        if let Some(stream) = &mut self.audio {
            let at_ms = stream.advance(at_ms);
            send(stream.packet(Codec::Opus as u8, at_ms.wrapping_mul(48), [AUDIO_LEVEL << 4, self.level], payload));
        }
    }

    /// Sends the picture of an FLV tag, or takes its configuration.
    pub(super) fn picture(
        &mut self,
        layer: usize,
        at_ms: u32,
        tag: &[u8],
        mut send: impl FnMut(&[u8]),
    ) -> Result<(), RtmpError> {
        let extension = if self.video.len() > 1 { [RID << 4, RIDS[layer].as_bytes()[0]] } else { [0, 0] };
        let Some(stream) = self.video.get_mut(layer) else { return Ok(()) };
        let payloads = stream.packetizer.payloads(tag)?;
        let at_ms = if payloads.is_empty() { at_ms } else { stream.advance(at_ms) };
        for (index, payload) in payloads.iter().enumerate() {
            let marker = u8::from(index + 1 == payloads.len()) << 7;
            send(stream.packet(marker | Codec::H264 as u8, at_ms.wrapping_mul(90), extension, payload));
        }
        Ok(())
    }

    /// Answers NACKs. A sender cannot be asked for a key frame.
    pub(super) fn feedback(&self, compound: &[u8], mut send: impl FnMut(&[u8])) {
        // The room's host has written the packet.
        let _ = rtcp::visit(compound, |item| {
            if let RtcpItem::Nack { media_ssrc, lost } = item
                && let Some(stream) = self.audio.iter().chain(&self.video).find(|stream| stream.ssrc == media_ssrc)
            {
                let age = |sequence: u16| usize::from((stream.packets as u16).wrapping_sub(sequence).wrapping_sub(1));
                lost.filter_map(|sequence| stream.history.get(age(sequence))).for_each(|packet| send(packet));
            }
        });
    }

    /// Sends reports that put all streams on the sender's timeline.
    pub(super) fn report(&self, at_ms: u32, mut send: impl FnMut(&[u8])) {
        let ntp = NTP_START + (u64::from(at_ms) << 32) / 1_000;
        let streams = self.audio.iter().map(|it| (it, 48)).chain(self.video.iter().map(|it| (it, 90)));
        for (stream, ticks) in streams.filter(|(stream, _)| stream.packets > 0) {
            let mut packet = Vec::new();
            rtcp::sender_report(
                &mut packet,
                stream.ssrc,
                ntp,
                at_ms.wrapping_mul(ticks),
                stream.packets,
                stream.octets,
                Some("rtmp"),
            );

            send(&packet);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nack_is_answered_across_the_rollover_with_the_packets_that_are_kept() {
        let mut streams = Streams::new();
        let mut nack = Vec::new();
        let mut resent = Vec::new();
        streams.audio = Some(Stream { ssrc: 7, ..Stream::default() });
        (0..65_540).for_each(|number| streams.opus(number * 20, &[1], |_| {}));
        rtcp::nack(&mut nack, 1, 7, &[60_000, 65_535, 3, 4]);
        streams.feedback(&nack, |packet| resent.push(u16::from_be_bytes([packet[2], packet[3]])));
        assert_eq!(resent, [65_535, 3]);
    }
}
