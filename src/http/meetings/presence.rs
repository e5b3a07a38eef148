//! The people in running rooms, and the removal of one user from them.

use super::authors::entitled_authors;
use super::settings::{ask_room, is_success};
use crate::http::door::standing::devices_in;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use serde_json::json;
use starling_meeting::method::{AttendanceMethod, InternalMethod};
use starling_meeting::{Caller, TokenFacts};
use starling_node::{RoomCall, Unavailable};
use starling_objects::Report;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::clock;
use std::collections::BTreeSet;

/// Rooms that are asked at the same time.
const PARALLEL_CALLS: usize = 16;

/// The report of a room that has ended, or the answer of a running one to `attendance/state`.
#[derive(Debug, Default, Deserialize)]
pub(super) struct RoomAttendance {
    /// `None` if nobody has joined.
    pub(super) report: Option<Report>,
    /// Identities of the participants who are in the room now.
    pub(super) present: BTreeSet<String>,
}

/// An account's part in a running room.
#[derive(Debug)]
pub(crate) struct Visit {
    pub(crate) room: RoomName,
    account: String,
    /// Identities of the devices in the room and its waiting room.
    connected: Vec<ParticipantIdentity>,
    /// Identities of the devices that have entered and gone. The room would admit them again.
    gone: Vec<ParticipantIdentity>,
}

impl Visit {
    /// Whether a device is in the room or its waiting room.
    pub(crate) fn is_connected(&self) -> bool {
        !self.connected.is_empty()
    }

    /// Removes the person as a host does, which also ends its admission and its tokens for the room.
    pub(crate) async fn end(&self, state: &HttpState) -> Result<(), Refusal> {
        let rooms = state.rooms()?;
        for identity in &self.connected {
            rooms.remove_participant(&self.room, identity).await?;
        }

        let issued_ms = Some(clock::calendar().unix_ms);
        let token = json!(TokenFacts { account: self.account.clone(), issued_ms, ..TokenFacts::default() });
        for identity in &self.gone {
            let from = Caller { identity: identity.clone(), is_host: true, ..Caller::default() };
            let call = RoomCall::Meeting {
                from,
                method: InternalMethod::Removed.into(),
                body: token.to_string().into_bytes().into(),
            };
            rooms.call(&self.room, call).await?;
        }

        Ok(())
    }
}

pub(super) async fn running_room(state: &HttpState, room: RoomName) -> Result<RoomAttendance, Refusal> {
    ask_attendance(state, &room, AttendanceMethod::State).await
}

/// The report of a room as last recorded; `None` if the room is not running.
pub(super) async fn recorded_report(state: &HttpState, room: &RoomName) -> Result<Option<Report>, Refusal> {
    Ok(ask_attendance(state, room, AttendanceMethod::Recorded).await?.report)
}

async fn ask_attendance(
    state: &HttpState,
    room: &RoomName,
    method: AttendanceMethod,
) -> Result<RoomAttendance, Refusal> {
    let Some(reply) = ask_room(state, room, method.into(), &json!({})).await? else {
        return Ok(RoomAttendance::default());
    };
    if !is_success(&reply) {
        return Err(Unavailable::new(format!("the room refuses its attendance with status {}", reply.status)).into());
    }
    serde_json::from_slice(&reply.body.bytes()).map_err(|_| Refusal::Unreadable)
}

/// The visits of an account to the wanted rooms among those that are running.
pub(crate) async fn visits_of(
    state: &HttpState,
    account: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Visit>, Refusal> {
    let calls = stream::iter(running_rooms(state, is_wanted).await?).map(|room| visit_to(state, room, account));
    let visits: Vec<Option<Visit>> = calls.buffer_unordered(PARALLEL_CALLS).try_collect().await?;
    Ok(visits.into_iter().flatten().collect())
}

/// Makes guests of the hosts in the wanted rooms whose link's author has lost the right to it.
pub(crate) async fn demote_link_hosts(state: &HttpState, is_wanted: impl Fn(&str) -> bool) -> Result<(), Refusal> {
    let demote = |room: RoomName| async move {
        let authors: Vec<u64> = entitled_authors(state, &room).into_iter().map(u64::from).collect();
        ask_room(state, &room, InternalMethod::KeepLinkHosts.into(), &json!(authors)).await.map(drop)
    };
    let calls = stream::iter(running_rooms(state, is_wanted).await?).map(demote);
    calls.buffer_unordered(PARALLEL_CALLS).try_collect().await
}

async fn running_rooms(state: &HttpState, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<RoomName>, Refusal> {
    let rooms = state.rooms()?.list_rooms(Vec::new()).await?;
    Ok(rooms.into_iter().map(|room| room.name).filter(|name| is_wanted(name)).map(RoomName::from).collect())
}

async fn visit_to(state: &HttpState, room: RoomName, account: &str) -> Result<Option<Visit>, Refusal> {
    let connected = devices_in(state, &room, account).await?;
    let report = running_room(state, room.clone()).await?.report;
    let stays = report.into_iter().flat_map(|report| report.participants).filter(|stay| stay.account == account);
    let gone: Vec<ParticipantIdentity> =
        stays.map(|stay| stay.identity).filter(|identity| !connected.contains(identity)).collect();

    let has_devices = !connected.is_empty() || !gone.is_empty();
    Ok(has_devices.then(|| Visit { room, account: account.into(), connected, gone }))
}
