//! Selection of a room's standby and witness. Nodes with equal views select the same members.

use crate::rendezvous::{NodeKey, RoomKey, weight};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState, NodeId};
use starling_protocol::RoomName;

/// The standby of a room at `host`: the first member by rendezvous rank that accepts rooms, without the host. `None` when there is no
/// such member. Each of these preferences applies if a member meets it and the earlier ones:
///
/// 1. In the host's region: responses wait for the standby, and clients send their media to it after a failure.
/// 2. Outside the host's zone, whose machines may fail together.
/// 3. Not the directory node: the room's directory entry and its replica should not be lost together.
#[must_use]
pub fn standby(view: &View, room: &RoomName, host: &MemberId) -> Option<MemberId> {
    let able = view.members.values().filter(|member| member.takes_rooms());
    let directory_nodes = view.living().filter(|member| !is_draining(member));
    standby_among(view, able.map(keyed), directory_nodes.map(keyed), room, host)
}

/// The standby among the members that accept rooms.
pub(super) fn standby_among<'a>(
    view: &View,
    able: impl Iterator<Item = (NodeKey, &'a MemberId)> + Clone,
    directory_nodes: impl Iterator<Item = (NodeKey, &'a MemberId)>,
    room: &RoomName,
    host: &MemberId,
) -> Option<MemberId> {
    let able = nearest(view, able.filter(|(_, id)| *id != host), host);
    let able = outside_zone(view, able, host);
    let directory_node =
        if able.clone().nth(1).is_some() { first_by_rank(directory_nodes, RoomKey::in_directory(room)) } else { None };
    first_by_rank(able.filter(|(_, id)| Some(*id) != directory_node), RoomKey::of(room)).cloned()
}

/// The members in the region of `host`; all if there is none, or if the host has no region.
fn nearest<'a, Members: Iterator<Item = (NodeKey, &'a MemberId)> + Clone>(
    view: &View,
    members: Members,
    host: &MemberId,
) -> impl Iterator<Item = (NodeKey, &'a MemberId)> + Clone {
    let region = view.region_of(host);
    let has_near = !region.is_empty() && members.clone().any(|(_, id)| view.region_of(id) == region);
    members.filter(move |(_, id)| !has_near || view.region_of(id) == region)
}

/// The members outside the zone of `other`; all if there is none, or if `other` has no zone.
fn outside_zone<'a, Members: Iterator<Item = (NodeKey, &'a MemberId)> + Clone>(
    view: &View,
    members: Members,
    other: &MemberId,
) -> impl Iterator<Item = (NodeKey, &'a MemberId)> + Clone {
    let zone = view.zone_of(other);
    let has_outside = !zone.is_empty() && members.clone().any(|(_, id)| view.zone_of(id) != zone);
    members.filter(move |(_, id)| !has_outside || view.zone_of(id) != zone)
}

/// The member with the highest rendezvous rank.
pub(super) fn first_by_rank<'a>(
    members: impl Iterator<Item = (NodeKey, &'a MemberId)>,
    room: RoomKey,
) -> Option<&'a MemberId> {
    members.max_by_key(|(node, id)| (weight(*node, room), &id.node_id)).map(|(_, id)| id)
}

fn keyed(member: &Member) -> (NodeKey, &MemberId) {
    (NodeKey::of(&member.id.node_id), &member.id)
}

/// The members that satisfy `fits`, by rendezvous rank. All nodes compute the same order, and rooms spread over the
/// members.
#[must_use]
pub fn ranked(view: &View, room: &str, fits: impl Fn(&Member) -> bool) -> Vec<MemberId> {
    let mut able: Vec<&Member> = view.living().filter(|member| fits(member)).collect();
    let room = RoomKey::of(room);
    able.sort_by_cached_key(|&member| std::cmp::Reverse(rank(member, room)));
    able.into_iter().map(|member| member.id.clone()).collect()
}

fn rank(member: &Member, room: RoomKey) -> (u64, &NodeId) {
    (weight(NodeKey::of(&member.id.node_id), room), &member.id.node_id)
}

/// Draining members have no share of the directory and receive no rooms, suspect or not.
pub(super) fn is_draining(member: &Member) -> bool {
    member.state == MemberState::Draining || member.metadata.as_ref().is_some_and(|metadata| metadata.draining)
}

/// The witness, which arbitrates between a room's host and standby: the first member by rendezvous rank that is
/// neither. If possible, it is in the host's region, outside the host's zone, and outside the standby's. `None` when there is
/// no such member.
#[must_use]
pub fn witness(view: &View, room: &RoomName, others @ [host, standby]: [&MemberId; 2]) -> Option<MemberId> {
    let able = view
        .members
        .values()
        .filter(|member| member.is_alive() && member.link == LinkState::Up && !is_draining(member));
    let able = able.filter(|member| !others.contains(&&member.id));
    let able = nearest(view, able.map(keyed), host);
    let able = outside_zone(view, able, host);
    let able = outside_zone(view, able, standby);
    first_by_rank(able, RoomKey::of(room)).cloned()
}
