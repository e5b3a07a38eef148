//! The date and recurrence of a meeting. Times are local, so that a series keeps its hour when summer time begins or ends.

use jiff::civil::{Date, DateTime, Weekday};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

const MINUTES: RangeInclusive<u32> = 1..=1_440;
const INTERVALS: RangeInclusive<u32> = 1..=52;
const YEARS: RangeInclusive<i16> = 2000..=2099;

/// A schedule, as requests and the table have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Schedule"))]
pub struct ScheduleFields {
    /// Local time, such as `2027-03-01T10:00`.
    start: String,
    /// Name in the IANA database.
    time_zone: String,
    minutes: u32,
    repeat: Option<Repeat>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Repeat {
    every: Period,
    interval: Option<u32>,
    #[serde(default)]
    weekdays: BTreeSet<Day>,
    /// Last local date.
    until: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(ts_rs::TS))]
enum Period {
    Day,
    Week,
    /// On the start's day of the month, or on the last day of a shorter month.
    Month,
    /// Such as on the second Tuesday. A fifth one counts as the last.
    MonthByWeekday,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Weekday"))]
pub(super) enum Day {
    Mo,
    Tu,
    We,
    Th,
    Fr,
    Sa,
    Su,
}

impl Day {
    pub(super) fn of(date: Date) -> Self {
        match date.weekday() {
            Weekday::Monday => Self::Mo,
            Weekday::Tuesday => Self::Tu,
            Weekday::Wednesday => Self::We,
            Weekday::Thursday => Self::Th,
            Weekday::Friday => Self::Fr,
            Weekday::Saturday => Self::Sa,
            Weekday::Sunday => Self::Su,
        }
    }

    /// The name in iCalendar.
    pub(super) fn code(self) -> String {
        format!("{self:?}").to_uppercase()
    }
}

/// A valid schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// The schedule as its owner has written it.
    pub fields: ScheduleFields,
    pub(super) start: DateTime,
    pub(super) zone: TimeZone,
    /// No meeting starts after this date.
    last_date: Date,
}

impl TryFrom<ScheduleFields> for Schedule {
    type Error = String;

    fn try_from(mut fields: ScheduleFields) -> Result<Self, String> {
        let ScheduleFields { start: text, time_zone, minutes, repeat } = &mut fields;
        let start =
            ["%Y-%m-%dT%H:%M", "%Y-%m-%dT%H:%M:00"].iter().find_map(|form| DateTime::strptime(form, &*text).ok());
        let start = start.filter(|start| YEARS.contains(&start.year())).ok_or_else(|| {
            format!("start is {text:?}, but must be a local time from 2000 to 2099, such as 2027-03-01T10:00")
        })?;
        let zone = TimeZone::get(time_zone).ok().filter(|zone| zone.iana_name().is_some());
        let zone =
            zone.ok_or_else(|| format!("time_zone is {time_zone:?}, but must be a name such as Europe/Berlin"))?;
        if !zone.to_timestamp(start).is_ok_and(|instant| zone.to_datetime(instant) == start) {
            return Err(format!("start {text} does not exist in {time_zone}, because the clocks go forward"));
        }

        check_range("minutes", *minutes, &MINUTES)?;
        let last_date = repeat.as_mut().map_or(Ok(start.date()), |repeat| repeat.complete(start.date()))?;
        *text = start.strftime("%Y-%m-%dT%H:%M").to_string();
        *time_zone = zone.iana_name().unwrap_or_default().to_owned();
        Ok(Self { fields, start, zone, last_date })
    }
}

impl Schedule {
    pub(super) fn seconds(&self) -> i64 {
        i64::from(self.fields.minutes) * 60
    }

    /// Start of the first meeting that has not ended at this time. Both are seconds since the epoch.
    pub fn next_start(&self, now_s: i64) -> Option<i64> {
        let since_s = now_s - self.seconds();
        let first = self.start.date();
        let from = self.zone.to_datetime(Timestamp::from_second(since_s).ok()?).date().max(first);
        from.series(1.day())
            .take_while(|date| *date <= self.last_date)
            .filter(|date| self.fields.repeat.as_ref().is_none_or(|repeat| repeat.includes(first, *date)))
            .filter_map(|date| self.start_on(date))
            .map(Timestamp::as_second)
            .find(|start_s| *start_s > since_s)
    }

