//! Resource usage does not grow with faults. After thousands of rooms and participants, the usage of a process is
//! back at the baseline.

use crate::history::{History, ResourceUsage};

/// Growth of memory that is allowed, kB: allocators keep their peak.
const MEMORY_KB: u64 = 64 << 10;
/// Growth of open files that is allowed: connections that are about to be closed.
const FILES: u64 = 40;
/// Growth that is allowed after a churn: this share of the baseline, or `CHURN_MINIMUM` if that is more.
const CHURN_SHARE: f64 = 0.05;
const CHURN_MINIMUM: u64 = 3;
/// A run with more bots counts as a churn. With so many, one leaked actor in a thousand participants exceeds the
/// allowed growth.
const CHURN_PARTICIPANTS: usize = 5_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let is_churn = history.bot_logs.len() > CHURN_PARTICIPANTS;
    let mut broken = Vec::new();
    for used in &history.resource_usage {
        let node = &used.node;
        let ResourceUsage { memory_kb, files, .. } = used.before;
        if used.after.memory_kb > memory_kb + memory_kb / 2 + MEMORY_KB {
            broken.push(format!("{node} used {memory_kb} kB at the baseline and uses {} kB", used.after.memory_kb));
        }
        if used.after.files > files + files / 2 + FILES {
            broken.push(format!("{node} had {files} files open and has {}", used.after.files));
        }
        if is_churn {
            broken.extend(leaks(node, used.before, used.after));
        }
    }

    broken
}

fn leaks(node: &str, before: ResourceUsage, after: ResourceUsage) -> impl Iterator<Item = String> {
    let kinds = [
        ("kB of memory", before.memory_kb, after.memory_kb),
        ("files", before.files, after.files),
        ("sockets", before.sockets, after.sockets),
        ("actors", before.actors, after.actors),
    ];

    let is_more = |(_, before, after): &(&str, u64, u64)| {
        *after as f64 > *before as f64 * (1.0 + CHURN_SHARE) && *after > before + CHURN_MINIMUM
    };
    kinds.into_iter().filter(is_more).map(move |(description, before, after)| {
        format!("{node} had {before} {description} at the baseline and has {after}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bot::BotLog;
    use crate::invariant::tests::{assert_detected_by, valid_history};

    #[test]
    fn growing_memory_is_detected() {
        assert_detected_by("bounds", |history| history.resource_usage[0].after.memory_kb = 400_000);
    }

    #[test]
    fn growing_numbers_of_open_files_are_detected() {
        assert_detected_by("bounds", |history| history.resource_usage[0].after.files = 600);
    }

    #[test]
    fn one_leaked_actor_in_a_thousand_participants_is_detected() {
        let mut history = valid_history();
        history.bot_logs.resize_with(CHURN_PARTICIPANTS + 1, || BotLog::new("passer-by", "gone"));
        assert_eq!(judge(&history), Vec::<String>::new());
        history.resource_usage[0].after.actors += 10;
        assert_eq!(judge(&history).len(), 1);
    }
}
