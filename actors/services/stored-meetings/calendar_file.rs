//! A scheduled meeting as an iCalendar file (RFC 5545).

use super::meeting::StoredMeeting;
use super::schedule::{Day, Schedule, is_nth_weekday, week_of_month};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// Longest line without its end, bytes (§3.1).
const LINE_BYTES_MAX: usize = 75;
/// Years for which the file lists the changes of the clocks, unless a yearly rule describes them.
const ZONE_YEARS: i16 = 12;
const LOCAL_TIME: &str = "%Y%m%dT%H%M%S";

/// The file, with `url` as the place; `None` for a meeting without a date.
pub fn calendar_file(meeting: &StoredMeeting, url: &str, dial_in: &str) -> Option<String> {
    let schedule = meeting.schedule()?;
    let zone = schedule.zone.iana_name()?;
    let start = schedule.start;
    let end = Timestamp::from_second(schedule.start_on(start.date())?.as_second() + schedule.seconds()).ok()?;
    let local_end = schedule.zone.to_datetime(end);
    let id = Sha256::digest(format!("{} {}", meeting.created_ms(), meeting.room));
    let changed_ms = meeting.invitation_changed_ms();
    let mut lines = Vec::from(
        ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Starling//Meetings//EN", "BEGIN:VTIMEZONE"].map(String::from),
    );

    lines.push(format!("TZID:{zone}"));
    lines.extend(observances(&schedule)?);
    lines.extend([
        "END:VTIMEZONE".into(),
        "BEGIN:VEVENT".into(),
        // With the same id and a higher sequence, a second import changes the event instead of adding one.
        format!("UID:{:032x}", u128::from_be_bytes(*id.first_chunk()?)),
        format!("SEQUENCE:{}", (changed_ms - meeting.created_ms()).max(0) / 1_000),
        format!("DTSTAMP:{}Z", Timestamp::from_millisecond(changed_ms).ok()?.strftime(LOCAL_TIME)),
        format!("DTSTART;TZID={zone}:{}", start.strftime(LOCAL_TIME)),
        // More calendars read an end than a duration, but a local end is ambiguous if the clocks change during the meeting.
        if local_end.duration_since(start).as_secs() == schedule.seconds() {
            format!("DTEND;TZID={zone}:{}", local_end.strftime(LOCAL_TIME))
        } else {
            format!("DURATION:PT{}M", schedule.seconds() / 60)
        },
        format!("SUMMARY:{}", escaped(meeting.title().unwrap_or(&meeting.room))),
        format!("LOCATION:{}", escaped(url)),
        format!("DESCRIPTION:{}{}", escaped(url), escaped(dial_in)),
        format!("URL:{url}"),
    ]);

    lines.extend(schedule.rule().map(|rule| format!("RRULE:{rule}")));
    lines.extend(["END:VEVENT", "END:VCALENDAR"].map(String::from));
    Some(lines.iter().map(|line| folded(line)).collect())
}

/// The definition of the time zone (§3.6.5), from the year before the start. Outlook reads only yearly rules.
fn observances(schedule: &Schedule) -> Option<Vec<String>> {
    let zone = &schedule.zone;
    let first_year = schedule.start.year() - 1;
    let since = DateTime::new(first_year, 1, 1, 0, 0, 0, 0).ok()?;
    let first = zone.to_offset(zone.to_timestamp(since).ok()?);

    let mut changes: BTreeMap<(Offset, Offset), Vec<DateTime>> = BTreeMap::new();
    let mut before = first;
    for change in zone.following(zone.to_timestamp(since).ok()?) {
        let onset = before.to_datetime(change.timestamp());
        if onset.year() >= first_year + ZONE_YEARS {
            break;
        }
        changes.entry((before, change.offset())).or_default().push(onset);
        before = change.offset();
    }

    if changes.values().flatten().all(|onset| onset.year() > first_year) {
        changes.insert((first, first), vec![since]);
    }

    let mut lines = Vec::new();
    for ((from, to), onsets) in changes {
        let kind = if to > from { "DAYLIGHT" } else { "STANDARD" };
        let rule = yearly_rule(&onsets);
        for onset in onsets.iter().take(if rule.is_some() { 1 } else { usize::MAX }) {
            lines.extend([
                format!("BEGIN:{kind}"),
                format!("DTSTART:{}", onset.strftime(LOCAL_TIME)),
                format!("TZOFFSETFROM:{}", utc_offset(from)),
                format!("TZOFFSETTO:{}", utc_offset(to)),
            ]);
            lines.extend(rule.clone());
            lines.push(format!("END:{kind}"));
        }
    }

    Some(lines)
}

/// The rule of a change that takes place every year, such as on the last Sunday of March.
fn yearly_rule(onsets: &[DateTime]) -> Option<String> {
    let first = onsets.first()?;
    if onsets.len() != ZONE_YEARS as usize {
        return None;
    }

    let fits = |nth: &i8| {
        onsets.iter().all(|onset| {
            (onset.month(), onset.time()) == (first.month(), first.time())
                && is_nth_weekday(onset.date(), *nth, first.weekday())
        })
    };
    let nth = [week_of_month(first.date()), -1].into_iter().find(fits)?;

    Some(format!("RRULE:FREQ=YEARLY;BYMONTH={};BYDAY={nth}{}", first.month(), Day::of(first.date()).code()))
}

fn utc_offset(offset: Offset) -> String {
    let minutes = offset.seconds() / 60;
    format!("{:+05}", minutes / 60 * 100 + minutes % 60)
}

/// §3.3.11. Some readers also end a line at Unicode's separators.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace(';', "\\;").replace(',', "\\,").replace(['\n', '\u{2028}', '\u{2029}'], "\\n")
}

/// A line with its end, folded between characters.
fn folded(line: &str) -> String {
    let mut text = String::new();
    let mut bytes = 0;
    for letter in line.chars() {
        if bytes + letter.len_utf8() > LINE_BYTES_MAX {
            text.push_str("\r\n ");
            bytes = 1;
        }
        text.push(letter);
        bytes += letter.len_utf8();
    }

    text + "\r\n"
}
