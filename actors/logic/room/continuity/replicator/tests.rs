//! A room and its replicas over unreliable links, in virtual time.

use super::*;
use crate::continuity::document::{Document, SessionRecord};
use crate::continuity::replicas::{ReplicaEffect, Replicas};
use crate::continuity::replicator::follower::{
    REPLICA_KEEPALIVE, REPLICA_RECEIPT_MAX, REPLICA_REMINDERS_MAX, REPLICA_WINDOW_BYTES, REPLICA_WINDOW_VERSIONS,
};
use crate::continuity::wire::Message;
use proptest::prelude::*;
use std::time::Duration;

fn member(node: &str) -> MemberId {
    crate::tests::node_metadata(node).member
}

fn epoch(counter: u64) -> Epoch {
    Epoch { counter, decider: member("ND_o") }
}

fn change(sid: u8, protocol: i32) -> Change {
    let record = Box::new(SessionRecord { protocol, ..SessionRecord::default() });
    Change::Session { sid: format!("PA_{sid}"), record }
}

fn all(replicator: &mut Replicator, now: Instant) -> Vec<ReplicatorEffect> {
    std::iter::from_fn(|| replicator.poll(now)).collect()
}

/// A room whose standby B has version 1.
fn followed(now: Instant) -> Replicator {
    let mut room = Replicator::new(epoch(1));
    room.view_changed(Some(member("ND_b")), |_| true, now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 1 }]);
    room.acknowledged(&member("ND_b"), &epoch(1), 1, now);
    assert_eq!(all(&mut room, now), []);
    room
}

fn released(version: u64, unreplicated: usize) -> ReplicatorEffect {
    ReplicatorEffect::Released { version, unreplicated }
}

#[test]
fn without_a_standby_outputs_are_released_at_once() {
    let mut room = Replicator::new(epoch(1));
    let now = crate::tests::now();
    room.view_changed(None, |_| true, now);
    room.changed(&[change(1, 1)], now);
    assert_eq!(all(&mut room, now), [released(2, 0)]);
    assert!(!room.replicates());
    assert_eq!(room.next_deadline(), None, "no timer runs");
}

#[test]
fn outputs_wait_for_the_standby_and_not_beyond_the_limit() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.changed(&[change(1, 1)], now);

    let sent = ReplicatorEffect::Changes { to: member("ND_b"), after: 1, version: 2, changes: vec![change(1, 1)] };
    assert_eq!(all(&mut room, now), [sent]);
    assert_eq!(room.released(), 1);

    room.acknowledged(&member("ND_b"), &epoch(1), 2, now);
    assert_eq!(all(&mut room, now), [released(2, 0)]);
    room.changed(&[change(1, 2)], now);
    assert_eq!(room.next_deadline(), Some(now + REPLICA_LAG_MAX));

    room.tick(now + REPLICA_LAG_MAX - Duration::from_millis(1));
    assert_eq!(room.released(), 2);
    room.tick(now + REPLICA_LAG_MAX);
    assert_eq!(all(&mut room, now).last(), Some(&released(3, 1)), "the release is counted as unreplicated");
}

#[test]
fn a_lost_standby_delays_nothing_and_returns_with_a_snapshot() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.changed(&[change(1, 1)], now);
    all(&mut room, now);
    room.send_failed(&member("ND_b"), Failure::NoLink, now);
    assert_eq!(all(&mut room, now), [released(2, 1)]);

    room.changed(&[change(1, 2)], now);
    assert_eq!(all(&mut room, now), [released(3, 1)]);
    let later = room.next_deadline().unwrap();
    assert_eq!(all(&mut room, later), [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 3 }]);

    room.acknowledged(&member("ND_b"), &epoch(1), 3, later);
    assert!(room.replicates());
}

