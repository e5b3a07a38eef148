//! Runs the checks of this node, and publishes their verdict.

use super::addresses::probed_addresses;
use super::clock_check::{ClockCheck, agree};
use super::describe;
use super::isolation::Isolation;
use super::prober::{PROBE_TIMEOUT, Prober};
use super::prober_choice::ProberChoice;
use super::reachability::{Reachability, Round};
use super::report::{Report, Request};
use super::verdict::Verdict;
use futures_util::future::join_all;
use starling_cluster::limits::SMALL_CLUSTER_MAX;
use starling_cluster::member::{Fault, Health, Load, Member};
use starling_cluster::messaging::ClusterHandle;
use starling_cluster::{Cluster, View};
use starling_media::command::{MediaCommand, PeerActivity};
use starling_media::worker::MediaPlane;
use starling_node::Rooms;
use starling_runtime::clock;
use starling_runtime::node_calls::call_node;
use starling_runtime::service::Routes;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{MissedTickBehavior, interval, sleep_until, timeout};

/// Interval of the local checks, and of the probes of a node with participants or a problem.
const TICK: Duration = Duration::from_millis(500);
/// Ticks between the probes of an idle node.
const IDLE_TICKS: u32 = 4;
/// The same in a large cluster, whose idle links rest.
const IDLE_TICKS_LARGE: u32 = 20;
/// Ticks in a row in which a local check has to fail. A pause of the whole process is one tick, however long it takes.
const FAILED_TICKS: u32 = 5;
/// Probers of a round that follows a problem. Other rounds have one.
const PROBERS: usize = 3;
/// Lag from which a media worker may drop probes or answer them too late, milliseconds.
const LAG_MAX_MS: u32 = 128;

/// Probes other nodes for them. Returns the task that checks this node. Without `may_leave_service`, faults are only reported.
pub(crate) fn start(
    cluster: Cluster,
    media: MediaPlane,
    rooms: Rooms,
    routes: &mut Routes,
    may_leave_service: bool,
) -> impl Future<Output = ()> + use<> {
    let prober = Arc::new(Prober { views: cluster.view(), is_reached: AtomicBool::new(false) });
    routes.add::<Request>(&prober);

    async move {
        let (found, remote_fault) = watch::channel(None);
        tokio::join!(
            RemoteChecks::default().run(&cluster, &media, &rooms, found, &prober.is_reached),
            publish(&cluster, &media, remote_fault, may_leave_service),
        );
    }
}

async fn publish(
    cluster: &Cluster,
    media: &MediaPlane,
    mut remote_fault: watch::Receiver<Option<Fault>>,
    may_leave_service: bool,
) {
    let mut local = LocalChecks { workers: vec![(0, 0); media.worker_count()], ticks_without_descriptors: 0 };
    let mut verdict = Verdict::default();
    let mut published = Health::default();
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    export(published);

    loop {
        let now = clock::now();
        let view = Arc::clone(&cluster.view().borrow());
        let mut health = verdict.update(local.fault().or(*remote_fault.borrow_and_update()), &view, now);
        health.is_out_of_service &= may_leave_service;
        health.fault = health.fault.filter(|fault| may_leave_service || *fault != Fault::Isolated);

        // Also without a change: an operator may have cancelled a drain.
        cluster.set_health(health);
        let before = std::mem::replace(&mut published, health);
        if before != health {
            export(health);
            log(before, health, &view);
        }

        let deadline = verdict.next_deadline(now);
        tokio::select! {
            _ = ticks.tick() => local.check(media),
            Ok(()) = remote_fault.changed() => {}
            () = sleep_until(deadline.unwrap_or(now).into()), if deadline.is_some() => {}
        }
    }
}

fn export(health: Health) {
    for fault in Fault::ALL {
        metrics::gauge!("starling_node_fault", "fault" => fault.name()).set(f64::from(health.fault == Some(fault)));
    }
    metrics::gauge!("starling_node_out_of_service").set(f64::from(health.is_out_of_service));
}

fn log(before: Health, health: Health, view: &View) {
    let addresses = view.alive(&view.me).map(|me| probed_addresses(view, me)).unwrap_or_default();
    match health.fault.map(describe) {
        Some(why) if health.is_out_of_service => tracing::error!(?addresses, "the node is out of service: {why}"),
        Some(why) if before.is_out_of_service => {
            tracing::warn!(
                ?addresses,
                "too few other nodes take rooms, so the node serves although it has a fault: {why}"
            );
        }
        Some(why) => tracing::warn!(?addresses, "the node has a fault: {why}"),
        None => tracing::info!("the node works again"),
    }
}

/// Checks that need no other node.
struct LocalChecks {
    /// For each media worker, its number of turns and the ticks since the last one.
    workers: Vec<(u64, u32)>,
    ticks_without_descriptors: u32,
}

impl LocalChecks {
    fn check(&mut self, media: &MediaPlane) {
        for (worker, (turns, ticks)) in self.workers.iter_mut().enumerate() {
            let has_run = std::mem::replace(turns, media.turns(worker)) != *turns || media.is_idle(worker);
            *ticks = if has_run { 0 } else { ticks.saturating_add(1) };
            if *ticks == 2 {
                // Wakes a worker that only sleeps. A full queue has done so already.
                let _ = media.send(worker, MediaCommand::Ping { reply: oneshot::channel().0 });
            }
        }

        let error = UnixDatagram::unbound().err().and_then(|error| error.raw_os_error());
        let is_at_limit = matches!(error, Some(libc::EMFILE | libc::ENFILE));
        self.ticks_without_descriptors = if is_at_limit { self.ticks_without_descriptors.saturating_add(1) } else { 0 };
    }

