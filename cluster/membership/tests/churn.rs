//! Tests with many nodes that come and go.

use super::net::{Net, SECOND, address, member};
use crate::limits::{SWIM_ENDED_MAX, SWIM_LEFT_KEPT};
use crate::membership::{Membership, MembershipChange, Output};

/// Lets a process join the first node, and has it leave or die at once.
fn come_and_go(net: &mut Net, number: usize, leaves: bool) {
    let mut other = Membership::new(member(number, 0), address(number), 1, net.now);
    let pass_on = |other: &mut Membership, net: &mut Net| {
        while let Some(output) = other.poll_output() {
            if let Output::Send { payload, .. } = output {
                net.at(0, |first, now| first.datagram(&payload, now)).expect("ended members do not count");
            }
        }
    };

    other.announce(address(0), net.now);
    pass_on(&mut other, net);
    let mut first = Membership::new(member(0, 0), address(0), 1, net.now);
    first.announce(address(number), net.now);

    let Some(Output::Send { payload, .. }) = first.poll_output() else { panic!("no announcement") };
    other.datagram(&payload, net.now).unwrap();
    if leaves {
        other.leave(net.now);
        pass_on(&mut other, net);
    } else {
        assert!(net.at(0, |first, now| first.down_hint(&member(number, 0), now)));
    }
}

#[test]
fn three_thousand_nodes_in_a_day_leave_a_limited_table() {
    let mut net = Net::new(1, 0.0, 1);
    for number in 1..=3_000 {
        come_and_go(&mut net, number, number % 4 != 0);
        net.now += 28 * SECOND;
        net.at(0, Membership::tick);
        assert!(net.nodes[0].membership.ended_members() <= SWIM_ENDED_MAX + 2, "after {number} nodes");
    }
    assert_eq!(net.count(|change| matches!(change, MembershipChange::Up { .. })), 3_000);
}

#[test]
fn members_that_left_are_removed_before_dead_ones() {
    let mut net = Net::new(1, 0.0, 1);
    (1..=9).for_each(|number| come_and_go(&mut net, number, number > 2));
    assert_eq!(net.nodes[0].membership.ended_members(), 9);
    net.now += SWIM_LEFT_KEPT;
    net.at(0, Membership::tick);
    assert_eq!(net.nodes[0].membership.ended_members(), 2);
}

#[test]
fn a_partition_heals_in_two_seconds_among_many_ended_members() {
    for seed in 0..3 {
        let mut net = Net::joined(4, 0.0, seed);
        (100..300).for_each(|number| come_and_go(&mut net, number, false));
        net.run(10 * SECOND);
        // Announcements to seeds would heal the partition too.
        net.nodes.iter_mut().for_each(|node| node.membership.set_seeds([]));
        net.partition(|node| node / 2);
        net.run(10 * SECOND);
        net.partition(|_| 0);
        assert!(net.run_until(2 * SECOND, Net::is_full).is_some(), "seed {seed}");
    }
}

#[test]
fn a_suspected_member_refutes_unless_it_has_ended() {
    let mut net = Net::joined(5, 0.0, 1);
    net.at(0, |membership, now| membership.suspect(address(3), now));
    net.run(5 * SECOND);
    assert_eq!(net.count(|change| matches!(change, MembershipChange::Down { .. })), 0);
    assert!(net.count(|change| *change == MembershipChange::Refuted { id: member(3, 0) }) > 0);
    net.kill(4);
    net.at(0, |membership, now| membership.suspect(address(4), now));
    net.run(2 * SECOND);
    assert!(net.count(|change| *change == MembershipChange::Down { id: member(4, 0) }) > 0);
}
