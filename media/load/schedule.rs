//! The course of a test, without sockets or a clock. In each step, people join, their media settle, and a measurement follows. A plain
//! test has one step. `--until-limit` raises the number of people until a step fails, and then bisects.

use crate::figures::{Figures, Period, Tick};
use crate::plan::Plan;
use serde::Serialize;
use std::time::Duration;

/// People in the first step of a search.
const FIRST_PEOPLE: usize = 24;
/// Longest wait for connections after the last person has started to join.
const JOIN_PATIENCE: Duration = Duration::from_secs(10);
/// Shortest and longest time in which bandwidth estimates rise and the work of the joins ends.
const SETTLE_MIN: Duration = Duration::from_secs(2);
const SETTLE_MAX: Duration = Duration::from_secs(10);
/// Variation of the ticks, which must not prolong a phase by a whole tick.
const SLACK: Duration = Duration::from_millis(300);
/// Growth from one step to the next: the least, the most, and the most while the servers' load is unknown.
const GROWTH_MIN: f64 = 1.2;
const GROWTH_MAX: f64 = 5.0;
const GROWTH_BLIND: f64 = 2.0;
/// Load of servers or generator at which the next step aims.
const TARGET_LOAD: f64 = 0.9;
/// The search ends when the next step would differ from the best one by less than this share.
const RESOLUTION: f64 = 0.05;

/// Cause of the end of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Limit {
    /// Quality fell, or people were refused, while the generators kept up.
    Server,
    /// A generator could not keep up.
    Generator,
    /// `--people`.
    People,
    /// `--duration`.
    Time,
}

/// A finished step.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Step {
    #[serde(flatten)]
    pub(crate) figures: Figures,
    /// Empty if the step has passed.
    pub(crate) faults: Vec<String>,
}

/// Order for the generators after a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Continue,
    Resize(usize),
    Finish,
}

#[derive(Debug)]
enum Phase {
    Joining {
        until: Duration,
    },
    Settling {
        since: Duration,
    },
    /// If the media had settled, a search repeats a measurement with faults or an overloaded generator once: one stall must not end it.
    Measuring {
        period: Box<Period>,
        may_repeat: bool,
    },
}

/// Times are those since the start of the test.
#[derive(Debug)]
pub(crate) struct Schedule {
    plan: Plan,
    people: usize,
    phase: Phase,
    /// All ticks of the current step.
    whole: Period,
    pub(crate) steps: Vec<Step>,
    pub(crate) limit: Option<Limit>,
}

impl Schedule {
    pub(crate) fn new(plan: Plan) -> Self {
        let people = if plan.until_limit { plan.people.min(FIRST_PEOPLE) } else { plan.people };
        let phase = Phase::Joining { until: plan.join_time(people) + JOIN_PATIENCE };
        Self { plan, people, phase, whole: Period::default(), steps: Vec::new(), limit: None }
    }

    /// People of the current step.
    pub(crate) fn people(&self) -> usize {
        self.people
    }

