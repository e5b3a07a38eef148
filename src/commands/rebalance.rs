//! `starling room rebalance`.

use crate::commands::answer::Answer;
use crate::commands::operate::{print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::table::{cells, table, text};
use serde_json::json;
use starling::http::admin_api::{BalanceMoveBody, NodeShareBody, RebalanceBody};

const PATH: &str = "/admin/api/v1/rebalance";

/// Prints the moves, and fails if any of them has.
pub(crate) fn rebalance(
    is_preview: bool,
    flags: &ApiFlags,
    now_s: fn() -> i64,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let report: Answer<RebalanceBody> = run(flags, now_s, async |client| {
        if is_preview { client.get(PATH).await } else { client.post_patiently(PATH, &json!({})).await }
    })?;
    print_answer(flags, &report, &describe(&report, is_preview));

    let moves = &report.moves;
    match moves.iter().filter(|planned| planned.error.is_some()).count() {
        0 => Ok(()),
        failed => Err(format!("{failed} of {} rooms did not move", moves.len()).into()),
    }
}

fn describe(report: &RebalanceBody, is_preview: bool) -> String {
    let node = |node: &NodeShareBody| {
        vec![text(&node.node_id), format!("{} %", node.percent), format!("{} %", node.percent_after)]
    };
    let nodes = table(&["NODE", "LOAD", "LOAD AFTER"], report.nodes.iter().map(node).collect());

    let moves = &report.moves;
    if report.nodes.len() < 2 {
        return "fewer than two nodes accept rooms, so there is nothing to balance".to_owned();
    }
    if report.state == "even" {
        return format!("{nodes}\nloads are within {} points, so no room has to move", report.limit_percent);
    }
    if moves.is_empty() {
        return format!("{nodes}\nno room can move now: {}", text(&report.waits));
    }

    let row = |planned: &BalanceMoveBody| {
        let result = match &planned.error {
            None if is_preview => "would move",
            None => "moved",
            Some(error) => error,
        };
        let noticed = if planned.is_noticed { "yes" } else { "no" };
        cells![planned.room, planned.participants, planned.from, planned.to, noticed, result]
    };
    let moves =
        table(&["ROOM", "PARTICIPANTS", "FROM", "TO", "CLIENTS RESUME", "RESULT"], moves.iter().map(row).collect());
    format!("{nodes}\n{}", moves.trim_end())
}
