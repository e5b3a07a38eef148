//! Backhauls: media between the workers of different nodes. Rooms name the node of each track's publisher. This crate opens a backhaul
//! from each such node, gives the media workers the routes, and reports on the backhauls. A node without backhauls runs no task.

mod message;
mod report;
mod sources;
mod state;
#[cfg(test)]
mod tests;

pub use report::BackhaulReport;
pub use starling_media::backhaul::BackhaulTraffic;

use message::{BACKHAULS, Close, Open, Opened};
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{ClusterHandle, Urgency};
use starling_media::backhaul::{BackhaulCommand, BackhaulId, BackhaulKeys, BackhaulTable};
use starling_media::command::MediaCommand;
use starling_media::id::{RoomKey, TrackKey};
use starling_media::worker::MediaPlane;
use starling_runtime::clock::now;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::node_calls::call_node;
use starling_runtime::service::{CallRejection, Handler, Routes, count_dropped};
use state::{BackhaulsState, Effect};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::oneshot;

/// Interval of measurements and of new attempts, and time limit for a worker's answer.
const TICK: Duration = Duration::from_millis(500);
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);

/// The backhauls of one node. Its functions need a tokio runtime.
#[derive(Clone, Debug)]
pub struct Backhauls(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    cluster: Arc<dyn ClusterHandle>,
    media: MediaPlane,
    /// Commands are sent under the lock, so that workers get them in the order of the decisions.
    guarded: Mutex<Guarded>,
}

#[derive(Debug)]
struct Guarded {
    state: BackhaulsState,
    /// The table that all workers have; `None` if one of them has refused it.
    sent: Option<Arc<BackhaulTable>>,
    is_ticking: bool,
}

impl Backhauls {
    /// No backhauls yet.
    #[must_use]
    pub fn new(cluster: Arc<dyn ClusterHandle>, media: MediaPlane) -> Self {
        let state = BackhaulsState::new(cluster.view().borrow().me.clone(), media.worker_count());
        let guarded = Mutex::new(Guarded { state, sent: Some(Arc::default()), is_ticking: false });
        Self(Arc::new(Shared { cluster, media, guarded }))
    }

    /// Replaces a room's list of tracks with the node of each publisher. Tracks of this node need no backhaul. If rooms disagree
    /// about a track, the latest change counts.
    pub fn set_sources(&self, room: RoomKey, sources: BTreeMap<TrackKey, MemberId>) {
        let mut guarded = self.0.guarded.lock();
        if guarded.state.sources.set(room, sources) {
            self.0.update(&mut guarded);
        }
    }

    /// Removes the list of a room that has ended or left.
    pub fn remove_room(&self, room: RoomKey) {
        self.set_sources(room, BTreeMap::new());
    }

    /// State of the backhauls with each other node, as measured twice per second.
    #[must_use]
    pub fn reports(&self) -> Vec<BackhaulReport> {
        self.0.guarded.lock().state.reports()
    }

    /// Whether this node has backhauls, and none of them works. That is the case if a firewall blocks media between the nodes.
    #[must_use]
    pub fn are_all_down(&self) -> bool {
        let view = Arc::clone(&self.0.cluster.view().borrow());
        self.0.guarded.lock().state.is_cut_off(now(), |node| view.alive(node).is_some())
    }

    /// Lets other nodes open and close backhauls.
    pub fn register(&self, routes: &mut Routes) {
        routes.add::<Open>(&Arc::new(self.clone()));

        let shared = Arc::clone(&self.0);
        routes.add_casts(BACKHAULS, move |from, body| match decode(&body) {
            Ok(Close { backhaul }) => shared.guarded.lock().state.lose(&from, backhaul),
            Err(_) => count_dropped("unreadable"),
        });
    }
}

