//! The lines of `starling status` about registrations and calls.

use crate::commands::status::{list, table, text};
use serde_json::Value;

const ENDED_SHOWN_MAX: usize = 5;

/// Nothing if no node has a SIP port.
pub(crate) fn lines(telephone: &Value, now_s: i64) -> String {
    let mut lines =
        Vec::from_iter(telephone.get("error").map(|error| format!("calls cannot be checked: {}", text(error))));
    lines.extend(
        list(&telephone["missing"]).iter().map(|node| format!("SIP on {}: the node does not answer", text(node))),
    );

    for node in list(&telephone["nodes"]) {
        let ago = node["last_refusal_ms"].as_i64().map(|at_ms| (now_s - at_ms / 1_000).max(0));
        let refusal = ago.map(|ago| format!("; {ago} s ago it answered {}", text(&node["last_refusal"])));
        lines.push(format!(
            "SIP on {}: {}{}",
            text(&node["node_id"]),
            text(&node["address"]),
            refusal.unwrap_or_default()
        ));
    }

    for account in list(&telephone["registrations"]) {
        let state = if account["error"].is_null() { "registered".into() } else { text(&account["error"]) };
        lines.push(format!("provider {} on {}: {state}", text(&account["provider"]), text(&account["node_id"])));
    }

    let calls = list(&telephone["calls"]);
    let shown = calls.iter().take(calls.iter().filter(|call| call["state"] != "hangup").count() + ENDED_SHOWN_MAX);
    let fields = ["id", "node_id", "direction", "trunk", "number", "room", "state", "media", "reason"];
    let warned = shown.clone().filter(|call| call["warning"].as_str().is_some_and(|warning| !warning.is_empty()));
    lines.extend(warned.map(|call| format!("call {}: {}", text(&call["id"]), text(&call["warning"]))));

    let rows: Vec<Vec<String>> = shown.map(|call| fields.map(|field| text(&call[field])).into()).collect();
    if !rows.is_empty() {
        lines.push(
            table(&["CALL", "NODE", "WAY", "TRUNK", "NUMBER", "ROOM", "STATE", "MEDIA", "REASON"], rows)
                .trim_end()
                .into(),
        );
    }

    if lines.is_empty() { String::new() } else { format!("\n{}\n", lines.join("\n")) }
}
