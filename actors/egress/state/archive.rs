//! Decisions about recordings that have ended. They go into the catalog of objects, which keeps their files, and leave this service
//! once their segments are deleted.

use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage};
use crate::state::EgressState;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;

/// Time for which a node still lists a recording itself, for nodes that have missed its entry.
const STILL_LISTED_NS: i64 = 10_000_000_000;

impl Recording {
    /// Whether the catalog has its present status.
    pub(crate) fn is_archived(&self) -> bool {
        self.archived_at == Some(self.egress.updated_at)
    }

    pub(crate) fn awaits_archive(&self) -> bool {
        self.egress.status() >= EgressStatus::EgressComplete && !self.is_archived()
    }
}

impl EgressState {
    /// The recordings that the catalog may lack.
    pub(crate) fn listed(&self, now_ns: i64) -> Vec<lk::EgressInfo> {
        let listed =
            self.recordings.values().filter(|it| !it.is_archived() || now_ns - it.egress.updated_at < STILL_LISTED_NS);
        listed.map(|recording| recording.egress.clone()).collect()
    }

    pub(crate) fn archived(&mut self, id: &str, updated_at: i64) {
        if let Some(recording) = self.recordings.get_mut(id).filter(|it| it.egress.updated_at == updated_at) {
            recording.archived_at = Some(updated_at);
            recording.has_new_file = false;
        }
    }

    /// Takes archived recordings whose segments are still on the disk.
    pub(crate) fn load_archived(&mut self, recordings: Vec<Recording>) {
        for mut recording in recordings {
            recording.announced = Some((recording.egress.status(), false));
            // Another node has finished it.
            if matches!(recording.stage, Stage::Capturing | Stage::Captured) {
                recording.stage = Stage::MovedAway;
            }
            self.recordings.entry(recording.egress.egress_id.clone()).or_insert(recording);
        }
    }

    /// Result of [`EgressEffect::DeleteCapture`]. After a failure, the next round repeats it.
    pub(crate) fn capture_deleted(&mut self, id: &str, is_done: bool) {
        match self.recordings.get_mut(id) {
            Some(recording) if is_done && recording.is_archived() && recording.is_idle() => {
                drop(self.recordings.remove(id))
            }
            Some(recording) => recording.is_capture_deleted = false,
            None => {}
        }
    }

    /// Deletes a recording unless it is in use. Returns whether it did.
    pub(crate) fn delete(&mut self, id: &str) -> bool {
        let is_idle = self.recordings.get(id).is_some_and(Recording::is_idle) && !self.composing.contains_key(id);
        if is_idle {
            self.recordings.remove(id);
            self.effects.push_back(EgressEffect::DeleteRecording { id: id.into() });
        }
        is_idle
    }
}
