//! The promises of `docs/design/cluster.md#jobs`, judged by the true state of all nodes.

use super::service::{ACCOUNT, Record, Service};
use super::state::{Observations, STEP_MS};
use crate::violation::{BrokenInvariant, Violation};
use crate::world::World;
use std::collections::BTreeMap;

/// Longest time for which two connected nodes run one job, milliseconds.
const TWO_OWNERS_MAX_MS: u64 = 3_000;
/// Time from healed membership until each job has one owner, beyond the service's own wait, milliseconds.
const SETTLED_MAX_MS: u64 = 8_000;
/// Time for which that has to last, milliseconds.
const CALM_MS: u64 = 5_000;
/// Time after which the end of a job binds every node that could have received it, even a paused or restarted one, milliseconds.
const END_KNOWN_MS: u64 = 4_000;
/// Time in which a draining node hands its jobs over, milliseconds.
const DRAIN_MAX_MS: u64 = 5_000;

/// Replaces the conditions with those that hold now.
fn observe<Key: Ord>(since: &mut BTreeMap<Key, u64>, holding: Vec<Key>, now: u64) {
    let earlier = std::mem::take(since);
    for key in holding {
        let start = earlier.get(&key).copied().unwrap_or(now);
        since.insert(key, start);
    }
}

impl World {
    pub(super) fn are_connected(&self, node: usize, peer: usize) -> bool {
        self.network.same_side(node, peer) && self.network.is_linked(node, peer, self.now)
    }

    pub(super) fn observe_jobs(&mut self) {
        let mut shared = Vec::new();
        let mut offers_news = Vec::new();
        let mut finished = Vec::new();
        for (node, worker) in self.jobs.workers.iter().enumerate().filter(|(node, _)| self.serves_jobs(*node)) {
            finished.extend(worker.table.iter().filter(|(_, it)| it.is_finished).map(|(id, _)| (id.clone(), node)));
            for peer in (0..self.nodes.len()).filter(|peer| self.are_connected(node, *peer)) {
                offers_news.push((node, peer));
                if node < peer && self.serves_jobs(peer) {
                    let both = worker.running.keys().filter(|id| self.jobs.workers[peer].running.contains_key(*id));
                    shared.extend(both.map(|id| (id.clone(), node, peer)));
                }
            }
        }

        let is_healthy = offers_news.len() == self.nodes.len().pow(2) && self.membership_is_healed();
        let observations = &mut self.jobs.observations;
        observe(&mut observations.shared, shared, self.now);
        observe(&mut observations.offers_news, offers_news, self.now);
        observe(&mut observations.finished, finished, self.now);
        if is_healthy {
            observations.healthy = Some((self.now, self.report.faults.iter().sum()));
        }

        if let Some((pair, since)) = observations.shared.iter().min_by_key(|(_, since)| **since) {
            let lasted_ms = self.now - since;
            self.report.jobs.two_owners_ms = self.report.jobs.two_owners_ms.max(lasted_ms);
            if lasted_ms > TWO_OWNERS_MAX_MS {
                let why = format!("{pair:?} since {since}");
                self.report_violation(BrokenInvariant::TwoOwners(why));
            }
        }
    }

    /// Checks the start of a job at a node that no other one has offered it.
    pub(super) fn judge_takeover(&mut self, service: Service, node: usize, id: &str) {
        let Observations { offers_news, finished, healthy, .. } = &self.jobs.observations;
        let is_old = |since: Option<&u64>| since.is_some_and(|since| since + END_KNOWN_MS <= self.now);
        let could_report =
            |peer: &usize| is_old(finished.get(&(id.into(), *peer))) && is_old(offers_news.get(&(*peer, node)));
        if let Some(peer) = (0..self.nodes.len()).find(could_report) {
            let why = format!("node {node} starts {id}, whose end node {peer} has");
            return self.report_violation(BrokenInvariant::FinishedJobStarted(why));
        }

        // After several faults, a node cannot count the sides.
        let Some((healthy_at, faults)) = *healthy else { return };
        let is_only_fault = self.report.faults.iter().sum::<u64>() == faults + 1;
        let side = (0..self.nodes.len()).filter(|peer| self.network.same_side(node, *peer)).count();
        let is_early = u128::from(self.now - healthy_at) < service.policy().minority_wait.as_millis();
        let runs_beyond =
            |peer: usize| !self.network.same_side(node, peer) && self.jobs.workers[peer].running.contains_key(id);
        let has_noticed = self.nodes[node].peers.iter().any(|seen| seen.silent);

        if is_only_fault
            && 2 * side < self.nodes.len()
            && is_early
            && has_noticed
            && (0..self.nodes.len()).any(runs_beyond)
        {
            self.report_violation(BrokenInvariant::MinorityTookJob(format!("node {node} starts {id}")));
        }
    }

    /// Checks that each job gets one owner in time, and keeps it.
    pub(super) fn judge_owners(&mut self, service: Service) -> Result<(), Violation> {
        let due = self.now + service.wait_ms();
        let mut settled_at = self.now;
        while self.now < settled_at + CALM_MS {
            if let Some(broken) = self.job_inconsistency(service) {
                settled_at = self.now + STEP_MS;
                if settled_at > due + SETTLED_MAX_MS {
                    self.report_violation(broken);
                }
            }
            self.run_until(self.now + STEP_MS)?;
        }

        self.report.jobs.settled_ms = self.report.jobs.settled_ms.max(settled_at.saturating_sub(due));
        Ok(())
    }

    pub(super) fn judge_job_drain(&mut self, service: Service, node: usize) -> Result<(), Violation> {
        self.narrate(format_args!("node {node} drains"));
        self.nodes[node].draining = true;
        self.run_until(self.now + DRAIN_MAX_MS)?;

        if let Some(id) = self.jobs.workers[node].running.keys().next() {
            self.report_violation(BrokenInvariant::NotDrained(format!("node {node} still runs {id}")));
        }
        self.judge_owners(service)
    }

    fn job_inconsistency(&self, service: Service) -> Option<BrokenInvariant> {
        let mut latest = BTreeMap::<&String, &Record>::new();
        for (id, record) in self.jobs.workers.iter().flat_map(|worker| &worker.table) {
            latest.entry(id).and_modify(|known| *known = record.max(known)).or_insert(record);
        }

        for (id, record) in latest {
            let runs = |node: &usize| self.jobs.workers[*node].running.contains_key(id);
            let owners: Vec<usize> = (0..self.nodes.len()).filter(runs).collect();
            let why = || format!("{id} runs on {owners:?}, with {record:?}");
            match owners[..] {
                [] if record.has_ended() => {}
                [] => return Some(BrokenInvariant::NoOwner(why())),
                [owner] => {
                    let is_account = service == Service::Registrations && id == ACCOUNT;
                    let is_unbound = is_account && self.jobs.binding != Some(self.nodes[owner].member());
                    if record.has_ended() || is_unbound {
                        return Some(BrokenInvariant::ClaimLost(why()));
                    }
                }
                _ => return Some(BrokenInvariant::TwoOwners(why())),
            }
        }

        None
    }
}