/// The caller tries again with another id if this one is in use, or if the media worker is busy.
impl Handler<Open> for Backhauls {
    async fn handle(&self, from: &MemberId, open: Open) -> Result<Opened, CallRejection> {
        let Open { backhaul, keys, worker: remote_worker } = open;
        let mut guarded = self.0.guarded.lock();
        let worker = guarded.state.accept(now(), from, backhaul).ok_or(CallRejection::Busy)?;
        let is_open = self.0.send(worker, BackhaulCommand::OpenOutgoing { backhaul, keys, remote_worker });
        self.0.update(&mut guarded);
        if !is_open {
            return Err(CallRejection::Busy);
        }

        let addresses = self.0.media.candidates(worker).iter().filter(|it| !it.tcp).map(|it| it.address).collect();
        Ok(Opened { worker: worker as u8, addresses })
    }
}

impl Shared {
    /// Returns whether the worker has accepted the command. The next tick notices and repairs a refusal.
    fn send(&self, worker: usize, command: BackhaulCommand) -> bool {
        let sent = self.media.send(worker, MediaCommand::Backhaul(command));
        sent.inspect_err(|_| metrics::counter!("starling_actors_media_commands_refused_total").increment(1)).is_ok()
    }

    fn update(self: &Arc<Self>, guarded: &mut Guarded) {
        let view = Arc::clone(&self.cluster.view().borrow());
        let generate = || (BackhaulId(rand::random()), BackhaulKeys::random());
        for effect in guarded.state.update(now(), |node| view.alive(node).is_some(), generate) {
            match effect {
                Effect::Open(node, open) => {
                    let backhaul = open.backhaul;
                    let keys = open.keys.clone();
                    self.send(open.worker.into(), BackhaulCommand::OpenIncoming { backhaul, keys });
                    let shared = Arc::clone(self);
                    tokio::spawn(async move {
                        if shared.connect(&node, &open).await.is_none() {
                            shared.guarded.lock().state.lose(&node, backhaul);
                        }
                    });
                }
                // Without the message, the other node closes its end when that falls silent.
                Effect::Close(node, backhaul) => {
                    let _ = encode(&Close { backhaul })
                        .map(|body| self.cluster.cast(&node, BACKHAULS.topic, Urgency::Needed, body));
                }
                Effect::Down(node) => {
                    tracing::warn!(%node, "no media arrive from a node; nodes must reach each other's rtc.udp_port");
                }
            }
        }

        let table = Arc::new(guarded.state.table());
        if guarded.sent.as_ref() != Some(&table) {
            let workers = 0..self.media.worker_count();
            let refusals = workers.filter(|worker| !self.send(*worker, BackhaulCommand::SetTable(Arc::clone(&table))));
            guarded.sent = (refusals.count() == 0).then_some(table);
        }

        if !guarded.state.is_empty() && !std::mem::replace(&mut guarded.is_ticking, true) {
            tokio::spawn(tick(Arc::downgrade(self)));
        }
    }

    async fn connect(&self, node: &MemberId, open: &Open) -> Option<()> {
        let opened = call_node(&*self.cluster, node, open, OPEN_TIMEOUT).await.ok()?;
        let addresses = opened.addresses_from(self.cluster.view().borrow().alive(node)?.address.ip());
        let connect = BackhaulCommand::Connect { backhaul: open.backhaul, remote_worker: opened.worker, addresses };
        self.send(open.worker.into(), connect).then_some(())
    }
}

/// Measures and repairs the backhauls as long as there are any.
async fn tick(shared: Weak<Shared>) {
    loop {
        tokio::time::sleep(TICK).await;
        let Some(shared) = shared.upgrade() else { return };
        let (workers, asked_at) = {
            let guarded = shared.guarded.lock();
            (guarded.state.workers(), now())
        };
        for worker in workers {
            let (reply, answer) = oneshot::channel();
            if shared.send(worker, BackhaulCommand::Report(reply))
                && let Ok(Ok(snapshots)) = tokio::time::timeout(TICK, answer).await
            {
                shared.guarded.lock().state.measure(asked_at, worker, &snapshots, report::count);
            }
        }

        let mut guarded = shared.guarded.lock();
        shared.update(&mut guarded);
        report::publish(&guarded.state.reports());

        if guarded.state.is_empty() && guarded.sent.is_some() {
            guarded.is_ticking = false;
            return;
        }
    }
}
