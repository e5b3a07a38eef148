//! The server API never reports a room or participant as missing because its node could not be asked. After more than one
//! failure, or in a partition, a node may be unable to know of them.

use crate::bot::BotEvent;
use crate::history::{History, MissingAnswer, SESSION_EXPIRY_MS};

pub(super) fn judge(history: &History) -> Vec<String> {
    let is_false = |answer: &&MissingAnswer| {
        let from_ms = answer.from_ms.saturating_sub(SESSION_EXPIRY_MS);
        !history.exceeds_single_failure(from_ms, answer.to_ms) && !may_be_absent(history, answer)
    };
    let describe = |MissingAnswer { method, node, room, identity, to_ms, .. }: &MissingAnswer| {
        format!("at {to_ms} ms {method} at {node} did not find {identity} or its room {room}")
    };
    history.api.missing.iter().filter(is_false).map(describe).collect()
}

/// Whether the bot had left, or was about to join again because its session had ended.
fn may_be_absent(history: &History, answer: &MissingAnswer) -> bool {
    let logs = history.bot_logs.iter().filter(|log| log.identity == answer.identity);
    logs.flat_map(|log| &log.events).any(|(at_ms, event)| match event {
        BotEvent::Left => *at_ms <= answer.to_ms,
        BotEvent::Joined { .. } => (answer.from_ms..answer.to_ms + SESSION_EXPIRY_MS).contains(at_ms),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::FaultClass;
    use crate::invariant::tests::{assert_detected_by, fault, valid_history};

    fn miss_ada(history: &mut History) {
        let identity = "ada".into();
        let from_ms = 20_100;
        let to_ms = 20_200;
        history.api.missing.push(MissingAnswer { identity, from_ms, to_ms, ..MissingAnswer::default() });
    }

    #[test]
    fn a_participant_reported_missing_after_a_crash_is_detected() {
        assert_detected_by("answers", miss_ada);
    }

    #[test]
    fn a_node_in_a_partition_may_miss_rooms() {
        let mut history = valid_history();
        miss_ada(&mut history);
        history.faults.push(fault("partition", FaultClass::Network, "n2", 19_000, 26_000));
        assert_eq!(judge(&history), Vec::<String>::new());
    }
}
