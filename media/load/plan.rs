//! The plan of a test: its people, their rooms and its limits. People have numbers, and fill one room after the other.

use crate::error::Error;
use crate::preset::Preset;
use serde::{Deserialize, Serialize};
use starling_crowd::{Behaviour, Equipment, Microphone, SIMULCAST, Tile};
use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::time::Duration;

const PEOPLE_MAX: usize = 200_000;
const PUBLISHERS_MAX: usize = 100;
/// Longest test, and longest time for its joins.
const DAY: Duration = Duration::from_secs(86_400);
const SECOND: Duration = Duration::from_secs(1);
/// livekit-client's rate for a microphone, bits per second.
const AUDIO_BPS: u32 = 48_000;

/// Everything on which the generators of a test agree. The fields are the flags of the same names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// Kind of the rooms.
    pub preset: Preset,
    /// People; with `until_limit`, the most.
    pub people: usize,
    /// Rooms; without it, rooms have the preset's size.
    pub rooms: Option<usize>,
    /// People of each room who publish.
    pub publishers: usize,
    /// Publishers of each room who speak.
    #[serde(default = "one_speaker")]
    pub speakers: usize,
    /// Heights of the tiles; the last one repeats. Empty without cameras.
    pub tiles: Vec<u16>,
    /// Time between two chat messages of a room; zero for none.
    pub chat_interval: Duration,
    /// Joins per second.
    pub join_rate: f64,
    /// Length of the measurement; with `until_limit`, the longest time of the whole test.
    pub duration: Duration,
    /// Adds people until quality falls.
    pub until_limit: bool,
    /// Length of each measurement of `until_limit`.
    pub step_time: Duration,
    /// Highest acceptable loss, percent.
    pub max_loss: f64,
    /// Highest acceptable delay of 95 % of the packets.
    pub max_delay: Duration,
    /// Start of the rooms' names.
    pub room_prefix: String,
}

/// The plans of older generators have no such field.
const fn one_speaker() -> usize {
    1
}

/// Refuses a value outside of its range.
pub(crate) fn within<T: PartialOrd + Debug>(flag: &str, value: T, range: RangeInclusive<T>) -> Result<(), Error> {
    if range.contains(&value) {
        return Ok(());
    }
    Err(Error::Flag(format!("{flag} is {value:?}, and must be from {:?} to {:?}", range.start(), range.end())))
}

