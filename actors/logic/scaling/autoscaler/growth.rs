//! Calls of `grow` for one pool.

use super::io::{Call, Effect, Options, Output};
use crate::advice::PoolAdvice;
use crate::demand::counted;
use starling_cluster_types::member::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// Intervals after which `grow` is repeated while nodes are missing.
const REPEAT_INTERVALS: u32 = 6;
/// Intervals after which a failed `grow` is repeated.
const RETRY_INTERVALS: u32 = 3;
/// Intervals after which a dead, cordoned or draining node gets a machine beside its own. A restart takes less.
const REPLACE_INTERVALS: u32 = 12;

#[derive(Debug, Default)]
pub(super) struct Growth {
    is_calling: bool,
    /// The count of the last call, and when to repeat it.
    last_call: Option<(u32, Instant)>,
    /// Running nodes at the first call or when the last node joined, and that time.
    awaited_since: Option<(u32, Instant)>,
    /// Since when each node of the pool has not been running.
    absent_since: BTreeMap<NodeId, Instant>,
}

impl Growth {
    /// `returning` are nodes whose drain is being cancelled.
    pub(super) fn advise(
        &mut self,
        pool: &PoolAdvice,
        returning: &BTreeSet<NodeId>,
        options: &Options,
        output: &mut Output,
        now: Instant,
    ) {
        let name = &pool.name;
        let topic = format!("growth {}", pool.name);
        let absent = pool.nodes.iter().filter(|node| !node.state.is_running()).map(|node| &node.node_id);
        let (back, absent): (Vec<&NodeId>, Vec<&NodeId>) = absent.partition(|node| returning.contains(*node));
        let since = |node: &NodeId| self.absent_since.get(node).copied().unwrap_or(now);
        self.absent_since = absent.into_iter().map(|node| (node.clone(), since(node))).collect();

        let missing = pool.wanted.saturating_sub(pool.running).saturating_sub(count(back.len()));
        if missing == 0 {
            self.last_call = None;
            self.awaited_since = None;
            return output.clear(&topic);
        }

        let replaced = self.absent_since.values().filter(|since| **since + options.interval * REPLACE_INTERVALS <= now);
        let count = pool.wanted.saturating_add(count(replaced.count())).min(pool.max);
        let call = Call::Grow { pool: name.clone(), roles: pool.roles.clone(), count };
        if options.is_dry_run {
            return output.note_once(&topic, format!("would call: {call}"));
        }

        match self.awaited_since {
            Some((running, _)) if pool.running > running => self.awaited_since = Some((pool.running, now)),
            Some((_, since)) if since + options.join_timeout <= now => {
                let missing = counted(missing, "machine");
                let waited = options.join_timeout.as_secs();
                let advice = "check the seeds, cluster key and roles of new machines";
                output.problem_once(&topic, format!("{name}: {missing} did not join within {waited} s: {advice}"));
            }
            _ => {}
        }

        let is_due = self.last_call.is_none_or(|(last, repeat_at)| count > last || repeat_at <= now);
        if is_due && !self.is_calling {
            if self.last_call.is_none_or(|(last, _)| last != count) {
                output.note(format!("calling: {call}"));
            }
            self.is_calling = true;
            self.last_call = Some((count, now));
            self.awaited_since.get_or_insert((pool.running, now));
            output.push(Effect::Call(call));
        }
    }

    pub(super) fn called(
        &mut self,
        pool: &str,
        count: u32,
        result: Result<(), String>,
        options: &Options,
        output: &mut Output,
        now: Instant,
    ) {
        self.is_calling = false;
        let intervals = if result.is_ok() { REPEAT_INTERVALS } else { RETRY_INTERVALS };
        self.last_call = self.last_call.map(|(count, _)| (count, now + options.interval * intervals));
        if let Err(error) = result {
            self.awaited_since = None;
            output.problem(format!("grow {pool} {count} failed, and will be repeated: {error}"));
        }
    }

    pub(super) fn repeat_at_once(&mut self) {
        self.last_call = None;
    }
}

fn count(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}
