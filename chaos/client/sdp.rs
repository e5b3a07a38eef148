//! SDP offers of a client, and the parts of answers that it uses: one bundled connection with fixed payload types and extension ids.

use crate::options::{ClientOptions, MediaKind};
use crate::peer::RemoteDescription;
use std::fmt::Write as _;

/// Payload types of redundant audio and of video retransmissions.
pub(crate) const RED: u8 = 63;
pub(crate) const RTX: u8 = 97;
/// Ids of header extensions.
pub(crate) const AUDIO_LEVEL: u8 = 1;
const SEND_TIME: u8 = 2;
pub(crate) const TRANSPORT_SEQUENCE: u8 = 3;
pub(crate) const MID: u8 = 4;
pub(crate) const RID: u8 = 10;
pub(crate) const REPAIRED_RID: u8 = 11;
/// LiveKit's names of simulcast layers, from the lowest.
pub(crate) const RIDS: [&str; 3] = ["q", "h", "f"];
/// Most sections that a client offers; in a larger room it receives only some of the tracks.
const SECTIONS_MAX: usize = 500;

/// Published track.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalTrack {
    /// Media type.
    pub kind: MediaKind,
    /// SSRCs of media and of retransmissions, for each layer.
    pub ssrcs: Vec<(u32, u32)>,
    pub(crate) cid: String,
    /// One digit: published tracks have the first sections.
    pub(crate) mid: u8,
}

/// Received track.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteTrack {
    /// Media type.
    pub kind: MediaKind,
    /// Track sid.
    pub sid: String,
    /// SSRC of the media.
    pub ssrc: u32,
    pub(crate) rtx_ssrc: Option<u32>,
}

/// Media sections of all offers: data channels, published tracks, received tracks. Sections are only appended; the position of a
/// section is its mid.
#[derive(Clone, Debug)]
pub(super) struct Sections {
    pub(super) published: Vec<LocalTrack>,
    received: Vec<MediaKind>,
    has_feedback: bool,
    sends_red: bool,
}

impl Sections {
    /// Sections for data channels, the published tracks and one received audio track.
    pub(super) fn new(options: &ClientOptions) -> Self {
        let layers = [(MediaKind::Audio, options.microphone.iter().len()), (MediaKind::Video, options.camera.len())];
        let track = |((kind, layers), mid): ((MediaKind, usize), u8)| {
            let ssrcs = (0..layers).map(|_| rand::random()).collect();
            LocalTrack { kind, ssrcs, cid: format!("{}-{:08x}", kind.name(), rand::random::<u32>()), mid }
        };
        Self {
            published: layers.into_iter().filter(|(_, layers)| *layers > 0).zip(1..).map(track).collect(),
            received: vec![MediaKind::Audio],
            has_feedback: options.has_feedback,
            sends_red: options.microphone.is_some_and(|microphone| microphone.has_red),
        }
    }

    fn len(&self) -> usize {
        1 + self.published.len() + self.received.len()
    }

    /// Adds sections for received tracks.
    pub(super) fn add(&mut self, audios: u32, videos: u32) {
        for (kind, count) in [(MediaKind::Audio, audios), (MediaKind::Video, videos)] {
            let count = (count as usize).min(SECTIONS_MAX - self.len());
            self.received.extend(std::iter::repeat_n(kind, count));
        }
    }

    /// Creates an offer with this ICE user name fragment, password and fingerprint. The client is always the DTLS client, a role that
    /// LiveKit's server would take after `actpass`.
    pub(super) fn offer(&self, (ufrag, pwd, fingerprint): (&str, &str, &str), version: u32) -> String {
        let mut text = format!("v=0\r\no=- 1 {version} IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE");
        for mid in 0..self.len() {
            let _ = write!(text, " {mid}");
        }
        let transport = format!(
            "c=IN IP4 0.0.0.0\r\na=ice-ufrag:{ufrag}\r\na=ice-pwd:{pwd}\r\na=fingerprint:sha-256 {fingerprint}\r\na=setup:active\r\n"
        );
        let _ = write!(
            text,
            "\r\na=ice-options:trickle\r\na=msid-semantic: WMS *\r\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n\
             {transport}a=mid:0\r\na=sctp-port:5000\r\na=max-message-size:262144\r\n"
        );
        let published = self.published.iter().map(|track| (track.kind, Some(track)));
        for ((kind, track), mid) in published.chain(self.received.iter().map(|kind| (*kind, None))).zip(1..) {
            let (name, payload_type) = (kind.name(), kind.payload_type());
            let repair = match kind {
                MediaKind::Audio => (track.is_none() || self.sends_red).then_some(RED),
                MediaKind::Video => Some(RTX),
            };
            let repair = repair.filter(|_| self.has_feedback);
            let listed = repair.map(|repair| format!(" {repair}")).unwrap_or_default();
            let encoding = if kind == MediaKind::Audio { "opus/48000/2" } else { "VP8/90000" };
            let _ = write!(
                text,
                "m={name} 9 UDP/TLS/RTP/SAVPF {payload_type}{listed}\r\n{transport}a=mid:{mid}\r\na=rtcp-mux\r\n\
                 a=rtpmap:{payload_type} {encoding}\r\n"
            );
            if self.has_feedback {
                write_feedback(&mut text, kind, repair, track.is_some());
            }
            match track {
                Some(track) => write_sources(&mut text, track, repair == Some(RTX)),
                None => text.push_str("a=recvonly\r\n"),
            }
        }
        text
    }
}

