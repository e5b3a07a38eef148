//! Interface of the rooms for the rest of the program: stops their actors, and finds the host of a room.

use crate::drain::DrainController;
use crate::load_history::LoadHistory;
use crate::overload::Overload;
use crate::relay::{Relay, RetryReason};
use crate::room_logs::RoomLogs;
use crate::stalls::Stalls;
use crate::{operator, relay};
use parking_lot::Mutex;
use ractor::ActorRef;
use starling_agents::Agents;
use starling_backhaul::Backhauls;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_egress::Egress;
use starling_media::worker::{MediaPlane, Relocation};
use starling_objects::Objects;
use starling_placement::{AttachRefusal, Epoch, Input, LocateError, Located, RoomHints};
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_revocation::Revocations;
use starling_room_logic::{JoinError, MemberLosses, RoomSettings, RoomsConfig, RoomsSnapshot};
use starling_rooms::{
    LocalRooms, PLACEMENT_TIMEOUT, PlacementMessage, RelocateError, RoomActors, RoomMessage, SupervisorMessage,
};
use starling_runtime::ThisNode;
use starling_runtime::calls::{Unavailable, ask, ask_within};
use starling_runtime::clock;
use starling_runtime::journal::Journal;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_webhooks::Webhooks;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// Number of times that [`Rooms::shutdown`] checks for remaining sessions: it waits 2 s at most.
const SHUTDOWN_CHECKS_MAX: u32 = 100;
/// Pause between these checks.
const SHUTDOWN_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Rooms of this node, and access to the rooms of all other nodes. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Rooms {
    pub(crate) config: Arc<RoomsConfig>,
    pub(crate) node: ThisNode,
    pub(crate) media: MediaPlane,
    pub(crate) objects: Arc<Objects>,
    pub(crate) revocations: Arc<Revocations>,
    pub(crate) webhooks: Arc<Webhooks>,
    pub(crate) backhauls: Arc<Backhauls>,
    pub(crate) actors: RoomActors,
    pub(crate) egress: Egress,
    pub(crate) agents: Agents,
    pub(crate) storage_task: AbortHandle,
    pub(crate) logs: Arc<RoomLogs>,
    /// Hashes of the settings that must be the same on all nodes, by name.
    pub settings: watch::Sender<BTreeMap<String, String>>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) drain_controller: Arc<DrainController>,
    pub(crate) load_history: Arc<LoadHistory>,
    pub(crate) overload: Arc<Overload>,
    pub(crate) stalls: Arc<Stalls>,
    pub(crate) losses: Arc<Mutex<MemberLosses>>,
}

impl Rooms {
    /// Receives the messages of other nodes, for the rooms and for the services that were started with them.
    pub fn register(&self, routes: &mut Routes) {
        let rooms = Arc::new(self.clone());
        relay::serve::register(&rooms, routes);
        operator::register(&rooms, routes);
        routes.on_view(move |view| rooms.losses.lock().view_changed(view, clock::now()));

        self.actors.register(routes);
        self.objects().register(routes);
        self.egress.register(routes);
        self.agents.register(routes);
    }

    /// Actor of a room that placement has assigned to this node. Waits until the room has started.
    pub(crate) async fn hosted_room(
        &self,
        name: &RoomName,
        epoch: Option<Epoch>,
    ) -> Result<ActorRef<RoomMessage>, RetryReason> {
        let room = name.to_owned();
        let attach = |reply| PlacementMessage::Attach { room, epoch, reply };
        match ask_within(&self.actors.placement, PLACEMENT_TIMEOUT, attach).await {
            Some(Ok(_)) => self.room(name).await.ok_or(RetryReason::NotHere),
            Some(Err(AttachRefusal::Moved { winner, epoch })) => {
                Err(RetryReason::Moved(Located { host: winner, epoch }))
            }
            Some(Err(AttachRefusal::NotHere)) | None => Err(RetryReason::NotHere),
        }
    }

