//! Recordings of the room. Their requests are part of the room document, so that they continue on the next host.

use crate::calls::wire::CallRefusal;
use crate::continuity::document::{REMOVED_MAX, RoomRecord, read_all};
use crate::effect::RoomEffect;
use crate::permission::KEY_CHECK_ATTRIBUTE;
use crate::recording::plan::{Plan, set_layout};
use crate::recording::{RecordingControl, RosterParticipant, encrypted_tracks_error, file_name, streams};
use crate::state::member::Member;
use crate::state::members::Members;
use crate::subjects::context::Context;
use crate::subjects::privacy::{shows_person, shows_track};
use crate::track::TrackFacts;
use starling_actor_types::blob::Blob;
use starling_meeting::Locks;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::start_egress_request::Source;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Recordings of one room at a time. Further requests are refused.
const RECORDINGS_MAX: usize = 64;

/// State that newly started recorders have yet to receive.
#[derive(Debug, Default)]
pub(crate) struct RecorderNeeds {
    pub roster: bool,
    pub speakers: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Recordings {
    /// By `EG_…`.
    running: BTreeMap<String, lk::EgressInfo>,
    paused: BTreeSet<String>,
    /// Ids of those that ended last, oldest first.
    ended: VecDeque<String>,
    /// Highest epoch of the room's recorders. Those of the next host begin above it, or their segments would have the same names.
    epoch: Option<u32>,
    /// Number of updates of the layout or the destinations that this node's egress service was sent.
    updates: BTreeMap<String, u32>,
    needs: RecorderNeeds,
}

impl Recordings {
    pub(crate) fn restore(record: &RoomRecord) -> Self {
        let running = read_all(&record.recordings);
        let ended = record.ended_recordings.clone();
        Self { running, ended, paused: record.paused.clone(), epoch: record.recorder_epoch, ..Self::default() }
    }

    pub(crate) fn write(&self, record: &mut RoomRecord) {
        record.recordings = self.running.iter().map(|(id, info)| (id.clone(), Blob::of(info))).collect();
        record.paused = self.paused.clone();
        record.ended_recordings = self.ended.clone();
        record.recorder_epoch = self.epoch;
    }

    pub(crate) fn running(&self) -> &BTreeMap<String, lk::EgressInfo> {
        &self.running
    }

    /// The recordings that are active and not paused.
    pub(crate) fn at_work(&self) -> impl Iterator<Item = &lk::EgressInfo> {
        self.running
            .values()
            .filter(|it| it.status() == EgressStatus::EgressActive && !self.paused.contains(&it.egress_id))
    }

    pub(crate) fn take_needs(&mut self) -> RecorderNeeds {
        std::mem::take(&mut self.needs)
    }

    /// Starts a recording for the server API. If everything that it would record is encrypted, it does not start, and the returned status
    /// is `EGRESS_FAILED` with the reason. Returns `None` if the room has too many.
    pub(crate) fn request(&mut self, info: lk::EgressInfo, cx: &mut Context<'_>) -> Option<lk::EgressInfo> {
        let Some(error) = encryption_error(cx.members, info.request.as_ref()) else { return self.start(info, cx) };
        Some(lk::EgressInfo { status: EgressStatus::EgressFailed as i32, error, ..info })
    }

