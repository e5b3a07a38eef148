//! The nodes of one pool in a view: their capacity, their load, and the order in which they can go.

use crate::advice::{Headroom, PoolNode, PoolNodeState};
use crate::demand::{Demand, NodeSize, Resources, whole};
use crate::policy::PoolPolicy;
use starling_cluster_types::View;
use starling_cluster_types::member::{Load, Member, MemberState, NodeId, NodeMetadata, Role};
use std::cmp::Reverse;

/// Load from which the cost of the present participants predicts that of more. A packet costs an idle node several
/// times what it costs a busy one.
const MEASURED_FROM: f64 = 0.2;
/// Cost of one person in the preset `meeting` of the load test, who sees the speaker in 720p and six others in 180p.
const PERSON: Resources = Resources { cpu_millicores: 3.2, egress_kbps: 2_900.0 };

/// A node of a pool.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node<'a> {
    pub(crate) member: &'a Member,
    pub(crate) metadata: &'a NodeMetadata,
    pub(crate) state: PoolNodeState,
}

impl<'a> Node<'a> {
    /// `None` if the member has left, or its metadata is unknown.
    fn of(member: &'a Member) -> Option<Self> {
        let metadata = member.metadata.as_ref()?;
        let state = match member.state {
            MemberState::Left | MemberState::Forgotten => return None,
            MemberState::Dead => PoolNodeState::Dead,
            _ if member.state == MemberState::Draining || metadata.draining => PoolNodeState::Draining,
            _ if !metadata.ready => PoolNodeState::Cordoned,
            MemberState::Suspect => PoolNodeState::Suspect,
            _ => PoolNodeState::Serving,
        };
        Some(Self { member, metadata, state })
    }

    pub(crate) fn describe(&self) -> PoolNode {
        PoolNode {
            node_id: self.member.id.node_id.clone(),
            state: self.state,
            address: self.member.address.ip().to_string(),
            started_ms: self.member.id.boot_id.number(),
        }
    }

    /// Costs of its drain, the greatest harm first. Of equal nodes the newest goes: the oldest are often seeds.
    fn drain_cost(&self) -> impl Ord + use<> {
        let Load { recordings, noticing_participants, participants, rooms, .. } = self.metadata.load;
        let recordings = recordings.capturing.saturating_add(recordings.composing);
        (recordings, noticing_participants, participants, rooms, Reverse(self.member.id.boot_id))
    }
}

/// The nodes with the roles of a pool.
#[derive(Debug)]
pub(crate) struct Pool<'a> {
    pub(crate) policy: &'a PoolPolicy,
    pub(crate) nodes: Vec<Node<'a>>,
}

impl<'a> Pool<'a> {
    pub(crate) fn of(view: &'a View, policy: &'a PoolPolicy) -> Self {
        let nodes = view.members.values().filter_map(Node::of).filter(|node| node.metadata.roles == policy.roles);
        Self { policy, nodes: nodes.collect() }
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Node<'a>> + Clone {
        self.nodes.iter().filter(|node| node.state.is_running())
    }

    pub(crate) fn running_count(&self) -> u32 {
        u32::try_from(self.running().count()).unwrap_or(u32::MAX)
    }

    /// Loads of the living nodes. That of a draining node counts, because the others will have it.
    pub(crate) fn loads(&self) -> impl Iterator<Item = &Load> {
        self.nodes.iter().filter(|node| node.state != PoolNodeState::Dead).map(|node| &node.metadata.load)
    }

    /// `None` if the pool has no nodes.
    pub(crate) fn node_size(&self) -> Option<NodeSize> {
        mean_size(self.running()).or_else(|| mean_size(self.nodes.iter()))
    }

    /// The nodes that can go, the cheapest first. A large node stays if the smaller ones could not carry the demand.
    pub(crate) fn removal_order(&self, demand: Option<&Demand>) -> Vec<NodeId> {
        let others_suffice = |node: &&Node<'_>| {
            let others = mean_size(self.running().filter(|other| other.member.id != node.member.id));
            others.is_some_and(|size| demand.is_none_or(|it| it.need(&size, self.policy).nodes < self.running_count()))
        };
        let removable = self.running().filter(|node| !self.policy.keep.contains(&node.member.id.node_id));
        let mut nodes: Vec<&Node<'_>> = removable.filter(others_suffice).collect();
        nodes.sort_by_key(|node| node.drain_cost());
        nodes.into_iter().map(|node| node.member.id.node_id.clone()).collect()
    }

    pub(crate) fn headroom(&self, used: Resources) -> Headroom {
        let participants = self.loads().fold(0_u32, |sum, load| sum.saturating_add(load.participants));
        let Some(size) = mean_size(self.running()) else { return Headroom { participants, ..Headroom::default() } };
        let running = f64::from(self.running_count());
        let capacity = size.resources.times(running);
        let (cpu, egress) = used.shares(capacity);
        let load = cpu.max(egress);
        let people_measured = load >= MEASURED_FROM && participants > 0;
        let person = if people_measured { used.times(1.0 / f64::from(participants)) } else { PERSON };
        let (person_cpu, person_egress) = person.shares(capacity);
        let fitting = [(cpu, person_cpu), (egress, person_egress)].into_iter().filter(|(_, person)| *person > 0.0);
        let people = fitting.map(|(used, person)| (1.0 - used) / person).reduce(f64::min);
        let capturing: f64 = self.loads().map(|load| f64::from(load.recordings.capturing)).sum();
        let has = |role: Role| self.policy.roles.contains(&role);

        Headroom {
            cpu_used_percent: whole(cpu * 100.0),
            egress_used_percent: whole(egress * 100.0),
            percent: 100_u32.saturating_sub(whole(load * 100.0)),
            participants,
            people: if has(Role::Room) { people.map(whole) } else { None },
            people_measured: people_measured && has(Role::Room),
            recording_slots: (has(Role::Record) && size.capture_slots > 0.0)
                .then(|| whole(size.capture_slots * running - capturing)),
        }
    }
}

/// Mean capacity of some nodes; `None` without any.
fn mean_size<'a>(nodes: impl Iterator<Item = &'a Node<'a>> + Clone) -> Option<NodeSize> {
    let count = Some(nodes.clone().count()).filter(|count| *count > 0)? as f64;
    let mean =
        |of: fn(&NodeMetadata) -> u32| nodes.clone().map(|node| f64::from(of(node.metadata))).sum::<f64>() / count;
    let has_capture_limit = nodes.clone().all(|node| node.metadata.load.recordings.capture_slots > 0);
    Some(NodeSize {
        resources: Resources {
            cpu_millicores: mean(|node| node.capacity.cpu_millicores),
            egress_kbps: mean(|node| node.capacity.egress_mbps) * 1_000.0,
        },
        capture_slots: if has_capture_limit { mean(|node| node.load.recordings.capture_slots) } else { 0.0 },
        composing_cores: mean(|node| node.load.recordings.slots),
    })
}
