//! Codecs, header extensions, and the tables of negotiated sections that signalling passes to the media plane.

use crate::id::TrackKey;

/// Kind of media.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Kind {
    /// Audio.
    Audio,
    /// Video.
    Video,
}

/// A codec or payload format that Starling forwards. RTX is not among them: it only retransmits one of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Codec {
    /// RFC 7587.
    Opus,
    /// Redundant audio (RFC 2198) with Opus blocks.
    Red,
    /// G.711 µ-law.
    Pcmu,
    /// G.711 A-law.
    Pcma,
    /// RFC 7741.
    Vp8,
    /// RFC 9628.
    Vp9,
    /// RFC 6184.
    H264,
    /// AV1 RTP payload format.
    Av1,
    /// RFC 7798.
    H265,
}

impl Codec {
    /// Audio or video.
    #[must_use]
    pub const fn kind(self) -> Kind {
        match self {
            Self::Opus | Self::Red | Self::Pcmu | Self::Pcma => Kind::Audio,
            Self::Vp8 | Self::Vp9 | Self::H264 | Self::Av1 | Self::H265 => Kind::Video,
        }
    }

    /// RTP clock rate in Hz.
    #[must_use]
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Opus | Self::Red => 48_000,
            Self::Pcmu | Self::Pcma => 8_000,
            _ => 90_000,
        }
    }

    /// The encoding name of `a=rtpmap`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Opus => "opus",
            Self::Red => "red",
            Self::Pcmu => "PCMU",
            Self::Pcma => "PCMA",
            Self::Vp8 => "VP8",
            Self::Vp9 => "VP9",
            Self::H264 => "H264",
            Self::Av1 => "AV1",
            Self::H265 => "H265",
        }
    }

    /// The MIME type of LiveKit's `TrackInfo`, for example `video/VP8`.
    #[must_use]
    pub fn mime(self) -> String {
        match self.kind() {
            Kind::Audio => format!("audio/{}", self.name()),
            Kind::Video => format!("video/{}", self.name()),
        }
    }

    /// Parses a MIME type or a codec name, ignoring case.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let name = text.rsplit('/').next().unwrap_or(text);
        [Self::Opus, Self::Red, Self::Pcmu, Self::Pcma, Self::Vp8, Self::Vp9, Self::H264, Self::Av1, Self::H265]
            .into_iter()
            .find(|codec| codec.name().eq_ignore_ascii_case(name))
    }
}

/// One negotiated payload type of a section.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Payload {
    /// RTP payload type, 0 to 127.
    pub pt: u8,
    /// Payload type of its retransmissions (RFC 4588), if negotiated.
    pub rtx_pt: Option<u8>,
    /// Its codec.
    pub codec: Codec,
    /// The `a=fmtp` parameters, without the payload type.
    pub fmtp: String,
    /// Whether NACK is negotiated (`a=rtcp-fb … nack`).
    pub nack: bool,
    /// Whether transport-wide feedback is negotiated: the header extension in this section, and `a=rtcp-fb …
    /// transport-cc`.
    pub transport_cc: bool,
}

/// Header extension ids (1 to 255) of one BUNDLE group; `None` if not negotiated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ExtensionIds {
    /// `urn:ietf:params:rtp-hdrext:sdes:mid`.
    pub mid: Option<u8>,
    /// `urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id`.
    pub rid: Option<u8>,
    /// `urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id`.
    pub repaired_rid: Option<u8>,
    /// Transport-wide congestion control, draft-holmer-rmcat-transport-wide-cc-extensions-01.
    pub transport_cc: Option<u8>,
    /// `http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time`.
    pub abs_send_time: Option<u8>,
    /// `urn:ietf:params:rtp-hdrext:ssrc-audio-level` (RFC 6464).
    pub audio_level: Option<u8>,
    /// AV1 dependency descriptor.
    pub dependency_descriptor: Option<u8>,
    /// `urn:3gpp:video-orientation`.
    pub video_orientation: Option<u8>,
    /// `http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time`.
    pub abs_capture_time: Option<u8>,
    /// `http://www.webrtc.org/experiments/rtp-hdrext/playout-delay`.
    pub playout_delay: Option<u8>,
}

/// An `m=` section in which the client sends a published track.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ReceiveSection {
    /// The section's `a=mid`.
    pub mid: String,
    /// The published track.
    pub track: TrackKey,
    /// Audio or video.
    pub kind: Kind,
    /// Accepted payload types, with the client's numbers.
    pub payloads: Vec<Payload>,
    /// Simulcast rids, lowest layer first; empty if the client uses no rids.
    pub rids: Vec<String>,
    /// SSRCs from `a=ssrc`, lowest layer first (`a=ssrc-group:SIM`), each with its RTX SSRC (`FID`). With rids, those that the layers had
    /// on an earlier connection, and 0 for a layer that has not sent yet.
    pub ssrcs: Vec<(u32, Option<u32>)>,
    /// The client's stream of FlexFEC packets, if negotiated.
    pub flexfec: Option<FlexFec>,
}

/// A stream of FlexFEC repair packets (`a=ssrc-group:FEC-FR`, RFC 5956 §4.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FlexFec {
    /// Payload type of the repair packets.
    pub pt: u8,
    /// SSRC of the repair packets.
    pub ssrc: u32,
    /// SSRC of the media.
    pub protected_ssrc: u32,
}

