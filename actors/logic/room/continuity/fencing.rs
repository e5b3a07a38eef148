//! Fencing at the host: which standby may hold checkpoints of the room's connections, and when the host may use all SRTP and
//! SRTCP indices again. A state machine without I/O.

use serde::{Deserialize, Serialize};
use starling_cluster_types::member::MemberId;
use std::time::{Duration, Instant};

/// Interval between attempts to revoke a term while neither standby nor witness answers.
pub(crate) const REVOKE_RETRY: Duration = Duration::from_millis(500);

/// Result of revoking a fencing term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevokeOutcome {
    /// The standby has deleted its checkpoints, or may not use them.
    Revoked,
    /// The standby continues the connections.
    TakenOver,
    /// Neither standby nor witness answered.
    Unknown,
}

/// Actions for the room actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FencingEffect {
    /// Send session checkpoints to the standby of this term.
    Begin(FencingTerm),
    /// Ask standby and witness to end this term, then call [`Fencing::revoke_finished`].
    Revoke(FencingTerm),
    /// The term has ended: the host may use all indices.
    Revoked,
    /// The standby continues the connections.
    TakenOver,
}

#[derive(Debug, Default)]
enum Stage {
    /// No node may use checkpoints of the room.
    #[default]
    None,
    /// The standby of this term receives checkpoints.
    Standing(FencingTerm),
    /// The term is being revoked. The next attempt is at `again_at`.
    Ending { term: FencingTerm, again_at: Instant },
    /// The standby continues the connections, and the room should move there. No further term begins.
    Lost,
}

/// The fencing terms of one room. A term is revoked before the next one begins.
#[derive(Debug, Default)]
pub struct Fencing {
    stage: Stage,
    /// Standby and witness in the current view of the cluster.
    wanted: Option<(MemberId, MemberId)>,
}

impl Fencing {
    /// The term whose standby receives checkpoints.
    pub fn active(&self) -> Option<&FencingTerm> {
        match &self.stage {
            Stage::Standing(term) => Some(term),
            _ => None,
        }
    }

    /// The term whose standby may have checkpoints, also while the term is being revoked.
    pub fn unrevoked(&self) -> Option<&FencingTerm> {
        match &self.stage {
            Stage::Standing(term) | Stage::Ending { term, .. } => Some(term),
            Stage::None | Stage::Lost => None,
        }
    }

    /// Whether the standby has taken over the connections.
    pub fn is_lost(&self) -> bool {
        matches!(self.stage, Stage::Lost)
    }

    /// Handles a change of standby or witness. A new term gets this `number`.
    pub fn set_candidates(
        &mut self,
        wanted: Option<(MemberId, MemberId)>,
        number: u64,
        now: Instant,
    ) -> Option<FencingEffect> {
        self.wanted = wanted;
        match &self.stage {
            Stage::None => self.begin(number),
            Stage::Standing(term) => {
                let is_wanted =
                    |(standby, witness): &(MemberId, MemberId)| *standby == term.standby && *witness == term.witness;
                if self.wanted.as_ref().is_some_and(is_wanted) {
                    return None;
                }
                let term = term.clone();
                self.stage = Stage::Ending { term: term.clone(), again_at: now + REVOKE_RETRY };
                Some(FencingEffect::Revoke(term))
            }
            // The change may have made standby or witness reachable, so ask them at once.
            Stage::Ending { .. } => {
                if let Stage::Ending { again_at, .. } = &mut self.stage {
                    *again_at = now;
                }
                self.tick(now)
            }
            Stage::Lost => None,
        }
    }

    /// Handles the answer of standby or witness.
    pub fn revoke_finished(&mut self, term: u64, answer: RevokeOutcome) -> Option<FencingEffect> {
        self.unrevoked().filter(|binding| binding.number == term)?;
        match answer {
            RevokeOutcome::Revoked => {
                self.stage = Stage::None;
                Some(FencingEffect::Revoked)
            }
            RevokeOutcome::TakenOver => {
                self.stage = Stage::Lost;
                Some(FencingEffect::TakenOver)
            }
            RevokeOutcome::Unknown => None,
        }
    }

