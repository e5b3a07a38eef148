//! Scenarios, one file each: the faults of a run and their order. A plan only depends on the seed and the size.

mod calm;
mod churn;
mod crowds;
mod deaths;
mod frozen;
mod hiccups;
mod machines;
mod mixed;
mod oddities;
mod parted;
mod returns;
mod rolling;
mod rush;
mod smoke;
mod wishes;

use crate::plan::{Plan, Size, Step};

/// One scenario.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// Name on the command line, and of its file.
    pub name: &'static str,
    /// One-line description.
    pub about: &'static str,
    draw: fn(&mut Plan),
}

impl Scenario {
    /// Creates the plan for a seed.
    #[must_use]
    pub fn plan(&self, seed: u64, size: Size) -> Vec<Step> {
        let mut plan = Plan::new(seed, size);
        (self.draw)(&mut plan);
        plan.steps()
    }
}

/// All scenarios.
pub const SCENARIOS: &[Scenario] = &[
    Scenario { name: "calm", about: "no faults, to measure this machine's own stalls", draw: calm::draw },
    Scenario { name: "churn", about: "2,000 rooms and 10,000 participants come and go", draw: churn::draw },
    Scenario { name: "crowds", about: "bursts of joins into existing and new rooms", draw: crowds::draw },
    Scenario { name: "deaths", about: "kill -9 of one node after the other", draw: deaths::draw },
    Scenario { name: "frozen", about: "SIGSTOP of one node after the other", draw: frozen::draw },
    Scenario { name: "hiccups", about: "short pauses and cuts in quick succession, and moves", draw: hiccups::draw },
    Scenario { name: "machines", about: "power loss, cut private and public links, overload", draw: machines::draw },
    Scenario {
        name: "mixed",
        about: "random faults, alone or during a drain, a migration or a restart",
        draw: mixed::draw,
    },
    Scenario {
        name: "oddities",
        about: "full disks, clock jumps, low bandwidth, duplicated nodes, growing rooms",
        draw: oddities::draw,
    },
    Scenario { name: "parted", about: "partitions of every type, and packet loss", draw: parted::draw },
    Scenario { name: "returns", about: "rooms migrate, and return when their new host crashes", draw: returns::draw },
    Scenario { name: "rolling", about: "SIGTERM of one node after the other", draw: rolling::draw },
    Scenario { name: "rush", about: "1,000 participants join within 5 s", draw: rush::draw },
    Scenario { name: "smoke", about: "one fault of each main type, short", draw: smoke::draw },
    Scenario { name: "wishes", about: "drains, migrations and restarts without any fault", draw: wishes::draw },
];
