//! SDP offers of a client, and the parts of answers that it uses: one bundled connection with fixed payload types and extension ids.

use crate::options::{ClientOptions, Codec, Feedback, MediaKind, Publication};
use starling_media::codec::IceCredentials;
use starling_media::transport::client::RemoteDescription;
use starling_protocol::livekit::AddTrackRequest;
use std::fmt::Write as _;

/// Payload type of redundant audio.
pub const RED: u8 = 63;
/// Payload type of video retransmissions.
pub const RTX: u8 = 97;
/// Id of the header extension of RFC 6464.
pub const AUDIO_LEVEL: u8 = 1;
const SEND_TIME: u8 = 2;
/// Id of the header extension for transport-wide feedback.
pub const TRANSPORT_SEQUENCE: u8 = 3;
/// Id of the header extension with a track's section.
pub const MID: u8 = 4;
/// Id of the header extension with a simulcast layer.
pub const RID: u8 = 10;
/// The same in retransmissions.
pub const REPAIRED_RID: u8 = 11;
/// LiveKit's names of simulcast layers, from the lowest.
pub const RIDS: [&str; 3] = ["q", "h", "f"];
/// Most sections that a client offers; in a larger room it receives only some of the tracks.
const SECTIONS_MAX: usize = 500;
/// Mids below this one are for published tracks.
const RECEIVED_MID: usize = 10;

/// Published track.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalTrack {
    /// Media type.
    pub kind: MediaKind,
    /// SSRCs of media and of retransmissions, for each layer.
    pub ssrcs: Vec<(u32, u32)>,
    /// Its section: one digit.
    pub mid: u8,
    /// Its announcement.
    pub request: AddTrackRequest,
}

impl LocalTrack {
    /// A track with a new id and new SSRCs.
    #[must_use]
    pub fn new(Publication { codec, mut request }: Publication, mid: u8) -> Self {
        request.cid = format!("{}-{:08x}", codec.kind().name(), rand::random::<u32>());
        let ssrcs = (0..request.layers.len().clamp(1, RIDS.len())).map(|_| rand::random()).collect();
        Self { kind: codec.kind(), ssrcs, mid, request }
    }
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
    /// SSRC of its retransmissions.
    pub rtx_ssrc: Option<u32>,
}

/// Media sections of all offers, after that of the data channels. Sections are only appended.
#[derive(Clone, Debug)]
pub(super) struct Sections {
    pub(super) published: Vec<LocalTrack>,
    /// Mid and codec of each section.
    all: Vec<(usize, Codec)>,
    feedback: Feedback,
}

impl Sections {
    /// Sections for the published tracks, and for a subscriber one received audio track.
    pub(super) fn new(options: &ClientOptions) -> Self {
        let mut sections = Self { published: Vec::new(), all: Vec::new(), feedback: options.feedback };
        for track in &options.tracks {
            sections.publish(track.clone());
        }
        sections.add(options.subscribes.into(), 0);
        sections
    }

    /// `None` for a tenth track.
    pub(super) fn publish(&mut self, track: Publication) -> Option<&LocalTrack> {
        let mid = Some(self.published.len() + 1).filter(|mid| *mid < RECEIVED_MID)?;
        self.all.push((mid, track.codec));
        self.published.push(LocalTrack::new(track, mid as u8));
        self.published.last()
    }

    /// Adds sections for received tracks.
    pub(super) fn add(&mut self, audios: u32, videos: u32) {
        for (codec, count) in [(Codec::Opus, audios), (Codec::Vp8, videos)] {
            let places = self.all.len()..SECTIONS_MAX - 1;
            self.all.extend(places.take(count as usize).map(|place| (RECEIVED_MID + place, codec)));
        }
    }

