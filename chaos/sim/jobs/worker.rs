//! A node's side of a service: it copies the table from other nodes, and performs the decisions of the job core.

use super::service::{ACCOUNT, Record, Service};
use super::state::{Process, STEP_MS, Worker};
use crate::bug::Bug;
use crate::fault::READY_MS;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, MemberId};
use starling_jobs::{Cause, Effect, Jobs, Policy, Reach, Status};
use std::time::Duration;

/// Jobs of a history. Those with even numbers last, and the others finish.
const JOBS_MAX: usize = 16;
/// One in this many steps of a node creates a job, and one in as many finishes a running one.
const CHANGE_ONE_IN: u32 = 80;
/// Longest time until a node has the changes of the nodes that it reaches, milliseconds.
const SYNC_MAX_MS: u64 = 1_000;
/// A pause after which other nodes have closed their links, with the changes on them, milliseconds.
const LINKS_CLOSE_MS: u64 = 2_800;
/// Longest time in which a provider removes a binding, milliseconds.
const RELEASE_MAX_MS: u64 = 1_500;

impl World {
    /// Passes a view to a node's jobs. The links of processes that have ended on a running machine are closed in it.
    pub(crate) fn show_view_to_jobs(&mut self, node: usize, view: &View) {
        if self.plan.jobs.is_none() {
            return;
        }

        let mut view = view.clone();
        for (peer, ended) in self.nodes.iter().enumerate().filter(|(_, it)| !it.up && it.refused) {
            if self.network.same_side(node, peer)
                && let Some(member) = view.members.get_mut(&ended.node_id)
            {
                member.link = LinkState::Closed;
            }
        }
        self.jobs.workers[node].view = Some(view.into());
    }

    pub(super) fn step_worker(&mut self, service: Service, node: usize) {
        self.follow_process(service, node);
        if self.is_held(node) {
            return;
        }
        let Some(mut process) = self.jobs.workers[node].process.take() else { return };

        self.update_reach(node, &mut process);
        if self.now >= process.sync_at {
            self.copy_tables(node);
            process.sync_at = self.now + self.random.random_range(0..SYNC_MAX_MS);
        }

        if process.release_at.take_if(|at| *at <= self.now).is_some() {
            self.jobs.binding = None;
            process.jobs.released(ACCOUNT);
        }
        if process.release_at.is_none() {
            self.change_jobs(service, node, &process.reach);
            for effect in self.decide(service, node, &mut process) {
                self.narrate(format_args!("node {node}: {effect:?}"));
                self.perform_job_effect(service, node, &mut process, effect);
            }
        }
        self.jobs.workers[node].process = Some(process);
    }

    /// Ends and starts the service with the node's process. It starts once the node has joined, and has read the table.
    fn follow_process(&mut self, service: Service, node: usize) {
        let this = &self.nodes[node];
        let worker = &mut self.jobs.workers[node];
        if worker.process.take_if(|process| !this.up || process.boot != this.boot).is_some() {
            worker.running.clear();
            if self.random.random_bool(0.3) {
                worker.table.clear();
            }
        }

        // A pause interrupts the join.
        let joined_at = this.ready_at.max(this.resumed_at + READY_MS) + STEP_MS;
        let is_due = worker.process.is_none() && this.runs(self.now) && this.held.is_empty() && self.now >= joined_at;
        if !is_due {
            return;
        }

        let Some(view) = worker.view.clone() else { return };
        if service == Service::Registrations {
            worker.table.entry(ACCOUNT.into()).or_default();
        }

        let policy = match self.plan.bug {
            Some(Bug::MinorityTakesJobs) => Policy { minority_wait: Duration::ZERO, ..service.policy() },
            _ => service.policy(),
        };
        self.jobs.workers[node].process = Some(Process {
            boot: this.boot,
            reach: Reach::new(view, self.instant()),
            jobs: Jobs::new(policy),
            stepped_at: self.now,
            sync_at: self.now,
            release_at: None,
        });
    }

    fn update_reach(&mut self, node: usize, process: &mut Process) {
        let Some(view) = self.jobs.workers[node].view.clone() else { return };
        if self.now > process.stepped_at + LINKS_CLOSE_MS {
            process.sync_at = self.now + self.random.random_range(STEP_MS..SYNC_MAX_MS);
        }

        while self.plan.bug == Some(Bug::IgnoresStall) && process.reach.now() < self.instant() {
            process.reach.update(&view, process.reach.now() + Duration::from_millis(STEP_MS));
        }
        process.reach.update(&view, self.instant());
        process.stepped_at = self.now;
    }

    /// Whether a call between the present processes of two nodes is answered.
    fn exchanges_messages(&self, node: usize, peer: usize) -> bool {
        let lists = |one: usize, other: usize| self.nodes[one].peers[other].boot == Some(self.nodes[other].boot);
        node != peer
            && self.are_connected(node, peer)
            && lists(node, peer)
            && lists(peer, node)
            && self.serves_jobs(peer)
    }

    /// Whether the service runs at a node.
    pub(super) fn serves_jobs(&self, node: usize) -> bool {
        let process = self.jobs.workers[node].process.as_ref();
        self.nodes[node].runs(self.now) && process.is_some_and(|process| process.boot == self.nodes[node].boot)
    }

    fn copy_tables(&mut self, node: usize) {
        for peer in 0..self.nodes.len() {
            let Ok([own, other]) = self.jobs.workers.get_disjoint_mut([node, peer]) else { continue };
            let is_newer = |(id, record): &(&String, &Record)| own.table.get(*id).is_none_or(|own| own < *record);
            let newer = Vec::from_iter(other.table.iter().filter(is_newer).map(|(id, it)| (id.clone(), it.clone())));
            if self.exchanges_messages(node, peer) {
                self.jobs.workers[node].table.extend(newer);
            }
        }

        let Worker { table, running, .. } = &mut self.jobs.workers[node];
        running.retain(|id, _| !table[id].is_finished);
    }

