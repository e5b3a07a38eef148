//! `starling status`: prints the nodes and rooms of a cluster as tables or as JSON. Other commands use the tables too.

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::large_room_tables::{all_trunks, large_rooms, nodes_and_trunks};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::{print, println};
use crate::commands::{storage_status, telephone_status};
use serde_json::Value;
use starling::config::AdminRole;

/// Requests members and rooms from one node and prints them.
pub(crate) fn run(arguments: &ApiFlags, now_s: fn() -> i64) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let client = AdminClient::new(&arguments.access, AdminRole::Viewer, now_s)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (cluster, rooms, scaling, trunks) = runtime.block_on(async {
        let cluster = client.get("/admin/api/v1/cluster").await?;
        let rooms = match client.get("/admin/api/v1/rooms").await {
            // Monitors see no rooms.
            Err(AdminError::Status { status: 403, .. }) => Value::Null,
            other => other?,
        };

        let scaling = client.get("/admin/api/v1/scaling").await?;
        let may_have_trunks = rooms.is_null() || large_rooms(&rooms).next().is_some();
        let trunks = if may_have_trunks { client.get("/admin/api/v1/trunks").await? } else { Value::Null };
        Ok::<_, AdminError>((cluster, rooms, scaling, trunks))
    })?;

    let request = |path| storage_status::request(&client, path);
    let (storage, settings, telephone, balance) = runtime.block_on(async {
        tokio::join!(
            request("/admin/api/v1/storage"),
            request("/admin/api/v1/settings"),
            request("/admin/api/v1/telephone"),
            request("/admin/api/v1/rebalance")
        )
    });

    if arguments.json {
        let mut all = serde_json::json!({ "cluster": cluster, "rooms": rooms, "scaling": scaling });
        for (name, part) in [
            ("trunks", trunks),
            ("storage", storage),
            ("settings", settings),
            ("telephone", telephone),
            ("rebalance", balance),
        ] {
            if !part.is_null() {
                all[name] = part;
            }
        }
        println!("{all}");
    } else {
        print!("{}{}\n{}", members_table(&cluster), balance_line(&balance), pools_table(&scaling));
        if rooms.is_null() {
            print!("{}", all_trunks(&cluster, &trunks));
        } else {
            print!("{}", rooms_table(&rooms));
        }
        print!("{}{}", nodes_and_trunks(&rooms, &trunks), storage_status::lines(&storage, &settings));
        print!("{}", telephone_status::lines(&telephone, now_s()));
    }

    Ok(())
}

pub(crate) fn members_table(cluster: &Value) -> String {
    let heads = ["NODE", "STATE", "ADDRESS", "REGION", "ROLES", "CPU", "EGRESS", "ROOMS", "PARTICIPANTS", "VERSION"];
    let rows = list(&cluster["members"]).iter().map(|member| {
        let capacity = &member["capacity"];
        let load = &member["load"];
        let roles: Vec<&str> = list(&member["roles"]).iter().filter_map(Value::as_str).collect();
        let own = if member["node_id"] == cluster["node_id"] { " *" } else { "" };
        vec![
            format!("{}{own}", text(&member["node_id"])),
            state(member),
            cluster_address(member),
            location(member),
            roles.join(","),
            of(&load["cpu_millicores"], &capacity["cpu_millicores"], "m"),
            of(&egress_mbps(load), &capacity["egress_mbps"], " Mbps"),
            text(&member["rooms"]),
            text(&load["participants"]),
            text(&member["version"]),
        ]
    });
    table(&heads, rows.collect()) + &list(&cluster["members"]).iter().flat_map(problems).collect::<String>()
}

/// Nothing if the loads are even.
fn balance_line(report: &Value) -> String {
    if !report["error"].is_null() {
        return format!("the balance of the loads cannot be checked: {}\n", text(&report["error"]));
    }
    if report["state"] != "uneven" {
        return String::new();
    }
    format!("loads differ by more than {} points: {}\n", report["limit_percent"], text(&report["waits"]))
}

/// The region, followed by the zone if the node has one.
fn location(member: &Value) -> String {
    let region = text(&member["region"]);
    match member["zone"].as_str() {
        None | Some("") => region,
        Some(_) => format!("{region} (zone {})", text(&member["zone"])),
    }
}

