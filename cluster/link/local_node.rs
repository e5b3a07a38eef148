//! This node's identity on links, and the keys that authenticate it.

use crate::clock;
use crate::key::ClusterKeys;
use crate::link::greeting::{Greeting, ProtocolRange, Purpose};
use crate::link::tls::Tls;
use crate::member::MemberId;
use std::net::SocketAddr;

/// This node's identity on links.
#[derive(Debug)]
pub(crate) struct LocalNode {
    pub(crate) me: MemberId,
    pub(crate) cluster: String,
    pub(crate) advertise: SocketAddr,
    pub(crate) version: String,
    pub(crate) protocol: ProtocolRange,
    pub(crate) keys: ClusterKeys,
    pub(crate) tls: Tls,
}

impl LocalNode {
    pub(crate) fn greeting(&self, purpose: Purpose) -> Greeting {
        Greeting {
            protocol: self.protocol,
            cluster: self.cluster.clone(),
            member: self.me.clone(),
            address: self.advertise,
            unix_ms: clock::unix_ms(),
            version: self.version.clone(),
            purpose,
        }
    }
}
