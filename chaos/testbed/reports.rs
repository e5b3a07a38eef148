//! Cluster state and events as nodes report them in their admin API.

use super::http_client::{HttpError, get_admin};
use super::node::text;
use super::{Node, Testbed};
use crate::history::{ClusterReport, MemberReport, NodeEvent, ResourceUsage, RoomReport};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Timeout of a request to a busy node.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Testbed {
    /// True if every node lists every node as serving.
    pub(super) async fn is_agreed(&self) -> bool {
        let names: BTreeSet<&String> = self.nodes.iter().map(|node| &node.name).collect();
        for node in &self.nodes {
            let Ok(cluster) = get_admin(&node.http(), "cluster", TIMEOUT).await else { return false };
            let members = members(&cluster);
            let serving: BTreeSet<&String> =
                members.iter().filter(|member| member.state == "serving").map(|member| &member.name).collect();
            if serving != names {
                return false;
            }
        }

        true
    }

    /// Requests members and rooms from the next running node, and its events each fourth time.
    pub async fn request_next_report(&mut self) {
        self.request_count += 1;
        let is_running = |number: &usize| !self.unresponsive.contains(number) && self.nodes[*number].pid().is_some();
        let running: Vec<usize> = (0..self.nodes.len()).filter(is_running).collect();
        let Some(number) = running.get(self.request_count % running.len().max(1)) else { return };

        let node = &self.nodes[*number];
        if self.request_count.is_multiple_of(4)
            && let Ok(events) = get_admin(&node.http(), "events", TIMEOUT).await
        {
            let node_events = events["events"].as_array().into_iter().flatten();
            self.node_events.extend(node_events.map(|event| NodeEvent {
                at_ms: self.clock.from_unix_ms(event["at_ms"].as_i64().unwrap_or(0)),
                reporter: text(&event["node"]),
                number: event["number"].as_u64().unwrap_or(0),
                kind: text(&event["kind"]),
                room: text(&event["room"]),
                to: text(&event["to"]),
                action: text(&event["action"]),
            }));
        }

        if let Ok(report) = report(node, self.clock.now_ms()).await {
            self.reports.push(report);
        }
    }

    /// Resource usage of each process, by node name and process id.
    pub async fn resource_usage(&self) -> BTreeMap<(String, u32), ResourceUsage> {
        let mut all = BTreeMap::new();
        for node in &self.nodes {
            let (Some(pid), Some(resource_usage)) = (node.pid(), node.service.resource_usage()) else { continue };
            let actors = get_admin(&node.http(), &format!("nodes/{}/actors", node.name), TIMEOUT).await;
            let actors = actors.map_or(0, |report| {
                let kinds = report["kinds"].as_array().into_iter().flatten();
                kinds.filter_map(|kind| kind["count"].as_u64()).sum()
            });
            all.insert((node.name.clone(), pid), ResourceUsage { actors, ..resource_usage });
        }

        all
    }

    /// Cluster state as each node reports it now; empty for nodes that do not respond.
    pub async fn request_reports(&self) -> Vec<ClusterReport> {
        let mut all = Vec::new();
        for node in &self.nodes {
            let at_ms = self.clock.now_ms();
            let nothing = ClusterReport { at_ms, reporter: node.name.clone(), ..ClusterReport::default() };
            all.push(report(node, at_ms).await.unwrap_or(nothing));
        }
        all
    }
}

async fn report(node: &Node, at_ms: u64) -> Result<ClusterReport, HttpError> {
    let http = node.http();
    let cluster = get_admin(&http, "cluster", TIMEOUT).await?;
    let rooms = get_admin(&http, "rooms", TIMEOUT).await?;
    let rooms = rooms["rooms"].as_array().into_iter().flatten();
    Ok(ClusterReport {
        at_ms,
        reporter: node.name.clone(),
        members: members(&cluster),
        rooms: rooms.map(room).collect(),
    })
}

fn members(cluster: &Value) -> Vec<MemberReport> {
    let members = cluster["members"].as_array().into_iter().flatten();
    let report = |member: &Value| MemberReport {
        name: text(&member["node_id"]),
        state: text(&member["state"]),
        rooms: member["load"]["rooms"].as_u64().unwrap_or(0),
        participants: member["load"]["participants"].as_u64().unwrap_or(0),
    };
    members.map(report).collect()
}

fn room(room: &Value) -> RoomReport {
    let participants = room["participants"].as_array().into_iter().flatten();
    RoomReport {
        name: text(&room["name"]),
        sid: text(&room["sid"]),
        host: text(&room["host"]),
        standby: text(&room["standby"]),
        epoch: room["epoch"].as_u64().unwrap_or(0),
        participants: participants.map(|one| (text(&one["identity"]), text(&one["sid"]))).collect(),
    }
}
