//! Tables of a large room for the command line: its nodes, its parts, and the trunks between its nodes.

use crate::commands::status::{list, table, text};
use serde_json::Value;
use std::collections::BTreeSet;

/// The rooms that have subrooms, of a response to `GET rooms`.
pub(crate) fn large_rooms(rooms: &Value) -> impl Iterator<Item = &Value> {
    list(&rooms["rooms"]).iter().filter(|room| !list(&room["parts"]).is_empty())
}

/// Nodes and trunks of each large room, each room after an empty line; nothing without large rooms.
pub(crate) fn nodes_and_trunks(rooms: &Value, trunks: &Value) -> String {
    let mut printed = String::new();
    for room in large_rooms(rooms) {
        let nodes = nodes_of(room);
        printed.push_str(&format!("\nnodes of {}:\n{}", text(&room["name"]), nodes_table(room, &nodes)));
        printed.push_str(&trunks_table(&nodes, trunks));
    }
    printed
}

/// The trunks between all members, for a user who may not see rooms; nothing without trunks.
pub(crate) fn all_trunks(cluster: &Value, trunks: &Value) -> String {
    if list(&trunks["trunks"]).is_empty() && list(&trunks["missing"]).is_empty() {
        return String::new();
    }
    let nodes: Vec<&str> = list(&cluster["members"]).iter().filter_map(|member| member["node_id"].as_str()).collect();
    trunks_table(&nodes, trunks)
}

/// Root and subrooms with the names that `starling room move` takes, followed by an empty line; nothing for a small room.
pub(crate) fn parts_table(room: &Value) -> String {
    let cells = |part: &Value| ["name", "host", "region", "epoch", "standby", "participants"].map(|it| text(&part[it]));
    let rows: Vec<Vec<String>> = list(&room["parts"]).iter().map(|part| cells(part).to_vec()).collect();
    if rows.is_empty() {
        return String::new();
    }
    table(&["PART", "HOST", "REGION", "EPOCH", "STANDBY", "PARTICIPANTS"], rows) + "\n"
}

/// Hosts of the room's parts, that of the root first.
fn nodes_of(room: &Value) -> Vec<&str> {
    let hosts: BTreeSet<&str> = list(&room["parts"]).iter().filter_map(|part| part["host"].as_str()).collect();
    let mut hosts = Vec::from_iter(hosts);
    hosts.sort_by_key(|host| room["host"] != *host);
    hosts
}

fn nodes_table(room: &Value, nodes: &[&str]) -> String {
    let rows = nodes.iter().map(|node| {
        let parts: Vec<&Value> = list(&room["parts"]).iter().filter(|part| part["host"] == *node).collect();
        let subrooms = parts.iter().filter(|part| !part["id"].is_null()).count();
        vec![
            text(&Value::from(*node)),
            parts.first().map(|part| text(&part["region"])).unwrap_or_default(),
            if subrooms < parts.len() { "yes" } else { "-" }.to_owned(),
            subrooms.to_string(),
            parts.iter().filter_map(|part| part["participants"].as_u64()).sum::<u64>().to_string(),
        ]
    });
    table(&["NODE", "REGION", "ROOT", "SUBROOMS", "PARTICIPANTS"], rows.collect())
}

fn trunks_table(nodes: &[&str], trunks: &Value) -> String {
    let is_of_room = |node: &Value| node.as_str().is_some_and(|node| nodes.contains(&node));
    let between = list(&trunks["trunks"]).iter().filter(|it| is_of_room(&it["from"]) && is_of_room(&it["to"]));
    let rows: Vec<Vec<String>> = between.map(trunk_row).collect();
    let missing: Vec<String> = list(&trunks["missing"]).iter().filter(|node| is_of_room(node)).map(text).collect();

    let mut printed = String::new();
    if !rows.is_empty() {
        printed = table(&["TRUNK", "STATE", "TRAFFIC", "TRACKS", "LOSS", "REPAIRED", "UNREPAIRED", "ROUND TRIP"], rows);
    } else if missing.is_empty() {
        printed.push_str("no media cross between these nodes\n");
    }

    if !missing.is_empty() {
        printed.push_str(&format!("did not report trunks: {}\n", missing.join(", ")));
    }
    printed
}

fn trunk_row(trunk: &Value) -> Vec<String> {
    let bps = trunk["bps"].as_f64().unwrap_or_default();
    vec![
        format!("{} -> {}", text(&trunk["from"]), text(&trunk["to"])),
        text(&trunk["state"]),
        if bps < 1e6 { format!("{:.0} kbps", bps / 1e3) } else { format!("{:.1} Mbps", bps / 1e6) },
        text(&trunk["tracks"]),
        format!("{:.1} %", trunk["loss"].as_f64().unwrap_or_default() * 100.0),
        text(&trunk["repaired"]),
        text(&trunk["unrepaired"]),
        trunk["round_trip_ms"].as_f64().map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1} ms")),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn rooms() -> Value {
        json!({"rooms": [{"name": "standup", "host": "a"}, {"name": "hall", "host": "b", "parts": [
            {"id": null, "host": "b", "region": "eu", "participants": 3},
            {"id": "SR_1", "host": "a", "region": "us", "participants": 250},
            {"id": "SR_2", "host": "a", "region": "us", "participants": 40},
        ]}]})
    }

    #[test]
    fn small_rooms_add_no_text() {
        let room = json!({"name": "standup", "host": "a"});
        assert_eq!(parts_table(&room), "");
        assert_eq!(nodes_and_trunks(&json!({ "rooms": [room] }), &Value::Null), "");
    }

    #[test]
    fn large_room_has_its_nodes_and_only_the_trunks_between_them() {
        let trunk = |to: &str| {
            json!({"from": "b", "to": to, "state": "congested", "bps": 2_400_000, "tracks": 2, "loss": 0.021,
                "repaired": 17, "unrepaired": 1, "round_trip_ms": 150.0})
        };
        let printed = nodes_and_trunks(&rooms(), &json!({"trunks": [trunk("a"), trunk("c")], "missing": ["d"]}));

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
        let printed = nodes_and_trunks(&rooms(), &json!({"trunks": [], "missing": ["a"]}));
        assert!(printed.ends_with("290\ndid not report trunks: a\n"), "{printed}");
    }
}
