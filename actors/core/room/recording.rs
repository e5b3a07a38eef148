//! Recordings of the room. Their requests are part of the room document, so that they continue on the next host.

use crate::calls::wire::CallRefusal;
use crate::effect::RoomEffect;
use crate::endpoint::{Endpoint, Recorder};
use crate::legacy;
use crate::recording::plan::{Plan, set_layout};
use crate::recording::{RecordingControl, Roster, RosterParticipant, encrypted_tracks_error, file_name, streams};
use crate::room::RoomState;
use crate::state::member::Member;
use crate::track::TrackFacts;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::start_egress_request::Source;
use std::sync::Arc;
use std::time::Instant;

/// Recordings of one room at a time. Further requests are refused.
const RECORDINGS_MAX: usize = 64;
/// Sid of the member that the recorders share.
const RECORDERS: &str = "recorders";

impl RoomState {
    /// Starts a recording for the server API. If everything that it would record is encrypted, it does not start, and the returned status
    /// is `EGRESS_FAILED` with the reason. Returns `None` if the room has too many.
    pub(crate) fn request_recording(&mut self, info: lk::EgressInfo, now: Instant) -> Option<lk::EgressInfo> {
        let Some(error) = self.encryption_error(info.request.as_ref()) else { return self.start_recording(info, now) };
        Some(lk::EgressInfo { status: EgressStatus::EgressFailed as i32, error, ..info })
    }

    /// The reason why nothing could be recorded now; `None` if the request includes a track that is not encrypted, or no track yet.
    fn encryption_error(&self, request: Option<&Request>) -> Option<String> {
        let selection = Plan::of_request(request).ok()?.selection;
        let roster = self.roster();
        let included: Vec<&TrackFacts> = roster
            .iter()
            .flat_map(|participant| participant.tracks.iter().map(move |track| (participant, track)))
            .filter(|(participant, track)| selection.includes_track(participant, track))
            .map(|(_, track)| track)
            .collect();
        let is_nothing_left = !included.is_empty() && included.iter().all(|track| track.is_encrypted());
        is_nothing_left.then(|| encrypted_tracks_error(included.iter().map(|track| track.info.sid.as_str())))
    }

    /// Starts a recording. Returns `None` if the room has too many.
    pub(crate) fn start_recording(&mut self, info: lk::EgressInfo, now: Instant) -> Option<lk::EgressInfo> {
        if self.closed || self.room.recordings.len() >= RECORDINGS_MAX {
            return None;
        }
        let source_type = match &info.request {
            Some(Request::RoomComposite(request)) if !request.audio_only || !request.layout.is_empty() => {
                lk::EgressSourceType::Web
            }
            Some(Request::Egress(lk::StartEgressRequest { source: Some(Source::Template(template)), .. }))
                if !template.audio_only || !template.layout.is_empty() =>
            {
                lk::EgressSourceType::Web
            }
            _ => lk::EgressSourceType::Sdk,
        };
        let now_ns = self.unix_ns(now);
        let mut info = lk::EgressInfo {
            egress_id: self.ids.sid("EG_"),
            source_type: source_type as i32,
            room_id: self.room.sid.clone(),
            room_name: self.room.name.clone(),
            started_at: now_ns,
            updated_at: now_ns,
            ..info
        };
        let names = file_name::planned(&info, &self.roster()).into_iter();
        info.file_results = names.map(|filename| lk::FileInfo { filename, ..Default::default() }).collect();
        info.stream_results = streams::stream_urls(&info).iter().flatten().map(streams::new_result).collect();
        Plan::of_request(info.request.as_ref()).map(|plan| plan.cuts).unwrap_or_default().add_results(&mut info);
        self.room.recordings.insert(info.egress_id.clone(), info.clone());
        self.effects.push_back(RoomEffect::Record { info: Box::new(info.clone()), is_paused: false, last_epoch: 0 });
        self.admit_recorders();
        Some(info)
    }

    /// Starts the room recording that the creating token configures, with the first participant.
    pub(crate) fn start_configured_recording(&mut self, now: Instant) {
        let Some(request) = self.room.settings.egress.room.clone() else { return };
        self.room.settings.egress.room = None;
        let request = lk::RoomCompositeEgressRequest { room_name: self.room.name.clone(), ..request };
        self.start_auto_recording(Request::RoomComposite(request), now);
    }

