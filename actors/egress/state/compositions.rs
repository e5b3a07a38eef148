//! Decisions about compositions: which recording is composed next, and on which node.

use crate::composition::progress::CompositionProgress;
use crate::effect::EgressEffect;
use crate::recording::{Composed, Recording, Stage};
use crate::state::EgressState;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use std::collections::BTreeSet;
use std::time::Duration;

/// Attempts to compose a recording. Its segments are kept after the last one, so that an operator can retry.
pub(crate) const ATTEMPTS_MAX: u32 = 3;

impl EgressState {
    /// Sets how many compositions may run at the same time.
    pub(crate) fn set_slots(&mut self, slots: usize) {
        self.slots = slots;
        self.start_compositions();
    }

    /// A running composition has finished a part.
    pub(crate) fn composition_progress(&mut self, id: &str, share: f64, took: Option<Duration>, now_ns: i64) {
        let Some((composing, recording)) = self.composing.get_mut(id).zip(self.recordings.get_mut(id)) else { return };
        composing.update(share, took);
        recording.egress.details = composing.to_string();
        recording.egress.updated_at = now_ns;
    }

    /// A composition on this node has ended.
    pub(crate) fn composed(&mut self, id: &str, result: Result<Composed, String>, now_ns: i64) {
        if let Some(progress) = self.composing.remove(id)
            && result.is_ok()
        {
            self.learn_cost(id, &progress);
        }
        if let Some(recording) = self.recordings.get_mut(id) {
            match result {
                Ok(composed) => recording.composed(composed, now_ns),
                Err(error) if recording.attempts + 1 < ATTEMPTS_MAX => {
                    recording.attempts += 1;
                    recording.egress.details = format!("attempt {} failed: {error}", recording.attempts);
                }
                Err(error) => {
                    recording.attempts = ATTEMPTS_MAX;
                    recording.stage = Stage::Done;
                    recording.fail(error, now_ns);
                }
            }

            self.publish_change(id, now_ns);
        }

        self.start_compositions();
        self.start_deliveries(now_ns);
    }

    /// Composes a recording of another node, if a slot is free. Returns whether it does.
    pub(crate) fn accept_composition(&mut self, egress: lk::EgressInfo, requested_by: MemberId) -> bool {
        let id = egress.egress_id.clone();
        match self.recordings.get_mut(&id) {
            // An operator has retried the recording there.
            Some(existing) if existing.has_failed() && existing.egress.updated_at < egress.updated_at => {
                existing.requested_by = Some(requested_by);
                return self.retry(&id, egress.updated_at);
            }
            // The requesting node has restarted and lost the result, which is sent again.
            Some(existing) if existing.stage == Stage::Done => {
                existing.requested_by = Some(requested_by);
                return true;
            }
            Some(existing) if !matches!(existing.stage, Stage::Replica | Stage::MovedAway) => return false,
            _ if self.composing.len() >= self.slots => return false,
            _ => {}
        }

        let recording = Recording { requested_by: Some(requested_by), ..Recording::new(Stage::Captured, egress) };
        self.recordings.insert(id.clone(), recording);
        self.effects.push_back(EgressEffect::Save { id });
        self.start_compositions();
        true
    }

    /// Offers waiting recordings to other composing nodes, one to each at a time.
    pub(crate) fn offer_compositions(&mut self, able: &BTreeSet<MemberId>) {
        let busy: BTreeSet<MemberId> =
            self.recordings.values().filter_map(|recording| recording.composing_node.clone()).collect();
        let waits = |(id, recording): &(&String, &Recording)| {
            recording.awaits_composition() && recording.requested_by.is_none() && !self.composing.contains_key(*id)
        };
        let waiting = self.recordings.iter().filter(waits).map(|(id, _)| id.clone());
        let offers: Vec<(String, MemberId)> = waiting.zip(able.difference(&busy).cloned()).collect();
        for (id, to) in offers {
            if let Some(recording) = self.recordings.get_mut(&id) {
                recording.composing_node = Some(to.clone());
                self.effects.push_back(EgressEffect::OfferComposition { id, to });
            }
        }
    }

    /// Result of [`EgressEffect::OfferComposition`].
    pub(crate) fn offer_answered(&mut self, id: &str, to: &MemberId, is_accepted: bool) {
        let given = self.recordings.get_mut(id).filter(|recording| recording.composing_node.as_ref() == Some(to));
        if let Some(recording) = given
            && !is_accepted
        {
            recording.composing_node = None;
        }
    }

    /// Result of a composition on another node. Only the first result counts.
    pub(crate) fn composition_result(&mut self, egress: lk::EgressInfo, now_ns: i64) -> bool {
        let id = egress.egress_id.clone();
        let Some(recording) = self.recordings.get_mut(&id) else { return false };
        if recording.stage != Stage::Captured {
            return true;
        }

        recording.composing_node = None;
        recording.delivery = None;
        recording.stage = Stage::Done;
        recording.attempts = if egress.status() == EgressStatus::EgressComplete { 0 } else { ATTEMPTS_MAX };
        recording.egress = egress;
        self.publish_change(&id, now_ns);

        true
    }

    /// The node that requested a composition has received its result.
    pub(crate) fn result_delivered(&mut self, id: &str) {
        if let Some(recording) = self.recordings.get_mut(id) {
            recording.requested_by = None;
            self.effects.push_back(EgressEffect::Save { id: id.into() });
        }
    }

    /// Repeats the composition or the uploads of a recording that has failed. Returns false if there is none.
    pub(crate) fn retry(&mut self, id: &str, now_ns: i64) -> bool {
        let may_retry = |recording: &&mut Recording| recording.has_failed() || recording.is_undelivered();
        let Some(recording) = self.recordings.get_mut(id).filter(may_retry) else { return false };
        recording.retry(now_ns);
        self.publish_change(id, now_ns);
        self.start_compositions();
        self.start_deliveries(now_ns);
        true
    }

    /// Starts compositions in all free slots, the oldest recording first.
    pub(crate) fn start_compositions(&mut self) {
        while self.composing.len() < self.slots {
            let waits = |(id, recording): &(&String, &Recording)| {
                recording.awaits_composition() && !self.composing.contains_key(*id)
            };
            let next = self
                .recordings
                .iter()
                .filter(waits)
                .min_by_key(|(_, recording)| (recording.attempts, recording.egress.ended_at));
            let Some(id) = next.map(|(id, _)| id.clone()) else { return };
            self.composing.insert(id.clone(), CompositionProgress::default());
            self.effects.push_back(EgressEffect::Compose { id });
        }
    }
}
