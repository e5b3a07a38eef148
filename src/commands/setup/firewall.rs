//! Commands that open the ports of a node in ufw or firewalld. Without I/O.

use super::settings::LOCAL_PROXY;
use starling::config::{Config, PortRange, Telephone};
use std::fmt;

/// A firewall that `starling setup` can open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Firewall {
    Ufw,
    Firewalld,
}

/// Ports to open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    ports: PortRange,
    protocol: &'static str,
    /// The address or block that may connect; `None` = everybody.
    source: Option<String>,
}

impl Rule {
    fn new(port: u16, protocol: &'static str) -> Self {
        Self::range(PortRange { first: port, last: port }, protocol)
    }

    fn range(ports: PortRange, protocol: &'static str) -> Self {
        Self { ports, protocol, source: None }
    }

    fn only_for(self, source: &str) -> Self {
        Self { source: Some(source.to_owned()), ..self }
    }

    fn for_ufw(&self) -> Vec<String> {
        let Self { ports, protocol, source } = self;
        let ports = ports.to_string().replace('-', ":");
        let command = match source {
            Some(source) => format!("ufw allow from {source} to any port {ports} proto {protocol}"),
            None => format!("ufw allow {ports}/{protocol}"),
        };
        command.split(' ').map(str::to_owned).collect()
    }

    fn for_firewalld(&self) -> String {
        let Self { ports, protocol, source } = self;
        let Some(source) = source else { return format!("--add-port={ports}/{protocol}") };
        let family = if source.contains(':') { "ipv6" } else { "ipv4" };
        format!(
            "--add-rich-rule=rule family={family} source address={source} port port={ports} protocol={protocol} accept"
        )
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.ports, self.protocol)?;
        self.source.as_ref().map_or(Ok(()), |source| write!(formatter, " from {source}"))
    }
}

/// The rules for a node. Only `nodes` reach its cluster port.
pub(crate) fn rules(config: &Config, nodes: &[String]) -> Vec<Rule> {
    let mut rules = http_rules(config);
    rules.push(Rule::new(config.rtc.tcp_port, "tcp"));
    rules.push(Rule::range(config.rtc.udp_ports(), "udp"));
    rules.push(Rule::new(config.ingress.rtmp_port, "tcp"));
    rules.extend(config.turn_tls_port().map(|port| Rule::new(port, "tcp")));
    rules.extend(config.turn_udp_port().map(|port| Rule::new(port, "udp")));

    let Telephone { port, tls_port, rtp_ports, .. } = config.telephone;
    if port != 0 {
        rules.extend(["udp", "tcp"].map(|protocol| Rule::new(port, protocol)));
        rules.push(Rule::new(tls_port, "tcp"));
        rules.push(Rule::range(rtp_ports, "udp"));
    }

    for node in nodes {
        rules.extend(["tcp", "udp"].map(|protocol| Rule::new(config.cluster.port, protocol).only_for(node)));
    }

    rules.retain(|rule| rule.ports.first != 0);
    rules
}

/// Clients need the unencrypted port only if the node has neither HTTPS nor a proxy.
fn http_rules(config: &Config) -> Vec<Rule> {
    let tls = &config.tls;
    if tls.is_on() {
        return vec![Rule::new(tls.port, "tcp"), Rule::new(tls.port, "udp"), Rule::new(tls.redirect_port, "tcp")];
    }
    if config.trusted_proxies.is_empty() {
        return vec![Rule::new(config.port, "tcp")];
    }

    let remote_proxies = config.trusted_proxies.iter().filter(|proxy| !LOCAL_PROXY.contains(&proxy.as_str()));
    remote_proxies.map(|proxy| Rule::new(config.port, "tcp").only_for(proxy)).collect()
}

impl Firewall {
    pub(crate) const ALL: [Self; 2] = [Self::Ufw, Self::Firewalld];

    pub(crate) fn program(self) -> &'static str {
        match self {
            Self::Ufw => "ufw",
            Self::Firewalld => "firewall-cmd",
        }
    }

    /// Commands that add the rules, as words.
    pub(crate) fn commands(self, rules: &[Rule]) -> Vec<Vec<String>> {
        if self == Self::Ufw {
            return rules.iter().map(Rule::for_ufw).collect();
        }

        let command = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let add = |rule: &Rule| command(&[self.program(), "--permanent", &rule.for_firewalld()]);
        rules.iter().map(add).chain([command(&[self.program(), "--reload"])]).collect()
    }
}

/// A command as a user would type it.
pub(crate) fn for_shell(words: &[String]) -> String {
    let quoted = |word: &String| if word.contains(' ') { format!("'{word}'") } else { word.clone() };
    words.iter().map(quoted).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opened(config: &Config) -> String {
        rules(config, &[]).iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn commands_have_the_syntax_of_each_firewall() {
        let media = Rule::range(PortRange { first: 7882, last: 7885 }, "udp");
        let rules = [media, Rule::new(7946, "tcp").only_for("fd00::/8")];
        let text = |firewall: Firewall| Vec::from_iter(firewall.commands(&rules).iter().map(|it| for_shell(it)));

        let ufw = ["ufw allow 7882:7885/udp", "ufw allow from fd00::/8 to any port 7946 proto tcp"];
        assert_eq!(text(Firewall::Ufw), ufw);
        let firewalld = [
            "firewall-cmd --permanent --add-port=7882-7885/udp",
            "firewall-cmd --permanent '--add-rich-rule=rule family=ipv6 source address=fd00::/8 port port=7946 protocol=tcp accept'",
            "firewall-cmd --reload",
        ];
        assert_eq!(text(Firewall::Firewalld), firewalld);
    }

    #[test]
    fn rtmp_and_telephone_ports_are_open_once_configured() {
        let mut config = Config::default();
        config.ingress.rtmp_port = 1935;
        config.telephone.port = 5060;
        config.telephone.tls_port = 5061;

        let expected = "7880/tcp, 7881/tcp, 7882/udp, 1935/tcp, 5060/udp, 5060/tcp, 5061/tcp, 10000-11999/udp";
        assert_eq!(opened(&config), expected);
    }

    #[test]
    fn http_port_is_open_to_the_proxy_and_closed_with_https() {
        let mut config = Config { trusted_proxies: vec!["::1".into(), "10.0.0.9".into()], ..Config::default() };
        config.rtc.tcp_port = 0;
        assert_eq!(opened(&config), "7880/tcp from 10.0.0.9, 7882/udp");

        config.tls.cert_file = "cert.pem".into();
        assert_eq!(opened(&config), "443/tcp, 443/udp, 80/tcp, 7882/udp");
    }
}
