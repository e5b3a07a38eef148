//! Sections of the configuration. Where LiveKit has a setting, its name and default are LiveKit's.

use super::duration;
use super::error::ConfigError;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use starling_media::codec::Codec;
use starling_media::command::SpeechThreshold;
use starling_protocol::keys::Secret;
use starling_runtime::address::parse_block;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// One UDP port for all media workers, or a range of which each uses one: `7882` or `"7882-7892"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortRange {
    /// First port; 0 = chosen by the system.
    pub first: u16,
    /// Last port.
    pub last: u16,
}

impl std::str::FromStr for PortRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let port = |text: &str| {
            text.trim().parse::<u16>().map_err(|_| format!("{text:?} is not a port or a range such as \"7882-7892\""))
        };
        match text.split_once('-') {
            Some((first, last)) => Ok(Self { first: port(first)?, last: port(last)? }),
            None => port(text).map(|first| Self { first, last: first }),
        }
    }
}

impl std::fmt::Display for PortRange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { first, last } = self;
        formatter.pad(&if first == last { first.to_string() } else { format!("{first}-{last}") })
    }
}

impl Serialize for PortRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.first == self.last {
            serializer.serialize_u16(self.first)
        } else {
            serializer.serialize_str(&self.to_string())
        }
    }
}

impl<'de> Deserialize<'de> for PortRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// Selects network interfaces or addresses. An entry in both lists is excluded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Filter {
    /// Only these entries are used; empty = all.
    pub includes: Vec<String>,
    /// These entries are not used.
    pub excludes: Vec<String>,
}

impl Filter {
    /// Errors of entries that are neither an address nor a block of addresses.
    pub(super) fn cidr_errors(&self) -> impl Iterator<Item = ConfigError> {
        cidr_errors("rtc.ips.includes", &self.includes).chain(cidr_errors("rtc.ips.excludes", &self.excludes))
    }
}

/// Errors of entries that are neither an address nor a block of addresses.
pub(super) fn cidr_errors(name: &'static str, entries: &[String]) -> impl Iterator<Item = ConfigError> {
    entries.iter().filter(|entry| !is_block(entry)).map(move |entry| ConfigError::Bounds {
        name,
        value: format!("{entry:?}"),
        bounds: "an IP address or a block of them such as 10.0.0.0/8",
    })
}

/// Whether the text is an IP address, or a block of them such as `10.0.0.0/8`.
#[must_use]
pub fn is_block(text: &str) -> bool {
    parse_block(text).is_some()
}

/// Adaptation to clients with little bandwidth.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CongestionControl {
    /// Whether such clients receive lower layers.
    pub enabled: bool,
    /// Whether videos pause when even their lowest layers do not fit.
    pub allow_pause: bool,
}

impl Default for CongestionControl {
    fn default() -> Self {
        Self { enabled: true, allow_pause: false }
    }
}

/// Media transport.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rtc {
    /// UDP port for media, or a range of which each worker uses one.
    pub udp_port: PortRange,
    /// Port of ICE-TCP; 0 = off.
    pub tcp_port: u16,
    /// First port of a range that replaces `udp_port`; 0 = no range.
    pub port_range_start: u16,
    /// Last port of that range.
    pub port_range_end: u16,
    /// IP address in the ICE candidates of this node, or one per family with a comma; empty = those of the network
    /// interfaces.
    pub node_ip: String,
    /// Whether the node asks a STUN server for the public address in its ICE candidates.
    pub use_external_ip: bool,
    /// STUN servers, `host:port`, for `use_external_ip` and for clients.
    pub stun_servers: Vec<String>,
    /// TURN servers for clients.
    pub turn_servers: Vec<TurnServer>,
    /// Whether session descriptions have `a=ice-lite`.
    pub use_ice_lite: bool,
    /// Network interfaces for media, by name.
    pub interfaces: Filter,
    /// Local addresses for media, by CIDR.
    pub ips: Filter,
    /// Whether loopback addresses are ICE candidates too.
    pub enable_loopback_candidate: bool,
    /// Adaptation to clients with little bandwidth.
    pub congestion_control: CongestionControl,
    /// Rate in bit/s below which a client loses reliable messages instead of slowing their senders; 0 = none.
    pub datachannel_slow_threshold: u64,
    /// Whether clients receive TCP candidates.
    pub allow_tcp_fallback: bool,
    /// Media worker threads; 0 = one per core of the capacity. No counterpart in LiveKit.
    pub workers: u16,
    /// Peers of a room on its first media worker before further ones go to other workers; 0 = a room uses one worker.
    /// No counterpart in LiveKit.
    pub spread_peers: u32,
}

