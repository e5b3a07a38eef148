//! Changes acknowledged by a standby survive the crash of any single node.
//!
//! This is checked at each crash and at the end. Exempt are only losses caused by two faults: the second occurred
//! before a new replica could exist, or before the two hosts of a partition had merged.

use crate::actors::{Fact, Replica};
use crate::violation::BrokenInvariant;
use crate::world::{Acknowledged, World};
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};

/// Time within which a new replica exists after a fault, milliseconds: a crash is detected after 5.2 s at the latest,
/// links are retried each 0.5 s, and a refusal delays the next try by 2 s.
pub(crate) const REPLICATED_AGAIN_MS: u64 = 8_000;

/// Time within which a client receives a response, milliseconds: slow links to and from its signal node.
const ANSWERED_MS: u64 = 500;

impl World {
    /// Records a change that a client received as done.
    pub(crate) fn record_acknowledged(&mut self, mut change: Acknowledged) {
        self.trace(format_args!("a client receives {change:?}"));
        self.report.acknowledged += 1;
        self.report.replicated += u64::from(change.is_acknowledged);

        // The session may have ended while the response was in transit.
        if change.fact.sid().is_some_and(|sid| self.has_ended_in(&change.room, sid)) {
            return;
        }

        // A later change replaces the earlier ones that it implies.
        let implied = self.acknowledged.extract_if(.., |earlier| is_implied_by(earlier, &change));
        let lost_at = implied.filter_map(|earlier| earlier.lost_at).max();
        change.lost_at = change.lost_at.max(lost_at);
        self.acknowledged.push(change);
    }

    /// Whether the room runs without a session that has ended and was not rebuilt.
    fn has_ended_in(&self, room: &RoomName, sid: &str) -> bool {
        let hosts = || self.nodes.iter().filter(|node| node.up).filter_map(|node| node.rooms.get(room));
        self.ended.contains(sid)
            && hosts().next().is_some()
            && hosts().all(|actor| actor.core.document().sids().all(|other| other != sid))
    }

    /// A session ended normally: its changes need not survive.
    pub(crate) fn drop_session_facts(&mut self, room: &RoomName, sid: &str) {
        self.acknowledged.retain(|change| change.room != *room || change.fact.sid() != Some(sid));
    }

    /// A room ended normally: its changes need not survive. If a partition has given it a second host, that one keeps its own metadata.
    pub(crate) fn drop_room_facts(&mut self, room: &RoomName) {
        let hosts = self.nodes.iter().filter(|node| node.up).filter_map(|node| node.rooms.get(room));
        let others: Vec<Replica> = hosts.map(|actor| actor.core.document()).collect();
        let stays = |fact: &Fact| others.iter().any(|other| fact.sid().is_some() || other.has(fact));
        self.acknowledged.retain(|change| change.room != *room || stays(&change.fact));
    }

    /// One of two hosts retires the room. Its sessions continue, but the winner's room metadata and its state of shared
    /// sessions prevail.
    pub(crate) fn exempt_contested(&mut self, room: &RoomName) {
        let goes_on = |fact: &Fact| matches!(fact, Fact::Session { .. } | Fact::Received { .. });
        self.acknowledged.retain(|change| change.room != *room || goes_on(&change.fact));
        self.conflicts_at.insert(room.to_owned(), self.now);
    }

    /// Whether responses of a retired host may still be in transit.
    pub(crate) fn was_contested(&self, room: &RoomName) -> bool {
        self.conflicts_at.get(room).is_some_and(|at| self.now < at + ANSWERED_MS)
    }

    /// A node crashes: its acknowledged changes have to exist at another node.
    pub(crate) fn judge_death(&mut self, node: usize) {
        let now = self.now;
        let member = self.nodes[node].member();
        let is_split = self.was_split_since(self.now);
        let rooms: BTreeSet<RoomName> = self.acknowledged.iter().map(|change| change.room.clone()).collect();

        let mut lost = None;
        for room in rooms {
            let here = self.documents_at(node, &room);
            if here.is_empty() {
                continue;
            }

            let others = self.documents_elsewhere(node, &room);
            // The other nodes are dead, or drain and store no replicas.
            let is_alone =
                self.nodes[node].rooms.get(&room).is_some_and(|actor| actor.core.hosted().standby().is_none());
            let mut judged = 0;
            self.acknowledged.retain_mut(|change| {
                if change.room != room
                    || !change.is_acknowledged
                    || !here.iter().any(|document| document.has(&change.fact))
                {
                    return true;
                }

                let lives_on = others.iter().any(|other| other.has(&change.fact));
                let is_second = change.lost_at.replace(now).is_some();
                judged += u64::from(!is_second);
                if !(lives_on || is_second || is_split || is_alone || change.is_exempt) {
                    lost.get_or_insert_with(|| format!("{change:?} was only at {member}, which crashes"));
                }

                // Two faults: the remaining replica may be on the other side of the partition.
                change.is_exempt |= is_split;
                lives_on
            });

            self.report.judged_at_deaths += judged;
        }

        if let Some(why) = lost {
            self.report_violation(BrokenInvariant::AcknowledgedLost(why));
        }
        self.exempt_unserved();
    }

