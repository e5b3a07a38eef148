//! Replicas of other nodes' rooms: storing, updating, returning and dropping them.

use super::*;
use crate::continuity::document::{RoomRecord, SessionRecord};
use crate::tests::view;
use starling_protocol::RoomName;
use std::time::Duration;

fn member(node: &str) -> MemberId {
    crate::tests::node_metadata(node).member
}

fn epoch(counter: u64) -> Epoch {
    Epoch { counter, decider: member("ND_o") }
}

fn document(protocol: i32) -> Document {
    let version = u64::try_from(protocol).unwrap();
    let mut document = Document { version, ..Document::default() };
    document.sessions.insert("PA_a".into(), SessionRecord { protocol, ..SessionRecord::default() });
    document
}

fn departed(counter: u64, version: i32) -> DepartedRoom {
    let winner = member("ND_a");
    let epoch = epoch(counter);
    DepartedRoom { room: "r".into(), winner, epoch, document: document(version), is_migrated: true }
}

fn snapshot(counter: u64, version: u64) -> Message {
    let document = Box::new(document(i32::try_from(version).unwrap()));
    Message::Snapshot { room: "r".into(), epoch: epoch(counter), version, document }
}

fn changes(counter: u64, after: u64, version: u64) -> Message {
    let record = SessionRecord { protocol: i32::try_from(version).unwrap(), ..SessionRecord::default() };
    let changes = vec![Change::Session { sid: "PA_a".into(), record: Box::new(record) }];
    Message::Changes { room: "r".into(), epoch: epoch(counter), after, version, changes }
}

fn to(host: &str, message: Message) -> ReplicaEffect {
    ReplicaEffect::Send { to: member(host), message }
}

fn have(counter: u64, version: u64) -> Message {
    Message::Ack { room: "r".into(), epoch: epoch(counter), version }
}

fn want(counter: u64) -> Message {
    Message::NeedSnapshot { room: "r".into(), epoch: epoch(counter) }
}

#[test]
fn a_replica_is_stored_updated_and_returned() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 4), now).unwrap();
    replicas.receive(&member("ND_a"), changes(1, 4, 5), now).unwrap();
    assert_eq!(replicas.take_effects(), [to("ND_a", have(1, 4)), to("ND_a", have(1, 5))]);
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(1), document(5))));
    assert_eq!(replicas.take(&"r".into(), false), Some((epoch(1), document(5))));
    assert_eq!((replicas.take(&"r".into(), false), replicas.size()), (None, (0, 0)));
}

#[test]
fn missing_changes_cause_one_request_for_a_snapshot() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), changes(1, 4, 5), now).unwrap();
    assert_eq!(replicas.take_effects(), [to("ND_a", want(1))], "there is no replica yet");

    replicas.receive(&member("ND_a"), snapshot(1, 5), now).unwrap();
    replicas.take_effects();
    replicas.receive(&member("ND_a"), changes(1, 6, 7), now).unwrap();
    replicas.receive(&member("ND_a"), changes(1, 7, 8), now).unwrap();
    assert_eq!(replicas.take_effects(), [to("ND_a", want(1))]);
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(1), document(5))), "the replica is unchanged");

    replicas.receive(&member("ND_a"), snapshot(1, 8), now).unwrap();
    replicas.receive(&member("ND_a"), changes(1, 8, 9), now).unwrap();
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(1), document(9))));
}

#[test]
fn a_replica_is_never_replaced_by_one_of_an_earlier_epoch() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_b"), snapshot(3, 1), now).unwrap();
    replicas.take_effects();

    let refused = |counter| Message::Refused { room: "r".into(), epoch: epoch(counter), known: Some(epoch(3)) };
    let asked = to("ND_b", Message::KeepOnlyAsStandby { room: "r".into(), epoch: epoch(3) });
    for (message, counter) in [(snapshot(2, 9), 2), (snapshot(3, 9), 3)] {
        let error = replicas.receive(&member("ND_a"), message, now).unwrap_err();
        assert_eq!(error, ReplicaRefusal::Older { known: epoch(3) });
        assert_eq!(replicas.take_effects(), [asked.clone(), to("ND_a", refused(counter))]);
    }

    assert!(replicas.receive(&member("ND_a"), changes(2, 1, 2), now).is_err());
    assert_eq!(replicas.take_effects(), [to("ND_a", refused(2))]);
    replicas.receive(&member("ND_a"), Message::Drop { room: "r".into(), epoch: epoch(9) }, now).unwrap();
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(3), document(1))), "only the host can drop its replica");

    replicas.receive(&member("ND_a"), snapshot(4, 9), now).unwrap();
    replicas.receive(&member("ND_b"), Message::Drop { room: "r".into(), epoch: epoch(3) }, now).unwrap();
    assert_eq!(
        replicas.fetch(&"r".into()),
        Some((epoch(4), document(9))),
        "the former host cannot drop the new replica"
    );
}

