//! Selection of a host for a room: filter the members, draw two with a probability proportional to their capacity
//! (power of two choices), and take the one with more headroom.
//!
//! Measured load is late by up to a second of gossip, and by the time that participants need to join. Each placement is
//! therefore charged to its host at once, and the charge decays while the real load arrives.
//!
//! A subroom goes to the member with the most headroom, without a draw: one directory node places all subrooms of a room, so
//! its charges are complete.

use crate::cost::{Cost, expected_participants};
use crate::epoch::RoomHints;
use crate::ledger::{Ledger, weight};
use crate::membership::Membership;
use crate::peaks::Peaks;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::{Member, MemberId, MemberState};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use std::time::Instant;

/// Selects hosts; keeps the charges of recent placements and the peak of participants per room name.
#[derive(Debug)]
pub(super) struct HostSelector {
    random: SmallRng,
    ledger: Ledger,
    /// Charges for the participants that new subrooms have yet to receive. These count in the comparison of members, but not against
    /// a capacity: idle nodes would refuse a burst of subrooms.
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
    /// The obstacle, in words, when no member can take the room.
    pub(super) fn choose(
        &mut self,
        room: &RoomName,
        hints: &RoomHints,
        excluded: impl Fn(&MemberId) -> bool,
        cluster: &Membership,
        now: Instant,
    ) -> Result<MemberId, String> {
        let cost = Cost::of_room(room, self.participants(room, hints));
        let mut able = 0;
        let mut candidates = Vec::new();
        for member in cluster.members().filter(|member| member.takes_rooms() && !excluded(&member.id)) {
            able += 1;
            candidates.extend(self.candidate(member, cost, hints, now));
        }

        if candidates.is_empty() {
            return Err(refusal_reason(cluster, able, cost));
        }

        if candidates.iter().any(|candidate| candidate.same_region) {
            candidates.retain(|candidate| candidate.same_region);
        }

        let best = if is_subroom(room) {
            let is_new = hints.max_participants == 0 && self.peaks.get(room).is_none();
            self.least_loaded(candidates, cost, if is_new { Cost::of_subroom_growth() } else { Cost::default() }, now)
        } else {
            self.better_of_two(candidates)
        };

        let chosen = best.map(|candidate| candidate.member.id.clone()).ok_or_else(|| "no candidate".to_owned())?;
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

    /// Charges the room to this member if it has the capacity; otherwise returns `false`.
    pub(super) fn try_charge(
        &mut self,
        member: &MemberId,
        room: &RoomName,
        participants: u32,
        cluster: &Membership,
        now: Instant,
    ) -> bool {
        let cost = Cost::of_room(room, participants);
        let mut able = cluster.members().filter(|other| other.id == *member && other.takes_rooms());
        let takes =
            able.any(|member| member.metadata.as_ref().is_some_and(|metadata| self.ledger.fits(metadata, cost, now)));
        if takes {
            self.ledger.charge(member, cost, now);
        }
        takes
    }

    /// The used share of a member's capacity, with recent charges and at least the cost of its rooms when idle.
    pub(super) fn utilisation(&self, member: &Member, now: Instant) -> Option<f64> {
        member.metadata.as_ref().map(|metadata| self.ledger.utilisation(metadata, Cost::default(), now))
    }

    /// `None` when the room would exceed the member's declared capacity, or the member reduces video already.
    fn candidate<'a>(&self, member: &'a Member, cost: Cost, hints: &RoomHints, now: Instant) -> Option<Candidate<'a>> {
        let metadata = member.metadata.as_ref()?;
        if metadata.load.shedding > 0 || !self.ledger.fits(metadata, cost, now) {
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

/// The reason why no member can take the room. Clients receive it with HTTP status 503.
fn refusal_reason(cluster: &Membership, able: usize, cost: Cost) -> String {
    if able > 0 {
        let egress = cost.egress_mbps.ceil();
        let cpu = cost.cpu_millicores.ceil();
        return format!("none of {able} nodes has {egress} Mbit/s and {cpu} millicores of its capacity left for it");
    }

    let mut draining = 0;
    let mut suspect = 0;
    let mut unfit = 0;
    let mut dead = 0;
    for member in cluster.members() {
        match member.state {
            MemberState::Dead => dead += 1,
            MemberState::Left | MemberState::Forgotten => {}
            MemberState::Suspect => suspect += 1,
            MemberState::Draining => draining += 1,
            MemberState::Serving => unfit += 1,
        }
    }

    format!(
        "{draining} nodes drain or are out of service, {suspect} are suspect, {dead} are dead, {unfit} are cordoned, without link, without the role, too busy, or just failed"
    )
}
