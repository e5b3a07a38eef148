//! Generated cuts of the network, also in one direction.

use super::net::{MS, Net, SECOND};
use rand::RngExt as _;

fn is_healed(net: &Net) -> bool {
    let mut members = net.nodes.iter().flat_map(|node| node.membership.members());
    net.is_full() && members.all(|(_, _, is_suspected)| !is_suspected)
}

/// The first node of a cluster has no seeds, and those of the others may be gone.
#[test]
fn nodes_agree_soon_after_any_two_cuts() {
    let mut late = Vec::new();
    for seed in 0..200 {
        let nodes = 2 + seed as usize % 3;
        let mut net = Net::joined(nodes, 0.0, seed);
        for node in 0..net.rng.random_range(1..=nodes) {
            net.nodes[node].membership.set_seeds([]);
        }

        for _ in 0..2 {
            let centre = net.rng.random_range(0..nodes);
            let is_one_way = net.rng.random_bool(0.7);
            net.partition(|node| usize::from(node == centre && !is_one_way));
            net.nodes[centre].is_deaf = is_one_way;

            let time = net.rng.random_range(500..8_000) * MS;
            net.run(time);
            net.nodes[centre].is_deaf = false;
        }

        net.partition(|_| 0);
        if net.run_until(5 * SECOND, is_healed).is_none() {
            late.push(seed);
        }
    }
    assert_eq!(late, [0; 0]);
}
