//! Goals for the picture and sound of a viewer on typical lines, over several seeds.

use super::line::Line;
use super::meeting::{Meeting, Report};

const SEEDS: std::ops::Range<u64> = 1..6;

/// One in this many results may miss its goal: each change of congestion control moves the results of single seeds.
const MISSED_ONE_IN: usize = 10;

/// Results that miss a goal.
#[derive(Default)]
struct Missed {
    results: Vec<String>,
    checked: usize,
}

impl Missed {
    /// Prints a result, and the history of the estimate if the result misses its goal.
    fn check(&mut self, name: &str, meeting: &Meeting, report: &Report, met: bool) {
        let text = format!("{name}: {} {report:?}", if met { "met" } else { "MISSED" });
        println!("{text}");
        self.checked += 1;
        if !met {
            println!("{:#?}\nswitches: {:?}", meeting.log, meeting.switches);
            self.results.push(text);
        }
    }
}

impl Drop for Missed {
    fn drop(&mut self) {
        let is_met = self.results.len() * MISSED_ONE_IN <= self.checked;
        assert!(is_met || std::thread::panicking(), "{:#?}", self.results);
    }
}

#[test]
fn perfect_line_carries_every_requested_layer_within_5_s() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(10, 2, Line::new(1e9, seed), seed);
        meeting.run(30);
        let report = meeting.report(5, 30);
        let met = report.layers == [2; 9] && report.switches == 0 && report.frozen_ms == 0;
        missed.check(&format!("perfect-{seed}"), &meeting, &report, met);
    }
}

#[test]
fn line_of_2_mbit_is_calm() {
    let mut missed = Missed::default();
    for (seed, people) in SEEDS.flat_map(|seed| [(seed, 3), (seed, 10)]) {
        let mut meeting = Meeting::new(people, 2, Line::new(2e6, seed), seed);
        meeting.run(200);
        let report = meeting.report(20, 200);
        let met = report.switches <= 3 && report.frozen_ms == 0 && report.queue_ms.0 < 60;
        missed.check(&format!("2mbit-{people}-{seed}"), &meeting, &report, met);
    }
}

#[test]
fn lines_of_any_rate_have_at_most_one_switch_in_a_minute() {
    let mut missed = Missed::default();
    for seed in 0..12 {
        let people = 2 + seed as usize % 3;
        let rate = 6e5 * 1.2_f64.powi(seed as i32);
        let mut meeting = Meeting::new(people, 2, Line::shaped(vec![(0, rate)], seed), seed);
        meeting.run(70);
        let report = meeting.report(10, 70);
        let met = report.switches <= 1 && report.queue_ms.0 < 60;
        missed.check(&format!("{rate:.0}-{people}"), &meeting, &report, met);
    }
}

#[test]
fn top_layers_come_soon_although_the_first_probes_have_no_packets() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(3, 2, Line::new(2e7, seed), seed);
        meeting.probes_from = 1_000;
        meeting.run(4);
        let report = meeting.report(0, 4);
        missed.check(&format!("late-{seed}"), &meeting, &report, report.layers == [2; 2]);
    }
}

#[test]
fn viewer_that_cannot_be_probed_gets_the_top_layers_by_trials() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(2, 2, Line::shaped(vec![(0, 8e5), (20_000, 2e7)], seed), seed);
        meeting.probes_from = u64::MAX;
        meeting.run(90);
        let report = meeting.report(20, 90);
        missed.check(&format!("trials-{seed}"), &meeting, &report, report.layers == [2]);
    }
}

#[test]
fn line_of_500_kbit_carries_sound_and_the_speaker() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(4, 2, Line::new(5e5, seed), seed);
        meeting.prefer_speaker();
        meeting.run(60);
        let report = meeting.report(1, 59);
        let met = report.audio_lost < 0.001 && report.longest_freeze_ms < 1_000;
        missed.check(&format!("500kbit-{seed}"), &meeting, &report, met);
    }
}

#[test]
fn random_loss_leaves_the_top_layers() {
    let mut missed = Missed::default();
    for (seed, loss) in SEEDS.flat_map(|seed| [(seed, 0.05), (seed, 0.1)]) {
        for since in [0, 20] {
            let mut meeting = Meeting::new(4, 2, Line::new(2e7, seed), seed);
            meeting.run(since);
            meeting.line.loss = loss;
            meeting.run(60 - since);
            let report = meeting.report(5, 60);
            let met = report.layers == [2; 3] && report.switches == 0;
            missed.check(&format!("loss-{loss}-{since}-{seed}"), &meeting, &report, met);
        }
    }
}

#[test]
fn stalls_of_a_wireless_line_are_no_congestion() {
    let mut missed = Missed::default();
    for (seed, stall_ms) in SEEDS.flat_map(|seed| [(seed, 30), (seed, 100), (seed, 180)]) {
        let mut meeting = Meeting::new(4, 2, Line { stall_ms, ..Line::new(2e7, seed) }, seed);
        meeting.run(60);
        let report = meeting.report(8, 60);
        let met = report.layers == [2; 3] && report.switches == 0;
        missed.check(&format!("stall-{stall_ms}-{seed}"), &meeting, &report, met);
    }
}

#[test]
fn policed_line_settles() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(3, 2, Line { queue_ms: 0.0, burst: 15_000.0, ..Line::new(2e6, seed) }, seed);
        meeting.run(200);
        let report = meeting.report(20, 200);
        missed.check(&format!("policed-{seed}"), &meeting, &report, report.switches <= 3);
    }
}

#[test]
fn bursts_that_a_shaper_lets_pass_raise_no_layer() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let rates = vec![(0, 4e6), (15_000, 6.5e5)];
        let mut meeting = Meeting::new(3, 2, Line::shaped(rates, seed), seed);
        meeting.run(80);
        let report = meeting.report(18, 80);
        missed.check(&format!("shaped-{seed}"), &meeting, &report, report.switches == 0);
    }
}

#[test]
fn line_that_falls_to_600_kbit_and_recovers() {
    let mut missed = Missed::default();
    for (seed, people) in SEEDS.flat_map(|seed| [(seed, 2), (seed, 3)]) {
        let rates = vec![(0, 4e6), (30_000, 6e5), (60_000, 4e6)];
        let mut meeting = Meeting::new(people, 2, Line::shaped(rates, seed), seed);
        meeting.run(29);

        let before = meeting.report(10, 29);
        meeting.run(61);
        let down = meeting.report(30, 60);
        let up = meeting.report(68, 90);
        missed.check(&format!("falls-before-{people}-{seed}"), &meeting, &before, before.switches == 0);

        // The key frames of several videos have to pass the thin line one after the other.
        let freeze_max = if people == 2 { 400 } else { 600 };
        missed.check(
            &format!("falls-{people}-{seed}"),
            &meeting,
            &down,
            down.longest_freeze_ms <= freeze_max && down.switches < people,
        );

        let met = up.layers.iter().sum::<usize>() >= before.layers.iter().sum() && up.switches == 0;
        missed.check(&format!("rises-{people}-{seed}"), &meeting, &up, met);
    }
}

#[test]
fn shared_screen_goes_before_nine_cameras() {
    let mut missed = Missed::default();
    for seed in SEEDS {
        let mut meeting = Meeting::new(11, 2, Line::new(1.5e6, seed), seed);
        meeting.share_screen([100_000.0, 300_000.0, 1_000_000.0]);
        meeting.run(90);
        let report = meeting.report(20, 90);
        let met = report.layers[0] >= 1 && report.switches <= 2 && report.frozen_ms == 0;
        missed.check(&format!("screen-{seed}"), &meeting, &report, met);
    }
}
