//! The addresses on which ports listen: `bind_addresses` and `turn.bind_addresses`.

use super::Config;
use super::error::ConfigError;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Addresses on which a port listens. An IPv6 wildcard socket serves IPv4 too, so the addresses after it are not needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenAddresses {
    /// The addresses.
    pub ips: Vec<IpAddr>,
    /// Whether the operator has named each of them. Otherwise an address family that the machine lacks is skipped.
    pub are_named: bool,
}

impl ListenAddresses {
    fn new(entries: &[String], development: bool) -> Self {
        if entries.is_empty() && development {
            Self { ips: vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()], are_named: false }
        } else if entries.is_empty() || entries.iter().any(String::is_empty) {
            Self { ips: vec![Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()], are_named: false }
        } else {
            Self { ips: entries.iter().filter_map(|entry| parse(entry)).collect(), are_named: true }
        }
    }
}

impl Config {
    /// The addresses in `bind_addresses`.
    #[must_use]
    pub fn bind_ips(&self) -> Vec<IpAddr> {
        self.bind_addresses.iter().filter_map(|entry| parse(entry)).collect()
    }

    /// Addresses of the HTTP ports.
    #[must_use]
    pub fn http_listen_addresses(&self) -> ListenAddresses {
        ListenAddresses::new(&self.bind_addresses, self.development)
    }

    /// Port and addresses of RTMP, if it is open; 0 = chosen by the system.
    #[must_use]
    pub fn rtmp_port(&self) -> Option<(u16, ListenAddresses)> {
        match self.ingress.rtmp_port {
            0 => self.development.then(|| (0, ListenAddresses::new(&[], true))),
            port => Some((port, self.http_listen_addresses())),
        }
    }

    /// Addresses of the TURN ports. In development mode they default to those of HTTP, as for media.
    #[must_use]
    pub fn turn_listen_addresses(&self) -> ListenAddresses {
        match (&*self.turn.bind_addresses, self.development) {
            ([], true) => self.http_listen_addresses(),
            (entries, _) => ListenAddresses::new(entries, false),
        }
    }
}

/// Parses an entry. LiveKit passes it to Go's listener, which reads an empty one as all interfaces.
fn parse(entry: &str) -> Option<IpAddr> {
    match entry {
        "" => Some(Ipv4Addr::UNSPECIFIED.into()),
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        address => address.parse().ok(),
    }
}

/// Errors of entries that are no addresses.
pub(super) fn errors(name: &'static str, entries: &[String]) -> impl Iterator<Item = ConfigError> {
    let wrong = entries.iter().filter(|entry| parse(entry).is_none());
    wrong.map(move |entry| ConfigError::Bounds { name, value: format!("{entry:?}"), bounds: "an IP address" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_address_means_all_interfaces_also_in_development_mode() {
        let config =
            |entry: &str, development| Config { bind_addresses: vec![entry.into()], development, ..Config::default() };
        for development in [false, true] {
            let config = config("", development);
            assert_eq!(config.errors(), [ConfigError::NoKeys]);
            assert_eq!(config.http_listen_addresses(), Config::default().http_listen_addresses());
            assert_eq!(config.bind_ips(), [Ipv4Addr::UNSPECIFIED]);
        }

        let local = config("localhost", false);
        assert_eq!(local.http_listen_addresses().ips, [Ipv4Addr::LOCALHOST]);
        assert!(local.turn_listen_addresses().ips.iter().all(IpAddr::is_unspecified), "bind_addresses is for HTTP");
    }
}
