//! The RTP streams of a sender: their offer, packets, retransmissions and sender reports.

use starling_media::packet::rtcp::{self, RtcpItem};
use starling_rtmp::RtmpError;
use starling_rtmp::h264::Packetizer;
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
}

impl Stream {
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
    audio: Option<Stream>,
    /// From the lowest layer.
    video: Vec<Stream>,
    pub(super) level: u8,
}

impl Streams {
    /// The streams have consecutive SSRCs after `ssrc`.
    pub(super) fn new(has_audio: bool, layers: usize, ssrc: u32) -> Self {
        let stream = |index: usize| Stream { ssrc: ssrc.wrapping_add(index as u32), ..Stream::default() };
        Self { audio: has_audio.then(|| stream(0)), video: (1..=layers).map(stream).collect(), level: 127 }
    }

    /// The offer, whose track ids are `audio` and `video`.
    pub(super) fn offer(&self, (ufrag, pwd, fingerprint): (&str, &str, &str)) -> String {
        let transport = format!(
            "c=IN IP4 0.0.0.0\na=ice-ufrag:{ufrag}\na=ice-pwd:{pwd}\na=fingerprint:sha-256 {fingerprint}\na=setup:active\n"
        );
        let common = format!(
            "{transport}a=sendonly\na=rtcp-mux\na=rtcp-rsize\na=extmap:{MID} urn:ietf:params:rtp-hdrext:sdes:mid\n"
        );
        let mids = [(true, " 0"), (self.audio.is_some(), " 1"), (!self.video.is_empty(), " 2")];
        let mids: String = mids.into_iter().filter_map(|(exists, mid)| exists.then_some(mid)).collect();
        let mut text = format!(
            "v=0\no=- 1 1 IN IP4 127.0.0.1\ns=-\nt=0 0\na=group:BUNDLE{mids}\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\n{transport}a=mid:0\na=sctp-port:5000\n"
        );
        if let Some(Stream { ssrc, .. }) = &self.audio {
            let _ = write!(
                text,
                "m=audio 9 UDP/TLS/RTP/SAVPF {OPUS}\n{common}a=mid:1\na=msid:- audio\na=rtpmap:{OPUS} opus/48000/2\na=rtcp-fb:{OPUS} nack\n\
                 a=extmap:{LEVEL} urn:ietf:params:rtp-hdrext:ssrc-audio-level\na=ssrc:{ssrc} cname:rtmp\n"
            );
        }
        if let Some(Stream { ssrc, .. }) = self.video.first() {
            let _ = write!(
                text,
                "m=video 9 UDP/TLS/RTP/SAVPF {H264}\n{common}a=mid:2\na=msid:- video\na=rtpmap:{H264} H264/90000\na=rtcp-fb:{H264} nack\n\
                 a=fmtp:{H264} level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\n\
                 a=extmap:{RID} urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\n"
            );
            let rids: Vec<String> = RIDS.iter().take(self.video.len()).map(char::to_string).collect();
            let _ = match rids.len() {
                1 => writeln!(text, "a=ssrc:{ssrc} cname:rtmp"),
                _ => writeln!(text, "a=rid:{} send\na=simulcast:send {}", rids.join(" send\na=rid:"), rids.join(";")),
            };
        }
        text.replace('\n', "\r\n")
    }

    pub(super) fn opus(&mut self, at_ms: u32, payload: &[u8], mut send: impl FnMut(&[u8])) {
        if let Some(stream) = &mut self.audio {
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
        let (mut streams, mut nack, mut resent) = (Streams::new(true, 0, 7), Vec::new(), Vec::new());
        (0..65_540).for_each(|number| streams.opus(number * 20, &[1], |_| {}));
        rtcp::nack(&mut nack, 1, 7, &[60_000, 65_535, 3, 4]);
        streams.feedback(&nack, |packet| resent.push(u16::from_be_bytes([packet[2], packet[3]])));
        assert_eq!(resent, [65_535, 3]);
    }
}
