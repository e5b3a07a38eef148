//! All settings of a node, their defaults and limits. Command-line flags override the YAML file, and the file overrides
//! environment variables.

mod admin;
mod api_keys;
mod audit;
mod brand;
pub mod cluster;
mod data_dir;
pub mod duration;
mod egress;
mod error;
pub(crate) mod fingerprints;
mod ingress;
mod integrations;
mod key;
mod languages;
mod listen;
mod load;
mod load_error;
mod meetings;
mod presets;
mod relations;
mod scaling;
mod secrets;
mod section;
mod shared;
mod telephone;
mod text;
mod tls;
mod transcription;
mod turn;
mod typed;
mod users;
mod without_effect;
mod yaml;

pub use admin::{Admin, User};
pub use audit::Audit;
pub(crate) use brand::Logo;
pub use cluster::{Cluster, ConfiguredCapacity};
pub use data_dir::{SYSTEM_DATA_DIR, SystemUser};
pub use egress::{Egress, EgressStorage};
pub use error::ConfigError;
pub use ingress::Ingress;
pub use integrations::Integrations;
pub use key::{KeyError, OLDER_KEYS};
pub(crate) use languages::{PageText, PageTexts, read_languages};
pub use listen::ListenAddresses;
pub use load::{Loaded, Sources, load, variables};
pub use load_error::LoadError;
pub use meetings::{MeetingAccess, MeetingUser, Meetings, OpenId};
pub use scaling::{Pool, Scaling, ScheduleEntry};
pub(crate) use secrets::has_development_key;
pub use secrets::{DEV_KEY, DEV_SECRET};
use section::cidr_errors;
pub use section::{
    Audio, CodecSpec, CongestionControl, Filter, Logging, PlayoutDelay, PortRange, Prometheus, Recording, Report, Room,
    Rtc, Signal, TurnProtocol, TurnServer, Upload, Video, is_block,
};
pub use shared::shared_settings;
pub use starling_access::AdminRole;
pub use starling_webhooks::{Webhook, WebhookFilter};
pub use telephone::Telephone;
pub use text::read_file;
pub use tls::Tls;
pub use transcription::Transcription;
pub use turn::Turn;
pub use typed::ValueError;
pub use without_effect::{WITHOUT_EFFECT, Warning, WithoutEffect};
pub use yaml::{Place, SyntaxError};

use serde::{Deserialize, Serialize};
use starling_cluster::member::Role;
use starling_protocol::keys::KeyRing;
use starling_protocol::limits::Limits;