    pub(super) fn start_on(&self, date: Date) -> Option<Timestamp> {
        self.zone.to_timestamp(date.to_datetime(self.start.time())).ok()
    }

    /// The value of `RRULE` (RFC 5545 §3.3.10).
    pub(super) fn rule(&self) -> Option<String> {
        let repeat = self.fields.repeat.as_ref()?;
        let first = self.start.date();
        let pattern = match repeat.every {
            Period::Day => "DAILY".to_owned(),
            Period::Week => {
                format!(
                    "WEEKLY;WKST=MO;BYDAY={}",
                    Vec::from_iter(repeat.weekdays.iter().map(|day| day.code())).join(",")
                )
            }
            Period::Month if first.day() <= 28 => format!("MONTHLY;BYMONTHDAY={}", first.day()),
            Period::Month if first.day() == 31 => "MONTHLY;BYMONTHDAY=-1".to_owned(),
            Period::Month => {
                format!("MONTHLY;BYMONTHDAY=28,29{};BYSETPOS=-1", if first.day() == 30 { ",30" } else { "" })
            }
            Period::MonthByWeekday => format!("MONTHLY;BYDAY={}{}", week_of_month(first), Day::of(first).code()),
        };

        let until = repeat.until.as_ref().and_then(|_| self.start_on(self.last_date));
        let until = until.map(|last| last.strftime(";UNTIL=%Y%m%dT%H%M%SZ").to_string()).unwrap_or_default();
        Some(format!("FREQ={pattern};INTERVAL={}{until}", repeat.interval.unwrap_or(1)))
    }
}

impl Repeat {
    /// Checks the fields and adds their defaults. Returns the last date of the series.
    fn complete(&mut self, first: Date) -> Result<Date, String> {
        check_range("repeat.interval", *self.interval.get_or_insert(1), &INTERVALS)?;
        match (self.every, self.weekdays.is_empty()) {
            (Period::Week, true) => self.weekdays = [Day::of(first)].into(),
            (Period::Week, false) if !self.weekdays.contains(&Day::of(first)) => {
                return Err(format!("repeat.weekdays must include the day of start, a {:?}", first.weekday()));
            }
            (Period::Week, _) | (_, true) => {}
            _ => return Err("repeat.weekdays needs \"every\": \"week\"".into()),
        }

        let Some(until) = &self.until else { return Ok(Date::MAX) };
        let last = Date::strptime("%Y-%m-%d", until).ok().filter(|last| *last >= first && YEARS.contains(&last.year()));
        last.ok_or_else(|| format!("repeat.until is {until:?}, but must be a date from {first} to 2099-12-31"))
    }

    fn includes(&self, first: Date, date: Date) -> bool {
        let days = date.duration_since(first).as_hours() / 24;
        let months = i64::from(date.year() - first.year()) * 12 + i64::from(date.month() - first.month());
        let (periods, is_the_day) = match self.every {
            Period::Day => (days, true),
            Period::Week => ((days + Day::of(first) as i64) / 7, self.weekdays.contains(&Day::of(date))),
            Period::Month => (months, date.day() == first.day().min(date.days_in_month())),
            Period::MonthByWeekday => (months, is_nth_weekday(date, week_of_month(first), first.weekday())),
        };
        is_the_day && periods % i64::from(self.interval.unwrap_or(1)) == 0
    }
}

/// 1 to 4, or -1 for the last.
pub(super) fn week_of_month(date: Date) -> i8 {
    if date.day() > 28 { -1 } else { (date.day() + 6) / 7 }
}

pub(super) fn is_nth_weekday(date: Date, nth: i8, weekday: Weekday) -> bool {
    date.nth_weekday_of_month(nth, weekday).is_ok_and(|found| found == date)
}

fn check_range(name: &str, value: u32, range: &RangeInclusive<u32>) -> Result<(), String> {
    let error = || format!("{name} is {value}, but must be from {} to {}", range.start(), range.end());
    range.contains(&value).then_some(()).ok_or_else(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typescript_is_up_to_date() {
        let mut types = starling_typescript::TypeScript::default();
        types.add::<ScheduleFields>();
        types.check("schedule");
    }
}