#[test]
fn a_replica_follows_its_room_to_a_new_epoch() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 1), now).unwrap();
    replicas.receive(&member("ND_a"), changes(5, 1, 2), now).unwrap();
    assert_eq!(replicas.take_effects()[1], to("ND_a", have(5, 2)));
    assert!(replicas.receive(&member("ND_a"), changes(1, 2, 3), now).is_err());
}

#[test]
fn replicas_are_limited_in_number_and_bytes() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    let named = |room: RoomName, document: Document| Message::Snapshot {
        room,
        epoch: epoch(1),
        version: 1,
        document: Box::new(document),
    };

    let room = RoomRecord { room: vec![0; REPLICA_BYTES_MAX + 1].into(), ..RoomRecord::default() };
    let large = Document { room, ..Document::default() };
    let error = replicas.receive(&member("ND_a"), named("l".into(), large.clone()), now).unwrap_err();
    assert_eq!(error, ReplicaRefusal::TooLarge { bytes: REPLICA_BYTES_MAX + 1 });

    for room in 0..REPLICAS_MAX {
        replicas.receive(&member("ND_a"), named(format!("{room}").into(), Document::default()), now).unwrap();
    }

    let error = replicas.receive(&member("ND_a"), named("one more".into(), Document::default()), now).unwrap_err();
    assert_eq!(error, ReplicaRefusal::TooMany);
    replicas.receive(&member("ND_a"), named("7".into(), document(1)), now).unwrap();
    assert_eq!(replicas.size().0, REPLICAS_MAX, "an existing replica can be replaced");

    let change = Change::Room(Box::new(large.room));
    let grown = Message::Changes { room: "7".into(), epoch: epoch(1), after: 1, version: 2, changes: vec![change] };
    assert!(matches!(replicas.receive(&member("ND_a"), grown, now), Err(ReplicaRefusal::TooLarge { .. })));
    assert_eq!(replicas.fetch(&"7".into()), None);
}

#[test]
fn a_replica_whose_values_are_replaced_does_not_grow() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 1), now).unwrap();
    for version in 2..40_000 {
        replicas.receive(&member("ND_a"), changes(1, version - 1, version), now).unwrap();
        replicas.take_effects();
    }
    assert!(replicas.size().1 <= REPLICA_BYTES_MAX);
}

#[test]
fn a_lost_host_is_reported_once_and_its_replica_kept_for_a_while() {
    let mut replicas = Replicas::default();
    let start = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 1), start).unwrap();
    replicas.take_effects();
    replicas.view_changed(&view(&["ND_a", "ND_b"]), start);
    assert_eq!(replicas.take_effects(), []);

    replicas.view_changed(&view(&["ND_b"]), start);
    replicas.view_changed(&view(&["ND_b"]), start);
    let orphaned = ReplicaEffect::Orphaned { room: "r".into(), epoch: epoch(1), host: member("ND_a") };
    assert_eq!(replicas.take_effects(), [orphaned]);

    replicas.tick(start + ORPHANED_REPLICA_KEPT - Duration::from_millis(1));
    assert!(replicas.fetch(&"r".into()).is_some());
    let end = replicas.next_deadline().unwrap();
    replicas.tick(end.max(start + ORPHANED_REPLICA_KEPT + REPLICA_SWEEP_INTERVAL));
    assert!(replicas.fetch(&"r".into()).is_none());
    assert_eq!(replicas.next_deadline(), None);
}

#[test]
fn a_replica_expires_without_changes_and_empty_ones_keep_it() {
    let mut replicas = Replicas::default();
    let start = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 1), start).unwrap();

    let mention = Message::Changes { room: "r".into(), epoch: epoch(1), after: 1, version: 1, changes: Vec::new() };
    let later = start + QUIET_REPLICA_KEPT - Duration::from_secs(1);
    replicas.receive(&member("ND_a"), mention, later).unwrap();
    replicas.tick(later + Duration::from_secs(2));
    assert!(replicas.fetch(&"r".into()).is_some());

    replicas.tick(later + QUIET_REPLICA_KEPT + REPLICA_SWEEP_INTERVAL);
    assert!(replicas.fetch(&"r".into()).is_none());
}