#[test]
fn the_previous_standby_keeps_its_replica_until_the_next_has_one() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.view_changed(Some(member("ND_c")), |_| true, now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Snapshot { to: member("ND_c"), version: 1 }]);

    room.changed(&[change(1, 1)], now);
    assert_eq!(all(&mut room, now).len(), 2, "both nodes receive changes");
    room.acknowledged(&member("ND_b"), &epoch(1), 2, now);
    assert_eq!(all(&mut room, now), [released(2, 0)], "the previous standby's acknowledgement counts");

    room.acknowledged(&member("ND_c"), &epoch(1), 1, now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Drop { to: member("ND_b") }]);
    room.changed(&[change(1, 2)], now);
    room.acknowledged(&member("ND_b"), &epoch(1), 3, now);
    assert_eq!(room.released(), 2, "acknowledgements of a dropped replica are ignored");

    room.view_changed(Some(member("ND_b")), |it| *it != member("ND_c"), now);
    assert!(all(&mut room, now).contains(&ReplicatorEffect::Snapshot { to: member("ND_b"), version: 3 }));
}

#[test]
fn an_acknowledgement_of_a_dropped_replica_is_ignored() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.changed(&[change(1, 1)], now);

    let b = member("ND_b");
    let c = member("ND_c");
    room.view_changed(Some(c.clone()), |_| true, now);
    room.acknowledged(&c, &epoch(1), 2, now);
    all(&mut room, now);
    room.acknowledged(&c, &epoch(1), 2, now);
    assert!(all(&mut room, now).contains(&ReplicatorEffect::Drop { to: b.clone() }));

    // B is the standby again before its acknowledgement of version 2 arrives.
    room.view_changed(Some(b.clone()), |member| *member != c, now);
    assert!(all(&mut room, now).contains(&ReplicatorEffect::Snapshot { to: b.clone(), version: 3 }));
    room.acknowledged(&b, &epoch(1), 2, now);
    assert_eq!(room.released(), 2, "the acknowledged replica was dropped");

    room.acknowledged(&b, &epoch(1), 3, now);
    assert_eq!(room.released(), 3);
}

#[test]
fn the_only_replica_is_kept() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.view_changed(None, |_| true, now);
    assert_eq!(all(&mut room, now), [], "the only replica is not dropped");

    room.changed(&[change(1, 1)], now);
    assert_eq!(all(&mut room, now).len(), 1, "the previous standby still receives changes");
    room.view_changed(Some(member("ND_c")), |_| true, now);
    all(&mut room, now);
    room.view_changed(Some(member("ND_d")), |_| true, now);

    let outs = all(&mut room, now);
    assert!(
        !outs.contains(&ReplicatorEffect::Drop { to: member("ND_b") }),
        "the only replica is kept over two changes: {outs:?}"
    );
    assert!(
        outs.contains(&ReplicatorEffect::Drop { to: member("ND_c") }),
        "a node without a replica is dropped at once"
    );

    room.acknowledged(&member("ND_d"), &epoch(1), 2, now);
    assert!(all(&mut room, now).contains(&ReplicatorEffect::Drop { to: member("ND_b") }));
}

#[test]
fn changes_beyond_a_full_window_follow_in_one_message() {
    let now = crate::tests::now();
    let mut room = followed(now);
    for protocol in 0..=i32::try_from(REPLICA_WINDOW_VERSIONS).unwrap() {
        room.changed(&[change(1, protocol)], now);
    }
    assert_eq!(all(&mut room, now).len(), REPLICA_WINDOW_VERSIONS, "the change beyond the window is not sent");

    let last_sent = 1 + REPLICA_WINDOW_VERSIONS as u64;
    room.acknowledged(&member("ND_b"), &epoch(1), last_sent - 1, now);
    room.changed(&[change(1, -1)], now);

    assert!(
        !all(&mut room, now)
            .iter()
            .any(|out| matches!(out, ReplicatorEffect::Changes { .. } | ReplicatorEffect::Snapshot { .. }))
    );

    let later = now + REPLICA_RETRY;
    room.acknowledged(&member("ND_b"), &epoch(1), last_sent, later);
    let version = room.version();
    let changes = vec![change(1, i32::try_from(REPLICA_WINDOW_VERSIONS).unwrap()), change(1, -1)];
    let backlog = ReplicatorEffect::Changes { to: member("ND_b"), after: last_sent, version, changes };
    assert_eq!(all(&mut room, later), [backlog, released(last_sent, 0)]);

    room.acknowledged(&member("ND_b"), &epoch(1), version, later);
    assert_eq!(room.released(), version);
}

