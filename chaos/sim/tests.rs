//! Histories without violations, and deliberate bugs that cause them.

use crate::{Bug, Campaign, Outcome, Plan, run, shrink, summary};

/// Seeds of `cargo test`, which is not optimised. `make chaos` runs 10,000.
const SEEDS: u64 = 120;

/// One in this many seeds of `cargo test` runs twice.
const TWICE_ONE_IN: u64 = 12;

/// Further seeds that once violated an invariant, with the cause. Their histories change with the simulation, so the
/// causes have unit tests too.
const FOUND: [(u64, &str); 23] = [
    (176_979_618_921, "the invariant had no room for the messages that four rebuilt sessions repeated during a move"),
    (387_629_993_862, "a directory node woke up and decided for a host that had given the room away"),
    (956, "an orphaned replica blocked new replicas of a living room"),
    (2_241, "a message to an ended process had no answer"),
    (7_165, "a drain paused for 3 s after each late message"),
    (7_736, "a target that had started to drain received a second request"),
    (9_515, "a drain paused for 3 s after each late message"),
    (12_879, "a directory node repeated another node's decision for ever"),
    (7_003_313, "another host's replica replaced that of a migration"),
    (7_003_833, "another host's replica replaced that of a migration"),
    (978_682_605_174, "a full node accepted a large room of unrecorded size"),
    (61_491_067_837, "two nodes with later replicas were suspended for 10 s while the room started elsewhere"),
    (
        355_704_581_058,
        "the snapshot for a new standby replaced the latest replica before the new host had requested it",
    ),
    (618_761_519_770, "the simulation lost a response at a paused signal node, which TCP delivers"),
    (282_863_181_050, "the loser of a conflict replaced the winner's replica with its own document"),
    (282_863_183_062, "a drained node won a conflict for a room that had left it, so that no host remained"),
    (369_529_910_502, "the target of a migration missed the commit, and the room was reported as missing"),
    (498_248_154_096, "a new directory node chose a lower epoch than that of the only replica, which was then ignored"),
    (374_066_951_128, "the same, while the node with the replica had not yet detected the death of its host"),
    (795_524_365_636, "a directory node waited 10 s for a host that had dropped its assignment"),
    (396_869_299_579, "a takeover made a directory node ignore a third host of the room"),
    (806_772_400_873, "the simulation counted unresponsive nodes as within a caller's reach"),
    (806_772_401_073, "the simulation overlooked a replaced replica once its replacement was dropped"),
];

/// Seeds with jobs in `make test`: each service in each size of cluster.
/// `make release-check PART=campaigns` runs 20,000.
const JOB_SEEDS: u64 = 45;

