//! Heartbeats of hosts: they show a silent host seconds before the membership does. A state machine without I/O.
//!
//! A node with participants or calls sends heartbeats to three *watchers*. A watcher that misses them probes the host, and then reports the
//! silence to all members. Each member probes the host itself, and marks it as *unresponsive* if that fails too. So no node acts on
//! its own silence alone, or on another node's word alone. The host's next datagram ends the mark.
//!
//! Silence is counted in unanswered probes instead of time, so that a node which was paused itself does not blame the host.

mod patience;
#[cfg(test)]
mod tests;

use crate::patience::Patience;
use serde::{Deserialize, Serialize};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Silence after which a host that has been punctual is unresponsive, unless the operator sets another.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_millis(300);
/// Shortest such timeout: three intervals until the first probe, one until the report, and four to confirm it.
pub const TIMEOUT_MIN: Duration = Duration::from_millis(200);
/// Longest such timeout. After it, signal nodes report the silence of the host's links.
pub const TIMEOUT_MAX: Duration = Duration::from_secs(2);

/// Interval of a host's heartbeats.
const BEAT_INTERVAL: Duration = Duration::from_millis(50);
/// Watchers of one host. One is enough to report it; the others may fail together with the host.
const WATCHERS: usize = 3;
/// Watchers outside the host's zone. When that zone fails, each confirms the other's report as quickly as all members do.
const OUTSIDE_WATCHERS: usize = 2;
/// Interval of probes, and the unit of the counts below.
const PROBE_INTERVAL: Duration = Duration::from_millis(25);
/// Intervals from a heartbeat to the first probe.
const OVERDUE: u32 = 3;
/// Unanswered probes, besides those of one round trip, that confirm a report.
const CONFIRMING_PROBES: u32 = 4;
/// Interval of probes to an unresponsive host, and to one whose silence no other node confirms.
const SLOW_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Unanswered probes after which the slow interval applies in any case.
const FAST_PROBES_MAX: u32 = 100;

/// A datagram between two members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// From a host to a watcher, also in answer to a probe: further heartbeats follow.
    Beat,
    /// Requests an answer.
    Probe,
    /// The answer to a node that is not a watcher, or no longer.
    Alive,
    /// This host does not answer the sender.
    Silent(MemberId),
}

/// Work for the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a datagram to this member.
    Send(MemberId, Message),
    /// The member has become unresponsive; [`Heartbeats::mark`] has a new result.
    Unresponsive(MemberId),
    /// An unresponsive member has answered; [`Heartbeats::mark`] has a new result.
    Responsive(MemberId),
}

/// A host from which this node expects a datagram.
#[derive(Debug)]
struct Watch {
    probe_at: Instant,
    unanswered: u32,
    is_watcher: bool,
    /// The first other node that reported the host, and the value of `unanswered` that confirms its report.
    report: Option<(MemberId, u32)>,
    is_unresponsive: bool,
}

impl Watch {
    fn new(probe_at: Instant, is_watcher: bool) -> Self {
        Self { probe_at, unanswered: 0, is_watcher, report: None, is_unresponsive: false }
    }
}

/// One node's part as host, watcher and member. Its tables have at most one entry for each living member.
#[derive(Debug)]
pub struct Heartbeats {
    /// Unanswered probes after which this node reports a host that has been punctual.
    probes_min: u32,
    /// `None` before the first view.
    view: Option<Arc<View>>,
    watchers: Vec<MemberId>,
    beat_at: Option<Instant>,
    watches: BTreeMap<MemberId, Watch>,
    patience: BTreeMap<MemberId, Patience>,
    effects: VecDeque<Effect>,
}

impl Default for Heartbeats {
    fn default() -> Self {
        Self::new(DEFAULT_TIMEOUT)
    }
}

