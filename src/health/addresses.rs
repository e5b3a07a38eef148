//! Selection of the media addresses that stand for a node's public link. Pure.

use starling_cluster::View;
use starling_cluster::member::{MediaAddresses, Member, Role};
use starling_runtime::address::is_public;
use std::net::SocketAddr;

/// Addresses of one node that are probed.
pub(super) const ADDRESSES_MAX: usize = 4;

/// The addresses on which most clients depend; none for a node that hosts no rooms. By default a node offers all addresses of
/// its machine, and the private ones still answer when its public link is cut.
pub(super) fn probed_addresses(view: &View, member: &Member) -> Vec<SocketAddr> {
    if !hosts_rooms(member) {
        return Vec::new();
    }

    let mut addresses: Vec<_> = media(member).iter().map(|range| SocketAddr::new(range.ip, range.first)).collect();
    // A prober would answer for an address that every machine has, such as that of Docker's bridge.
    let others = || view.living().filter(|other| other.id != member.id).flat_map(media);
    prefer(&mut addresses, |address| !others().any(|range| range.contains(*address)));
    prefer(&mut addresses, SocketAddr::is_ipv4);
    prefer(&mut addresses, |address| is_public(address.ip()));
    addresses.truncate(ADDRESSES_MAX);

    addresses
}

/// Like [`probed_addresses`], for the control of a prober. An answer over the cluster's network proves nothing about another one.
pub(super) fn control_addresses(view: &View, member: &Member) -> Vec<SocketAddr> {
    let mut addresses = probed_addresses(view, member);
    prefer(&mut addresses, |address| address.ip() != member.address.ip());
    addresses
}

pub(super) fn hosts_rooms(member: &Member) -> bool {
    member.metadata.as_ref().is_some_and(|metadata| metadata.roles.contains(&Role::Room))
}

pub(super) fn media(member: &Member) -> &[MediaAddresses] {
    member.metadata.as_ref().map_or(&[], |metadata| &metadata.media)
}

fn prefer(addresses: &mut Vec<SocketAddr>, is_better: impl Fn(&SocketAddr) -> bool) {
    if addresses.len() > 1 && addresses.iter().any(&is_better) {
        addresses.retain(is_better);
    }
}
