//! Tests of the names that wait for the settle window.

use super::{TestNode, member, rooms_of, serving, view_of};
use crate::Input;
use starling_cluster_types::member::{Load, Member, MemberId, MemberState};

/// Requests a new room; returns whether the request waits for the settle window.
fn waits(node: &mut TestNode, room: &str) -> bool {
    node.locate(1, room, None).is_empty()
}

/// A name whose directory node is `me` in both groups.
fn kept(me: &MemberId, before: &[&MemberId], after: &[&MemberId]) -> String {
    let before: [String; 40] = rooms_of(me, before);
    let after: [String; 40] = rooms_of(me, after);
    before.into_iter().find(|room| after.contains(room)).expect("most names stay")
}

#[test]
fn a_new_or_lost_member_does_not_delay_the_names_that_stay() {
    let a = member("ND_a", 5);
    let b = member("ND_b", 5);
    let c = member("ND_c", 5);
    let new = member("ND_d", 6);
    let room = kept(&a, &[&a, &b, &c], &[&a, &b, &c, &new]);

    for members in [&[&b, &c, &new][..], &[&b]] {
        let mut node = TestNode::settled(&a, &[&b, &c]);
        node.set_members(members);
        assert!(node.locate(2, &room, Some(&c)).is_empty(), "a room that has lost its host waits");
        let name = room.clone();
        let hints = crate::RoomHints::default();
        let looked_up =
            node.input(Input::Locate { request: 3, room: name.into(), create: false, hints, failed_host: None });
        assert_eq!(looked_up.is_empty(), !members.contains(&&c), "a look-up waits only after a loss");
        assert!(!waits(&mut node, &room));
    }
}

#[test]
fn a_name_that_has_come_waits_through_later_changes() {
    let a = member("ND_a", 5);
    let b = member("ND_b", 5);
    let c = member("ND_c", 5);
    let new = member("ND_d", 6);
    let lost: [String; 40] = rooms_of(&c, &[&a, &b, &c]);
    let gained: [String; 100] = rooms_of(&a, &[&a, &b, &new]);
    let room = lost.iter().find(|room| gained.contains(room)).expect("names spread over all members");
    let mut node = TestNode::settled(&a, &[&b, &c]);

    node.set_members(&[&b]);
    node.advance(300);
    node.set_members(&[&b, &new]);
    assert!(waits(&mut node, room));
    assert!(node.advance(250).is_empty());
    assert!(!node.advance(100).is_empty(), "the room is assigned");
}

#[test]
fn a_member_that_may_bring_rooms_delays_all_names() {
    let a = member("ND_a", 5);
    let b = member("ND_b", 5);
    let older = member("ND_c", 4);
    let returning = member("ND_c", 6);
    let room = kept(&a, &[&a, &b], &[&a, &b, &older]);

    let mut node = TestNode::settled(&a, &[&b]);
    node.set_members(&[&b, &older]);
    assert!(waits(&mut node, &room), "the member started earlier");

    let mut node = TestNode::settled(&a, &[]);
    node.set_members(&[&returning]);
    assert!(waits(&mut node, &room), "this node was alone");

    let mut node = TestNode::settled(&a, &[&b]);
    let [me, other, dead] = [&a, &b, &returning].map(|id| serving(&a, id, 1_000, Load::default()));
    node.input(Input::View(view_of(&a, vec![me, other, Member { state: MemberState::Dead, ..dead }])));
    node.set_members(&[&b, &returning]);
    assert!(waits(&mut node, &room), "the member was considered dead");
}
