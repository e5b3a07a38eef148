//! Retention: deletes the segments of old recordings. The catalog of objects deletes the recordings themselves.

use crate::config::Retention;
use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage, is_final};
use crate::state::EgressState;
use crate::store::disk::DiskUsage;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use std::collections::BTreeMap;
use std::time::Duration;

/// Recordings whose status is requested from other nodes in one round.
const STATUS_REQUESTS_MAX: usize = 8;

impl EgressState {
    /// Deletes segments that are too old, or that exceed the limit of the disk. Returns the bytes that still exceed it.
    pub(crate) fn apply_retention(
        &mut self,
        retention: &Retention,
        disk_usage: &BTreeMap<String, DiskUsage>,
        now_ns: i64,
    ) -> u64 {
        let idle =
            self.recordings.iter().filter(|(id, recording)| recording.is_idle() && !self.composing.contains_key(*id));
        let mut oldest: Vec<(i64, String)> =
            idle.map(|(id, recording)| (recording.egress.updated_at, id.clone())).collect();
        oldest.sort();

        let usage = |id: &String| disk_usage.get(id).copied().unwrap_or_default();
        let total: u64 = disk_usage.values().map(|usage| usage.capture + usage.result).sum();
        let mut excess = if retention.bytes == 0 { 0 } else { total.saturating_sub(retention.bytes) };
        for (updated_at, id) in &oldest {
            let is_due = is_due(*updated_at, retention.capture, now_ns) || excess > 0;
            let composed = self.recordings.get_mut(id).filter(|recording| {
                is_final(&recording.egress) && recording.is_archived() && !recording.is_capture_deleted
            });
            if let Some(recording) = composed
                && is_due
            {
                recording.is_capture_deleted = true;
                excess = excess.saturating_sub(usage(id).capture);
                self.effects.push_back(EgressEffect::DeleteCapture { id: id.clone() });
            }
        }

        for (updated_at, id) in &oldest {
            let Some(recording) = self.recordings.get(id) else { continue };
            let is_due = is_due(*updated_at, retention.recording, now_ns);
            // A recording that has not ended is kept for another node; without such a node it is deleted by age too.
            if recording.is_unknown_elsewhere && is_due && !recording.is_undelivered() {
                excess = excess.saturating_sub(usage(id).result);
                self.recordings.remove(id);
                self.effects.push_back(EgressEffect::DeleteRecording { id: id.clone() });
            }
        }

        self.request_statuses(retention, now_ns);
        excess
    }

    /// Requests the status of replicas and moved recordings from other nodes: this node does not see when they end.
    fn request_statuses(&mut self, retention: &Retention, now_ns: i64) {
        let is_open = |recording: &Recording| {
            recording.is_idle()
                && !recording.is_over()
                && is_due(recording.egress.updated_at, retention.shortest(), now_ns)
        };

        let mut open: Vec<(i64, &String, &mut Recording)> = self
            .recordings
            .iter_mut()
            .filter(|(_, recording)| is_open(recording))
            .map(|(id, recording)| (recording.status_requested_at, id, recording))
            .collect();
        open.sort_by_key(|(status_requested_at, ..)| *status_requested_at);

        for (_, id, recording) in open.into_iter().take(STATUS_REQUESTS_MAX) {
            recording.status_requested_at = now_ns;
            self.effects.push_back(EgressEffect::RequestStatus { id: id.clone() });
        }
    }

    /// Result of [`EgressEffect::RequestStatus`]; `None` if no other node has the recording.
    pub(crate) fn status_received(&mut self, id: &str, egress: Option<lk::EgressInfo>) {
        let Some(recording) =
            self.recordings.get_mut(id).filter(|recording| recording.is_idle() && !is_final(&recording.egress))
        else {
            return;
        };

        recording.is_unknown_elsewhere = egress.is_none();
        let is_news =
            |egress: &lk::EgressInfo| !recording.is_undelivered() || egress.updated_at > recording.egress.updated_at;
        if let Some(egress) = egress.filter(|egress| egress.status() >= EgressStatus::EgressComplete && is_news(egress))
        {
            recording.egress = egress;
            self.effects.push_back(EgressEffect::Save { id: id.into() });
        }
    }
}

/// Whether the retention `keep` has passed; zero = forever.
fn is_due(since_ns: i64, keep: Duration, now_ns: i64) -> bool {
    let keep_ns = i64::try_from(keep.as_nanos()).unwrap_or(i64::MAX);
    keep_ns > 0 && now_ns.saturating_sub(since_ns) >= keep_ns
}

impl Recording {
    /// Whether no node captures it, composes it or waits for its result.
    pub(crate) fn is_idle(&self) -> bool {
        let is_settled = matches!(self.stage, Stage::Done | Stage::Replica | Stage::MovedAway);
        is_settled
            && !self.has_recorder
            && self.room.is_none()
            && self.composing_node.is_none()
            && self.requested_by.is_none()
    }

    /// An undelivered recording may yet be retried on another node.
    pub(crate) fn is_over(&self) -> bool {
        self.egress.status() >= EgressStatus::EgressComplete && !self.is_undelivered()
    }
}
