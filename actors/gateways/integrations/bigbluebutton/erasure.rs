//! Removes a meeting from the table, and a person from callbacks.

use super::callbacks::FORM;
use super::meeting::{Stage, is_meeting_room};
use super::request::hash;
use super::room::user_id;
use super::service::{BigBlueButton, now_ms};
use super::table::{HOOKS, Hook, Row};
use aws_lc_rs::digest::SHA256;
use serde_json::Value;
use starling_meeting::application_rooms::id_of_room;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::calls::Unavailable;
use starling_tables::next_version;
use starling_webhooks::Callback;

/// The account of an application's user. Applications number their users independently.
#[must_use]
pub fn account(application: &str, user: &str) -> String {
    format!("bbb:{application}:{user}")
}

/// The `userID` of a participant; `None` in a room that no application has created.
#[must_use]
pub fn user_in<'a>(room: &RoomName, identity: &'a ParticipantIdentity) -> Option<&'a str> {
    is_meeting_room(room).then(|| user_id(identity))
}

/// The people whom a callback names: the identity in a hook's event, or the `userID`s in the attendance.
#[must_use]
pub fn attendees_in(callback: &Callback) -> Vec<String> {
    let Some((content_type, body)) = &callback.body else { return Vec::new() };
    if content_type == FORM {
        let event = url::form_urlencoded::parse(body.as_bytes()).find(|(name, _)| name == "event");
        let event: Value = event.and_then(|(_, json)| serde_json::from_str(&json).ok()).unwrap_or_default();
        return Vec::from_iter(event[0]["data"]["attributes"]["user"]["internal-user-id"].as_str().map(str::to_owned));
    }

    let analytics: Value = serde_json::from_str(body).unwrap_or_default();
    let attendees = analytics["data"]["attendees"].as_array().into_iter().flatten();
    attendees.filter_map(|attendee| attendee["ext_user_id"].as_str()).map(str::to_owned).collect()
}

/// The attendance of the other people, as a new callback; `None` for any other callback.
#[must_use]
pub fn without_attendees(callback: &Callback, is_erased: impl Fn(&str) -> bool) -> Option<Callback> {
    let (content_type, body) = callback.body.as_ref()?;
    let mut analytics: Value = serde_json::from_str(body).ok()?;
    let attendees = analytics.pointer_mut("/data/attendees")?.as_array_mut()?;
    attendees.retain(|attendee| !attendee["ext_user_id"].as_str().is_some_and(&is_erased));

    let body = analytics.to_string();
    // Every node derives the same id, so that the callback is queued once.
    let id = format!("EV_{}", &hash(&SHA256, &format!("{}\n{body}", callback.id))[..24]);
    Some(Callback { id, body: Some((content_type.clone(), body)), ..callback.clone() })
}

impl BigBlueButton {
    /// Whether more than one application is configured.
    pub fn has_several_applications(&self) -> bool {
        self.options.secrets.iter().count() > 1
    }

    /// The application that has created a room. `None` if the meeting is deleted and several applications exist, or none.
    pub fn creator_of(&self, room: &RoomName) -> Option<String> {
        let table = self.registry.table();
        let meeting = id_of_room(room).and_then(|id| table.get(id)).filter(|it| it.stage != Stage::Deleted);

        match meeting {
            Some(meeting) => Some(meeting.origin.application.clone()),
            None if self.has_several_applications() => None,
            None => self.options.secrets.first().map(|(name, _)| name.into()),
        }
    }

    /// Whether the table has the meeting of a main room, or hooks that only this meeting has used.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read the meetings.
    pub async fn has_meeting(&self, room: &RoomName) -> Result<bool, Unavailable> {
        Ok(!self.tombstones(room).await?.is_empty())
    }

    /// Deletes the meeting of a main room, and its hooks unless another meeting has the same `meetingID`.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read the meetings, and if the storage fails.
    pub async fn erase_meeting(&self, room: &RoomName) -> Result<(), Unavailable> {
        let rows = self.tombstones(room).await?;
        if rows.is_empty() { Ok(()) } else { self.store(&rows).await }
    }

    /// A meeting without a recording is deleted after its end, but its hooks stay.
    async fn tombstones(&self, room: &RoomName) -> Result<Vec<Row>, Unavailable> {
        self.registry.complete().await?;
        let table = self.registry.table();
        let Some(meeting) = id_of_room(room).and_then(|id| table.get(id)).filter(|it| it.room() == *room) else {
            return Ok(Vec::new());
        };

        let mut rows = Vec::new();
        if meeting.stage != Stage::Deleted {
            rows.push(Row::Meeting(meeting.tombstone(now_ms()).into()));
        }

        if table.of_key(meeting.key()).all(|other| other.id == meeting.id || other.stage == Stage::Deleted) {
            let prefix = format!("{HOOKS}{}/", meeting.key());
            for hook in table.hooks(&prefix).filter(|hook| !hook.url.is_empty()) {
                let version = next_version(hook.version);
                rows.push(Row::Hook(Hook { version, id: hook.id.clone(), ..Hook::default() }.into()));
            }
        }

        Ok(rows)
    }
}
