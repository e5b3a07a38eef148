//! Repeats, floods, full pools and erasures, without I/O.

use crate::entry::{AuditEntry, ERASED};
use crate::intake::{BEYOND_LIMIT, Intake, PERIOD};
use crate::pool::Pool;
use crate::table::AuditTable;
use crate::{AuditAction, AuditEvent, actor_of};
use starling_meeting::breakouts::room_name;
use starling_protocol::token::Claims;
use starling_runtime::clock::{self, Calendar};
use starling_tables::Table;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

fn address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(number).into()
}

fn entry(event: &AuditEvent, time_ms: i64) -> AuditEntry {
    AuditEntry::of(event).first(time_ms, 0)
}

fn entries_of(events: impl IntoIterator<Item = AuditEvent>) -> Vec<AuditEntry> {
    let mut intake = Intake::default();
    let now = clock::calendar();
    for (event, number) in events.into_iter().zip(0..) {
        intake.add(&event, now, number);
    }
    intake.take()
}

#[test]
fn repeats_share_an_entry_until_the_period_ends() {
    let watched = AuditEvent::new("link", AuditAction::RecordingWatched).object("EG_a").address(address(1));
    let start = Calendar { at: clock::now(), unix_ms: 1 };
    let mut intake = Intake::default();

    intake.add(&watched, start, 0);
    intake.add(&watched, Calendar { unix_ms: 2, ..start }, 1);
    intake.add(&watched, Calendar { at: start.at + PERIOD, unix_ms: 3 }, 2);

    let found: Vec<_> = intake.take().iter().map(|entry| (entry.time_ms, entry.last_ms, entry.count)).collect();
    assert_eq!(found, [(1, 2, 2), (3, 3, 1)]);
    assert_eq!(intake.take(), []);
}

#[test]
fn changes_of_roles_keep_their_order() {
    let actions = [AuditAction::HostMade, AuditAction::HostTakenBack, AuditAction::HostMade];
    let entries = entries_of(actions.map(|action| AuditEvent::new("password:ada", action).object("bob")));
    let names: Vec<_> = entries.iter().map(|entry| entry.action.as_str()).collect();
    assert_eq!(names, ["host_made", "host_taken_back", "host_made"]);
}

#[test]
fn flood_of_one_network_is_summarised_and_hides_nobody() {
    let joined = |name: &str, address: IpAddr| AuditEvent::new(name, AuditAction::HostJoined).address(address);
    let flood =
        (0..10_000).map(|number| joined(&format!("guest{number}"), Ipv6Addr::from_bits(1 << 64 | number).into()));
    let entries = entries_of(flood.chain([joined("ada", address(1))]));

    let limit = Pool::Guests.limits().new_of_source;
    assert_eq!(entries.len(), limit + 2);
    assert_eq!(entries[limit].detail, BEYOND_LIMIT);
    assert_eq!(entries[limit].count, 10_000 - limit as u64);
    assert_eq!(entries[limit + 1].actor, "ada");
}

#[test]
fn flood_of_many_addresses_leaves_other_pools_alone() {
    let flood = (0..10_000).map(|number| AuditEvent::new("", AuditAction::LoginRefused).address(address(number)));
    let entries = entries_of(flood.chain([AuditEvent::new("password:ada", AuditAction::Login)]));

    assert_eq!(entries.len(), Pool::RefusedLogins.limits().new + 2);
    assert_eq!(entries.iter().map(|entry| entry.count).sum::<u64>(), 10_001);
    assert_eq!(entries.last().unwrap().actor, "password:ada");
}

#[test]
fn full_pool_drops_the_oldest_entries_of_its_largest_source() {
    let refused = |number| AuditEvent::new("", AuditAction::LoginRefused).address(address(number));
    let limit = Pool::RefusedLogins.limits().kept as i64;
    let mut table = AuditTable::default();
    table.merge(entry(&AuditEvent::new("admin:root", AuditAction::OperatorChange), 1));
    table.merge(entry(&refused(1), 2));

    for time_ms in 10..11 + limit {
        table.merge(entry(&refused(2), time_ms));
    }

    let dropped: Vec<_> = table.excess().iter().map(|id| table.entry(id).unwrap().time_ms).collect();
    assert_eq!(dropped, [11, 10]);
    assert_eq!(table.take_displaced(), 2);
}

#[test]
fn erasure_wins_over_other_copies_in_any_order() {
    let removed = AuditEvent::new("password:ada", AuditAction::Removed).room("a").object("bob").address(address(1));
    let original = entry(&removed, 1);
    let mut copies = [
        original.without_person(|_, name| name == "password:ada").unwrap(),
        original.without_person(|_, name| name == "bob").unwrap(),
        AuditEntry { count: 2, ..original.clone() },
    ];

    let expected =
        AuditEntry { actor: ERASED.into(), object: ERASED.into(), address: ERASED.into(), count: 2, ..original };

    for turn in 0..6 {
        copies.swap(turn % 2, turn % 2 + 1);
        let mut table = AuditTable::default();
        copies.iter().for_each(|copy| table.merge(copy.clone()));
        assert_eq!(table.entry(&expected.id), Some(&expected));
    }
}

#[test]
fn erasure_of_a_room_covers_breakout_rooms_and_keeps_operators() {
    let removed = |actor, room: &str| entry(&AuditEvent::new(actor, AuditAction::Removed).room(room).object("bob"), 1);
    let names = |entry: AuditEntry| [entry.actor, entry.room, entry.object];

    assert_eq!(names(removed("ada", &room_name(&"a".into(), 2)).without_room("a").unwrap()), [ERASED; 3]);
    assert_eq!(names(removed("admin:root", "a").without_room("a").unwrap()), ["admin:root", ERASED, ERASED]);
    assert_eq!(removed("ada", "ab").without_room("a"), None);
}

#[test]
fn identity_cannot_pass_for_an_account() {
    let actor = actor_of(&Claims { sub: "admin:root".into(), ..Claims::default() });
    let entry = entry(&AuditEvent::new(actor, AuditAction::Removed), 1);

    assert_eq!(entry.actor, "identity:admin:root");
    assert_eq!(Pool::of(&entry), Pool::Guests);
    assert!(entry.without_person(|_, name| name == "admin:root").is_some());
}

#[test]
fn long_texts_are_cut_between_characters() {
    let entry = entry(&AuditEvent::new(format!("a{}", "ä".repeat(500_000)), AuditAction::Removed), 1);
    assert_eq!(entry.actor.len(), 299);
}

#[test]
fn stored_format_stays_readable() {
    let stored = r#"{"id":"1","time_ms":1,"last_ms":2,"count":3,"action":"later","actor":"a","room":"b","object":"c",
        "detail":"d","address":"::1","later":true}"#;
    let entry: AuditEntry = serde_json::from_str(stored).unwrap();

    assert_eq!((entry.time_ms, entry.last_ms, entry.count), (1, 2, 3));
    let texts = [entry.action, entry.actor, entry.room, entry.object, entry.detail, entry.address];
    assert_eq!(texts, ["later", "a", "b", "c", "d", "::1"]);
}