/// The configuration of one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// HTTP and WebSocket port; 0 = chosen by the system.
    pub port: u16,
    /// IP addresses on which HTTP listens; none, or an empty one = all.
    pub bind_addresses: Vec<String>,
    /// Proxies that name their clients in `X-Forwarded-For` or by the PROXY protocol, as addresses or blocks of them.
    pub trusted_proxies: Vec<String>,
    /// Path below which browsers and clients reach this node, such as `/video`; empty = the root.
    pub path_prefix: String,
    /// HTTPS.
    pub tls: Tls,
    /// Port of `/metrics`; 0 = off. LiveKit's older name of `prometheus.port`.
    pub prometheus_port: u16,
    /// Admin page and API.
    pub admin: Admin,
    /// Access to the meeting page without a token from an application.
    pub meetings: Meetings,
    /// Applications that use the interfaces of BigBlueButton and Jitsi.
    pub integrations: Integrations,
    /// Metrics.
    pub prometheus: Prometheus,
    /// LiveKit's older name of `logging.level`; overrides it when set.
    pub log_level: String,
    /// Log output.
    pub logging: Logging,
    /// Media transport.
    pub rtc: Rtc,
    /// Ports of the built-in TURN server besides the HTTPS port.
    pub turn: Turn,
    /// API keys and their secrets.
    pub keys: KeyRing,
    /// File with more `key: secret` lines; other users must have no access to it.
    pub key_file: String,
    /// API key that signs links to meetings and recordings; empty = the key of the request, or else the first one.
    pub link_key: String,
    /// Defaults of rooms.
    pub room: Room,
    /// Whether participants may publish data tracks.
    pub enable_data_tracks: bool,
    /// Whether participants may store data blobs.
    pub enable_participant_data_blob: bool,
    /// Limits on rooms, participants and messages.
    pub limit: Limits,
    /// Region of this node; clients and other nodes receive it.
    pub region: String,
    /// Rack or availability zone of this node. Standbys, witnesses and copies go to other zones.
    pub zone: String,
    /// Id of this node; empty = the one stored in `data_dir`, or a random one.
    pub node_id: String,
    /// Directory for the node's id, the known members, recordings, chat files and reports; empty = the default, `none` = no directory.
    pub data_dir: String,
    /// Roles of this node in the cluster.
    #[serde(deserialize_with = "cluster::list")]
    pub roles: Vec<Role>,
    /// Capacity of this node; parts that are not set are detected.
    pub capacity: ConfiguredCapacity,
    /// Connections to other nodes.
    pub cluster: Cluster,
    /// Policy for the number of nodes.
    pub scaling: Scaling,
    /// Detection of active speakers.
    pub audio: Audio,
    /// Video layers.
    pub video: Video,
    /// Signalling.
    pub signal: Signal,
    /// Shared storage for recordings, chat files and reports, as `s3://BUCKET/PREFIX`; empty = `data_dir`.
    pub storage: String,
    /// Retention and limits of recordings.
    pub recording: Recording,
    /// Destinations of recordings.
    pub egress: Egress,
    /// Transcripts and captions.
    pub transcription: Transcription,
    /// Streams into rooms.
    pub ingress: Ingress,
    /// Telephone calls.
    pub telephone: Telephone,
    /// Chat files.
    pub upload: Upload,
    /// Reports of ended rooms.
    pub report: Report,
    /// The audit trail.
    pub audit: Audit,
    /// Webhooks.
    pub webhook: Webhook,
    /// Development mode: HTTP and media listen on loopback unless `bind_addresses` is set, and a node without keys
    /// accepts `devkey` with the secret `secret` and issues tokens to anybody.
    pub development: bool,
    /// Whether routes such as `/debug/impair` exist, which break things on purpose; only set by a flag.
    #[serde(skip)]
    pub test_switches: bool,
    /// Whether the system chooses the ICE-TCP port; only set by a flag.
    #[serde(skip)]
    pub any_tcp_port: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            port: 7880,
            bind_addresses: Vec::new(),
            trusted_proxies: Vec::new(),
            path_prefix: String::new(),
            tls: Tls::default(),
            admin: Admin::default(),
            meetings: Meetings::default(),
            integrations: Integrations::default(),
            prometheus_port: 0,
            prometheus: Prometheus::default(),
            log_level: String::new(),
            logging: Logging::default(),
            rtc: Rtc::default(),
            turn: Turn::default(),
            keys: KeyRing::default(),
            key_file: String::new(),
            link_key: String::new(),
            room: Room::default(),
            enable_data_tracks: true,
            enable_participant_data_blob: true,
            limit: Limits::default(),
            region: String::new(),
            zone: String::new(),
            node_id: String::new(),
            data_dir: String::new(),
            roles: cluster::every_role(),
            capacity: ConfiguredCapacity::default(),
            cluster: Cluster::default(),
            scaling: Scaling::default(),
            audio: Audio::default(),
            video: Video::default(),
            signal: Signal::default(),
            storage: String::new(),
            recording: Recording::default(),
            egress: Egress::default(),
            transcription: Transcription::default(),
            ingress: Ingress::default(),
            telephone: Telephone::default(),
            upload: Upload::default(),
            report: Report::default(),
            audit: Audit::default(),
            webhook: Webhook::default(),
            development: false,
            test_switches: false,
            any_tcp_port: false,
        }
    }
}

impl Config {
    /// Port of `/metrics`, if it has one.
    #[must_use]
    pub fn metrics_port(&self) -> Option<u16> {
        [self.prometheus.port, self.prometheus_port].into_iter().find(|port| *port != 0)
    }

    /// URL of the cluster for links: its domain, or the URL of this node.
    #[must_use]
    pub fn public_url(&self) -> Option<String> {
        let port = if self.tls.port == 443 { String::new() } else { format!(":{}", self.tls.port) };
        let domain = self.tls.domain.first().map(|domain| format!("https://{domain}{port}"));
        domain.or_else(|| Some(self.admin.url.clone()).filter(|url| !url.is_empty())).map(|url| url + &self.path_prefix)
    }

    /// The effective log filter.
    #[must_use]
    pub fn log_filter(&self) -> &str {
        if self.log_level.is_empty() { &self.logging.level } else { &self.log_level }
    }

