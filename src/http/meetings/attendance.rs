//! `GET /meet/meetings/{room}/attendance`: the participants of each session of a meeting, from the reports of its rooms.

use super::ownership::{LoggedIn, own_meeting};
use super::presence::{RoomAttendance, running_room};
use super::refusal::MeetingRefusal;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use serde_json::json;
use starling_access::OwnerAction;
use starling_meeting::breakouts::{main_room, room_name};
use starling_objects::{Attendance, Report};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_stored_meetings::StoredMeeting;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Reports that are read at the same time.
const PARALLEL_READS: usize = 16;

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct SessionList {
    /// Newest first.
    sessions: Vec<Session>,
}

/// One time that a meeting took place. Times are seconds since the epoch.
#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "AttendedSession"))]
pub(super) struct Session {
    started_at: i64,
    ended_at: Option<i64>,
    pub(super) people: Vec<Person>,
}

#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Attendee"))]
pub(super) struct Person {
    #[cfg_attr(test, ts(as = "String"))]
    identity: ParticipantIdentity,
    name: String,
    /// Other names that the person had in this session.
    earlier_names: BTreeSet<String>,
    joined_at: i64,
    left_at: Option<i64>,
    seconds: i64,
}

/// Lists the sessions, the newest first.
pub(super) async fn list(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let meeting = own_meeting(&state, &user, &room, OwnerAction::Read).await?;
    Ok(json(StatusCode::OK, &json!(SessionList { sessions: sessions(read_rooms(&state, &meeting).await?) })))
}

/// Running rooms come first, so that a room which ends meanwhile is found by its report.
async fn read_rooms(state: &HttpState, meeting: &StoredMeeting) -> Result<Vec<RoomAttendance>, Refusal> {
    let numbers: BTreeSet<usize> = meeting.rooms.values().map(|(_, number)| *number).chain([0]).collect();
    let running = stream::iter(numbers).map(|number| running_room(state, room_name(&meeting.room, number)));
    let mut found: Vec<RoomAttendance> = running.buffered(PARALLEL_READS).try_collect().await?;
    let mut ended: BTreeSet<String> = meeting.rooms.keys().cloned().collect();
    for report in found.iter().filter_map(|room| room.report.as_ref()) {
        ended.remove(&report.sid);
    }

    let rooms = state.rooms()?;
    let reports = stream::iter(ended).map(|sid| async move { rooms.objects().report(&sid).await });
    let reports: Vec<Option<Report>> = reports.buffered(PARALLEL_READS).try_collect().await?;
    found.extend(reports.into_iter().map(|report| RoomAttendance { report, present: BTreeSet::new() }));
    found.retain(|room| room.report.as_ref().is_some_and(|it| meeting.took_place_in(&it.sid, it.started_ms)));
    Ok(found)
}

/// Each main room is a session, to which the breakout rooms belong that opened before the next one.
fn sessions(rooms: Vec<RoomAttendance>) -> Vec<Session> {
    let mut rooms: Vec<_> = rooms.into_iter().filter_map(|room| Some((room.report?, room.present))).collect();
    rooms.sort_by_key(|(report, _)| report.started_ms);
    let groups = rooms.chunk_by(|_, (next, _)| main_room(&next.room).is_some());
    // The report of the oldest main room expires before those of its breakout rooms.
    groups.filter(|rooms| main_room(&rooms[0].0.room).is_none()).map(session).rev().collect()
}

