//! Combines foca's membership, chitchat's metadata and the state of the links into the [`View`]. Pure.
//!
//! foca alone decides which members exist. Metadata describes members, and links make them suspect; neither adds nor
//! removes one. When two running processes have one node id, their links decide which of them is the member (see
//! `processes`).

mod change;
mod processes;
mod retry_schedule;
#[cfg(test)]
mod tests;

pub use change::{Effect, Input};

use crate::limits::{EARLIER_PROCESS_TIMEOUT, REPAIR_BACKOFF, SMALL_CLUSTER_MAX, UNLINKED_SUSPECT_AFTER};
use crate::link::LinkEvent;
use crate::member::{LinkState, Member, MemberId, MemberState, NodeId, NodeMetadata};
use crate::membership::MembershipChange;
use crate::node_metadata::MetadataTable;
use crate::view::View;
use processes::{Process, ProcessState, Processes};
use retry_schedule::RetrySchedule;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The members of the cluster, as this node sees them.
#[derive(Debug)]
pub struct Roster {
    me: MemberId,
    address: SocketAddr,
    own_metadata: NodeMetadata,
    processes: Processes,
    /// States of the links, including links to processes that foca has not announced yet. As many as the link manager
    /// holds.
    links: BTreeMap<MemberId, LinkState>,
    /// Round trips of the latest links. Each new one removes those of processes that have ended.
    round_trips: BTreeMap<MemberId, Duration>,
    /// The members to which links were last requested.
    wanted: Vec<(MemberId, SocketAddr)>,
    metadata: Arc<MetadataTable>,
    /// Processes that chitchat has and foca does not; foca announces this node to them.
    unknown_to_foca: RetrySchedule,
    /// Members whose metadata is missing; chitchat gossips with them.
    without_metadata: RetrySchedule,
    /// Members of a large cluster without a link; foca suspects them.
    unlinked: RetrySchedule,
    /// Running processes with this node's id that started before this one.
    earlier_processes: RetrySchedule,
    /// True once [`Effect::NodeIdTaken`] was returned: an earlier process has this node's id.
    is_duplicate: bool,
    view: Arc<View>,
}

impl Roster {
    /// A cluster without other members.
    #[must_use]
    pub fn new(own_metadata: NodeMetadata, address: SocketAddr) -> Self {
        let me = own_metadata.member.clone();
        let view = View { me: me.clone(), generation: 1, members: BTreeMap::new() };
        let mut roster = Self {
            me,
            address,
            own_metadata,
            processes: Processes::default(),
            links: BTreeMap::new(),
            round_trips: BTreeMap::new(),
            wanted: Vec::new(),
            metadata: Arc::default(),
            unknown_to_foca: RetrySchedule::default(),
            without_metadata: RetrySchedule::default(),
            unlinked: RetrySchedule::default(),
            earlier_processes: RetrySchedule::default(),
            is_duplicate: false,
            view: Arc::new(view),
        };

        let members = roster.members();
        roster.view = Arc::new(View { me: roster.me.clone(), generation: 1, members });
        roster
    }

    /// The last published view.
    #[must_use]
    pub fn view(&self) -> Arc<View> {
        self.view.clone()
    }

    /// Handles one input and appends the resulting effects.
    pub fn handle(&mut self, input: Input, now: Instant, effects: &mut Vec<Effect>) {
        let mut rejoined = false;
        match input {
            Input::Membership(change) => rejoined = self.membership(change, now),
            Input::Metadata(metadata) => {
                let before = std::mem::replace(&mut self.metadata, metadata);
                self.processes.keep_metadata(&before, &self.metadata);
            }
            Input::Link(event) => self.link(event, effects),
            Input::OwnMetadata(metadata) => {
                debug_assert_eq!(metadata.member, self.me, "this node's metadata belongs to this process");
                self.own_metadata = metadata;
            }
            Input::Forget(node) => self.processes.forget(&node),
            Input::Tick => {}
        }

        self.forget_gone(now);
        self.want_links(effects);
        self.repair_discovery(now, effects);
        self.suspect_unlinked(now, effects);
        self.detect_earlier_process(now, effects);
        self.publish(rejoined, effects);
    }