    /// Starts an automatic recording. Failures are logged, because there is no caller to report them to.
    pub(crate) fn start_auto_recording(&mut self, request: Request, now: Instant) {
        let room = self.room.name.clone();
        let request = Some(request);
        let plan = Plan::of_request(request.as_ref());
        if let Some(error) = plan.as_ref().ok().and_then(|plan| plan.refused.as_ref()) {
            tracing::warn!(room, %error, "automatic recording ignores an option");
        }
        match plan {
            Ok(_) if self.start_recording(lk::EgressInfo { request, ..Default::default() }, now).is_some() => {}
            Ok(_) => {
                tracing::warn!(
                    room,
                    limit = RECORDINGS_MAX,
                    "automatic recording not started: the room has too many recordings"
                )
            }
            Err(error) => tracing::warn!(room, %error, "automatic recording not started"),
        }
    }

    /// Controls a recording. Returns whether it exists.
    pub(crate) fn order_recording(
        &mut self,
        id: &str,
        order: RecordingControl,
        now: Instant,
    ) -> Result<bool, CallRefusal> {
        let now_ns = self.unix_ns(now);
        let Some(info) = self.room.recordings.get_mut(id) else { return Ok(false) };
        match &order {
            RecordingControl::Stop => return Ok(self.stop_recording(id, now)),
            RecordingControl::Pause => return Ok(self.pause_recording(id, true, now)),
            RecordingControl::Resume => return Ok(self.pause_recording(id, false, now)),
            // A newer node may have accepted a layout that this one lacks.
            RecordingControl::UpdateLayout { layout } => {
                set_layout(info, layout).map_err(|_| CallRefusal::Unreadable)?
            }
            // The server API has checked the change, so only another one can have made it invalid.
            RecordingControl::UpdateStream(change) => {
                streams::update_streams(info, &change.add, &change.remove, now_ns)
                    .map_err(|_| CallRefusal::StreamChanged)?
            }
        }
        let updates = self.recording_updates.entry(id.into()).or_default();
        *updates = updates.saturating_add(1);
        self.effects.push_back(RoomEffect::OrderRecording { id: id.into(), order });
        Ok(true)
    }

    /// Stops a recording. Returns whether it existed.
    pub(crate) fn stop_recording(&mut self, id: &str, now: Instant) -> bool {
        if self.room.recordings.remove(id).is_none() {
            return false;
        }
        self.room.paused.remove(id);
        self.effects.push_back(RoomEffect::OrderRecording { id: id.into(), order: RecordingControl::Stop });
        self.recordings_changed(now);
        true
    }

    /// Pauses or continues a recording. Returns whether it exists.
    pub(crate) fn pause_recording(&mut self, id: &str, is_paused: bool, now: Instant) -> bool {
        if !self.room.recordings.contains_key(id) {
            return false;
        }
        let is_news = if is_paused { self.room.paused.insert(id.into()) } else { self.room.paused.remove(id) };
        if is_news {
            // The next recorder starts without speaker state.
            if let Some(recorder) = self.recorder() {
                recorder.speakers.clear();
            }
            let order = if is_paused { RecordingControl::Pause } else { RecordingControl::Resume };
            self.effects.push_back(RoomEffect::OrderRecording { id: id.into(), order });
            self.recordings_changed(now);
        }
        true
    }

    /// Handles a status that the egress service has sent after applying this number of the room's updates. One that lacks an update
    /// would undo it, and a newer status follows.
    pub(crate) fn recording_reported(&mut self, info: lk::EgressInfo, updates: u32, epoch: u32, now: Instant) {
        if Some(epoch) > self.room.recorder_epoch {
            self.room.recorder_epoch = Some(epoch);
        }
        let is_outdated = self.recording_updates.get(&info.egress_id).is_some_and(|ordered| updates < *ordered);
        if !is_outdated || info.status() >= EgressStatus::EgressEnding {
            self.recording_updated(info, now);
        }
    }

