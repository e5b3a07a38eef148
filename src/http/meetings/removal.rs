//! Withdrawal of all links to a meeting, and its deletion by its owner or an operator.

use super::claim::has_foreign_room;
use super::past::sessions::{Archive, Session};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::http::{clock, recording_access};
use starling_access::link::VALIDITY_MAX_S;
use starling_protocol::RoomName;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;
use starling_revocation::Revocation;
use starling_stored_meetings::StoredMeeting;

pub(super) async fn withdraw_all(state: &HttpState, room: &RoomName) -> Result<(), Refusal> {
    let rooms = state.rooms()?;
    // Links that were created in the second of the previous withdrawal are dated one second later.
    let until = clock::now_s().max(rooms.revocations().links_until(room) + 1);

    // The link of a stored meeting has the date of its creation, by the clock of another node.
    let stored = state.stored_meetings().await?;
    let until = until.max(stored.get(room).map_or(0, |meeting| meeting.created_ms() / 1_000));
    rooms
        .revocations()
        .withdraw(Revocation::of_all_links(room, until, until + TOKEN_LEEWAY_SECONDS + VALIDITY_MAX_S))
        .await?;
    end_unused_host_tokens(state, room).await?;
    stored.record_withdrawal(room, rooms.revocations().links_until(room)).await;
    tokio::try_join!(rooms.store_withdrawn_links(), stored.store())?;

    Ok(())
}

/// Without its stored meeting, the running room would lose its hosts and its waiting room.
pub(super) async fn is_private_and_running(state: &HttpState, meeting: &StoredMeeting) -> Result<bool, Refusal> {
    if !state.meetings.config.private || meeting.owner().is_none() {
        return Ok(false);
    }
    let running = state.rooms()?.list_rooms(vec![meeting.room.clone()]).await?;
    Ok(!running.is_empty() && !has_foreign_room(state, meeting).await?)
}

/// Ends the hosts' tokens for a room that have not been used to enter it. Their holders could create new links with them.
pub(super) async fn end_unused_host_tokens(state: &HttpState, room: &RoomName) -> Result<(), Refusal> {
    let rooms = state.rooms()?;
    // Newer tokens are dated after the previous end, whatever the clocks say.
    let until_ms =
        starling_runtime::clock::calendar().unix_ms.max(rooms.revocations().meeting_dates(room).latest_ms() + 1);
    rooms.revocations().revoke(vec![Revocation::of_unused_hosts(room, until_ms)]).await;
    Ok(())
}

/// Deletes a meeting with its links, and those to its recordings. One that the caller may not delete counts as unknown.
pub(crate) async fn delete_stored(
    state: &HttpState,
    room: &RoomName,
    may_delete: impl Fn(&StoredMeeting) -> bool,
) -> Result<(), Refusal> {
    let stored = state.stored_meetings().await?;
    let meeting = stored.get(room).filter(may_delete);
    if let Some(meeting) = &meeting {
        if is_private_and_running(state, meeting).await? {
            return Err(Refusal::InUse("this private meeting is still running: end it first".into()));
        }

        // Without the meeting, its owner could no longer stop the sharing.
        if meeting.owner().is_some() {
            let sessions = Archive::open(state).await?.sessions(meeting);
            recording_access::unshare(state, sessions.iter().flat_map(Session::recording_ids).collect()).await?;
        }

        // The links go first: without the meeting, they would lead past its waiting room.
        withdraw_all(state, room).await?;
        stored.delete(room).await;
    }

    // Also without a meeting: this may repeat a request that the storage failed.
    stored.store().await?;
    meeting.map(drop).ok_or(Refusal::Unknown("meeting"))
}
