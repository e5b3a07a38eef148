//! Decides which node encodes the parts of a recording while it runs. The node that stores the log repeats the request.

use crate::assist::{Candidate, EarlyProgress};
use crate::effect::EgressEffect;
use crate::state::EgressState;
use starling_cluster::member::MemberId;

/// Age of a recording from which it gets an assistant. No part of it is settled before.
const AGE_NS_MIN: i64 = 30_000_000_000;
/// Time between two requests, well within the assistant's lease.
const REQUEST_INTERVAL_NS: i64 = 5_000_000_000;

/// The early work on a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EarlyWork {
    assistant: Option<MemberId>,
    requested_at: i64,
    /// The assistant's latest answer; `None` if it has refused or not answered.
    answer: Option<EarlyProgress>,
    /// Microseconds of the recording that are encoded.
    pub encoded_us: i64,
}

impl EarlyWork {
    /// The assistant stays while it keeps up, because another one has to fetch the whole log.
    fn choose(&self, candidates: &[Candidate]) -> Option<MemberId> {
        let position = candidates.iter().position(|candidate| Some(&candidate.node) == self.assistant.as_ref());
        let (before, after) = candidates.split_at(position.map_or(0, |position| position + 1));
        let in_turn = || after.iter().chain(before);
        let idle = in_turn().find(|candidate| candidate.has_idle_core);

        let chosen = match (position.map(|position| &candidates[position]), self.answer) {
            (Some(current), Some(progress)) if progress.is_behind => idle.or(Some(current)),
            (Some(current), Some(_)) => Some(current),
            (Some(_), None) => in_turn().next(),
            (None, _) => idle.or(candidates.first()),
        };
        chosen.map(|candidate| candidate.node.clone())
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::member;

    #[test]
    fn assistant_changes_only_if_it_refuses_leaves_or_falls_behind() {
        let choose = |current: &str, is_behind: Option<bool>, idle: &str| {
            let candidate = |name: &str| Candidate { node: member(name), cores: 2, has_idle_core: idle.contains(name) };
            let answer = is_behind.map(|is_behind| EarlyProgress { encoded_us: 0, is_behind });
            let early = EarlyWork { assistant: Some(member(current)), answer, ..EarlyWork::default() };
            early.choose(&["a", "b", "c"].map(candidate)).unwrap().node_id.to_string()
        };

        assert_eq!(choose("b", Some(false), "ac"), "b");
        assert_eq!(choose("b", Some(true), "a"), "a");
        assert_eq!(choose("b", Some(true), ""), "b");
        assert_eq!([choose("b", None, "b"), choose("c", None, "c")], ["c", "a"]);
        assert_eq!([choose("gone", Some(false), "c"), choose("gone", None, "")], ["c", "a"]);
    }
}
