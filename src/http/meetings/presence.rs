//! The people in running rooms, and the devices of one user among them.

use super::settings::ask_room;
use crate::http::door::standing::devices_in;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use serde_json::json;
use starling_objects::Report;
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

/// A participant of a running room.
#[derive(Debug)]
pub(crate) struct Device {
    pub(crate) room: String,
    pub(crate) identity: String,
}

pub(super) async fn running_room(state: &HttpState, room: String) -> Result<RoomAttendance, Refusal> {
    let Some(reply) = ask_room(state, &room, "attendance/state", &json!({})).await? else {
        return Ok(RoomAttendance::default());
    };
    serde_json::from_slice(&reply.body.bytes()).map_err(|_| Refusal::Unreadable)
}

/// The devices of an account in the wanted rooms of the cluster.
pub(crate) async fn devices_of(
    state: &HttpState,
    account: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Device>, Refusal> {
    let rooms = state.services()?.rooms.list_rooms(Vec::new()).await?;
    let names: Vec<String> = rooms.into_iter().map(|room| room.name).filter(|name| is_wanted(name)).collect();

    let calls = stream::iter(names).map(|room| async move {
        let identities = devices_in(state, &room, account).await?;
        Ok(Vec::from_iter(identities.into_iter().map(|identity| Device { room: room.clone(), identity })))
    });
    calls.buffer_unordered(PARALLEL_CALLS).try_concat().await
}
