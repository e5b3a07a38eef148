//! Decisions about participants that join, resume and leave, and the end of the room. `join.rs` starts their actors.

use crate::config::{MediaSettings, RoomsConfig};
use crate::error::JoinError;
use crate::legacy;
use crate::migration::keeps_dtls_session;
use crate::participant::ToParticipant;
use crate::permission;
use crate::replication::ParticipantRecord;
use crate::revocation::Revocation;
use crate::room::client_codecs::DisabledCodecs;
use crate::room::data_tracks;
use crate::room::info;
use crate::room::microphones::mark_muted;
use crate::room::state::{Joined, Member, Resumable, RoomEffect, RoomState};
use crate::session::Join;
use crate::signal::{self, Message};
use starling_protocol::join::Dialect;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::{Kind, State};
use std::time::{Duration, Instant};

/// Delay of the room update with a changed number of participants, as in LiveKit, so that many joins cause one update.
pub(crate) const ROOM_UPDATE_THROTTLE: Duration = Duration::from_secs(5);

impl RoomState {
    /// Checks whether a join would be refused now.
    pub(crate) fn validate(&self, join: &Join) -> Result<(), JoinError> {
        if self.closed || self.retired {
            return Err(JoinError::Unavailable { reason: "room is closing".into() });
        }
        if self.must_wait(join)? {
            return Ok(());
        }
        let limit = self.room.max_participants;
        if !permission::is_dependent(&join.claims) && self.is_full_for(&join.claims.sub) {
            return Err(JoinError::RoomFull { limit });
        }
        Ok(())
    }

