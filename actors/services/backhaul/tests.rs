//! Tests of the decisions in virtual time, and of two nodes' media workers on loopback.

use super::*;
use bytes::Bytes;
use starling_cluster::View;
use starling_cluster::member::{BootId, LinkState, Member, MemberState};
use starling_cluster::messaging::{BoxFuture, CallError, CastError, Topic};
use starling_media::backhaul::BackhaulSnapshot;
use starling_media::worker::{MediaConfig, start};
use starling_runtime::service::{decode_request, encode_answer};
use std::sync::OnceLock;
use tokio::sync::watch;

fn member(number: u64) -> MemberId {
    MemberId { node_id: format!("ND_node{number}").try_into().unwrap(), boot_id: BootId::after(None, number) }
}

fn sources(node: u64) -> BTreeMap<TrackKey, MemberId> {
    BTreeMap::from([(TrackKey(7), member(node))])
}

#[test]
fn latest_change_names_the_node_of_a_track() {
    let mut all = sources::Sources::default();
    assert!(all.set(RoomKey(1), sources(1)) && !all.set(RoomKey(2), sources(1)) && all.set(RoomKey(1), sources(2)));
    assert!(!all.set(RoomKey(2), sources(1)), "an unchanged entry is no change");
    assert_eq!(all.iter().collect::<Vec<_>>(), [(TrackKey(7), &member(2))]);
    assert!(all.set(RoomKey(1), BTreeMap::new()) && all.set(RoomKey(2), BTreeMap::new()));
    assert_eq!(all.iter().count(), 0);
}

#[test]
fn silent_or_lost_backhaul_is_replaced_and_an_idle_one_closed() {
    let start = now();
    let mut state = BackhaulsState::new(member(0), 1);
    let at = |seconds| start + Duration::from_secs(seconds);
    let update = |state: &mut BackhaulsState, seconds| -> String {
        let effects = state.update(at(seconds), |_| true, || (BackhaulId(seconds as u32), BackhaulKeys::random()));
        effects.iter().filter_map(|effect| format!("{effect:?}").chars().next()).collect()
    };

    state.sources.set(RoomKey(1), sources(0));
    assert!(update(&mut state, 0).is_empty() && state.is_empty(), "a track of this node");
    state.sources.set(RoomKey(1), sources(1));
    assert_eq!([0, 2, 3, 6].map(|seconds| update(&mut state, seconds)), ["O", "", "DO", "O"]);
    assert!(!state.reports()[0].is_up);
    assert_eq!([2, 6].map(|seconds| state.is_cut_off(at(seconds), |_| true)), [false, true]);
    assert!(!state.is_cut_off(at(6), |_| false), "a node that has died");

    let up = BackhaulSnapshot {
        backhaul: BackhaulId(6),
        is_up: true,
        round_trip: None,
        traffic: BackhaulTraffic::default(),
    };
    state.measure(at(9), 0, &[up], |_, _, _| {});
    assert!(update(&mut state, 9).is_empty() && state.reports()[0].is_up);
    assert!(!state.is_cut_off(at(9), |_| true));

    state.measure(at(10), 0, &[], |_, _, _| {});
    assert_eq!(update(&mut state, 10), "O", "the worker has restarted");
    state.sources.set(RoomKey(1), BTreeMap::new());
    assert_eq!([19, 20].map(|seconds| update(&mut state, seconds)), ["", "C"]);
    assert!(state.is_empty() && state.table() == BackhaulTable::default());
}

/// The link of one of two nodes, which passes calls to the other one's backhauls.
#[derive(Debug)]
struct Link {
    view: watch::Sender<Arc<View>>,
    other: OnceLock<Weak<Shared>>,
}

impl ClusterHandle for Link {
    fn view(&self) -> watch::Receiver<Arc<View>> {
        self.view.subscribe()
    }
    fn set_draining(&self, _: bool) {}
    fn set_ready(&self, _: bool) {}
    fn set_roles(&self, _: std::collections::BTreeSet<starling_cluster::member::Role>) {}
    fn cast(&self, to: &MemberId, _: Topic, _: Urgency, _: Bytes) -> Result<(), CastError> {
        Err(CastError::NoLink(to.clone()))
    }
    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        _: Topic,
        body: Bytes,
        _: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        let other = Backhauls(self.other.get().unwrap().upgrade().unwrap());
        let me = self.view.borrow().me.clone();
        Box::pin(async move {
            let opened = other.handle(&me, decode_request::<Open>(&body).unwrap()).await;
            Ok(encode_answer::<Open>(&opened.map_err(|rejection| rejection.into_error(to))?).unwrap())
        })
    }
}

#[tokio::test]
async fn backhauls_come_up_at_a_shared_port_and_at_a_port_for_each_worker() {
    let listed = |number| {
        let id = member(number);
        let address = ([127, 0, 0, 1], 0).into();
        let state = MemberState::Serving;
        let link = LinkState::Up;
        (id.node_id.clone(), Member { id, address, state, link, round_trip: Duration::ZERO, metadata: None })
    };

    let mut nodes = Vec::new();
    for (number, udp_ports) in [(0, vec![0]), (1, vec![0, 0])] {
        let (media, ..) = start(MediaConfig { workers: 2, udp_ports, ..MediaConfig::default() }).await.unwrap();
        let view = View { me: member(number), generation: 1, members: [0, 1].map(listed).into() };
        let link = Arc::new(Link { view: watch::Sender::new(Arc::new(view)), other: OnceLock::new() });
        nodes.push((Backhauls::new(link.clone(), media), link));
    }

    for (own, other) in [(0, 1), (1, 0)] {
        nodes[own].1.other.set(Arc::downgrade(&nodes[other].0.0)).unwrap();
        nodes[own].0.set_sources(RoomKey(1), sources(other as u64));
    }

    let is_up = |report: &BackhaulReport| {
        report.is_up && report.round_trip_ms.is_some() && report.incoming.bytes > 0 && report.outgoing.bytes > 0
    };
    let all_up = async {
        let mut polls = tokio::time::interval(Duration::from_millis(20));
        while !nodes.iter().all(|(backhauls, _)| backhauls.reports().iter().any(is_up)) {
            polls.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), all_up).await.unwrap();
}
