//! Cost of a fault: the time until it was detected, until rooms and WebSockets were back, and the longest silence of
//! each bot.

use crate::bot::{BotEvent, Gap, ReceivedTrack};
use crate::history::{History, InjectedFault, RECOVERY_MS};

/// Silences that begin up to this long after a fault's end are attributed to the fault, milliseconds.
const AFTERMATH_MS: u64 = 3_000;

/// Cost of a fault, milliseconds; each list is sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultCost {
    /// Time until another node reported the affected one as suspect, dead or left.
    pub detection: Vec<u64>,
    /// Time until each room was placed on another node.
    pub room_recovery: Vec<u64>,
    /// Longest silence of each bot.
    pub gaps: Vec<u64>,
    /// Time until each disconnected bot had a WebSocket again.
    pub reconnects: Vec<u64>,
}

impl FaultCost {
    /// Cost of one fault.
    #[must_use]
    pub fn of(history: &History, fault: &InjectedFault) -> Self {
        let from_ms = i64::try_from(fault.from_ms).unwrap_or(i64::MAX);
        let until_ms = fault.to_ms.saturating_add(RECOVERY_MS);
        let after = |at_ms: i64| u64::try_from(at_ms - from_ms).ok().filter(|after| fault.from_ms + after <= until_ms);
        let is_gone = |action: &str| matches!(action, "dead" | "left" | "suspect");
        let detected = history
            .node_events
            .iter()
            .filter(|event| event.kind == "member" && is_gone(&event.action) && fault.nodes.contains(&event.to));
        let placed =
            history.node_events.iter().filter(|event| matches!(event.kind.as_str(), "rescued" | "replaced" | "moved"));
        let reconnects = history.bot_logs.iter().flat_map(|log| &log.events).filter_map(|(at_ms, event)| match event {
            BotEvent::Resumed { took_ms, .. } if (fault.from_ms..=until_ms).contains(at_ms) => Some(*took_ms),
            _ => None,
        });

        let mut cost = Self {
            detection: detected.filter_map(|event| after(event.at_ms)).min().into_iter().collect(),
            room_recovery: placed.filter_map(|event| after(event.at_ms)).collect(),
            gaps: history.bot_logs.iter().filter_map(|log| longest_gap(history, log.tracks.values(), fault)).collect(),
            reconnects: reconnects.collect(),
        };

        for list in [&mut cost.room_recovery, &mut cost.gaps, &mut cost.reconnects] {
            list.sort_unstable();
        }
        cost
    }

    /// Adds the cost of another fault of the same type.
    pub fn add(&mut self, other: Self) {
        self.detection.extend(other.detection);
        self.room_recovery.extend(other.room_recovery);
        self.gaps.extend(other.gaps);
        self.reconnects.extend(other.reconnects);
        for list in [&mut self.detection, &mut self.room_recovery, &mut self.gaps, &mut self.reconnects] {
            list.sort_unstable();
        }
    }
}

/// Longest silence with lost packets, minus the stalls of the bots' own thread.
pub(crate) fn longest_gap<'a>(
    history: &History,
    tracks: impl Iterator<Item = &'a ReceivedTrack>,
    fault: &InjectedFault,
) -> Option<u64> {
    let until_ms = fault.to_ms.saturating_add(AFTERMATH_MS);
    let is_attributed = |gap: &&Gap| gap.missing > 0 && gap.from_ms <= until_ms && gap.to_ms >= fault.from_ms;
    let gaps = tracks.flat_map(|track| &track.gaps).filter(is_attributed);
    gaps.map(|gap| gap.length_ms().saturating_sub(history.stalled_ms(gap.from_ms, gap.to_ms))).max()
}

/// Percentile of a sorted list; `None` for an empty list.
#[must_use]
pub fn percentile(sorted: &[u64], share: f64) -> Option<u64> {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.max(1) - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_values_of_the_list() {
        let list: Vec<u64> = (1..=100).collect();
        assert_eq!(
            [0.0, 0.5, 0.95, 1.0].map(|share| percentile(&list, share)),
            [Some(1), Some(50), Some(95), Some(100)]
        );
        assert_eq!(percentile(&[], 0.5), None);
    }
}
