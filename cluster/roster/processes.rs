//! Current and recent processes of the other nodes, and the choice of the one that represents its node as a member.
//! Pure.
//!
//! Two running processes can have one node id: briefly after a restart, until foca notices the end of the previous
//! process, and permanently when a second machine runs with a copied data directory. An ending process closes its
//! links, a running one keeps them. So the process whose link is up remains the member, whatever else appears with its
//! node id.

use crate::limits::{DEAD_MEMBER_KEPT, DEAD_MEMBERS_MAX, LEFT_MEMBER_KEPT};
use crate::member::{BootId, LinkState, MemberId, NodeId, NodeMetadata};
use crate::node_metadata::MetadataTable;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Instant;

/// One process of a node.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) address: SocketAddr,
    pub(super) state: ProcessState,
    /// Metadata that chitchat no longer has.
    pub(super) last_metadata: Option<Box<NodeMetadata>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessState {
    /// Alive for foca, with the same suspicion since that time.
    Alive { suspected: bool, since: Instant },
    /// Declared dead by foca.
    Dead { since: Instant },
    /// Left the cluster on purpose.
    Left { since: Instant },
    /// Dead or left, and no longer listed. Without a time the entry is kept only while chitchat has the process,
    /// because otherwise the node would look unknown and be asked to join.
    Forgotten { since: Option<Instant> },
}

/// Precedence among the processes with one node id; the greatest is the member.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    Forgotten(BootId),
    Gone(BootId),
    /// The other side closed the link, as an ending process does: the latest process has replaced it.
    LinkEnded(BootId),
    /// Without a link, the earliest process counts as the original.
    NoLink(Reverse<BootId>),
    Linked(Reverse<BootId>),
}

/// Processes of all other nodes, and other processes of this one.
#[derive(Debug, Default)]
pub(super) struct Processes(BTreeMap<MemberId, Process>);

impl Process {
    pub(super) fn is_alive(&self) -> bool {
        matches!(self.state, ProcessState::Alive { .. })
    }

    fn gone_since(&self) -> Option<Instant> {
        match self.state {
            ProcessState::Dead { since } | ProcessState::Left { since } => Some(since),
            ProcessState::Forgotten { since } => since,
            ProcessState::Alive { .. } => None,
        }
    }

    /// Time at which the entry changes without an input.
    fn deadline(&self) -> Option<Instant> {
        let kept = if matches!(self.state, ProcessState::Left { .. }) { LEFT_MEMBER_KEPT } else { DEAD_MEMBER_KEPT };
        self.gone_since().map(|since| since + kept)
    }

    fn forget(&mut self) {
        self.state = ProcessState::Forgotten { since: self.gone_since() };
    }

    fn precedence(&self, id: &MemberId, link: Option<LinkState>) -> Precedence {
        match link {
            _ if matches!(self.state, ProcessState::Forgotten { .. }) => Precedence::Forgotten(id.boot_id),
            _ if !self.is_alive() => Precedence::Gone(id.boot_id),
            Some(LinkState::Up | LinkState::Silent | LinkState::Unresponsive) => {
                Precedence::Linked(Reverse(id.boot_id))
            }
            Some(LinkState::Closed) => Precedence::LinkEnded(id.boot_id),
            Some(LinkState::Own | LinkState::Down) | None => Precedence::NoLink(Reverse(id.boot_id)),
        }
    }
}

impl Processes {
    pub(super) fn up(&mut self, id: MemberId, address: SocketAddr, now: Instant) {
        let state = ProcessState::Alive { suspected: false, since: now };
        self.0.insert(id, Process { address, state, last_metadata: None });
    }

    /// Keeps the metadata that chitchat has dropped, which happens before a dead member leaves the view.
    pub(super) fn keep_metadata(&mut self, before: &MetadataTable, after: &MetadataTable) {
        for (key, metadata) in before.iter().filter(|(key, _)| after.get(key).is_none_or(Option::is_none)) {
            if let (Some(process), Some(metadata)) = (self.0.get_mut(&key.0), metadata) {
                process.last_metadata = Some(Box::new(metadata.clone()));
            }
        }
    }

    pub(super) fn set_suspected(&mut self, id: &MemberId, suspected: bool, now: Instant) {
        if let Some(process) = self.0.get_mut(id).filter(|process| process.is_alive()) {
            process.state = ProcessState::Alive { suspected, since: now };
        }
    }

