//! Costs and limits of rooms with thousands of listeners.

use super::*;
use starling_actor_types::encoding::WireError;
use starling_cluster_types::BODY_BYTES_MAX;
use starling_media_types::measurement::Quality;

/// An identity as long as a UUID.
fn identity(number: usize) -> String {
    format!("{number:036}")
}

fn lecture(listed_max: usize, listeners: usize) -> Host {
    let mut host = Host::with(None, now(), 7, |config| {
        config.room.listed_max = listed_max;
        config.webhook_urls.set(Vec::new());
    });
    for number in 0..listeners {
        connect(&mut host, &identity(number));
        host.effects.clear();
    }

    host.pass(Duration::from_secs(10));
    host.replicate();
    host.effects.clear();
    host
}

/// Everything that a listener's join brings about. Returns its sid.
fn connect(host: &mut Host, identity: &str) -> String {
    let sid = host.join(identity);
    host.endpoint(&sid, FromEndpoint::Connected);
    sid
}

/// A listener joins, reports its quality and leaves.
fn visit(host: &mut Host) {
    let sid = connect(host, "visitor");
    host.endpoint(&sid, FromEndpoint::Quality { quality: Quality::Good, score: 4.0 });
    host.endpoint(&sid, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    host.replicate();
}

fn document_bytes(host: &Host) -> usize {
    match encode(&host.room.room().document()) {
        Ok(bytes) => bytes.len(),
        Err(WireError::TooLarge { bytes }) => bytes,
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn visit_causes_the_same_effects_in_an_audience_of_any_size() {
    let effects = [20, 400].map(|listeners| {
        let mut host = lecture(10, listeners);
        visit(&mut host);
        host.pass(Duration::from_secs(3));
        host.effects.len()
    });
    assert!(effects[0] == effects[1] && effects[0] < 15, "{effects:?}");
}

#[test]
fn attendance_of_thousands_is_complete_and_recorded_in_turns() {
    let mut host = lecture(0, 2_100);
    let recorded =
        |host: &Host| host.room.room().document().attendances.values().filter(|it| it.present_ms > 0).count();
    assert_eq!(recorded(&host), 2_000);
    host.pass(Duration::from_secs(10));
    assert_eq!(recorded(&host), 2_100);
    let fitting = BODY_BYTES_MAX / (document_bytes(&host) / 2_100);
    assert!(
        fitting > 5_000,
        "docs/capacity.md#large-rooms states this size, but only {fitting} listeners fit into a message"
    );
}

#[test]
fn room_that_exceeds_a_message_reports_no_standby_and_takes_joins() {
    let mut host = lecture(0, 1);
    let standby = |host: &Host| (host.room.snapshot(0).standby.is_some(), host.room.snapshot(0).exceeds_standby);
    assert_eq!(standby(&host), (true, false));
    host.input(RoomInput::SendFailed { to: member("ND_standby"), failure: Failure::TooLarge });
    host.join("late");
    assert_eq!(standby(&host), (false, true));
    host.pass(Duration::from_secs(10));
    host.replicate();
    assert_eq!(standby(&host), (true, false), "the next snapshot fits");
}

#[test]
fn a_room_without_a_limit_refuses_a_join_beyond_the_maximum() {
    let mut host = lecture(0, 0);
    host.input(RoomInput::View(Arc::new(view(&["ND_me"]))));
    for number in 0..crate::DOCUMENT_SESSIONS_MAX {
        host.join(&identity(number));
        host.effects.clear();
    }
    let room = host.room.room();
    assert_eq!(room.validate(&join("room", "late")), Err(crate::JoinError::RoomFull { limit: 20_000 }));
    assert_eq!(room.validate(&join("room", &identity(7))), Ok(()), "a participant may replace its own session");
}

fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim_end_matches("kB").trim().parse::<usize>().unwrap() * 1024
}

/// The median time of a visit in each room. The rooms take turns, so that other load on the machine slows all alike.
fn visit_times<const N: usize>(mut hosts: [&mut Host; N]) -> [Duration; N] {
    let mut times = [(); N].map(|()| Vec::new());
    for _ in 0..201 {
        for (host, times) in hosts.iter_mut().zip(&mut times) {
            let start = now();
            visit(host);
            times.push(now() - start);
            host.effects.clear();
        }
    }

    times.map(|mut times| *times.select_nth_unstable(100).1)
}

#[test]
#[ignore = "a benchmark"]
fn ten_thousandth_join_costs_at_most_twice_the_hundredth() {
    // A standby refuses a room of 10,000, so the rooms have none.
    let alone = |listed_max, listeners| {
        let mut host = lecture(listed_max, 0);
        host.input(RoomInput::View(Arc::new(view(&["ND_me"]))));
        for number in 1..listeners {
            connect(&mut host, &identity(number));
            host.effects.clear();
        }
        host.pass(Duration::from_secs(10));
        host.effects = Vec::new();
        host
    };

    let before = resident_bytes();
    let mut large = alone(0, 10_000);
    println!("memory per listener: {} bytes", (resident_bytes() - before) / 10_000);

    let bytes = document_bytes(&large) / 10_000;
    println!("document per listener: {bytes} bytes; {} fit into a message", BODY_BYTES_MAX / bytes);
    let [small, large] = visit_times([&mut alone(0, 100), &mut large]);
    println!("listed_max 0: visit 100 takes {small:?}, visit 10,000 takes {large:?}");

    let [first, full, last] =
        visit_times([&mut alone(1_000, 100), &mut alone(1_000, 1_001), &mut alone(1_000, 10_000)]);
    println!("listed_max 1,000: visit 100 takes {first:?}, visit 1,001 takes {full:?}, visit 10,000 takes {last:?}");
    assert!(large < 2 * small && last < 2 * full);
}
