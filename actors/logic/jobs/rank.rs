//! The members for a job, the best first.

use crate::policy::{Order, Policy};
use crate::reach::{Reach, is_reached};
use sha2::{Digest, Sha256};
use starling_cluster_types::member::{Member, MemberId, MemberState};
use starling_placement::rendezvous_weight;
use std::cmp::Reverse;

impl Reach {
    /// The members to which a job falls. A member keeps its place until it is [lost](Self::loss).
    #[must_use]
    pub fn rank(&self, policy: &Policy, id: &str) -> Vec<MemberId> {
        let keeps_place = |member: &Member| !is_leaving(policy, member) && self.loss(policy, &member.id).is_none();
        self.sorted(policy, id, keeps_place)
    }

    /// The first member in the [rank](Self::rank).
    #[must_use]
    pub fn first(&self, policy: &Policy, id: &str) -> Option<MemberId> {
        self.rank(policy, id).into_iter().next()
    }

    /// Whether this node is the [first](Self::first).
    #[must_use]
    pub fn is_first(&self, policy: &Policy, id: &str) -> bool {
        self.first(policy, id).as_ref() == Some(self.me())
    }

    /// The members that can accept a job now.
    #[must_use]
    pub fn candidates(&self, policy: &Policy, id: &str) -> Vec<MemberId> {
        self.sorted(policy, id, |member| accepts(policy, member))
    }

    /// Whether a member is among the [candidates](Self::candidates).
    #[must_use]
    pub fn is_candidate(&self, policy: &Policy, member: &MemberId) -> bool {
        self.view().alive(member).is_some_and(|member| is_able(policy, member) && accepts(policy, member))
    }

    /// The living members that may have a job, silent and draining ones included.
    #[must_use]
    pub fn possible_owners(&self, policy: &Policy, id: &str) -> Vec<MemberId> {
        self.sorted(policy, id, Member::is_alive)
    }

    /// Whether a member drains, and another one can accept its jobs.
    #[must_use]
    pub fn should_hand_over(&self, policy: &Policy, member: &MemberId) -> bool {
        let view = self.view();
        view.alive(member).is_some_and(|member| is_leaving(policy, member))
            && view.living().any(|other| self.is_candidate(policy, &other.id))
    }

    fn sorted(&self, policy: &Policy, id: &str, is_wanted: impl Fn(&Member) -> bool) -> Vec<MemberId> {
        let members = self.view().members.values().filter(|member| is_able(policy, member) && is_wanted(member));
        let mut members: Vec<MemberId> = members.map(|member| member.id.clone()).collect();

        // The members are in the order of their ids.
        match policy.order {
            Order::Rendezvous => {
                members.sort_by_cached_key(|it| Reverse((rendezvous_weight(&it.node_id, id), it.node_id.clone())));
            }
            Order::Sha256 => members.sort_by_cached_key(|it| Reverse(Sha256::digest(format!("{}{id}", it.node_id)))),
            Order::OldestProcess => members.sort_by_key(|it| it.boot_id),
            Order::LowestId => {}
        }
        members
    }
}

fn is_able(policy: &Policy, member: &Member) -> bool {
    member.metadata.as_ref().is_some_and(policy.is_able)
}

fn is_leaving(policy: &Policy, member: &Member) -> bool {
    policy.moves_in_drain && member.metadata.as_ref().is_some_and(|metadata| metadata.draining)
}

fn accepts(policy: &Policy, member: &Member) -> bool {
    is_reached(member) && member.state != MemberState::Suspect && !is_leaving(policy, member)
}