#[test]
fn a_change_larger_than_the_window_is_sent_as_a_snapshot() {
    let now = crate::tests::now();
    let mut room = followed(now);
    let large = Change::Room(Box::new(crate::continuity::document::RoomRecord {
        room: vec![0; REPLICA_WINDOW_BYTES].into(),
        ..Default::default()
    }));
    room.changed(&[large], now);
    let later = now + REPLICA_RETRY;
    assert_eq!(all(&mut room, later), [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 2 }]);
}

#[test]
fn a_target_is_replicated_until_the_migration_ends() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.snapshot_requested(&member("ND_c"), &epoch(9), now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Snapshot { to: member("ND_c"), version: 1 }]);

    room.changed(&[change(1, 1)], now);
    room.acknowledged(&member("ND_b"), &epoch(1), 2, now);
    all(&mut room, now);
    assert!(room.begin_migration(&member("ND_c")));
    assert_eq!(all(&mut room, now), []);

    room.acknowledged(&member("ND_c"), &epoch(1), 2, now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::TargetCaughtUp { to: member("ND_c") }]);
    room.end_migration();
    room.migration_cancelled(&member("ND_c"), now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Drop { to: member("ND_c") }]);
    assert!(!room.begin_migration(&member("ND_c")));

    room.snapshot_requested(&member("ND_c"), &epoch(9), now);
    all(&mut room, now);
    room.tick(now + REPLICA_TARGET_MAX);
    assert!(
        all(&mut room, now).contains(&ReplicatorEffect::Drop { to: member("ND_c") }),
        "the target did not cancel the migration"
    );
}

#[test]
fn a_target_that_is_also_the_standby_keeps_its_replica() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.snapshot_requested(&member("ND_b"), &epoch(9), now);
    let later = now + REPLICA_RETRY;
    assert_eq!(all(&mut room, later), [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 1 }]);
    room.migration_cancelled(&member("ND_b"), later);
    assert_eq!(all(&mut room, later), []);
    assert!(room.replicates());
}

#[test]
fn the_number_of_replicas_of_a_room_is_limited() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.snapshot_requested(&member("ND_x"), &epoch(1), now);

    assert_eq!(
        all(&mut room, now),
        [ReplicatorEffect::Drop { to: member("ND_x") }],
        "the request belongs to no migration"
    );

    for target in ["ND_1", "ND_2"] {
        room.snapshot_requested(&member(target), &epoch(5), now);
    }

    all(&mut room, now);
    room.snapshot_requested(&member("ND_3"), &epoch(5), now);
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Drop { to: member("ND_3") }]);
}

#[test]
fn a_node_that_refused_is_retried_later_and_delays_nothing() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.refused(&member("ND_b"), now);
    room.changed(&[change(1, 1)], now);
    assert_eq!(all(&mut room, now), [released(2, 1)]);
    assert_eq!(room.next_deadline(), Some(now + REPLICA_REFUSED_REST));
    let later = now + REPLICA_REFUSED_REST;
    assert_eq!(all(&mut room, later), [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 2 }]);
}

#[test]
fn an_acknowledgement_of_another_epoch_is_ignored() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.changed(&[change(1, 1)], now);

    for (counter, version) in [(0, 2), (2, 2), (1, 77)] {
        room.acknowledged(&member("ND_b"), &epoch(counter), version, now);
        assert_eq!(room.released(), 1);
    }

    room.set_epoch(epoch(5), now);
    let mention = ReplicatorEffect::Changes { to: member("ND_b"), after: 2, version: 2, changes: Vec::new() };
    assert!(all(&mut room, now).contains(&mention), "the replica receives the later epoch at once");

    room.acknowledged(&member("ND_b"), &epoch(1), 2, now);
    assert_eq!(room.released(), 2, "acknowledgements of the earlier epoch still count");
}

