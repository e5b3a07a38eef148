//! Campaigns: many seeds on several threads, their statistics, and a short story of each failure.

use crate::bug::Bug;
use crate::jobs::report::JobReport;
use crate::plan::{Plan, Report};
use crate::violation::Violation;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// A range of seeds and how to run them.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The first seed.
    pub from: u64,
    /// The number of seeds.
    pub count: u64,
    /// The number of threads; 0 = one.
    pub threads: usize,
    /// One seed in this many runs twice, and the two histories are compared; 0 = none.
    pub twice_one_in: u64,
    /// A deliberate bug of all nodes.
    pub bug: Option<Bug>,
    /// The plan for a seed.
    pub plan: fn(u64) -> Plan,
    /// Called for each failure at once, because a long campaign may be interrupted.
    pub failed: fn(&Failure),
}

/// A seed that violated an invariant or did not reproduce its history.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The violation; `None` = two runs of the seed differ.
    pub violation: Option<Violation>,
}

impl std::fmt::Display for Failure {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.violation {
            Some(violation) => write!(formatter, "seed {}: {violation}", self.seed),
            None => write!(formatter, "seed {}: two runs of it differ", self.seed),
        }
    }
}

/// The result of a campaign.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Sums over all histories, or maxima where a sum has no meaning.
    pub totals: Report,
    /// Seeds that ran twice.
    pub compared: u64,
    /// Failures by seed.
    pub failures: Vec<Failure>,
    /// For each history, the time from healed membership until all clients had rejoined their rooms, milliseconds.
    pub converged_ms: Vec<u64>,
    /// For each history, the duration of the final drain, milliseconds.
    pub drained_ms: Vec<u64>,
}

impl Campaign {
    /// A campaign over these seeds with the usual mix of plans. It uses two threads and runs each seed twice.
    #[must_use]
    pub fn of(from: u64, count: u64) -> Self {
        Self { from, count, threads: 2, twice_one_in: 1, bug: None, plan: Plan::mixed, failed: |_| {} }
    }

    /// Runs all seeds.
    #[must_use]
    pub fn run(&self) -> Outcome {
        let next = AtomicU64::new(0);
        let outcome = Mutex::new(Outcome::default());
        std::thread::scope(|scope| {
            for _ in 0..self.threads.max(1) {
                scope.spawn(|| self.work(&next, &outcome));
            }
        });

        let mut outcome = outcome.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        outcome.failures.sort_by_key(|failure| failure.seed);
        outcome.converged_ms.sort_unstable();
        outcome.drained_ms.sort_unstable();
        outcome.totals.outages_ms.sort_unstable();
        outcome
    }

    fn work(&self, next: &AtomicU64, outcome: &Mutex<Outcome>) {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= self.count {
                return;
            }

            let seed = self.from + number;
            let plan = Plan { bug: self.bug, ..(self.plan)(seed) };
            let result = crate::run(seed, &plan);
            let compares = self.twice_one_in > 0 && number.is_multiple_of(self.twice_one_in);
            let is_same = !compares || crate::run(seed, &plan) == result;
            let mut outcome = outcome.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            outcome.compared += u64::from(compares);

            let violation = result.map(|report| outcome.add(report)).err();
            if violation.is_some() || !is_same {
                let failure = Failure { seed, violation: if is_same { violation } else { None } };
                (self.failed)(&failure);
                outcome.failures.push(failure);
            }
        }
    }
}

impl Outcome {
    fn add(&mut self, report: Report) {
        self.converged_ms.push(report.converged_ms);
        self.drained_ms.push(report.drained_ms);
        self.totals.add(report);
    }
}

