//! Each node's view of the others, with the delays measured in real clusters: the loss of a node is detected after 2.8
//! to 5.2 s, or after 0.1 to 0.3 s if its link was reset; a return after 50 to 800 ms; metadata arrive up to 1 s late.

use crate::bug::Bug;
use crate::event::Event;
use crate::node::Differs;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::View;
use starling_cluster_types::member::{Capacity, LinkState, Load, Member, MemberState, NodeMetadata, Role};
use starling_placement::Input;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

/// Interval at which a node updates its view, milliseconds.
pub(crate) const POLL_MS: u64 = 50;
/// Factor by which balanced plans, whose histories are long, lengthen this interval and that of the clients' checks.
pub(crate) const SLOW: u64 = 10;
/// Silence of a link after which its member is suspect, milliseconds.
const SILENCE_MS: u64 = 1_500;
/// Measured load of each participant, megabits per second.
const PARTICIPANT_MBPS: u32 = 2;

impl World {
    /// A node updates its view of all others.
    pub(crate) fn poll(&mut self, me: usize, boot: u64) {
        if !self.nodes[me].up || self.nodes[me].boot != boot {
            return;
        }
        if self.is_held(me) {
            self.nodes[me].held.push(Event::MembershipPoll { node: me, boot });
            return;
        }

        let pace = if self.plan.balanced { SLOW } else { 1 };
        self.schedule(self.now + POLL_MS * pace, Event::MembershipPoll { node: me, boot });
        self.judge_frozen(me);

        let mut changed = false;
        for peer in 0..self.nodes.len() {
            changed |= self.update_peer(me, peer);
        }

        if changed {
            let view = self.view_for_core(me);
            let now = self.instant();
            self.nodes[me].heartbeats.set_view(&view, now);
            self.input(me, Input::View(view));
            self.request_late_replicas(me);
        }
    }

    /// Updates the view of one node; returns whether it changed.
    fn update_peer(&mut self, me: usize, peer: usize) -> bool {
        let mut changed = self.update_metadata(me, peer);
        if me == peer {
            return changed;
        }

        let reaches = self.reaches(me, peer);
        let now = self.now;
        let linked = reaches && self.network.is_linked(me, peer, now);

        // A node with a working link stays the member. To other nodes its duplicate looks like the node after a
        // restart.
        let copy =
            self.nodes[peer].duplicate.filter(|copy| now < copy.ends_at && !linked && self.network.same_side(me, peer));
        let truth = copy.map(|copy| copy.boot).or(reaches.then_some(self.nodes[peer].boot));
        let threshold = self.threshold(peer, truth);
        let seen = &mut self.nodes[me].peers[peer];
        let silent_since = (!linked).then(|| seen.silent_since.unwrap_or(now));
        let silent = silent_since.is_some_and(|since| now >= since + SILENCE_MS);
        changed |= silent != seen.silent || linked != seen.linked;
        seen.silent_since = silent_since;
        seen.silent = silent;
        seen.linked = linked;

        if seen.boot == truth {
            seen.differs = None;
            return changed;
        }

        // A returning node announces itself, even if its loss was not detected yet.
        let known = seen.differs.filter(|differs| differs.truth == truth);
        let differs = known.unwrap_or(Differs { truth, seen_at: now + threshold });
        seen.differs = Some(differs);
        if now < differs.seen_at {
            return changed;
        }

        seen.differs = None;
        let before = std::mem::replace(&mut seen.boot, truth);
        self.nodes[me].generation += 1;

        if let Some(before) = before {
            // Links follow the membership: payloads in transit are lost.
            let lost = self.nodes[peer].member_of(before);
            if truth.is_none() {
                self.network.break_link(me, peer, now);
            }
            self.schedule(now, Event::Lost { node: me, boot: self.nodes[me].boot, member: lost });
        }

        true
    }

    /// Time until a node detects that a peer's process has started (`truth`) or is lost (`None`), milliseconds.
    fn threshold(&mut self, peer: usize, truth: Option<u64>) -> u64 {
        match truth {
            Some(_) => self.random.random_range(50..800),
            None if !self.nodes[peer].up && self.nodes[peer].refused => self.random.random_range(100..300),
            None => self.random.random_range(2_800..5_200),
        }
    }

    /// Updates a peer's metadata if the next gossip is due; returns whether they changed.
    fn update_metadata(&mut self, me: usize, peer: usize) -> bool {
        let now = self.now;
        let heard = me == peer || (self.reaches(me, peer) && self.nodes[me].peers[peer].boot.is_some());
        if !heard || now < self.nodes[me].peers[peer].metadata_at {
            return false;
        }

        let metadata = self.nodes[peer].metadata(now);
        let late = if me == peer { 0 } else { self.random.random_range(100..1_000) };
        let seen = &mut self.nodes[me].peers[peer];
        seen.metadata_at = now + late;

        let changed = seen.metadata != metadata;
        if seen.metadata.draining != metadata.draining {
            self.nodes[me].generation += 1;
        }
        self.nodes[me].peers[peer].metadata = metadata;
        changed
    }

