//! Selection of a room's standby and witness. Nodes with equal views select the same members.

use crate::rendezvous::{NodeKey, RoomKey, weight};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState, NodeId};

/// The standby of a room at `host`: the first member by rendezvous rank that accepts rooms, without the host, and
/// without the directory node if a third member is available: the room's directory entry and its replica should not be
/// lost together. `None` when there is no such member.
#[must_use]
pub fn standby(view: &View, room: &str, host: &MemberId) -> Option<MemberId> {
    let room = RoomKey::of(room);
    let rank = |member: &&Member| rank(member, room);
    let able = || view.members.values().filter(|member| member.takes_rooms() && member.id != *host);
    let directory_node = view.living().filter(|member| !is_draining(member)).max_by_key(rank);
    let directory_node = directory_node.filter(|_| able().nth(1).is_some()).map(|member| &member.id);
    able().filter(|member| Some(&member.id) != directory_node).max_by_key(rank).map(|member| member.id.clone())
}

/// The members that satisfy `fits`, by rendezvous rank. All nodes compute the same order, and rooms spread over the
/// members.
#[must_use]
pub fn ranked(view: &View, room: &str, fits: impl Fn(&Member) -> bool) -> Vec<MemberId> {
    let room = RoomKey::of(room);
    let mut able: Vec<&Member> = view.living().filter(|member| fits(member)).collect();
    able.sort_by_key(|member| std::cmp::Reverse(rank(member, room)));
    able.into_iter().map(|member| member.id.clone()).collect()
}

fn rank(member: &Member, room: RoomKey) -> (u64, NodeId) {
    (weight(NodeKey::of(&member.id.node_id), room), member.id.node_id.clone())
}

/// Draining members have no share of the directory and receive no rooms, suspect or not.
pub(super) fn is_draining(member: &Member) -> bool {
    member.state == MemberState::Draining || member.metadata.as_ref().is_some_and(|metadata| metadata.draining)
}

/// The witness, which arbitrates between a room's host and standby: the first member by rendezvous rank that is
/// neither. `None` when there is no such member.
#[must_use]
pub fn witness(view: &View, room: &str, others: [&MemberId; 2]) -> Option<MemberId> {
    let room = RoomKey::of(room);
    let able = view.living().filter(|member| member.link == LinkState::Up && !is_draining(member));
    let able = able.filter(|member| !others.contains(&&member.id));
    able.max_by_key(|member| (weight(NodeKey::of(&member.id.node_id), room), member.id.node_id.clone()))
        .map(|member| member.id.clone())
}