impl Heartbeats {
    /// A node that reports hosts after a silence of `timeout`, within [`TIMEOUT_MIN`] and [`TIMEOUT_MAX`].
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self {
            probes_min: patience::probes_within(timeout.clamp(TIMEOUT_MIN, TIMEOUT_MAX)),
            view: None,
            watchers: Vec::new(),
            beat_at: None,
            watches: BTreeMap::new(),
            patience: BTreeMap::new(),
            effects: VecDeque::new(),
        }
    }
    /// Follows the membership.
    pub fn set_view(&mut self, view: &Arc<View>, now: Instant) {
        self.watches.retain(|host, _| view.alive(host).is_some());
        self.patience.retain(|host, _| view.alive(host).is_some());
        self.watchers = watchers(view);
        self.beat_at = (!self.watchers.is_empty()).then(|| self.beat_at.unwrap_or(now));
        self.view = Some(Arc::clone(view));
    }

    /// The view with its unresponsive members marked.
    #[must_use]
    pub fn mark(&self, mut view: Arc<View>) -> Arc<View> {
        for (host, _) in self.watches.iter().filter(|(_, watch)| watch.is_unresponsive) {
            let member = Arc::make_mut(&mut view).members.get_mut(&host.node_id);
            if let Some(member) = member.filter(|member| member.id == *host && member.is_alive()) {
                member.link = LinkState::Unresponsive;
                if member.state == MemberState::Serving {
                    member.state = MemberState::Suspect;
                }
            }
        }

        view
    }

    /// Handles a datagram.
    pub fn receive(&mut self, from: &MemberId, message: Message, now: Instant) {
        let Some(view) = &self.view else {
            if message == Message::Probe {
                self.effects.push_back(Effect::Send(from.clone(), Message::Alive));
            }
            return;
        };

        match message {
            Message::Probe => {
                let answer = if self.watchers.contains(from) { Message::Beat } else { Message::Alive };
                self.effects.push_back(Effect::Send(from.clone(), answer));
            }
            _ if view.alive(from).is_none() => {}
            Message::Beat => {
                let next = Watch::new(now + PROBE_INTERVAL * OVERDUE, true);
                let ended = match self.watches.get_mut(from) {
                    Some(watch) => Some(std::mem::replace(watch, next)),
                    None => self.watches.insert(from.clone(), next),
                };
                if let Some(ended) = ended.filter(|ended| ended.unanswered > 0) {
                    self.patience.entry(from.clone()).or_default().silence_ended(ended.unanswered, now);
                    self.effects.extend(ended.is_unresponsive.then(|| Effect::Responsive(from.clone())));
                }
            }
            Message::Alive => {
                if self.watches.remove(from).is_some_and(|ended| ended.is_unresponsive) {
                    self.effects.push_back(Effect::Responsive(from.clone()));
                }
            }
            Message::Silent(host) if host != view.me && view.alive(&host).is_some() => {
                let in_flight = view.round_trip(&host).as_millis() / PROBE_INTERVAL.as_millis();
                let probes = CONFIRMING_PROBES + u32::try_from(in_flight).unwrap_or_default();
                let watch = self.watches.entry(host).or_insert_with(|| Watch::new(now, false));
                watch.report.get_or_insert_with(|| (from.clone(), watch.unanswered.saturating_add(probes)));
            }
            Message::Silent(_) => {}
        }
    }

    /// When to call [`Heartbeats::tick`].
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.watches.values().map(|watch| watch.probe_at).chain(self.beat_at).min()
    }

    /// Sends the heartbeats, probes and reports that are due. The caller passes all waiting datagrams first.
    pub fn tick(&mut self, now: Instant) {
        let Self { probes_min, view: Some(view), watchers, beat_at, watches, patience, effects } = self else { return };
        if let Some(at) = beat_at.as_mut().filter(|at| **at <= now) {
            *at = now + BEAT_INTERVAL;
            effects.extend(watchers.iter().map(|watcher| Effect::Send(watcher.clone(), Message::Beat)));
        }

        for (host, watch) in watches.iter_mut().filter(|(_, watch)| watch.probe_at <= now) {
            let report_to = |to: &MemberId| Effect::Send(to.clone(), Message::Silent(host.clone()));
            let allowed = patience.get(host).copied().unwrap_or_default().probes(now).max(*probes_min);

            // Reports may be lost, so they are repeated, less and less often.
            if watch.is_watcher && watch.unanswered.saturating_add(1).saturating_sub(allowed).is_power_of_two() {
                let others = view.living().filter(|member| member.id != view.me && member.id != *host);
                effects.extend(others.map(|member| report_to(&member.id)));
            }

            if let Some((reporter, confirmed_at)) = &watch.report
                && watch.unanswered >= *confirmed_at
                && !std::mem::replace(&mut watch.is_unresponsive, true)
            {
                // The reporter may be the only watcher that is left, and needs a second node's report too.
                effects.extend([report_to(reporter), Effect::Unresponsive(host.clone())]);
            }

            let is_slow = watch.is_unresponsive || watch.unanswered >= FAST_PROBES_MAX;
            watch.probe_at = now + if is_slow { SLOW_PROBE_INTERVAL } else { PROBE_INTERVAL };
            watch.unanswered = watch.unanswered.saturating_add(1);
            effects.push_back(Effect::Send(host.clone(), Message::Probe));
        }
    }

    /// The next effect.
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }
}

/// The members that follow this node in the order of ids, those of its region first, and two outside its zone if possible. None if the node
/// has no participants or calls, or if no third node could confirm a report.
fn watchers(view: &View) -> Vec<MemberId> {
    let own = view.alive(&view.me).and_then(|me| me.metadata.as_ref());
    let Some(own) = own.filter(|own| own.load.participants > 0 || own.load.calls > 0) else { return Vec::new() };
    let mut others: Vec<&Member> = view.living().filter(|it| it.id != view.me && it.metadata.is_some()).collect();
    if others.len() < 2 {
        return Vec::new();
    }
    others.sort_by_key(|member| (member.region() != own.region, member.id < view.me));
    let ids = others.into_iter().map(|member| &member.id);
    let outside: Vec<&MemberId> =
        ids.clone().filter(|id| !view.share_zone(&view.me, id)).take(OUTSIDE_WATCHERS).collect();
    let nearest = ids.filter(|id| !outside.contains(id));
    outside.iter().copied().chain(nearest).take(WATCHERS).cloned().collect()
}
