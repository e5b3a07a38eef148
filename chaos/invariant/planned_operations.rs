//! Planned operations disconnect no participant, and the silence is short.

use crate::bot::BotEvent;
use crate::fault::Hiccup;
use crate::fault_cost::{FaultCost, percentile};
use crate::history::{FaultClass, History, RECOVERY_MS};

/// Longest silence of 95 % of the bots, milliseconds.
const SILENCE_MS: u64 = 300;
/// Time after a resume in which nodes do not ask for another, because SDKs would end the session.
const RESUME_SETTLE_MS: u64 = 3_000;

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
        let delay_ms = if has_delayed_resume(history, operation.from_ms, until_ms) { RESUME_SETTLE_MS } else { 0 };
        if silence > history.with_slack(SILENCE_MS) + delay_ms {
            broken.push(format!("a {} at {} ms caused {silence} ms of silence", operation.kind, operation.from_ms));
        }
    }

    broken
}

/// Whether two planned operations have made one bot resume twice, the second time as early as nodes allow.
fn has_delayed_resume(history: &History, from_ms: u64, until_ms: u64) -> bool {
    let nearby = history.faults_at(from_ms, until_ms).filter(|fault| fault.class == FaultClass::Planned);
    let is_delayed = |[first, second]: &[u64; 2]| {
        (from_ms..until_ms).contains(second) && (second - first).abs_diff(RESUME_SETTLE_MS) < SILENCE_MS
    };

    nearby.count() > 1
        && history.bot_logs.iter().any(|log| {
            let resumes = log.events.iter().filter(|(_, event)| matches!(event, BotEvent::Resumed { .. }));
            let times: Vec<u64> = resumes.map(|(at_ms, _)| *at_ms).collect();
            times.array_windows().any(is_delayed)
        })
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