#[test]
fn an_idle_replica_is_kept_by_empty_changes() {
    let now = crate::tests::now();
    let mut room = followed(now);
    let quiet = room.next_deadline().unwrap();
    assert_eq!(quiet, now + REPLICA_KEEPALIVE);

    room.tick(quiet);
    let mention = ReplicatorEffect::Changes { to: member("ND_b"), after: 1, version: 1, changes: Vec::new() };
    let mut at = quiet;
    for _ in 0..=REPLICA_REMINDERS_MAX {
        assert_eq!(all(&mut room, at), std::slice::from_ref(&mention), "a slow node is sent no snapshot");
        at += REPLICA_RECEIPT_MAX;
        room.tick(at);
    }

    let again = all(&mut room, at);
    assert_eq!(
        again,
        [ReplicatorEffect::Snapshot { to: member("ND_b"), version: 1 }],
        "the empty change was not acknowledged"
    );
}

#[test]
fn replicas_are_dropped_when_their_room_ends() {
    let now = crate::tests::now();
    let mut room = followed(now);
    room.changed(&[change(1, 1)], now);
    room.end();
    assert_eq!(all(&mut room, now), [ReplicatorEffect::Drop { to: member("ND_b") }, released(2, 0)]);
}

/// Events in a room and on its links. The numbers select a session or a node.
#[derive(Clone, Debug)]
enum Step {
    /// The room document changes.
    Change(u8),
    /// The next message of the host arrives at a node.
    ToKeeper(u8),
    /// The next message of a node arrives at the host.
    ToHost(u8),
    /// A link closes and loses its messages.
    Reset(u8),
    /// The window of a link becomes full, or free again.
    Congest(u8),
    /// A node drops a message, because its inbox is full.
    Inboxfull(u8),
    /// Another node becomes the standby, or none.
    Standby(u8),
    /// Time passes, in milliseconds.
    Pass(u16),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0_u8..4).prop_map(Step::Change),
        6 => (0_u8..3).prop_map(Step::ToKeeper),
        6 => (0_u8..3).prop_map(Step::ToHost),
        1 => (0_u8..3).prop_map(Step::Reset),
        1 => (0_u8..3).prop_map(Step::Congest),
        1 => (0_u8..3).prop_map(Step::Inboxfull),
        1 => (0_u8..4).prop_map(Step::Standby),
        3 => (1_u16..700).prop_map(Step::Pass),
    ]
}

/// One replica store and the link to it.
#[derive(Default)]
struct Far {
    replicas: Replicas,
    there: VecDeque<Message>,
    back: VecDeque<Message>,
    congested: bool,
}

impl Far {
    /// Its replica, without the host's version number.
    fn document(&self) -> Option<Document> {
        let (_, copy) = self.replicas.fetch(&"r".into())?;
        Some(Document { version: 0, ..copy })
    }
}

struct World {
    room: Replicator,
    document: Document,
    /// Every version of the document, and when it was made.
    versions: Vec<(Document, Instant)>,
    far: Vec<Far>,
    standby: Option<usize>,
    /// Nodes whose link was lost or full since their last acknowledgement.
    troubled: [bool; 3],
    now: Instant,
}

const NODES: [&str; 3] = ["ND_b", "ND_c", "ND_d"];

impl World {
    fn new() -> Self {
        let now = crate::tests::now();
        let document = Document::default();
        let versions = vec![(document.clone(), now), (document.clone(), now)];
        let far = (0..3).map(|_| Far::default()).collect();
        let room = Replicator::new(epoch(1));
        let troubled = [false; 3];
        Self { room, document, versions, far, standby: None, troubled, now }
    }

    fn perform(&mut self) {
        while let Some(out) = self.room.poll(self.now) {
            let room = "r".to_owned();
            let epoch = epoch(1);
            let (to, message) = match out {
                ReplicatorEffect::Snapshot { to, version } => {
                    assert_eq!(version, self.room.version());
                    let document = Box::new(self.document.clone());
                    (to, Message::Snapshot { room: room.into(), epoch, version, document })
                }
                ReplicatorEffect::Changes { to, after, version, changes } => {
                    (to, Message::Changes { room: room.into(), epoch, after, version, changes })
                }
                ReplicatorEffect::Drop { to } => (to, Message::Drop { room: room.into(), epoch }),
                ReplicatorEffect::Released { version, unreplicated } => {
                    self.check_released(version, unreplicated);
                    continue;
                }
                ReplicatorEffect::TargetCaughtUp { .. } => continue,
            };

            let place = NODES.iter().position(|node| member(node) == to).unwrap();
            if self.far[place].congested {
                self.troubled[place] = true;
                self.room.send_failed(&to, Failure::Congested, self.now);
            } else {
                self.far[place].there.push_back(message);
            }
        }
    }

