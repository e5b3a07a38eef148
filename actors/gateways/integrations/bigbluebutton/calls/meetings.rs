//! The calls that create, describe and end meetings.

use crate::bigbluebutton::auditor::Change;
use crate::bigbluebutton::failure::Failure;
use crate::bigbluebutton::meeting::{Meeting, Stage};
use crate::bigbluebutton::request::{Request, is_same};
use crate::bigbluebutton::room::{is_moderator, role_name, user_id};
use crate::bigbluebutton::service::{BigBlueButton, now_ms};
use crate::bigbluebutton::settings::random_key;
use crate::bigbluebutton::xml::Xml;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::json;
use starling_node::RoomCall;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::{self as lk, TrackSource};
use starling_runtime::blob::Blob;

/// Open meetings of one application.
const OPEN_MAX: usize = 10_000;
const ROOMS_READ_AT_ONCE: usize = 32;
const CHAT_CHARS_MAX: usize = 500;

impl BigBlueButton {
    pub(super) async fn create(&self, request: &Request, body: Bytes) -> Result<Xml, Failure> {
        let candidate = Meeting::read(request, now_ms())?;
        let origin = candidate.origin.clone();
        let known = self.registry.table().open(candidate.key());
        let meeting = match known {
            Some(meeting) => meeting,
            None => self.open(self.prepare(candidate, request, body.clone()).await?).await?,
        };
        self.order_documents(&meeting, body, origin.created_ms).await;
        let xml = summary(&meeting).text("parentMeetingID", "bbb-none");

        if meeting.origin == origin {
            tracing::info!(
                room = meeting.room().as_str(),
                application = origin.application,
                id = origin.external_id,
                "meeting created"
            );
            return Ok(xml.message("", ""));
        }

        let differs = |name, password: &str| request.get(name).is_some_and(|given| !is_same(given, password));
        if differs("attendeePW", &meeting.settings().viewer_password)
            || differs("moderatorPW", &meeting.settings().moderator_password)
        {
            return Err(Failure::new("idNotUnique", "a meeting with this meetingID and other passwords is open"));
        }

        Ok(xml.message("duplicateWarning", "this meeting is already open, and keeps its settings"))
    }

    /// Checks that the cluster can hold a meeting, and adds its documents.
    async fn prepare(&self, mut meeting: Meeting, request: &Request, body: Bytes) -> Result<Meeting, Failure> {
        if self.registry.table().has_open(&request.application, OPEN_MAX) {
            return Err(Failure::new(
                "maxMeetingsReached",
                format!("an application may have {OPEN_MAX} open meetings"),
            ));
        }

        self.options.limits.get().check_room_name(&meeting.room()).map_err(Failure::invalid)?;
        self.add_dial_in(&mut meeting, request)?;
        self.check_addresses(meeting.settings().callback_urls().cloned().collect()).await?;
        if meeting.settings().restrictions.allow_slides() {
            self.add_documents(&mut meeting, request, body).await?;
        }

        Ok(meeting)
    }

    pub(super) async fn insert_document(&self, request: &Request, body: Bytes) -> Result<Xml, Failure> {
        let mut meeting = self.require(request).await?;
        if !meeting.settings().restrictions.allow_slides() {
            return Err(Failure::new("presentationDisabled", "disabledFeatures of this meeting has presentation"));
        }
        if self.add_documents(&mut meeting, request, body).await? == 0 {
            return Err(Failure::invalid("the body has no document"));
        }
        self.save(meeting).await;
        Ok(Xml::default().message("documentInserted", "the documents are being added"))
    }

    pub(super) async fn is_running(&self, request: &Request) -> Result<Xml, Failure> {
        let is_running = match self.find(request).await? {
            Some(meeting) => meeting.expects_moderator(now_ms()) || !self.attendees(&meeting).await?.is_empty(),
            None => false,
        };
        Ok(Xml::default().text("running", is_running))
    }

    pub(super) async fn meeting_info(&self, request: &Request) -> Result<Xml, Failure> {
        let meeting = self.require(request).await?;
        Ok(details(&meeting, &self.attendees(&meeting).await?))
    }

    pub(super) async fn meetings(&self, request: &Request) -> Result<Xml, Failure> {
        let all = self.open_with_attendees(request).await?;
        let xml =
            Xml::default().list("meetings", "meeting", all.iter().map(|(meeting, people)| details(meeting, people)));
        Ok(if all.is_empty() { xml.message("noMeetings", "no meeting is open") } else { xml })
    }

    /// Lists the people in meetings. A `join` leaves no trace until its browser connects.
    pub(super) async fn sessions(&self, request: &Request) -> Result<Xml, Failure> {
        let mut sessions = Vec::new();
        for (meeting, people) in self.open_with_attendees(request).await? {
            let about = || Xml::default().text("meetingID", &meeting.id).text("meetingName", &meeting.origin.name);
            sessions.extend(people.iter().map(|person| about().text("userName", &person.name)));
        }

        let xml = if sessions.is_empty() {
            Xml::default().message("noSessions", "nobody is in a meeting")
        } else {
            Xml::default()
        };
        Ok(xml.list("sessions", "meeting", sessions))
    }

