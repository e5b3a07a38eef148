//! The tables of a cluster's nodes, pools and rooms.

use crate::commands::table::{cells, listed, table, text};
use starling::http::admin_api::{ClusterBody, LoadBody, MemberBody, RoomBody};
use starling_scaling::Advice;
use std::collections::BTreeSet;

pub(crate) fn members_table(cluster: &ClusterBody) -> String {
    let heads = ["NODE", "STATE", "ADDRESS", "REGION", "ROLES", "CPU", "EGRESS", "ROOMS", "PARTICIPANTS", "VERSION"];
    let rows = cluster.members.iter().map(|member| {
        let load = if is_living(member) { member.load.as_ref() } else { None };
        let rooms = is_living(member).then_some(member.rooms);
        let usage = load.zip(member.capacity.as_ref());
        let roles: Vec<String> = member.roles.iter().flatten().map(text).collect();
        let own = if member.node_id == cluster.node_id { " *" } else { "" };
        vec![
            format!("{}{own}", text(&member.node_id)),
            text(state(member)),
            cluster_address(&member.address),
            location(member),
            roles.join(","),
            text(&usage.map(|(load, capacity)| format!("{}/{}m", load.cpu_millicores, capacity.cpu_millicores))),
            text(&usage.map(|(load, capacity)| format!("{}/{} Mbps", egress_mbps(load), capacity.egress_mbps))),
            text(&rooms),
            text(&load.map(|load| load.participants)),
            text(&member.version),
        ]
    });
    let living = cluster.members.iter().filter(|member| is_living(member));
    table(&heads, rows.collect()) + &living.flat_map(problems).collect::<String>()
}

/// The figures and problems of other members are outdated.
fn is_living(member: &MemberBody) -> bool {
    member.state != "dead" && member.state != "left"
}

/// The region, followed by the zone if the node has one.
fn location(member: &MemberBody) -> String {
    let region = text(&member.region);
    match &member.zone {
        None => region,
        Some(zone) => format!("{region} (zone {})", text(zone)),
    }
}

/// A node without a cluster key opens no cluster port, and reports port 0.
fn cluster_address(address: &str) -> String {
    if address.ends_with(":0") { "-".to_owned() } else { text(address) }
}

fn state(member: &MemberBody) -> &str {
    if member.fault.as_ref().is_some_and(|fault| fault.out_of_service) {
        "unusable"
    } else if member.cordoned {
        "cordoned"
    } else {
        &member.state
    }
}

/// Lines about a member's fault, problems and overload.
fn problems(member: &MemberBody) -> impl Iterator<Item = String> {
    let fault =
        member.fault.iter().map(|it| (if it.out_of_service { "is out of service" } else { "has a fault" }, &it.why));
    let overload = member.load.iter().filter_map(|load| Some(("is overloaded", load.shedding.as_ref()?)));
    fault
        .chain(overload)
        .chain(member.problems.iter().map(|problem| ("has a problem", &problem.why)))
        .map(|(what, why)| format!("{} {what}: {}\n", text(&member.node_id), text(why)))
}

/// Below 10 Mbit/s with a decimal, so that a few small rooms do not look idle.
fn egress_mbps(load: &LoadBody) -> String {
    match load.egress_kbps {
        kbps @ 50..9_950 => format!("{:.1}", f64::from(kbps) / 1_000.0),
        _ => load.egress_mbps.to_string(),
    }
}

/// The scaling advice, followed by an empty line; nothing without pools.
pub(crate) fn pools_table(advice: &Advice) -> String {
    let heads = ["POOL", "WANTED", "RUNNING", "MIN-MAX", "HEADROOM", "NEXT TO GO", "REASON"];
    let rows = advice.pools.iter().map(|pool| {
        let headroom = &pool.headroom;
        let basis = if headroom.people_measured { "" } else { " (estimated)" };
        let people = headroom
            .people
            .map(|people| format!(", about {people} {}{basis}", if people == 1 { "person" } else { "people" }));
        let slots =
            headroom.recording_slots.map(|slots| format!(", {slots} recording{}", if slots == 1 { "" } else { "s" }));

        cells![
            pool.name,
            pool.wanted,
            pool.running,
            format!("{}-{}", pool.min, pool.max),
            format!("{} %{}{}", headroom.percent, people.unwrap_or_default(), slots.unwrap_or_default()),
            pool.next_to_remove,
            pool.reason,
        ]
    });

    let Some(first) = advice.pools.first() else { return String::new() };
    let mut printed = table(&heads, rows.collect());
    if let Some(hold) = &first.hold {
        printed.push_str(&format!("no node is removed while {}\n", text(&hold.why)));
    }

    if !advice.nodes_without_pool.is_empty() {
        printed.push_str(&format!("no pool has the roles of {}\n", listed(&advice.nodes_without_pool)));
    }

    if !advice.missing_kept_nodes.is_empty() {
        printed
            .push_str(&format!("keep names {}, but its pool has no such node\n", listed(&advice.missing_kept_nodes)));
    }
    printed + "\n"
}