    /// Checks the limits of all settings, and their relations.
    ///
    /// # Errors
    /// [`ConfigError`] for the first invalid setting.
    pub fn validate(&self) -> Result<(), ConfigError> {
        self.errors().into_iter().next().map_or(Ok(()), Err)
    }

    /// All invalid settings and relations.
    #[must_use]
    pub fn errors(&self) -> Vec<ConfigError> {
        let mut errors = Vec::new();
        if self.keys.is_empty() {
            errors.push(ConfigError::NoKeys);
        }

        errors.extend(self.keys.validate().err().map(ConfigError::Keys));
        self.add_port_errors(&mut errors);
        errors.extend(cluster::validate_node_id(&self.node_id).err());
        self.cluster.add_errors(&mut errors);
        self.scaling.read(&mut errors);
        self.scaling.check_slots(&self.roles, self.recording.max_captures, &mut errors);
        self.tls.add_errors(&mut errors);
        self.egress.add_errors(&mut errors);
        self.telephone.add_errors(self.tls.is_on(), &mut errors);
        self.transcription.add_errors(&mut errors);
        errors.extend(self.admin.validate().err());
        self.meetings.add_errors(&mut errors);
        errors.extend(relations::openid_error(&self.meetings.openid));
        errors.extend(relations::demo_error(&self.meetings, self.development, self.is_open_to_all()));
        errors.extend(relations::webhook_key_error(&self.webhook, &self.keys));
        errors.extend(relations::metrics_error(&self.prometheus));

        if !self.report.keep.is_zero() && self.report.keep_content > self.report.keep {
            let value = format!("{}s", self.report.keep_content.as_secs());
            errors.push(ConfigError::Bounds { name: "report.keep_content", value, bounds: "at most report.keep" });
        }

        self.integrations.add_errors(&self.keys, &mut errors);
        let Signal { ping_interval: interval, ping_timeout: timeout } = self.signal;
        if interval != 0 && timeout <= interval {
            errors.push(ConfigError::Ping { interval, timeout });
        }

        let quoted = |text: &String| format!("{text:?}");
        let wrong = [
            (interval == 0).then(|| ("signal.ping_interval", "0".into(), "at least 1 s, because clients crash on 0")),
            (!self.storage.is_empty() && !self.storage.starts_with("s3://"))
                .then(|| ("storage", quoted(&self.storage), "s3://BUCKET or s3://BUCKET/PREFIX")),
            (!is_zone(&self.zone)).then(|| ("zone", quoted(&self.zone), ZONE_RULE)),
            (!is_path_prefix(&self.path_prefix)).then(|| ("path_prefix", quoted(&self.path_prefix), PATH_PREFIX_RULE)),
            (!self.link_key.is_empty() && self.keys.secret(&self.link_key).is_none())
                .then(|| ("link_key", "unknown".into(), "the name of one of the API keys")),
            (self.rtc.workers > 62).then(|| ("rtc.workers", self.rtc.workers.to_string(), "at most 62")),
            self.rtc.node_ips().is_none().then(|| {
                let rule = "an IP address, or an IPv4 and an IPv6 address with a comma";
                ("rtc.node_ip", quoted(&self.rtc.node_ip), rule)
            }),
        ];

        let bounds = |(name, value, bounds)| ConfigError::Bounds { name, value, bounds };
        errors.extend(wrong.into_iter().flatten().map(bounds));
        errors.extend(listen::errors("bind_addresses", &self.bind_addresses));
        errors.extend(listen::errors("turn.bind_addresses", &self.turn.bind_addresses));
        errors.extend(cidr_errors("turn.deny_peer_cidrs", &self.turn.deny_peer_cidrs));
        errors.extend(self.rtc.ips.cidr_errors());
        errors.extend(cidr_errors("trusted_proxies", &self.trusted_proxies));

        let wrong = self.rtc.turn_servers.iter().find(|server| !server.is_valid());
        let rule = "a list of servers, each with host and port";
        errors.extend(wrong.map(|server| bounds(("rtc.turn_servers", quoted(&server.host), rule))));
        errors.extend(self.room.enabled_codecs.iter().filter_map(|spec| spec.codec().err()));
        errors
    }

