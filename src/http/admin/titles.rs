//! Titles of the meetings that rooms belong to. They are users' text, which monitors must not receive.

use crate::http::state::HttpState;
use starling_meeting::breakouts::main_room;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// The title for a room, subroom or breakout room, by a lookup in this node's tables. It does not wait until they are
/// complete, so that the admin page also works while the storage fails.
pub(crate) fn title_of(state: &HttpState, room: &str) -> Option<String> {
    let room = RoomName::from(public_name(room));
    match main_room(&room) {
        Some((main, number)) => meeting_title(state, &main).map(|title| format!("{title}, breakout room {number}")),
        None => meeting_title(state, &room),
    }
}

fn meeting_title(state: &HttpState, room: &RoomName) -> Option<String> {
    match state.application_of(room).ok()? {
        Some(application) => application.title(room),
        None => state.meetings.stored.get()?.title_at(room, i64::MAX),
    }
}
