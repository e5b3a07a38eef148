//! Bots receive each other again soon after a node crashes or is paused; judged if that was the only fault.

use crate::bot::BotEvent;
use crate::fault_cost::{FaultCost, percentile};
use crate::history::{FaultClass, History};

/// Limit after a crash for 95 % of the bots, milliseconds.
const CRASH_MS: u64 = 2_000;
/// The same after a pause.
const PAUSE_MS: u64 = 7_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for fault in history.faults.iter().filter(|fault| fault.class == FaultClass::NodeFailure) {
        if history.faults_at(fault.from_ms, fault.to_ms).count() > 1 {
            continue;
        }
        // No node can reach a client without a checkpoint whose WebSocket ended at a silent node. It waits for its own timeout.
        let mut events = history.bot_logs.iter().filter(|log| !log.is_migratable).flat_map(|log| &log.events);
        let has_timed_out = events.any(|(at_ms, event)| {
            (fault.from_ms..fault.from_ms + PAUSE_MS).contains(at_ms)
                && matches!(event, BotEvent::SignalLost { why } if why == "no response to pings")
        });
        let promised =
            if fault.kind == "freeze" || (fault.kind == "power loss" && has_timed_out) { PAUSE_MS } else { CRASH_MS };
        let silence = percentile(&FaultCost::of(history, fault).gaps, 0.95).unwrap_or(0);
        if silence > history.with_slack(promised) {
            let (kind, nodes) = (&fault.kind, fault.nodes.join(" "));
            broken.push(format!("a {kind} of {nodes} at {} ms caused {silence} ms of silence", fault.from_ms));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use crate::bot::{Gap, ReceivedTrack};
    use crate::invariant::sample::assert_detected_by;

    #[test]
    fn a_long_silence_after_a_crash_is_detected() {
        assert_detected_by("recovery", |history| {
            let gaps = vec![Gap { from_ms: 20_000, to_ms: 22_500, missing: 124 }];
            history.bot_logs[0].tracks.insert("bob/audio".into(), ReceivedTrack { gaps, ..ReceivedTrack::default() });
        });
    }
}
