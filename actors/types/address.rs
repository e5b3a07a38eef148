//! Blocks of IP addresses, and the addresses to which a request may make a node connect.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// IPv4 blocks that are not part of the internet (RFC 6890). The last one is multicast, reserved and broadcast.
const LOCAL_BLOCKS: [&str; 10] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "224.0.0.0/3",
];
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

/// Whether an address belongs to the internet.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    let embedded = |high: u16, low: u16| Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)).into();
    match address.to_canonical() {
        address @ IpAddr::V4(_) => !LOCAL_BLOCKS.iter().any(|block| contains(block, address)),
        IpAddr::V6(address) => match address.segments() {
            // NAT64 and 6to4 lead to the IPv4 address that they contain.
            [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => is_public(embedded(high, low)),
            [first, ..] => first & 0xe000 == 0x2000,
        },
    }
}

/// Whether a CIDR block (or a bare address) contains an address.
#[must_use]
pub fn contains(block: &str, address: IpAddr) -> bool {
    let (network, length) = block.split_once('/').unwrap_or((block, ""));
    let Ok(network) = network.parse::<IpAddr>() else { return false };
    let bits = |address: IpAddr| match address {
        IpAddr::V4(v4) => (u128::from(v4.to_bits()) << 96, 32),
        IpAddr::V6(v6) => (v6.to_bits(), 128),
    };
    let ((network_bits, full), (address_bits, _)) = (bits(network), bits(address));
    let length: u32 = if length.is_empty() { full } else { length.parse().unwrap_or(full).min(full) };
    let mask = u128::MAX.checked_shl(128 - length).unwrap_or(0);
    network.is_ipv4() == address.is_ipv4() && network_bits & mask == address_bits & mask
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(blocks: &[&str], address: &str) -> bool {
        AllowedAddresses::new(blocks.iter().map(ToString::to_string)).check(address.parse().unwrap()).is_ok()
    }

    #[test]
    fn only_the_internet_is_allowed_by_default() {
        let local = "0.0.0.0 0.1.2.3 10.1.1.1 100.100.100.200 127.0.0.2 169.254.169.254 172.31.0.1 192.168.1.1 224.0.0.1 \
            255.255.255.255 :: ::1 ::ffff:127.0.0.1 fe80::1 fd00:ec2::254 ff02::1 64:ff9b::a00:1 2002:7f00:1::";
        for address in local.split_whitespace() {
            assert!(!allows(&[], address), "{address}");
        }
        for address in ["203.0.113.9", "172.32.0.1", "::ffff:203.0.113.9", "2001:db8::1", "64:ff9b::cb00:7109"] {
            assert!(allows(&[], address), "{address}");
        }
    }

    #[test]
    fn a_block_allows_only_its_addresses() {
        assert!(allows(&["10.2.0.0/16"], "10.2.9.9") && allows(&["10.2.0.0/16"], "::ffff:10.2.9.9"));
        assert!(!allows(&["10.2.0.0/16"], "10.3.0.1"));
        assert!(allows(&DEVELOPMENT_BLOCKS, "::1") && !allows(&DEVELOPMENT_BLOCKS, "169.254.169.254"));
    }
}