    pub(crate) fn phase_name(&self) -> &'static str {
        match self.phase {
            Phase::Joining { .. } => "joining",
            Phase::Settling { .. } => "settling",
            Phase::Measuring { .. } => "measuring",
        }
    }

    pub(crate) fn handle(&mut self, tick: &Tick, now: Duration) -> Effect {
        self.whole.add(tick);
        if !self.plan.until_limit && self.whole.counts.refused >= self.people as u64 {
            self.steps.push(self.current_step());
            return Effect::Finish;
        }

        let length = if self.plan.until_limit { self.plan.step_time } else { self.plan.duration };
        match &mut self.phase {
            Phase::Joining { until } => {
                if tick.sample.connected == self.people as u64 || now >= *until {
                    self.phase = Phase::Settling { since: now };
                }
            }
            Phase::Settling { since } => {
                let waited = now.saturating_sub(*since) + SLACK;
                let period = Period::of(tick);
                let figures = Figures::new(&self.plan, self.people, &period, &period.counts);
                let has_settled = figures.quality_faults(&self.plan).is_empty();
                let is_decided = has_settled || !figures.session_faults().is_empty();
                if waited >= if is_decided { SETTLE_MIN } else { SETTLE_MAX } {
                    self.phase =
                        Phase::Measuring { period: Box::default(), may_repeat: has_settled && self.plan.until_limit };
                }
            }
            Phase::Measuring { period, may_repeat } => {
                period.add(tick);
                if period.length + SLACK >= length {
                    let may_repeat = *may_repeat;
                    let step = self.current_step();
                    let is_clean = step.faults.is_empty() && step.figures.generator_overload.is_none();
                    if !may_repeat || is_clean || !step.figures.session_faults().is_empty() {
                        self.steps.push(step);
                        return if self.plan.until_limit { self.next_step(now) } else { Effect::Finish };
                    }
                    self.phase = Phase::Measuring { period: Box::default(), may_repeat: false };
                }
            }
        }

        if self.plan.until_limit && now + SLACK >= self.plan.duration {
            return self.finish(Limit::Time);
        }
        Effect::Continue
    }

    /// People who were refused in the current step.
    pub(crate) fn refused(&self) -> u64 {
        self.whole.counts.refused
    }

    /// The current step so far.
    pub(crate) fn current_step(&self) -> Step {
        let period = match &self.phase {
            Phase::Measuring { period, .. } if !period.length.is_zero() => period,
            _ => &self.whole,
        };
        let figures = Figures::new(&self.plan, self.people, period, &self.whole.counts);
        Step { faults: [figures.session_faults(), figures.quality_faults(&self.plan)].concat(), figures }
    }

    /// The passed step with the most people.
    pub(crate) fn best(&self) -> Option<&Step> {
        self.steps.iter().filter(|step| step.faults.is_empty()).max_by_key(|step| step.figures.people)
    }

    /// The failed step with the fewest people.
    pub(crate) fn first_failed(&self) -> Option<&Step> {
        self.steps.iter().filter(|step| !step.faults.is_empty()).min_by_key(|step| step.figures.people)
    }

    fn next_step(&mut self, now: Duration) -> Effect {
        let best = self.best().map(|step| &step.figures);
        let good = best.map_or(0, |figures| figures.people);
        let wanted = match (self.first_failed(), best) {
            (Some(failed), _) => good.midpoint(failed.figures.people),
            (None, Some(best)) if best.generator_overload.is_some() => return self.finish(Limit::Generator),
            (None, Some(best)) if good < self.plan.people => {
                ((good as f64 * growth(best)).ceil() as usize).min(self.plan.people)
            }
            (None, _) => return self.finish(Limit::People),
        };

        // A smaller step that ends in time is worth more than a larger one that does not.
        let Some(spare) = self.plan.duration.checked_sub(now + 2 * SETTLE_MIN + self.plan.step_time) else {
            return self.finish(Limit::Time);
        };

        let people = wanted.min(self.people + (spare.as_secs_f64() * self.plan.join_rate) as usize);
        if !self.is_worth_a_step(people) {
            return self.finish(Limit::Time);
        }

        let until = now + self.plan.join_time(people.saturating_sub(self.people)) + JOIN_PATIENCE;
        self.people = people;
        self.phase = Phase::Joining { until };
        self.whole = Period::default();
        Effect::Resize(people)
    }

    fn best_people(&self) -> usize {
        self.best().map_or(0, |step| step.figures.people)
    }

    /// Whether a step with these people would tell more than the best one.
    fn is_worth_a_step(&self, people: usize) -> bool {
        let good = self.best_people();
        let is_close = people < self.plan.people && people as f64 <= good as f64 * (1.0 + RESOLUTION);
        people >= 2 && people != good && !is_close
    }

    /// Ends a search. A failed step outranks the other limits once the bisection has closed in on it.
    fn finish(&mut self, otherwise: Limit) -> Effect {
        let of = |step: &Step| if step.figures.generator_overload.is_some() { Limit::Generator } else { Limit::Server };
        let is_found = |failed: &&Step| !self.is_worth_a_step(self.best_people().midpoint(failed.figures.people));
        self.limit = Some(self.first_failed().filter(is_found).map_or(otherwise, of));
        Effect::Finish
    }
}

