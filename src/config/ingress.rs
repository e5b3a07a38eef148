//! The section `ingress`: the RTMP port, and the addresses that senders are given.

use super::Config;
use serde::{Deserialize, Serialize};

/// The section `ingress`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ingress {
    /// TCP port for RTMP senders; 0 = closed, or a free one in development mode.
    pub rtmp_port: u16,
    /// URL that RTMP senders are given; empty = this node's port, at the name by which the API was called.
    pub rtmp_base_url: String,
    /// URL that WHIP senders are given; empty = `/whip` at the address by which the API was called.
    pub whip_base_url: String,
}

impl Config {
    /// Port of RTMP, if it has one; 0 = chosen by the system.
    #[must_use]
    pub fn rtmp_port(&self) -> Option<u16> {
        (self.ingress.rtmp_port != 0 || self.development && self.bind_ips().iter().all(std::net::IpAddr::is_loopback))
            .then_some(self.ingress.rtmp_port)
    }
}
