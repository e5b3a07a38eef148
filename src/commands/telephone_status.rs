//! The lines of `starling status` about registrations and calls.

use crate::commands::table::{cells, table, text};
use starling::http::admin_api::{CallBody, TelephoneBody};

const ENDED_SHOWN_MAX: usize = 5;

/// Nothing if no node has a SIP port.
pub(crate) fn lines(telephone: &TelephoneBody, now_s: i64) -> Vec<String> {
    let silent = telephone.missing.iter().map(|node| format!("SIP on {}: the node does not answer", text(node)));
    let mut lines = Vec::from_iter(silent);

    for node in &telephone.nodes {
        let ago = node.last_refusal_ms.map(|at_ms| (now_s - at_ms / 1_000).max(0));
        let refusal = ago.map(|ago| format!("; {ago} s ago it answered {}", text(&node.last_refusal)));
        lines.push(format!("SIP on {}: {}{}", text(&node.node_id), text(&node.address), refusal.unwrap_or_default()));
    }

    for account in &telephone.registrations {
        let state = text(account.error.as_deref().unwrap_or("registered"));
        lines.push(format!("provider {} on {}: {state}", text(&account.provider), text(&account.node_id)));
    }

    let running = telephone.calls.iter().filter(|call| call.state != "hangup").count();
    let shown = telephone.calls.iter().take(running + ENDED_SHOWN_MAX);
    let warned = shown.clone().filter(|call| !call.warning.is_empty());
    lines.extend(warned.map(|call| format!("call {}: {}", text(&call.id), text(&call.warning))));

    if !telephone.calls.is_empty() {
        let heads = ["CALL", "NODE", "WAY", "TRUNK", "NUMBER", "ROOM", "STATE", "MEDIA", "REASON"];
        lines.push(table(&heads, shown.map(row).collect()).trim_end().into());
    }
    lines
}

fn row(call: &CallBody) -> Vec<String> {
    cells![
        call.id,
        call.node_id,
        call.direction,
        call.trunk,
        call.number,
        call.room,
        call.state,
        call.media,
        call.reason
    ]
}
