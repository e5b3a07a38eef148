//! Tables of a large room for the command line: its nodes, its parts, and the trunks between its nodes.

use crate::commands::table::{cells, listed, table, text};
use starling::http::admin_api::{ClusterBody, PartBody, RoomBody, TrunkBody, TrunksBody};
use std::collections::BTreeSet;

/// The rooms that have subrooms.
pub(crate) fn large_rooms(rooms: &[RoomBody]) -> impl Iterator<Item = &RoomBody> {
    rooms.iter().filter(|room| !room.parts.is_empty())
}

/// Nodes and trunks of each large room, each room after an empty line; nothing without large rooms.
pub(crate) fn nodes_and_trunks(rooms: &[RoomBody], trunks: &TrunksBody) -> String {
    let mut printed = String::new();
    for room in large_rooms(rooms) {
        let nodes = nodes_of(room);
        printed.push_str(&format!("\nnodes of {}:\n{}", text(&room.name), nodes_table(room, &nodes)));
        printed.push_str(&trunks_table(&nodes, trunks));
    }
    printed
}

/// The trunks between all members, for a user who may not see rooms; nothing without trunks.
pub(crate) fn all_trunks(cluster: &ClusterBody, trunks: &TrunksBody) -> String {
    if trunks.trunks.is_empty() && trunks.missing.is_empty() {
        return String::new();
    }
    let nodes: Vec<&str> = cluster.members.iter().map(|member| member.node_id.as_str()).collect();
    trunks_table(&nodes, trunks)
}

/// Root and subrooms with the names that `starling room move` takes, followed by an empty line; nothing for a small room.
pub(crate) fn parts_table(room: &RoomBody) -> String {
    let row = |part: &PartBody| cells![part.name, part.host, part.region, part.epoch, part.standby, part.participants];
    let rows: Vec<Vec<String>> = room.parts.iter().map(row).collect();
    if rows.is_empty() {
        return String::new();
    }
    table(&["PART", "HOST", "REGION", "EPOCH", "STANDBY", "PARTICIPANTS"], rows) + "\n"
}

/// Hosts of the room's parts, that of the root first.
fn nodes_of(room: &RoomBody) -> Vec<&str> {
    let hosts: BTreeSet<&str> = room.parts.iter().map(|part| part.host.as_str()).collect();
    let mut hosts = Vec::from_iter(hosts);
    hosts.sort_by_key(|host| room.host != *host);
    hosts
}

fn nodes_table(room: &RoomBody, nodes: &[&str]) -> String {
    let rows = nodes.iter().map(|node| {
        let parts: Vec<&PartBody> = room.parts.iter().filter(|part| part.host == *node).collect();
        let subrooms = parts.iter().filter(|part| part.id.is_some()).count();
        vec![
            text(node),
            parts.first().map(|part| text(&part.region)).unwrap_or_default(),
            if subrooms < parts.len() { "yes" } else { "-" }.to_owned(),
            subrooms.to_string(),
            parts.iter().map(|part| part.participants).sum::<usize>().to_string(),
        ]
    });
    table(&["NODE", "REGION", "ROOT", "SUBROOMS", "PARTICIPANTS"], rows.collect())
}

fn trunks_table(nodes: &[&str], trunks: &TrunksBody) -> String {
    let is_of_room = |node: &str| nodes.contains(&node);
    let between = trunks.trunks.iter().filter(|it| is_of_room(&it.from) && is_of_room(&it.to));
    let rows: Vec<Vec<String>> = between.map(trunk_row).collect();
    let missing = listed(trunks.missing.iter().filter(|node| is_of_room(node)));

    let mut printed = String::new();
    if !rows.is_empty() {
        printed = table(&["TRUNK", "STATE", "TRAFFIC", "TRACKS", "LOSS", "REPAIRED", "UNREPAIRED", "ROUND TRIP"], rows);
    } else if missing.is_empty() {
        printed.push_str("no media cross between these nodes\n");
    }

    if !missing.is_empty() {
        printed.push_str(&format!("did not report trunks: {missing}\n"));
    }
    printed
}

fn trunk_row(trunk: &TrunkBody) -> Vec<String> {
    let bps = trunk.bps as f64;
    vec![
        format!("{} -> {}", text(&trunk.from), text(&trunk.to)),
        text(&trunk.state),
        if bps < 1e6 { format!("{:.0} kbps", bps / 1e3) } else { format!("{:.1} Mbps", bps / 1e6) },
        text(&trunk.tracks),
        format!("{:.1} %", trunk.loss * 100.0),
        text(&trunk.repaired),
        text(&trunk.unrepaired),
        trunk.round_trip_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1} ms")),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rooms() -> [RoomBody; 2] {
        let part = |id: Option<&str>, host: &str, region: &str, participants| PartBody {
            id: id.map(String::from),
            host: host.into(),
            region: Some(region.into()),
            participants,
            ..PartBody::default()
        };
        let parts =
            vec![part(None, "b", "eu", 3), part(Some("SR_1"), "a", "us", 250), part(Some("SR_2"), "a", "us", 40)];
        [RoomBody::default(), RoomBody { name: "hall".into(), host: "b".into(), parts, ..RoomBody::default() }]
    }

    #[test]
    fn small_rooms_add_no_text() {
        assert_eq!(parts_table(&RoomBody::default()), "");
        assert_eq!(nodes_and_trunks(&[RoomBody::default()], &TrunksBody::default()), "");
    }

    #[test]
    fn large_room_has_its_nodes_and_only_the_trunks_between_them() {
        let trunk = |to: &str| TrunkBody {
            from: "b".into(),
            to: to.into(),
            state: "congested".into(),
            bps: 2_400_000,
            tracks: 2,
            loss: 0.021,
            repaired: 17,
            unrepaired: 1,
            round_trip_ms: Some(150.0),
            ..TrunkBody::default()
        };
        let trunks = TrunksBody { trunks: vec![trunk("a"), trunk("c")], missing: vec!["d".into()] };
        let printed = nodes_and_trunks(&rooms(), &trunks);

        let expected = [
            "",
            "nodes of hall:",
            "NODE  REGION  ROOT  SUBROOMS  PARTICIPANTS",
            "b     eu      yes   0         3",
            "a     us      -     2         290",
            "TRUNK   STATE      TRAFFIC   TRACKS  LOSS   REPAIRED  UNREPAIRED  ROUND TRIP",
            "b -> a  congested  2.4 Mbps  2       2.1 %  17        1           150.0 ms",
        ];
        assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn silent_node_is_not_shown_as_idle() {
        let printed = nodes_and_trunks(&rooms(), &TrunksBody { trunks: Vec::new(), missing: vec!["a".into()] });
        assert!(printed.ends_with("290\ndid not report trunks: a\n"), "{printed}");
    }
}
