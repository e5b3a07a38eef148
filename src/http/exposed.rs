//! The mark of requests that others can read on their way to the node.

use std::net::IpAddr;

/// A request came without TLS from this address, which is neither on this machine nor a trusted proxy.
#[derive(Clone, Copy, Debug)]
pub(super) struct Exposed(pub(super) IpAddr);