impl Plan {
    /// Checks all values.
    ///
    /// # Errors
    /// [`Error::Flag`] with the flag and its limits.
    pub fn check(&self) -> Result<(), Error> {
        within("--people", self.people, 1..=PEOPLE_MAX)?;
        within("--rooms", self.rooms.unwrap_or(1), 1..=self.people)?;
        within("--publishers", self.publishers, 0..=PUBLISHERS_MAX)?;
        within("--speakers", self.speakers, 0..=self.publishers.max(1))?;
        self.tiles.iter().try_for_each(|height| within("a height of --tiles", *height, 16..=4_320))?;
        within("--join-rate", self.join_rate, (self.people as f64 / DAY.as_secs_f64()).max(0.1)..=10_000.0)?;
        within("--duration", self.duration, SECOND..=DAY)?;
        within("--max-loss", self.max_loss, 0.0..=100.0)?;
        within("--max-delay", self.max_delay, Duration::from_millis(1)..=DAY)?;

        if !self.chat_interval.is_zero() {
            within("--chat-interval", self.chat_interval, Duration::from_millis(10)..=DAY)?;
        }

        if self.until_limit {
            within("--step-time", self.step_time, SECOND..=DAY)?;
            within("--duration of --until-limit", self.duration, self.step_time + 5 * SECOND..=DAY)?;
        }

        if self.publishers > 0 && self.tracks_of(self.people) == 0 {
            return Err(Error::Flag(
                "nobody receives media in rooms of one: add --people, or set --publishers 0".into(),
            ));
        }
        if self.preset == Preset::Audio && !self.tiles.is_empty() {
            return Err(Error::Flag("--tiles needs cameras, and the preset audio has none".into()));
        }

        within("the length of --room-prefix", self.room_prefix.len(), 1..=64)?;
        if !self.room_prefix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(Error::Flag("--room-prefix may have only letters, digits, - and _".into()));
        }
        Ok(())
    }

    /// Time in which so many people start to join.
    pub(crate) fn join_time(&self, people: usize) -> Duration {
        Duration::from_secs_f64(people as f64 / self.join_rate)
    }

    fn room_of(&self, number: usize) -> usize {
        self.rooms.map_or(number / self.preset.room_size(), |rooms| number * rooms / self.people)
    }

    /// Number of the first person of a room.
    fn first_of(&self, room: usize) -> usize {
        let first = self.rooms.map_or(room * self.preset.room_size(), |rooms| (room * self.people).div_ceil(rooms));
        first.min(self.people)
    }

    /// Rooms of the first people.
    pub(crate) fn rooms_of(&self, people: usize) -> usize {
        people.checked_sub(1).map_or(0, |last| self.room_of(last) + 1)
    }

    pub(crate) fn room_name(&self, room: usize) -> String {
        format!("{}-{}", self.room_prefix, room + 1)
    }

    pub(crate) fn has_room(&self, name: &str) -> bool {
        let room = name.rsplit('-').next().and_then(|number| number.parse::<usize>().ok()?.checked_sub(1));
        room.is_some_and(|room| room < self.rooms_of(self.people) && self.room_name(room) == name)
    }

    /// Tracks that the first people receive together.
    pub(crate) fn tracks_of(&self, people: usize) -> u64 {
        let size = |room| self.first_of(room + 1).min(people) - self.first_of(room);
        let pairs: usize =
            (0..self.rooms_of(people)).map(size).map(|size| size.min(self.publishers) * (size - 1)).sum();
        pairs as u64 * if self.tiles.is_empty() { 1 } else { 2 }
    }

    /// Room, tracks and behaviour of a person.
    pub(crate) fn person(&self, number: usize) -> (String, Equipment, Behaviour) {
        let room = self.room_of(number);
        let seat = number - self.first_of(room);
        let size = self.first_of(room + 1) - self.first_of(room);
        let publishes = seat < self.publishers;
        let client = Equipment {
            identity: format!("person-{}", number + 1),
            microphone: publishes.then_some(Microphone {
                bitrate: AUDIO_BPS,
                has_red: true,
                speaks: seat < self.speakers,
            }),
            camera: if publishes && !self.tiles.is_empty() { SIMULCAST } else { &[] },
        };

        let tile = |height: &u16| Tile { width: (u32::from(*height) * 16 / 9) as u16, height: *height };
        let behaviour = Behaviour {
            seat: seat as u32,
            tiles: self.tiles.iter().map(tile).collect(),
            layers: SIMULCAST,
            chat_interval: Some(self.chat_interval * size as u32).filter(|interval| !interval.is_zero()),
            line_bps: None,
        };
        (self.room_name(room), client, behaviour)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn plan(preset: Preset, people: usize) -> Plan {
        Plan {
            preset,
            people,
            rooms: None,
            publishers: preset.publishers(),
            speakers: 1,
            tiles: preset.tiles().into(),
            chat_interval: 10 * SECOND,
            join_rate: 100.0,
            duration: 600 * SECOND,
            until_limit: false,
            step_time: 4 * SECOND,
            max_loss: 1.0,
            max_delay: Duration::from_millis(200),
            room_prefix: "test".into(),
        }
    }

    #[test]
    fn people_fill_exactly_the_given_rooms_evenly() {
        let plan = Plan { rooms: Some(4), ..plan(Preset::Audio, 10) };
        let seats: Vec<_> =
            (0..10).map(|number| plan.person(number)).map(|(room, _, own)| format!("{room}/{}", own.seat)).collect();
        assert_eq!(seats.join(" ").replace("test-", ""), "1/0 1/1 1/2 2/0 2/1 3/0 3/1 3/2 4/0 4/1");
        assert_eq!((plan.tracks_of(10), plan.tracks_of(4), plan.rooms_of(4)), (6 + 2 + 6 + 2, 6, 2));
    }

    #[test]
    fn only_publishers_count_for_the_expected_tracks() {
        let plan = plan(Preset::Lecture, 150);
        assert_eq!(plan.tracks_of(150), 2 * (99 + 49));
        assert_eq!([0, 1, 100].map(|number| plan.person(number).1.camera.len()), [3, 0, 3]);
    }

    #[test]
    fn similar_names_are_not_rooms_of_the_test() {
        let plan = plan(Preset::Call, 4);
        let own =
            ["test-1", "test-2", "test-3", "test-0", "test-01", "test-x-1", "test"].map(|name| plan.has_room(name));
        assert_eq!(own, [true, true, false, false, false, false, false]);
    }

    #[test]
    fn wrong_values_are_refused_with_flag_and_limits() {
        let good = plan(Preset::Audio, 10);
        good.check().unwrap();
        for (plan, text) in [
            (Plan { people: 0, ..good.clone() }, "--people is 0, and must be from 1 to 200000"),
            (Plan { rooms: Some(11), ..good.clone() }, "--rooms is 11, and must be from 1 to 10"),
            (Plan { speakers: 5, ..good.clone() }, "--speakers is 5, and must be from 0 to 4"),
            (Plan { join_rate: f64::NAN, ..good.clone() }, "--join-rate is NaN"),
            (Plan { duration: 2 * DAY, ..good.clone() }, "--duration is 172800s"),
            (
                Plan { duration: 5 * SECOND, until_limit: true, ..good.clone() },
                "--duration of --until-limit is 5s, and must be from 9s",
            ),
            (Plan { rooms: Some(10), ..good.clone() }, "nobody receives media"),
            (Plan { tiles: vec![360], ..good.clone() }, "--tiles needs cameras"),
            (Plan { room_prefix: "a b".into(), ..good }, "--room-prefix may have"),
        ] {
            let error = plan.check().unwrap_err().to_string();
            assert!(error.starts_with(text), "{error}");
        }
    }
}