/// A node without a cluster key opens no cluster port, and reports port 0.
fn cluster_address(member: &Value) -> String {
    let address = text(&member["address"]);
    if address.ends_with(":0") { "-".to_owned() } else { address }
}

fn state(member: &Value) -> String {
    if member["fault"]["out_of_service"] == true {
        "unusable".to_owned()
    } else if member["cordoned"] == true {
        "cordoned".to_owned()
    } else {
        text(&member["state"])
    }
}

/// Lines about a living member's fault, problems and overload.
fn problems(member: &Value) -> impl Iterator<Item = String> {
    let has_ended = member["state"] == "dead" || member["state"] == "left";
    let fault = if member["fault"]["out_of_service"] == true { "is out of service" } else { "has a fault" };
    [(fault, &member["fault"]["why"]), ("is overloaded", &member["load"]["shedding"])]
        .into_iter()
        .chain(list(&member["problems"]).iter().map(|problem| ("has a problem", &problem["why"])))
        .filter(move |(_, why)| !has_ended && !why.is_null())
        .map(|(what, why)| format!("{} {what}: {}\n", text(&member["node_id"]), text(why)))
}

/// The scaling advice, followed by an empty line; nothing without pools.
fn pools_table(scaling: &Value) -> String {
    let pools = list(&scaling["pools"]);
    let heads = ["POOL", "WANTED", "RUNNING", "MIN-MAX", "HEADROOM", "NEXT TO GO", "REASON"];
    let rows = pools.iter().map(|pool| {
        let headroom = &pool["headroom"];
        let basis = if headroom["people_measured"] == true { "" } else { " (estimated)" };
        let people = headroom["people"]
            .as_u64()
            .map(|people| format!(", about {people} {}{basis}", if people == 1 { "person" } else { "people" }));
        let slots = headroom["recording_slots"]
            .as_u64()
            .map(|slots| format!(", {slots} recording{}", if slots == 1 { "" } else { "s" }));

        vec![
            text(&pool["name"]),
            text(&pool["wanted"]),
            text(&pool["running"]),
            format!("{}-{}", pool["min"], pool["max"]),
            format!("{} %{}{}", headroom["percent"], people.unwrap_or_default(), slots.unwrap_or_default()),
            text(&pool["next_to_remove"]),
            text(&pool["reason"]),
        ]
    });

    let Some(first) = pools.first() else { return String::new() };
    let mut printed = table(&heads, rows.collect());
    if !first["hold"].is_null() {
        printed.push_str(&format!("no node is removed while {}\n", text(&first["hold"]["why"])));
    }

    let strays: Vec<String> = list(&scaling["nodes_without_pool"]).iter().map(text).collect();
    if !strays.is_empty() {
        printed.push_str(&format!("no pool has the roles of {}\n", strays.join(", ")));
    }

    let missing: Vec<String> = list(&scaling["missing_kept_nodes"]).iter().map(text).collect();
    if !missing.is_empty() {
        printed.push_str(&format!("keep names {}, but its pool has no such node\n", missing.join(", ")));
    }
    printed + "\n"
}

