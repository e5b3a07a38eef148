//! State of one recording on this node.

use crate::assist::EarlyWork;
use crate::state::deliveries::Delivery;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use starling_cluster::member::MemberId;
use starling_media::id::RoomKey;
use starling_objects::Objects;
use starling_protocol::json;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_room_logic::hide_secrets;
use starling_room_logic::results::{has_file, is_stream_only};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Progress of a recording on this node. Each `rename` is the word in `egress.json`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// A recorder captures the room, or did when the node's previous process ended.
    #[serde(rename = "recording")]
    #[default]
    Capturing,
    /// The room continues on another node, which also continues the recording. That node's composer fetches the segments from here.
    #[serde(rename = "elsewhere")]
    MovedAway,
    /// Capturing has ended; the recording waits for a composer.
    #[serde(rename = "captured")]
    Captured,
    /// Composed, failed or aborted.
    #[serde(rename = "done")]
    Done,
    /// Replica of another node's recording, used once that node is lost.
    #[serde(rename = "copy")]
    Replica,
}

/// A composed file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ComposedFile {
    /// Name according to the request.
    pub name: String,
    pub bytes: i64,
    /// Path in the recording's folder, if the file has to be uploaded.
    pub upload: Option<PathBuf>,
}

/// The result of a composition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Composed {
    /// In the order of the request's outputs.
    pub files: Vec<ComposedFile>,
    pub duration_ns: i64,
    /// Sids of tracks that could not be decoded completely.
    pub undecodable_tracks: BTreeSet<String>,
    /// Sids of tracks that are left out, because they are encrypted end to end, each with the name of its participant.
    pub encrypted_tracks: BTreeSet<String>,
    /// Descriptions of the times that are missing.
    pub gaps: Vec<String>,
}

impl Composed {
    /// Text for `EgressInfo.details`: the tracks and times that are missing from the file, each with the reason.
    fn left_out(&self) -> String {
        let list = |sids: &BTreeSet<String>| sids.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let reasons = [
            (&self.undecodable_tracks, "parts of ", " could not be decoded and are left out"),
            (&self.encrypted_tracks, "", " left out because of end-to-end encryption"),
        ];
        let reasons = reasons.into_iter().filter(|(sids, ..)| !sids.is_empty());

        reasons
            .map(|(sids, before, after)| format!("{before}{}{after}", list(sids)))
            .chain(self.gaps.clone())
            .collect::<Vec<_>>()
            .join("; ")
    }
}

/// The path at which every node serves the first file of a recording.
#[must_use]
pub fn download_path(id: &str) -> String {
    format!("/recordings/{id}")
}

/// A recording's status, and whether it is paused.
pub(crate) type AnnouncedState = (EgressStatus, bool);

