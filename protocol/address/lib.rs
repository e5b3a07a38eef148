//! Blocks of IP addresses, and the one definition of a public address.

use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr};

/// Blocks that are not part of the internet (RFC 6890). Those for documentation are missing: no network routes them, and test networks
/// use them in the internet's place.
const SPECIAL_BLOCKS: [&str; 12] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    // Carrier-grade NAT and overlay networks.
    "100.64.0.0/10",
    "127.0.0.0/8",
    // Link-local, with the metadata services of clouds.
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    // Relays of 6to4.
    "192.88.99.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    // Multicast, reserved and broadcast.
    "224.0.0.0/3",
    // Teredo, benchmarks and other protocols of the IETF.
    "2001::/23",
];
/// IPv6's global unicast addresses. Loopback, link-local, unique local and multicast addresses are outside of it.
const GLOBAL_UNICAST: &str = "2000::/3";

/// Whether an address belongs to the internet.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    let address = destination(address);
    let is_special = SPECIAL_BLOCKS.iter().any(|block| contains(block, address));
    !is_special && (address.is_ipv4() || contains(GLOBAL_UNICAST, address))
}

/// The address at which packets end: mapped, NAT64 and 6to4 addresses lead to the IPv4 address that they contain.
fn destination(address: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = address else { return address };
    match v6.segments() {
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => {
            Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)).into()
        }
        _ => address.to_canonical(),
    }
}

/// Reads a CIDR block, or a bare address.
#[must_use]
pub fn parse_block(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

/// Whether a block contains an address.
#[must_use]
pub fn contains(block: &str, address: IpAddr) -> bool {
    parse_block(block).is_some_and(|block| block.contains(&address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_addresses_are_not_public_in_any_form() {
        let v4 = "0.0.0.0 0.1.2.3 10.1.1.1 100.64.0.0 100.127.255.255 127.0.0.2 169.254.169.254 172.16.0.0 172.31.255.255 \
            192.0.0.8 192.88.99.1 192.168.1.1 198.19.0.1 224.0.0.1 240.0.0.1 255.255.255.255";
        for address in v4.split_whitespace() {
            assert_eq!(forms(address).map(is_public), [false; 4], "{address}");
        }

        let v6 = ":: ::1 ::10.0.0.1 ::ffff:0:10.0.0.1 64:ff9b:1::1 100::1 2001::1 2001:2::1 5f00::1 fc00::1 fd00:ec2::254 \
            fe80::1 fec0::1 ff02::1";
        for address in v6.split_whitespace() {
            assert!(!is_public(address.parse().unwrap()), "{address}");
        }
    }

    #[test]
    fn neighbours_of_special_blocks_are_public() {
        for address in ["1.0.0.0", "100.63.255.255", "100.128.0.0", "172.32.0.0", "198.20.0.0", "223.255.255.255"] {
            assert_eq!(forms(address).map(is_public), [true; 4], "{address}");
        }
        for address in ["2001:200::1", "2001:db8::1", "2a00::1"] {
            assert!(is_public(address.parse().unwrap()), "{address}");
        }
    }

    /// An IPv4 address by itself, mapped, behind NAT64, and behind 6to4.
    fn forms(address: &str) -> [IpAddr; 4] {
        let bits = address.parse::<Ipv4Addr>().unwrap().to_bits();
        let groups = format!("{:x}:{:x}", bits >> 16, bits & 0xffff);
        [address.to_owned(), format!("::ffff:{groups}"), format!("64:ff9b::{groups}"), format!("2002:{groups}::1")]
            .map(|text| text.parse().unwrap())
    }
}
