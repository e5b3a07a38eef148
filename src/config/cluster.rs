//! Settings without a counterpart in LiveKit: the section `cluster`, and `node_id`, `roles` and `capacity`.

use super::duration;
use super::error::ConfigError;
use serde::de::{Error as _, IntoDeserializer, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use starling_cluster::heartbeats;
use starling_cluster::member::{NodeId, Role};
use starling_protocol::keys::Secret;
use std::marker::PhantomData;
use std::net::IpAddr;
use std::time::Duration;

/// Most seeds of a node. A few are enough to find all members, and a node that is alone contacts each of them every
/// second.
const SEEDS_MAX: usize = 64;
/// Longest cluster name, bytes: every greeting of a link and every round of chitchat's gossip carries it.
const NAME_BYTES_MAX: usize = 64;
/// Longest `join_wait`; a longer one would delay the restart of a whole cluster.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(600);
/// Longest `drain_deadline`; a drain that takes a day has failed.
const DRAIN_DEADLINE_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Largest accepted CPU capacity, thousandths of a core.
const CPU_MILLICORES_MAX: u32 = 1_024_000;
/// Largest accepted network capacity, megabits per second.
const EGRESS_MBPS_MAX: u32 = 1_000_000;

/// The section `cluster`: how a node finds the other nodes, authenticates to them, drains, and migrates rooms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Cluster {
    /// Name of the cluster; nodes of other clusters are refused.
    pub name: String,
    /// UDP and TCP port of the cluster; 0 = chosen by the system.
    pub port: u16,
    /// IP address to listen on; empty = all, in development mode loopback.
    pub bind: String,
    /// Nodes to join, each as `HOST:PORT`.
    #[serde(deserialize_with = "list")]
    pub seeds: Vec<String>,
    /// The cluster key itself, for environments that pass secrets in variables.
    pub key: Secret,
    /// File with the cluster key; other users must have no access to it.
    pub key_file: String,
    /// `HOST` or `HOST:PORT` that other nodes use to reach this one; empty = the local address from which the seeds are
    /// reached.
    pub advertise: String,
    /// Time that a node waits for its seeds before it serves alone; it continues to contact them.
    #[serde(with = "duration")]
    pub join_wait: Duration,
    /// Time limit of a drain. Rooms that have not moved by then are reported; after SIGTERM the node stops then.
    #[serde(with = "duration")]
    pub drain_deadline: Duration,
    /// Shortest time for which a stopping node keeps its WebSockets, so that load balancers notice that `/ready` fails.
    #[serde(with = "duration")]
    pub drain_notice: Duration,
    /// Difference between the loads of two nodes above which rooms migrate, percent; 0 = never.
    pub rebalance_percent: u8,
    /// Whether a migrating room takes the connections of its clients along; otherwise the clients resume at the new
    /// node.
    pub handover: bool,
    /// Whether the SDKs for Swift, Android, Flutter and React Native keep their connections too, as Chromium does.
    pub mobile_handover: bool,
    /// Whether a standby stores checkpoints of a room's connections, including their keys, and continues them when the
    /// host dies; otherwise the clients resume. Needs three nodes.
    pub takeover: bool,
    /// Silence of a host after which other nodes take over its rooms. A power loss interrupts media for this long.
    #[serde(with = "duration")]
    pub heartbeat_timeout: Duration,
    /// Whether a node that clients cannot use gives up its rooms; otherwise it only reports its fault.
    pub drain_on_fault: bool,
    /// Codes from the errors with which the node has refused a data directory or a bucket; it then uses these.
    #[serde(deserialize_with = "list")]
    pub adopt: Vec<String>,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            name: "starling".to_owned(),
            port: 7946,
            bind: String::new(),
            seeds: Vec::new(),
            key: Secret::default(),
            key_file: String::new(),
            advertise: String::new(),
            join_wait: Duration::from_secs(5),
            drain_deadline: Duration::from_secs(60),
            drain_notice: Duration::from_secs(2),
            rebalance_percent: starling_placement::limits::REBALANCE_PERCENT,
            handover: true,
            mobile_handover: false,
            takeover: true,
            heartbeat_timeout: heartbeats::DEFAULT_TIMEOUT,
            drain_on_fault: true,
            adopt: Vec::new(),
        }
    }
}

