//! The room of a meeting: joins, people, the recording and the end.

use super::meeting::{ARRIVAL_MS, Added, Meeting, Stage};
use super::service::{BigBlueButton, now_ms};
use super::table::Row;
use futures_util::future::try_join_all;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use starling_egress::{EgressError, PAUSED};
use starling_meeting::Caller;
use starling_meeting::application_rooms::id_of_room;
use starling_meeting::breakouts::room_name;
use starling_meeting::method::{BreakoutsMethod, Method};
use starling_node::{RoomAnswer, RoomCall};
use starling_protocol::livekit as lk;
use starling_protocol::token::VideoGrants;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{Join, JoinError, RecordingControl};
use starling_runtime::calls::Unavailable;
use starling_tables::next_version;

/// Stands between a `userID` and the random rest of an identity, which differs for each device.
pub(super) const DEVICE_SEPARATOR: char = '~';
const LAYOUT: &str = "speaker";
/// Interval at which visits to the lobby are recorded.
const USE_INTERVAL_MS: i64 = 15_000;
/// Time in which an admitted moderator appears among the attendees.
const ENTRY_MS: i64 = 3_000;

pub(super) fn user_id(identity: &ParticipantIdentity) -> &str {
    identity.rsplit_once(DEVICE_SEPARATOR).map_or(identity, |(user, _)| user)
}

pub(super) fn role_name(is_moderator: bool) -> &'static str {
    if is_moderator { "MODERATOR" } else { "VIEWER" }
}

pub(super) fn is_moderator(person: &lk::ParticipantInfo) -> bool {
    person.attributes.contains_key("starling.host")
}

fn with_moderator_due(meeting: Meeting, within_ms: i64) -> Meeting {
    let Added((version, _)) = meeting.moderator_due_ms;
    Meeting { moderator_due_ms: Added((next_version(version), now_ms() + within_ms)), ..meeting }
}

impl BigBlueButton {
    async fn open_meeting(&self, room: &RoomName) -> Result<Option<Meeting>, Unavailable> {
        self.registry.complete().await?;
        Ok(id_of_room(room).and_then(|id| self.get(id)).filter(|meeting| meeting.stage == Stage::Open))
    }

    /// Gives a join the settings of its meeting, so that a room which starts again has them too.
    ///
    /// # Errors
    /// [`JoinError::RoomNotFound`] once the meeting has ended.
    pub async fn admit(&self, join: &mut Join) -> Result<(), JoinError> {
        let room = &join.claims.video.room;
        // People in a meeting do not wait until a node has read its tables. Their refreshed tokens have the settings.
        if join.parameters.reconnect && join.claims.room_config.is_some() && !self.registry.is_complete() {
            return Ok(());
        }

        let meeting =
            self.open_meeting(room).await.map_err(|it| JoinError::Unavailable { reason: it.reason.into() })?;
        let meeting = meeting.ok_or(JoinError::RoomNotFound)?;
        if *room != meeting.room() {
            return Ok(());
        }

        if !self.options.auto_create && !join.parameters.reconnect {
            self.rooms.create_room(lk::CreateRoomRequest { name: room.to_string(), ..Default::default() }).await?;
        }

        let settings = meeting.settings();
        let limit = settings.max_participants;

        // Each room counts only its own people. One that does not answer keeps nobody out.
        if limit > 0 && !join.parameters.reconnect && matches!(self.breakout_rooms(&meeting).await, Ok(Some(1..))) {
            let people = self.attendees(&meeting).await.unwrap_or_default();
            if people.iter().filter(|it| it.identity != join.claims.sub).count() >= limit as usize {
                return Err(JoinError::RoomFull { limit });
            }
        }

        let mut tags = settings.restrictions.tags.clone();
        if settings.may_record {
            // For the chat beside the recording. It is deleted if nobody records.
            tags.insert("starling.keep_content".into(), "true".into());
        }

        join.claims.room_config = Some(json!({
            "tags": tags,
            "maxParticipants": limit,
            // The coordinator closes the room before this time.
            "departureTimeout": (settings.empty_minutes + 1) * 60,
            "egress": { "room": settings.records_at_once.then(|| json!({ "layout": LAYOUT })) },
        }));

        // From now on the attendees decide, so that the meeting stops running when the moderator leaves.
        let is_expected = join.claims.video.room_admin && meeting.expects_moderator(now_ms() + ENTRY_MS);
        if is_expected || meeting.started_ms.is_none() {
            let meeting = if is_expected { with_moderator_due(meeting, ENTRY_MS) } else { meeting };
            self.save(Meeting { started_ms: meeting.started_ms.or(Some(now_ms())), ..meeting }).await;
        }
        Ok(())
    }

    /// Has the meeting count as running while a moderator is on the way. Moodle asks 5 s after the click, and keeps the answer for a minute.
    pub(super) async fn expect_moderator(&self, meeting: &Meeting) {
        if !meeting.expects_moderator(now_ms() + ARRIVAL_MS - USE_INTERVAL_MS) {
            self.registry.publish(Row::Meeting(with_moderator_due(meeting.clone(), ARRIVAL_MS).into())).await;
        }
    }

