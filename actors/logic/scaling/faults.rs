//! States of the cluster in which no pool may shrink.

use crate::advice::{Hold, HoldKind};
use starling_cluster_types::View;
use starling_cluster_types::member::{Member, MemberState};
use std::time::{Duration, Instant};

/// Longest time for which the loss of many nodes is taken for a partition.
const PARTITION_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Remembers a loss of many nodes for longer than the view lists them as dead.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// Living members before the present fault.
    healthy_members: usize,
    partitioned_since: Option<Instant>,
}

impl Faults {
    /// The reason not to shrink, if there is one.
    pub(crate) fn update(&mut self, view: &View, now: Instant) -> Option<Hold> {
        let fault = view.members.values().find_map(fault);
        let living = view.living().count();
        let lost = self.healthy_members.saturating_sub(living);
        let before = self.healthy_members;
        let are_many_lost = lost >= 2 && lost * 3 >= before;
        let since = self.partitioned_since.or(fault.is_some().then_some(now));
        self.partitioned_since = since.filter(|since| are_many_lost && now < *since + PARTITION_MAX);

        let partition = self.partitioned_since.map(|_| format!("{lost} of {before} nodes are out of reach"));
        if let Some(why) = partition.or(fault) {
            return Some(Hold { kind: HoldKind::Fault, why });
        }

        self.healthy_members = living;
        let draining = view.members.values().find(|member| member.state == MemberState::Draining)?;
        Some(Hold { kind: HoldKind::Drain, why: format!("{} is draining", draining.id.node_id) })
    }
}

fn fault(member: &Member) -> Option<String> {
    let node = &member.id.node_id;
    match member.state {
        MemberState::Suspect => Some(format!("{node} is suspect")),
        MemberState::Dead => Some(format!("{node} is dead")),
        _ if member.health().is_out_of_service => Some(format!("{node} is out of service")),
        _ => (member.is_alive() && member.metadata.is_none()).then(|| format!("the load of {node} is unknown")),
    }
}
