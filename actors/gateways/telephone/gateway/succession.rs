//! Calls that change nodes: a draining node offers its own, and those of a lost node go to the first node in each call's rank.

use super::Gateway;
use super::reach::Reach;
use crate::call::actor::CallActor;
use crate::call::message::Input;
use crate::call::record::Record;
use crate::call::state::{Call, Custody};
use crate::call_table::{CallEntry, CallStage, CallSummary};
use crate::shared::gateways;
use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId, MemberState};
use starling_protocol::ParticipantIdentity;
use starling_runtime::clock;
use starling_sip::Dialog;
use starling_tables::{Table as _, next_version};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::sleep;

/// Shortest and longest pause between two looks at the calls.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Calls that are offered in one look, so that their handshakes do not hold each other up.
const OFFERS_AT_ONCE: usize = 5;
/// A draining node offers its calls this long after its rooms have left. While a room or the directory moves, a resume takes a second.
const SETTLING_TIME: Duration = Duration::from_secs(2);
/// Longest wait for these rooms.
const ROOMS_WAIT: Duration = Duration::from_secs(10);
/// Time in which a phone has to accept the re-INVITE of a drain, and the one that follows a failure.
const TRIAL_TIME: Duration = Duration::from_secs(4);
const FAILURE_TRIAL_TIME: Duration = Duration::from_secs(32);
/// Time in which a starting node meets all others.
const JOIN_TIME: Duration = Duration::from_secs(30);
/// Time after which a call that has followed a successor has ended here, for lack of an answer to its probe.
const DOUBT_TIME: Duration = Duration::from_secs(70);

/// Why a call leaves its node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Drain,
    Suspicion,
    Death,
}

const fn is_reached(member: &Member) -> bool {
    matches!(member.link, LinkState::Own | LinkState::Up)
}

impl Gateway {
    pub(super) async fn watch_cluster(self: Arc<Self>) {
        let mut views = self.shared.rooms.view();
        let mut changes = self.shared.calls.changes();
        let mut served_at = self.started;
        let mut hosted_at = self.started;
        let mut tried = BTreeSet::new();

        let mut reach = Reach::new();
        loop {
            let view = Arc::clone(&views.borrow_and_update());
            self.note_majority(&view);
            let is_draining = view.alive(&view.me).and_then(|me| me.metadata.as_ref()).is_some_and(|own| own.draining);
            let now = clock::now();
            if !is_draining {
                served_at = now;
            }
            if !is_draining || self.shared.rooms.counts().0 > 0 {
                hosted_at = now.min(served_at + ROOMS_WAIT);
            }

            self.release_calls(&view, now > hosted_at + SETTLING_TIME);
            let may_run =
                view.members.values().filter(|it| it.link != LinkState::Closed && it.state != MemberState::Left);
            reach.update(may_run.map(|member| (member.id.clone(), is_reached(member))), now);
            self.claim_orphans(&view, &reach, &mut tried);
            sleep(PAUSE_MIN).await;

            tokio::select! {
                _ = views.changed() => {}
                _ = changes.changed() => {}
                () = sleep(PAUSE_MAX) => {}
            }
        }
    }

    fn note_majority(&self, view: &View) {
        let expected =
            view.members.values().filter(|member| member.is_alive() || member.state == MemberState::Dead).count();
        let reached = view.living().filter(|member| is_reached(member)).count();
        let mut since = self.in_minority_since.lock();
        *since = (2 * reached <= expected).then(|| since.unwrap_or_else(clock::now));
    }

    /// Whether another node may have taken calls over without this one's knowledge.
    pub(crate) fn is_in_doubt(&self, now: Instant) -> bool {
        self.in_minority_since.lock().is_some_and(|since| now < since + DOUBT_TIME)
    }

