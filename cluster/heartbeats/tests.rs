//! Clusters in virtual time, in which node 0 has participants.

use super::*;
use serde::de::IntoDeserializer;
use starling_cluster_types::member::{BootId, Load, NodeId, NodeMetadata};

const STEP_MS: u64 = 5;

struct Cluster {
    ids: Vec<MemberId>,
    nodes: Vec<Heartbeats>,
    /// Arrival, sender and content of each node's datagrams.
    inboxes: Vec<VecDeque<(u64, usize, Message)>>,
    start: Instant,
    now_ms: u64,
    delay_ms: u64,
    sent: u64,
    is_lost: fn(from: usize, to: usize, number: u64) -> bool,
}

impl Cluster {
    #[expect(clippy::disallowed_methods, reason = "an instant cannot be made from nothing")]
    fn new(size: usize, delay_ms: u64) -> Self {
        let id = |number| {
            let id: Result<_, serde::de::value::Error> =
                NodeId::deserialize(format!("n{number:03}").into_deserializer());
            MemberId { node_id: id.unwrap(), boot_id: BootId::after(None, 1) }
        };

        let mut cluster = Self {
            ids: (0..size).map(id).collect(),
            nodes: (0..size).map(|_| Heartbeats::default()).collect(),
            inboxes: vec![VecDeque::new(); size],
            start: Instant::now(),
            now_ms: 0,
            delay_ms,
            sent: 0,
            is_lost: |_, _, _| false,
        };
        cluster.set_metadata(|_, _| {});
        assert_eq!(cluster.run(1_000, |_, _| true), 0);
        cluster
    }

    fn set_metadata(&mut self, change: impl Fn(usize, &mut NodeMetadata)) {
        let member = |(number, id): (usize, &MemberId)| {
            let load = Load { participants: u32::from(number == 0), ..Load::default() };
            let mut metadata = NodeMetadata { load, ..NodeMetadata::new(id.clone()) };
            change(number, &mut metadata);
            let address = ([10, 0, 0, 1], 1).into();
            let round_trip = Duration::from_millis(2 * self.delay_ms);
            let state = MemberState::Serving;
            let link = LinkState::Up;
            let metadata = Some(metadata);
            (id.node_id.clone(), Member { id: id.clone(), address, state, link, round_trip, metadata })
        };

        let members: BTreeMap<_, _> = self.ids.iter().enumerate().map(member).collect();
        for (node, me) in self.nodes.iter_mut().zip(&self.ids) {
            node.set_view(&Arc::new(View { me: me.clone(), generation: 1, members: members.clone() }), self.start);
        }
    }

    /// Advances the nodes that run at each time; returns how often one of them marked the host.
    fn run(&mut self, milliseconds: u64, runs: impl Fn(usize, u64) -> bool) -> usize {
        let mut marks = 0;
        for _ in 0..milliseconds / STEP_MS {
            self.now_ms += STEP_MS;
            let now = self.start + Duration::from_millis(self.now_ms);
            for (me, node) in self.nodes.iter_mut().enumerate().filter(|(me, _)| runs(*me, self.now_ms)) {
                while let Some((_, from, message)) = self.inboxes[me].pop_front_if(|(at, ..)| *at <= self.now_ms) {
                    node.receive(&self.ids[from], message, now);
                }

                node.tick(now);
                while let Some(effect) = node.poll_effect() {
                    marks += usize::from(matches!(effect, Effect::Unresponsive(_)));
                    let Effect::Send(to, message) = effect else { continue };
                    let to = self.ids.binary_search(&to).unwrap();
                    self.sent += 1;
                    if !(self.is_lost)(me, to, self.sent) {
                        self.inboxes[to].push_back((self.now_ms + self.delay_ms, me, message));
                    }
                }
            }
        }

        marks
    }

    fn pause_host(&mut self, milliseconds: u64) -> usize {
        self.run(milliseconds, |node, _| node != 0) + self.run(1_000, |_, _| true)
    }

    fn link_to_host(&self, node: usize) -> LinkState {
        self.nodes[node].mark(self.nodes[node].view.clone().unwrap()).members[&self.ids[0].node_id].link
    }
}

#[test]
fn all_members_mark_a_silent_host_within_300_ms_at_any_size() {
    for size in [3, 20, 100] {
        let mut cluster = Cluster::new(size, 0);
        assert!(cluster.sent <= 60, "{} datagrams in a second", cluster.sent);
        assert_eq!(cluster.run(300, |node, _| node != 0), size - 1);
        assert_eq!(cluster.link_to_host(size - 1), LinkState::Unresponsive);
        cluster.run(10, |_, _| true);
        assert!((1..size).all(|node| cluster.link_to_host(node) == LinkState::Up));
    }
}

#[test]
fn one_surviving_watcher_is_enough() {
    assert_eq!(Cluster::new(6, 0).run(400, |node, _| node > 2), 3);
}

#[test]
fn throttled_nodes_and_lost_datagrams_cause_no_mark() {
    let mut cluster = Cluster::new(3, 0);
    cluster.is_lost = |_, _, number| (number.wrapping_pow(3).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % 100 < 2;
    assert_eq!(cluster.run(600_000, |node, now| node != 0 || now % 100 < 25), 0);
    assert_eq!(cluster.run(600_000, |node, now| (now + 33 * node as u64) % 100 < 25), 0);
}

#[test]
fn paused_watchers_do_not_blame_the_host() {
    let mut cluster = Cluster::new(3, 0);
    cluster.run(5_000, |_, _| false);
    assert_eq!(cluster.pause_host(150), 0);
}

#[test]
fn a_watcher_that_alone_misses_the_host_marks_nothing() {
    for delay_ms in [0, 140] {
        let mut cluster = Cluster::new(6, delay_ms);
        cluster.is_lost = |from, to, _| from + to == 1;
        assert_eq!(cluster.run(10_000, |_, _| true), 0);
    }
}

#[test]
fn wrong_suspicions_lengthen_the_deadline_for_some_minutes() {
    let mut cluster = Cluster::new(3, 0);
    assert_eq!([400, 400, 1_000, 1_000, 2_100, 2_100].map(|pause| cluster.pause_host(pause)), [2, 0, 2, 0, 2, 2]);
    cluster.run(480_000, |_, _| true);
    assert_eq!(cluster.pause_host(400), 2);
}

#[test]
fn heartbeats_end_with_the_participants() {
    let mut cluster = Cluster::new(4, 0);
    cluster.set_metadata(|_, metadata| metadata.load.participants = 0);
    assert_eq!(cluster.run(1_000, |_, _| true), 0);
    assert!(cluster.nodes.iter().all(|node| node.next_deadline().is_none()));
}

#[test]
fn a_host_is_marked_within_300_ms_when_its_whole_zone_fails() {
    let mut cluster = Cluster::new(12, 0);
    cluster.set_metadata(|number, metadata| metadata.zone = format!("zone-{}", number / 4));
    cluster.run(1_000, |_, _| true);

    assert_eq!(cluster.run(300, |node, _| node >= 4), 8);
}

#[test]
fn a_pause_within_the_configured_timeout_causes_no_mark() {
    for (pause_ms, marks) in [(1_000, 0), (1_200, 2)] {
        let mut cluster = Cluster::new(3, 0);
        cluster.nodes.fill_with(|| Heartbeats::new(Duration::from_millis(1_150)));
        cluster.set_metadata(|_, _| {});
        cluster.run(1_000, |_, _| true);

        assert_eq!(cluster.pause_host(pause_ms), marks, "{pause_ms} ms");
    }
}
