//! Decides which node encodes the parts of a recording while it runs. The node that stores the log repeats the request.

use crate::assist::{Candidate, EarlyProgress};
use crate::effect::EgressEffect;
use crate::state::EgressState;
use starling_cluster::member::MemberId;

/// Age of a recording from which it gets an assistant. No part of it is settled before.
const AGE_NS_MIN: i64 = 30_000_000_000;
/// Time between two requests, well within the assistant's lease.
const REQUEST_INTERVAL_NS: i64 = 5_000_000_000;

impl EgressState {
    /// Called each second. `candidates` returns those for a recording's id.
    pub(crate) fn request_early_work(&mut self, candidates: impl Fn(&str) -> Vec<Candidate>, now_ns: i64) {
        for (id, recording) in &mut self.recordings {
            let is_due = recording.is_captured_here()
                && now_ns - recording.egress.started_at >= AGE_NS_MIN
                && (now_ns - recording.early.requested_at).abs() >= REQUEST_INTERVAL_NS;
            if !is_due {
                continue;
            }

            recording.early.requested_at = now_ns;
            if super::job::divisible_composition(&recording.egress).is_some() {
                recording.early.assistant = recording.early.choose(&candidates(id));
                let assistant = recording.early.assistant.clone();
                self.effects.extend(assistant.map(|to| EgressEffect::EncodeEarly { id: id.clone(), to }));
            }
        }
    }

    /// Result of [`EgressEffect::EncodeEarly`].
    pub(crate) fn early_work_answered(&mut self, id: &str, from: &MemberId, answer: Option<EarlyProgress>) {
        let Some(early) = self.recordings.get_mut(id).map(|recording| &mut recording.early) else { return };
        if early.assistant.as_ref() == Some(from) {
            early.answer = answer;
            early.encoded_us = early.encoded_us.max(answer.map_or(0, |progress| progress.encoded_us));
        }
    }
}