/// Seeds with subrooms in `make test`. `make release-check PART=campaigns` runs 20,000.
const SUBROOM_SEEDS: u64 = 10;
/// Like [`FOUND`], for plans with subrooms.
const FOUND_WITH_SUBROOMS: [(u64, &str); 49] = [
    (681_661_271_889, "the invariant blamed a drain for the absence of a client that was removed during it"),
    (117_964_613_039, "the invariant took the cluster for settled while a decision was still on its way"),
    (649_368_039_330, "the invariant expected a removed client back before it could notice the removal"),
    (755_954_467_851, "the invariant expected the metadata of a participant who was removed before the answer arrived"),
    (
        292_331_162_223,
        "messages that waited for their sender's listing were sent although the client had reported them",
    ),
    (893_965_629_934, "a directory node that was frozen during a takeover completed it against a later epoch"),
    (648_186_990_764, "the same, and the healthy host lost its room after all faults had ended"),
    (679_954_461_134, "a move ended the search for the replica of a subroom that had started without it"),
    (493_671_626_580, "the invariant overlooked a rebuilt session whose host froze before it answered"),
    (588_150_803_013, "the invariant owed a client messages from between its removal and its rebuilt session"),
    (572_330_433_826, "a merge repeated a message that the root had just dropped from its log"),
    (512_026_163_490, "a young room rebuilt a removed session, which a merge then removed again"),
    (896_232_050_004, "a merge brought back a session that the winning host had removed"),
    (795_877_210_992, "the invariant overlooked that the standby had been a second host during the call"),
    (126_304_890_011, "the invariant expected the metadata of a room that had closed during a partition"),
    (928_179_558_027, "a late report of a subroom's second host ended the connected session"),
    (879_479_357_442, "an abandoned join in a subroom that attached again ended the connected session"),
    (426_797_442_375, "the invariant counted a removal that had died with its host"),
    (139_173_520_341, "a subroom brought old messages of the server API after their successors"),
    (947_495_465_374, "the invariant gave a returning directory node no time for its links"),
    (139_173_519_795, "a replay doubled a message of the server API that waited for the standby"),
    (139_173_519_882, "the invariant overlooked a rebuilt session whose first answer was lost"),
    (5_000_087, "a replay doubled a message that waited for the listing of its sender"),
    (499_985_454_295, "the invariant counted a report before the frozen room had read it"),
    (3, "clients ignored the updates of a subroom whose host with the lower versions had won a conflict"),
    (10, "a root kept a rebuilt session without a client, and ended the connected one in the subroom"),
    (434, "no node started a subroom whose target had missed the commit of its migration"),
    (3_333, "a root that had lost its document applied a call again"),
    (4_089, "clients kept a number of participants whose update was lost with an attachment"),
    (123_236_096_976, "a rebuilt session was not sent the messages that a subroom repeated"),
    (297_220_012_883, "a resume was refused before the directory node had placed the orphaned subroom"),
    (297_220_013_413, "the simulation reordered checkpoints that a partition held, which TCP does not"),
    (547_568_121_696, "the simulation expected a removed participant before its resume had rebuilt the session"),
    (583_093_922_622, "the simulation did not count the paused target of a migration as a second host"),
    (825_525_087_789, "the simulation overlooked a replica that the loser of a conflict had replaced"),
    (209_762_559_232, "an earlier session in an outdated replica made a root refuse a resume"),
    (209_762_562_993, "a target that had missed the commit dropped its replica for a second order, and started empty"),
    (864_248_343_351, "an earlier session in an outdated replica made a root refuse a resume"),
    (513_973_604_253, "the simulation did not wait for the delayed number of participants"),
    (
        513_973_605_402,
        "a paused node gave old messages a new time, so that a resume replayed them without their successors",
    ),
    (513_973_607_983, "the simulation overlooked a second host while the first one migrated"),
    (513_973_616_792, "the simulation took a subroom's late response for one about the rebuilt session"),
    (807_949_055_479, "a repeated message looked older than its predecessor, and was withheld from a new participant"),
    (246_484_722_442, "an earlier session in a subroom made it refuse a resume that the root could rebuild"),
    (361_985_665_603, "a rebuilt session was not sent a repeated message from before the rebuild"),
    (48_404_303_916, "a moved subroom delivered a message again that had left its log"),
    (617_966_833_863, "a root that was paused took an abandoned join, and ended the connected session in a subroom"),
    (617_966_835_694, "a late replica of a subroom replaced the room's metadata there"),
    (617_966_846_220, "a merge sorted a sender's later messages before those that it had sent again"),
];

fn assert_kept(outcome: &Outcome) {
    println!("{}", summary(outcome));
    for failure in &outcome.failures {
        println!("{failure}; its story: cargo run -p starling-sim -- --seed {}", failure.seed);
    }
    let failed: Vec<u64> = outcome.failures.iter().map(|failure| failure.seed).collect();
    assert!(failed.is_empty(), "seeds {failed:?} failed");
}

#[test]
fn no_history_of_faults_breaks_a_promise() {
    let outcome = Campaign { twice_one_in: TWICE_ONE_IN, ..Campaign::of(0, SEEDS) }.run();
    assert_kept(&outcome);
    let of = &outcome.totals;
    assert!(
        of.moved > 3 * SEEDS && of.aborted > SEEDS && of.drained_rooms > SEEDS,
        "too few moves for a meaningful result"
    );

    assert!(
        of.migration_fault_hits.iter().all(|hits| *hits > SEEDS / 5),
        "not every phase was hit: {:?}",
        of.migration_fault_hits
    );
    assert!(
        of.aborted_judged > SEEDS / 2 && of.conflicts > SEEDS && of.replaced > SEEDS,
        "too few faults had an effect"
    );
    assert!(of.calls_answered > 100 * SEEDS && of.calls_answered > 20 * of.calls_unavailable, "{of:?}");
    assert!(of.unresponsive > SEEDS && of.needless_takeovers > 0, "heartbeats had too little effect");
    assert!(of.merged_late > 0, "no replica appeared after its room had started again");
    assert!(of.judged_at_deaths > SEEDS && of.judged_at_moves > 10 * SEEDS && of.survived > 10 * SEEDS, "{of:?}");
    assert!(of.balanced > 0 && of.no_capacity > SEEDS / 50 && of.over_capacity > 0, "a kind of plan is missing");
}

#[test]
fn no_history_of_a_room_with_subrooms_breaks_a_promise() {
    let outcome =
        Campaign { plan: Plan::with_subrooms, twice_one_in: TWICE_ONE_IN, ..Campaign::of(0, SUBROOM_SEEDS) }.run();
    assert_kept(&outcome);
    let of = &outcome.totals.subrooms;
    for part in [of.roots, of.subrooms] {
        assert!([part.failovers, part.moves, part.conflicts, part.takeovers].iter().all(|count| *count > 0), "{of:?}");
    }
    assert!(of.started > 2 * SUBROOM_SEEDS && of.remote_tracks > 10 * SUBROOM_SEEDS, "{of:?}");
    assert!(of.refusals > 0 && of.delegations > SUBROOM_SEEDS, "{of:?}");
}

