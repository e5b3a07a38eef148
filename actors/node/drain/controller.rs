//! Performs the drain of this node.

use super::state::{Drain, DrainStage, TransitClients};
use super::{DrainPlan, DrainProgress, PlannedMove, RemainingRoom};
use crate::drain::data::{DataLeft, Evacuation};
use crate::rooms::Rooms;
use parking_lot::Mutex;
use starling_placement::{DrainMove, HostedRoom, PlacementSnapshot};
use starling_rooms::PlacementMessage;
use starling_runtime::calls::ask;
use starling_runtime::clock;
use starling_runtime::journal::{EventFacts, EventKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// Interval at which a draining node checks its rooms.
pub(crate) const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Rooms that the progress and the preview of a drain list by name; `rooms_left` counts all of them.
pub(crate) const DRAIN_ROOMS_LISTED_MAX: usize = 1_000;

/// Time for which a stopping node copies the data that has arrived after its drain.
const LAST_COPIES_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two passes over the data if the first has left some.
const EVACUATION_RETRY: Duration = Duration::from_millis(500);

/// State of this node's drain, if one is running.
#[derive(Debug)]
pub(crate) struct DrainController {
    running: Mutex<Option<Running>>,
    stage: watch::Sender<DrainStage>,
    /// Locked during a pass over the data.
    evacuation: tokio::sync::Mutex<Evacuation>,
    /// Each [`StreamGuard`] has a reference.
    streams: Arc<()>,
}

/// Keeps the node from counting as drained while an encoder or a player depends on it.
#[derive(Debug)]
pub struct StreamGuard {
    _counted: Arc<()>,
}

#[derive(Debug)]
struct Running {
    drain: Drain,
    task: AbortHandle,
}

impl Default for DrainController {
    fn default() -> Self {
        Self {
            running: Mutex::default(),
            stage: watch::Sender::new(DrainStage::Serving),
            evacuation: tokio::sync::Mutex::default(),
            streams: Arc::default(),
        }
    }
}

impl Rooms {
    /// Starts to drain this node. If it is draining already, the deadline starts again.
    pub fn drain(&self, plan: DrainPlan) {
        let now = clock::now();
        let mut running = self.drain_controller.running.lock();
        if let Some(running) = running.as_mut() {
            running.drain.restart(plan, now);
            self.drain_controller.stage.send_replace(running.drain.stage);
            return;
        }

        tracing::info!(deadline = ?plan.deadline, "the node starts to drain");
        metrics::counter!("starling_drain_started_total").increment(1);
        let why = Some(format!("deadline {} s", plan.deadline.as_secs()));
        self.record_event(EventKind::DrainStarted, why, None);
        self.objects().set_leaving(true);
        self.node.cluster.set_draining(true);
        self.drain_controller.stage.send_replace(DrainStage::Moving);

        let rooms = self.clone();
        let task = tokio::spawn(async move { tokio::join!(rooms.run_drain(), rooms.run_evacuation()) }).abort_handle();
        *running = Some(Running { drain: Drain::new(plan, now), task });
    }

    /// Cancels the drain: this node accepts rooms again, and keeps those that it still has.
    pub fn undrain(&self) {
        let Some(running) = self.drain_controller.running.lock().take() else { return };
        running.task.abort();
        tracing::info!("the drain is cancelled");
        metrics::counter!("starling_drain_ended_total", "result" => "cancelled").increment(1);
        self.record_event(EventKind::DrainCancelled, None, None);
        self.objects().set_leaving(false);
        self.node.cluster.set_draining(false);
        self.drain_controller.stage.send_replace(DrainStage::Serving);
    }

    /// Waits until the rooms have left this node, or cannot leave it: the node does not drain, the drain's deadline has
    /// passed, or no other node accepts rooms. The ports of the node should close then: [`DRAIN_CHECK_INTERVAL`] later, its
    /// clients start to resume at other nodes.
    pub async fn drained(&self) {
        let mut stage = self.drain_controller.stage.subscribe();
        let mut view = self.view();
        loop {
            let is_over = !matches!(*stage.borrow_and_update(), DrainStage::Moving | DrainStage::Drained);
            view.mark_unchanged();
            if is_over || !self.local().others_take_rooms() {
                return;
            }
            tokio::select! {
                changed = stage.changed() => if changed.is_err() { return },
                changed = view.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Waits for clients that reach their room on another node through this one.
    pub async fn clients_left(&self) {
        while self.must_wait_for_clients() {
            tokio::time::sleep(DRAIN_CHECK_INTERVAL).await;
        }
    }

    fn must_wait_for_clients(&self) -> bool {
        let clients = TransitClients {
            websockets: self.relayed().0,
            datagram_relays: self.local().datagram_relays().active_peers(),
        };
        self.drain_controller
            .running
            .lock()
            .as_ref()
            .is_some_and(|running| running.drain.must_wait_for_clients(clients, clock::now()))
    }

    /// Copies the data that has arrived since the last pass, before the node stops. Logs what remains only here, if the node has a cluster.
    pub async fn secure_data(&self) {
        if self.view().borrow().members.len() < 2 {
            return;
        }

        let pass = async { self.drain_controller.evacuation.lock().await.pass(self.objects(), self.egress()).await };
        match tokio::time::timeout(LAST_COPIES_TIMEOUT, pass).await {
            Ok(data) if data.is_empty() => {}
            Ok(data) => tracing::warn!("keep the data directory: {data}"),
            Err(_) => {
                tracing::warn!("keep the data directory: the node stops before all of its data is on other nodes")
            }
        }
    }

    /// Passes over the data until the drain is cancelled.
    async fn run_evacuation(&self) {
        *self.drain_controller.evacuation.lock().await = Evacuation::default();
        loop {
            // Rooms add reports and recordings until they have left.
            let has_rooms = !self.placement_snapshot().await.rooms.is_empty();
            self.logs.finish(self).await;
            let data = self.drain_controller.evacuation.lock().await.pass(self.objects(), self.egress()).await;
            match self.drain_controller.running.lock().as_mut() {
                Some(running) => running.drain.data = Some(data).filter(|data| !has_rooms || !data.is_empty()),
                None => return,
            }
            tokio::time::sleep(if data.is_empty() { DRAIN_CHECK_INTERVAL } else { EVACUATION_RETRY }).await;
        }
    }

    /// Counts an RTMP, WHIP or WHEP session of this node.
    #[must_use]
    pub fn count_stream(&self) -> StreamGuard {
        StreamGuard { _counted: Arc::clone(&self.drain_controller.streams) }
    }

    /// At least this many streams would end with the node. It may both signal and relay one.
    fn streams_left(&self) -> usize {
        (Arc::strong_count(&self.drain_controller.streams) - 1).max(self.local().datagram_relays().lasting_peers())
    }

    fn data_left(&self) -> Option<DataLeft> {
        self.drain_controller.running.lock().as_ref().and_then(|running| running.drain.data)
    }

    /// Counts the remaining rooms and updates the stage until the drain is cancelled. The placement core moves the
    /// rooms.
    async fn run_drain(&self) {
        loop {
            if self.drain_controller.running.lock().as_ref().is_some_and(|running| running.drain.disconnects_clients())
            {
                self.relay.redirect_clients();
            }

            let placed = self.placement_snapshot().await;
            let left = placed.rooms.len() + placed.prepared;
            let stage = {
                let mut running = self.drain_controller.running.lock();
                let Some(running) = running.as_mut() else { return };
                let now = clock::now();
                running.drain.streams = self.streams_left();
                running.drain.update(left, now).then(|| (running.drain.stage, running.drain.age(now)))
            };

            if let Some((stage, age)) = stage {
                self.enter_stage(stage, &placed.rooms, age);
            }
            tokio::time::sleep(DRAIN_CHECK_INTERVAL).await;
        }
    }

    /// Reports a new stage in log, metrics and journal, and wakes the tasks that wait for it.
    fn enter_stage(&self, stage: DrainStage, left: &[HostedRoom], age: Duration) {
        let data = self.data_left().filter(|data| !data.is_empty()).map(|data| data.to_string());
        match stage {
            DrainStage::Late if left.is_empty() => {
                let other = if self.streams_left() > 0 {
                    "telephone calls, or RTMP, WHIP or WHEP streams still use the node"
                } else {
                    "the data is still being copied"
                };
                let why = data.unwrap_or_else(|| other.to_owned());
                tracing::warn!("the drain is not complete: {why}");
                metrics::counter!("starling_drain_ended_total", "result" => "late").increment(1);
                self.record_event(EventKind::DrainLate, Some(why), Some(age));
            }
            DrainStage::Late => {
                let names: Vec<&str> = left.iter().map(|room| room.room.as_str()).collect();
                tracing::warn!(rooms = ?names, "the drain's deadline has passed and rooms are left");
                metrics::counter!("starling_drain_ended_total", "result" => "late").increment(1);
                self.record_event(EventKind::DrainLate, Some(format!("{} rooms are left", names.len())), Some(age));
            }
            DrainStage::Drained => {
                tracing::info!("the drain is complete: no rooms are left");
                metrics::counter!("starling_drain_ended_total", "result" => "empty").increment(1);
                self.record_event(EventKind::Drained, data, Some(age));
            }
            DrainStage::Disconnecting => tracing::info!("the node disconnects its clients"),
            DrainStage::Serving | DrainStage::Moving => {}
        }

        self.drain_controller.stage.send_replace(stage);
    }

    fn record_event(&self, kind: EventKind, why: Option<String>, took: Option<Duration>) {
        let to = Some(self.node.me.node_id.clone());
        let took_ms = took.and_then(|took| u64::try_from(took.as_millis()).ok());
        self.journal().record(kind, EventFacts { to, why, took_ms, ..EventFacts::default() });
    }

    /// Progress of the drain, with the rooms that are left.
    pub async fn drain_progress(&self) -> DrainProgress {
        let left = self.drain_moves(false).await;
        let stage = *self.drain_controller.stage.borrow();
        let rooms_left = left.len();
        let remaining = |DrainMove { room, participants, to }| RemainingRoom { room, participants, why: to.err() };
        let rooms = left.into_iter().take(DRAIN_ROOMS_LISTED_MAX).map(remaining);

        DrainProgress {
            node: self.node.me.node_id.clone(),
            stage,
            rooms_left,
            rooms: rooms.collect(),
            entries: self.relayed().0,
            data: self.data_left(),
            streams: self.streams_left(),
            is_scale_in: self.drain_controller.running.lock().as_ref().is_some_and(|it| it.drain.is_scale_in()),
        }
    }

    /// Moves that a drain would perform now. One that starts soon keeps their targets.
    pub async fn drain_preview(&self) -> Vec<PlannedMove> {
        let planned =
            |DrainMove { room, participants, to }| PlannedMove { room, participants, to: to.map(|to| to.node_id) };
        self.drain_moves(true).await.into_iter().take(DRAIN_ROOMS_LISTED_MAX).map(planned).collect()
    }

    async fn drain_moves(&self, is_preview: bool) -> Vec<DrainMove> {
        ask(self.placement(), |reply| PlacementMessage::ListDrainMoves { is_preview, reply }).await.unwrap_or_default()
    }

    pub(crate) async fn placement_snapshot(&self) -> PlacementSnapshot {
        ask(self.placement(), |reply| PlacementMessage::Inspect { reply }).await.unwrap_or_default()
    }
}