    /// Time at which an [`Input::Tick`] is due.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let repeats = [&self.unknown_to_foca, &self.without_metadata, &self.unlinked, &self.earlier_processes]
            .map(RetrySchedule::next_deadline);
        repeats.into_iter().flatten().chain(self.processes.next_deadline()).min()
    }

    /// Returns true if this node has rejoined after the others considered it dead.
    fn membership(&mut self, change: MembershipChange, now: Instant) -> bool {
        match change {
            MembershipChange::Up { id, address } => self.up(id, address, now),
            MembershipChange::Restarted { old, new, address } => {
                // Another node may have taken over the address; no separate change reports the end of the previous
                // process.
                self.processes.down(&old, now);
                self.up(new, address, now);
            }
            // The same process under a renewed foca identity. It has lost nothing and keeps its links.
            MembershipChange::Renewed { id } | MembershipChange::Refuted { id } => {
                self.processes.set_suspected(&id, false, now)
            }
            MembershipChange::Suspected { id } => self.processes.set_suspected(&id, true, now),
            MembershipChange::Down { id } => self.processes.down(&id, now),
            MembershipChange::Left { id } => self.processes.left(&id, now),
            MembershipChange::CutOff => {}
            MembershipChange::Rejoined => return true,
        }

        false
    }

    fn up(&mut self, id: MemberId, address: SocketAddr, now: Instant) {
        if id != self.me {
            self.processes.up(id, address, now);
        }
    }

    /// Links only make members suspect. Only a refused connection, from a host that answers, shows that a process has
    /// ended.
    fn link(&mut self, event: LinkEvent, effects: &mut Vec<Effect>) {
        match event {
            LinkEvent::Up(id) | LinkEvent::Recovered(id) => {
                self.links.insert(id, LinkState::Up);
            }
            LinkEvent::RoundTrip(id, round_trip) => {
                self.round_trips.retain(|id, _| self.processes.get(id).is_some_and(Process::is_alive));
                self.round_trips.insert(id, round_trip);
            }
            LinkEvent::Silent(id) => {
                self.links.insert(id, LinkState::Silent);
            }
            // An unreachable node is silent before its link is lost; a link that is lost without silence was closed by
            // the other side.
            LinkEvent::Lost(id) => match self.links.get(&id) {
                Some(LinkState::Up) => drop(self.links.insert(id, LinkState::Closed)),
                _ => drop(self.links.remove(&id)),
            },
            LinkEvent::Refused(id) => {
                self.links.insert(id.clone(), LinkState::Closed);
                if self.processes.get(&id).is_some_and(Process::is_alive) {
                    effects.push(Effect::DownHint(id));
                }
            }
        }
    }

    fn forget_gone(&mut self, now: Instant) {
        let metadata = &self.metadata;
        self.processes.forget_gone(now, |id, address| metadata.contains_key(&(id.clone(), address)));
        let processes = &self.processes;
        // Links that are up are kept, because their member may not be announced yet.
        self.links.retain(|id, link| *link != LinkState::Closed || processes.get(id).is_some());
    }

    fn want_links(&mut self, effects: &mut Vec<Effect>) {
        let members = self.processes.members(&self.me, &self.links);
        let running = members.into_iter().filter(|(_, process)| process.is_alive());
        let wanted: Vec<_> = running.map(|(id, process)| (id.clone(), process.address)).collect();
        if wanted != self.wanted {
            effects.push(Effect::WantLinks(wanted.clone()));
            self.wanted = wanted;
        }
    }

    /// Announces this node to processes that only chitchat has, and makes chitchat gossip with members whose metadata
    /// is missing.
    fn repair_discovery(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let unknown_to_foca: Vec<_> =
            self.metadata.keys().filter(|(id, _)| self.is_unknown_to_foca(id)).cloned().collect();
        let due = self.unknown_to_foca.due(unknown_to_foca.into_iter(), Duration::ZERO, now);
        effects.extend(due.into_iter().map(Effect::Announce));
        let without = self.wanted.iter().filter(|(id, address)| self.metadata_of(id, *address).is_none());
        let without: Vec<_> = without.cloned().collect();
        // A new member pushes its metadata. In a large cluster, exchanges with all others at once would flood it.
        let delay = if self.is_large() { REPAIR_BACKOFF.first } else { Duration::ZERO };
        effects.extend(self.without_metadata.due(without.into_iter(), delay, now).into_iter().map(Effect::GossipWith));
    }

    fn suspect_unlinked(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let is_large = self.is_large();
        let is_linked = |id| matches!(self.links.get(id), Some(LinkState::Up | LinkState::Silent));
        let unlinked = self.wanted.iter().filter(|(id, _)| is_large && !is_linked(id)).cloned();
        effects.extend(self.unlinked.due(unlinked, UNLINKED_SUSPECT_AFTER, now).into_iter().map(Effect::Suspect));
    }

    fn is_large(&self) -> bool {
        self.wanted.len() >= SMALL_CLUSTER_MAX
    }

    /// True for a process of another node that is later than all processes which foca has or had of that node.
    fn is_unknown_to_foca(&self, id: &MemberId) -> bool {
        id.node_id != self.me.node_id && self.processes.latest_of(&id.node_id).is_none_or(|known| known < id.boot_id)
    }

    /// Detects an earlier process with this node's id; then this process is the duplicate. After a restart foca keeps
    /// the previous process for some seconds, but then nothing answers at its address.
    fn detect_earlier_process(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let earlier = self.processes.earlier_than(&self.me);
        let persistent = earlier.iter().find(|(_, _, since)| now >= *since + EARLIER_PROCESS_TIMEOUT);
        if let Some((_, address, _)) = persistent
            && !std::mem::replace(&mut self.is_duplicate, true)
        {
            effects.push(Effect::NodeIdTaken(*address));
        }

        let earlier = earlier.into_iter().map(|(id, address, _)| (id, address));
        effects.extend(
            self.earlier_processes.due(earlier, Duration::ZERO, now).into_iter().map(Effect::AskEarlierProcess),
        );
    }

    fn metadata_of(&self, id: &MemberId, address: SocketAddr) -> Option<&NodeMetadata> {
        self.metadata.get(&(id.clone(), address))?.as_ref()
    }

    fn publish(&mut self, rejoined: bool, effects: &mut Vec<Effect>) {
        let members = self.members();
        if members == self.view.members && !rejoined {
            return;
        }
        let rises = rejoined || generation_key(&members) != generation_key(&self.view.members);
        let generation = self.view.generation + u64::from(rises);
        self.view = Arc::new(View { me: self.me.clone(), generation, members });
        effects.push(Effect::View(self.view.clone()));
    }

    fn members(&self) -> BTreeMap<NodeId, Member> {
        let own_state = if self.own_metadata.draining { MemberState::Draining } else { MemberState::Serving };
        let own = Member {
            id: self.me.clone(),
            address: self.address,
            state: own_state,
            link: LinkState::Own,
            round_trip: Duration::ZERO,
            metadata: Some(self.own_metadata.clone()),
        };

        let others =
            self.processes.members(&self.me, &self.links).into_iter().map(|(id, process)| self.member(id, process));
        others.chain([own]).map(|member| (member.id.node_id.clone(), member)).collect()
    }

    fn member(&self, id: &MemberId, process: &Process) -> Member {
        let last_metadata = if process.is_alive() { None } else { process.last_metadata.as_deref() };
        let metadata = self.metadata_of(id, process.address).or(last_metadata).cloned();
        let draining = metadata.as_ref().is_some_and(|metadata| metadata.draining);
        let link = self.links.get(id).copied();
        let link = link.filter(|link| process.is_alive() || *link == LinkState::Closed).unwrap_or(LinkState::Down);

        let state = match process.state {
            ProcessState::Left { .. } => MemberState::Left,
            ProcessState::Dead { .. } => MemberState::Dead,
            ProcessState::Forgotten { .. } => MemberState::Forgotten,
            // Draining takes precedence over suspect: a short suspicion must not move rooms' names to other directory
            // nodes.
            ProcessState::Alive { .. } if draining => MemberState::Draining,
            ProcessState::Alive { suspected, .. } if suspected || link == LinkState::Silent => MemberState::Suspect,
            ProcessState::Alive { .. } => MemberState::Serving,
        };

        let round_trip = self.round_trips.get(id).copied().unwrap_or_default();
        Member { id: id.clone(), address: process.address, state, link, round_trip, metadata }
    }
}

/// The part of the members that raises the generation: running processes and their draining states.
fn generation_key(members: &BTreeMap<NodeId, Member>) -> Vec<(&MemberId, bool)> {
    let running = members.values().filter(|member| member.is_alive());
    running.map(|member| (&member.id, member.state == MemberState::Draining)).collect()
}
