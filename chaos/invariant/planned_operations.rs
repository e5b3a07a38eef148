//! Planned operations disconnect no participant, and the silence is short.

use crate::bot::BotEvent;
use crate::fault::Hiccup;
use crate::fault_cost::{FaultCost, percentile};
use crate::history::{FaultClass, History, RECOVERY_MS};

/// Longest silence of 95 % of the bots, milliseconds.
const SILENCE_MS: u64 = 300;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for operation in history.faults.iter().filter(|fault| fault.class == FaultClass::Planned) {
        let is_alone =
            history.faults_at(operation.from_ms, operation.to_ms).all(|other| other.class == FaultClass::Planned);
        let until_ms = operation.to_ms + RECOVERY_MS;
        // Hiccups leave no time for recovery. Their own invariants judge the operations between them.
        let has_hiccup = history.faults_at(operation.from_ms, until_ms).any(|other| other.kind == Hiccup::KIND);
        if !is_alone || has_hiccup {
            continue;
        }
        for log in &history.bot_logs {
            let disconnect = log.events.iter().find(|(at_ms, event)| {
                (operation.from_ms..until_ms).contains(at_ms)
                    && matches!(event, BotEvent::Reconnected { .. } | BotEvent::Disconnected { .. })
            });
            if let Some((at_ms, event)) = disconnect {
                broken.push(format!(
                    "{} was disconnected at {at_ms} ms, during a {}: {event:?}",
                    log.identity, operation.kind
                ));
            }
        }

        let silence = percentile(&FaultCost::of(history, operation).gaps, 0.95).unwrap_or(0);
        if silence > history.with_slack(SILENCE_MS) {
            broken.push(format!("a {} at {} ms caused {silence} ms of silence", operation.kind, operation.from_ms));
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bot::{Gap, ReceivedTrack};
    use crate::invariant::tests::{assert_detected_by, fault};

    #[test]
    fn a_participant_disconnected_by_a_drain_is_detected() {
        assert_detected_by("wishes", |history| {
            history.faults = vec![fault("drain", FaultClass::Planned, "n1", 20_000, 25_000)];
            history.bot_logs[0].events.push((21_000, BotEvent::Disconnected { reason: "SERVER_SHUTDOWN".into() }));
        });
    }

    #[test]
    fn a_long_silence_during_a_migration_is_detected() {
        assert_detected_by("wishes", |history| {
            history.faults = vec![fault("relocation", FaultClass::Planned, "n1", 20_000, 25_000)];
            let gaps = vec![Gap { from_ms: 20_100, to_ms: 20_900, missing: 39 }];
            history.bot_logs[0].tracks.insert("bob/audio".into(), ReceivedTrack { gaps, ..ReceivedTrack::default() });
        });
    }
}
