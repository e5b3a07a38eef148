//! Decisions about uploads to the buckets of applications. The node that has composed a recording uploads its files, and the recording
//! stays `ending` meanwhile. If that node is lost, another one composes the recording again.

use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage, download_path};
use crate::state::EgressState;
use crate::state::compositions::ATTEMPTS_MAX;
use serde::{Deserialize, Serialize};
use starling_backoff::Backoff;
use starling_protocol::livekit::EgressStatus;
use std::path::PathBuf;

const SECOND_NS: i64 = 1_000_000_000;
/// Recordings that a node uploads at the same time. Each file in progress takes up to 24 MB.
const DELIVERIES_MAX: usize = 8;
/// Attempts in a row that the bucket may refuse before the recording fails. New keys take some seconds to work.
const REFUSALS_MAX: u32 = 5;
/// Time for which other failures are retried.
const PATIENCE_NS: i64 = 24 * 3_600 * SECOND_NS;
/// The pause after a failure doubles from one second up to the first of these, and grows to the second in a long outage.
const PAUSES_S: (i64, i64) = (15, 300);

/// The uploads of a recording. A file has been uploaded once its `location` is set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Delivery {
    /// For each output its path in the recording's folder, if it is uploaded.
    pub paths: Vec<Option<PathBuf>>,
    /// `details` of the complete recording.
    left_out: String,
    /// Time of the first attempt, nanoseconds since the epoch.
    started_at: i64,
    #[serde(skip)]
    attempts: u32,
    #[serde(skip)]
    refusals: u32,
    /// Time of the next attempt; `None` while one runs.
    #[serde(skip, default = "at_once")]
    due_at: Option<i64>,
}

#[expect(clippy::unnecessary_wraps, reason = "the default of a field")]
const fn at_once() -> Option<i64> {
    Some(0)
}

impl Delivery {
    pub(crate) const fn new(paths: Vec<Option<PathBuf>>, left_out: String, now_ns: i64) -> Self {
        Self { paths, left_out, started_at: now_ns, attempts: 0, refusals: 0, due_at: at_once() }
    }
}

/// The result of one attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delivered {
    /// The number and the location of each file that was uploaded.
    pub(crate) locations: Vec<(usize, String)>,
    pub(crate) manifest_location: String,
    pub(crate) failure: Option<DeliveryFailure>,
}

/// Reasons why an attempt has not uploaded everything. The texts name the bucket and the cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryFailure {
    /// A bucket was not reached, or has failed.
    Unavailable(String),
    /// Only refusals are left.
    Refused(String),
    /// A composed file is no longer on the disk.
    FileMissing,
}

impl EgressState {
    /// Starts the uploads that are due, the longest waiting first.
    pub(crate) fn start_deliveries(&mut self, now_ns: i64) {
        let open = self.recordings.iter_mut().filter(|(_, recording)| recording.stage == Stage::Captured);
        let mut open: Vec<_> = open.filter_map(|(id, recording)| Some((id, recording.delivery.as_mut()?))).collect();
        open.sort_by_key(|(_, delivery)| delivery.due_at);
        for (id, delivery) in open.into_iter().take(DELIVERIES_MAX) {
            if delivery.due_at.take_if(|at| *at <= now_ns).is_some() {
                self.effects.push_back(EgressEffect::Deliver { id: id.clone() });
            }
        }
    }

    /// Result of [`EgressEffect::Deliver`].
    pub(crate) fn delivered(&mut self, id: &str, result: Delivered, now_ns: i64) {
        let recording = self.recordings.get_mut(id).filter(|recording| recording.stage == Stage::Captured);
        let Some((delivery, recording)) = recording.and_then(|it| Some((it.delivery.take()?, it))) else { return };
        for (index, location) in result.locations {
            if let Some(file) = recording.egress.file_results.get_mut(index) {
                file.location = location;
            }
        }

        match result.failure {
            None => {
                recording.egress.manifest_location = result.manifest_location;
                recording.complete(delivery.left_out);
            }
            Some(DeliveryFailure::FileMissing) => recording.egress.details = "the files are composed again".into(),
            Some(DeliveryFailure::Unavailable(why)) => {
                recording.delivery_failed(Delivery { refusals: 0, ..delivery }, &why, now_ns);
            }
            Some(DeliveryFailure::Refused(why)) => {
                recording.delivery_failed(Delivery { refusals: delivery.refusals + 1, ..delivery }, &why, now_ns);
            }
        }

        self.publish_change(id, now_ns);
        self.start_compositions();
        self.start_deliveries(now_ns);
    }
}

impl Recording {
    fn delivery_failed(&mut self, mut delivery: Delivery, why: &str, now_ns: i64) {
        delivery.attempts += 1;
        let waited = now_ns - delivery.started_at;
        if delivery.refusals < REFUSALS_MAX && waited < PATIENCE_NS {
            let longest_s = (waited / 20 / SECOND_NS).clamp(PAUSES_S.0, PAUSES_S.1).unsigned_abs();
            let pause_s = Backoff::from_secs(1, longest_s).pause(delivery.attempts).as_secs().cast_signed();
            delivery.due_at = Some(now_ns + pause_s * SECOND_NS);
            self.egress.details = format!("{why}; attempt {} follows in {pause_s} s", delivery.attempts + 1);
        } else {
            let path = download_path(&self.egress.egress_id);
            self.fail(format!("{why}; the cluster keeps the recording at {path}"), now_ns);
            self.stage = Stage::Done;
            self.attempts = ATTEMPTS_MAX;
            self.egress.backup_storage_used = true;
            if let Some(file) = self.egress.file_results.first_mut().filter(|file| file.location.is_empty()) {
                file.location = path;
            }
        }

        self.delivery = Some(delivery);
    }

