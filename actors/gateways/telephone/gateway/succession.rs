//! Calls that change nodes: a draining node offers its own, and those of a lost node go to the first node in each call's rank.

use super::Gateway;
use crate::call::actor::CallActor;
use crate::call::message::Input;
use crate::call::record::Record;
use crate::call::state::{Call, Custody};
use crate::call_table::{CallEntry, CallStage, CallSummary};
use starling_cluster::member::MemberState;
use starling_jobs::policy::CALLS;
use starling_jobs::{Cause, Effect, Job, Jobs, Owner, Reach, Status};
use starling_protocol::ParticipantIdentity;
use starling_runtime::clock;
use starling_sip::Dialog;
use starling_tables::{Table as _, next_version};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::sleep;

/// Shortest and longest pause between two looks at the calls.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// A draining node offers its calls this long after its rooms have left. While a room or the directory moves, a resume takes a second.
const SETTLING_TIME: Duration = Duration::from_secs(2);
/// Longest wait for these rooms.
const ROOMS_WAIT: Duration = Duration::from_secs(10);
/// Time in which a phone has to accept the re-INVITE of a drain, and the one that follows a failure.
const TRIAL_TIME: Duration = Duration::from_secs(4);
const FAILURE_TRIAL_TIME: Duration = Duration::from_secs(32);
/// Time after which a call that has followed a successor has ended here, for lack of an answer to its probe.
const DOUBT_TIME: Duration = Duration::from_secs(70);

impl CallEntry {
    /// `running` is the epoch in which this node has the call.
    fn job(&self, running: Option<u32>) -> Job<'_> {
        let status = if self.summary.stage == CallStage::Hangup { Status::Ended } else { Status::Open };
        let owner = Owner::Claim { epoch: self.epoch, member: &self.node };
        Job { status, running, ..Job::new(&self.summary.id, owner) }
    }
}

impl Gateway {
    pub(super) async fn watch_cluster(self: Arc<Self>) {
        let mut views = self.shared.rooms.view();
        let mut changes = self.shared.calls.changes();
        let mut jobs = Jobs::new(CALLS);
        let mut served_at = self.started;
        let mut hosted_at = self.started;

        loop {
            views.mark_unchanged();
            let reach = self.shared.reach();
            let is_draining = reach.view().alive(reach.me()).is_some_and(|me| me.state == MemberState::Draining);
            if !is_draining {
                served_at = reach.now();
            }
            if !is_draining || self.shared.rooms.counts().0 > 0 {
                hosted_at = reach.now().min(served_at + ROOMS_WAIT);
            }

            self.follow_table(&mut jobs, &reach, reach.now() > hosted_at + SETTLING_TIME);
            sleep(PAUSE_MIN).await;

            tokio::select! {
                _ = views.changed() => {}
                _ = changes.changed() => {}
                () = sleep(PAUSE_MAX) => {}
            }
        }
    }

    /// Whether another node may have taken calls over without this one's knowledge.
    pub(crate) fn is_in_doubt(&self, now: Instant) -> bool {
        self.shared.reach().in_doubt_since().is_some_and(|since| now < since + DOUBT_TIME)
    }

    fn follow_table(self: &Arc<Self>, jobs: &mut Jobs, reach: &Reach, may_offer: bool) {
        let is_complete = self.shared.calls.is_complete();
        let table = self.shared.calls.table();
        let running: BTreeMap<String, u32> = self.routes.lock().values().filter_map(|it| it.call.clone()).collect();
        let own = running.iter().filter_map(|(id, epoch)| Some(table.entry(id)?.job(Some(*epoch))));
        let others = table.running().filter(|it| is_complete && !running.contains_key(&it.summary.id));

        let mut inputs = BTreeMap::new();
        for effect in jobs.update(reach, own.chain(others.map(|entry| entry.job(None)))) {
            match effect {
                Effect::Start { id, epoch, cause } => {
                    let claim = table.entry(&id).map(|entry| Arc::clone(self).claim(entry.clone(), epoch, cause));
                    drop(claim.map(|claim| self.threads.sip.spawn(claim)));
                }
                Effect::Replaced { id } => drop(inputs.insert(id, Input::Superseded)),
                Effect::Renew { id } => drop(inputs.insert(id, Input::ListedAsEnded)),
                Effect::HandOver { id, to } if may_offer => drop(inputs.insert(id, Input::HandOver(to))),
                Effect::HandOver { .. } | Effect::Notify { .. } => {}
            }
        }

        let shows_failed_move = |entry: &CallEntry| entry.record.is_some() && !entry.summary.reason.is_empty();
        self.send_to_calls(|id| {
            let stays = !may_offer && table.entry(id).is_some_and(shows_failed_move);
            inputs.remove(id).or(stays.then_some(Input::Stay))
        });
    }

    /// A failure keeps the call's epoch and node. If that node lives after all, it corrects the entry and goes on.
    async fn claim(self: Arc<Self>, entry: CallEntry, epoch: u32, cause: Cause) {
        if let (Err(reason), Cause::Death) = (self.continue_call(entry.clone(), epoch, Some(cause)).await, cause) {
            let reason = format!("its node was lost, and {reason}");
            let summary = CallSummary {
                stage: CallStage::Hangup,
                reason,
                identity: ParticipantIdentity::default(),
                ..entry.summary
            };
            self.shared.publish(CallEntry { version: next_version(entry.version), summary, record: None, ..entry });
        }
    }

    /// Takes the call of a draining node, if the phone follows.
    pub(crate) async fn adopt(self: &Arc<Self>, entry: CallEntry) -> Result<(), String> {
        self.check_capacity()?;
        let epoch = entry.epoch + 1;
        self.continue_call(entry, epoch, None).await
    }

    /// `loss` is `None` in a drain.
    async fn continue_call(self: &Arc<Self>, entry: CallEntry, epoch: u32, loss: Option<Cause>) -> Result<(), String> {
        let Record { party, options, dialog, seat, received } = *entry.record.ok_or("the call was not established")?;
        let sockets = self.open_media()?;
        let local = self.local(dialog.peer.transport);
        let now = clock::now();
        let (label, time) = if loss.is_none() { ("drain", TRIAL_TIME) } else { ("failure", FAILURE_TRIAL_TIME) };
        tracing::info!(call = entry.summary.id, from = %entry.node, cause = label, "taking a telephone call over");
        metrics::counter!("starling_telephone_takeovers_total", "cause" => label).increment(1);

        let dialog = Dialog::take_over(dialog, local, sockets.public, now);
        let mut call = Call::new(dialog, party, options, Arc::clone(&self.equipment), clock::calendar());
        call.restore(entry.summary, seat, received, now);
        call.custody = Custody::Trial { until: now + time, is_last: loss == Some(Cause::Death) };

        let (reply, result) = oneshot::channel();
        let mut actor = CallActor::new(self, call, sockets);
        actor.epoch = epoch;
        actor.adoption = Some(reply);
        actor.spawn();
        result.await.map_err(|_| "the other node has stopped")?
    }
}