/// Writes the feedback, the repair format and the header extensions that Chromium offers and servers use.
fn write_feedback(text: &mut String, kind: MediaKind, repair: Option<u8>, is_sent: bool) {
    let media = kind.payload_type();
    let feedback: &[&str] = match kind {
        MediaKind::Audio if is_sent => &["transport-cc"],
        MediaKind::Audio => &["transport-cc", "nack"],
        MediaKind::Video => &["transport-cc", "goog-remb", "nack", "nack pli", "ccm fir"],
    };
    for name in feedback {
        let _ = write!(text, "a=rtcp-fb:{media} {name}\r\n");
    }
    let _ = match repair {
        Some(RED) => write!(text, "a=rtpmap:{RED} red/48000/2\r\na=fmtp:{RED} {media}/{media}\r\n"),
        Some(_) => write!(text, "a=rtpmap:{RTX} rtx/90000\r\na=fmtp:{RTX} apt={media}\r\n"),
        None => Ok(()),
    };
    let _ = write!(
        text,
        "a=rtcp-rsize\r\na=extmap:{MID} urn:ietf:params:rtp-hdrext:sdes:mid\r\n\
         a=extmap:{TRANSPORT_SEQUENCE} http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01\r\n"
    );
    let _ = match kind {
        MediaKind::Audio => write!(
            text,
            "a=fmtp:{media} minptime=10;useinbandfec=1\r\na=extmap:{AUDIO_LEVEL} urn:ietf:params:rtp-hdrext:ssrc-audio-level\r\n"
        ),
        MediaKind::Video => write!(
            text,
            "a=extmap:{SEND_TIME} http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time\r\n\
             a=extmap:{RID} urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\r\n\
             a=extmap:{REPAIRED_RID} urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id\r\n"
        ),
    };
}

/// Writes the SSRCs of a track. Simulcast has RIDs instead, as in browsers.
fn write_sources(text: &mut String, track: &LocalTrack, has_rtx: bool) {
    let _ = write!(text, "a=sendonly\r\na=msid:- {}\r\n", track.cid);
    let _ = match track.ssrcs[..] {
        [(ssrc, rtx)] if has_rtx => {
            write!(text, "a=ssrc-group:FID {ssrc} {rtx}\r\na=ssrc:{ssrc} cname:client\r\na=ssrc:{rtx} cname:client\r\n")
        }
        [(ssrc, _)] => write!(text, "a=ssrc:{ssrc} cname:client\r\n"),
        _ => {
            let rids = &RIDS[..track.ssrcs.len().min(RIDS.len())];
            rids.iter().for_each(|rid| text.extend(["a=rid:", rid, " send\r\n"]));
            write!(text, "a=simulcast:send {}\r\n", rids.join(";"))
        }
    };
}

/// The parts of an answer that a client uses.
#[derive(Debug, Default)]
pub(super) struct Answer {
    pub(super) remote: RemoteDescription,
    pub(super) tracks: Vec<RemoteTrack>,
    /// The server accepts RED from the microphone.
    pub(super) accepts_red: bool,
}