/// State of a recording. The fields without `skip` are stored as `egress.json` beside its segments.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Recording {
    pub(crate) stage: Stage,
    /// Failed attempts to compose it.
    #[serde(default)]
    pub attempts: u32,
    /// The recording's request, status and result, as the server API returns them.
    #[serde(serialize_with = "json::serialize", deserialize_with = "read_egress")]
    pub egress: lk::EgressInfo,
    /// The uploads of the composed files, until all have succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) delivery: Option<Delivery>,
    /// The node whose recording this replica is, or whose recorder writes the log that is stored here.
    #[serde(default, rename = "keeper", skip_serializing_if = "Option::is_none")]
    pub origin: Option<MemberId>,
    /// The other node that composes it.
    #[serde(skip)]
    pub composing_node: Option<MemberId>,
    /// The parts that are encoded while it runs.
    #[serde(skip)]
    pub(crate) early: EarlyWork,
    /// The other node that requested the composition here and has not received the result.
    #[serde(default, rename = "made_for", skip_serializing_if = "Option::is_none")]
    pub requested_by: Option<MemberId>,
    /// `updated_at` of the version that was replicated completely, and the node that has it.
    #[serde(skip)]
    pub replicated: Option<(i64, MemberId)>,
    /// `updated_at` of the version that the catalog has.
    #[serde(skip)]
    pub archived_at: Option<i64>,
    /// This process has composed the file, and the catalog does not have it yet.
    #[serde(skip)]
    pub has_new_file: bool,
    /// The room to record, and its media worker; `None` once the recording has ended or moved.
    #[serde(skip)]
    pub room: Option<(RoomKey, usize)>,
    /// A recorder runs, or a node for its log is being searched.
    #[serde(skip)]
    pub has_recorder: bool,
    /// The stage that follows once the recorder has written its log.
    #[serde(skip)]
    pub(crate) next_stage: Option<Stage>,
    /// Recorders that failed in a row.
    #[serde(skip)]
    pub recorder_failures: u32,
    /// When the latest recorder started, seconds since the epoch. Greater than that of each earlier recorder.
    #[serde(skip)]
    pub epoch: u32,
    /// Highest epoch that the room knew when it arrived.
    #[serde(skip)]
    pub last_epoch: u32,
    /// When the other nodes were last asked for the status, nanoseconds since the epoch.
    #[serde(skip)]
    pub status_requested_at: i64,
    /// No other node has the recording.
    #[serde(skip)]
    pub is_unknown_elsewhere: bool,
    /// The segments are deleted; only the result is left.
    #[serde(skip)]
    pub is_capture_deleted: bool,
    #[serde(skip)]
    pub is_paused: bool,
    /// Updates of the layout or the destinations that the room has sent.
    #[serde(skip)]
    pub updates: u32,
    /// Sids of the videos whose tiles in the live stream were empty for seconds.
    #[serde(skip)]
    pub blank_in_stream: BTreeSet<String>,
    /// Seconds of the live stream for which sound came too late.
    #[serde(skip)]
    pub late_in_stream_s: u32,
    /// All segment and image outputs have failed.
    #[serde(skip)]
    pub have_cuts_failed: bool,
    /// The last segments and images are uploaded, or given up.
    #[serde(skip)]
    pub are_cuts_finished: bool,
    /// The node that stores the log of this node's recorder.
    #[serde(skip)]
    pub log_node: Option<MemberId>,
    /// The room of this node in whose order the webhooks are sent, also after the recording has ended.
    #[serde(skip)]
    pub webhook_room: Option<RoomKey>,
    /// The state that the latest webhook reported.
    #[serde(skip)]
    pub announced: Option<AnnouncedState>,
}

/// Reads a stored `EgressInfo`. Its request may have unknown enum values, but an unknown status is an error.
pub(crate) fn read_egress<'de, D: Deserializer<'de>>(deserializer: D) -> Result<lk::EgressInfo, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    value.get("status").map(EgressStatus::deserialize).transpose().map_err(Error::custom)?;
    json::from_value(&value).map_err(Error::custom)
}

/// Sets the status of a recording that was stopped.
pub(crate) fn mark_ending(egress: &mut lk::EgressInfo, ended_at: i64) {
    egress.set_status(EgressStatus::EgressEnding);
    egress.ended_at = ended_at;
    egress.details.clear();
}

/// The status to store for a copy. One that was sent before the recording was stopped may arrive after the stop.
pub(crate) fn keep_stopped(copy: Option<&Recording>, mut received: lk::EgressInfo) -> lk::EgressInfo {
    if let Some(copy) = copy.filter(|copy| copy.egress.status() == EgressStatus::EgressEnding)
        && received.status() < EgressStatus::EgressEnding
        && received.updated_at <= copy.egress.ended_at
    {
        mark_ending(&mut received, copy.egress.ended_at);
    }
    received
}

impl Recording {
    pub(crate) fn new(stage: Stage, egress: lk::EgressInfo) -> Self {
        Self { announced: Some((egress.status(), false)), stage, egress, ..Self::default() }
    }

    /// Whether this node stores the log of another node's recorder.
    pub(crate) fn has_remote_recorder(&self) -> bool {
        self.stage == Stage::Capturing && self.origin.is_some()
    }

    /// Whether it has moved to another node, and is not known to have ended.
    pub(crate) fn is_open_elsewhere(&self) -> bool {
        self.stage == Stage::MovedAway && self.egress.status() < EgressStatus::EgressComplete
    }

    /// Whether it is being captured, and this node stores the log.
    pub(crate) fn is_captured_here(&self) -> bool {
        self.has_recorder && self.log_node.is_none() || self.has_remote_recorder()
    }

    /// Whether it waits for a composer and no other node composes it.
    pub(crate) fn awaits_composition(&self) -> bool {
        self.stage == Stage::Captured && self.composing_node.is_none() && self.delivery.is_none()
    }

