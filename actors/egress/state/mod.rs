//! State machine of all recordings of a node: decides on recorders and replicas. Without I/O, so that tests need no clock or disk.

pub(crate) mod archive;
pub(crate) mod backlog;
pub(crate) mod compositions;
pub(crate) mod control;
pub(crate) mod deliveries;
pub(crate) mod remote_log;
pub(crate) mod retention;
pub(crate) mod shared_store;
pub(crate) mod stored_here;
pub(crate) mod takeover;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod webhooks;

use crate::composition::progress::{Backlog, CompositionProgress};
use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage, is_final, keep_stopped, mark_ending};
use starling_cluster::member::{MemberId, RecordingLoad};
use starling_jobs::Jobs;
use starling_jobs::policy::{CAPTURES, COMPOSITIONS};
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_room_logic::cuts::has_cuts;
use starling_room_logic::streams::stream_urls;
use std::collections::{BTreeMap, VecDeque};

/// Recorders of one recording that are replaced at once when they fail in a row. Further ones start with the next tick.
const RECORDER_FAILURES_MAX: u32 = 5;
/// The count of failures in a row starts again if the failed recorder had run for longer than this, seconds.
const FAILURE_STREAK_GAP_S: u32 = 60;
/// Recordings in the memory of a node without a disk store. Beyond the limit the oldest finished one is dropped.
const RECORDINGS_MAX: usize = 10_000;

/// The jobs of other nodes that this one may have to continue.
#[derive(Debug)]
pub(crate) struct Takeovers {
    pub captures: Jobs,
    pub compositions: Jobs,
}

impl Default for Takeovers {
    fn default() -> Self {
        Self { captures: Jobs::new(CAPTURES), compositions: Jobs::new(COMPOSITIONS) }
    }
}

/// State of all recordings of a node.
#[derive(Debug, Default)]
pub(crate) struct EgressState {
    /// By id.
    pub recordings: BTreeMap<String, Recording>,
    /// Running compositions, by the recording's id.
    pub composing: BTreeMap<String, CompositionProgress>,
    /// Compositions that may run at the same time; 0 without the role `transcode`.
    pub slots: usize,
    pub backlog: Backlog,
    pub takeovers: Takeovers,
    /// With a disk store, only deletion removes a recording: its files would otherwise be neither listed nor deleted in time.
    has_disk_store: bool,
    pub effects: VecDeque<EgressEffect>,
}

impl EgressState {
    pub(crate) fn poll_effect(&mut self) -> Option<EgressEffect> {
        self.effects.pop_front()
    }

    pub(crate) fn recordings(&self) -> &BTreeMap<String, Recording> {
        &self.recordings
    }

    /// Counts of recordings, which the node publishes to the cluster.
    pub(crate) fn workload(&self) -> RecordingLoad {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let waiting =
            self.recordings.iter().filter(|(id, it)| it.awaits_composition() && !self.composing.contains_key(*id));
        let waiting = waiting.count();
        // The minutes are 0 only without any work.
        let minutes_min = u32::from(waiting + self.composing.len() > 0);
        RecordingLoad {
            capturing: count(self.captures_except("")),
            waiting: count(waiting),
            composing: count(self.composing.len()),
            work_minutes: ((self.backlog.work_s / 60.0).ceil() as u32).max(minutes_min),
            unstarted: count(self.recordings.values().filter(|recording| recording.awaits_log_node()).count()),
            waiting_stream_millicores: self.recordings.values().map(Recording::missing_millicores).sum(),
            ..RecordingLoad::default()
        }
    }

    /// Restores the recordings of the node's previous process.
    pub(crate) fn load(&mut self, recordings: Vec<Recording>) {
        self.has_disk_store = true;
        for mut recording in recordings {
            let id = recording.egress.egress_id.clone();
            recording.announced = Some((recording.egress.status(), false));
            self.recordings.insert(id, recording);
        }

        self.start_compositions();
    }

    /// Called each second.
    pub(crate) fn tick(&mut self, now_ns: i64) {
        self.update_remote_logs(now_ns);
        self.start_deliveries(now_ns);
    }

    /// Stores the status of another node's recording as a replica. A recording that this node has itself stays as it is.
    pub(crate) fn store_replica(&mut self, egress: lk::EgressInfo, origin: MemberId) -> bool {
        let id = egress.egress_id.clone();

        let existing = self.recordings.get(&id);
        if existing.is_some_and(|existing| !matches!(existing.stage, Stage::Replica | Stage::MovedAway)) {
            return true;
        }

        let egress = keep_stopped(existing, egress);
        let is_changed =
            existing.is_none_or(|existing| existing.egress != egress || existing.origin.as_ref() != Some(&origin));
        if is_changed {
            self.evict_oldest();
            let recording = Recording { origin: Some(origin), ..Recording::new(Stage::Replica, egress) };
            self.recordings.insert(id.clone(), recording);
            self.effects.push_back(EgressEffect::Save { id });
        }

        true
    }