impl Default for Rtc {
    fn default() -> Self {
        Self {
            udp_port: PortRange { first: 7882, last: 7882 },
            tcp_port: 7881,
            port_range_start: 0,
            port_range_end: 0,
            node_ip: String::new(),
            use_external_ip: false,
            stun_servers: Vec::new(),
            turn_servers: Vec::new(),
            use_ice_lite: false,
            interfaces: Filter::default(),
            ips: Filter::default(),
            enable_loopback_candidate: false,
            congestion_control: CongestionControl::default(),
            datachannel_slow_threshold: 0,
            allow_tcp_fallback: true,
            workers: 0,
            spread_peers: 100,
        }
    }
}

/// A TURN server for clients. It has either `username` and `credential`, or a `secret` that it shares with the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TurnServer {
    /// Host name or IP address.
    pub host: String,
    /// Port.
    pub port: u16,
    /// Transport between clients and the server.
    pub protocol: TurnProtocol,
    /// User name of all clients.
    pub username: String,
    /// Password of all clients.
    pub credential: Secret,
    /// Secret from which clients get credentials that expire (coturn's `static-auth-secret`).
    pub secret: Secret,
    /// File with `secret`; other users must have no access to it.
    pub secret_file: String,
    /// Seconds until these credentials expire; 0 = four hours.
    pub ttl: u32,
}

/// Transport to a TURN server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TurnProtocol {
    /// UDP.
    Udp,
    /// TCP.
    Tcp,
    /// TLS over TCP.
    Tls,
}

impl TurnServer {
    /// Whether clients can use the server's address.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        !self.host.is_empty() && self.port > 0
    }
}

impl Default for TurnServer {
    fn default() -> Self {
        Self {
            host: String::new(),
            port: 3478,
            protocol: TurnProtocol::Udp,
            username: String::new(),
            credential: Secret::default(),
            secret: Secret::default(),
            secret_file: String::new(),
            ttl: 14_400,
        }
    }
}

impl Rtc {
    /// The addresses in `node_ip`; `None` if it is invalid.
    #[must_use]
    pub fn node_ips(&self) -> Option<Vec<IpAddr>> {
        if self.node_ip.is_empty() {
            return Some(Vec::new());
        }

        let texts = self.node_ip.split(',').map(str::trim);
        let ips: Vec<IpAddr> = texts.map(|text| text.parse().ok()).collect::<Option<_>>()?;
        let is_valid = match &*ips {
            [] | [_] => true,
            [first, second] => first.is_ipv4() != second.is_ipv4(),
            _ => false,
        };
        is_valid.then_some(ips)
    }

    /// The effective UDP ports.
    #[must_use]
    pub fn udp_ports(&self) -> PortRange {
        if self.port_range_start == 0 {
            self.udp_port
        } else {
            PortRange { first: self.port_range_start, last: self.port_range_end }
        }
    }
}

/// A codec that clients may publish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CodecSpec {
    /// MIME type such as `video/VP8`.
    pub mime: String,
    /// Format parameters; accepted for compatibility with LiveKit and ignored.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub fmtp_line: String,
}