impl ReceiveSection {
    /// Whether lost packets can only be repaired by sending the same SRTP packet again: the section has audio without
    /// redundancy (RED) and without RTX.
    #[must_use]
    pub fn needs_repeated_audio(&self) -> bool {
        let is_repaired = |payload: &Payload| payload.codec == Codec::Red || payload.rtx_pt.is_some();
        self.kind == Kind::Audio && !self.payloads.iter().any(is_repaired)
    }
}

/// An `m=` section in which the server sends a subscribed track.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SendSection {
    /// The section's `a=mid`.
    pub mid: String,
    /// The subscribed track.
    pub track: TrackKey,
    /// Audio or video.
    pub kind: Kind,
    /// SSRC of the media.
    pub ssrc: u32,
    /// SSRC of the retransmissions.
    pub rtx_ssrc: u32,
    /// The subscriber's payload types, at most one for each codec.
    pub payloads: Vec<Payload>,
    /// Whether the server may add RED to plain Opus. End-to-end encrypted audio must not be repackaged: clients decrypt
    /// whole payloads.
    #[serde(default)]
    pub may_build_red: bool,
    /// Delay with which the client plays the video; `None` leaves it to the client.
    #[serde(default)]
    pub playout_delay: Option<PlayoutDelay>,
    /// Whether LiveKit's packet trailers are removed, because the client would pass them to its decoder.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strips_trailers: bool,
}

/// Shortest and longest delay between the reception of a video and its playback.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PlayoutDelay {
    /// Milliseconds.
    pub min_ms: u16,
    /// Milliseconds.
    pub max_ms: u16,
}

impl PlayoutDelay {
    /// The value of the header extension: two numbers of 12 bits, in units of 10 ms.
    #[must_use]
    pub fn encode(self) -> [u8; 3] {
        let units = |ms: u16| u32::from(ms / 10).min(0xfff);
        let [_, first, second, third] = ((units(self.min_ms) << 12) | units(self.max_ms)).to_be_bytes();
        [first, second, third]
    }
}

/// ICE user name fragment and password (RFC 8445 §5.3).
#[derive(Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct IceCredentials {
    /// User name fragment.
    pub ufrag: String,
    /// Password.
    pub pwd: String,
}

/// Omits the password: it would let any reader of a log take part in ICE.
impl std::fmt::Debug for IceCredentials {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("IceCredentials").field("ufrag", &self.ufrag).finish_non_exhaustive()
    }
}

/// DTLS role of the client, from `a=setup` (RFC 4145, RFC 5763 §5).
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Setup {
    /// The client starts the DTLS handshake.
    Active,
    /// The client expects the server to start the handshake. Starling is always the DTLS server, so such a connection
    /// ends at once.
    Passive,
}

/// Transport attributes of the remote description.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RemoteTransport {
    /// ICE credentials of the client.
    pub ice: IceCredentials,
    /// SHA-256 certificate fingerprint: upper-case hex pairs joined by colons.
    pub fingerprint: String,
    /// DTLS role of the client.
    pub setup: Setup,
    /// SCTP port (`a=sctp-port`), if data channels are negotiated.
    pub sctp_port: Option<u16>,
}

/// One local ICE candidate (RFC 8839 §5.1).
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Candidate {
    /// Passive TCP instead of UDP.
    pub tcp: bool,
    /// Address that clients connect to.
    pub address: std::net::SocketAddr,
    /// Server-reflexive (mapped by a NAT) instead of host.
    pub reflexive: bool,
}

/// Data channels, by label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Channel {
    /// `_reliable`: ordered, reliable.
    Reliable,
    /// `_lossy`: unordered, no retransmission.
    Lossy,
    /// `_data_track`: unordered, no retransmission.
    DataTrack,
    /// Any other label. The server only receives on such channels, and their messages are an application's own bytes.
    Custom,
}

impl Channel {
    /// LiveKit's channels, in the order in which the server opens them.
    pub const ALL: [Self; 3] = [Self::Reliable, Self::Lossy, Self::DataTrack];

    /// The channel's label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Reliable => "_reliable",
            Self::Lossy => "_lossy",
            Self::DataTrack => "_data_track",
            Self::Custom => "",
        }
    }

    /// Returns the channel with this label.
    #[must_use]
    pub fn from_label(label: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|channel| channel.label() == label)
    }
}

/// Origin of a new peer's data channels.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Channels {
    /// The client opens them.
    #[serde(rename = "Wait")]
    OpenedByClient,
    /// The server opens all of [`Channel::ALL`] once the client's SCTP association is up, on the streams 1, 3 and 5.
    /// This is the subscriber connection of protocol v0.
    #[serde(rename = "Open")]
    OpenedByServer,
    /// The client opened them on an earlier connection, on these SCTP streams. They are usable as soon as DTLS is
    /// established, and a new INIT restarts the client's association. An empty list equals [`Self::OpenedByClient`].
    #[serde(rename = "Known")]
    Existing(Vec<(u16, Channel)>),
    /// Both sides open all of [`Channel::ALL`] without messages, on the streams 100, 101 and 102. These are the negotiated
    /// channels (RFC 8832 §4) of LiveKit's protocol 18.
    Negotiated,
}

impl Channels {
    /// The streams of [`Self::OpenedByServer`]. The DTLS server uses odd ids (RFC 8832 §6).
    pub const SERVER_STREAMS: [u16; 3] = [1, 3, 5];
}

/// Local preference of the first generation. It is high enough for its last candidate to stay above 0.
pub const FIRST_LOCAL_PREFERENCE: u16 = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_ice_password() {
        let ice = IceCredentials { ufrag: "user".into(), pwd: "hidden".into() };
        assert_eq!(format!("{ice:?}"), "IceCredentials { ufrag: \"user\", .. }");
    }
}