pub(crate) fn rooms_table(rooms: &Value) -> String {
    let heads = ["ROOM", "SID", "HOST", "EPOCH", "STANDBY", "PARTICIPANTS", "SIGNAL NODES"];
    let rows = list(&rooms["rooms"]).iter().map(|room| {
        let participants = list(&room["participants"]);
        let mut entries: Vec<String> = participants.iter().map(|participant| text(&participant["entry"])).collect();
        entries.sort();
        entries.dedup();

        let plain = |name: &str| text(&room[name]);
        vec![
            plain("name"),
            plain("sid"),
            plain("host"),
            plain("epoch"),
            plain("standby"),
            participants.len().to_string(),
            entries.join(","),
        ]
    });

    let mut printed = table(&heads, rows.collect());
    let missing: Vec<String> = list(&rooms["missing"]).iter().map(text).collect();
    if !missing.is_empty() {
        printed.push_str(&format!("did not answer: {}\n", missing.join(", ")));
    }
    printed
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Text of a table's cell. Clients choose names, so control characters, which could change the terminal, become `?`.
pub(crate) fn text(value: &Value) -> String {
    let full = match value {
        Value::Null => "-".to_owned(),
        Value::String(text) if text.is_empty() => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    full.chars().map(|letter| if letter.is_control() { '?' } else { letter }).collect()
}

/// Below 10 Mbit/s with a decimal, so that a few small rooms do not look idle.
fn egress_mbps(load: &Value) -> Value {
    match load["egress_kbps"].as_f64() {
        Some(kbps) if (50.0..9_950.0).contains(&kbps) => format!("{:.1}", kbps / 1_000.0).into(),
        _ => load["egress_mbps"].clone(),
    }
}

fn of(part: &Value, whole: &Value, unit: &str) -> String {
    if whole.is_null() { "-".to_owned() } else { format!("{}/{}{unit}", text(part), text(whole)) }
}

/// Text table with aligned columns.
pub(crate) fn table(heads: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut lines = vec![heads.iter().map(|head| (*head).to_owned()).collect::<Vec<_>>()];
    lines.extend(rows);
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..heads.len()).map(width).collect();
    let line = |cells: &Vec<String>| {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    lines.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn small_traffic_has_a_decimal() {
        let shown = |mbps: u32, kbps: u32| text(&egress_mbps(&json!({"egress_mbps": mbps, "egress_kbps": kbps})));
        assert_eq!([shown(0, 0), shown(0, 340), shown(12, 12_300), shown(7, 0)], ["0", "0.3", "12", "7"]);
    }

    #[test]
    fn faults_and_overload_follow_the_table() {
        let printed = members_table(&json!({"members": [
            {"node_id": "a", "state": "draining", "fault": {"why": "stuck", "out_of_service": true}},
            {"node_id": "b", "state": "serving", "load": {"shedding": "no video"}},
            {"node_id": "c", "state": "dead", "load": {"shedding": "no video"}},
        ]}));
        assert!(printed.contains("\na     unusable "), "{printed}");
        assert!(printed.ends_with("\na is out of service: stuck\nb is overloaded: no video\n"), "{printed}");
    }

    #[test]
    fn node_without_a_cluster_port_has_no_address() {
        assert_eq!(cluster_address(&json!({"address": "127.0.0.1:0"})), "-");
        assert_eq!(cluster_address(&json!({"address": "127.0.0.1:7890"})), "127.0.0.1:7890");
    }

    #[test]
    fn tables_align_members_and_rooms_in_columns() {
        let cluster = json!({"node_id": "a", "members": [
            {"node_id": "a", "state": "serving", "address": "127.0.0.1:1", "roles": ["room"], "region": "", "version": "1",
             "capacity": {"cpu_millicores": 2000, "egress_mbps": 1000}, "load": {"cpu_millicores": 50, "egress_mbps": 5, "rooms": 2, "participants": 3}, "rooms": 2},
            {"node_id": "long-name", "state": "dead", "address": "127.0.0.1:2", "roles": null, "region": null, "version": null,
             "capacity": null, "load": null, "rooms": 0},
            {"node_id": "c", "state": "serving", "cordoned": true, "address": "127.0.0.1:3", "rooms": 0},
        ]});

        let printed = members_table(&cluster);
        let lines: Vec<&str> = printed.lines().collect();
        assert_eq!(
            lines[0],
            "NODE       STATE     ADDRESS      REGION  ROLES  CPU       EGRESS       ROOMS  PARTICIPANTS  VERSION"
        );
        assert_eq!(
            lines[1],
            "a *        serving   127.0.0.1:1  -       room   50/2000m  5/1000 Mbps  2      3             1"
        );
        assert_eq!(
            lines[2],
            "long-name  dead      127.0.0.1:2  -              -         -            0      -             -"
        );
        assert!(lines[3].starts_with("c          cordoned  127.0.0.1:3"), "{printed}");

        let rooms = json!({"rooms": [{"name": "r\u{1b}[2J", "sid": "RM_1", "host": "a", "epoch": 1, "standby": null,
            "participants": [{"identity": "i", "sid": "PA_1", "entry": "b"}]}], "missing": ["c"]});
        let printed = rooms_table(&rooms);
        assert!(printed.contains("r?[2J  RM_1  a     1      -        1             b\n"), "{printed}");
        assert!(printed.ends_with("did not answer: c\n"), "{printed}");
    }
}
