//! Selection of a room's standby and witness. Nodes with equal views select the same members.

use crate::rendezvous::{NodeKey, RoomKey, weight};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState, NodeId};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;

/// The standby of a room at `host`: the first member by rendezvous rank that accepts rooms, without the host. If the host's region has
/// such members, only those count: responses wait for the standby, and clients send their media to it after a failure. The directory
/// node is left out if another member counts: the room's directory entry and its replica should not be lost together. `None` when
/// there is no such member. For a subroom, only members that run subrooms count.
#[must_use]
pub fn standby(view: &View, room: &RoomName, host: &MemberId) -> Option<MemberId> {
    standby_for(view, room, host, false)
}

/// Like [`standby`]. A room that has subrooms gets a standby that runs them, unless no such member accepts rooms.
#[must_use]
pub fn standby_for(view: &View, room: &RoomName, host: &MemberId, has_subrooms: bool) -> Option<MemberId> {
    let able = view.members.values().filter(|member| member.takes_rooms());
    let able_for_subrooms = able.clone().filter(|member| member.runs_subrooms());
    let is_restricted = needs_subroom_node(room, has_subrooms, able_for_subrooms.map(keyed), host);
    let able = able.filter(|member| !is_restricted || member.runs_subrooms());
    let directory_nodes = view.living().filter(|member| !is_draining(member) && may_know(member, room)).map(keyed);
    standby_among(view, able.map(keyed), directory_nodes, room, host)
}

/// Whether the standby has to run subrooms. For a root, an earlier version is better than no standby.
pub(super) fn needs_subroom_node<'a>(
    room: &RoomName,
    has_subrooms: bool,
    mut able_for_subrooms: impl Iterator<Item = (NodeKey, &'a MemberId)>,
    host: &MemberId,
) -> bool {
    is_subroom(room) || (has_subrooms && able_for_subrooms.any(|(_, id)| id != host))
}

/// Whether the member may receive messages about this room.
pub(super) fn may_know(member: &Member, room: &str) -> bool {
    member.runs_subrooms() || !is_subroom(room)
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
/// members. For a subroom, only members that run subrooms count.
#[must_use]
pub fn ranked(view: &View, room: &str, fits: impl Fn(&Member) -> bool) -> Vec<MemberId> {
    let mut able: Vec<&Member> = view.living().filter(|member| may_know(member, room) && fits(member)).collect();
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
/// neither, in the host's region if possible. `None` when there is no such member.
#[must_use]
pub fn witness(view: &View, room: &RoomName, others @ [host, _]: [&MemberId; 2]) -> Option<MemberId> {
    let living = view.members.values().filter(|member| member.is_alive() && may_know(member, room));
    let able = living.filter(|member| member.link == LinkState::Up && !is_draining(member));
    let able = able.filter(|member| !others.contains(&&member.id));
    first_by_rank(nearest(view, able.map(keyed), host), RoomKey::of(room)).cloned()
}
