//! Commands that open the ports of a node in ufw or firewalld. Without I/O.

use starling::config::{Config, PortRange, Telephone};

/// A firewall that `starling setup` can open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Firewall {
    Ufw,
    Firewalld,
}

/// Ports that browsers and other nodes use, each with its protocol. Browsers need the HTTP port only without HTTPS.
pub(crate) fn ports(config: &Config) -> Vec<(PortRange, &'static str)> {
    let tls = &config.tls;
    let http = if tls.is_on() { vec![tls.port, tls.redirect_port] } else { vec![config.port] };
    let tcp = http
        .into_iter()
        .chain([config.rtc.tcp_port, config.cluster.port, config.ingress.rtmp_port])
        .chain(config.turn_tls_port());
    let one = |port: u16| PortRange { first: port, last: port };
    let tcp = tcp.map(|port| (one(port), "tcp"));
    let udp = [config.rtc.udp_ports(), one(if tls.is_on() { tls.port } else { 0 }), one(config.cluster.port)];
    let udp = udp.into_iter().chain(config.turn_udp_port().map(one));
    let Telephone { port, tls_port, rtp_ports, .. } = config.telephone;

    let sip = if port == 0 {
        Vec::new()
    } else {
        vec![(one(port), "udp"), (one(port), "tcp"), (one(tls_port), "tcp"), (rtp_ports, "udp")]
    };
    tcp.chain(udp.map(|port| (port, "udp"))).chain(sip).filter(|(port, _)| port.first != 0).collect()
}

impl Firewall {
    pub(crate) const ALL: [Self; 2] = [Self::Ufw, Self::Firewalld];

    pub(crate) fn program(self) -> &'static str {
        match self {
            Self::Ufw => "ufw",
            Self::Firewalld => "firewall-cmd",
        }
    }

    /// Commands that open the ports, as words.
    pub(crate) fn commands(self, config: &Config) -> Vec<Vec<String>> {
        let range = |PortRange { first, last }: PortRange, dash: &str| match first == last {
            true => first.to_string(),
            false => format!("{first}{dash}{last}"),
        };
        let words = |text: String| text.split(' ').map(str::to_owned).collect();

        match self {
            Self::Ufw => ports(config)
                .into_iter()
                .map(|(port, protocol)| words(format!("ufw allow {}/{protocol}", range(port, ":"))))
                .collect(),
            Self::Firewalld => {
                let ports = ports(config).into_iter();
                let ports = ports.map(|(port, protocol)| format!(" --add-port={}/{protocol}", range(port, "-")));
                let add = format!("firewall-cmd --permanent{}", ports.collect::<String>());
                vec![words(add), words("firewall-cmd --reload".to_owned())]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_open_the_ports_of_the_configuration() {
        let mut config = Config::default();
        config.tls.domain = vec!["meet.example.org".into()];
        config.rtc.udp_port = PortRange { first: 7882, last: 7885 };

        let text = |firewall: Firewall| {
            let commands = firewall.commands(&config);
            commands.iter().map(|words| words.join(" ")).collect::<Vec<_>>().join("\n")
        };
        let ufw = ["443/tcp", "80/tcp", "7881/tcp", "7946/tcp", "7882:7885/udp", "443/udp", "7946/udp"];
        assert_eq!(text(Firewall::Ufw), ufw.map(|port| format!("ufw allow {port}")).join("\n"));

        let firewalld = ["443/tcp", "80/tcp", "7881/tcp", "7946/tcp", "7882-7885/udp", "443/udp", "7946/udp"];
        let expected = firewalld.map(|port| format!("--add-port={port}")).join(" ");
        assert_eq!(text(Firewall::Firewalld), format!("firewall-cmd --permanent {expected}\nfirewall-cmd --reload"));
    }

    #[test]
    fn telephone_ports_are_open_once_configured() {
        let mut config = Config::default();
        let before = Firewall::Ufw.commands(&config).len();
        config.telephone.port = 5060;
        config.telephone.tls_port = 5061;
        let added = Vec::from_iter(Firewall::Ufw.commands(&config)[before..].iter().map(|words| words[2].clone()));
        assert_eq!(added, ["5060/udp", "5060/tcp", "5061/tcp", "10000:11999/udp"]);
    }

    #[test]
    fn rtmp_port_is_open_once_configured() {
        let mut config = Config::default();
        config.ingress.rtmp_port = 1935;
        assert!(Firewall::Ufw.commands(&config).iter().any(|words| words[2] == "1935/tcp"));
    }

    #[test]
    fn http_port_is_open_only_without_https() {
        assert!(ports(&Config::default()).iter().any(|(port, _)| port.first == 7880));
        let mut config = Config::default();
        config.tls.cert_file = "cert.pem".into();
        config.rtc.tcp_port = 0;
        assert!(ports(&config).iter().all(|(port, _)| ![0, 7880].contains(&port.first)));
    }
}
