//! The addresses to which a request may make a node connect.

pub use starling_address::{contains, is_public, parse_block};
use std::net::IpAddr;
use std::sync::Arc;

/// Blocks that development mode allows: loopback and private networks, but not the link-local metadata services of clouds.
pub const DEVELOPMENT_BLOCKS: [&str; 5] = ["127.0.0.0/8", "::1", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];

/// The addresses that a request may name as a destination: those of the internet, and those in the operator's blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedAddresses(Arc<[String]>);

/// A destination has an address that is not allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is not a public address, and not in egress.allowed_networks")]
pub struct AddressRefused(pub IpAddr);

impl AllowedAddresses {
    /// Allows these blocks besides the internet.
    pub fn new(blocks: impl IntoIterator<Item = String>) -> Self {
        Self(blocks.into_iter().collect())
    }

    /// Checks an address.
    ///
    /// # Errors
    /// [`AddressRefused`].
    pub fn check(&self, address: IpAddr) -> Result<(), AddressRefused> {
        let is_allowed = is_public(address) || self.0.iter().any(|block| contains(block, address.to_canonical()));
        if is_allowed { Ok(()) } else { Err(AddressRefused(address)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(blocks: &[&str], address: &str) -> bool {
        AllowedAddresses::new(blocks.iter().map(ToString::to_string)).check(address.parse().unwrap()).is_ok()
    }

    #[test]
    fn only_the_internet_is_allowed_by_default() {
        assert!(allows(&[], "203.0.113.9") && !allows(&[], "10.1.1.1") && !allows(&[], "::1"));
    }

    #[test]
    fn a_block_allows_only_its_addresses() {
        assert!(allows(&["10.2.0.0/16"], "10.2.9.9") && allows(&["10.2.0.0/16"], "::ffff:10.2.9.9"));
        assert!(!allows(&["10.2.0.0/16"], "10.3.0.1"));
        assert!(allows(&DEVELOPMENT_BLOCKS, "::1") && !allows(&DEVELOPMENT_BLOCKS, "169.254.169.254"));
    }
}
