//! The machines, rooms and node events of one day. Lessons are shortened, so that a day has several of them and two rests of a room.

use crate::load::{Activity, Demand};
use rand::RngExt;
use rand::rngs::SmallRng;
use starling_cluster_types::member::Capacity;
use starling_protocol::RoomName;
use std::ops::Range;

/// Length of a day, seconds.
pub(crate) const DAY_S: u32 = 1_500;
/// Most rooms that are open at once.
const ROOMS_MAX: usize = 80;

/// A machine. The first three run from the start, and others may.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    pub(crate) capacity: Capacity,
    pub(crate) zone: String,
    pub(crate) runs_at_start: bool,
}

/// One meeting in a room. Later meetings use the same name.
#[derive(Clone, Debug)]
pub(crate) struct Meeting {
    pub(crate) room: RoomName,
    pub(crate) limit: u32,
    pub(crate) activity: Activity,
    pub(crate) people: u32,
    pub(crate) is_noticed: bool,
    pub(crate) is_pinned: bool,
    /// The seconds in which the room is open.
    pub(crate) open: Range<u32>,
    /// The seconds in which its people arrive.
    pub(crate) filling: Range<u32>,
}

impl Meeting {
    pub(crate) fn demand(&self, second: u32) -> Demand {
        let passed = second.clamp(self.filling.start, self.filling.end) - self.filling.start;
        Demand::of(self.activity, self.people * passed / (self.filling.end - self.filling.start))
    }
}

/// A change of the machines. The day selects those that it applies to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NodeEvent {
    /// A machine starts, for the first time or again.
    Start,
    /// All stopped machines start.
    StartAll,
    Crash,
    /// All machines of a zone crash.
    ZoneCrash,
    /// An operator previews a drain, drains the node a little later, and stops it.
    Drain,
}

/// The plan of one day.
#[derive(Debug)]
pub(crate) struct Timetable {
    pub(crate) machines: Vec<Machine>,
    /// By the time at which they open.
    pub(crate) meetings: Vec<Meeting>,
    pub(crate) events: Vec<(u32, NodeEvent)>,
}

impl Timetable {
    pub(crate) fn generate(random: &mut SmallRng) -> Self {
        let machines = machines(random);
        let meetings = meetings(random, &machines);

        let mut events = Vec::new();
        let mut second = random.random_range(60..200);
        while second < DAY_S {
            let kinds = [
                NodeEvent::Start,
                NodeEvent::Start,
                NodeEvent::StartAll,
                NodeEvent::Crash,
                NodeEvent::ZoneCrash,
                NodeEvent::Drain,
            ];
            events.push((second, pick(random, &kinds)));
            second += if random.random_ratio(1, 5) { random.random_range(5..30) } else { random.random_range(65..240) };
        }

        Self { machines, meetings, events }
    }
}

fn machines(random: &mut SmallRng) -> Vec<Machine> {
    let capacity = |random: &mut SmallRng| Capacity {
        cpu_millicores: pick(random, &[1_000, 2_000, 8_000]),
        egress_mbps: pick(random, &[0, 500, 1_000, 1_000, 2_000]),
    };
    let usual = capacity(random);
    let is_mixed = random.random_bool(0.5);
    let has_zones = random.random_bool(0.7);

    let machine = |number: usize, random: &mut SmallRng| Machine {
        capacity: if is_mixed { capacity(random) } else { usual },
        zone: if has_zones { format!("zone-{}", number % 3) } else { String::new() },
        runs_at_start: number < 3 || random.random_bool(0.4),
    };
    (0..random.random_range(4..=7)).map(|number| machine(number, random)).collect()
}

/// Rooms until their meetings would take a random part of the machines' capacity, which may be more than all of it.
fn meetings(random: &mut SmallRng, machines: &[Machine]) -> Vec<Meeting> {
    let mut bells = vec![2];
    while let Some(last) = bells.last().copied().filter(|last| *last < DAY_S) {
        bells.push(last + random.random_range(240..720));
    }

    let wanted = random.random_range(0.2..1.05);
    let people_max = pick(random, &[8, 30, 30, 100]);
    let burst_s = pick(random, &[1, 4, 60]);
    let running: Vec<_> = machines.iter().filter(|machine| machine.runs_at_start).collect();

    let mut meetings = Vec::new();
    let mut used = 0.0;
    for number in 0..ROOMS_MAX {
        let people = random.random_range(2..=people_max);
        let activity = pick(random, &[Activity::Cameras, Activity::Cameras, Activity::Lecture, Activity::Audio]);
        let rooms_per_cluster: f64 =
            running.iter().map(|it| 1.0 / Demand::of(activity, people).share(&it.capacity)).sum();
        used += 1.0 / rooms_per_cluster;
        if used > wanted {
            break;
        }

        let all_day = [2, DAY_S + 30];
        let periods = if random.random_ratio(1, 4) { &all_day[..] } else { &bells[..] };
        for [bell, next] in periods.array_windows() {
            let opens = bell + random.random_range(0..burst_s);
            let arrive = opens + random.random_range(0..60);
            meetings.push(Meeting {
                room: format!("room-{number}").into(),
                limit: pick(random, &[0, 0, people, people.max(30), people.max(50), 100, 1_000]),
                activity,
                people: if random.random_ratio(1, 10) { 0 } else { people },
                is_noticed: random.random_ratio(1, 5),
                is_pinned: random.random_ratio(1, 30),
                open: opens..next - 30,
                filling: arrive..arrive + random.random_range(3..40),
            });
        }
    }

    meetings.sort_by_key(|meeting| meeting.open.start);
    meetings
}

fn pick<T: Copy>(random: &mut SmallRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}