    /// The room has stopped a recording of which this node may have a copy. Returns whether it has one that was still running.
    pub(crate) fn stop_copy(&mut self, id: &str, now_ns: i64) -> bool {
        let is_running_copy =
            |it: &&mut Recording| it.room.is_none() && it.egress.status() < EgressStatus::EgressEnding;
        let Some(recording) = self.recordings.get_mut(id).filter(is_running_copy) else { return false };
        // `updated_at` stays, so that lists prefer the host's status.
        mark_ending(&mut recording.egress, now_ns);
        self.effects.push_back(EgressEffect::Save { id: id.into() });
        true
    }

    /// Whether this node has a recording itself, not only a replica.
    pub(crate) fn has_original(&self, id: &str) -> bool {
        self.recordings.get(id).is_some_and(|recording| !matches!(recording.stage, Stage::Replica | Stage::MovedAway))
    }

    /// Recordings whose replica is not complete. Those that are being captured are always among them, and first.
    pub(crate) fn unreplicated(&self) -> Vec<lk::EgressInfo> {
        let is_due = |recording: &&Recording| {
            let is_changed =
                recording.replicated.as_ref().is_none_or(|(version, _)| *version != recording.egress.updated_at);
            // A replica that has not ended is taken over instead. That of a failed recording keeps its segments for a retry.
            let is_sender = recording.stage != Stage::Replica || recording.origin.is_none();
            let is_kept_by_catalog = recording.is_archived() && is_final(&recording.egress);
            recording.log_node.is_none() && is_sender && is_changed && !is_kept_by_catalog
        };

        let (running, rest): (Vec<&Recording>, Vec<&Recording>) =
            self.recordings.values().filter(is_due).partition(|recording| recording.is_captured_here());
        running.into_iter().chain(rest).map(|recording| recording.egress.clone()).collect()
    }

    /// The replica node has all files of this version of a recording.
    pub(crate) fn replicated(&mut self, id: &str, updated_at: i64, node: MemberId) {
        if let Some(recording) = self.recordings.get_mut(id).filter(|recording| !recording.is_captured_here()) {
            recording.replicated = Some((updated_at, node));
        }
    }

    /// Records a room of this node. A recording that arrived with its room continues under the same id.
    pub(crate) fn record(
        &mut self,
        room: RoomKey,
        worker: usize,
        info: lk::EgressInfo,
        is_paused: bool,
        last_epoch: u32,
        now_ns: i64,
    ) {
        let id = info.egress_id.clone();
        self.evict_oldest();
        let existing = self.recordings.remove(&id);
        // The room has returned before its earlier instance here has closed. The next recorder starts when the earlier one has ended.
        if existing.as_ref().is_some_and(|it| it.has_recorder && it.room.is_some_and(|(earlier, _)| earlier != room)) {
            self.effects.push_back(EgressEffect::FinishRecorder { id: id.clone(), is_paused: false });
        }
        let (epoch, has_recorder) = existing.map_or((0, false), |existing| (existing.epoch, existing.has_recorder));

        let new = Recording::new(Stage::Capturing, info);
        // A stream has no file whose start would tell, but each host updates its status.
        let is_untouched = if new.is_stream_only() {
            new.egress.updated_at == new.egress.started_at
        } else {
            new.capture_started_at() == 0
        };

        let is_new = is_untouched && new.egress.status() == EgressStatus::EgressStarting;
        let announced = if is_new { None } else { new.announced };
        let webhook_room = Some(room);
        let room = Some((room, worker));
        let recording = Recording { room, webhook_room, has_recorder, epoch, last_epoch, is_paused, announced, ..new };
        self.recordings.insert(id.clone(), recording);
        self.announce(&id);

        if !has_recorder {
            self.start_recorder(&id, now_ns);
        }
    }

    /// Starts the next recorder of a recording, unless it is paused.
    pub(crate) fn start_recorder(&mut self, id: &str, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id).filter(|recording| !recording.is_paused) else { return };
        let Some((room, worker)) = recording.room else { return };
        let now_s = u32::try_from(now_ns / 1_000_000_000).unwrap_or(u32::MAX);

        // The room may not know of its lost host's last recorder, which then started at an earlier time.
        recording.epoch = now_s.max(recording.epoch.max(recording.last_epoch).saturating_add(1));
        recording.has_recorder = true;
        recording.log_node = None;

