//! Connects the room to its recordings and agents, whose work is done by services of the node.

use crate::effect::RoomEffect;
use crate::endpoint::{Endpoint, Recorder};
use crate::legacy;
use crate::recording::{RecordingControl, Roster};
use crate::room::RoomState;
use crate::state::member::Member;
use crate::state::room_data::RoomData;
use crate::subjects::agents::Agents;
use crate::subjects::context::Context;
use crate::subjects::recordings::{Recordings, roster};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::leave_request::Action;
use std::sync::Arc;
use std::time::Instant;

/// Sid of the member that the recorders share.
const RECORDERS: &str = "recorders";

impl RoomState {
    fn lend(&mut self, now: Instant) -> (&mut RoomData, Context<'_>) {
        let context = Context {
            now,
            unix_ns: self.calendar.unix_ms(now).saturating_mul(1_000_000),
            key: self.key,
            room: self.info(),
            is_open: !self.closed && !self.retired,
            members: &self.members,
            ids: &mut self.ids,
            effects: &mut self.effects,
        };
        (&mut self.room, context)
    }

    /// Changes the agents, and disconnects those that have to leave.
    pub(crate) fn with_agents<T>(
        &mut self,
        now: Instant,
        change: impl FnOnce(&mut Agents, &mut Context<'_>) -> T,
    ) -> T {
        let (room, mut context) = self.lend(now);
        let result = change(&mut room.agents, &mut context);
        for (sid, reason) in self.room.agents.take_removals() {
            self.disconnect(&sid, reason, Action::Disconnect, now);
        }
        result
    }

    /// Changes the recordings, and adapts the recorders' member to them.
    pub(crate) fn with_recordings<T>(
        &mut self,
        now: Instant,
        change: impl FnOnce(&mut Recordings, &mut Context<'_>) -> T,
    ) -> T {
        let (room, mut context) = self.lend(now);
        let result = change(&mut room.recordings, &mut context);
        let needs = self.room.recordings.take_needs();
        self.admit_recorders(now);

        if let Some(recorder) = self.recorder() {
            recorder.needs_roster |= needs.roster;
            recorder.speakers.retain(|_| !needs.speakers);
        }
        self.count_participants(now);
        result
    }

    /// Starts the agents for a participant that enters, and with the first one the configured recording of the room.
    pub(crate) fn entered(&mut self, sid: &str, now: Instant) {
        if let Some(request) = self.room.settings.egress.room.clone() {
            self.room.settings.egress.room = None;
            let request = lk::RoomCompositeEgressRequest { room_name: self.room.name.to_string(), ..request };
            self.with_recordings(now, |it, cx| it.start_auto(Request::RoomComposite(request), cx));
        }
        self.create_jobs(sid, now);
    }

    pub(super) fn create_jobs(&mut self, sid: &str, now: Instant) {
        if self.room.agents.has_workers() {
            self.with_agents(now, |it, cx| it.create_jobs(Some(sid), cx));
        }
    }

    pub(super) fn start_auto_egress(&mut self, sid: &str, track_sid: &str, is_first: bool, now: Instant) {
        let Some(member) = self.members.get(sid) else { return };
        for request in
            self.auto_egress.requests(&self.room.settings.egress, &self.room.name, member, track_sid, is_first)
        {
            self.with_recordings(now, |it, cx| it.start_auto(request, cx));
        }
    }

    pub(super) fn stop_ended_auto_egress(&mut self, now: Instant) {
        for id in self.auto_egress.ended(&self.room.recordings, &self.members) {
            // Only updates can be refused.
            let _ = self.with_recordings(now, |it, cx| it.order(&id, RecordingControl::Stop, cx));
        }
    }

    /// Makes the recorders a hidden member that subscribes to every track, while there are recordings or captions.
    pub(super) fn admit_recorders(&mut self, now: Instant) {
        let is_audio_only = self.room.recordings.running().is_empty();
        let is_needed = !is_audio_only || self.captions.is_active();
        if self.recorder().is_some_and(|recorder| !is_needed || recorder.is_audio_only != is_audio_only) {
            self.members.remove(RECORDERS);
            self.remove_quality_requests(RECORDERS, now);
        }

        if is_needed && !self.members.contains(RECORDERS) {
            let mut permission = lk::ParticipantPermission { can_subscribe: true, hidden: true, ..Default::default() };
            legacy::set_roles(&mut permission, true, false);
            let info =
                lk::ParticipantInfo { sid: RECORDERS.into(), permission: Some(permission), ..Default::default() };
            let recorder = Recorder { is_audio_only, needs_roster: true, ..Recorder::default() };
            let mut member = Member::new(info, Endpoint::Recorder(recorder));
            member.dependent = true;
            self.members.insert(member);
            self.reconcile_subscriber(RECORDERS);
        }
    }

    /// Has the recorders receive the roster again, which depends on the locks.
    pub(super) fn renew_recorded_roster(&mut self) {
        if let Some(recorder) = self.recorder() {
            recorder.needs_roster = true;
        }
    }

    fn recorder(&mut self) -> Option<&mut Recorder> {
        let Endpoint::Recorder(recorder) = &mut self.members.get_mut(RECORDERS)?.endpoint else { return None };
        Some(recorder)
    }

    /// Sends the recorders the roster and the speakers, loudest first, if they have changed.
    pub(super) fn update_recorders(&mut self) {
        let Some(levels) = self.members.get(RECORDERS).map(|member| &member.sent.speakers) else { return };
        let mut speakers: Vec<String> = levels.keys().cloned().collect();
        speakers.sort_by(|one, other| levels[other].total_cmp(&levels[one]));

        let Some(recorder) = self.recorder() else { return };
        let needs_roster = std::mem::take(&mut recorder.needs_roster);
        let is_news = recorder.speakers != speakers;
        recorder.speakers.clone_from(&speakers);

        if needs_roster && !self.closed {
            let participants = roster(&self.members, self.meeting.locks_for_everybody());
            let with_language =
                |participants| Arc::new(Roster { participants, language: self.meeting.spoken_language() });
            if self.captions.is_active() {
                let microphones = self.captions.microphones(&self.members, &participants);
                self.effects.push_back(RoomEffect::Captions(Some(with_language(microphones))));
            }
            self.effects.push_back(RoomEffect::Roster(with_language(participants)));
        }

        self.effects.extend(is_news.then(|| RoomEffect::Speaking(Arc::new(speakers))));
    }
}