pub(super) fn session(rooms: &[(Report, BTreeSet<String>)]) -> Session {
    let mut stays: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for stay in rooms.iter().flat_map(|(report, _)| &report.participants) {
        stays.entry(stay.person()).or_default().push(stay);
    }

    let people = stays.into_values().filter_map(|mut stays| {
        stays.sort_by_key(|stay| stay.joined_ms);
        let last = stays.iter().max_by_key(|stay| stay.left_ms)?;
        let is_present =
            rooms.iter().any(|(_, present)| stays.iter().any(|stay| present.contains(stay.identity.as_str())));
        let names = stays.iter().flat_map(|stay| stay.earlier_names.iter().chain([&stay.name]));
        Some(Person {
            identity: stays.first()?.identity.clone(),
            name: last.name.clone(),
            earlier_names: names.filter(|name| **name != last.name).cloned().collect(),
            joined_at: stays.iter().map(|stay| stay.joined_ms).min()? / 1_000,
            left_at: (!is_present).then_some(last.left_ms / 1_000),
            seconds: (present_ms(&stays) + 500) / 1_000,
        })
    });

    let mut people: Vec<Person> = people.collect();
    people.sort_by_key(|person| person.joined_at);
    let left_at: Option<Vec<i64>> = people.iter().map(|person| person.left_at).collect();
    Session {
        started_at: rooms.first().map_or(0, |(report, _)| report.started_ms / 1_000),
        ended_at: left_at.and_then(|times| times.into_iter().max()),
        people,
    }
}

/// The time of a person's stays, which are ordered by their joins. Time on two devices counts once.
fn present_ms(stays: &[&Attendance]) -> i64 {
    let mut covered_ms = 0;
    let mut end_ms = 0;
    for stay in stays {
        covered_ms += (stay.left_ms - stay.joined_ms.max(end_ms)).max(0);
        end_ms = end_ms.max(stay.left_ms);
    }

    covered_ms.min(stays.iter().map(|stay| stay.present_ms).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A room with stays of identity, join, leave and seconds.
    fn room(name: &str, started_s: i64, stays: &[(&str, i64, i64, i64)], present: &[&str]) -> RoomAttendance {
        let stay = |&(identity, joined_s, left_s, seconds): &(&str, i64, i64, i64)| Attendance {
            identity: identity.into(),
            name: identity.to_uppercase(),
            joined_ms: joined_s * 1_000,
            left_ms: left_s * 1_000,
            present_ms: seconds * 1_000,
            ..Attendance::default()
        };

        let participants = stays.iter().map(stay).collect();
        let report = Report { room: name.into(), started_ms: started_s * 1_000, participants, ..Report::default() };
        RoomAttendance { report: Some(report), present: present.iter().map(|&it| it.to_owned()).collect() }
    }

    #[test]
    fn devices_of_one_account_share_a_row_and_their_time() {
        let mut both = room("a", 100, &[("laptop", 100, 160, 60), ("phone", 130, 200, 70)], &[]);
        for stay in &mut both.report.as_mut().unwrap().participants {
            stay.account = "password:ada".into();
        }
        let seconds: Vec<i64> = sessions(vec![both])[0].people.iter().map(|person| person.seconds).collect();
        assert_eq!(seconds, [100]);
    }

    #[test]
    fn time_in_breakout_rooms_counts_for_their_session() {
        let rooms = vec![
            room("a/breakout-1", 510, &[("cem", 510, 530, 20)], &["cem"]),
            room("a", 100, &[("ada", 100, 200, 100), ("cem", 110, 190, 50)], &[]),
            room("a/breakout-2", 120, &[("cem", 120, 150, 30)], &[]),
            room("a", 500, &[("cem", 500, 510, 10)], &[]),
            room("a/breakout-1", 20, &[("eve", 20, 30, 10)], &[]),
            RoomAttendance::default(),
        ];

        let person = |identity: &str, joined_at, left_at, seconds| Person {
            identity: identity.into(),
            name: identity.to_uppercase(),
            earlier_names: BTreeSet::new(),
            joined_at,
            left_at,
            seconds,
        };

        let earlier = vec![person("ada", 100, Some(200), 100), person("cem", 110, Some(190), 80)];
        let expected = [
            Session { started_at: 500, ended_at: None, people: vec![person("cem", 500, None, 30)] },
            Session { started_at: 100, ended_at: Some(200), people: earlier },
        ];
        assert_eq!(sessions(rooms), expected);
    }
}