impl Cluster {
    /// Whether a cluster key is set. Without one the node stays alone and opens no cluster port.
    #[must_use]
    pub fn has_key(&self) -> bool {
        !self.key.is_empty() || !self.key_file.is_empty()
    }

    /// Adds an error for each invalid setting of the section.
    pub(super) fn add_errors(&self, errors: &mut Vec<ConfigError>) {
        let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        let is_name = !self.name.is_empty() && self.name.len() <= NAME_BYTES_MAX && self.name.chars().all(plain);
        if !self.seeds.is_empty() && !self.has_key() {
            errors.push(ConfigError::SeedsWithoutKey);
        }
        if !self.key.is_empty() && !self.key_file.is_empty() {
            errors.push(ConfigError::TwoClusterKeys);
        }

        let bind = &self.bind;
        let advertise = &self.advertise;
        let is_advertisable = advertise.is_empty() || is_host_and_port(advertise) || is_host(advertise);
        let quoted = |text: &String| format!("{text:?}");
        let time = |time: Duration| format!("{time:?}");
        let seeds = self.seeds.iter().filter(|seed| !is_host_and_port(seed));
        let seeds = seeds.map(|seed| ("cluster.seeds", quoted(seed), "HOST:PORT with a port from 1 to 65535"));

        let wrong = [
            (!is_name).then(|| ("cluster.name", quoted(&self.name), "1 to 64 letters, digits, '-', '_' and '.'")),
            (self.seeds.len() > SEEDS_MAX)
                .then(|| ("cluster.seeds", format!("a list of {}", self.seeds.len()), "a list of at most 64")),
            (!bind.is_empty() && bind.parse::<IpAddr>().is_err())
                .then(|| ("cluster.bind", quoted(bind), "an IP address")),
            (!is_advertisable).then(|| ("cluster.advertise", quoted(advertise), "HOST or HOST:PORT")),
            (self.join_wait.is_zero() || self.join_wait > JOIN_WAIT_MAX)
                .then(|| ("cluster.join_wait", time(self.join_wait), "more than 0 and at most 10m")),
            (!(heartbeats::TIMEOUT_MIN..=heartbeats::TIMEOUT_MAX).contains(&self.heartbeat_timeout))
                .then(|| ("cluster.heartbeat_timeout", time(self.heartbeat_timeout), "200ms to 2s")),
            (self.drain_deadline > DRAIN_DEADLINE_MAX)
                .then(|| ("cluster.drain_deadline", time(self.drain_deadline), "at most 24h")),
            (self.drain_notice > self.drain_deadline)
                .then(|| ("cluster.drain_notice", time(self.drain_notice), "at most cluster.drain_deadline")),
            (self.rebalance_percent > 100)
                .then(|| ("cluster.rebalance_percent", self.rebalance_percent.to_string(), "0 to 100")),
        ];

        let bounds = |(name, value, bounds)| ConfigError::Bounds { name, value, bounds };
        errors.extend(wrong.into_iter().flatten().chain(seeds).map(bounds));
    }
}

/// Whether a text is `HOST:PORT`; an IPv6 address needs brackets.
fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let host = host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .map_or(is_host(host) && !host.contains(':'), is_v6);
    host && port.parse::<u16>().is_ok_and(|port| port != 0)
}

fn is_v6(text: &str) -> bool {
    text.parse::<std::net::Ipv6Addr>().is_ok()
}

/// Whether a text is an IP address or a possible DNS name.
fn is_host(text: &str) -> bool {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    is_v6(text) || (!text.is_empty() && text.len() <= 253 && text.chars().all(plain))
}

/// Deserializes a list, or a text with entries separated by commas, as in flags and variables.
pub(super) fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    deserializer.deserialize_any(ListOrText(PhantomData))
}

struct ListOrText<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListOrText<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a list, or a text with commas")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Vec<T>, E> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        parts.map(|part| T::deserialize(part.into_deserializer())).collect()
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Vec<T>, A::Error> {
        std::iter::from_fn(|| entries.next_element().transpose()).collect()
    }
}

/// All roles: the default of `roles`.
pub(super) fn every_role() -> Vec<Role> {
    vec![Role::Room, Role::Record, Role::Transcode]
}

pub(super) fn validate_node_id(node_id: &str) -> Result<(), ConfigError> {
    if node_id.is_empty() || NodeId::try_from(node_id.to_owned()).is_ok() {
        return Ok(());
    }
    let value = format!("{node_id:?}");
    Err(ConfigError::Bounds { name: "node_id", value, bounds: "1 to 64 letters, digits, '-', '_' and '.'" })
}