/// Parses an answer; `None` if it is invalid. `sid_of` returns the track of a mid.
pub(super) fn read_answer(text: &str, sid_of: impl Fn(&str) -> Option<String>) -> Option<Answer> {
    let mut answer = Answer::default();
    for section in text.split("\nm=") {
        let (mut mid, mut ssrc, mut rtx_ssrc, mut direction, mut has_red) = ("", None, None, "", false);
        for line in section.lines().filter_map(|line| line.strip_prefix("a=")) {
            let (key, value) = line.trim_end().split_once(':').unwrap_or((line.trim_end(), ""));
            let number = |position| value.split(' ').nth(position)?.parse::<u32>().ok();
            match key {
                "ice-ufrag" => value.clone_into(&mut answer.remote.ufrag),
                "ice-pwd" => value.clone_into(&mut answer.remote.pwd),
                "fingerprint" => answer.remote.fingerprint = value.strip_prefix("sha-256 ")?.to_owned(),
                "candidate" => answer.remote.candidates.extend(read_candidate(value)),
                "mid" => mid = value,
                "ssrc" => ssrc = ssrc.or(Some(number(0)?)),
                "ssrc-group" if value.starts_with("FID ") => (ssrc, rtx_ssrc) = (number(1), number(2)),
                "rtpmap" => has_red |= number(0) == Some(RED.into()),
                "recvonly" | "inactive" => direction = key,
                _ => {}
            }
        }
        answer.accepts_red |= has_red && direction == "recvonly";
        if let Some((ssrc, sid)) = ssrc.filter(|_| direction.is_empty()).zip(sid_of(mid)) {
            let kind = if section.starts_with("video") { MediaKind::Video } else { MediaKind::Audio };
            answer.tracks.push(RemoteTrack { kind, sid, ssrc, rtx_ssrc });
        }
    }
    (!answer.remote.fingerprint.is_empty() && !answer.remote.pwd.is_empty()).then_some(answer)
}

/// Priority and address of a UDP candidate, with or without the `candidate:` prefix.
pub(super) fn read_candidate(line: &str) -> Option<(u32, std::net::SocketAddr)> {
    let mut words = line.split_ascii_whitespace().skip(2);
    let (transport, priority, ip, port) = (words.next()?, words.next()?, words.next()?, words.next()?);
    let address = std::net::SocketAddr::new(ip.parse().ok()?, port.parse().ok()?);
    transport.eq_ignore_ascii_case("udp").then_some((priority.parse().ok()?, address))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::{Microphone, SIMULCAST};

    #[test]
    fn sections_keep_their_mids_when_offers_grow() {
        let microphone = Some(Microphone { bitrate: 48_000, has_red: true, speaks: true });
        let identity = "ada".into();
        let mut sections = Sections::new(&ClientOptions {
            identity,
            microphone,
            camera: SIMULCAST,
            has_feedback: true,
            is_migratable: true,
        });
        let first = sections.offer(("clnt", "pwd", "AB:CD"), 1);
        sections.add(2, 1);
        let second = sections.offer(("clnt", "pwd", "AB:CD"), 2);
        let media = |text: &str| -> Vec<String> {
            text.lines().filter(|line| line.starts_with("m=")).map(|line| line[..7].to_owned()).collect()
        };
        assert_eq!(media(&first), ["m=appli", "m=audio", "m=video", "m=audio"]);
        assert_eq!(media(&second)[..4], media(&first)[..]);
        assert!(second.contains("a=group:BUNDLE 0 1 2 3 4 5 6\r\n") && second.contains("a=simulcast:send q;h;f\r\n"));
        sections.add(u32::MAX, u32::MAX);
        assert_eq!(sections.len(), SECTIONS_MAX);
    }

    #[test]
    fn an_answer_is_parsed_into_server_and_tracks() {
        let text = "v=0\r\nm=application 9 x\r\na=ice-ufrag:0srv\r\na=ice-pwd:secret\r\na=fingerprint:sha-256 AB\r\n\
                    a=mid:0\r\na=candidate:1 1 udp 77 127.0.0.1 7882 typ host\r\na=candidate:2 1 tcp 5 127.0.0.1 7881 \
                    typ host tcptype passive\r\nm=audio 9 x\r\na=mid:3\r\na=rtpmap:63 red/48000/2\r\na=ssrc:99 cname:a\r\n\
                    m=video 9 x\r\na=mid:4\r\na=ssrc:8 cname:a\r\na=ssrc:7 cname:a\r\na=ssrc-group:FID 7 8\r\n\
                    m=video 9 x\r\na=mid:5\r\na=ssrc:6 cname:a\r\na=inactive\r\n";
        let Answer { remote, tracks, accepts_red } = read_answer(text, |mid| Some(format!("TR_{mid}"))).unwrap();
        assert_eq!((remote.ufrag.as_str(), remote.fingerprint.as_str(), accepts_red), ("0srv", "AB", false));
        assert_eq!(remote.candidates, [(77, ([127, 0, 0, 1], 7882).into())]);
        let audio = RemoteTrack { kind: MediaKind::Audio, sid: "TR_3".into(), ssrc: 99, rtx_ssrc: None };
        let video = RemoteTrack { kind: MediaKind::Video, sid: "TR_4".into(), ssrc: 7, rtx_ssrc: Some(8) };
        assert_eq!(tracks, [audio, video]);
    }

    #[test]
    fn an_invalid_answer_is_rejected() {
        for text in ["", "v=0\r\n", "a=fingerprint:sha-1 AB\r\n", "a=ssrc:x y\r\n"] {
            assert!(read_answer(text, |_| None).is_none());
        }
    }
}
