//! The section `ingress`: the RTMP port, and the addresses that senders are given.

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