impl CodecSpec {
    /// The codec; `None` for retransmission, which LiveKit lists as a codec and Starling always supports.
    ///
    /// # Errors
    /// [`ConfigError::Bounds`] for an unknown one.
    pub fn codec(&self) -> Result<Option<Codec>, ConfigError> {
        match self.mime.to_ascii_lowercase().as_str() {
            "audio/opus" => Ok(Some(Codec::Opus)),
            "audio/red" => Ok(Some(Codec::Red)),
            "audio/pcmu" => Ok(Some(Codec::Pcmu)),
            "audio/pcma" => Ok(Some(Codec::Pcma)),
            "video/vp8" => Ok(Some(Codec::Vp8)),
            "video/h264" => Ok(Some(Codec::H264)),
            "video/vp9" => Ok(Some(Codec::Vp9)),
            "video/av1" => Ok(Some(Codec::Av1)),
            "video/h265" => Ok(Some(Codec::H265)),
            mime if mime.ends_with("/rtx") => Ok(None),
            _ => Err(ConfigError::Bounds {
                name: "room.enabled_codecs",
                value: format!("{:?}", self.mime),
                bounds: "one of audio/{opus,red,PCMU,PCMA} or video/{VP8,H264,VP9,AV1,H265,rtx}",
            }),
        }
    }
}

/// Defaults of rooms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Room {
    /// Whether a join creates a missing room.
    pub auto_create: bool,
    /// Seconds that an empty room waits for its first participant.
    pub empty_timeout: u32,
    /// Seconds that a room stays open after its last participant left.
    pub departure_timeout: u32,
    /// Most participants at a time; 0 = no limit.
    pub max_participants: u32,
    /// Viewers that are listed to other clients; further ones are only counted. 0 = none.
    pub listed_max: u32,
    /// Microphones that automatic subscription covers: those that spoke or were unmuted last. 0 = all.
    pub microphones_max: u32,
    /// Participants from which a room grows onto further nodes, and that each of its subrooms takes. 0 = a room stays on one node.
    pub subroom_size: u32,
    /// Codecs that clients may publish, preferred ones first.
    pub enabled_codecs: Vec<CodecSpec>,
    /// Whether the server API may unmute tracks.
    pub enable_remote_unmute: bool,
    /// Whether webhooks about tracks have the whole room, and not only its name and sid.
    pub enable_full_room_in_webhooks: bool,
    /// Whether all tracks of one publisher have the same stream id.
    pub sync_streams: bool,
    /// Delay with which clients play videos.
    pub playout_delay: PlayoutDelay,
    /// Settings that tokens (`roomPreset`) and `CreateRoom` select by name, with the fields of LiveKit's `RoomConfiguration`.
    #[serde(deserialize_with = "super::presets::deserialize")]
    pub room_configurations: BTreeMap<String, serde_json::Value>,
}

/// Delay with which clients play videos.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlayoutDelay {
    /// Whether clients receive the delay.
    pub enabled: bool,
    /// Shortest delay, milliseconds.
    pub min: u16,
    /// Longest delay, milliseconds; 0 = `min`.
    pub max: u16,
}

impl Default for Room {
    fn default() -> Self {
        let codec = |mime: &str| CodecSpec { mime: mime.to_owned(), fmtp_line: String::new() };
        Self {
            auto_create: true,
            empty_timeout: 300,
            departure_timeout: 20,
            max_participants: 0,
            listed_max: 1_000,
            microphones_max: 100,
            subroom_size: 250,
            enabled_codecs: [
                "audio/opus",
                "audio/red",
                "audio/PCMU",
                "audio/PCMA",
                "video/VP8",
                "video/H264",
                "video/VP9",
                "video/AV1",
                "video/H265",
            ]
            .map(codec)
            .to_vec(),
            enable_remote_unmute: false,
            enable_full_room_in_webhooks: false,
            sync_streams: false,
            playout_delay: PlayoutDelay::default(),
            room_configurations: BTreeMap::new(),
        }
    }
}

/// Detection of active speakers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Audio {
    /// Quietest level that counts as speech, in −dBov: 0 is the loudest level, 127 silence.
    pub active_level: u8,
    /// Percentage of the time in which a speaker reaches that level.
    pub min_percentile: u8,
}

impl Default for Audio {
    fn default() -> Self {
        let SpeechThreshold { active_level, min_percentile } = SpeechThreshold::default();
        Self { active_level, min_percentile }
    }
}

/// Video layers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Video {
    /// Time for which a layer is still requested from its publisher after its last subscriber left.
    #[serde(with = "duration")]
    pub dynacast_pause_delay: Duration,
}