    /// A fault begins that may separate nodes. A change that was on a node which crashed a moment ago may have a single
    /// replica, which may be out of reach now.
    pub(crate) fn exempt_unreplicated(&mut self) {
        let now = self.now;
        for change in &mut self.acknowledged {
            change.is_exempt |= change.lost_at.is_some_and(|at| now < at + REPLICATED_AGAIN_MS);
        }
    }

    /// A fault begins after a period without faults, in which new replicas were created if there was another node.
    pub(crate) fn note_replicated(&mut self) {
        if self.nodes.iter().filter(|node| node.up).count() > 1 {
            self.acknowledged.iter_mut().for_each(|change| change.lost_at = None);
        }
    }

    /// A second node crashes while a room has no host. If it was the directory node, its successor may place the room
    /// before the node with the replica detects the loss.
    fn exempt_unserved(&mut self) {
        let served =
            self.nodes.iter().filter(|node| node.up).flat_map(|node| node.rooms.keys().chain(node.starting.keys()));
        let served: BTreeSet<&RoomName> = served.collect();
        for change in self.acknowledged.iter_mut().filter(|change| !served.contains(&change.room)) {
            change.is_exempt = true;
        }
    }

    fn documents_elsewhere(&self, node: usize, room: &RoomName) -> Vec<Replica> {
        let others = (0..self.nodes.len()).filter(|other| *other != node && self.nodes[*other].up);
        others.flat_map(|other| self.documents_at(other, room)).collect()
    }

    /// Every replica of a room at this node.
    pub(crate) fn documents_at(&self, node: usize, room: &RoomName) -> Vec<Replica> {
        let one = &self.nodes[node];
        let served = one.rooms.get(room).map(|actor| actor.core.document());
        let found = one.starting.get(room).and_then(|starting| starting.found.clone());
        let leaving = one.retired.values().filter(|retired| retired.room == *room && !retired.is_transferred);
        let leaving = leaving.map(|retired| retired.actor.core.document());
        served.into_iter().chain(found).chain(one.replica_store.copy(room)).chain(leaving).collect()
    }

    /// A migrated room starts: its replica has to contain every change of the frozen room.
    pub(crate) fn judge_migrated(&mut self, room: &RoomName, frozen: &Replica, found: Option<&Replica>) {
        let Some(found) = found else {
            self.report_violation(BrokenInvariant::AcknowledgedLost(format!(
                "{room} moved and started without its replica"
            )));
            return;
        };

        let of_it = self.acknowledged.iter().filter(|change| change.room == *room && frozen.has(&change.fact));
        let mut missing = None;
        let mut judged = 0;
        for change in of_it {
            judged += 1;
            if !found.has(&change.fact) {
                missing = Some(format!("{room} moved without {change:?}"));
            }
        }

        self.report.judged_at_moves += judged;
        if let Some(why) = missing {
            self.report_violation(BrokenInvariant::AcknowledgedLost(why));
        }
    }

    /// At the end every acknowledged change has to be in its room.
    pub(crate) fn judge_acknowledged(&mut self) {
        let mut missing = None;
        let mut documents = BTreeMap::new();
        for change in self.acknowledged.iter().filter(|change| change.is_acknowledged && !change.is_exempt) {
            let host = || self.nodes.iter().find_map(|node| node.rooms.get(&change.room));
            let document = documents.entry(&change.room).or_insert_with(|| host().map(|actor| actor.core.document()));
            let Some(document) = document else { continue };
            self.report.survived += 1;
            if !document.has(&change.fact) {
                missing.get_or_insert_with(|| format!("{change:?}"));
            }
        }

        if let Some(why) = missing {
            self.report_violation(BrokenInvariant::AcknowledgedLost(format!("at the end: {why}")));
        }
    }
}

fn is_implied_by(change: &Acknowledged, later: &Acknowledged) -> bool {
    // An unacknowledged change does not replace an acknowledged one.
    if change.fact.sid() != later.fact.sid()
        || change.room != later.room
        || change.is_acknowledged && !later.is_acknowledged
    {
        return false;
    }

    match (&change.fact, &later.fact) {
        (Fact::ParticipantMetadata { number: one, .. }, Fact::ParticipantMetadata { number: other, .. })
        | (Fact::RoomMetadata { number: one }, Fact::RoomMetadata { number: other }) => one <= other,
        (Fact::Received { sequence: one, .. }, Fact::Received { sequence: other, .. }) => one <= other,
        (one, other) => one == other,
    }
}