    /// Ends all sessions with reason `SERVER_SHUTDOWN` and closes their peers; waits for them for at most 2 s. If
    /// [`Rooms::others_take_rooms`], the node must have left its cluster before, so that clients find their rooms on
    /// other nodes.
    pub async fn shutdown(&self) {
        self.local().close();
        self.revocations().stop();

        self.relay.redirect_clients();
        ask(&self.actors.supervisor, |reply| SupervisorMessage::Shutdown { reply }).await;
        let storage = self.storage();

        let sessions_and_recorders = async {
            for _ in 0..SHUTDOWN_CHECKS_MAX {
                if !self.local().has_sessions() && self.objects().is_idle() {
                    break;
                }
                tokio::time::sleep(SHUTDOWN_CHECK_INTERVAL).await;
            }
            self.egress.shutdown().await;
            self.logs.finish(self).await;
        };
        tokio::join!(sessions_and_recorders, storage.abort_uploads());

        self.storage_task.abort();
        if !self.objects().is_idle() {
            tracing::error!("reports of rooms lost: the storage has not accepted them before the node stops");
        }
    }

    /// Returns whether another node accepts the rooms that are still here.
    #[must_use]
    pub fn others_take_rooms(&self) -> bool {
        self.local().others_take_rooms()
    }

    /// State of this node's rooms.
    pub async fn snapshot(&self) -> RoomsSnapshot {
        let rooms = ask(&self.actors.supervisor, |reply| SupervisorMessage::Rooms { reply }).await.unwrap_or_default();
        let mut snapshot = RoomsSnapshot::default();
        for (_, room) in rooms {
            snapshot.rooms.extend(ask(&room, |reply| RoomMessage::Inspect { reply }).await);
        }

        let placed = ask(&self.actors.placement, |reply| PlacementMessage::Inspect { reply }).await.unwrap_or_default();
        let epochs: BTreeMap<_, _> = placed.rooms.into_iter().map(|room| (room.room, room.epoch.counter)).collect();
        for room in &mut snapshot.rooms {
            room.epoch = epochs.get(&room.name).copied().unwrap_or(0);
        }
        snapshot
    }

    /// Rooms of the whole cluster, from all living members that answer in time.
    pub async fn cluster_rooms(&self) -> RoomsSnapshot {
        relay::cluster_rooms(Arc::clone(&self.node.cluster), self.snapshot().await).await
    }

    /// Numbers of sessions that cross a link: those with their WebSocket here, and those with their room here.
    #[must_use]
    pub fn relayed(&self) -> (usize, usize) {
        self.relay.sessions()
    }

    /// Moves the media of a room to another worker of this node. The clients switch to a new candidate pair.
    ///
    /// # Errors
    /// [`RelocateError`] if the room or worker does not exist, or the worker's queue is full.
    pub async fn relocate(&self, name: &RoomName, worker: usize) -> Result<Relocation, RelocateError> {
        if worker >= self.media.worker_count() {
            return Err(RelocateError::NoWorker { worker });
        }
        let room = self.room(name).await.ok_or(RelocateError::NoRoom)?;
        ask(&room, |reply| RoomMessage::Relocate { worker, reply }).await.unwrap_or(Err(RelocateError::NoRoom))
    }

    /// Makes the actor of a room panic; does nothing without `test_faults`.
    pub async fn crash_room(&self, name: &RoomName) {
        if let Some(room) = self.room(name).await {
            // Sending fails only if the actor has ended already.
            let _ = room.cast(RoomMessage::Crash);
        }
    }

    /// Actor of a room on this node.
    pub async fn room(&self, name: &RoomName) -> Option<ActorRef<RoomMessage>> {
        let name = name.to_owned();
        ask(&self.actors.supervisor, |reply| SupervisorMessage::Room { name, reply }).await.flatten()
    }