/// Capacity that the operator set, such as `4000m,1000Mbps` or `{cpu: 4, egress: 1Gbps}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConfiguredCapacity {
    /// Thousandths of a core; `None` = detect it.
    pub cpu_millicores: Option<u32>,
    /// Megabits per second; `None` = detect it.
    pub egress_mbps: Option<u32>,
}

impl std::str::FromStr for ConfiguredCapacity {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut capacity = Self::default();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let is_rate = part.to_ascii_lowercase().ends_with("bps");
            let value = if is_rate { &mut capacity.egress_mbps } else { &mut capacity.cpu_millicores };
            if value.is_some() {
                return Err(format!("{text:?} sets {} twice", if is_rate { "egress" } else { "cpu" }));
            }
            *value = Some(if is_rate { egress(part)? } else { cpu(part)? });
        }

        Ok(capacity)
    }
}

/// Parses CPU capacity such as `4000m`, `4` or `0.5` into thousandths of a core.
fn cpu(text: &str) -> Result<u32, String> {
    let rule = || {
        format!(
            "cpu is {text:?}, but must be a number of cores such as \"4\", or of thousandths such as \"4000m\", from 1m to 1024"
        )
    };

    let millicores = match text.strip_suffix('m') {
        Some(number) => number.trim().parse::<f64>(),
        None => text.parse::<f64>().map(|cores| cores * 1_000.0),
    };
    bounded(millicores.map_err(|_| rule())?, CPU_MILLICORES_MAX).ok_or_else(rule)
}

/// Parses network capacity such as `1000Mbps`, `1Gbps` or `1000` into megabits per second.
fn egress(text: &str) -> Result<u32, String> {
    let rule =
        || format!("egress is {text:?}, but must be a rate such as \"1000Mbps\" or \"1Gbps\", from 1Mbps to 1000Gbps");
    let lower = text.to_ascii_lowercase();
    let (number, factor) = match (lower.strip_suffix("gbps"), lower.strip_suffix("mbps")) {
        (Some(number), _) => (number, 1_000.0),
        (None, Some(number)) => (number, 1.0),
        (None, None) => (lower.as_str(), 1.0),
    };
    let mbps = number.trim().parse::<f64>().map_err(|_| rule())? * factor;

    bounded(mbps, EGRESS_MBPS_MAX).ok_or_else(rule)
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked to lie between 1 and a u32")]
fn bounded(number: f64, most: u32) -> Option<u32> {
    (number >= 1.0 && number <= f64::from(most)).then_some(number.round() as u32)
}

impl Serialize for ConfiguredCapacity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let cpu = self.cpu_millicores.map(|cpu| format!("{cpu}m"));
        let egress = self.egress_mbps.map(|egress| format!("{egress}Mbps"));
        serializer.serialize_str(&[cpu, egress].into_iter().flatten().collect::<Vec<_>>().join(","))
    }
}

impl<'de> Deserialize<'de> for ConfiguredCapacity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum NumberOrText {
            Number(f64),
            Text(String),
        }

        #[derive(Default, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        struct Parts {
            cpu: Option<NumberOrText>,
            egress: Option<NumberOrText>,
        }

        #[derive(Deserialize)]
        #[serde(untagged)]
        enum TextOrParts {
            Cores(f64),
            Text(String),
            Parts(Parts),
        }

        let text = |part: NumberOrText| match part {
            NumberOrText::Number(number) => number.to_string(),
            NumberOrText::Text(text) => text,
        };
        let rule = "must be a text such as \"4000m,1000Mbps\" or a map with cpu and egress";
        match TextOrParts::deserialize(deserializer).map_err(|_| D::Error::custom(rule))? {
            TextOrParts::Cores(cores) => cores.to_string().parse().map_err(D::Error::custom),
            TextOrParts::Text(text) => text.parse().map_err(D::Error::custom),
            TextOrParts::Parts(parts) => Ok(Self {
                cpu_millicores: parts.cpu.map(|part| cpu(&text(part))).transpose().map_err(D::Error::custom)?,
                egress_mbps: parts.egress.map(|part| egress(&text(part))).transpose().map_err(D::Error::custom)?,
            }),
        }
    }
}

#[cfg(test)]
mod tests;