    /// Handles the new status of a recording.
    pub(crate) fn recording_updated(&mut self, info: lk::EgressInfo, now: Instant) {
        let is_over = info.status() >= EgressStatus::EgressEnding;
        match self.room.recordings.get_mut(&info.egress_id) {
            Some(_) if is_over => {
                self.room.recordings.remove(&info.egress_id);
                self.room.paused.remove(&info.egress_id);
            }
            Some(known) => *known = info,
            None => return,
        }
        self.admit_recorders();
        self.recordings_changed(now);
    }

    fn recordings_changed(&mut self, now: Instant) {
        self.recording_updates.retain(|id, _| self.room.recordings.contains_key(id));
        if self.room.recordings.is_empty() && self.members.remove(RECORDERS).is_some() {
            self.remove_quality_requests(RECORDERS, now);
        }
        self.count_participants(now);
    }

    /// Continues the recordings of a restored room.
    pub(super) fn continue_recordings(&mut self) {
        self.recording_updates.clear();
        for (id, info) in &self.room.recordings {
            let (is_paused, last_epoch) = (self.room.paused.contains(id), self.room.recorder_epoch.unwrap_or(0));
            self.effects.push_back(RoomEffect::Record { info: Box::new(info.clone()), is_paused, last_epoch });
        }
        self.admit_recorders();
    }

    /// Makes the recorders a hidden member that subscribes to every track. A recorder that has just started needs the roster.
    fn admit_recorders(&mut self) {
        if !self.room.recordings.is_empty() && !self.members.contains(RECORDERS) {
            let mut permission = lk::ParticipantPermission { can_subscribe: true, hidden: true, ..Default::default() };
            legacy::set_roles(&mut permission, true, false);
            let info =
                lk::ParticipantInfo { sid: RECORDERS.into(), permission: Some(permission), ..Default::default() };
            let mut member = Member::new(info, Endpoint::Recorder(Recorder::default()));
            member.dependent = true;
            self.members.insert(member);
            self.reconcile_subscriber(RECORDERS);
        }
        if let Some(recorder) = self.recorder() {
            recorder.needs_roster = true;
        }
    }

    fn recorder(&mut self) -> Option<&mut Recorder> {
        let Endpoint::Recorder(recorder) = &mut self.members.get_mut(RECORDERS)?.endpoint else { return None };
        Some(recorder)
    }

    /// Whether a recording is active and not paused.
    pub(crate) fn is_recorded(&self) -> bool {
        let is_at_work = |(id, info): (&String, &lk::EgressInfo)| {
            info.status() == EgressStatus::EgressActive && !self.room.paused.contains(id)
        };
        self.room.recordings.iter().any(is_at_work)
    }

    /// Sends the recorders the roster and the speakers, loudest first, if they have changed.
    pub(super) fn update_recorders(&mut self) {
        let Some(levels) = self.members.get(RECORDERS).map(|member| &member.sent.speakers) else { return };
        let mut speakers: Vec<String> = levels.keys().cloned().collect();
        speakers.sort_by(|one, other| levels[other].total_cmp(&levels[one]));
        let Some(recorder) = self.recorder() else { return };
        let (needs_roster, is_news) = (std::mem::take(&mut recorder.needs_roster), recorder.speakers != speakers);
        recorder.speakers.clone_from(&speakers);
        if needs_roster && !self.closed {
            self.effects.push_back(RoomEffect::Roster(Arc::new(Roster { participants: self.roster() })));
        }
        self.effects.extend(is_news.then(|| RoomEffect::Speaking(Arc::new(speakers))));
    }

    /// The listed participants in the order in which they joined.
    fn roster(&self) -> Vec<RosterParticipant> {
        let mut listed: Vec<_> = self.members.listed().collect();
        listed.sort_by_key(|member| member.info.joined_at_ms);
        let describe = |member: &Member| RosterParticipant {
            sid: member.info.sid.clone(),
            identity: member.info.identity.clone(),
            name: member.info.name.clone(),
            kind: member.info.kind,
            tracks: member.tracks().values().map(|track| track.facts.clone()).collect(),
        };
        listed.into_iter().map(describe).collect()
    }
}