    async fn open_with_attendees(
        &self,
        request: &Request,
    ) -> Result<Vec<(Meeting, Vec<lk::ParticipantInfo>)>, Failure> {
        let open: Vec<Meeting> = self.registry.table().open_of(&request.application).cloned().collect();
        let read = |meeting: Meeting| async move { self.attendees(&meeting).await.map(|people| (meeting, people)) };
        Ok(stream::iter(open).map(read).buffered(ROOMS_READ_AT_ONCE).try_collect().await?)
    }

    pub(super) async fn send_chat(&self, request: &Request) -> Result<Xml, Failure> {
        let name = request.get("userName");
        let text = request.required("message")?;
        if name.into_iter().chain([text]).any(|it| it.chars().count() > CHAT_CHARS_MAX) {
            return Err(Failure::invalid(format!("message and userName may have {CHAT_CHARS_MAX} characters")));
        }

        let message = name.map_or_else(|| text.to_owned(), |name| format!("{name}: {text}"));
        let payload = json!({ "id": random_key(), "message": message }).to_string().into_bytes();
        let user = lk::UserPacket { payload, topic: Some("lk-chat-topic".into()), ..Default::default() };
        let packet =
            Blob::of(&lk::DataPacket { value: Some(lk::data_packet::Value::User(user)), ..Default::default() });

        match self.find(request).await? {
            Some(meeting)
                if self.rooms.call(&meeting.room(), RoomCall::SendData { packet, channel: 0 }).await?.is_done() =>
            {
                Ok(Xml::default().message("", ""))
            }
            _ => Err(Failure::new("meetingNotFound", "no meeting with this meetingID is running")),
        }
    }

    pub(super) async fn end(&self, request: &Request) -> Result<Xml, Failure> {
        let named = self.require(request).await?;
        if request.get("password").is_some_and(|given| !is_same(given, &named.settings().moderator_password)) {
            return Err(Failure::new("invalidPassword", "password is not that of the moderators"));
        }

        let open: Vec<_> =
            self.registry.table().of_key(named.key()).filter(|it| it.stage == Stage::Open).cloned().collect();
        for meeting in open {
            let room = meeting.started_ms.map(|_| meeting.room());
            self.audit(request, &meeting, Change::Ended);
            self.mark_ended(meeting, "the application has ended it").await;
            if let Some(room) = room {
                // If this fails, the coordinator closes the room.
                let _ = self.rooms.call(&room, RoomCall::Close).await;
            }
        }

        Ok(Xml::default().message("sentEndMeetingRequest", "the meeting has ended"))
    }
}

fn summary(meeting: &Meeting) -> Xml {
    let settings = meeting.settings();
    let created_ms = meeting.origin.created_ms;
    Xml::default()
        .text("meetingID", &meeting.origin.external_id)
        .text("internalMeetingID", &meeting.id)
        .text("createTime", created_ms)
        .text(
            "createDate",
            jiff::Timestamp::from_millisecond(created_ms).unwrap_or_default().strftime("%a %b %d %T UTC %Y"),
        )
        .text("voiceBridge", &settings.voice_bridge)
        .text("dialNumber", &settings.dial_number)
        .text("attendeePW", &settings.viewer_password)
        .text("moderatorPW", &settings.moderator_password)
        .text("duration", settings.duration_minutes)
        .text("hasUserJoined", meeting.started_ms.is_some())
        .text("hasBeenForciblyEnded", false)
}

fn details(meeting: &Meeting, people: &[lk::ParticipantInfo]) -> Xml {
    let shows =
        |person: &lk::ParticipantInfo, source| person.tracks.iter().any(|it| it.source() == source && !it.muted);
    let has_microphone =
        |person: &lk::ParticipantInfo| person.tracks.iter().any(|it| it.source() == TrackSource::Microphone);
    let attendee = |person: &lk::ParticipantInfo| {
        Xml::default()
            .text("userID", user_id(ParticipantIdentity::from_ref(&person.identity)))
            .text("fullName", &person.name)
            .text("role", role_name(is_moderator(person)))
            .text("isPresenter", shows(person, TrackSource::ScreenShare))
            .text("isListeningOnly", !has_microphone(person))
            .text("hasJoinedVoice", has_microphone(person))
            .text("hasVideo", shows(person, TrackSource::Camera))
            .text("clientType", "HTML5")
    };

    let microphones = people.iter().filter(|it| has_microphone(it)).count();
    summary(meeting)
        .text("meetingName", &meeting.origin.name)
        .text("running", !people.is_empty() || meeting.expects_moderator(now_ms()))
        .text("recording", meeting.settings().may_record)
        .text("startTime", meeting.start_ms())
        .text("endTime", 0)
        .text("participantCount", people.len())
        .text("listenerCount", people.len() - microphones)
        .text("voiceParticipantCount", microphones)
        .text("videoCount", people.iter().filter(|it| shows(it, TrackSource::Camera)).count())
        .text("maxUsers", meeting.settings().max_participants)
        .text("moderatorCount", people.iter().filter(|it| is_moderator(it)).count())
        .list("attendees", "attendee", people.iter().map(attendee))
        .child("metadata", meeting.metadata_xml())
        .text("isBreakout", false)
}
