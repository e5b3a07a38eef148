//! The names of the rooms that BigBlueButton's `create` makes. Such a meeting outlasts its room, and ends when its application's rules
//! say so.

use crate::breakouts::split_name;
use starling_protocol::RoomName;

/// The start of each name, before the meeting's id.
pub const ROOM_PREFIX: &str = "bbb-";
/// Hexadecimal digits of the key with which a meeting's id begins. A hyphen and the time of its creation follow.
pub const KEY_DIGITS: usize = 40;

/// The id of the meeting to which a room or breakout room belongs.
#[must_use]
pub fn id_of_room(room: &RoomName) -> Option<&str> {
    let id = split_name(room).map_or(room.as_str(), |(main, _)| main).strip_prefix(ROOM_PREFIX)?;
    let (key, time) = id.split_once('-')?;
    let is_key = key.len() == KEY_DIGITS && key.bytes().all(|it| it.is_ascii_hexdigit());
    (is_key && time.parse::<u64>().is_ok()).then_some(id)
}