        self.effects.push_back(EgressEffect::StartRecorder {
            id: id.into(),
            room,
            worker,
            epoch: recording.epoch,
            log_node: None,
        });
    }

    /// Result of [`EgressEffect::StartRecorder`].
    pub(crate) fn recorder_started(&mut self, id: &str, result: Result<(), String>, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        match result {
            Ok(()) => recording.start_capture(now_ns),
            Err(error) => {
                recording.has_recorder = false;
                recording.stage = Stage::Done;
                recording.fail(error, now_ns);
            }
        }

        self.publish_change(id, now_ns);
        // The room has received the failure and no longer controls the recording.
        if let Some(recording) = self.recordings.get_mut(id).filter(|recording| recording.stage == Stage::Done) {
            recording.room = None;
        }
    }

    /// A recorder has failed: another one continues. The part that was not written is missing from the video.
    pub(crate) fn recorder_failed(&mut self, id: &str, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        recording.has_recorder = false;
        let now_s = u32::try_from(now_ns / 1_000_000_000).unwrap_or(u32::MAX);

        // The epoch is the recorder's start time in seconds.
        recording.recorder_failures = if now_s.saturating_sub(recording.epoch) > FAILURE_STREAK_GAP_S {
            1
        } else {
            recording.recorder_failures + 1
        };

        if recording.room.is_none() {
            self.recorder_finished(id, now_ns);
        } else if recording.recorder_failures <= RECORDER_FAILURES_MAX {
            self.start_recorder(id, now_ns);
        }
    }

    pub(crate) fn stop(&mut self, id: &str, now_ns: i64) {
        self.end(id, Stage::Captured, now_ns);
    }

    /// A room has closed here; `is_elsewhere`: it continues on another node.
    pub(crate) fn room_closed(&mut self, room: RoomKey, is_elsewhere: bool, now_ns: i64) {
        let of_room = self.recordings.iter().filter(|(_, recording)| recording.room.is_some_and(|(of, _)| of == room));
        let ids: Vec<String> = of_room.map(|(id, _)| id.clone()).collect();
        for id in ids {
            self.end(&id, if is_elsewhere { Stage::MovedAway } else { Stage::Captured }, now_ns);
        }
    }

    fn end(&mut self, id: &str, next: Stage, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id).filter(|recording| recording.room.is_some()) else { return };
        recording.room = None;
        recording.next_stage = Some(next);

        if next == Stage::Captured {
            mark_ending(&mut recording.egress, now_ns);
            if !has_cuts(&recording.egress) {
                let urls = stream_urls(&recording.egress);
                self.effects.extend(urls.map(|_| EgressEffect::StopStream { id: id.into() }));
            }
        }

        if recording.has_recorder {
            self.effects.push_back(EgressEffect::FinishRecorder { id: id.into(), is_paused: false });
        } else {
            self.recorder_finished(id, now_ns);
        }

        self.publish_change(id, now_ns);
    }

    /// A recorder has written its whole log and ended.
    pub(crate) fn recorder_finished(&mut self, id: &str, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        let is_ending = recording.room.is_none() && recording.next_stage.is_none_or(|next| next == Stage::Captured);
        if is_ending && has_cuts(&recording.egress) && !recording.are_cuts_finished {
            // Applications take the end of an egress as the sign that its playlist is complete.
            return self.effects.push_back(EgressEffect::FinishCuts { id: id.into() });
        }

        recording.has_recorder = false;
        if recording.room.is_some() {
            // The room returned, or the recording was resumed, before the recorder had ended.
            self.start_recorder(id, now_ns);
            return;
        }

        let next = recording.next_stage.take().unwrap_or(Stage::Captured);
        recording.end_capture(next, now_ns);
        if next == Stage::Captured && recording.capture_started_at() == 0 {
            recording.stage = Stage::Done;
            recording.egress.set_status(EgressStatus::EgressAborted);
            recording.egress.error = "the recording was stopped before it started".into();
            starling_room_logic::hide_secrets(&mut recording.egress);
        } else if next == Stage::Captured && recording.log_node.is_some() {
            recording.composing_node.clone_from(&recording.log_node);
        }

        self.publish_change(id, now_ns);
        self.start_compositions();
    }

    /// Saves a changed recording, and reports it to its room and by webhook.
    pub(crate) fn publish_change(&mut self, id: &str, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        recording.egress.updated_at = now_ns;
        if let Some((room, _)) = recording.room {
            let info = Box::new(recording.egress.clone());
            self.effects.push_back(EgressEffect::UpdateRoom {
                room,
                info,
                updates: recording.updates,
                epoch: recording.epoch,
            });
        }

        self.effects.push_back(EgressEffect::Save { id: id.into() });
        self.announce(id);
    }

    /// Makes room for one more recording in memory.
    pub(crate) fn evict_oldest(&mut self) {
        if self.has_disk_store || self.recordings.len() < RECORDINGS_MAX {
            return;
        }
        let done = self.recordings.iter().filter(|(_, recording)| recording.stage == Stage::Done);
        if let Some(id) = done.min_by_key(|(_, recording)| recording.egress.updated_at).map(|(id, _)| id.clone()) {
            self.recordings.remove(&id);
        }
    }
}
