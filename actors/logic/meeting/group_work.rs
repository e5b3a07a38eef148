//! Notes, whiteboard and public chat of former breakout rooms. The main room keeps a copy for the group's members and for hosts,
//! because a breakout room ends soon after its last participant has left. [`handover`] sends the copy.

mod handover;

#[cfg(test)]
mod tests;

use crate::Meeting;
use crate::breakouts::{GroupWork, Round, main_room};
use crate::documents::DocumentContent;
use crate::events::Event;
use crate::request::{Caller, MeetingError, read};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use flate2::read::DeflateDecoder;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::decode;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;

/// Compressed bytes of all groups. Together with the other records, they have to fit one message between nodes.
const BYTES_MAX: usize = 1536 * 1024;
/// Groups of one meeting. The oldest is dropped first.
const GROUPS_MAX: usize = 200;

const ALL: &str = "groups/kept/";
/// Prefix of the [`Group`]s, by ids that sort by round and room.
const INDEX: &str = "groups/kept/index/";
/// Prefix of the compressed parts, as `ID/PART`.
const CONTENT: &str = "groups/kept/content/";
pub(crate) const CHAT: &str = "chat";

/// Body of [`crate::method::InternalMethod::KeepWork`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Work {
    round: Round,
    /// Distinguishes two rooms of one number and round: an empty room ends, and the next participant starts a new one.
    began_at_ms: i64,
    /// Rises with each departure, so that a delayed copy does not replace a later one.
    version: i64,
    members: BTreeSet<ParticipantIdentity>,
    /// Accounts of the members that have one.
    accounts: BTreeSet<String>,
    /// Ids of the chat files on the whiteboard.
    pictures: BTreeSet<String>,
    /// Compressed content of the parts that are not empty.
    parts: BTreeMap<String, Blob>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Group {
    name: String,
    room: usize,
    opened_at_ms: i64,
    version: i64,
    members: BTreeSet<ParticipantIdentity>,
    accounts: BTreeSet<String>,
    pictures: BTreeSet<String>,
    /// Includes the parts that were dropped for lack of space.
    parts: Vec<String>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "WorkPartBody"))]
pub(crate) struct PartBody {
    id: String,
    #[cfg_attr(test, ts(type = "WorkPart"))]
    part: String,
}

impl Group {
    fn is_for(&self, caller: &Caller) -> bool {
        caller.is_host || self.members.contains(&caller.identity) || self.accounts.contains(&caller.token.account)
    }
}

impl Meeting {
    /// Performs [`crate::method::InternalMethod::KeepWork`] in a main room.
    pub(crate) fn keep_work(&mut self, sender: &RoomName, body: &[u8], now_ms: i64) -> Result<Value, MeetingError> {
        let (_, room) = main_room(sender).ok_or(MeetingError::NoSuch("breakout room"))?;
        let Work { round: Round { opened_at_ms, rooms }, began_at_ms, version, members, accounts, pictures, parts } =
            decode(body).map_err(|error| MeetingError::Body(error.to_string()))?;
        let name = rooms.into_iter().nth(room - 1).ok_or(MeetingError::NoSuch("breakout room"))?;
        let id = format!("{opened_at_ms:014}-{room:02}-{began_at_ms:014}");
        let known = self.records.get::<Group>(&index_key(&id));
        if known.map_or(parts.is_empty(), |known| known.version >= version) {
            return Ok(json!(version));
        }

        self.drop_group(&id);
        let group = Group {
            name,
            room,
            opened_at_ms,
            version,
            members,
            accounts,
            pictures,
            parts: parts.keys().cloned().collect(),
        };
        self.records.put_apart(&index_key(&id), &group, now_ms);

        parts.iter().for_each(|(part, content)| self.records.put_apart(&content_key(&id, part), content, now_ms));
        self.limit_groups();
        if !group.members.is_empty() {
            self.send(group.members.into_iter().collect(), &Event::Breakouts(None));
        }
        self.send_to_hosts(&Event::Breakouts(None));

        Ok(json!(version))
    }

    /// The groups whose rooms have closed, and whose work the caller may save.
    pub(crate) fn list_work(&self, caller: &Caller) -> Vec<GroupWork> {
        let open = self.open_round().map(|round| round.opened_at_ms);
        let groups = self.records.with_prefix::<Group>(INDEX);
        groups
            .filter(|(_, group)| group.is_for(caller) && Some(group.opened_at_ms) != open && !group.parts.is_empty())
            .map(|(id, Group { name, opened_at_ms, parts, .. })| {
                let (parts, dropped): (Vec<_>, Vec<_>) =
                    parts.into_iter().partition(|part| self.records.contains(&content_key(id, part)));
                GroupWork { id: id.to_owned(), name, opened_at_ms, parts, dropped }
            })
            .collect()
    }

    /// Answers `breakouts/work`.
    pub(crate) fn read_work(&self, caller: &Caller, body: &[u8]) -> Result<Value, MeetingError> {
        let PartBody { id, part } = read(body)?;
        let group = self.records.get::<Group>(&index_key(&id)).filter(|group| group.is_for(caller));
        let compressed = group.and_then(|_| self.records.get::<Blob>(&content_key(&id, &part)));
        let compressed = compressed.ok_or(MeetingError::NoSuch("work of a group"))?;
        let mut content = Vec::new();
        let inflated = DeflateDecoder::new(compressed.as_ref()).read_to_end(&mut content);
        inflated.map_err(|_| MeetingError::Conflict("the group's work is damaged"))?;
        if part == CHAT {
            read(&content)
        } else {
            Ok(json!(DocumentContent { update: BASE64_STANDARD.encode(content) }))
        }
    }

    /// Answers [`crate::method::InternalMethod::FindPicture`].
    pub(crate) fn find_picture(&self, caller: &Caller, body: &[u8]) -> Result<Value, MeetingError> {
        let id: String = read(body)?;
        let mut groups = self.records.with_prefix::<Group>(INDEX).map(|(_, group)| group);
        let group = groups.find(|group| group.is_for(caller) && group.pictures.contains(&id));
        group.map(|group| json!(group.room)).ok_or(MeetingError::NoSuch("file"))
    }

    /// Drops the largest parts first, so that one group cannot push out the work of the others.
    fn limit_groups(&mut self) {
        let bytes = |meeting: &Self, prefix| meeting.records.sizes(prefix).map(|(_, bytes)| bytes).sum::<usize>();
        while self.records.sizes(INDEX).count() > GROUPS_MAX || bytes(self, INDEX) > BYTES_MAX / 2 {
            let oldest = self.records.sizes(INDEX).find_map(|(key, _)| key.strip_prefix(INDEX).map(String::from));
            let Some(id) = oldest else { break };
            self.drop_group(&id);
        }

        while bytes(self, ALL) > BYTES_MAX {
            let largest = self.records.sizes(CONTENT).max_by_key(|(_, bytes)| *bytes);
            let Some(key) = largest.map(|(key, _)| key.to_owned()) else { break };
            self.records.remove(&key);
        }
    }

    fn drop_group(&mut self, id: &str) {
        self.records.remove(&index_key(id));
        self.records.remove_prefix(&content_key(id, ""));
    }
}

fn index_key(id: &str) -> String {
    format!("{INDEX}{id}")
}

fn content_key(id: &str, part: &str) -> String {
    format!("{CONTENT}{id}/{part}")
}