#[test]
fn a_migration_gets_its_replica_or_fails() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.prepare_migration(&"r".into(), &epoch(7), &member("ND_a"), now);
    assert_eq!(replicas.take_effects(), [to("ND_a", want(7))]);

    replicas.receive(&member("ND_a"), snapshot(1, 1), now).unwrap();
    let prepared = ReplicaEffect::Prepared { room: "r".into(), epoch: epoch(7) };
    assert_eq!(replicas.take_effects(), [to("ND_a", have(1, 1)), prepared]);

    replicas.end_migration(&"r".into(), &epoch(7), false);
    assert_eq!(replicas.take_effects(), [to("ND_a", Message::KeepOnlyAsStandby { room: "r".into(), epoch: epoch(7) })]);
    replicas.prepare_migration(&"other".into(), &epoch(8), &member("ND_a"), now);
    replicas.take_effects();
    replicas.tick(now + MIGRATION_REPLICA_TIMEOUT);
    assert_eq!(replicas.take_effects(), [ReplicaEffect::PrepareFailed { room: "other".into(), epoch: epoch(8) }]);

    replicas.tick(now + MIGRATION_REPLICA_TIMEOUT);
    assert_eq!(replicas.take_effects(), [], "the failure is reported once");
}

#[test]
fn a_migration_fails_at_once_if_its_source_lacks_the_room() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.prepare_migration(&"r".into(), &epoch(7), &member("ND_a"), now);
    replicas.take_effects();
    replicas.receive(&member("ND_a"), Message::Drop { room: "r".into(), epoch: epoch(1) }, now).unwrap();
    assert_eq!(replicas.take_effects(), [], "the source has only changed its standby");
    replicas.receive(&member("ND_a"), want(7).not_here().unwrap(), now).unwrap();
    assert_eq!(replicas.take_effects(), [ReplicaEffect::PrepareFailed { room: "r".into(), epoch: epoch(7) }]);
}

#[test]
fn another_host_cannot_replace_the_replica_of_a_migration() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.prepare_migration(&"r".into(), &epoch(7), &member("ND_a"), now);
    replicas.receive(&member("ND_a"), snapshot(1, 1), now).unwrap();
    replicas.take_effects();

    for counter in [2, 8] {
        let refused = replicas.receive(&member("ND_b"), snapshot(counter, 9), now);
        assert_eq!(refused, Err(ReplicaRefusal::Older { known: epoch(7) }));
    }

    replicas.receive(&member("ND_a"), changes(1, 1, 2), now).unwrap();
    assert_eq!(replicas.take(&"r".into(), false), Some((epoch(1), document(2))));
    replicas.receive(&member("ND_b"), snapshot(2, 9), now).unwrap();
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(2), document(9))), "the migration is over");
}

#[test]
fn a_migration_keeps_the_replica_that_its_source_drops() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    let dropped = || Message::Drop { room: "r".into(), epoch: epoch(1) };
    for is_committed in [true, false] {
        replicas.prepare_migration(&"r".into(), &epoch(7), &member("ND_a"), now);
        replicas.receive(&member("ND_a"), snapshot(1, 1), now).unwrap();
        replicas.receive(&member("ND_a"), dropped(), now).unwrap();
        if is_committed {
            assert_eq!(replicas.take(&"r".into(), false), Some((epoch(1), document(1))));
        } else {
            replicas.end_migration(&"r".into(), &epoch(7), false);
            assert_eq!(replicas.size(), (0, 0), "neither host nor migration needs the replica");
        }
    }
}

#[test]
fn the_replica_of_a_lost_host_yields_to_a_living_earlier_epoch() {
    let mut replicas = Replicas::default();
    let start = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(4, 1), start).unwrap();
    replicas.view_changed(&view(&["ND_b"]), start);

    let refused =
        replicas.receive(&member("ND_b"), snapshot(1, 2), start + ORPHANED_REPLICA_YIELDS - Duration::from_millis(1));
    assert_eq!(refused, Err(ReplicaRefusal::Older { known: epoch(4) }));

    replicas.take_effects();
    replicas.receive(&member("ND_b"), snapshot(1, 2), start + ORPHANED_REPLICA_YIELDS).unwrap();
    assert_eq!(replicas.take_effects(), [to("ND_b", have(1, 2))]);
    assert_eq!(replicas.fetch(&"r".into()).map(|(epoch, _)| epoch), Some(epoch(1)));
}