    /// Adds a participant. An older session of the same identity ends first.
    pub(crate) fn join(&mut self, join: &Join, now: Instant) -> Result<Joined, JoinError> {
        self.validate(join)?;
        self.end_reservation(&join.claims.sub);
        if let Some(old) = self.identities.get(&join.claims.sub).cloned() {
            self.disconnect(&old, DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        }
        let sid = self.ids.sid("PA_");
        let dual = join.parameters.dialect == Dialect::DualPeer;
        let (permission, waits) = self.enter(join, now)?;
        let subscriber_primary = subscriber_is_primary(join);
        let (publisher, subscriber) = self.new_peers(dual);
        let mut info = info::participant(&sid, join, &permission, &self.config, self.calendar.unix_ms(now));
        self.restore_omitted_values(&join.claims, &mut info);
        self.mark_waiting(&mut info, waits);
        mark_muted(&self.meeting, &join.claims, &mut info);
        let member = Member {
            permission,
            waits,
            dependent: permission::is_dependent(&join.claims),
            protocol: join.parameters.client.protocol,
            auto_subscribe: join.parameters.auto_subscribe,
            data: data_tracks::initial_record(&join.parameters),
            ..Member::new(
                info.clone(),
                publisher,
                subscriber,
                own_record(join, &self.config, self.media, subscriber_primary),
            )
        };
        self.changes.mark_session(&sid);
        self.identities.insert(info.identity.clone(), sid.clone());
        self.members.insert(sid.clone(), member);
        if !self.is_deserted() {
            self.closes_at = None;
        }
        self.count_participants(now);
        let other_participants = self.others(&sid);
        self.announce(&sid, true, now);
        self.reconcile_subscriber(&sid);
        if !waits {
            self.entered(&sid, now);
        }
        self.apply_meeting_effects(now);
        let response = Box::new(lk::JoinResponse {
            room: Some(self.room.clone()),
            participant: Some(info),
            other_participants,
            subscriber_primary,
            fast_publish: join.claims.video.can_publish.unwrap_or(true),
            sif_trailer: self.sif_trailer.clone(),
            ice_servers: self.config.ice_servers_for_client(&sid, self.calendar.unix_ms(now) / 1_000),
            ..info::join_response(&self.config, &join.parameters)
        });
        self.check();
        Ok(Joined { sid, room_key: self.key, publisher, subscriber, subscriber_primary, media: self.media, response })
    }

    /// Finds the session that a client resumes.
    pub(crate) fn resume(&mut self, join: &Join, now: Instant) -> Option<Resumable> {
        let sid = self.identities.get(&join.claims.sub)?.clone();
        let asked = &join.parameters.participant_sid;
        if !asked.is_empty() && *asked != sid {
            return None;
        }
        let member = self.members.get_mut(&sid).filter(|_| !self.retired)?;
        if member.awaits_resume && keeps_dtls_session(&join.parameters.client) {
            return None;
        }
        (member.awaits_resume, member.websocket_closed) = (false, false);
        let ice_servers = self.config.ice_servers_for_client(&sid, self.calendar.unix_ms(now) / 1_000);
        let response = lk::ReconnectResponse {
            ice_servers,
            server_info: Some(info::server_info(&self.config, member.own.negotiates_channels)),
            last_message_seq: member.reliable_sequence,
            ..Default::default()
        };
        let updates = self.resume_updates(&sid);
        Some(Resumable { sid, response, updates })
    }

    /// Updates that a resuming client may have missed: all participants, the room, and the requested video qualities.
    pub(crate) fn resume_updates(&self, sid: &str) -> Vec<Message> {
        let Some(member) = self.members.get(sid) else { return Vec::new() };
        let mut everybody = self.others(sid);
        everybody.push(member.info.clone());
        let mut updates = signal::updates(everybody);
        updates.push(Message::RoomUpdate(lk::RoomUpdate { room: Some(self.room.clone()) }));
        updates.extend(member.tracks.iter().filter_map(|(track_sid, track)| track.wanted_update(track_sid)));
        updates
    }

    /// Marks a participant's WebSocket as closed, unless its client has already resumed with another one.
    pub(crate) fn websocket_closed(&mut self, sid: &str, websocket: u64) {
        if let Some(member) = self.members.get_mut(sid).filter(|member| member.websocket == websocket) {
            member.websocket_closed = true;
        }
    }

    /// Tokens to revoke before a participant is removed or, without an identity, before the room is closed.
    pub(crate) fn revocations(&self, identity: Option<&str>, now: Instant) -> Vec<Revocation> {
        let (room, now_s) = (&self.room.name, self.calendar.unix_ms(now) / 1_000);
        let of_session =
            |member: &Member| Revocation::of_session(room, &member.info.identity, &member.own.claims, now_s);
        let Some(identity) = identity else {
            let of_all = Revocation::of_all(room, now_s);
            let others = self.members.values().filter(|member| !of_all.refuses(&member.own.claims));
            return others.map(of_session).chain([of_all.clone()]).collect();
        };
        let member = self.identities.get(identity).and_then(|sid| self.members.get(sid));
        member.map(of_session).into_iter().collect()
    }

    /// Disconnects a participant with a reason and informs the others.
    pub(crate) fn disconnect(&mut self, sid: &str, reason: DisconnectReason, action: Action, now: Instant) {
        self.to(sid, ToParticipant::Leave { reason, action });
        self.remove(sid, reason, now);
    }

    /// Sends a participant to another room. Returns `false` for an unknown identity.
    pub(crate) fn move_participant(&mut self, identity: &str, room: lk::Room, now: Instant) -> bool {
        let Some(sid) = self.identities.get(identity).cloned() else { return false };
        self.to(&sid, ToParticipant::MoveToRoom(Box::new(room)));
        self.remove(&sid, DisconnectReason::Migration, now);
        true
    }

    /// Asks all clients to resume at the room's next host. The room stays open until they have left.
    pub(crate) fn resume_elsewhere(&mut self, reason: DisconnectReason) {
        let sids: Vec<String> = self.members.keys().cloned().collect();
        for sid in sids {
            self.to(&sid, ToParticipant::ResumeElsewhere { reason });
        }
    }

    /// Closes the room.
    pub(crate) fn close(&mut self, reason: DisconnectReason, action: Action, now: Instant) {
        if reason == DisconnectReason::RoomDeleted {
            self.meeting.end();
            self.apply_meeting_effects(now);
        }
        self.terminate_jobs();
        let sids: Vec<String> = self.members.keys().cloned().collect();
        for sid in &sids {
            self.flush_reorder_buffer(sid, now);
            self.to(sid, ToParticipant::Leave { reason, action });
        }
        // From here on participants receive nothing, so that each departure is not sent to all the others.
        self.closed = true;
        if self.retired {
            // The next host continues them.
            self.forwards.clear();
        }
        for sid in &sids {
            self.remove(sid, reason, now);
        }
        self.report_finish(now);
        self.changes.mark_everything();
        self.closes_at = None;
        self.effects.push_back(RoomEffect::Closed);
    }

    pub(crate) fn connected(&mut self, sid: &str, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        if member.info.state == State::Active as i32 {
            return;
        }
        member.info.state = State::Active as i32;
        self.announce(sid, false, now);
        self.report_connected(sid, now);
    }

    pub(crate) fn remove(&mut self, sid: &str, reason: DisconnectReason, now: Instant) {
        self.flush_reorder_buffer(sid, now);
        let Some(mut member) = self.members.remove(sid) else { return };
        let info = member.info.clone();
        self.forwarding_ended(&member, reason);
        if member.forwarded_by.is_none() {
            self.keep_omitted_values(&member.info, &member.own.claims, now);
        }
        self.changes.mark_session(sid);
        // The same participant has joined again.
        if reason != DisconnectReason::DuplicateIdentity {
            self.meeting.leave(&info.identity, reason == DisconnectReason::ParticipantRemoved);
            self.apply_meeting_effects(now);
        }
        self.attendances.mark_stale();
        self.roster_changed = true;
        self.effects.push_back(RoomEffect::Forget { sid: sid.into() });
        if self.identities.get(&member.info.identity).is_some_and(|current| current == sid) {
            self.identities.remove(&member.info.identity);
        }
        for (track_sid, track) in std::mem::take(&mut member.tracks) {
            self.track_owners.remove(&track.facts.key);
            self.drop_subscribers(&track_sid);
        }
        self.drop_data_subscribers(&info.data_tracks);
        self.expire_server_calls(now);
        self.remove_quality_requests(sid, now);
        self.forget_speaker(sid);
        let departed = lk::ParticipantInfo {
            state: State::Disconnected as i32,
            disconnect_reason: reason as i32,
            version: info.version + 1,
            tracks: Vec::new(),
            data_tracks: Vec::new(),
            ..info.clone()
        };
        // Clients that saw a concealed participant on the former host must receive its end.
        if member.visible() || member.concealed {
            self.broadcast_participant(departed.clone(), departed.is_publisher, now);
        }
        self.count_participants(now);
        self.report_departure(&info, departed, now);
        self.update_closing_time(now);
        self.update_jobs_after_leave(&info, reason, now);
        if self.members.is_empty() {
            self.data.clear();
            self.changes.mark_everything();
        }
    }

    /// Starts the departure timeout when the last participant who keeps the room open has gone, and stops it when one is back.
    pub(crate) fn update_closing_time(&mut self, now: Instant) {
        let timeout = Duration::from_secs(self.room.departure_timeout.into());
        self.closes_at = self.is_deserted().then(|| self.closes_at.unwrap_or(now + timeout));
    }

    /// Number of members that do not wait for a resume. If two nodes host one room, placement prefers the one with more
    /// of them.
    pub(crate) fn connected_count(&self) -> usize {
        self.members.values().filter(|member| !member.awaits_resume).count()
    }

    pub(crate) fn count_participants(&mut self, now: Instant) {
        let visible = self.members.values().filter(|member| member.visible());
        let (mut participants, mut publishers) = (0, 0);
        for member in visible {
            participants += u32::from(!member.dependent);
            publishers += u32::from(member.info.is_publisher);
        }
        if (participants, publishers) != (self.room.num_participants, self.room.num_publishers) {
            (self.room.num_participants, self.room.num_publishers) = (participants, publishers);
            self.room_update_at.get_or_insert(now + ROOM_UPDATE_THROTTLE);
        }
        let recorded = self
            .members
            .values()
            .any(|member| legacy::is_recorder(&member.permission) || member.info.kind == Kind::Egress as i32)
            || self.is_recorded();
        if recorded != self.room.active_recording {
            self.room.active_recording = recorded;
            self.broadcast_room();
        }
    }

    /// Whether only agents and recorders are left.
    pub(crate) fn is_deserted(&self) -> bool {
        self.members.values().all(|member| member.dependent)
    }

    /// All participants that `sid` can see, without itself.
    fn others(&self, sid: &str) -> Vec<lk::ParticipantInfo> {
        if self.members.get(sid).is_some_and(|member| member.waits) {
            return Vec::new();
        }
        let others = self.members.iter().filter(|(other, member)| *other != sid && member.visible());
        others.map(|(_, member)| member.info.clone()).collect()
    }
}

/// Whether the client connects its subscriber first, as clients with two connections do if their token lets them subscribe.
pub(crate) fn subscriber_is_primary(join: &Join) -> bool {
    let is_dual = join.parameters.dialect == Dialect::DualPeer;
    is_dual && join.claims.video.can_subscribe.unwrap_or(true) && join.parameters.client.protocol >= 3
}

/// Initial record of a joining participant's actor.
pub(crate) fn own_record(
    join: &Join,
    config: &RoomsConfig,
    media: MediaSettings,
    subscriber_primary: bool,
) -> ParticipantRecord {
    ParticipantRecord {
        media,
        negotiates_channels: info::negotiates_channels(&join.parameters),
        claims: join.claims.clone(),
        is_dual: join.parameters.dialect == Dialect::DualPeer,
        subscriber_primary,
        adaptive_stream: join.parameters.adaptive_stream,
        sdk: join.parameters.client.sdk,
        supports_migration: crate::migration::supports_migration(&join.parameters.client),
        is_safari: crate::migration::is_safari(&join.parameters.client),
        disabled_codecs: DisabledCodecs::of(&join.parameters.client),
        ice_lite: config.ice_lite && !join.parameters.disable_ice_lite,
        allow_pause: join.parameters.subscriber_allow_pause,
        local_preference: starling_media::sdp::FIRST_LOCAL_PREFERENCE,
        ..ParticipantRecord::default()
    }
}