impl Default for Video {
    fn default() -> Self {
        Self { dynacast_pause_delay: Duration::from_secs(5) }
    }
}

/// Log output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Logging {
    /// Whether each line is a JSON object.
    pub json: bool,
    /// `error`, `warn`, `info`, `debug`, `trace`, or a tracing filter such as `info,starling_media=debug`.
    pub level: String,
}

impl Default for Logging {
    fn default() -> Self {
        Self { json: false, level: "info".to_owned() }
    }
}

/// The metrics endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Prometheus {
    /// Port of `/metrics`; 0 = off.
    pub port: u16,
    /// User name for `/metrics`; empty = no authentication.
    pub username: String,
    /// Password for `/metrics`.
    pub password: starling_protocol::keys::Secret,
}

/// Signalling. No counterpart in LiveKit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Signal {
    /// Interval of a client's pings, seconds. Mobile clients ping at LiveKit's interval if that is longer.
    pub ping_interval: u32,
    /// Time without an answer after which a client resumes, seconds.
    pub ping_timeout: u32,
}

impl Default for Signal {
    fn default() -> Self {
        Self { ping_interval: 2, ping_timeout: 5 }
    }
}

/// Files that participants send in the chat. No counterpart in LiveKit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Upload {
    /// Largest file, megabytes; 0 = no files are accepted.
    pub max_size_mb: u32,
    /// Largest total size of a meeting's files, megabytes.
    pub max_room_mb: u32,
    /// Accepted file name extensions such as `pdf`; empty = all.
    pub types: Vec<String>,
    /// Time for which files are stored, and at least as long as their room or its kept chat; 0 = forever.
    #[serde(with = "duration")]
    pub keep: Duration,
}

impl Default for Upload {
    fn default() -> Self {
        Self { max_size_mb: 50, max_room_mb: 1_000, types: Vec::new(), keep: Duration::from_secs(24 * 3_600) }
    }
}

/// Reports of ended rooms. No counterpart in LiveKit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Report {
    /// Time for which a report is stored, with the names of the participants and their times; 0 = forever.
    #[serde(with = "duration")]
    pub keep: Duration,
    /// Time for which the chat, notes, whiteboard and polls of meetings that keep them are stored; 0 = as long as the report. The chat of
    /// an application's recording stays as long as that recording.
    #[serde(with = "duration")]
    pub keep_content: Duration,
}

impl Report {
    /// `keep_content` with its default applied.
    pub(crate) fn content_retention(&self) -> Duration {
        if self.keep_content.is_zero() { self.keep } else { self.keep_content }
    }
}

impl Default for Report {
    fn default() -> Self {
        Self { keep: Duration::from_secs(90 * 24 * 3_600), keep_content: Duration::ZERO }
    }
}

/// Recordings. No counterpart in LiveKit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Recording {
    /// Time for which finished recordings are stored; 0 = forever.
    #[serde(with = "duration")]
    pub keep: Duration,
    /// Time for which the captured data is stored after its file was composed, and the whole recording after its upload to a bucket that
    /// the request names; 0 = as long as the file.
    #[serde(with = "duration")]
    pub keep_capture: Duration,
    /// Disk space for recordings on this node, megabytes; above it, the oldest finished ones are deleted. 0 = no limit.
    pub max_disk_mb: u32,
    /// Recordings that this node captures at a time; others go to another node or wait. 0 = no limit.
    pub max_captures: u32,
    /// Free disk space that a new recording needs on this node, megabytes.
    pub min_free_mb: u32,
    /// Whether videos are encoded on spare cores while their meetings run.
    pub compose_early: bool,
    /// Whether the simulcast layer that fits a camera's tile is captured besides the best one.
    pub tile_layers: bool,
}

impl Default for Recording {
    fn default() -> Self {
        Self {
            keep: Duration::ZERO,
            keep_capture: Duration::from_secs(24 * 3_600),
            max_disk_mb: 0,
            max_captures: 0,
            min_free_mb: 100,
            compose_early: true,
            tile_layers: true,
        }
    }
}