/// `missing` are the nodes that did not answer.
pub(crate) fn rooms_table(rooms: &[RoomBody], missing: &[String]) -> String {
    let heads = ["ROOM", "SID", "HOST", "EPOCH", "STANDBY", "PARTICIPANTS", "SIGNAL NODES"];
    let rows = rooms.iter().map(|room| {
        let entries: BTreeSet<String> = room.participants.iter().map(|participant| text(&participant.entry)).collect();
        let mut row = cells![room.name, room.sid, room.host, room.epoch, room.standby, room.participants.len()];
        row.push(Vec::from_iter(entries).join(","));
        row
    });

    let mut printed = table(&heads, rows.collect());
    if !missing.is_empty() {
        printed.push_str(&format!("did not answer: {}\n", listed(missing)));
    }
    printed
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling::http::admin_api::{CapacityBody, FaultBody, ParticipantBody, RoleName};

    fn member(node: &str, state: &str) -> MemberBody {
        MemberBody { node_id: node.into(), state: state.into(), address: "127.0.0.1:1".into(), ..MemberBody::default() }
    }

    #[test]
    fn small_traffic_has_a_decimal() {
        let shown = |mbps, kbps| egress_mbps(&LoadBody { egress_mbps: mbps, egress_kbps: kbps, ..LoadBody::default() });
        assert_eq!([shown(0, 0), shown(0, 340), shown(12, 12_300), shown(7, 0)], ["0", "0.3", "12", "7"]);
    }

    #[test]
    fn faults_and_overload_follow_the_table() {
        let fault = FaultBody { kind: "stuck_media".into(), why: "stuck".into(), out_of_service: true };
        let overload = || Some(LoadBody { shedding: Some("no video".into()), ..LoadBody::default() });
        let members = vec![
            MemberBody { fault: Some(fault), ..member("a", "draining") },
            MemberBody { load: overload(), ..member("b", "serving") },
            MemberBody { load: overload(), ..member("c", "dead") },
        ];

        let printed = members_table(&ClusterBody { node_id: "d".into(), members });

        assert!(printed.contains("\na     unusable "), "{printed}");
        assert!(printed.ends_with("\na is out of service: stuck\nb is overloaded: no video\n"), "{printed}");
    }

    #[test]
    fn node_without_a_cluster_port_has_no_address() {
        assert_eq!(cluster_address("127.0.0.1:0"), "-");
        assert_eq!(cluster_address("127.0.0.1:7890"), "127.0.0.1:7890");
    }

    #[test]
    fn members_are_aligned_in_columns() {
        let own = MemberBody {
            roles: Some(vec![RoleName::Room]),
            version: Some("1".into()),
            capacity: Some(CapacityBody { cpu_millicores: 2_000, egress_mbps: 1_000 }),
            load: Some(LoadBody { cpu_millicores: 50, egress_mbps: 5, participants: 3, ..LoadBody::default() }),
            rooms: 2,
            ..member("a", "serving")
        };
        let members = vec![own, member("long-name", "dead"), MemberBody { cordoned: true, ..member("c", "serving") }];

        let printed = members_table(&ClusterBody { node_id: "a".into(), members });

        let expected = [
            "NODE       STATE     ADDRESS      REGION  ROLES  CPU       EGRESS       ROOMS  PARTICIPANTS  VERSION",
            "a *        serving   127.0.0.1:1  -       room   50/2000m  5/1000 Mbps  2      3             1",
            "long-name  dead      127.0.0.1:1  -              -         -            -      -             -",
            "c          cordoned  127.0.0.1:1  -              -         -            0      -             -",
        ];
        assert_eq!(Vec::from_iter(printed.lines()), expected);
    }

    #[test]
    fn rooms_have_no_control_characters_and_name_silent_nodes() {
        let room = RoomBody {
            name: "r\u{1b}[2J".into(),
            sid: "RM_1".into(),
            host: "a".into(),
            epoch: 1,
            participants: vec![ParticipantBody { entry: "b".into(), ..ParticipantBody::default() }],
            ..RoomBody::default()
        };

        let printed = rooms_table(&[room], &["c".into()]);

        assert!(printed.contains("r?[2J  RM_1  a     1      -        1             b\n"), "{printed}");
        assert!(printed.ends_with("did not answer: c\n"), "{printed}");
    }
}
