//! Network namespaces, one for each node, on one bridge; nftables rules drop packets on their way to a node. Needs
//! root, `ip` and `nft`. Bots stay outside and reach every node.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};

/// Prefix of all namespaces and devices.
pub(super) const PREFIX: &str = "starlc";
/// Bridge of all veth cables.
pub(super) const BRIDGE: &str = "starlcbr";
/// Address of the bots and of the testbed itself.
pub const OUTSIDE: Ipv4Addr = Ipv4Addr::new(10, 79, 0, 254);
/// Cluster port of every node.
pub const CLUSTER_PORT: u16 = 7946;
/// Media UDP port of every node.
pub const MEDIA_PORT: u16 = 7882;

/// Packets that are dropped on their way to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DropRule {
    /// All packets from these nodes.
    From(BTreeSet<usize>),
    /// Gossip from these nodes: UDP to the cluster port.
    Gossip(BTreeSet<usize>),
    /// Links with these nodes: TCP in both directions.
    Links(BTreeSet<usize>),
    /// Media from clients.
    Media,
    /// All packets but those of cluster ports, also on their way from the node.
    Public,
    /// All packets, also on their way from the node.
    Everything,
    /// A random share of all datagrams, percent.
    Random(u8),
    /// All packets above a rate, kilobytes per second.
    AboveRate(u32),
}

impl DropRule {
    /// nftables rule for an input chain.
    fn rule(&self) -> String {
        let of = |nodes: &BTreeSet<usize>| {
            nodes.iter().map(|node| address(*node).to_string()).collect::<Vec<_>>().join(", ")
        };
        match self {
            Self::From(nodes) => format!("ip saddr {{ {} }} drop;", of(nodes)),
            Self::Gossip(nodes) => format!("ip saddr {{ {} }} udp dport {CLUSTER_PORT} drop;", of(nodes)),
            Self::Links(nodes) => format!("ip saddr {{ {} }} meta l4proto tcp drop;", of(nodes)),
            Self::Media => format!("udp dport {MEDIA_PORT} drop;"),
            // Without the set, nft 1.0 merges the two conditions into one that spares only gossip.
            Self::Public => format!("th sport != {{ 0, {CLUSTER_PORT} }} th dport != {CLUSTER_PORT} drop;"),
            Self::Everything => "drop;".into(),
            Self::Random(percent) => format!("meta l4proto udp numgen random mod 100 < {percent} drop;"),
            Self::AboveRate(kilobytes) => {
                format!("limit rate over {kilobytes} kbytes/second burst {kilobytes} kbytes drop;")
            }
        }
    }
}

/// IP address of a node.
#[must_use]
pub fn address(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 79, 0, node as u8 + 1)
}

/// All namespaces; dropping this value removes them.
#[derive(Debug)]
pub struct Namespaces {
    count: usize,
}

