//! Weekly schedules of minimum sizes.

use std::fmt;
use std::str::FromStr;

const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const DAY_MINUTES: u16 = 24 * 60;

/// A part of a schedule cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    /// Unknown name of a day.
    #[error("{0:?} is not a day or a range of days, such as \"sat\" or \"mon-fri\"")]
    Day(String),
    /// Not hours and minutes.
    #[error("{0:?} is not a time from \"00:00\" to \"24:00\"")]
    Time(String),
    /// Unknown name of a time zone.
    #[error("{0:?} is not the name of a time zone, such as \"UTC\" or \"Europe/Berlin\"")]
    Zone(String),
}

/// A time zone of the IANA database, which is part of the binary.
#[derive(Clone, Debug, PartialEq)]
pub struct TimeZone(jiff::tz::TimeZone);

impl Default for TimeZone {
    fn default() -> Self {
        Self(jiff::tz::TimeZone::UTC)
    }
}

impl FromStr for TimeZone {
    type Err = ScheduleError;

    fn from_str(name: &str) -> Result<Self, ScheduleError> {
        jiff::tz::TimeZone::get(name).map(Self).map_err(|_| ScheduleError::Zone(name.to_owned()))
    }
}

impl TimeZone {
    /// The local day, from 0 for Monday, and time.
    fn local(&self, unix_ms: i64) -> (usize, TimeOfDay) {
        let local = self.0.to_datetime(jiff::Timestamp::from_millisecond(unix_ms).unwrap_or_default());
        let minutes = u16::from(local.hour().unsigned_abs()) * 60 + u16::from(local.minute().unsigned_abs());
        (local.weekday().to_monday_zero_offset().unsigned_abs().into(), TimeOfDay(minutes))
    }
}

/// Days of the week, from Monday.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Days([bool; 7]);

impl FromStr for Days {
    type Err = ScheduleError;

    /// Parses days and ranges with commas between them, such as `mon-wed,sat`. A range may pass the end of the week.
    fn from_str(text: &str) -> Result<Self, ScheduleError> {
        let day = |name: &str| {
            let name = name.trim().to_ascii_lowercase();
            DAYS.iter().position(|day| name.len() >= 3 && day.starts_with(&name))
        };

        let mut days = [false; 7];
        for range in text.split(',') {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = day(first).zip(day(last)).ok_or_else(|| ScheduleError::Day(range.trim().to_owned()))?;
            for offset in 0..=(last + 7 - first) % 7 {
                days[(first + offset) % 7] = true;
            }
        }

        Ok(Self(days))
    }
}

/// Minutes since midnight, up to 24:00.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimeOfDay(u16);

impl FromStr for TimeOfDay {
    type Err = ScheduleError;

    fn from_str(text: &str) -> Result<Self, ScheduleError> {
        let minutes = text.split_once(':').filter(|(_, minutes)| minutes.len() == 2).and_then(|(hours, minutes)| {
            let hours = hours.parse::<u8>().ok()?;
            let minutes = minutes.parse::<u8>().ok()?;
            (minutes < 60).then_some(u16::from(hours) * 60 + u16::from(minutes))
        });
        minutes.filter(|minutes| *minutes <= DAY_MINUTES).map(Self).ok_or_else(|| ScheduleError::Time(text.to_owned()))
    }
}

impl fmt::Display for TimeOfDay {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:02}:{:02}", self.0 / 60, self.0 % 60)
    }
}

/// A minimum size for some hours of some days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// Days on which it starts.
    pub days: Days,
    /// Local time of its start.
    pub from: TimeOfDay,
    /// Local time of its end; on the next day if it is before `from`.
    pub to: TimeOfDay,
    /// Fewest nodes.
    pub min: u32,
}

impl Period {
    pub(crate) fn contains(&self, zone: &TimeZone, unix_ms: i64) -> bool {
        let (day, time) = zone.local(unix_ms);
        let Days(days) = self.days;
        if self.from < self.to {
            days[day] && (self.from..self.to).contains(&time)
        } else {
            days[day] && time >= self.from || days[(day + 6) % 7] && time < self.to
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(days: &str, from: &str, to: &str, zone: &str, at: &str) -> bool {
        let period =
            Period { days: days.parse().unwrap(), from: from.parse().unwrap(), to: to.parse().unwrap(), min: 1 };
        period.contains(&zone.parse().unwrap(), at.parse::<jiff::Timestamp>().unwrap().as_millisecond())
    }

    #[test]
    fn period_follows_summer_time() {
        let office = |at| contains("mon-fri", "8:00", "18:00", "Europe/Berlin", at);
        assert!(!office("2026-03-27T06:59:59Z") && office("2026-03-27T07:00:00Z"), "Friday, in winter time");
        assert!(!office("2026-03-28T10:00:00Z"), "Saturday");
        assert!(office("2026-03-30T06:00:00Z") && !office("2026-03-30T16:00:00Z"), "Monday, in summer time");
    }

    #[test]
    fn period_over_midnight_belongs_to_the_day_of_its_start() {
        let night = |at| contains("Sunday", "22:00", "02:00", "UTC", at);
        assert!(night("2026-03-29T23:00:00Z") && night("2026-03-30T01:59:00Z"));
        assert!(!night("2026-03-29T01:00:00Z") && !night("2026-03-30T23:00:00Z"));
        assert!(contains("sun", "00:00", "24:00", "UTC", "2026-03-29T23:59:59Z"));
    }

    #[test]
    fn days_and_times_are_read_or_named_in_the_error() {
        assert_eq!("sat-mon, wed".parse(), Ok(Days([true, false, true, false, false, true, true])));
        for wrong in ["", "mo", "mon-", "1-5", "weekdays"] {
            assert_eq!(wrong.parse::<Days>(), Err(ScheduleError::Day(wrong.into())));
        }
        for wrong in ["8", "8:5", "24:01", "08:60", "8am", "08:00:00"] {
            assert_eq!(wrong.parse::<TimeOfDay>(), Err(ScheduleError::Time(wrong.into())));
        }
        assert_eq!("Berlin".parse::<TimeZone>(), Err(ScheduleError::Zone("Berlin".into())));
    }
}
