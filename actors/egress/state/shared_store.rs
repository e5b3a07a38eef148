//! Decisions about recordings that were found in the shared store.

use crate::recording::{Recording, Stage};
use crate::state::EgressState;
use crate::store::shared::StoredRecording;
use starling_cluster::member::MemberId;
use starling_protocol::livekit::EgressStatus;

impl EgressState {
    /// Takes recordings of the shared store that are missing or not complete here. Only the leader takes those that still run: it continues
    /// them once their node is lost.
    pub(crate) fn merge_shared_store(&mut self, found: Vec<StoredRecording>, is_leader: bool, now_ns: i64) {
        for StoredRecording { egress, origin } in found {
            let id = egress.egress_id.clone();
            let is_over = egress.status() >= EgressStatus::EgressComplete;
            match self.recordings.get(&id).map(|recording| recording.stage) {
                None if is_over || is_leader => {
                    self.evict_oldest();
                    let recording = Recording { origin: Some(origin), ..Recording::new(Stage::Replica, egress) };
                    self.recordings.insert(id, recording);
                }
                Some(Stage::Captured) if is_over => {
                    self.composition_result(egress, now_ns);
                }
                Some(Stage::Replica | Stage::MovedAway) if is_over => self.status_received(&id, Some(egress)),
                _ => {}
            }
        }
    }

    /// The shared store has a claim of another node for the composition of a recording.
    pub(crate) fn composition_claimed(&mut self, id: &str, by: MemberId) {
        self.composing.remove(id);
        if let Some(recording) = self.recordings.get_mut(id) {
            recording.composing_node = Some(by);
        }
        self.start_compositions();
    }
}