/// Factor to the number of people that would load the servers or the generator to the target.
fn growth(figures: &Figures) -> f64 {
    let server = figures.server_load();
    let generator = figures.generator_busy_percent / 100.0;
    let most = if server.is_some() { GROWTH_MAX } else { GROWTH_BLIND };
    (TARGET_LOAD / generator.max(server.unwrap_or(0.0))).clamp(GROWTH_MIN, most)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::figures::NodeCpu;
    use crate::plan::tests::plan;
    use crate::preset::Preset;
    use starling_crowd::{Counts, Sample};

    /// Runs against a server on which a person takes a thousandth of its core. `change` gets the people and the second of each tick.
    pub(crate) fn play(plan: &Plan, change: impl Fn(usize, u64, &mut Sample)) -> (Schedule, u64) {
        let mut schedule = Schedule::new(plan.clone());
        for second in 1.. {
            let people = schedule.people();
            let counts = Counts { packets_received: 100, ..Counts::default() };
            let mut sample = Sample {
                counts,
                connected: people as u64,
                tracks: plan.tracks_of(people),
                silent_tracks: 0,
                busy_permille: 100,
            };
            change(people, second, &mut sample);

            let nodes = vec![NodeCpu { name: "<one>".into(), cores: people as f64 / 1_000.0, capacity: Some(1.0) }];
            if schedule.handle(&Tick { length: Duration::from_secs(1), sample, nodes }, Duration::from_secs(second))
                == Effect::Finish
            {
                return (schedule, second);
            }
        }

        unreachable!()
    }

    pub(crate) fn search() -> Plan {
        Plan { until_limit: true, ..plan(Preset::Audio, 5_000) }
    }

    fn best(schedule: &Schedule) -> usize {
        schedule.best().map_or(0, |step| step.figures.people)
    }

    #[test]
    fn a_search_ends_within_a_tenth_below_the_servers_limit() {
        for limit in [3, 30, 700, 1_400] {
            let (schedule, _) =
                play(&search(), |people, _, sample| sample.counts.packets_lost = 5 * u64::from(people > limit));
            assert!((limit * 9 / 10..=limit).contains(&best(&schedule)), "{limit}: {}", best(&schedule));
            assert_eq!(schedule.limit, Some(Limit::Server));
            assert_eq!(schedule.best().unwrap().figures.people_per_core.unwrap().round(), 1_000.0);
        }
    }

    #[test]
    fn an_overloaded_generator_is_named_whether_or_not_quality_falls() {
        let signs: [fn(&mut Sample); 3] = [
            |sample| sample.busy_permille = 990,
            |sample| {
                sample.counts.socket_drops = 9;
                sample.counts.packets_lost = 9;
            },
            |sample| {
                sample.counts.lateness.record_us(300_000);
                sample.tracks /= 2;
            },
        ];

        for sign in signs {
            let (schedule, _) = play(&search(), |people, _, sample| {
                if people > 500 {
                    sign(sample);
                }
            });
            assert_eq!(schedule.limit, Some(Limit::Generator));
        }
    }

    #[test]
    fn a_generator_that_skips_media_fails_the_test() {
        for (late_turns, faults) in [(0, 0), (2, 1)] {
            let (schedule, _) = play(&plan(Preset::Audio, 10), |_, _, sample| {
                (0..100)
                    .for_each(|turn| sample.counts.lateness.record_us(if turn < late_turns { 400_000 } else { 1_000 }));
            });
            let step = &schedule.steps[0];
            assert_eq!((step.faults.len(), step.figures.generator_overload.is_some()), (faults, faults > 0));
        }
    }

    #[test]
    fn a_search_stops_at_its_people_and_in_its_time() {
        let (schedule, _) = play(&Plan { people: 601, ..search() }, |_, _, _| {});
        assert_eq!((schedule.limit, best(&schedule)), (Some(Limit::People), 601));
        for tracks in [0, u64::MAX >> 20] {
            let (_, seconds) =
                play(&Plan { duration: Duration::from_secs(30), ..search() }, |_, _, sample| sample.tracks = tracks);
            assert!(seconds <= 30);
        }
    }

    #[test]
    fn a_search_that_runs_out_of_time_does_not_blame_the_server() {
        let mut cut_short = 0;
        for seconds in (20..300).step_by(5) {
            let plan = Plan { duration: Duration::from_secs(seconds), ..search() };
            let (schedule, _) =
                play(&plan, |people, _, sample| sample.counts.packets_lost = 5 * u64::from(people > 400));
            if best(&schedule) < 360 {
                assert_eq!(schedule.limit, Some(Limit::Time), "{seconds} s");
                cut_short += usize::from(schedule.first_failed().is_some());
            }
        }
        assert!(cut_short > 0);
    }

    #[test]
    fn one_bad_second_does_not_end_a_search() {
        let (schedule, _) = play(&Plan { people: 100, ..search() }, |_, second, sample| {
            sample.counts.packets_lost = 50 * u64::from(second == 5);
        });
        assert_eq!((schedule.limit, schedule.steps.len()), (Some(Limit::People), 2));
    }

    #[test]
    fn a_test_ends_when_everybody_was_refused() {
        let (schedule, seconds) = play(&plan(Preset::Call, 10), |_, _, sample| {
            sample.connected = 0;
            sample.counts.refused = 5;
        });
        let faults = &schedule.steps[0].faults;
        assert!(seconds == 2 && faults.contains(&"10 of 10 people refused".to_owned()), "{seconds}: {faults:?}");
    }

    #[test]
    fn a_refusal_before_the_measurement_fails_a_plain_test() {
        let (schedule, seconds) =
            play(&plan(Preset::Call, 10), |_, second, sample| sample.counts.refused = u64::from(second == 1));
        assert_eq!((seconds, &schedule.steps[0].faults[..]), (603, &["1 of 10 people refused".to_owned()][..]));
    }
}