    /// Begins a term if none exists and the cluster has a standby and a witness.
    pub fn begin(&mut self, number: u64) -> Option<FencingEffect> {
        let (standby, witness) = self.wanted.clone()?;
        if !matches!(self.stage, Stage::None) {
            return None;
        }
        let term = FencingTerm { number, standby, witness };
        self.stage = Stage::Standing(term.clone());
        Some(FencingEffect::Begin(term))
    }

    /// When to call [`Fencing::tick`].
    pub fn next_deadline(&self) -> Option<Instant> {
        match &self.stage {
            Stage::Ending { again_at, .. } => Some(*again_at),
            _ => None,
        }
    }

    /// Repeats an unanswered revocation.
    pub fn tick(&mut self, now: Instant) -> Option<FencingEffect> {
        let Stage::Ending { term, again_at } = &mut self.stage else { return None };
        if *again_at > now {
            return None;
        }
        *again_at = now + REVOKE_RETRY;
        Some(FencingEffect::Revoke(term.clone()))
    }
}

/// A period in which one standby may hold checkpoints of a room's sessions. The witness decides which of host and standby
/// continues the connections if the two lose each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingTerm {
    /// Unique among the terms of the host's process. Later terms have higher numbers.
    pub number: u64,
    /// The node that stores the checkpoints.
    pub standby: MemberId,
    /// The node that decides whether host or standby continues the connections.
    pub witness: MemberId,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn two(standby: &str, witness: &str) -> Option<(MemberId, MemberId)> {
        Some((crate::tests::node_metadata(standby).member, crate::tests::node_metadata(witness).member))
    }

    #[test]
    fn a_fencing_term_is_revoked_before_the_next_begins() {
        let mut fencing = Fencing::default();
        let now = crate::tests::now();
        assert_eq!(fencing.set_candidates(None, 1, now), None);
        assert!(
            matches!(fencing.set_candidates(two("ND_b", "ND_c"), 1, now), Some(FencingEffect::Begin(term)) if term.number == 1)
        );

        assert_eq!(
            fencing.set_candidates(two("ND_b", "ND_c"), 2, now),
            None,
            "an unchanged standby and witness keep the term"
        );
        assert!(
            matches!(fencing.set_candidates(two("ND_c", "ND_b"), 3, now), Some(FencingEffect::Revoke(term)) if term.number == 1)
        );
        assert_eq!(fencing.active(), None);
        assert_eq!(fencing.revoke_finished(1, RevokeOutcome::Unknown), None);
        assert_eq!(fencing.tick(now), None);
        assert!(matches!(fencing.tick(now + REVOKE_RETRY), Some(FencingEffect::Revoke(_))));
        assert_eq!(fencing.revoke_finished(1, RevokeOutcome::Revoked), Some(FencingEffect::Revoked));
        assert_eq!(fencing.revoke_finished(1, RevokeOutcome::TakenOver), None, "the term has ended already");
        assert!(
            matches!(fencing.begin(4), Some(FencingEffect::Begin(term)) if term.number == 4 && term.standby.node_id.as_str() == "ND_c")
        );
    }

    #[test]
    fn no_term_begins_after_the_standby_has_taken_over() {
        let mut fencing = Fencing::default();
        let now = crate::tests::now();
        fencing.set_candidates(two("ND_b", "ND_c"), 1, now);
        fencing.set_candidates(None, 2, now);
        assert_eq!(fencing.revoke_finished(1, RevokeOutcome::TakenOver), Some(FencingEffect::TakenOver));
        assert!(fencing.is_lost());
        assert_eq!(
            (fencing.set_candidates(two("ND_b", "ND_c"), 3, now), fencing.begin(3), fencing.unrevoked()),
            (None, None, None)
        );
    }
}
