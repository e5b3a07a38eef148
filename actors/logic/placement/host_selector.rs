//! Selection of a host for a room: filter the members, draw two with a probability proportional to their capacity
//! (power of two choices), and take the one with more headroom.
//!
//! Measured load is late by up to a second of gossip, and by the time that participants need to join. Each placement is
//! therefore charged to its host at once, and the charge decays while the real load arrives. Charges are estimates, so they only
//! rank the members: no member is filtered out for them.
//!
//! A subroom goes to the member with the most headroom, without a draw: one directory node places all subrooms of a room, so
//! its charges are complete.

use crate::cost::{Cost, expected_participants};
use crate::epoch::RoomHints;
use crate::ledger::{Ledger, weight};
use crate::membership::Membership;
use crate::obstacle::{Obstacle, Obstacles};
use crate::peaks::Peaks;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::{Member, MemberId};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use std::time::Instant;

/// Selects hosts; keeps the charges of recent placements and the peak of participants per room name.
#[derive(Debug)]
pub(super) struct HostSelector {
    random: SmallRng,
    ledger: Ledger,
    /// Charges for the participants that new subrooms have yet to receive.
    growth: Ledger,
    peaks: Peaks,
}

struct Candidate<'a> {
    member: &'a Member,
    same_region: bool,
    /// Rooms like this one that the idle member could take.
    weight: f64,
    /// Utilisation of the member with this room, and with at least the cost of all its rooms when idle.
    utilisation: f64,
}

impl HostSelector {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            random: SmallRng::seed_from_u64(seed),
            ledger: Ledger::default(),
            growth: Ledger::default(),
            peaks: Peaks::default(),
        }
    }

    /// Records the number of participants in a room of this name.
    pub(super) fn record_participants(&mut self, room: &RoomName, participants: u32) {
        if participants > 0 {
            self.peaks.raise(room, participants);
        }
    }

    pub(super) fn cluster_changed(&mut self, cluster: &Membership) {
        self.ledger.retain(|member| cluster.is_alive(member));
        self.growth.retain(|member| cluster.is_alive(member));
    }

    /// Participants that a host of this room is charged for.
    pub(super) fn participants(&self, room: &RoomName, hints: &RoomHints) -> u32 {
        expected_participants(room, hints, self.peaks.get(room))
    }

    /// Returns the charge for a room that the host did not take.
    pub(super) fn refund(&mut self, host: &MemberId, room: &RoomName, participants: u32, now: Instant) {
        self.ledger.refund(host, Cost::of_room(room, participants), now);
    }

    /// Selects a host and charges the room to it.
    ///
    /// # Errors
    /// The obstacles of the members that are not excluded, when none of them can take the room.
    pub(super) fn choose(
        &mut self,
        room: &RoomName,
        hints: &RoomHints,
        excluded: impl Fn(&MemberId) -> bool,
        cluster: &Membership,
        now: Instant,
    ) -> Result<MemberId, Obstacles> {
        let cost = Cost::of_room(room, self.participants(room, hints));
        let members = || cluster.members().filter(|member| !excluded(&member.id));
        let mut candidates: Vec<_> = members().filter_map(|member| self.candidate(member, cost, hints, now)).collect();
        if candidates.iter().any(|candidate| candidate.same_region) {
            candidates.retain(|candidate| candidate.same_region);
        }

        let best = if is_subroom(room) {
            let is_new = hints.max_participants == 0 && self.peaks.get(room).is_none();
            self.least_loaded(candidates, cost, if is_new { Cost::of_subroom_growth() } else { Cost::default() }, now)
        } else {
            self.better_of_two(candidates)
        };

        let chosen = best.ok_or_else(|| Obstacles::of(members()))?.member.id.clone();
        self.ledger.charge(&chosen, cost, now);
        Ok(chosen)
    }

    fn better_of_two<'a>(&mut self, mut candidates: Vec<Candidate<'a>>) -> Option<Candidate<'a>> {
        let first = self.draw(&mut candidates);
        match self.draw(&mut candidates) {
            Some(second) if first.as_ref().is_none_or(|first| second.utilisation < first.utilisation) => Some(second),
            _ => first,
        }
    }

    /// Selects the host of a subroom and charges the subroom's growth to it.
    fn least_loaded<'a>(
        &mut self,
        mut candidates: Vec<Candidate<'a>>,
        cost: Cost,
        growth: Cost,
        now: Instant,
    ) -> Option<Candidate<'a>> {
        // The shares are added. Within one utilisation, the egress of a full subroom would hide a difference in CPU load.
        let share = |candidate: &Candidate<'_>| {
            candidate.member.metadata.as_ref().map_or(f64::INFINITY, |metadata| {
                let present = self.ledger.utilisation(metadata, self.growth.remaining(&metadata.member, now), now);
                present + cost.plus(growth).utilisation(&metadata.capacity)
            })
        };

        // Otherwise the directory nodes of different rooms would all select the same one of several equal members.
        candidates.shuffle(&mut self.random);
        let best = candidates.into_iter().min_by(|one, other| share(one).total_cmp(&share(other)))?;
        self.growth.charge(&best.member.id, growth, now);
        Some(best)
    }

    /// Charges the room to this member if it accepts rooms and has measured capacity left; otherwise returns `false`. It may reduce
    /// video, as a standby does in advance of a takeover.
    pub(super) fn try_charge(
        &mut self,
        member: &MemberId,
        room: &RoomName,
        participants: u32,
        cluster: &Membership,
        now: Instant,
    ) -> bool {
        let metadata = cluster.member(member).filter(|it| it.takes_rooms()).and_then(|it| it.metadata.as_ref());
        let takes = metadata.is_some_and(|metadata| Obstacle::of_load(metadata).is_none());
        if takes {
            self.ledger.charge(member, Cost::of_room(room, participants), now);
        }
        takes
    }

    /// The used share of a member's capacity, with recent charges and at least the cost of its rooms when idle.
    pub(super) fn utilisation(&self, member: &Member, now: Instant) -> Option<f64> {
        member.metadata.as_ref().map(|metadata| self.ledger.utilisation(metadata, Cost::default(), now))
    }

    /// `None` when the member has an obstacle.
    fn candidate<'a>(&self, member: &'a Member, cost: Cost, hints: &RoomHints, now: Instant) -> Option<Candidate<'a>> {
        let metadata = member.metadata.as_ref()?;
        if Obstacle::of(member).is_some() {
            return None;
        }

        Some(Candidate {
            member,
            same_region: !hints.region.is_empty() && hints.region == metadata.region,
            weight: weight(&metadata.capacity, cost),
            utilisation: self.ledger.utilisation(metadata, cost, now),
        })
    }

    /// Removes a random candidate, with a probability proportional to its weight.
    fn draw<'a>(&mut self, candidates: &mut Vec<Candidate<'a>>) -> Option<Candidate<'a>> {
        let total: f64 = candidates.iter().map(|candidate| candidate.weight).sum();
        if candidates.is_empty() {
            return None;
        }

        let mut point = self.random.random::<f64>() * total;
        let drawn = candidates.iter().position(|candidate| {
            point -= candidate.weight;
            point < 0.0
        });
        Some(candidates.swap_remove(drawn.unwrap_or(candidates.len() - 1)))
    }
}
