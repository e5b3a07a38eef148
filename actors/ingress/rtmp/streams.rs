//! The RTP streams of a sender: their offer, packets, retransmissions and sender reports.

use starling_media::packet::rtcp::{self, RtcpItem};
use starling_rtmp::h264::Packetizer;
use starling_rtmp::{MediaKind, RtmpError};
use std::collections::VecDeque;
use std::fmt::Write as _;

const OPUS: u8 = 111;
const H264: u8 = 102;
// Ids of header extensions.
const LEVEL: u8 = 1;
const MID: u8 = 4;
const RID: u8 = 10;
/// LiveKit's names of simulcast layers, from the lowest.
const RIDS: [char; 3] = ['q', 'h', 'f'];
/// Packets of a stream that can be sent again: a second at 9 Mbit/s.
const HISTORY_MAX: usize = 1_024;
/// An NTP time for the sender's time 0. Only differences between the streams matter.
const NTP_START: u64 = 3_900_000_000 << 32;

#[derive(Debug, Default)]
struct Stream {
    ssrc: u32,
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

    /// `extensions` are two elements in the one-byte form of RFC 8285.
    fn packet(&mut self, second_byte: u8, timestamp: u32, extensions: [u8; 4], payload: &[u8]) -> &[u8] {
        let (sequence, ssrc) = ((self.packets as u16).to_be_bytes(), self.ssrc.to_be_bytes());
        (self.packets, self.octets) = (self.packets.wrapping_add(1), self.octets.wrapping_add(payload.len() as u32));
        self.history.truncate(HISTORY_MAX - 1);
        self.history.push_front(
            [
                &[0x90, second_byte][..],
                &sequence,
                &timestamp.to_be_bytes(),
                &ssrc,
                &[0xbe, 0xde, 0, 1],
                &extensions,
                payload,
            ]
            .concat(),
        );
        &self.history[0]
    }
}

#[derive(Debug)]
pub(super) struct Streams {
    ssrc: u32,
    /// A later offer must keep the order of the sections.
    sections: Vec<MediaKind>,
    audio: Option<Stream>,
    /// From the lowest layer.
    video: Vec<Stream>,
    pub(super) level: u8,
}

impl Streams {
    /// The streams get consecutive SSRCs from `ssrc` on.
    pub(super) const fn new(ssrc: u32) -> Self {
        Self { ssrc, sections: Vec::new(), audio: None, video: Vec::new(), level: 127 }
    }

    pub(super) fn add(&mut self, kind: MediaKind, layers: usize) {
        let stream = |index: usize| Stream { ssrc: self.ssrc.wrapping_add(index as u32), ..Stream::default() };
        match kind {
            MediaKind::Audio => self.audio = Some(stream(0)),
            MediaKind::Video => self.video = (1..=layers).map(stream).collect(),
        }
        self.sections.push(kind);
    }

    /// Whether an answer accepts all sections.
    pub(super) fn is_accepted(&self, answer: &str) -> bool {
        answer.matches("\na=recvonly").count() >= self.sections.len()
    }

    /// The offer, whose track ids are `audio` and `video`.
    pub(super) fn offer(&self, (ufrag, pwd, fingerprint): (&str, &str, &str)) -> String {
        let transport = format!(
            "c=IN IP4 0.0.0.0\na=ice-ufrag:{ufrag}\na=ice-pwd:{pwd}\na=fingerprint:sha-256 {fingerprint}\na=setup:active\n"
        );
        let common = format!(
            "{transport}a=sendonly\na=rtcp-mux\na=rtcp-rsize\na=extmap:{MID} urn:ietf:params:rtp-hdrext:sdes:mid\n"
        );
        let mids: String =
            self.sections.iter().map(|kind| if *kind == MediaKind::Audio { " 1" } else { " 2" }).collect();
        let (mut audio, mut video) = (String::new(), String::new());
        let mut text = format!(
            "v=0\no=- 1 1 IN IP4 127.0.0.1\ns=-\nt=0 0\na=group:BUNDLE 0{mids}\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\n{transport}a=mid:0\na=sctp-port:5000\n"
        );
        if let Some(Stream { ssrc, .. }) = &self.audio {
            let _ = write!(
                audio,
                "m=audio 9 UDP/TLS/RTP/SAVPF {OPUS}\n{common}a=mid:1\na=msid:- audio\na=rtpmap:{OPUS} opus/48000/2\na=rtcp-fb:{OPUS} nack\n\
                 a=extmap:{LEVEL} urn:ietf:params:rtp-hdrext:ssrc-audio-level\na=ssrc:{ssrc} cname:rtmp\n"
            );
        }
        if let Some(Stream { ssrc, .. }) = self.video.first() {
            let _ = write!(
                video,
                "m=video 9 UDP/TLS/RTP/SAVPF {H264}\n{common}a=mid:2\na=msid:- video\na=rtpmap:{H264} H264/90000\na=rtcp-fb:{H264} nack\n\
                 a=fmtp:{H264} level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\n\
                 a=extmap:{RID} urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\n"
            );
            let rids: Vec<String> = RIDS.iter().take(self.video.len()).map(char::to_string).collect();
            let _ = match rids.len() {
                1 => writeln!(video, "a=ssrc:{ssrc} cname:rtmp"),
                _ => writeln!(video, "a=rid:{} send\na=simulcast:send {}", rids.join(" send\na=rid:"), rids.join(";")),
            };
        }
        text.extend(self.sections.iter().map(|kind| if *kind == MediaKind::Audio { &*audio } else { &*video }));
        text.replace('\n', "\r\n")
    }

    pub(super) fn opus(&mut self, at_ms: u32, payload: &[u8], mut send: impl FnMut(&[u8])) {
        if let Some(stream) = &mut self.audio {
            let at_ms = stream.advance(at_ms);
            send(stream.packet(OPUS, at_ms.wrapping_mul(48), [MID << 4, b'1', LEVEL << 4, self.level], payload));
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
        let extensions =
            if self.video.len() > 1 { [MID << 4, b'2', RID << 4, RIDS[layer] as u8] } else { [MID << 4, b'2', 0, 0] };
        let Some(stream) = self.video.get_mut(layer) else { return Ok(()) };
        let payloads = stream.packetizer.payloads(tag)?;
        let at_ms = if payloads.is_empty() { at_ms } else { stream.advance(at_ms) };
        for (index, payload) in payloads.iter().enumerate() {
            let marker = u8::from(index + 1 == payloads.len()) << 7;
            send(stream.packet(marker | H264, at_ms.wrapping_mul(90), extensions, payload));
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
                (stream.packets, stream.octets),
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
        let (mut streams, mut nack, mut resent) = (Streams::new(7), Vec::new(), Vec::new());
        streams.add(MediaKind::Audio, 1);
        (0..65_540).for_each(|number| streams.opus(number * 20, &[1], |_| {}));
        rtcp::nack(&mut nack, 1, 7, &[60_000, 65_535, 3, 4]);
        streams.feedback(&nack, |packet| resent.push(u16::from_be_bytes([packet[2], packet[3]])));
        assert_eq!(resent, [65_535, 3]);
    }
}