    fn add_port_errors(&self, errors: &mut Vec<ConfigError>) {
        let rtc = &self.rtc;
        let ranges = [
            ("rtc.udp_port", rtc.udp_port.first, rtc.udp_port.last),
            ("rtc.port_range_start", rtc.port_range_start, rtc.port_range_end),
        ];
        let is_wrong = |(_, first, last): &(_, u16, u16)| last < first || (*first == 0 && *last != 0);
        let ranges = ranges.into_iter().filter(is_wrong);
        errors.extend(ranges.map(|(name, first, last)| ConfigError::Range { name, first, last }));

        let metrics = self.metrics_port().unwrap_or(0);
        // Without a cluster key the node does not open the cluster port.
        let cluster = if self.cluster.has_key() { self.cluster.port } else { 0 };
        let (https, redirect) = if self.tls.is_on() { (self.tls.port, self.tls.redirect_port) } else { (0, 0) };
        let media = rtc.udp_ports();
        if cluster != 0 && (media.first..=media.last).contains(&cluster) {
            errors.push(ConfigError::SamePort { first: "rtc.udp_port", second: "cluster.port", port: cluster });
        }

        let turn_udp = self.turn_udp_port().unwrap_or(0);
        let turn_tls = self.turn_tls_port().unwrap_or(0);
        let pairs = [
            ("port", self.port, "cluster.port", cluster),
            ("rtc.tcp_port", rtc.tcp_port, "cluster.port", cluster),
            ("prometheus_port", metrics, "cluster.port", cluster),
            ("port", self.port, "rtc.tcp_port", rtc.tcp_port),
            ("port", self.port, "prometheus_port", metrics),
            ("rtc.tcp_port", rtc.tcp_port, "prometheus_port", metrics),
            ("tls.port", https, "tls.redirect_port", redirect),
            ("turn.tls_port", turn_tls, "port", self.port),
            ("turn.tls_port", turn_tls, "rtc.tcp_port", rtc.tcp_port),
            ("turn.udp_port", turn_udp, "rtc.udp_port", media.first),
        ];

        let others = [
            ("port", self.port),
            ("rtc.tcp_port", rtc.tcp_port),
            ("prometheus_port", metrics),
            ("cluster.port", cluster),
        ];

        let tls = [
            ("tls.port", https),
            ("tls.redirect_port", redirect),
            ("ingress.rtmp_port", self.ingress.rtmp_port),
            ("telephone.port", self.telephone.port),
            ("telephone.tls_port", self.telephone.tls_port),
        ];

        let tls = tls.iter().flat_map(|(name, port)| others.map(|(other, used)| (*name, *port, other, used)));
        let same = pairs.into_iter().chain(tls).filter(|(_, port, _, other)| *port != 0 && port == other);
        errors.extend(same.map(|(first, port, second, _)| ConfigError::SamePort { first, second, port }));
    }
}

const ZONE_BYTES_MAX: usize = 64;
const ZONE_RULE: &str = "at most 64 ASCII letters, digits, '-', '_' and '.'";

/// Whether the text is empty or names a zone. With a stray space, one zone would count as two.
fn is_zone(zone: &str) -> bool {
    zone.len() <= ZONE_BYTES_MAX && zone.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}

const PATH_PREFIX_RULE: &str =
    "a path such as /video, without a slash at its end, whose first part is no route of the node such as /admin";
/// First parts of routes that a prefix would hide. Newer routes are left out, because released configurations may have them as their prefix.
pub(crate) const ROUTES: [&str; 14] = [
    "admin",
    "agent",
    "assets",
    "debug",
    "files",
    "live",
    "livez",
    "meet",
    "metrics",
    "ready",
    "readyz",
    "recordings",
    "rtc",
    "twirp",
];

/// Whether the node can add the prefix to its routes. Its characters need no encoding in pages, headers and URLs.
fn is_path_prefix(prefix: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.~".contains(letter);
    let is_part = |part: &str| !part.is_empty() && !matches!(part, "." | "..") && part.chars().all(is_plain);
    let Some(parts) = prefix.strip_prefix('/') else { return prefix.is_empty() };
    parts.split('/').all(is_part) && parts.split('/').next().is_none_or(|first| !ROUTES.contains(&first))
}

#[cfg(test)]
mod tests {
    mod example;

    use super::*;
    use starling_protocol::keys::Secret;

    fn valid() -> Config {
        Config { keys: KeyRing::single("key", "secret"), ..Config::default() }
    }

