//! The table of this node's links, which follows the membership. Pure; one small state machine per member.
//!
//! Of two members the one with the greater session name dials. There is never more than one session per pair, so a
//! replacement opens only when the previous session has ended.

use crate::gateway::session_name;
use crate::limits;
use crate::link::greeting::Refusal;
use crate::link::types::LinkEvent;
use crate::member::MemberId;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Instant;

/// Work for the link manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Dial the member; the outcome is passed to [`LinkTable::dialled`].
    Dial { member: MemberId, address: SocketAddr },
    /// Check if a process listens at the address; the outcome is passed to [`LinkTable::probed`].
    Probe { member: MemberId, address: SocketAddr },
    /// Open a session over the authenticated connection with this number.
    Open { link: u64 },
    /// Close the connection with this number, with or without a session.
    Close { link: u64 },
    /// Report an event.
    Event(LinkEvent),
}

/// Reasons why a dial failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DialFailure {
    /// The host refuses connections, or a later process of the node answered: the member's process has ended.
    Gone,
    /// Any other failure, which shows nothing about the member's process.
    Other,
}

/// The link to one member.
#[derive(Debug)]
struct Peer {
    address: SocketAddr,
    is_member: bool,
    phase: Phase,
    /// Failed dials since the link was last up.
    failures: u32,
    probes: u32,
    /// Time at which the other side ended the link. Cleared when a refused dial or probe reports the member as ended.
    lost_at: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// No link. The next dial or probe starts at this time.
    Idle { next: Option<Instant> },
    /// A dial or probe is running.
    Attempting,
    /// Authenticated, but no messages can be sent yet.
    Opening { link: u64, until: Instant },
    /// Messages can be sent.
    Up { link: u64, silent: bool },
    /// The session is ending; `next` is an authenticated connection that waits for its end.
    Closing { link: u64, until: Instant, next: Option<u64> },
}

/// This node's links.
#[derive(Debug)]
pub(crate) struct LinkTable {
    me: MemberId,
    /// One entry per member, and per former member until its session has ended.
    peers: BTreeMap<MemberId, Peer>,
    random: StdRng,
    effects: VecDeque<Effect>,
}

impl LinkTable {
    pub(crate) fn new(me: MemberId, seed: u64) -> Self {
        Self { me, peers: BTreeMap::new(), random: StdRng::seed_from_u64(seed), effects: VecDeque::new() }
    }