    /// Whether it has failed because an upload has. Only an operator deletes it.
    pub(crate) fn is_undelivered(&self) -> bool {
        self.egress.status() == EgressStatus::EgressFailed && self.egress.backup_storage_used
    }

    /// Continues after a failure: with the uploads if this node has composed the files, otherwise with the composition.
    pub(crate) fn retry(&mut self, now_ns: i64) {
        self.stage = Stage::Captured;
        self.attempts = 0;
        self.egress.backup_storage_used = false;
        self.egress.set_status(EgressStatus::EgressEnding);
        self.egress.error.clear();
        self.origin = None;
        self.delivery = self.delivery.take().map(|delivery| Delivery::new(delivery.paths, delivery.left_out, now_ns));

        let is_uploaded = self.delivery.as_ref().is_some_and(|delivery| matches!(delivery.paths[..], [Some(_), ..]));
        let path = download_path(&self.egress.egress_id);
        if let Some(file) = self.egress.file_results.first_mut().filter(|file| is_uploaded && file.location == path) {
            file.location.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Retention;
    use crate::recording::{Composed, ComposedFile};
    use crate::state::tests::{ROOM, S, drive, info, status};

    use std::collections::BTreeMap;
    use std::time::Duration;

    /// Recordings whose two files were composed at 10 s.
    fn uploading(ids: &[&str]) -> EgressState {
        let mut state = EgressState::default();
        for id in ids {
            state.record(ROOM, 0, info(id), false, 0, S);
            drive(&mut state, S);
            state.stop(id, 2 * S);
            drive(&mut state, 2 * S);
        }

        let file = ComposedFile { upload: Some("result".into()), ..ComposedFile::default() };
        ids.iter().for_each(|id| {
            state.composed(id, Ok(Composed { files: vec![file.clone(); 2], ..Composed::default() }), 10 * S)
        });
        state.set_slots(1);
        state
    }

    fn failed(failure: DeliveryFailure) -> Delivered {
        Delivered { failure: Some(failure), ..Delivered::default() }
    }

    /// Fails each attempt until the recording has failed. Returns their times in seconds.
    fn fail_all(state: &mut EgressState, failure: &DeliveryFailure) -> Vec<i64> {
        let mut attempts = Vec::new();
        for second in 10.. {
            state.tick(second * S);
            if drive(state, second * S) == ["deliver a"] {
                attempts.push(second);
                state.delivered("a", failed(failure.clone()), second * S);
            }
            if status(state, "a") == EgressStatus::EgressFailed {
                break;
            }
        }

        attempts
    }

    #[test]
    fn an_unavailable_bucket_is_tried_for_a_day_and_a_refusing_one_five_times() {
        let attempts = fail_all(&mut uploading(&["a"]), &DeliveryFailure::Unavailable("down".into()));
        assert_eq!(attempts[..8], [10, 11, 13, 17, 25, 40, 55, 70]);
        assert!((86_410..86_710).contains(attempts.last().unwrap()) && attempts.len() < 400);
        assert_eq!(fail_all(&mut uploading(&["a"]), &DeliveryFailure::Refused("denied".into())), [10, 11, 13, 17, 25]);
    }

    #[test]
    fn an_undelivered_recording_outlasts_its_retention_and_is_retried_without_a_composition() {
        let mut state = uploading(&["a"]);
        fail_all(&mut state, &DeliveryFailure::Refused("denied".into()));
        let egress = &state.recordings()["a"].egress;
        assert_eq!(egress.error, "denied; the cluster keeps the recording at /recordings/a");
        assert_eq!(egress.file_results[0].location, "/recordings/a");

        let retention = Retention { capture: Duration::from_secs(1), recording: Duration::from_secs(1), bytes: 0 };
        for _ in 0..2 {
            state.apply_retention(&retention, &BTreeMap::new(), 999 * S);
            assert_eq!(drive(&mut state, 999 * S), ["status a"]);
            state.status_received("a", None);
        }

        assert!(state.retry("a", 1_000 * S));
        assert_eq!(drive(&mut state, 1_000 * S), ["deliver a"]);
        assert_eq!(state.recordings()["a"].egress.file_results[0].location, "");

        state.delivered("a", Delivered::default(), 1_001 * S);
        assert_eq!(status(&state, "a"), EgressStatus::EgressComplete);
        assert!(!state.retry("a", 1_002 * S));
    }

    #[test]
    fn uploads_continue_after_a_restart_and_a_missing_file_is_composed_again() {
        let mut state = uploading(&["a"]);
        let result =
            Delivered { locations: vec![(1, "there".into())], ..failed(DeliveryFailure::Unavailable("down".into())) };
        state.delivered("a", result, 11 * S);

        let stored = serde_json::to_vec(&state.recordings()["a"]).unwrap();
        let mut state = EgressState::default();
        state.set_slots(1);
        state.load(vec![serde_json::from_slice(&stored).unwrap()]);
        state.tick(20 * S);
        assert_eq!(drive(&mut state, 20 * S), ["deliver a"]);
        assert_eq!(state.recordings()["a"].egress.file_results[1].location, "there");

        state.delivered("a", failed(DeliveryFailure::FileMissing), 21 * S);
        assert_eq!(drive(&mut state, 21 * S), ["compose a"]);
    }

    #[test]
    fn a_failed_upload_makes_way_for_a_waiting_one() {
        let mut state = uploading(&["a", "b", "c", "d", "e", "f", "g", "h", "i"]);
        assert_eq!(drive(&mut state, 10 * S).len(), DELIVERIES_MAX);
        state.delivered("a", failed(DeliveryFailure::Unavailable("down".into())), 11 * S);
        assert_eq!(drive(&mut state, 11 * S), ["deliver i"]);
    }
}
