//! Running rooms of stored meetings: a room begins with the stored settings, and its hosts change them.

use super::claim::change_or_claim;
use super::login::{login_behind, owner};
use super::refusal::MeetingRefusal;
use super::settings::room_config;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::http::HeaderMap;
use serde::Deserialize;
use starling_access::PAGE_INGRESS_IDENTITY;
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::breakouts::{main_room, main_room_or_self};
use starling_meeting::method::{EntryMethod, LocksMethod, Method};
use starling_meeting::{EntryMode, Lock};
use starling_node::RoomCall;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::Kind;
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::Join;
use starling_stored_meetings::{Change, RoomUse, SeenRoom, StoredMeeting};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The fields of `entry/mode` and `locks/set`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct HostRequest {
    mode: Option<EntryMode>,
    wait_for_host: Option<bool>,
    locks: BTreeMap<Lock, bool>,
    identity: Option<ParticipantIdentity>,
}

/// The stored meeting that applies to a token.
fn meeting_of(state: &HttpState, grants: &VideoGrants) -> Option<StoredMeeting> {
    if !grants.only_room {
        return None;
    }

    let room = main_room_or_self(&grants.room);
    state.meetings.stored.get()?.get(&room)
}

/// Replaces the settings in a token of the meeting page, which may be older than the last change of its meeting.
///
/// # Errors
/// [`Refusal`] if this node has not read the stored meetings yet. A resume does not wait for them.
pub(crate) async fn update_token(state: &HttpState, join: &mut Join) -> Result<(), Refusal> {
    if let Some(application) = state.application_of(&join.claims.video.room)? {
        return Ok(application.admit(join).await?);
    }

    let grants = &join.claims.video;
    if grants.meeting_page && !join.parameters.reconnect {
        state.stored_meetings().await?;
        state.require_confirmed().await?;
    }

    if let Some(meeting) = meeting_of(state, grants).filter(|meeting| meeting.room == grants.room)
        && (grants.meeting_page || join.claims.room_config.is_none())
    {
        join.claims.room_config = room_config(&meeting.settings());
    }

    Ok(())
}

/// Records in the background that a participant has joined a room with the name of a stored meeting.
pub(crate) fn record_join(state: &Arc<HttpState>, claims: &Claims) {
    let Some(stored) = state.meetings.stored.get() else { return };
    let name = claims.video.room.clone();
    let (main, breakout) = main_room(&name).unwrap_or((name.clone(), 0));

    // A node that has just started may get the meeting in a moment.
    if stored.is_complete() && stored.get(&main).is_none() {
        return;
    }

    let state = Arc::clone(state);
    let claims = claims.clone();
    tokio::spawn(async move {
        let recorded = async {
            let stored = state.stored_meetings().await?;
            if claims.video.only_room {
                stored.record_use(&main).await;
            }

            if let Some(meeting) = stored.get(&main)
                && let Some(mut usage) = room_use(&meeting, &claims, breakout)
                && let Some(room) = state.rooms()?.call(&name, RoomCall::Room).await?.message::<lk::Room>()
            {
                let is_claimed_now =
                    usage == RoomUse::Own && !meeting.is_reserved() && !meeting.rooms.contains_key(&room.sid);
                if is_claimed_now && has_source_of_application(&state, &name).await? {
                    usage = RoomUse::Foreign;
                }

                let room = SeenRoom { sid: room.sid, created_s: room.creation_time, breakout };
                stored.record_room(&main, &room, usage).await;
            }

            Ok::<_, Refusal>(())
        };

        if let Err(error) = recorded.await {
            tracing::warn!(room = name.as_str(), %error, "a room may be missing from the attendance of its meeting");
        }
    });
}

/// Whether a room has an ingress or a caller that an application has sent there. These do not pass the door.
async fn has_source_of_application(state: &HttpState, room: &RoomName) -> Result<bool, Refusal> {
    let answer = state.rooms()?.call(room, RoomCall::Participants).await?;
    let list = answer.message::<lk::ListParticipantsResponse>().unwrap_or_default();
    Ok(list.participants.iter().any(|participant| match participant.kind() {
        Kind::Ingress => participant.identity != PAGE_INGRESS_IDENTITY,
        Kind::Sip => participant.attributes.contains_key("sip.ruleID"),
        _ => false,
    }))
}

/// The consequence of a join for its room; `None` if it has none.
fn room_use(meeting: &StoredMeeting, claims: &Claims, breakout: usize) -> Option<RoomUse> {
    // Only owners read the attendance.
    meeting.owner()?;
    let grants = &claims.video;
    if meeting.is_reserved() {
        return grants.only_room.then_some(RoomUse::Own);
    }

    let is_person = matches!(claims.kind.as_str(), "" | "standard") && !grants.agent && !grants.recorder;
    let is_of_application = !grants.only_room || claims.from_jitsi;

    let is_owner = meeting.is_held_by(&claims.account);
    Some(if !is_person {
        RoomUse::Undecided
    } else if is_of_application {
        RoomUse::Foreign
    } else if is_owner || breakout > 0 {
        RoomUse::Own
    } else {
        RoomUse::Undecided
    })
}

/// Stores a request that the room has performed, if it changes a setting that meetings keep.
pub(super) async fn store_change(
    state: &Arc<HttpState>,
    headers: &HeaderMap,
    claims: &Claims,
    method: &Method,
    body: &[u8],
) -> Result<(), MeetingRefusal> {
    let grants = &claims.video;
    if !matches!(method, Method::Entry(EntryMethod::Mode) | Method::Locks(LocksMethod::Set))
        || main_room(&grants.room).is_some()
        || is_meeting_room(&grants.room)
        || !(grants.meeting_page || meeting_of(state, grants).is_some())
    {
        return Ok(());
    }

    let request: HostRequest = serde_json::from_slice(body).map_err(|error| Refusal::Body(error.to_string()))?;
    let change = match method {
        // A door that stayed locked would keep the next meeting's guests out without asking the host.
        Method::Entry(_) => Change {
            has_waiting_room: request.mode.map(|mode| mode != EntryMode::Open),
            waits_for_host: request.wait_for_host,
            ..Change::default()
        },
        _ if request.identity.is_some() => return Ok(()),
        _ => Change { locks: request.locks, ..Change::default() },
    };

    let stored = state.stored_meetings().await?;
    let owner = owner(state, headers).ok().or_else(|| login_behind(claims));
    change_or_claim(state, &grants.room, owner, change).await?;
    record_join(state, claims);
    Ok(stored.store().await.map_err(Refusal::from)?)
}
