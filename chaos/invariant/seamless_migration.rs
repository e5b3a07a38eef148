//! Clients that can be migrated lose no WebSocket in a planned operation, nor are they asked to resume.

use crate::bot::{BotEvent, BotLog};
use crate::history::{FaultClass, History, InjectedFault, RECOVERY_MS};

/// Time after a join or resume until a bot is judged again, milliseconds.
const SETTLED_MS: u64 = 5_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for operation in history.faults.iter().filter(|fault| fault.class == FaultClass::Planned) {
        let until_ms = operation.to_ms + RECOVERY_MS;
        if history.faults_at(operation.from_ms, until_ms).any(closes_websockets) {
            continue;
        }
        for log in history.bot_logs.iter().filter(|log| log.is_migratable) {
            if let Some((at_ms, why)) = first_signal_loss(log, operation.from_ms, until_ms) {
                broken.push(format!("{} at {at_ms} ms, in a {}: {why}", log.identity, operation.kind));
            }
        }
    }

    broken
}

/// A node that gives its address to a duplicate has no next process to take its WebSockets.
fn closes_websockets(fault: &InjectedFault) -> bool {
    fault.class != FaultClass::Planned || (fault.kind == "twin" && fault.nodes.len() > 1)
}

/// Time and reason of the first loss of the WebSocket after the bot had settled.
fn first_signal_loss(log: &BotLog, from_ms: u64, until_ms: u64) -> Option<(u64, &str)> {
    let mut connected_ms = None;
    for (at_ms, event) in &log.events {
        match event {
            BotEvent::Joined { .. } | BotEvent::Resumed { .. } | BotEvent::Connected => connected_ms = Some(*at_ms),
            BotEvent::SignalLost { why }
                if (from_ms..until_ms).contains(at_ms)
                    && connected_ms.is_some_and(|connected| connected + SETTLED_MS <= *at_ms) =>
            {
                return Some((*at_ms, why));
            }
            _ => {}
        }
    }

    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariant::tests::{assert_detected_by, fault};

    #[test]
    fn a_lost_websocket_during_a_restart_is_detected() {
        assert_detected_by("unnoticed", |history| {
            history.faults = vec![fault("leave", FaultClass::Planned, "n1", 20_000, 25_000)];
            history.bot_logs[0].is_migratable = true;
            history.bot_logs[0].events.push((21_000, BotEvent::SignalLost { why: "closed".into() }));
        });
    }
}