    /// Whether packets pass between two running nodes.
    pub(crate) fn reaches(&self, a: usize, b: usize) -> bool {
        self.nodes[a].up && self.nodes[b].runs(self.now) && self.network.same_side(a, b)
    }

    /// Whether every view matches the actual state.
    pub(crate) fn membership_is_healed(&self) -> bool {
        self.nodes.iter().enumerate().all(|(me, node)| {
            node.runs(self.now)
                && node.peers.iter().enumerate().all(|(peer, seen)| {
                    // A node that was paused may not have updated its own metadata yet.
                    (me == peer && seen.metadata.draining == node.draining)
                        || (seen.boot == Some(self.nodes[peer].boot)
                            && seen.linked
                            && !seen.silent
                            && seen.metadata.boot == self.nodes[peer].boot
                            && seen.metadata.ready
                            && !seen.metadata.draining)
                })
        })
    }

    /// The view that a node's cores receive. With [`Bug::IgnoresDrain`] no member drains in it.
    pub(crate) fn view_for_core(&self, me: usize) -> Arc<View> {
        let view = self.view(me);
        if self.plan.bug != Some(Bug::IgnoresDrain) {
            return view;
        }

        let mut text = View::clone(&view);
        for member in text.members.values_mut() {
            if member.state == MemberState::Draining {
                member.state = MemberState::Serving;
            }
            if let Some(metadata) = &mut member.metadata {
                metadata.draining = false;
            }
        }

        Arc::new(text)
    }

    pub(crate) fn view(&self, me: usize) -> Arc<View> {
        let node = &self.nodes[me];
        let members: BTreeMap<_, _> = (0..self.nodes.len())
            .filter_map(|peer| self.seen_member(me, peer))
            .map(|member| (member.id.node_id.clone(), member))
            .collect();
        node.heartbeats.mark(Arc::new(View { me: node.member(), generation: node.generation, members }))
    }

    /// A member in a node's view, from the node's information about that peer.
    fn seen_member(&self, me: usize, peer: usize) -> Option<Member> {
        let seen = &self.nodes[me].peers[peer];
        let boot = if me == peer { Some(self.nodes[me].boot) } else { seen.boot };

        // A node that was never seen has no entry; a lost one is listed as dead.
        let (boot, dead) = match boot {
            Some(boot) => (boot, false),
            None if seen.metadata.boot > 0 => (seen.metadata.boot, true),
            None => return None,
        };

        let id = self.nodes[peer].member_of(boot);
        let metadata = (seen.metadata.boot == boot).then(|| self.member_metadata(peer, id.clone(), seen.metadata));
        let draining = metadata.as_ref().is_some_and(|metadata| metadata.draining);
        let state = match (dead, draining, seen.silent && me != peer) {
            (true, ..) if self.nodes[peer].left_as == Some(boot) => MemberState::Left,
            (true, ..) => MemberState::Dead,
            (_, true, _) => MemberState::Draining,
            (_, _, true) => MemberState::Suspect,
            _ => MemberState::Serving,
        };

        let link = match (me == peer, seen.linked, seen.silent) {
            (true, ..) => LinkState::Own,
            (_, true, _) => LinkState::Up,
            (_, _, true) => LinkState::Silent,
            _ => LinkState::Down,
        };

        Some(Member {
            round_trip: std::time::Duration::ZERO,
            id,
            address: SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 7946),
            state,
            link,
            metadata,
        })
    }

    fn member_metadata(
        &self,
        peer: usize,
        member: starling_cluster_types::member::MemberId,
        seen: crate::node::SeenMetadata,
    ) -> NodeMetadata {
        // The fourth node lacks the roles and ports for most jobs.
        let takes_jobs = self.plan.jobs.is_some() && peer != 3;
        let job_roles = takes_jobs.then_some([Role::Record, Role::Transcode]).into_iter().flatten();
        NodeMetadata {
            roles: job_roles.chain([Role::Room]).collect(),
            has_telephone: takes_jobs,
            capacity: self.capacity(peer),
            load: Load {
                cpu_millicores: seen.participants * 2,
                egress_mbps: if self.plan.crowded { seen.egress_mbps } else { seen.participants * PARTICIPANT_MBPS },
                rooms: seen.rooms,
                participants: seen.participants,
                calls: u32::from(takes_jobs),
                ..Load::default()
            },
            ready: seen.ready,
            draining: seen.draining,
            ..NodeMetadata::new(member)
        }
    }

    /// Every second node has twice the capacity, unless the cluster sizes itself.
    pub(crate) fn capacity(&self, node: usize) -> Capacity {
        if self.plan.crowded {
            return self.crowded_capacity(node);
        }
        let factor = if self.plan.scaled { 1 } else { u32::try_from(node % 2).unwrap_or_default() + 1 };
        let egress_mbps = if self.plan.balanced { crate::balanced_run::EGRESS_MBPS } else { 1_000 * factor };
        Capacity { cpu_millicores: 1_000 * factor, egress_mbps }
    }
}
