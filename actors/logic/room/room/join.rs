//! Clients that join and resume.

use crate::DOCUMENT_SESSIONS_MAX;
use crate::client::{
    Join, WebSocket, has_fixed_address, is_safari, keeps_dtls_session, repeats_handshakes, supports_migration,
};
use crate::client_codecs::DisabledCodecs;
use crate::config::RoomsConfig;
use crate::continuity::document::{Listing, ParticipantRecord};
use crate::continuity::position::Cursor;
use crate::effect::RoomEffect;
use crate::endpoint::message::{Resume, SessionOrigin, SessionStart, ToEndpoint};
use crate::endpoint::{Endpoint, Session};
use crate::error::JoinError;
use crate::room::entry::caller;
use crate::room::{RoomState, info};
use crate::settings::{MediaSettings, RoomSettings};
use crate::signal::Message;
use crate::state::inbox::Inbox;
use crate::state::member::Member;
use crate::subjects::privacy::has_whole_list;
use crate::subjects::recovery::Way;
use crate::subjects::rules;
use crate::{permission, signal};
use starling_actor_types::ids::is_sid;
use starling_media_types::codec::FIRST_LOCAL_PREFERENCE;
use starling_meeting::TagSource;
use starling_protocol::join::Dialect;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::response::EncodedResponse;
use std::time::{Duration, Instant};

/// Age up to which a room rebuilds unknown sessions from their clients' state.
pub(super) const REBUILD_AGE: Duration = Duration::from_secs(30);

impl RoomState {
    /// Checks whether a join would be refused now.
    ///
    /// # Errors
    /// [`JoinError`] with the reason.
    pub fn validate(&self, join: &Join) -> Result<(), JoinError> {
        if self.closed || self.retired {
            return Err(JoinError::Unavailable { reason: "room is closing".into() });
        }
        if !self.part.decides() {
            return Ok(());
        }

        self.check_exclusion(&join.claims)?;
        if self.is_at_maximum_for(&join.claims.sub) {
            return Err(JoinError::RoomFull { limit: u32::try_from(DOCUMENT_SESSIONS_MAX).unwrap_or(u32::MAX) });
        }
        if self.must_wait(join)? {
            return Ok(());
        }

        let limit = self.room.settings.max_participants;
        if !permission::is_dependent(&join.claims) && self.is_full_for(&join.claims.sub) {
            return Err(JoinError::RoomFull { limit });
        }
        Ok(())
    }

    /// Opens a new session on a WebSocket, or resumes one. Returns the first message for the client.
    pub(crate) fn open_session(
        &mut self,
        mut join: Join,
        websocket: &WebSocket,
        now: Instant,
    ) -> Result<EncodedResponse, JoinError> {
        if join.parameters.reconnect {
            // A call that has missed its removal would join again by itself, and no person could decide otherwise.
            if join.claims.kind == "sip" && self.room.removed.contains(&join.parameters.participant_sid) {
                return Ok(signal::leave(DisconnectReason::ParticipantRemoved, Action::Disconnect).into());
            }

            self.settle_grants(&mut join.claims);
            self.rebuild(&join, now);
            return Ok(self.resume(&join, websocket, now).unwrap_or_else(refused_resume));
        }

        if self.part.decides() {
            self.configure(&join.claims, now);
            self.report_start(now);
        }
        self.restore_role(&mut join.claims, now);
        self.join(&join, websocket, now)
    }