    /// Outputs are released only if the standby has their version, or if the release is counted as unreplicated.
    fn check_released(&self, version: u64, unreplicated: usize) {
        if self.standby.is_none() || unreplicated > 0 {
            let late = self.now >= self.versions[usize::try_from(version).unwrap()].1 + REPLICA_LAG_MAX;
            let excused = late || self.standby.is_none() || self.troubled.iter().any(|it| *it);
            assert!(excused, "version {version} was released for no reason");
            return;
        }
        let has = self.far.iter().filter_map(Far::document);
        let has = has.filter(|copy| self.versions[usize::try_from(version).unwrap()..].iter().any(|it| it.0 == *copy));
        assert!(has.count() > 0, "version {version} is nowhere");
    }

    fn step(&mut self, step: &Step) {
        let now = self.now;
        let far = |place: &u8| usize::from(*place);
        match step {
            Step::Change(sid) => {
                let change = change(*sid, i32::try_from(self.versions.len()).unwrap());
                self.document.apply(change.clone());
                self.versions.push((self.document.clone(), now));
                self.room.changed(&[change], now);
            }
            Step::ToKeeper(place) => self.deliver_there(far(place)),
            Step::ToHost(place) => self.deliver_back(far(place)),
            Step::Reset(place) => {
                let place = far(place);
                self.far[place].there.clear();
                self.far[place].back.clear();
                self.troubled[place] = true;
                self.room.send_failed(&member(NODES[place]), Failure::NoLink, now);
            }
            Step::Congest(place) => self.far[far(place)].congested ^= true,
            Step::Inboxfull(place) => drop(self.far[far(place)].there.pop_front()),
            Step::Standby(place) => {
                self.standby = (*place < 3).then_some(far(place));
                self.room.view_changed(self.standby.map(|place| member(NODES[place])), |_| true, now);
                if self.room.version() == self.versions.len() as u64 {
                    // This version has no changes.
                    self.versions.push((self.document.clone(), now));
                }
            }
            Step::Pass(ms) => {
                self.now += Duration::from_millis(u64::from(*ms));
                self.room.tick(self.now);
            }
        }

        self.perform();
    }

    fn deliver_there(&mut self, place: usize) {
        let Some(message) = self.far[place].there.pop_front() else { return };
        let far = &mut self.far[place];
        far.replicas.receive(&member("ND_a"), message, self.now).unwrap();

        for effect in far.replicas.take_effects() {
            if let ReplicaEffect::Send { message, .. } = effect {
                if let Message::Ack { version, .. } = &message {
                    let copy = far.document().unwrap();
                    assert_eq!(copy, self.versions[usize::try_from(*version).unwrap()].0, "version {version}");
                }
                far.back.push_back(message);
            }
        }
    }

    fn deliver_back(&mut self, place: usize) {
        let Some(message) = self.far[place].back.pop_front() else { return };
        let from = member(NODES[place]);
        match message {
            Message::Ack { epoch, version, .. } => self.room.acknowledged(&from, &epoch, version, self.now),
            Message::NeedSnapshot { epoch, .. } => self.room.snapshot_requested(&from, &epoch, self.now),
            other => panic!("{other:?}"),
        }
    }

    /// Repairs all links and delivers everything.
    fn heal(&mut self) {
        for _ in 0..12 {
            for place in 0..3 {
                self.far[place].congested = false;
                while !(self.far[place].there.is_empty() && self.far[place].back.is_empty()) {
                    self.deliver_there(place);
                    self.deliver_back(place);
                    self.perform();
                }
            }
            self.step(&Step::Pass(600));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn replicas_equal_the_document_at_every_acknowledged_version(
        steps in proptest::collection::vec(step(), 1..120),
    ) {
        let mut world = World::new();
        steps.iter().for_each(|step| world.step(step));
        world.heal();
        prop_assert_eq!(world.room.released(), world.room.version());
        if let Some(standby) = world.standby {
            prop_assert_eq!(world.far[standby].document(), Some(world.document.clone()));
        }
    }
}