    /// Creates an offer with this ICE user name fragment, password and fingerprint. The client is always the DTLS client, a role that
    /// LiveKit's server would take after `actpass`.
    pub(super) fn offer(
        &self,
        (IceCredentials { ufrag, pwd }, fingerprint): (&IceCredentials, String),
        version: u32,
    ) -> String {
        let mut text = format!("v=0\r\no=- 1 {version} IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0");
        for (mid, _) in &self.all {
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

        for &(mid, codec) in &self.all {
            let kind = codec.kind();
            let track = self.published.get(mid - 1);
            let name = kind.name();
            let payload_type = codec as u8;
            let repair = match kind {
                MediaKind::Audio => track.is_none_or(|track| !track.request.disable_red).then_some(RED),
                MediaKind::Video => Some(RTX),
            };
            let repair = if self.feedback == Feedback::Browser { repair } else { None };
            let listed = repair.map(|repair| format!(" {repair}")).unwrap_or_default();
            let g711 = if kind == MediaKind::Audio && track.is_none() { " 0 8" } else { "" };

            let encoding = match codec {
                Codec::Opus => "opus/48000/2",
                Codec::Vp8 => "VP8/90000",
                Codec::H264 => "H264/90000",
            };

            let _ = write!(
                text,
                "m={name} 9 UDP/TLS/RTP/SAVPF {payload_type}{listed}{g711}\r\n{transport}a=mid:{mid}\r\na=rtcp-mux\r\n\
                 a=rtpmap:{payload_type} {encoding}\r\n"
            );

            if !g711.is_empty() {
                text.push_str("a=rtpmap:0 PCMU/8000\r\na=rtpmap:8 PCMA/8000\r\n");
            }

            if codec == Codec::H264 {
                let _ = write!(
                    text,
                    "a=fmtp:{payload_type} level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\r\n"
                );
            }

            match self.feedback {
                Feedback::None => {}
                Feedback::Nack => write_feedback(&mut text, codec, &["nack"]),
                Feedback::Browser => write_like_browser(&mut text, codec, repair, track.is_some()),
            }

            match track {
                Some(track) => write_sources(&mut text, track, repair == Some(RTX)),
                None => text.push_str("a=recvonly\r\n"),
            }
        }

        text
    }
}

/// Writes these kinds of feedback, and the header extensions that describe a packet.
fn write_feedback(text: &mut String, codec: Codec, feedback: &[&str]) {
    for name in feedback {
        let _ = write!(text, "a=rtcp-fb:{} {name}\r\n", codec as u8);
    }
    let own = if codec == Codec::Opus { (AUDIO_LEVEL, "ssrc-audio-level") } else { (RID, "sdes:rtp-stream-id") };
    for (id, name) in [(MID, "sdes:mid"), own] {
        let _ = write!(text, "a=extmap:{id} urn:ietf:params:rtp-hdrext:{name}\r\n");
    }
    text.push_str("a=rtcp-rsize\r\n");
}

/// Writes the feedback, the repair format and the header extensions that Chromium offers and servers use.
fn write_like_browser(text: &mut String, codec: Codec, repair: Option<u8>, is_sent: bool) {
    let kind = codec.kind();
    let media = codec as u8;
    let feedback: &[&str] = match kind {
        MediaKind::Audio if is_sent => &["transport-cc"],
        MediaKind::Audio => &["transport-cc", "nack"],
        MediaKind::Video => &["transport-cc", "goog-remb", "nack", "nack pli", "ccm fir"],
    };
    write_feedback(text, codec, feedback);

    let _ = match repair {
        Some(RED) => write!(text, "a=rtpmap:{RED} red/48000/2\r\na=fmtp:{RED} {media}/{media}\r\n"),
        Some(_) => write!(text, "a=rtpmap:{RTX} rtx/90000\r\na=fmtp:{RTX} apt={media}\r\n"),
        None => Ok(()),
    };

    let _ = write!(
        text,
        "a=extmap:{TRANSPORT_SEQUENCE} http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01\r\n"
    );

    let _ = match kind {
        MediaKind::Audio => write!(text, "a=fmtp:{media} minptime=10;useinbandfec=1\r\n"),
        MediaKind::Video => write!(
            text,
            "a=extmap:{SEND_TIME} http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time\r\n\
             a=extmap:{REPAIRED_RID} urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id\r\n"
        ),
    };
}

/// Writes the SSRCs of a track. Simulcast has RIDs instead, as in browsers.
fn write_sources(text: &mut String, track: &LocalTrack, has_rtx: bool) {
    let _ = write!(text, "a=sendonly\r\na=msid:- {}\r\n", track.request.cid);
    let _ = match track.ssrcs[..] {
        [(ssrc, rtx)] if has_rtx => {
            write!(text, "a=ssrc-group:FID {ssrc} {rtx}\r\na=ssrc:{ssrc} cname:client\r\na=ssrc:{rtx} cname:client\r\n")
        }
        [(ssrc, _)] => write!(text, "a=ssrc:{ssrc} cname:client\r\n"),
        _ => {
            let rids = &RIDS[..track.ssrcs.len()];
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
    /// Number of the published tracks that the server accepts.
    pub(super) accepted: usize,
}

/// Parses an answer; `None` if it is invalid. `sid_of` returns the track of a mid.
pub(super) fn read_answer(text: &str, sid_of: impl Fn(&str) -> Option<String>) -> Option<Answer> {
    let mut answer = Answer::default();
    for section in text.split("\nm=") {
        let mut mid = "";
        let mut ssrc = None;
        let mut rtx_ssrc = None;
        let mut direction = "";
        let mut has_red = false;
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
                "ssrc-group" if value.starts_with("FID ") => {
                    ssrc = number(1);
                    rtx_ssrc = number(2);
                }
                "rtpmap" => has_red |= number(0) == Some(RED.into()),
                "recvonly" | "inactive" => direction = key,
                _ => {}
            }
        }

        answer.accepted += usize::from(direction == "recvonly");
        answer.accepts_red |= has_red && direction == "recvonly";
        if direction.is_empty()
            && let Some(ssrc) = ssrc
            && let Some(sid) = sid_of(mid)
        {
            let kind = if section.starts_with("video") { MediaKind::Video } else { MediaKind::Audio };
            answer.tracks.push(RemoteTrack { kind, sid, ssrc, rtx_ssrc });
        }
    }

    (!answer.remote.fingerprint.is_empty() && !answer.remote.pwd.is_empty()).then_some(answer)
}

/// Priority and address of a UDP candidate, with or without the `candidate:` prefix.
pub(super) fn read_candidate(line: &str) -> Option<(u32, std::net::SocketAddr)> {
    let mut words = line.split_ascii_whitespace().skip(2);
    let transport = words.next()?;
    let priority = words.next()?;
    let ip = words.next()?;
    let port = words.next()?;
    let address = std::net::SocketAddr::new(ip.parse().ok()?, port.parse().ok()?);
    transport.eq_ignore_ascii_case("udp").then_some((priority.parse().ok()?, address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_keep_their_mids_when_offers_grow() {
        let track = |codec, layers| Publication {
            codec,
            request: AddTrackRequest { layers: vec![Default::default(); layers], ..Default::default() },
        };
        let identity = "ada".into();
        let tracks = vec![track(Codec::Opus, 0), track(Codec::Vp8, 3)];
        let options =
            ClientOptions { identity, tracks, subscribes: true, feedback: Feedback::Browser, is_migratable: true };
        let mut sections = Sections::new(&options);
        let ice = IceCredentials { ufrag: "clnt".into(), pwd: "pwd".into() };
        let first = sections.offer((&ice, "AB:CD".into()), 1);

        sections.add(2, 1);
        sections.publish(track(Codec::H264, 1));
        let second = sections.offer((&ice, "AB:CD".into()), 2);
        let media = |text: &str| -> Vec<String> {
            text.lines().filter(|line| line.starts_with("m=")).map(|line| line[..7].to_owned()).collect()
        };
        assert_eq!(media(&first), ["m=appli", "m=audio", "m=video", "m=audio"]);
        assert_eq!(media(&second)[..4], media(&first)[..]);
        assert!(
            second.contains("a=group:BUNDLE 0 1 2 12 13 14 15 3\r\n") && second.contains("a=simulcast:send q;h;f\r\n")
        );

        sections.add(u32::MAX, u32::MAX);
        assert_eq!(sections.all.len() + 1, SECTIONS_MAX);
    }

    #[test]
    fn an_answer_is_parsed_into_server_and_tracks() {
        let text = "v=0\r\nm=application 9 x\r\na=ice-ufrag:0srv\r\na=ice-pwd:secret\r\na=fingerprint:sha-256 AB\r\n\
                    a=mid:0\r\na=candidate:1 1 udp 77 127.0.0.1 7882 typ host\r\na=candidate:2 1 tcp 5 127.0.0.1 7881 \
                    typ host tcptype passive\r\nm=audio 9 x\r\na=mid:3\r\na=rtpmap:63 red/48000/2\r\na=ssrc:99 cname:a\r\n\
                    m=video 9 x\r\na=mid:4\r\na=ssrc:8 cname:a\r\na=ssrc:7 cname:a\r\na=ssrc-group:FID 7 8\r\n\
                    m=video 9 x\r\na=mid:5\r\na=ssrc:6 cname:a\r\na=inactive\r\n";

        let Answer { remote, tracks, accepts_red, .. } = read_answer(text, |mid| Some(format!("TR_{mid}"))).unwrap();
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
