//! The cluster, the workload and the faults of a seed.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use starling_chaos::plan::Size;
use starling_chaos::run::RunOptions;
use starling_chaos::scenario::SCENARIOS;
use std::path::Path;

/// The scenarios, as often as they are drawn.
const DRAWN: [&str; 12] = [
    "mixed", "mixed", "mixed", "mixed", "hiccups", "hiccups", "hiccups", "machines", "parted", "returns", "wishes",
    "deaths",
];
/// Period in which faults begin, milliseconds.
const DURATION_MS: u64 = 12_000;

/// The run of a seed.
#[must_use]
pub fn generate(seed: u64, folder: &Path) -> RunOptions {
    let mut random = StdRng::seed_from_u64(seed);
    let size = Size {
        nodes: [2, 3, 3, 3, 4][random.random_range(0..5)],
        rooms: [1, 1, 1, 2][random.random_range(0..4)],
        bots_per_room: random.random_range(2..=3),
        duration_ms: DURATION_MS,
        has_network: true,
    };

    let name = DRAWN.choose(&mut random).copied().unwrap_or_default();
    let scenario = SCENARIOS.iter().find(|scenario| scenario.name == name).expect("the drawn scenarios exist");
    let steps = scenario.plan(seed, size);
    RunOptions {
        scenario: name.to_owned(),
        seed,
        steps,
        size,
        slack: 1.0,
        settings: Vec::new(),
        folder: folder.to_owned(),
    }
}