    /// The welcome messages for a participant; `None` once the meeting has ended. It stays open while people in its lobby ask.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read the meetings.
    pub async fn welcome(&self, grants: &VideoGrants) -> Result<Option<Vec<String>>, Unavailable> {
        let Some(meeting) = self.open_meeting(&grants.room).await? else { return Ok(None) };
        let mut messages = meeting.settings().welcome.clone();
        if grants.room_admin {
            messages.extend_from_slice(&meeting.settings().moderator_welcome);
            self.expect_moderator(&meeting).await;
        }
        if meeting.used_ms < now_ms() - USE_INTERVAL_MS {
            self.registry.publish(Row::Meeting(Meeting { used_ms: now_ms(), ..meeting }.into())).await;
        }
        Ok(Some(messages))
    }

    /// The name that the application has given to a room's meeting.
    pub fn title(&self, room: &RoomName) -> Option<String> {
        let name = self.registry.table().get(id_of_room(room)?)?.origin.name.clone();
        (!name.is_empty()).then_some(name)
    }

    /// Whether the public chat of a room becomes a part of its meeting's recording.
    pub fn records_chat(&self, room: &RoomName) -> bool {
        let meeting = id_of_room(room).and_then(|id| self.get(id));
        meeting.is_some_and(|meeting| meeting.room() == *room && meeting.settings().may_record)
    }

    /// Ends the meeting of a main room that is about to be closed.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read the meetings.
    pub async fn end_with_room(&self, room: &RoomName) -> Result<(), Unavailable> {
        if let Some(meeting) = self.open_meeting(room).await?.filter(|meeting| meeting.room() == *room) {
            self.mark_ended(meeting, "its room was closed").await;
        }
        Ok(())
    }

    pub(super) async fn mark_ended(&self, meeting: Meeting, reason: &str) {
        tracing::info!(
            room = meeting.room().as_str(),
            application = meeting.origin.application,
            reason,
            "meeting ended"
        );
        self.save(Meeting { stage: Stage::Ended, ended_ms: Some(now_ms()), ..meeting }).await;
    }

    /// Starts the meeting's one recording, or continues it after a pause.
    ///
    /// # Errors
    /// [`EgressError::NoRoom`] for a breakout room, and after the end.
    pub async fn record(&self, room: &RoomName) -> Result<lk::EgressInfo, EgressError> {
        self.open_meeting(room).await?.filter(|meeting| meeting.room() == *room).ok_or(EgressError::NoRoom)?;
        let request =
            lk::RoomCompositeEgressRequest { room_name: room.to_string(), layout: LAYOUT.into(), ..Default::default() };
        let info = self.rooms.record_once(lk::egress_info::Request::RoomComposite(request)).await?;
        self.rooms
            .call(room, RoomCall::OrderRecording { id: info.egress_id.clone(), order: RecordingControl::Resume })
            .await?;
        Ok(lk::EgressInfo { details: info.details.replace(PAUSED, ""), ..info })
    }

    /// Sends a request to the room with the rights of a host; `None` if the room is not running.
    pub(super) async fn ask_room<T: DeserializeOwned>(
        &self,
        meeting: &Meeting,
        method: Method,
        body: &Value,
    ) -> Result<Option<T>, Unavailable> {
        let from = Caller { is_host: true, ..Caller::default() };
        let body = body.to_string().into_bytes().into();
        let path = method.path().to_owned();
        let answer = self.rooms.call(&meeting.room(), RoomCall::Meeting { from, method, body }).await?;
        let RoomAnswer::Meeting(reply) = answer else { return Ok(None) };
        let refused = |_| Unavailable::new(format!("{path}: {}", String::from_utf8_lossy(reply.body.as_ref())));
        serde_json::from_slice(reply.body.as_ref()).map(Some).map_err(refused)
    }

    /// The number of breakout rooms; `None` if the room is not running.
    async fn breakout_rooms(&self, meeting: &Meeting) -> Result<Option<usize>, Unavailable> {
        if meeting.started_ms.is_none() {
            return Ok(None);
        }
        let state = self.ask_room::<Value>(meeting, BreakoutsMethod::State.into(), &json!({})).await?;
        Ok(state.map(|state| state["rooms"].as_array().map_or(0, Vec::len)))
    }

    /// The people who have entered, also those in breakout rooms.
    pub(super) async fn attendees(&self, meeting: &Meeting) -> Result<Vec<lk::ParticipantInfo>, Unavailable> {
        let numbers = self.breakout_rooms(meeting).await?.map_or(0..0, |count| 0..count + 1);
        let read =
            |number| async move { self.rooms.call(&room_name(&meeting.room(), number), RoomCall::Participants).await };
        let lists = try_join_all(numbers.map(read))
            .await?
            .into_iter()
            .filter_map(RoomAnswer::message::<lk::ListParticipantsResponse>);
        let has_entered = |it: &lk::ParticipantInfo| {
            matches!(it.kind(), lk::participant_info::Kind::Standard | lk::participant_info::Kind::Sip)
                && !it.permission.as_ref().is_some_and(|it| it.hidden)
        };

        Ok(lists.flat_map(|list| list.participants).filter(has_entered).collect())
    }
}