#[test]
fn seeds_with_subrooms_that_once_broke_a_promise_keep_it() {
    for (seed, what) in FOUND_WITH_SUBROOMS {
        println!("seed {seed}: {what}");
        assert_kept(&Campaign { plan: Plan::with_subrooms, twice_one_in: 0, ..Campaign::of(seed, 1) }.run());
    }
}

#[test]
fn cluster_follows_its_advice_through_faults_without_oscillating() {
    let outcome = Campaign { plan: Plan::scaled, twice_one_in: 0, ..Campaign::of(0, 2) }.run();
    assert_kept(&outcome);
    let started = outcome.totals.machines_started;
    let removed = outcome.totals.machines_removed;
    assert!(started >= 2 * 3 && removed == started, "{started} started, {removed} removed");
}

#[test]
fn seeds_that_once_broke_a_promise_keep_it() {
    for (seed, what) in FOUND {
        println!("seed {seed}: {what}");
        assert_kept(&Campaign { twice_one_in: 0, ..Campaign::of(seed, 1) }.run());
    }
}

#[test]
fn each_deliberate_bug_is_caught_by_the_invariant_that_is_for_it() {
    // The rarest violation occurs in one of ten histories.
    const SEEDS: u64 = 60;

    for bug in Bug::OF_ROOMS {
        let caught = (0..SEEDS).find_map(|seed| {
            let plan = if bug.needs_subrooms() { Plan::with_subrooms(seed) } else { Plan::of_seed(seed) };
            let violation = run(seed, &Plan { bug: Some(bug), ..plan }).err()?;
            (violation.broken.name() == bug.caught_by()).then_some((seed, violation))
        });
        let Some((seed, violation)) = caught else { panic!("{bug:?} is not detected in {SEEDS} histories") };
        println!("{bug:?} at seed {seed}: {violation}");
    }
}

#[test]
fn no_history_of_jobs_breaks_a_promise() {
    let outcome = Campaign { plan: Plan::with_jobs, twice_one_in: TWICE_ONE_IN, ..Campaign::of(0, JOB_SEEDS) }.run();
    assert_kept(&outcome);
    let of = outcome.totals.jobs;
    let counts = [of.finished, of.takeovers, of.handed_over, of.replaced, of.renewed];
    assert!(counts.iter().all(|count| *count > JOB_SEEDS / 2), "too few faults had an effect: {of:?}");
}

#[test]
fn seeds_with_jobs_that_once_broke_a_promise_keep_it() {
    let found = [
        (2_062, "a node whose drain ended while it was cut off took the registration"),
        (977_155_869_236, "both sides of a partition took a job whose owner had died before it"),
    ];
    for (seed, what) in found {
        println!("seed {seed}: {what}");
        assert_kept(&Campaign { plan: Plan::with_jobs, twice_one_in: 0, ..Campaign::of(seed, 1) }.run());
    }
}

#[test]
fn each_deliberate_bug_of_jobs_is_caught_by_its_invariant() {
    for bug in Bug::OF_JOBS {
        let is_caught = |seed| {
            let result = run(seed, &Plan { bug: Some(bug), ..Plan::with_jobs(seed) });
            result.is_err_and(|violation| violation.broken.name() == bug.caught_by())
        };
        // A stall has an effect in one of 500 histories.
        let mut seeds = if bug == Bug::IgnoresStall { 152..153 } else { 0..JOB_SEEDS };
        assert!(seeds.any(is_caught), "{bug:?} is not detected");
    }
}

#[test]
fn a_failing_seed_shrinks_to_a_shorter_story_of_the_same_failure() {
    let plan = Plan { bug: Some(Bug::DiesWithOthers), ..Plan::of_seed(1) };
    let whole = run(1, &plan).expect_err("the deliberate bug causes a violation");
    let (less, violation) = shrink(1, &plan).expect("the seed fails");
    assert_eq!(violation.broken.name(), whole.broken.name());
    assert!(less.clients < plan.clients && less.skipped.len() > plan.faults, "too little was left out: {less:?}");
    assert!(violation.story.len() < 60 && !violation.story.is_empty(), "{:?}", violation.story);
}

#[test]
fn one_seed_is_one_history() {
    for seed in [1, 2, 3] {
        let first = run(seed, &Plan::of_seed(seed));
        let second = run(seed, &Plan::of_seed(seed));
        assert_eq!(first, second);
        assert!(first.is_ok());
    }
    let other = run(4, &Plan::of_seed(4)).map(|report| report.history);
    assert_ne!(run(9, &Plan::of_seed(9)).map(|report| report.history), other);
}