/// Shortens a failing plan: leaves out each fault, move and client that the violation does not need. Returns the
/// shortened plan, and the violation with its story.
#[must_use]
pub fn shrink(seed: u64, plan: &Plan) -> Option<(Plan, Violation)> {
    let plan = Plan { trace: false, ..plan.clone() };
    let name = crate::run(seed, &plan).err()?.broken.name();
    let fails = |plan: &Plan| crate::run(seed, plan).err().filter(|it| it.broken.name() == name);
    let mut kept = plan;
    let mishaps = kept.faults + kept.moves + kept.migration_faults;

    loop {
        let before = kept.skipped.len();
        for number in 0..mishaps {
            let mut less = kept.clone();
            if less.skipped.insert(number) && fails(&less).is_some() {
                kept = less;
            }
        }

        for (rooms, clients) in [(3, 12), (2, 8), (1, 4), (1, 2)] {
            let less = Plan { rooms, clients, ..kept.clone() };
            if clients < kept.clients && fails(&less).is_some() {
                kept = less;
            }
        }

        if kept.skipped.len() == before {
            break;
        }
    }

    let text = Plan { story: true, ..kept };
    let violation = fails(&text)?;
    Some((text, violation))
}

/// The statistics as text.
#[must_use]
pub fn summary(outcome: &Outcome) -> String {
    let Report { migration_fault_hits, faults, .. } = outcome.totals;
    let of = &outcome.totals;
    let [deaths, partitions, pauses, links, drains, duplicates, private, public, overloads] = faults;
    let phases = ["requested", "replicating", "replicated", "freezing", "synced", "committed", "serving"];
    let migration_fault_hits: Vec<String> =
        phases.iter().zip(migration_fault_hits).map(|(phase, hits)| format!("{phase} {hits}")).collect();

    let lines = [
        format!(
            "{deaths} deaths, {partitions} partitions, {pauses} pauses, {links} broken links, {drains} drains and {duplicates} \
             duplicate nodes at random"
        ),
        format!("{private} private and {public} public links cut, {overloads} overloaded nodes"),
        format!(
            "{} times a node found a host unresponsive, {} needless takeovers",
            of.unresponsive, of.needless_takeovers
        ),
        format!(
            "{} rooms placed, {} placed again, {} conflicts, {} merged, {} replicas merged late",
            of.placed, of.replaced, of.conflicts, of.merged, of.merged_late
        ),
        format!("{} moves, {} cancelled, {} of these checked at their source", of.moved, of.aborted, of.aborted_judged),
        format!("faults that hit a migration: {}", migration_fault_hits.join(", ")),
        format!("final drains: {} rooms, {}", of.drained_rooms, spread(&outcome.drained_ms)),
        format!("{} rooms reported without a host, {} rooms started from a replica", of.orphaned, of.restored),
        format!("{} changes done, {} acknowledged by a standby", of.acknowledged, of.replicated),
        format!(
            "  found {} times after a crash, {} after a move, {} at the end",
            of.judged_at_deaths, of.judged_at_moves, of.survived
        ),
        format!(
            "{} resumes, {} rebuilt from the client's information, {} refused because no node had the session",
            of.resumed, of.rebuilt, of.lost_sessions
        ),
        format!(
            "{} messages received, {} duplicates (dropped by SDKs), {} lost with an excuse",
            of.heard, of.duplicates, of.missed
        ),
        format!(
            "{} moves for balance; crowded clusters: {} rooms without a host, {} refused",
            of.balanced, of.no_capacity, of.over_capacity
        ),
        format!("{} machines started and {} removed by the advice", of.machines_started, of.machines_removed),
        format!("{} calls of the server API answered, {} unavailable", of.calls_answered, of.calls_unavailable),
        format!("clients back after healing: {}", spread(&outcome.converged_ms)),
        format!("interruptions: {}", spread(&of.outages_ms)),
        format!("{} messages between nodes; {} seeds run twice and compared", of.messages, outcome.compared),
    ];

    // Histories with jobs have no rooms, so only the lines about faults apply.
    if of.jobs != JobReport::default() {
        return format!("{}\n{}", lines[..2].join("\n"), of.jobs);
    }

    let subrooms = (of.subrooms.started > 0).then(|| of.subrooms.to_string());
    lines.into_iter().chain(subrooms).collect::<Vec<_>>().join("\n")
}

/// Percentiles of sorted values.
fn spread(values: &[u64]) -> String {
    let at = |per_mille: usize| values.get(values.len().saturating_sub(1) * per_mille / 1_000).copied().unwrap_or(0);
    format!("p50 {} p99 {} max {} ms (n={})", at(500), at(990), at(1_000), values.len())
}