    /// Starts a recording. Returns `None` if the room has too many.
    pub(crate) fn start(&mut self, info: lk::EgressInfo, cx: &mut Context<'_>) -> Option<lk::EgressInfo> {
        if !cx.is_open || self.running.len() >= RECORDINGS_MAX {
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

        let mut info = lk::EgressInfo {
            egress_id: cx.ids.sid("EG_"),
            source_type: source_type as i32,
            room_id: cx.room.sid.clone(),
            room_name: cx.room.name.clone(),
            started_at: cx.unix_ns,
            updated_at: cx.unix_ns,
            ..info
        };

        let names = file_name::planned(&info, &roster(cx.members, Locks::default())).into_iter();
        info.file_results = names.map(|filename| lk::FileInfo { filename, ..Default::default() }).collect();
        info.stream_results = streams::stream_urls(&info).iter().flatten().map(streams::new_result).collect();
        Plan::of_request(info.request.as_ref()).map(|plan| plan.cuts).unwrap_or_default().add_results(&mut info);
        self.running.insert(info.egress_id.clone(), info.clone());
        cx.effects.push_back(RoomEffect::Record { info: Box::new(info.clone()), is_paused: false, last_epoch: 0 });
        self.needs.roster = true;

        Some(info)
    }

    /// Starts an automatic recording. Failures are logged, because there is no caller to report them to.
    pub(crate) fn start_auto(&mut self, request: Request, cx: &mut Context<'_>) {
        let room = cx.room.name.clone();
        let request = Some(request);
        let plan = Plan::of_request(request.as_ref());
        if let Some(error) = plan.as_ref().ok().and_then(|plan| plan.refused.as_ref()) {
            tracing::warn!(room, %error, "automatic recording ignores an option");
        }

        match plan {
            Ok(_) if self.start(lk::EgressInfo { request, ..Default::default() }, cx).is_some() => {}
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
    pub(crate) fn order(
        &mut self,
        id: &str,
        order: RecordingControl,
        cx: &mut Context<'_>,
    ) -> Result<bool, CallRefusal> {
        let Some(info) = self.running.get_mut(id) else { return Ok(false) };
        match &order {
            RecordingControl::Stop => self.remove(id),
            RecordingControl::Pause | RecordingControl::Resume => {
                let pauses = matches!(order, RecordingControl::Pause);
                let is_news = if pauses { self.paused.insert(id.into()) } else { self.paused.remove(id) };
                if !is_news {
                    return Ok(true);
                }
                self.needs.speakers = true;
            }
            // A newer node may have accepted a layout that this one lacks.
            RecordingControl::UpdateLayout { layout } => {
                set_layout(info, layout).map_err(|_| CallRefusal::Unreadable)?
            }
            // The server API has checked the change, so only another one can have made it invalid.
            RecordingControl::UpdateStream(change) => {
                streams::update_streams(info, &change.add, &change.remove, cx.unix_ns)
                    .map_err(|_| CallRefusal::StreamChanged)?
            }
        }

        if matches!(order, RecordingControl::UpdateLayout { .. } | RecordingControl::UpdateStream(_)) {
            let updates = self.updates.entry(id.into()).or_default();
            *updates = updates.saturating_add(1);
        }
        cx.effects.push_back(RoomEffect::OrderRecording { id: id.into(), order });
        Ok(true)
    }

    /// Handles a status that the egress service has sent after applying this number of the room's updates. One that lacks an update
    /// would undo it, and a newer status follows.
    pub(crate) fn reported(&mut self, info: lk::EgressInfo, updates: u32, epoch: u32) {
        self.epoch = self.epoch.max(Some(epoch));
        let is_outdated = self.updates.get(&info.egress_id).is_some_and(|ordered| updates < *ordered);
        match self.running.get_mut(&info.egress_id) {
            Some(_) if info.status() >= EgressStatus::EgressEnding => self.remove(&info.egress_id),
            Some(known) if !is_outdated => *known = info,
            _ => return,
        }
        self.needs.roster = true;
    }

    fn remove(&mut self, id: &str) {
        self.running.remove(id);
        self.paused.remove(id);
        self.updates.remove(id);
        self.ended.push_back(id.into());
        self.ended.drain(..self.ended.len().saturating_sub(REMOVED_MAX));
    }

    /// Continues the recordings of a restored room.
    pub(crate) fn resume(&mut self, cx: &mut Context<'_>) {
        cx.effects.extend(self.running.values().map(|info| self.continuation(info)));
        self.needs.roster = true;
    }

    /// Continues the recordings that only another host of the room has, unless they have ended here.
    pub(crate) fn merge(&mut self, theirs: Self, cx: &mut Context<'_>) {
        self.epoch = self.epoch.max(theirs.epoch);
        for (id, info) in theirs.running {
            if !cx.is_open || self.running.contains_key(&id) || self.ended.contains(&id) {
                continue;
            }

            self.paused.extend(theirs.paused.get(&id).cloned());
            cx.effects.push_back(self.continuation(&info));
            self.running.insert(id, info);
            self.needs.roster = true;
        }
    }

    fn continuation(&self, info: &lk::EgressInfo) -> RoomEffect {
        let is_paused = self.paused.contains(&info.egress_id);
        RoomEffect::Record { info: Box::new(info.clone()), is_paused, last_epoch: self.epoch.unwrap_or(0) }
    }
}

/// The reason why nothing could be recorded now; `None` if the request includes a track that is not encrypted, or no track yet.
fn encryption_error(members: &Members, request: Option<&Request>) -> Option<String> {
    if members.listed().any(|member| member.info.attributes.contains_key(KEY_CHECK_ATTRIBUTE)) {
        return Some("the meeting is end-to-end encrypted, so it can be neither recorded nor streamed".into());
    }

    let selection = Plan::of_request(request).ok()?.selection;
    let roster = roster(members, Locks::default());
    let included: Vec<&TrackFacts> = roster
        .iter()
        .flat_map(|participant| participant.tracks.iter().map(move |track| (participant, track)))
        .filter(|(participant, track)| selection.includes_track(participant, track))
        .map(|(_, track)| track)
        .collect();
    let is_nothing_left = !included.is_empty() && included.iter().all(|track| track.is_encrypted());

    is_nothing_left.then(|| encrypted_tracks_error(included.iter().map(|track| track.info.sid.as_str())))
}

/// The listed participants in the order in which they joined. Guests watch recordings and streams, so their `locks` apply.
pub(crate) fn roster(members: &Members, locks: Locks) -> Vec<RosterParticipant> {
    let mut listed: Vec<_> = members.listed().filter(|member| shows_person(locks, member)).collect();
    listed.sort_by_key(|member| member.info.joined_at_ms);
    let describe = |member: &Member| RosterParticipant {
        sid: member.info.sid.clone(),
        identity: member.identity().clone(),
        name: member.info.name.clone(),
        kind: member.info.kind,
        tracks: member
            .tracks()
            .values()
            .map(|track| &track.facts)
            .filter(|it| shows_track(locks, member, &it.info))
            .cloned()
            .collect(),
    };
    listed.into_iter().map(describe).collect()
}