    /// Whether all attempts to compose or upload it have failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.stage == Stage::Done && self.attempts > 0 && self.egress.status() == EgressStatus::EgressFailed
    }

    /// Time at which the first recorder started; 0 = none has. Recordings stored by 0.1.0 have no file before the end.
    pub(crate) fn capture_started_at(&self) -> i64 {
        self.egress.file_results.first().map_or(self.egress.started_at, |file| file.started_at)
    }

    /// A recorder has started.
    pub(crate) fn start_capture(&mut self, now_ns: i64) {
        // A stream is active once a destination receives it.
        if !has_file(&self.egress) {
            return;
        }
        let first_starts = self.egress.file_results.iter_mut().map(|file| &mut file.started_at);
        first_starts.chain([&mut self.egress.started_at]).filter(|at| **at == 0).for_each(|at| *at = now_ns);
        self.egress.set_status(EgressStatus::EgressActive);
        self.egress.details.clear();
    }

    /// Capturing has ended on this node.
    pub(crate) fn end_capture(&mut self, next: Stage, now_ns: i64) {
        self.stage = next;
        if next == Stage::Captured {
            self.egress.set_status(EgressStatus::EgressEnding);
            if self.egress.ended_at == 0 {
                self.egress.ended_at = now_ns;
            }
            self.finish_streams(now_ns);
        }
    }

    pub(crate) fn fail(&mut self, error: String, now_ns: i64) {
        self.egress.set_status(EgressStatus::EgressFailed);
        self.egress.error = error;
        self.egress.details.clear();
        if self.egress.ended_at == 0 {
            self.egress.ended_at = now_ns;
        }
    }

    /// Takes the composed files. The recording is complete unless some have to be uploaded.
    pub(crate) fn composed(&mut self, composed: Composed, now_ns: i64) {
        let left_out = composed.left_out();
        let Composed { files, duration_ns, .. } = composed;
        let describe = |file: &ComposedFile| lk::FileInfo {
            filename: file.name.clone(),
            started_at: self.capture_started_at().max(self.egress.started_at),
            ended_at: self.egress.ended_at,
            duration: duration_ns,
            size: file.bytes,
            location: if file.upload.is_some() { String::new() } else { download_path(&self.egress.egress_id) },
        };
        self.egress.file_results = files.iter().map(describe).collect();

        self.has_new_file = true;
        if files.iter().all(|file| file.upload.is_none()) {
            return self.complete(left_out);
        }
        self.egress.details = "uploading".into();
        self.delivery = Some(Delivery::new(files.into_iter().map(|file| file.upload).collect(), left_out, now_ns));
    }

    /// All files are where the request wants them, so its credentials are no longer needed.
    pub(crate) fn complete(&mut self, left_out: String) {
        self.stage = Stage::Done;
        self.delivery = None;
        self.egress.set_status(EgressStatus::EgressComplete);
        let notes: Vec<String> =
            [left_out].into_iter().filter(|text| !text.is_empty()).chain(self.stream_faults()).collect();
        self.egress.details = notes.join("; ");
        hide_secrets(&mut self.egress);
    }
}

/// Whether a recording has ended, and cannot be retried.
pub(crate) fn is_final(info: &lk::EgressInfo) -> bool {
    info.status() >= EgressStatus::EgressComplete
        && (info.status() != EgressStatus::EgressFailed || is_stream_only(info))
}

/// The catalog's status of a recording that cannot change any more.
pub(crate) fn final_status(objects: &Objects, id: &str) -> Option<lk::EgressInfo> {
    objects.catalog().get(id)?.egress().filter(is_final)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_with_an_unknown_enum_value_is_stored_and_read() {
        let request = lk::RoomCompositeEgressRequest { audio_mixing: 9, ..Default::default() };
        let request = Some(lk::egress_info::Request::RoomComposite(request));
        let recording = Recording::new(Stage::Done, lk::EgressInfo { request, ..Default::default() });
        let mut stored = serde_json::to_value(&recording).unwrap();
        assert_eq!(Recording::deserialize(&stored).unwrap().egress, recording.egress);
        stored["egress"]["status"] = "EGRESS_NEWER".into();
        assert!(Recording::deserialize(&stored).is_err());
    }
}
