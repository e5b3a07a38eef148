//! Bots receive each other again soon after a node crashes or is paused; judged if that was the only fault.

use crate::bot::{BotEvent, BotLog};
use crate::fault_cost::{longest_gap, percentile};
use crate::history::{FaultClass, History, InjectedFault};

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

        let of_all = silence(history, fault, &[]);
        let stranded: Vec<&BotLog> = history.bot_logs.iter().filter(|log| is_stranded(log, fault)).collect();
        // Of two nodes, neither can have the other's silence confirmed.
        let is_slow = fault.kind == "freeze" || (fault.kind == "power loss" && history.nodes.len() == 2);
        let promised = if is_slow { PAUSE_MS } else { CRASH_MS };
        let limits = [(of_all, PAUSE_MS), (silence(history, fault, &stranded), promised)];
        if let Some((silence, _)) = limits.into_iter().find(|(silence, limit)| *silence > history.with_slack(*limit)) {
            let kind = &fault.kind;
            let nodes = fault.nodes.join(" ");
            broken.push(format!("a {kind} of {nodes} at {} ms caused {silence} ms of silence", fault.from_ms));
        }
    }

    broken
}

/// No node can reach a client without a checkpoint whose WebSocket ended at a silent node, or whose load balancer sends it there. It
/// waits for its own timeout, or until the restarted machine resets the connection.
fn is_stranded(log: &BotLog, fault: &InjectedFault) -> bool {
    let has_timed_out = log.events.iter().any(|(at_ms, event)| {
        (fault.from_ms..fault.from_ms + PAUSE_MS).contains(at_ms)
            && matches!(event, BotEvent::SignalLost { why } if why == "no response to pings" || *at_ms >= fault.to_ms)
    });
    let was_misled = log
        .dials
        .iter()
        .any(|(at_ms, node)| (fault.from_ms..fault.from_ms + CRASH_MS).contains(at_ms) && fault.nodes.contains(node));
    fault.kind == "power loss" && !log.is_migratable && (has_timed_out || was_misled)
}

/// The longest silence of 95 % of the bots, without what the `excluded` ones send and receive.
fn silence(history: &History, fault: &InjectedFault, excluded: &[&BotLog]) -> u64 {
    let counts = |identity: &str| excluded.iter().all(|log| log.identity != identity);
    let longest = |log: &BotLog| {
        let tracks = log.tracks.iter().filter(|(source, _)| source.split('/').next().is_some_and(counts));
        longest_gap(history, tracks.map(|(_, track)| track), fault)
    };
    let mut gaps: Vec<u64> = history.bot_logs.iter().filter(|log| counts(&log.identity)).filter_map(longest).collect();
    gaps.sort_unstable();
    percentile(&gaps, 0.95).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use crate::bot::{BotEvent, Gap, ReceivedTrack};
    use crate::invariant::tests::{assert_detected_by, valid_history};

    #[test]
    fn a_long_silence_after_a_crash_is_detected() {
        assert_detected_by("recovery", |history| {
            let gaps = vec![Gap { from_ms: 20_000, to_ms: 22_500, missing: 124 }];
            history.bot_logs[0].tracks.insert("bob/audio".into(), ReceivedTrack { gaps, ..ReceivedTrack::default() });
        });
    }

    #[test]
    fn a_stranded_client_excuses_only_its_own_silence() {
        let is_broken = |receiver: usize, source: &str, silence_ms: u64| {
            let mut history = valid_history();
            history.faults[0].kind = "power loss".into();
            history.bot_logs[1].events.push((24_000, BotEvent::SignalLost { why: "no response to pings".into() }));
            let gaps = vec![Gap { from_ms: 20_000, to_ms: 20_000 + silence_ms, missing: 124 }];
            history.bot_logs[receiver].tracks.insert(source.into(), ReceivedTrack { gaps, ..ReceivedTrack::default() });
            !super::judge(&history).is_empty()
        };
        assert!(!is_broken(0, "bob/audio", 5_000) && !is_broken(1, "ada/audio", 5_000));
        assert!(is_broken(0, "cy/audio", 5_000) && is_broken(0, "bob/audio", 7_500));
    }
}