#[test]
fn a_departed_rooms_document_is_kept_for_a_while() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.keep_departed(departed(2, 7), now);
    replicas.view_changed(&view(&["ND_me"]), now);
    assert!(replicas.take_effects().is_empty(), "the standby reports the loss");
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(2), document(7))));

    replicas.receive(&member("ND_b"), snapshot(1, 3), now).unwrap();
    assert_eq!(
        replicas.fetch(&"r".into()),
        Some((epoch(1), document(3))),
        "the departed document yields to a living host"
    );
    replicas.keep_departed(departed(3, 8), now);
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(3), document(8))));
    assert_eq!(replicas.take(&"r".into(), false), None, "the room has ended, and this is a new one");

    replicas.keep_departed(departed(3, 8), now);
    assert_eq!(replicas.take(&"r".into(), true), Some((epoch(3), document(8))));
    replicas.keep_departed(departed(3, 8), now);
    replicas.view_changed(&view(&["ND_me", "ND_a"]), now);
    assert_eq!(replicas.take(&"r".into(), false), None, "the new host is alive");

    replicas.keep_departed(departed(3, 8), now);
    replicas.view_changed(&view(&["ND_me"]), now);
    assert_eq!(replicas.take(&"r".into(), false), Some((epoch(3), document(8))), "the new host is lost");

    replicas.keep_departed(departed(3, 8), now);
    replicas.tick(now + DEPARTED_DOCUMENT_KEPT);
    assert_eq!(replicas.size().0, 0);

    replicas.tick(now + LATE_REPLICA_SEARCH + REPLICA_SWEEP_INTERVAL);
    assert_eq!(replicas.size(), (0, 0), "the document that ND_b's replica replaced is gone too");
}

#[test]
fn replaced_replica_stays_for_the_new_host() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 5), now).unwrap();
    replicas.receive(&member("ND_b"), snapshot(2, 1), now).unwrap();
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(2), document(1))));
    assert_eq!(replicas.fetch_before(&"r".into(), &epoch(2), &member("ND_b")), Some((epoch(1), document(5))));
    assert_eq!(
        replicas.fetch_before(&"r".into(), &epoch(1), &member("ND_a")),
        Some((epoch(2), document(1))),
        "another host's"
    );
    replicas.tick(now + LATE_REPLICA_SEARCH + REPLICA_SWEEP_INTERVAL);
    assert_eq!(replicas.fetch_before(&"r".into(), &epoch(2), &member("ND_b")), None, "the search is over");
}

#[test]
fn the_loser_of_a_conflict_keeps_the_winners_replica() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(1, 5), now).unwrap();
    replicas.keep_departed(DepartedRoom { is_migrated: false, ..departed(4, 8) }, now);
    assert_eq!(replicas.fetch(&"r".into()), Some((epoch(1), document(5))));
    replicas.keep_departed(departed(4, 8), now);
    assert_eq!(
        replicas.fetch(&"r".into()),
        Some((epoch(4), document(8))),
        "the target of a migration has no later changes"
    );
}

#[test]
fn a_lost_hosts_document_reaches_a_new_host_with_an_earlier_epoch() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.keep_departed(departed(4, 8), now);
    assert_eq!(replicas.fetch_before(&"r".into(), &epoch(1), &member("ND_b")), None, "its host is alive");
    replicas.view_changed(&view(&["ND_me", "ND_b"]), now);
    replicas.receive(&member("ND_b"), snapshot(1, 2), now).unwrap();
    assert_eq!(replicas.fetch_before(&"r".into(), &epoch(1), &member("ND_b")), Some((epoch(4), document(8))));
}

#[test]
fn a_replica_with_a_later_epoch_reaches_the_new_host_before_its_own_host_is_known_to_be_lost() {
    let mut replicas = Replicas::default();
    let now = crate::tests::now();
    replicas.receive(&member("ND_a"), snapshot(4, 5), now).unwrap();
    assert_eq!(replicas.fetch_before(&"r".into(), &epoch(1), &member("ND_b")), Some((epoch(4), document(5))));
    assert_eq!(
        replicas.fetch_before(&"r".into(), &epoch(4), &member("ND_a")),
        None,
        "a host needs no replica of its own"
    );
}

#[test]
fn host_is_asked_about_a_replica_after_a_pause_and_after_a_partition() {
    let now = crate::tests::now();
    let question = || to("ND_a", Message::KeepOnlyAsStandby { room: "r".into(), epoch: epoch(1) });
    let linked = View::of_serving(member("ND_b"), ["ND_a", "ND_b"].map(crate::tests::node_metadata));
    let mut replicas = Replicas::default();
    replicas.receive(&member("ND_a"), snapshot(1, 4), now).unwrap();
    replicas.take_effects();

    let sweep = |replicas: &mut Replicas, second| {
        replicas.tick(now + Duration::from_secs(second));
        replicas.take_effects()
    };
    assert_eq!([1, 10, 11, 12, 13].map(|second| sweep(&mut replicas, second).len()), [0, 1, 1, 1, 0]);

    for second in 14..200 {
        replicas.wait_for_hosts(now + Duration::from_secs(second));
        assert_eq!(sweep(&mut replicas, second), []);
    }
    replicas.view_changed(&linked, now + Duration::from_secs(200));
    assert_eq!(sweep(&mut replicas, 200), [question()]);
}