    #[test]
    fn default_configuration_needs_only_api_keys() {
        assert_eq!(valid().validate(), Ok(()));
        assert_eq!(Config::default().validate(), Err(ConfigError::NoKeys));
    }

    #[test]
    fn zone_has_at_most_64_plain_characters() {
        let validate = |zone: &str| Config { zone: zone.into(), ..valid() }.validate();
        for zone in ["", "eu-west-1a", "Rack_1.2", &"a".repeat(64)] {
            assert_eq!(validate(zone), Ok(()));
        }

        for zone in ["rack 1", "a\n", "zoné", &"a".repeat(65)] {
            let expected = format!("zone is {zone:?}, but must be at most 64 ASCII letters, digits, '-', '_' and '.'");
            assert_eq!(validate(zone).unwrap_err().to_string(), expected);
        }
    }

    #[test]
    fn invalid_settings_are_reported_with_their_values() {
        let broken = |change: &dyn Fn(&mut Config)| {
            let mut config = valid();
            change(&mut config);
            config.validate().expect_err("a broken relation").to_string()
        };

        let cases = [
            (broken(&|config| config.rtc.tcp_port = 7880), "port and rtc.tcp_port both use port 7880"),
            (broken(&|config| config.prometheus_port = 7881), "rtc.tcp_port and prometheus_port both use port 7881"),
            (
                broken(&|config| {
                    config.rtc.port_range_start = 60_000;
                    config.rtc.port_range_end = 50_000;
                }),
                "rtc.port_range_start: the port range 60000-50000 must be ascending and start above 0",
            ),
            (
                broken(&|config| config.signal = Signal { ping_interval: 5, ping_timeout: 5 }),
                "signal.ping_timeout is 5 s, but must be longer than signal.ping_interval, which is 5 s",
            ),
            (
                broken(&|config| config.storage = "/mnt/nfs".into()),
                "storage is \"/mnt/nfs\", but must be s3://BUCKET or s3://BUCKET/PREFIX",
            ),
            (
                broken(&|config| config.path_prefix = "/admin/video".into()),
                "path_prefix is \"/admin/video\", but must be a path such as /video, without a slash at its end, whose first \
                 part is no route of the node such as /admin",
            ),
            (broken(&|config| config.rtc.workers = 63), "rtc.workers is 63, but must be at most 62"),
            (
                broken(&|config| config.bind_addresses = vec!["here".into()]),
                "bind_addresses is \"here\", but must be an IP address",
            ),
            (
                broken(&|config| config.trusted_proxies = vec!["10.0.0.0/40".into()]),
                "trusted_proxies is \"10.0.0.0/40\", but must be an IP address or a block of them such as 10.0.0.0/8",
            ),
            (
                broken(&|config| config.rtc.node_ip = "192.0.2.1,192.0.2.2".into()),
                "rtc.node_ip is \"192.0.2.1,192.0.2.2\", but must be an IP address, or an IPv4 and an IPv6 address with a comma",
            ),
            (
                broken(&|config| {
                    config.cluster.port = 7880;
                    config.cluster.key = Secret::new("k");
                }),
                "port and cluster.port both use port 7880",
            ),
            (
                broken(&|config| {
                    config.cluster.port = 7882;
                    config.cluster.key = Secret::new("k");
                }),
                "rtc.udp_port and cluster.port both use port 7882",
            ),
        ];

        for (message, expected) in cases {
            assert_eq!(message, expected);
        }
    }

    #[test]
    fn port_range_overrides_the_single_port() {
        let mut rtc = Rtc::default();
        assert_eq!(rtc.udp_ports(), PortRange { first: 7882, last: 7882 });
        rtc.port_range_start = 50_000;
        rtc.port_range_end = 60_000;
        assert_eq!(rtc.udp_ports(), PortRange { first: 50_000, last: 60_000 });
    }

    #[test]
    fn example_file_has_every_key_with_its_default() {
        let text = include_str!("../../node.example.yaml");
        let root = yaml::parse(text).expect("node.example.yaml");
        assert_eq!(typed::from_node::<Config>(&root).expect("node.example.yaml"), Config::default());

        for (path, _) in key::leaves(&load::known_settings()) {
            let found = path.split('.').try_fold(&root.value, |value, name| match value {
                yaml::Value::Section(section) => section.get(name).map(|node| &node.value),
                _ => None,
            });
            assert!(found.is_some(), "node.example.yaml lacks {path}");
        }
    }
}