    fn fault(&self) -> Option<Fault> {
        let stuck = self.workers.iter().any(|(_, ticks)| *ticks >= FAILED_TICKS).then_some(Fault::StuckMedia);
        stuck.or((self.ticks_without_descriptors >= FAILED_TICKS).then_some(Fault::NoDescriptors))
    }
}

/// Checks with the help of probers.
#[derive(Default)]
struct RemoteChecks {
    probers: ProberChoice,
    reachability: Reachability,
    clock: ClockCheck,
    isolation: Isolation,
}

impl RemoteChecks {
    async fn run(
        mut self,
        cluster: &Cluster,
        media: &MediaPlane,
        rooms: &Rooms,
        found: watch::Sender<Option<Fault>>,
        is_reached: &AtomicBool,
    ) {
        let mut ticks = interval(TICK);
        let mut skipped = IDLE_TICKS_LARGE;
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            ticks.tick().await;
            let view = Arc::clone(&cluster.view().borrow());
            let Some(me) = view.alive(&view.me) else { continue };

            if self.isolation.update(&view, clock::now())
                && let Some(peers) = count_peers(media).await
            {
                self.isolation.judge(peers, clock::now());
            }

            let has_problem = self.isolation.is_isolated
                || self.reachability.needs_attention()
                || self.clock.is_disputed
                || me.health().fault.is_some();
            let pause = if view.living().count() > SMALL_CLUSTER_MAX { IDLE_TICKS_LARGE } else { IDLE_TICKS };
            skipped = skipped.saturating_add(1);

            if !has_problem && load(me).participants == 0 && skipped < pause {
                continue;
            }

            let was_in_doubt = self.reachability.has_just_fallen_silent();
            if self.round(cluster, media, &view, me, has_problem).await {
                metrics::counter!("starling_node_probe_rounds_total").increment(1);
                skipped = 0;
            }

            if self.reachability.has_just_fallen_silent() != was_in_doubt {
                rooms.set_link_in_doubt(!was_in_doubt);
            }

            is_reached.store(self.reachability.is_reached(), Ordering::Relaxed);
            let isolated = self.isolation.is_isolated.then_some(Fault::Isolated);
            found.send_replace(
                isolated.or(self.reachability.fault).or(self.clock.is_wrong.then_some(Fault::WrongClock)),
            );
        }
    }

    /// Returns whether a prober has reported.
    async fn round(
        &mut self,
        cluster: &Cluster,
        media: &MediaPlane,
        view: &View,
        me: &Member,
        has_problem: bool,
    ) -> bool {
        let request = Request { addresses: probed_addresses(view, me) };
        self.reachability.set_addresses(&request.addresses, me.address.ip());

        let probers = self.probers.choose(view, if has_problem { PROBERS } else { 1 });
        // The probes, their control, and the call itself.
        let limit = (PROBE_TIMEOUT + view.longest_round_trip()) * 3;
        let began = clock::calendar();
        let answers = join_all(probers.iter().map(|prober| call_node(cluster, &prober.id, &request, limit))).await;
        let own = clock::calendar();
        let mut reports = Vec::new();

        // Reports from before a pause of this process are outdated.
        if own.unix_ms.saturating_sub(began.unix_ms) > clock::millis(limit * 2) {
            return false;
        }

        for (prober, answer) in probers.iter().zip(answers) {
            let report = answer.ok().flatten();
            let is_clean = |report: &Report| self.reachability.lost(report) == 0 && agree(report.unix_ms, own.unix_ms);
            self.probers.record(&prober.id, report.as_ref().is_some_and(is_clean));
            reports.extend(report);
        }

        self.clock.compare(&reports.iter().map(|report| report.unix_ms).collect::<Vec<_>>(), own);
        let has_loss = reports.iter().any(|report| self.reachability.lost(report) > 0);
        self.reachability.judge(&Round {
            asked: probers.len(),
            reports: &reports,
            has_faulty_prober: probers.iter().any(|prober| prober.health().fault.is_some()),
            peers: if has_loss { count_peers(media).await } else { Some(PeerActivity::default()) },
            is_overloaded: load(me).shedding > 0 || load(me).media_lag_ms > LAG_MAX_MS,
        });

        !reports.is_empty()
    }
}

fn load(member: &Member) -> Load {
    member.metadata.as_ref().map(|metadata| metadata.load).unwrap_or_default()
}

/// The peers of all workers; `None` if one of them is slow.
async fn count_peers(media: &MediaPlane) -> Option<PeerActivity> {
    let began = clock::now();
    let limit = Duration::from_millis(LAG_MAX_MS.into());
    let asked = (0..media.worker_count()).map(|worker| async move {
        let (reply, answer) = oneshot::channel();
        media.send(worker, MediaCommand::CountPeers { reply }).ok()?;
        answer.await.ok()
    });

    let answers = timeout(limit, join_all(asked)).await.ok()?;
    if clock::now() >= began + limit {
        return None;
    }

    answers.into_iter().try_fold(PeerActivity::default(), |sum, one| {
        one.map(|one| PeerActivity {
            peers: sum.peers + one.peers,
            sending: sum.sending + one.sending,
            migrated: sum.migrated + one.migrated,
            stopped: sum.stopped + one.stopped,
            silent: sum.silent + one.silent,
        })
    })
}