    /// The next effect for the link manager.
    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// Time of the next [`LinkTable::tick`].
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.peers.values().filter_map(|peer| peer.phase.deadline()).min()
    }

    /// Sets the living members and their addresses.
    pub(crate) fn set_members(&mut self, members: Vec<(MemberId, SocketAddr)>, now: Instant) {
        let wanted: BTreeMap<MemberId, SocketAddr> =
            members.into_iter().filter(|(member, _)| member.node_id != self.me.node_id).collect();
        let removed: Vec<MemberId> = self.peers.keys().filter(|member| !wanted.contains_key(member)).cloned().collect();
        for member in removed {
            self.remove_member(&member, now);
        }

        for (member, address) in wanted {
            let next = self.is_dialler(&member).then_some(now);
            let peer = self.peers.entry(member).or_insert_with(|| Peer {
                address,
                is_member: true,
                phase: Phase::Idle { next },
                failures: 0,
                probes: 0,
                lost_at: None,
            });
            peer.is_member = true;
            peer.address = address;
        }

        self.tick(now);
    }

    /// The living members and their addresses.
    pub(crate) fn members(&self) -> impl Iterator<Item = (MemberId, SocketAddr)> {
        self.peers.iter().filter(|(_, peer)| peer.is_member).map(|(member, peer)| (member.clone(), peer.address))
    }

    /// Another process of the same node whose link is up and not silent, with its address.
    pub(crate) fn other_process(&self, member: &MemberId) -> Option<(&MemberId, SocketAddr)> {
        self.peers.iter().find_map(|(other, peer)| {
            let is_up = matches!(peer.phase, Phase::Up { silent: false, .. });
            (is_up && other.node_id == member.node_id && other != member).then_some((other, peer.address))
        })
    }

    /// Number of links that are up.
    pub(crate) fn links_up(&self) -> usize {
        self.peers.values().filter(|peer| matches!(peer.phase, Phase::Up { .. })).count()
    }

    /// Handles an accepted connection of a member.
    ///
    /// # Errors
    /// [`Refusal`] when this link must not exist.
    pub(crate) fn incoming(&mut self, member: &MemberId, link: u64, now: Instant) -> Result<(), Refusal> {
        let dials = self.is_dialler(member);
        let peer = self.peers.get_mut(member).filter(|peer| peer.is_member).ok_or(Refusal::NotAMember)?;
        if dials {
            return Err(Refusal::RefuserDials);
        }

        peer.phase = match peer.phase {
            Phase::Idle { .. } | Phase::Attempting => {
                self.effects.push_back(Effect::Open { link });
                Phase::Opening { link, until: now + limits::LINK_OPEN_TIMEOUT }
            }
            // A member dials only when it has no link, so this node's existing one is stale.
            Phase::Up { link: old, .. } | Phase::Opening { link: old, .. } => {
                self.effects.push_back(Effect::Close { link: old });
                if matches!(peer.phase, Phase::Up { .. }) {
                    self.effects.push_back(Effect::Event(LinkEvent::Lost(member.clone())));
                }
                Phase::Closing { link: old, until: now + limits::LINK_REPLACE_TIMEOUT, next: Some(link) }
            }
            Phase::Closing { link: old, until, next } => {
                self.effects.extend(next.map(|link| Effect::Close { link }));
                Phase::Closing { link: old, until, next: Some(link) }
            }
        };

        Ok(())
    }

    /// Handles the outcome of a dial: the number of the authenticated connection, or the failure.
    pub(crate) fn dialled(&mut self, member: &MemberId, outcome: Result<u64, DialFailure>, now: Instant) {
        let attempting = self.peers.get_mut(member).filter(|peer| peer.is_member && peer.phase == Phase::Attempting);
        match (attempting, outcome) {
            (Some(peer), Ok(link)) => {
                peer.phase = Phase::Opening { link, until: now + limits::LINK_OPEN_TIMEOUT };
                self.effects.push_back(Effect::Open { link });
            }
            (None, Ok(link)) => self.effects.push_back(Effect::Close { link }),
            (Some(_), Err(failure)) => {
                if failure == DialFailure::Gone {
                    self.report_refusal(member, now);
                }
                self.back_off(member, now);
            }
            (None, Err(_)) => {}
        }

        self.remove_if_no_member(member);
    }

    /// Handles the outcome of a probe; `refused` = the host refuses connections.
    pub(crate) fn probed(&mut self, member: &MemberId, refused: bool, now: Instant) {
        let Some(peer) = self.peers.get_mut(member).filter(|peer| peer.phase == Phase::Attempting) else { return };
        peer.probes += 1;
        let again = !refused && peer.probes < limits::PROBES_MAX;
        let next = again.then(|| now + limits::DIAL_BACKOFF.first * peer.probes);
        peer.phase = Phase::Idle { next };
        if refused {
            self.report_refusal(member, now);
        }
        self.remove_if_no_member(member);
    }

    /// The link is open; messages can be sent.
    pub(crate) fn opened(&mut self, link: u64) {
        let Some((member, peer)) = self.by_link(link) else { return };
        if let Phase::Opening { link, .. } = peer.phase {
            peer.phase = Phase::Up { link, silent: false };
            peer.failures = 0;
            peer.probes = 0;
            peer.lost_at = None;
            self.effects.push_back(Effect::Event(LinkEvent::Up(member)));
        }
    }

    /// A link became silent, or received data again.
    pub(crate) fn silence(&mut self, link: u64, is_silent: bool) {
        let Some((member, peer)) = self.by_link(link) else { return };
        if let Phase::Up { silent, .. } = &mut peer.phase
            && *silent != is_silent
        {
            *silent = is_silent;
            let event = if is_silent { LinkEvent::Silent(member) } else { LinkEvent::Recovered(member) };
            self.effects.push_back(Effect::Event(event));
        }
    }

    /// A link has failed and is to be closed.
    pub(crate) fn failed(&mut self, link: u64, now: Instant) {
        if let Some((member, _)) = self.by_link(link) {
            self.close(&member, now);
        }
    }

    /// The session of a link has ended.
    pub(crate) fn ended(&mut self, link: u64, now: Instant) {
        let Some((member, peer)) = self.by_link(link) else { return };
        match peer.phase {
            Phase::Up { .. } => {
                peer.lost_at = Some(now);
                peer.probes = 0;
                peer.phase = Phase::Idle { next: Some(now) };
                self.effects.push_back(Effect::Event(LinkEvent::Lost(member.clone())));
            }
            Phase::Closing { next: Some(link), .. } => {
                peer.phase = Phase::Opening { link, until: now + limits::LINK_OPEN_TIMEOUT };
                self.effects.push_back(Effect::Open { link });
            }
            Phase::Opening { .. } | Phase::Closing { next: None, .. } => self.back_off(&member, now),
            Phase::Idle { .. } | Phase::Attempting => {}
        }

        self.remove_if_no_member(&member);
        self.tick(now);
    }

    /// Does everything that is due.
    pub(crate) fn tick(&mut self, now: Instant) {
        let is_due = |peer: &Peer| peer.phase.deadline().is_some_and(|at| at <= now);
        let members: Vec<MemberId> =
            self.peers.iter().filter(|(_, peer)| is_due(peer)).map(|(member, _)| member.clone()).collect();
        for member in members {
            self.run_due(&member, now);
        }
    }

    fn run_due(&mut self, member: &MemberId, now: Instant) {
        let dials = self.is_dialler(member);
        let Some(peer) = self.peers.get_mut(member) else { return };
        match peer.phase {
            Phase::Idle { .. } => {
                peer.phase = Phase::Attempting;
                let member = member.clone();
                let address = peer.address;
                let effect = if dials { Effect::Dial { member, address } } else { Effect::Probe { member, address } };
                self.effects.push_back(effect);
            }
            Phase::Opening { .. } => self.close(member, now),
            // ractor has not reported the end of the session; the replacement waits no longer.
            Phase::Closing { link, .. } => self.ended(link, now),
            Phase::Attempting | Phase::Up { .. } => {}
        }
    }

    fn remove_member(&mut self, member: &MemberId, now: Instant) {
        if let Some(peer) = self.peers.get_mut(member) {
            peer.is_member = false;
            peer.lost_at = None;
        }
        self.close(member, now);
        self.remove_if_no_member(member);
    }

    /// Closes the link, if there is one. Its end does not show anything about the member.
    fn close(&mut self, member: &MemberId, now: Instant) {
        let Some(peer) = self.peers.get_mut(member) else { return };
        let until = now + limits::LINK_REPLACE_TIMEOUT;
        match peer.phase {
            Phase::Up { link, .. } | Phase::Opening { link, .. } => {
                self.effects.push_back(Effect::Close { link });
                if matches!(peer.phase, Phase::Up { .. }) {
                    self.effects.push_back(Effect::Event(LinkEvent::Lost(member.clone())));
                }
                peer.phase = Phase::Closing { link, until, next: None };
            }
            Phase::Closing { link, until, next: Some(next) } => {
                self.effects.push_back(Effect::Close { link: next });
                peer.phase = Phase::Closing { link, until, next: None };
            }
            Phase::Closing { next: None, .. } | Phase::Idle { .. } | Phase::Attempting => {}
        }
    }

    fn remove_if_no_member(&mut self, member: &MemberId) {
        let gone = |peer: &Peer| !peer.is_member && matches!(peer.phase, Phase::Idle { .. } | Phase::Attempting);
        if self.peers.get(member).is_some_and(gone) {
            self.peers.remove(member);
        }
    }

    fn back_off(&mut self, member: &MemberId, now: Instant) {
        let dials = self.is_dialler(member);
        let jitter = self.random.random_range(0.5..1.0);
        let Some(peer) = self.peers.get_mut(member) else { return };
        peer.failures = peer.failures.saturating_add(1);
        let wait = limits::DIAL_BACKOFF.pause(peer.failures.max(1)).mul_f64(jitter);
        peer.phase = Phase::Idle { next: dials.then_some(now + wait) };
    }

    fn report_refusal(&mut self, member: &MemberId, now: Instant) {
        let Some(peer) = self.peers.get_mut(member) else { return };
        let lost_at = peer.lost_at.take();
        if peer.is_member && lost_at.is_some_and(|at| now < at + limits::REFUSAL_HINT_TIME) {
            self.effects.push_back(Effect::Event(LinkEvent::Refused(member.clone())));
        }
    }

    fn is_dialler(&self, member: &MemberId) -> bool {
        session_name(&self.me) > session_name(member)
    }

    fn by_link(&mut self, number: u64) -> Option<(MemberId, &mut Peer)> {
        let carries = |peer: &Peer| match peer.phase {
            Phase::Opening { link, .. } | Phase::Up { link, .. } | Phase::Closing { link, .. } => link == number,
            Phase::Idle { .. } | Phase::Attempting => false,
        };
        let (member, peer) = self.peers.iter_mut().find(|(_, peer)| carries(peer))?;
        Some((member.clone(), peer))
    }
}

impl Phase {
    fn deadline(self) -> Option<Instant> {
        match self {
            Self::Idle { next } => next,
            Self::Opening { until, .. } | Self::Closing { until, .. } => Some(until),
            Self::Attempting | Self::Up { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests;