    /// Adds a participant. An older session of the same identity ends first.
    pub(super) fn join(
        &mut self,
        join: &Join,
        websocket: &WebSocket,
        now: Instant,
    ) -> Result<EncodedResponse, JoinError> {
        self.validate(join)?;
        self.check_returned_attributes(join)?;
        self.end_reservation(&join.claims.sub);
        if let Some(old) = self.members.sid_of(&join.claims.sub).cloned() {
            self.disconnect(&old, DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        }

        let sid = self.ids.sid("PA_");
        let mut admitted = self.log.end();
        join.routing.ticket.iter().for_each(|ticket| admitted.advance_to(&ticket.cursor));

        let mut session = Session { inbox: Inbox::joined(admitted), ..self.new_session(join) };
        session.attach(websocket);
        let subscriber_primary = session.record.subscriber_primary;
        let member = self.new_member(&sid, join, session, now)?;
        let info = member.info.clone();
        let waits = member.waits;
        let lists_all = has_whole_list(&member);

        self.order_events_of(&sid, join);
        self.members.insert(member);
        self.start_session(&sid, SessionOrigin::Joined { websocket: websocket.number, rejoins: join.rejoins });
        self.note_return(&sid, Way::Rejoined, now);
        self.update_closing_time(now);
        self.count_participants(now);
        self.announce(&sid, true, now);
        self.reconcile_subscriber(&sid);

        if !waits {
            self.entered(&sid, now);
        }

        self.apply_meeting_effects(now);
        let add_tracks = join.parameters.add_tracks.clone();
        let offer = join.parameters.publisher_offer.clone();
        if !add_tracks.is_empty() || offer.is_some() {
            self.to(&sid, ToEndpoint::Bundled { add_tracks, offer });
        }

        let response = lk::JoinResponse {
            room: Some(self.info()),
            participant: Some(info),
            subscriber_primary,
            fast_publish: join.claims.video.can_publish.unwrap_or(true),
            sif_trailer: self.room.sif_trailer.clone(),
            ice_servers: self.config.ice_servers_for_client(&sid, self.calendar.unix_ms(now) / 1_000),
            ..info::join_response(&self.config, &join.parameters)
        };

        let others = self.members.listed_infos().filter(|(other, _)| lists_all && **other != sid);
        let others: Vec<&[u8]> =
            others.map(|(_, info)| info).chain(self.private_roster(&sid)).map(AsRef::as_ref).collect();
        self.check();
        Ok(EncodedResponse::join(&response, &others))
    }

    /// Continues a session on a new WebSocket; `None` if its client has to join again.
    pub(super) fn resume(&mut self, join: &Join, websocket: &WebSocket, now: Instant) -> Option<EncodedResponse> {
        let asked = &join.parameters.participant_sid;
        let member =
            self.members.by_identity(&join.claims.sub).filter(|it| asked.is_empty() || *asked == it.info.sid)?;
        let record = &member.session()?.record;
        let is_newest = record.negotiates_channels || record.is_dual && info::takes_newest_protocol(&join.parameters);

        if self.retired || (member.awaits_resume() && !repeats_handshakes(&join.parameters.client)) {
            return None;
        }

        let sid = member.info.sid.clone();
        let response = lk::ReconnectResponse {
            ice_servers: self.config.ice_servers_for_client(&sid, self.calendar.unix_ms(now) / 1_000),
            server_info: Some(info::server_info(&self.config, is_newest)),
            last_message_seq: member.reliable_sequence,
            ..Default::default()
        };

        self.members.session_mut(&sid)?.attach(websocket);
        self.note_return(&sid, Way::Resumed, now);
        self.speakers.schedule_resync(&sid, now);
        let mut updates = self.resume_updates(&sid, &self.roster_updates());
        updates.extend(self.missed_departures(&sid, now));
        let resume = Box::new(Resume { claims: join.claims.clone(), parameters: join.parameters.clone(), updates });
        self.effects.push_back(RoomEffect::ResumeSession { sid, websocket: websocket.number, resume });
        Some(Message::Reconnect(response).into())
    }

    /// Rebuilds a session from its client's token and parameters if a young room has no record of it. The other
    /// participants see it once its tracks are known.
    pub(super) fn rebuild(&mut self, join: &Join, now: Instant) -> Option<()> {
        let sid = &join.parameters.participant_sid;
        let is_young = self.part.decides() && now.saturating_duration_since(self.calendar.at) < REBUILD_AGE;

        // An outdated replica can have an earlier session of the same identity, to which no client has returned.
        let earlier = self.members.by_identity(&join.claims.sub);
        let is_free = !self.members.contains(sid) && earlier.is_none_or(|it| it.awaits_resume() && !self.has_migrated);
        let earlier = earlier.map(|member| member.info.sid.clone());

        if !is_young
            || !is_free
            || self.room.removed.contains(sid)
            || !is_sid(sid, "PA_")
            || self.validate(join).is_err()
        {
            return None;
        }

        self.configure_rebuilt(join, now)?;
        if let Some(earlier) = earlier {
            self.disconnect(&earlier, DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        }

        // A token that is younger than the room at this host cannot have been used at the former one.
        let is_newcomer = join.claims.issued_at().is_some_and(|at| at > self.calendar.unix_ms / 1_000);
        let admitted = if is_newcomer { self.log.end() } else { self.log.restored_end().clone() };
        let inbox = Inbox::restored(admitted, Cursor::default());
        let session = Session { awaits_resume: true, inbox, ..self.new_session(join) };
        let mut member = self.new_member(sid, join, session, now).ok()?;

        // Above every version that clients may have received.
        member.info.version = u32::try_from(self.calendar.unix_ms(now) / 1_000).unwrap_or(u32::MAX / 2);
        member.concealed = true;
        self.members.insert(member);
        self.start_session(sid, SessionOrigin::Rebuilt);
        self.note_rebuilt(sid);
        self.update_closing_time(now);
        self.reconcile_subscriber(sid);
        self.apply_meeting_effects(now);
        self.check();

        Some(())
    }

    /// Applies the tags of a resuming client's token to a room without settings: otherwise a client that only claims to resume would
    /// pass the waiting room and the locks. `None` if the client has to join and wait.
    fn configure_rebuilt(&mut self, join: &Join, now: Instant) -> Option<()> {
        if self.room.is_configured {
            return Some(());
        }

        let tags = RoomSettings::of_token(&join.claims, &self.config.room.presets).tags;
        self.configure_meeting(&tags, TagSource::Token);
        if self.must_wait(join).ok()? {
            permission::is_refreshed(&join.claims.video).then_some(())?;
            self.meeting.note_admission(&caller(&join.claims), self.calendar.unix_ms(now));
        }

        Some(())
    }

    fn new_session(&mut self, join: &Join) -> Session {
        let mut record = first_record(join, &self.config, self.room.settings.media);
        record.unconfirmed_mutes = self.room.omitted_values.take_mutes(&join.claims.sub);
        if let Some(ticket) = &join.routing.ticket {
            record.unconfirmed_mutes.extend(ticket.mutes.iter().cloned());
        }

        Session { record, protocol: join.parameters.client.protocol, ..Session::default() }
    }

    fn new_member(&mut self, sid: &str, join: &Join, session: Session, now: Instant) -> Result<Member, JoinError> {
        let (permission, waits) = self.enter(join, now)?;
        let mut info = info::participant(sid, join, &permission, &self.config, self.calendar.unix_ms(now));
        if !self.room.omitted_values.is_empty() {
            self.room.omitted_values.give_back(&join.claims, &mut info);
        }

        self.mark_waiting(&mut info, waits);
        let mut member = Member::new(info, Endpoint::Session(Box::new(session)));
        member.waits = waits;
        member.dependent = permission::is_dependent(&join.claims);

        // A viewer gets its place when it is announced. Clients may still list a rebuilt session from its former host.
        if !member.has_role() {
            let keeps_place = member.awaits_resume() && self.has_viewer_place();
            member.listing = if keeps_place { Listing::Viewer } else { Listing::Unlisted };
        }

        rules::mark(&self.meeting, &mut member);
        member.auto_subscribe = join.parameters.auto_subscribe;
        member.auto_subscribe_cameras = join.parameters.auto_subscribe_cameras;
        member.data.auto_subscribe = join.parameters.auto_subscribe_data_track;
        Ok(member)
    }

    /// Has the actor of a new member's session started, before any message to it.
    pub(super) fn start_session(&mut self, sid: &str, origin: SessionOrigin) {
        self.effects.extend(self.session_start(sid, origin).map(RoomEffect::StartSession));
    }

    pub(super) fn session_start(&self, sid: &str, origin: SessionOrigin) -> Option<Box<SessionStart>> {
        let member = self.members.get(sid)?;
        Some(Box::new(SessionStart {
            info: member.info.clone(),
            permission: member.permission.clone(),
            record: member.session()?.record.clone(),
            tracks: member.tracks().iter().map(|(sid, track)| (sid.clone(), track.facts.key)).collect(),
            origin,
        }))
    }

    /// Notes a WebSocket that has followed its session.
    pub(crate) fn websocket_attached(&mut self, sid: &str, websocket: &WebSocket, now: Instant) {
        if let Some(session) = self.members.session_mut(sid) {
            session.attach(websocket);
        }
        self.note_return(sid, Way::Kept, now);
    }

    /// Marks a participant's WebSocket as closed, unless its client has already resumed with another one.
    pub(crate) fn websocket_closed(&mut self, sid: &str, websocket: u64) {
        if let Some(session) = self.members.session_mut(sid).filter(|session| session.websocket == websocket) {
            session.is_websocket_closed = true;
        }
    }

    pub(crate) fn connected(&mut self, sid: &str, now: Instant) {
        self.note_media(sid, now);
        let Some(member) = self.members.get_mut(sid) else { return };
        if member.info.state == State::Active as i32 {
            return;
        }

        member.info.state = State::Active as i32;
        if !member.waits {
            self.meeting.connected(&member.caller(), self.calendar.unix_ms(now));
        }

        self.announce(sid, false, now);
        self.apply_meeting_effects(now);
        self.report_connected(sid, now);
        self.report_rebuilt_tracks(sid, now);
    }
}

/// The answer to a client whose session cannot be resumed: it has to join again.
#[must_use]
pub fn refused_resume() -> EncodedResponse {
    signal::leave(DisconnectReason::StateMismatch, Action::Reconnect).into()
}

/// The first record of a joining client's actor.
#[must_use]
pub fn first_record(join: &Join, config: &RoomsConfig, media: MediaSettings) -> ParticipantRecord {
    let client = &join.parameters.client;
    let is_dual = join.parameters.dialect == Dialect::DualPeer;
    ParticipantRecord {
        media,
        negotiates_channels: info::negotiates_channels(&join.parameters),
        claims: join.claims.clone(),
        is_dual,
        // Clients with two connections connect their subscriber first if their token lets them subscribe.
        subscriber_primary: is_dual && join.claims.video.can_subscribe.unwrap_or(true) && client.protocol >= 3,
        adaptive_stream: join.parameters.adaptive_stream,
        sdk: client.sdk,
        supports_migration: supports_migration(client, config.mobile_handover),
        keeps_dtls_session: keeps_dtls_session(client),
        has_fixed_address: has_fixed_address(client),
        is_safari: is_safari(client),
        disabled_codecs: DisabledCodecs::of(client),
        ice_lite: config.ice_lite && !join.parameters.disable_ice_lite,
        allow_pause: join.parameters.subscriber_allow_pause,
        local_preference: FIRST_LOCAL_PREFERENCE,
        ..ParticipantRecord::default()
    }
}