    pub(super) fn down(&mut self, id: &MemberId, now: Instant) {
        if let Some(process) = self.0.get_mut(id).filter(|process| process.is_alive()) {
            process.state = ProcessState::Dead { since: now };
        }
    }

    /// Marks a process as left. Its farewell may arrive after the end of its links was taken for a death.
    pub(super) fn left(&mut self, id: &MemberId, now: Instant) {
        if let Some(process) =
            self.0.get_mut(id).filter(|process| !matches!(process.state, ProcessState::Forgotten { .. }))
        {
            process.state = ProcessState::Left { since: now };
        }
    }

    /// Stops listing the dead processes of a node.
    pub(super) fn forget(&mut self, node: &NodeId) {
        let of_node = self.0.iter_mut().filter(|(id, process)| id.node_id == *node && !process.is_alive());
        of_node.for_each(|(_, process)| process.forget());
    }

    pub(super) fn get(&self, id: &MemberId) -> Option<&Process> {
        self.0.get(id)
    }

    /// The latest process of a node, running or not.
    pub(super) fn latest_of(&self, node: &NodeId) -> Option<BootId> {
        let first = MemberId { node_id: node.clone(), boot_id: BootId::after(None, 0) };
        let last = MemberId { boot_id: BootId::after(None, u64::MAX), ..first.clone() };
        self.0.range(first..=last).next_back().map(|(id, _)| id.boot_id)
    }

    /// Unsuspected processes of this node that started before this one, with the time since when they have been
    /// unsuspected.
    pub(super) fn earlier_than(&self, me: &MemberId) -> Vec<(MemberId, SocketAddr, Instant)> {
        let earlier = self.0.iter().filter(|(id, _)| id.node_id == me.node_id && id.boot_id < me.boot_id);
        let unsuspected = earlier.filter_map(|(id, process)| match process.state {
            ProcessState::Alive { suspected: false, since } => Some((id.clone(), process.address, since)),
            _ => None,
        });
        unsuspected.collect()
    }

    /// The process of each other node that is its member.
    pub(super) fn members(&self, me: &MemberId, links: &BTreeMap<MemberId, LinkState>) -> Vec<(&MemberId, &Process)> {
        let mut members: BTreeMap<&NodeId, (Precedence, &MemberId, &Process)> = BTreeMap::new();
        for (id, process) in self.0.iter().filter(|(id, _)| id.node_id != me.node_id) {
            let precedence = process.precedence(id, links.get(id).copied());
            if members.get(&id.node_id).is_none_or(|(best, ..)| *best < precedence) {
                members.insert(&id.node_id, (precedence, id, process));
            }
        }
        members.into_values().map(|(_, id, process)| (id, process)).collect()
    }

    /// Time at which [`Self::forget_gone`] has something to do.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.0.values().filter_map(Process::deadline).min()
    }

    /// Removes dead processes whose time is over, which exceed the limit, or whose node has a running process.
    pub(super) fn forget_gone(&mut self, now: Instant, is_in_chitchat: impl Fn(&MemberId, SocketAddr) -> bool) {
        let running = self.0.iter().filter(|(_, process)| process.is_alive());
        let running: BTreeSet<NodeId> = running.map(|(id, _)| id.node_id.clone()).collect();
        for (id, process) in self.0.iter_mut().filter(|(_, process)| !process.is_alive()) {
            if running.contains(&id.node_id) || process.deadline().is_some_and(|at| at <= now) {
                process.forget();
            }
            if process.gone_since().is_some_and(|since| since + DEAD_MEMBER_KEPT <= now) {
                process.state = ProcessState::Forgotten { since: None };
            }
        }

        self.0.retain(|id, process| {
            process.is_alive() || process.gone_since().is_some() || is_in_chitchat(id, process.address)
        });

        let is_dead = |process: &Process| matches!(process.state, ProcessState::Dead { .. });
        let gone =
            self.0.iter().filter_map(|(id, process)| Some((is_dead(process), process.gone_since()?, id.clone())));
        let mut gone: Vec<_> = gone.collect();
        gone.sort_unstable();

        for (_, _, id) in gone.iter().take(gone.len().saturating_sub(DEAD_MEMBERS_MAX)) {
            self.0.remove(id);
        }
    }
}
