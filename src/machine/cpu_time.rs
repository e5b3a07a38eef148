//! CPU time of this process and of its children, from `/proc` (proc(5)).

use std::fs::{read_dir, read_to_string};

/// Linux reports CPU time in hundredths of a second on every architecture (USER_HZ).
const MILLISECONDS_PER_TICK: u64 = 10;

/// User and system time of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CpuTime {
    pub(crate) own_ms: u64,
    /// Children that the process has waited for.
    pub(crate) ended_children_ms: u64,
}

impl CpuTime {
    /// Nothing for a process that has ended.
    pub(crate) fn of_process(pid: &str) -> Self {
        read_to_string(format!("/proc/{pid}/stat")).ok().and_then(|stat| Self::parse(&stat)).unwrap_or_default()
    }

    /// Reads fields 14 to 17.
    fn parse(stat: &str) -> Option<Self> {
        // The program's name, field 2, may contain spaces and parentheses.
        let (_, rest) = stat.rsplit_once(')')?;
        let mut times = rest.split_whitespace().skip(11).map(|ticks| ticks.parse::<u64>().ok());
        let mut pair = || Some((times.next()?? + times.next()??) * MILLISECONDS_PER_TICK);
        Some(Self { own_ms: pair()?, ended_children_ms: pair()? })
    }
}

/// CPU time of the children that this process has not waited for yet. Each thread lists those that it has started.
pub(crate) fn running_children_ms() -> u64 {
    let threads = read_dir("/proc/self/task").into_iter().flatten().flatten();
    let children: String = threads.filter_map(|thread| read_to_string(thread.path().join("children")).ok()).collect();
    children.split_whitespace().map(CpuTime::of_process).map(|time| time.own_ms + time.ended_children_ms).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_after_a_name_with_spaces_and_parentheses() {
        let stat = "42 (star (ling) 7) S 1 42 42 0 -1 4194304 100 0 0 0 250 50 30 4 20 0 9 0";
        assert_eq!(CpuTime::parse(stat), Some(CpuTime { own_ms: 3_000, ended_children_ms: 340 }));
        assert_eq!(CpuTime::parse("42 (starling) S 1"), None);
    }
}
