//! The assistant of a running recording, and the choice of the next one.

use crate::assist::{Candidate, EarlyProgress};
use starling_cluster::member::MemberId;

/// The early work on a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EarlyWork {
    pub(super) assistant: Option<MemberId>,
    pub(super) requested_at: i64,
    /// The assistant's latest answer; `None` if it has refused or not answered.
    pub(super) answer: Option<EarlyProgress>,
    /// Microseconds of the recording that are encoded.
    pub encoded_us: i64,
}

impl EarlyWork {
    /// The assistant stays while it keeps up, because another one has to fetch the whole log.
    pub(super) fn choose(&self, candidates: &[Candidate]) -> Option<MemberId> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::member;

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
