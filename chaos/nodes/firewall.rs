//! The testbed's drop rules, with the meaning that they have for nftables.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use starling_chaos::testbed::{CLUSTER_PORT, DropRule, MEDIA_PORT, address};
use starling_kernel::{Direction, Header, Protocol};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time for which traffic may exceed its rate.
const BURST: Duration = Duration::from_secs(1);

/// The rules of one machine.
pub(crate) struct Firewall {
    rules: Vec<DropRule>,
    random: SmallRng,
    /// The time at which the admitted packets would have passed at the limited rate.
    busy_until: Duration,
}

impl Firewall {
    pub(crate) fn new(rules: &[DropRule]) -> Self {
        Self { rules: rules.to_vec(), random: SmallRng::seed_from_u64(rand::random()), busy_until: Duration::ZERO }
    }

    pub(crate) fn drops(&mut self, direction: Direction, packet: &Header) -> bool {
        let is_from = |nodes: &BTreeSet<usize>| nodes.iter().any(|node| address(*node) == *packet.from.ip());
        let is_udp = packet.protocol == Protocol::Udp;

        self.rules.iter().any(|rule| match rule {
            DropRule::Everything => true,
            DropRule::Public => packet.from.port() != CLUSTER_PORT && packet.to.port() != CLUSTER_PORT,
            _ if direction == Direction::Out => false,
            DropRule::From(nodes) => is_from(nodes),
            DropRule::Gossip(nodes) => is_from(nodes) && is_udp && packet.to.port() == CLUSTER_PORT,
            DropRule::Links(nodes) => is_from(nodes) && !is_udp,
            DropRule::Media => is_udp && packet.to.port() == MEDIA_PORT,
            DropRule::Random(percent) => is_udp && self.random.random_ratio((*percent).into(), 100),
            DropRule::AboveRate(kilobytes) => {
                let takes = Duration::from_secs(packet.bytes as u64) / (kilobytes * 1_024);
                let passed = self.busy_until.max(packet.at) + takes;
                let is_above = passed > packet.at + BURST;
                if !is_above {
                    self.busy_until = passed;
                }
                is_above
            }
        })
    }
}