impl Namespaces {
    /// Reason why this machine cannot have network namespaces.
    #[must_use]
    pub fn missing() -> Option<&'static str> {
        let has = |tool: &str, flag: &str| run(&[tool, flag]).is_ok();
        // The owner of /proc/self is the effective user of this process.
        let is_root = std::fs::metadata("/proc/self").is_ok_and(|own| std::os::unix::fs::MetadataExt::uid(&own) == 0);
        match (is_root, has("ip", "-V"), has("nft", "-v")) {
            (false, ..) => Some("network namespaces need root"),
            (_, false, _) => Some("network namespaces need ip (Debian package iproute2)"),
            (.., false) => Some("partitions and loss need nft (Debian package nftables)"),
            _ => None,
        }
    }

    /// Creates the namespaces, after removing those of an earlier run.
    ///
    /// # Errors
    /// The error of `ip`.
    pub fn open(count: usize) -> io::Result<Self> {
        let namespaces = Self { count };
        namespaces.remove();
        ip(&format!("link add {BRIDGE} type bridge"))?;
        ip(&format!("addr add {OUTSIDE}/24 dev {BRIDGE}"))?;
        ip(&format!("link set {BRIDGE} up"))?;

        for node in 0..count {
            let name = namespace(node);
            let link = cable(node);
            ip(&format!("netns add {name}"))?;
            ip(&format!("link add {link} type veth peer name eth0 netns {name}"))?;
            ip(&format!("link set {link} master {BRIDGE} up"))?;
            ip(&format!("-n {name} addr add {}/24 dev eth0", address(node)))?;
            ip(&format!("-n {name} link set lo up"))?;
            ip(&format!("-n {name} link set eth0 up"))?;

            // Clients also send from other addresses of this machine, and responses need a route to them.
            ip(&format!("-n {name} route add default via {OUTSIDE}"))?;
        }

        Ok(namespaces)
    }

    /// Command prefix that runs a program in a node's namespace.
    #[must_use]
    pub fn prefix(node: usize) -> [String; 4] {
        ["ip".into(), "netns".into(), "exec".into(), namespace(node)]
    }

    /// Replaces the drop rules of a node.
    ///
    /// # Errors
    /// The error of `nft`.
    pub fn set_drop_rules(&self, node: usize, drop_rules: &[DropRule]) -> io::Result<()> {
        let mut rules = String::new();
        let mut outgoing = String::new();
        for rule in drop_rules {
            let _ = writeln!(rules, "{}", rule.rule());
            if matches!(rule, DropRule::Public | DropRule::Everything) {
                let _ = writeln!(outgoing, "{}", rule.rule());
            }
        }

        let table = format!(
            "add table inet chaos\ndelete table inet chaos\ntable inet chaos {{\nchain input {{\ntype filter hook input \
             priority 0;\n{rules}}}\nchain output {{\ntype filter hook output priority 0;\n{outgoing}}}\n}}\n"
        );
        run_with_input(&["ip", "netns", "exec", &namespace(node), "nft", "-f", "-"], Some(&table))
    }

    fn remove(&self) {
        for node in 0..self.count {
            // Usually nothing is left of an earlier run.
            let _ = ip(&format!("netns del {}", namespace(node)));
            let _ = ip(&format!("link del {}", cable(node)));
        }
        let _ = ip(&format!("link del {BRIDGE}"));
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        self.remove();
    }
}

/// This machine's end of a node's veth cable.
pub(super) fn cable(node: usize) -> String {
    format!("{PREFIX}v{node}")
}

fn namespace(node: usize) -> String {
    format!("{PREFIX}{node}")
}

pub(super) fn ip(arguments: &str) -> io::Result<()> {
    let arguments: Vec<&str> = std::iter::once("ip").chain(arguments.split(' ')).collect();
    run_with_input(&arguments, None)
}

/// Runs a command to its end.
pub(super) fn run(arguments: &[&str]) -> io::Result<()> {
    run_with_input(arguments, None)
}

fn run_with_input(arguments: &[&str], text: Option<&str>) -> io::Result<()> {
    let mut child = Command::new(arguments[0])
        .args(&arguments[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;

    if let (Some(mut input), Some(text)) = (child.stdin.take(), text) {
        input.write_all(text.as_bytes())?;
    }

    let done = child.wait_with_output()?;
    if done.status.success() {
        return Ok(());
    }
    let error = String::from_utf8_lossy(&done.stderr).trim().to_owned();
    Err(io::Error::other(format!("{}: {error}", arguments.join(" "))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_drops_its_packets() {
        let nodes = BTreeSet::from([0, 2]);
        let from = "ip saddr { 10.79.0.1, 10.79.0.3 }";
        assert_eq!(DropRule::From(nodes.clone()).rule(), format!("{from} drop;"));
        assert_eq!(DropRule::Gossip(nodes.clone()).rule(), format!("{from} udp dport 7946 drop;"));
        assert_eq!(DropRule::Links(nodes).rule(), format!("{from} meta l4proto tcp drop;"));
        assert_eq!(DropRule::Media.rule(), "udp dport 7882 drop;");
        assert_eq!(DropRule::AboveRate(20).rule(), "limit rate over 20 kbytes/second burst 20 kbytes drop;");
        assert_eq!(DropRule::Random(5).rule(), "meta l4proto udp numgen random mod 100 < 5 drop;");
    }
}