    fn release_calls(&self, view: &View, offers: bool) {
        let table = self.shared.calls.table();
        let share = OFFERS_AT_ONCE as f64 / self.call_count().max(OFFERS_AT_ONCE) as f64;
        self.send_to_calls(|id, epoch| {
            let entry = table.entry(id)?;
            if (entry.epoch, &entry.node) > (epoch, &view.me) {
                return Some(Input::Superseded);
            }
            if entry.summary.stage == CallStage::Hangup {
                return Some(Input::ListedAsEnded);
            }
            if !offers && entry.record.is_some() && !entry.summary.reason.is_empty() {
                return Some(Input::Stay);
            }

            // At random, so that another attempt finds another node, and calls that cannot move do not block the others.
            let successors =
                (offers && rand::random_bool(share)).then(|| gateways(view, &starling_sip::random_token()))?;
            successors.into_iter().next().map(Input::HandOver)
        });
    }

    /// A call gets one trial when its node is suspected, and one when it is declared dead; `tried` has these by id and epoch.
    fn claim_orphans(
        self: &Arc<Self>,
        view: &View,
        reach: &Reach<MemberId>,
        tried: &mut BTreeSet<(String, u32, Cause)>,
    ) {
        let is_gone = |node: &MemberId| match view.members.get(&node.node_id) {
            Some(member) if member.id != *node => member.id.boot_id > node.boot_id,
            Some(member) => !member.is_alive(),
            None => clock::now() > self.started + JOIN_TIME,
        };

        let is_suspected =
            |node| view.alive(node).is_some_and(|it| matches!(it.link, LinkState::Closed | LinkState::Unresponsive));
        if !self.shared.calls.is_complete() {
            return;
        }

        let table = self.shared.calls.table();
        let lost = table
            .running()
            .filter(|it| (is_gone(&it.node) || is_suspected(&it.node)) && !reach.is_cut_off_from(&it.node));
        let orphans: Vec<CallEntry> =
            lost.filter(|it| gateways(view, &it.summary.id).first() == Some(&view.me)).cloned().collect();

        drop(table);
        let before = std::mem::take(tried);
        for entry in orphans {
            let cause = if is_gone(&entry.node) { Cause::Death } else { Cause::Suspicion };
            let trial = (entry.summary.id.clone(), entry.epoch, cause);
            if !before.contains(&trial) {
                self.threads.sip.spawn(Arc::clone(self).claim(entry, cause));
            }
            tried.insert(trial);
        }
    }

    /// A failure keeps the call's epoch and node. If that node lives after all, it corrects the entry and goes on.
    async fn claim(self: Arc<Self>, entry: CallEntry, cause: Cause) {
        if let (Err(reason), Cause::Death) = (self.continue_call(entry.clone(), cause).await, cause) {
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
        self.continue_call(entry, Cause::Drain).await
    }

    async fn continue_call(self: &Arc<Self>, entry: CallEntry, cause: Cause) -> Result<(), String> {
        let Record { party, options, dialog, seat, received } = *entry.record.ok_or("the call was not established")?;
        let sockets = self.open_media()?;
        let local = self.local(dialog.peer.transport);
        let now = clock::now();
        let (label, time) = if cause == Cause::Drain { ("drain", TRIAL_TIME) } else { ("failure", FAILURE_TRIAL_TIME) };
        tracing::info!(call = entry.summary.id, from = %entry.node, cause = label, "taking a telephone call over");
        metrics::counter!("starling_telephone_takeovers_total", "cause" => label).increment(1);

        let dialog = Dialog::take_over(dialog, local, sockets.public, now);
        let mut call = Call::new(dialog, party, options, Arc::clone(&self.equipment), clock::calendar());
        call.restore(entry.summary, seat, received, now);
        call.custody = Custody::Trial { until: now + time, is_last: cause == Cause::Death };

        let (reply, result) = oneshot::channel();
        let mut actor = CallActor::new(self, call, sockets);
        actor.epoch = entry.epoch + 1;
        actor.adoption = Some(reply);
        actor.spawn();
        result.await.map_err(|_| "the other node has stopped")?
    }
}
