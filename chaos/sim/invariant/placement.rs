//! Every room has one host, epochs rise, only permitted nodes host rooms, and the directory matches the hosts.

use crate::bug::Bug;
use crate::client::Stage;
use crate::migration::RoomOrigin;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::View;
use starling_cluster_types::member::{MemberId, MemberState};
use starling_placement::{Epoch, Input, Message};
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};

impl World {
    /// A host serves the room under this epoch from now on.
    pub(crate) fn judge_serving(&mut self, node: usize, room: &RoomName, epoch: &Epoch, origin: RoomOrigin) {
        let member = self.nodes[node].member();
        let key = (room.to_owned(), epoch.clone());
        let first = self.serving.entry(key).or_insert_with(|| member.clone()).clone();
        if first != member {
            self.report_violation(BrokenInvariant::TwoHostsOneEpoch(format!(
                "{room} under {epoch}: {first} and {member}"
            )));
        }

        let before = self.nodes[node].served.insert(room.to_owned(), epoch.clone());
        if before.as_ref().is_some_and(|before| before > epoch || (origin != RoomOrigin::Running && before == epoch)) {
            self.report_violation(BrokenInvariant::EpochLowered(format!(
                "{room} at {member}: from {before:?} to {epoch}"
            )));
        }

        if origin == RoomOrigin::New && self.nodes[node].peers[node].metadata.draining {
            self.report_violation(BrokenInvariant::WrongPlace(format!("{room} at {member}, which drains")));
        }
    }

    /// With [`Bug::AcceptsStaleEpoch`] a host accepts every epoch.
    pub(crate) fn accept_stale_epoch(&mut self, node: usize, input: &Input) {
        let Input::Received {
            message: Message::Assign { room, epoch, .. } | Message::Decision { room, epoch, .. },
            ..
        } = input
        else {
            return;
        };

        let is_stale = self.nodes[node].served.get(room).is_some_and(|served| epoch < served);
        if is_stale && self.plan.bug == Some(Bug::AcceptsStaleEpoch) {
            self.judge_serving(node, room, epoch, RoomOrigin::Running);
        }
    }

    /// A directory node assigns a room: checks that its own view permitted the host. A room that has lost its host may exceed a capacity.
    pub(crate) fn judge_assigning(&mut self, view: &View, host: &MemberId, room: &RoomName, is_rescue: bool) {
        let member = view.alive(host).filter(|member| member.takes_rooms() && member.state == MemberState::Serving);
        let fits = member.and_then(|member| member.metadata.as_ref()).is_some_and(|metadata| {
            is_rescue
                || (metadata.load.cpu_millicores <= metadata.capacity.cpu_millicores
                    && metadata.load.egress_mbps < metadata.capacity.egress_mbps)
        });
        if !fits {
            self.report_violation(BrokenInvariant::WrongPlace(format!("{room} at {host}: {member:?}")));
        }
    }

    /// The first client or directory entry that does not match the hosts; `None` if all of them match.
    pub(crate) fn inconsistency(&self) -> Option<String> {
        let mut hosts: BTreeMap<RoomName, BTreeSet<usize>> = BTreeMap::new();
        for (index, node) in self.nodes.iter().enumerate() {
            for hosted in node.core.iter().flat_map(|core| core.snapshot().rooms) {
                hosts.entry(hosted.room).or_default().insert(index);
            }
        }

        for (client, one) in self.clients.iter().enumerate() {
            if one.stage == (Stage::Away { until: u64::MAX }) {
                continue;
            }

            let found = self.connected_node(client);
            let serving = hosts.get(&one.part);
            if found.is_none() || serving.is_none_or(|serving| serving.len() != 1 || serving.first() != found.as_ref())
            {
                let stage = &one.stage;
                return Some(format!("client {client} of {} is at {found:?} ({stage:?}); hosts {serving:?}", one.part));
            }
        }

        self.wrong_directory_entry()
    }

    /// A room with more than one host.
    pub(crate) fn room_with_two_hosts(&self) -> Option<String> {
        let mut hosts: BTreeMap<&RoomName, Vec<MemberId>> = BTreeMap::new();
        for node in self.nodes.iter().filter(|node| node.up) {
            for room in node.rooms.keys() {
                hosts.entry(room).or_default().push(node.member());
            }
        }
        hosts.into_iter().find(|(_, hosts)| hosts.len() > 1).map(|(room, hosts)| format!("{room} is at {hosts:?}"))
    }

    /// A directory entry that does not name the room's host.
    pub(crate) fn wrong_directory_entry(&self) -> Option<String> {
        let mut entries: BTreeMap<RoomName, BTreeSet<MemberId>> = BTreeMap::new();
        for core in self.nodes.iter().filter_map(|node| node.core.as_ref()) {
            for entry in core.snapshot().entries {
                entries.entry(entry.room).or_default().insert(entry.host);
            }
        }

        self.clients.iter().enumerate().find_map(|(client, one)| {
            let host = self.nodes[self.connected_node(client)?].member();
            let named = entries.get(&one.part);
            let right = named.is_some_and(|named| named.len() == 1 && named.contains(&host));
            (!right).then(|| format!("the directory has {} at {named:?}, it is at {host}", one.part))
        })
    }
}