    /// Id of this node.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.node.me.node_id.clone()
    }

    /// Journal of this node's events, for operators.
    #[must_use]
    pub fn journal(&self) -> &Journal {
        &self.node.journal
    }

    /// Recordings of the cluster.
    #[must_use]
    pub fn egress(&self) -> &Egress {
        &self.egress
    }

    /// Workers of LiveKit Agents.
    #[must_use]
    pub fn agents(&self) -> &Agents {
        &self.agents
    }

    /// Subscribes to the members of the cluster.
    pub fn view(&self) -> watch::Receiver<Arc<View>> {
        self.node.cluster.view()
    }

    /// The longest time by which the runtime was late for a timer since the last call.
    #[must_use]
    pub fn take_control_lag(&self) -> Duration {
        self.stalls.take_lag()
    }

    /// The rooms and participants that run on this node.
    #[must_use]
    pub fn local(&self) -> &Arc<LocalRooms> {
        &self.actors.context
    }

    /// This node in its cluster.
    #[must_use]
    pub fn node(&self) -> &ThisNode {
        &self.node
    }

    /// Settings of the rooms.
    #[must_use]
    pub fn config(&self) -> &RoomsConfig {
        &self.config
    }

    /// Database, folders and bucket.
    #[must_use]
    pub fn storage(&self) -> &Arc<Storage> {
        &self.objects.storage
    }

    /// Webhook events on their way to the sender, and those that outlast their room.
    #[must_use]
    pub fn webhooks(&self) -> &Arc<Webhooks> {
        &self.webhooks
    }

    /// Finds the host of a room after `failed_host` did not answer.
    pub async fn locate_without(&self, room: &RoomName, failed_host: &MemberId) -> Option<Located> {
        let room = room.to_owned();
        let hints = RoomHints::default();
        let failed_host = Some(failed_host.clone());
        let locate = |reply| PlacementMessage::Locate { room, create: false, hints, failed_host, reply };
        ask_within(&self.actors.placement, PLACEMENT_TIMEOUT, locate).await?.ok()
    }

    /// Actor that finds and assigns the hosts of rooms.
    pub fn placement(&self) -> &ActorRef<PlacementMessage> {
        &self.actors.placement
    }

    pub(crate) fn region(&self) -> String {
        self.config.node.region.clone()
    }

    /// While clients may not reach this node, sessions wait briefly for their rooms to leave it.
    pub fn set_link_in_doubt(&self, is_in_doubt: bool) {
        self.tell_placement(Input::LinkInDoubt(is_in_doubt));
    }

    pub(crate) fn tell_placement(&self, input: Input) {
        // Placement ends with the process.
        let _ = self.actors.placement.cast(PlacementMessage::Input(input));
    }

    /// Finds the host of a room. If there is none and `create` is set, placement assigns the room to a node.
    pub(crate) async fn locate_room(
        &self,
        room: &RoomName,
        hints: RoomHints,
        create: bool,
        failed_host: Option<MemberId>,
    ) -> Result<Located, JoinError> {
        if self.local().is_closing() {
            return Err(closing());
        }

        let room = room.to_owned();
        let locate = |reply| PlacementMessage::Locate { room, create, hints, failed_host, reply };
        match ask_within(&self.actors.placement, PLACEMENT_TIMEOUT, locate).await {
            Some(Ok(located)) => Ok(located),
            Some(Err(LocateError::NotFound)) => Err(JoinError::RoomNotFound),
            Some(Err(LocateError::NoCapacity { why })) => {
                Err(self.local().full().unwrap_or(JoinError::NoCapacity { why }))
            }
            Some(Err(LocateError::Unavailable { why })) => Err(JoinError::Unavailable { reason: why.into() }),
            None => Err(JoinError::Unavailable { reason: "the placement does not answer".into() }),
        }
    }

    /// Tokens and meeting links that every node refuses.
    #[must_use]
    pub fn revocations(&self) -> &Arc<Revocations> {
        &self.revocations
    }

    /// Removes the attendance and content of the rooms that have ended from this node's database.
    ///
    /// # Errors
    /// [`Unavailable`] if the storage fails, and while the node looks for the rooms of its previous process.
    pub async fn close_room_logs(&self) -> Result<(), Unavailable> {
        self.logs.close_ended(self).await
    }

    /// The room settings with this name; without a name, none.
    pub(crate) fn preset(&self, name: &str) -> Result<Option<&RoomSettings>, JoinError> {
        let settings = if name.is_empty() { None } else { self.config.room.presets.get(name) };
        if settings.is_none() && !name.is_empty() {
            Err(JoinError::UnknownPreset { name: name.into() })
        } else {
            Ok(settings)
        }
    }
}

pub(crate) fn closing() -> JoinError {
    JoinError::Unavailable { reason: "node is shutting down".into() }
}
