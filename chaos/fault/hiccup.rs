//! Hiccups: pauses and cuts of up to two seconds, aimed at the node that has a role in a room at that moment.

use super::injectable::InjectableFault;
use super::{Freeze, Partition};
use crate::history::{ClusterReport, FaultClass};
use crate::testbed::{DropRule, Testbed, TestbedError};
use std::time::Duration;

/// Type of a hiccup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interruption {
    /// The process stops. Its kernel still acknowledges TCP segments, and queues datagrams.
    ProcessPause,
    /// The process stops, and all its packets are dropped, as for a paused virtual machine.
    MachinePause,
    /// The node and the other nodes receive nothing from each other. Clients still reach it.
    Cut,
}

/// Role of a node in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The host.
    Host,
    /// The standby.
    Standby,
    /// The host before the present one.
    FormerHost,
}

/// A short fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hiccup {
    /// Type of the fault.
    pub interruption: Interruption,
    /// Duration, milliseconds.
    pub duration_ms: u64,
    /// Room name.
    pub room: String,
    /// Role of the affected node in that room.
    pub role: Role,
    /// Number of the affected node. The planned one counts only if no node has the role.
    pub node: usize,
}

impl Hiccup {
    /// Name in reports and in `history.json`.
    pub const KIND: &'static str = "hiccup";

    /// The same fault at the node that has its role now.
    pub async fn aim(&self, testbed: &mut Testbed) -> Self {
        testbed.request_next_report().await;

        let name = node_with_role(&testbed.reports, &self.room, self.role);
        let node = testbed.nodes.iter().position(|node| Some(node.name.as_str()) == name);
        Self { node: node.unwrap_or(self.node), ..self.clone() }
    }
}

/// Name of the node with a role in a room, by the latest reports.
fn node_with_role<'a>(reports: &'a [ClusterReport], room: &str, role: Role) -> Option<&'a str> {
    // A report lists a room twice while its former host has not retired it.
    let current =
        |report: &'a ClusterReport| report.rooms.iter().filter(|it| it.name == room).max_by_key(|it| it.epoch);
    let mut states = reports.iter().rev().filter_map(current);
    let latest = states.next()?;

    match role {
        Role::Host => Some(&latest.host),
        Role::Standby => Some(&latest.standby),
        Role::FormerHost => states.map(|state| state.host.as_str()).find(|host| *host != latest.host),
    }
}

impl InjectableFault for Hiccup {
    const KIND: &'static str = Self::KIND;
    const CLASS: FaultClass = FaultClass::Network;

    fn description(&self) -> String {
        let interruption = match self.interruption {
            Interruption::ProcessPause => "process pauses",
            Interruption::MachinePause => "machine pauses",
            Interruption::Cut => "private link is cut",
        };
        let role = match self.role {
            Role::Host => "host",
            Role::Standby => "standby",
            Role::FormerHost => "former host",
        };

        format!("{role} of {}, {interruption} for {} ms", self.room, self.duration_ms)
    }

    fn nodes(&self) -> Vec<usize> {
        vec![self.node]
    }

    async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        let freeze = Freeze { node: self.node };
        match self.interruption {
            Interruption::ProcessPause => freeze.inject(id, testbed).await?,
            Interruption::MachinePause => {
                freeze.inject(id, testbed).await?;
                testbed.set_drop_rules(id, self.node, vec![DropRule::Everything])?;
            }
            Interruption::Cut => Partition::Isolated(self.node).inject(id, testbed).await?,
        }

        // A request for a report would wait for the affected node, and prolong the fault.
        tokio::time::sleep(Duration::from_millis(self.duration_ms)).await;
        Ok(())
    }

    async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        testbed.revert_network_fault(id)?;
        Freeze { node: self.node }.revert(id, testbed).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::RoomReport;

    fn report(hosts: &[(&str, u64)]) -> ClusterReport {
        let room = |(host, epoch): &(&str, u64)| RoomReport {
            name: "room".into(),
            host: (*host).into(),
            standby: "n3".into(),
            epoch: *epoch,
            ..RoomReport::default()
        };
        ClusterReport { rooms: hosts.iter().map(room).collect(), ..ClusterReport::default() }
    }

    #[test]
    fn roles_follow_the_latest_epoch_of_the_room() {
        let reports = [report(&[("n1", 1)]), report(&[("n2", 2), ("n1", 1)]), report(&[])];

        assert_eq!(node_with_role(&reports, "room", Role::Host), Some("n2"));
        assert_eq!(node_with_role(&reports, "room", Role::Standby), Some("n3"));
        assert_eq!(node_with_role(&reports, "room", Role::FormerHost), Some("n1"));
        assert_eq!(node_with_role(&reports[..1], "room", Role::FormerHost), None);
    }
}
