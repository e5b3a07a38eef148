//! `starling room rebalance`.

use crate::commands::operate::{print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::status::{list, table, text};
use serde_json::{Value, json};

const PATH: &str = "/admin/api/v1/rebalance";

/// Prints the moves, and fails if any of them has.
pub(crate) fn rebalance(
    is_preview: bool,
    flags: &ApiFlags,
    now_s: fn() -> i64,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let report = run(flags, now_s, async |client| {
        if is_preview { client.get(PATH).await } else { client.post_patiently(PATH, &json!({})).await }
    })?;
    print_answer(flags, &report, &describe(&report, is_preview));

    let moves = list(&report["moves"]);
    match moves.iter().filter(|planned| !planned["error"].is_null()).count() {
        0 => Ok(()),
        failed => Err(format!("{failed} of {} rooms did not move", moves.len()).into()),
    }
}

fn describe(report: &Value, is_preview: bool) -> String {
    let node = |node: &Value| {
        vec![text(&node["node_id"]), format!("{} %", node["percent"]), format!("{} %", node["percent_after"])]
    };
    let nodes = table(&["NODE", "LOAD", "LOAD AFTER"], list(&report["nodes"]).iter().map(node).collect());

    let moves = list(&report["moves"]);
    if list(&report["nodes"]).len() < 2 {
        return "fewer than two nodes accept rooms, so there is nothing to balance".to_owned();
    }
    if report["state"] == "even" {
        return format!("{nodes}\nloads are within {} points, so no room has to move", report["limit_percent"]);
    }
    if moves.is_empty() {
        return format!("{nodes}\nno room can move now: {}", text(&report["waits"]));
    }

    let row = |planned: &Value| {
        let result = match &planned["error"] {
            Value::Null if is_preview => "would move".to_owned(),
            Value::Null => "moved".to_owned(),
            error => text(error),
        };
        let noticed = if planned["is_noticed"] == true { "yes" } else { "no" };
        let cells = ["room", "participants", "from", "to"].map(|name| text(&planned[name]));
        cells.into_iter().chain([noticed.to_owned(), result]).collect()
    };
    let moves =
        table(&["ROOM", "PARTICIPANTS", "FROM", "TO", "CLIENTS RESUME", "RESULT"], moves.iter().map(row).collect());
    format!("{nodes}\n{}", moves.trim_end())
}