    /// Creates and finishes jobs, until the faults are over.
    fn change_jobs(&mut self, service: Service, node: usize, reach: &Reach) {
        if self.healed || service == Service::Registrations {
            return;
        }

        if self.jobs.created < JOBS_MAX
            && self.random.random_ratio(1, CHANGE_ONE_IN)
            && reach.is_candidate(&service.policy(), reach.me())
        {
            let kind = if self.jobs.created.is_multiple_of(2) { "long" } else { "short" };
            let id = format!("{kind}-{}", self.jobs.created);
            self.jobs.created += 1;
            self.report.jobs.created += 1;
            self.narrate(format_args!("node {node} creates {id}"));
            self.jobs.workers[node].table.insert(id.clone(), Record::default());
            if !service.is_ranked() && service != Service::Transcripts {
                self.start_job(service, node, &id, 0);
            }
        }

        let ends = |id: &String, _: &mut u32| id.starts_with("short") && self.random.random_ratio(1, CHANGE_ONE_IN);
        for (id, _) in Vec::from_iter(self.jobs.workers[node].running.extract_if(.., ends)) {
            self.narrate(format_args!("node {node} finishes {id}"));
            self.report.jobs.finished += 1;
            self.jobs.workers[node].table.entry(id).or_default().is_finished = true;
        }
    }

    fn decide(&self, service: Service, node: usize, process: &mut Process) -> Vec<Effect> {
        let worker = &self.jobs.workers[node];
        let jobs = worker.table.iter().map(|(id, record)| {
            let mut job = service.job(id, record, worker.running.get(id).copied());
            if self.plan.bug == Some(Bug::RestartsFinishedJobs) {
                job.status = Status::Open;
            }
            job
        });
        process.jobs.update(&process.reach, jobs)
    }

    fn perform_job_effect(&mut self, service: Service, node: usize, process: &mut Process, effect: Effect) {
        match (effect, self.plan.bug) {
            (Effect::Start { cause: Cause::Death, .. }, Some(Bug::LeavesOrphans))
            | (Effect::Replaced { .. }, Some(Bug::KeepsReplacedJobs))
            | (Effect::Renew { .. }, Some(Bug::NeverRenews))
            | (Effect::HandOver { .. }, Some(Bug::KeepsJobsInDrain)) => {}
            (Effect::Start { id, epoch, cause }, _) => self.take_job(service, node, &id, epoch, cause),
            (Effect::Replaced { id }, _) => {
                self.report.jobs.replaced += 1;
                self.jobs.workers[node].running.remove(&id);
                if service == Service::Registrations {
                    process.release_at = Some(self.now + self.random.random_range(0..RELEASE_MAX_MS));
                }
            }
            (Effect::Renew { id }, _) => {
                self.report.jobs.renewed += 1;
                self.record_claim(service, node, &id, self.jobs.workers[node].running[&id]);
            }
            (Effect::HandOver { id, to }, _) => self.offer_job(service, node, &id, &to),
            (Effect::Notify { id, to }, _) => {
                let now = self.instant();
                let owner = self.reached_node(node, &to);
                if let Some(owner) = owner.and_then(|owner| self.jobs.workers[owner].process.as_mut()) {
                    owner.jobs.receive_notice(now);
                    process.jobs.notified(&id);
                }
            }
        }
    }

    fn reached_node(&self, node: usize, member: &MemberId) -> Option<usize> {
        self.nodes.iter().position(|it| it.is(member)).filter(|peer| self.exchanges_messages(node, *peer))
    }

    fn take_job(&mut self, service: Service, node: usize, id: &str, epoch: u32, cause: Cause) {
        self.judge_takeover(service, node, id);
        self.report.jobs.takeovers += u64::from(cause != Cause::Unowned);
        if !self.random.random_bool(service.failure_rate()) {
            self.start_job(service, node, id, epoch);
        } else if cause == Cause::Death {
            let record = self.jobs.workers[node].table.entry(id.into()).or_default();
            record.version += 1;
            record.is_abandoned = true;
        }
    }

    /// The successor refuses one offer in three, and any about which it has a later record.
    fn offer_job(&mut self, service: Service, node: usize, id: &str, to: &MemberId) {
        let Some(successor) = self.reached_node(node, to) else { return };
        let record = self.jobs.workers[node].table[id].clone();
        let is_outdated = self.jobs.workers[successor].table.get(id).is_some_and(|known| *known > record);
        if is_outdated || self.random.random_ratio(1, 3) {
            return;
        }

        self.report.jobs.handed_over += 1;
        self.start_job(service, successor, id, record.epoch + 1);
        self.jobs.workers[node].running.remove(id);
        let claim = self.jobs.workers[successor].table[id].clone();
        self.jobs.workers[node].table.insert(id.into(), claim);
    }

    fn start_job(&mut self, service: Service, node: usize, id: &str, epoch: u32) {
        self.jobs.workers[node].running.insert(id.into(), epoch);
        self.record_claim(service, node, id, epoch);
    }

    fn record_claim(&mut self, service: Service, node: usize, id: &str, epoch: u32) {
        let me = self.nodes[node].member();
        if service == Service::Registrations {
            self.jobs.binding = Some(me);
        } else if !service.is_ranked() {
            let record = self.jobs.workers[node].table.entry(id.into()).or_default();
            *record = Record { epoch, owner: Some(me), version: record.version + 1, is_abandoned: false, ..*record };
        }
    }
}
