//! Outboxes of several nodes around one table.

use crate::state::{Effects, FAILOVER_WAIT, Outbox, Phase, WRITE_DELAY};
use crate::table::{EventTable, State};
use starling_cluster::View;
use starling_cluster::member::{BootId, MemberId, MemberState, NodeMetadata};
use starling_jobs::Reach;
use starling_media_types::id::RoomKey;
use starling_room_logic::PendingWebhook;
use starling_tables::Table;
use std::time::Instant;

const ROOM: RoomKey = RoomKey(1);

fn member(node: usize) -> MemberId {
    MemberId { node_id: format!("ND_{node}").try_into().unwrap(), boot_id: BootId::after(None, 1 + node as u64) }
}

fn event(id: &str) -> PendingWebhook {
    PendingWebhook { id: id.into(), event: vec![0, 255].into(), ..PendingWebhook::default() }
}

struct Cluster {
    nodes: [Outbox; 3],
    living: Vec<usize>,
    table: EventTable,
    now: Instant,
}

impl Cluster {
    /// Node 0 has the events "z" and "a" of a running room, for two URLs.
    fn new() -> Self {
        let mut nodes = [0, 1, 2].map(|node| Outbox::new(member(node)));
        nodes.iter_mut().for_each(|node| node.phase = Phase::Running);
        let mut cluster =
            Self { nodes, living: vec![0, 1, 2], table: EventTable::default(), now: starling_runtime::clock::now() };
        cluster.add(0, ["z", "a"].map(event));
        cluster
    }

    fn add(&mut self, node: usize, events: impl IntoIterator<Item = PendingWebhook>) {
        for event in events {
            let urls = ["x", "y"].into_iter().map(String::from).filter(|url| !event.delivered.contains(url)).collect();
            self.nodes[node].add(ROOM, "room".into(), event, urls, self.now, 0);
        }
    }

    fn deliver(&mut self, node: usize, id: &str) {
        ["x", "y"].into_iter().for_each(|url| self.nodes[node].delivered(id, url));
    }

    fn reach(&self, node: usize) -> Reach {
        let metadata = |node| NodeMetadata::new(member(node));
        let mut view = View::of_serving(member(node), [0, 1, 2].map(metadata));
        for (_, dead) in view.members.values_mut().enumerate().filter(|(node, _)| !self.living.contains(node)) {
            dead.state = MemberState::Dead;
        }
        Reach::new(view.into(), self.now)
    }

    fn step(&mut self, node: usize) -> Effects {
        let reach = self.reach(node);
        let effects = self.nodes[node].reconcile(&self.table, &reach);
        for entry in &effects.entries {
            self.table.merge(serde_json::from_str(&serde_json::to_string(entry).unwrap()).unwrap());
        }
        effects
    }

    fn close(&mut self, node: usize) -> Effects {
        self.nodes[node].room_closed(ROOM);
        self.step(node)
    }

    fn set_living(&mut self, nodes: &[usize]) {
        self.living = nodes.to_vec();
    }
}

#[test]
fn only_events_that_wait_are_written_and_each_once() {
    let mut cluster = Cluster::new();
    cluster.deliver(0, "z");
    assert_eq!(cluster.step(0).entries, []);
    cluster.now += WRITE_DELAY;
    assert_eq!([cluster.step(0).entries.len(), cluster.step(0).entries.len()], [1, 0]);
}

#[test]
fn an_ending_room_writes_its_own_events_at_once() {
    let mut cluster = Cluster::new();
    let urls = ["x".to_owned()].into();
    cluster.nodes[0].add(RoomKey(2), "other".into(), event("other"), urls, cluster.now, 0);
    cluster.nodes[0].room_closed(RoomKey(2));

    let reach = cluster.reach(0);
    let entries = cluster.nodes[0].room_ended(ROOM, &cluster.table, &reach).entries;

    let written = Vec::from_iter(entries.iter().map(|entry| (entry.id.as_str(), entry.waiting().unwrap().is_in_room)));
    assert_eq!(written, [("a", false), ("z", false)]);
}

#[test]
fn one_node_adopts_the_events_of_a_lost_one_in_their_order() {
    let mut cluster = Cluster::new();
    cluster.nodes[0].delivered("z", "x");
    cluster.close(0);
    cluster.set_living(&[1, 2]);

    let expected = [PendingWebhook { delivered: ["x".to_owned()].into(), ..event("z") }, event("a")];
    assert_eq!((cluster.step(2).adopted, cluster.step(1).adopted), (vec![], expected.to_vec()));
    cluster.add(1, expected);
    cluster.deliver(1, "z");
    assert_eq!(cluster.close(1).adopted, []);

    cluster.set_living(&[2]);
    assert_eq!(cluster.step(2).adopted, [event("a")]);
}

#[test]
fn events_of_a_running_room_are_adopted_unless_its_next_host_claims_them() {
    let mut cluster = Cluster::new();
    cluster.now += WRITE_DELAY;
    cluster.step(0);
    cluster.set_living(&[1, 2]);
    assert_eq!(cluster.step(1).adopted, []);
    cluster.add(2, [event("a")]);
    cluster.step(2);
    cluster.now += FAILOVER_WAIT;
    assert_eq!(cluster.step(1).adopted, [event("z")]);
}

#[test]
fn an_event_follows_its_room_whichever_host_acts_first() {
    for order in [[0, 1, 1], [1, 0, 1]] {
        let mut cluster = Cluster::new();
        cluster.now += WRITE_DELAY;
        cluster.step(0);
        ["z", "a"].into_iter().for_each(|id| cluster.nodes[0].end(id, State::HandedOver));
        cluster.add(1, ["z", "a"].map(event));
        cluster.nodes[1].room_closed(ROOM);
        assert!(order.into_iter().all(|node| cluster.step(node).yielded.is_empty()));
        assert_eq!(cluster.table.waiting().filter(|(entry, _)| entry.sender == member(1)).count(), 2);
    }
}

#[test]
fn a_node_that_was_thought_dead_yields_and_its_disk_brings_nothing_back() {
    let mut cluster = Cluster::new();
    let disk = cluster.close(0).entries;
    cluster.set_living(&[1, 2]);

    let adopted = cluster.step(1).adopted;
    cluster.add(1, adopted);
    cluster.deliver(1, "z");
    cluster.close(1);
    cluster.set_living(&[0, 1, 2]);
    disk.into_iter().for_each(|entry| cluster.table.merge(entry));
    assert_eq!((cluster.step(0).yielded["room"].len(), cluster.step(1).yielded.len()), (2, 0));
    assert_eq!(cluster.table.waiting().count(), 1);
}

#[test]
fn an_event_beyond_the_limit_is_reported_once_and_written_when_there_is_space() {
    let mut cluster = Cluster::new();
    let large = PendingWebhook { event: vec![0; 690_000].into(), ..event("") };
    cluster.add(0, (0..98).map(|number| PendingWebhook { id: format!("{number:02}"), ..large.clone() }));
    cluster.nodes[0].room_closed(ROOM);
    let reach = cluster.reach(0);
    let effects = cluster.nodes[0].reconcile(&cluster.table, &reach);
    effects.entries.into_iter().for_each(|entry| cluster.table.merge(entry));
    cluster.deliver(0, "00");
    assert_eq!((effects.unstored, cluster.step(0).unstored), (1, 0));
    assert_eq!(cluster.step(0).entries[0].id, "97");
}
