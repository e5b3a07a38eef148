//! Interface of the rooms for the rest of the program. Joins and calls for a room are forwarded to the node that hosts
//! it.

use crate::config::NodeConfig;
use crate::drain::DrainController;
use crate::host_search::HostSearch;
use crate::inbox::ClusterConnection;
use crate::load_history::LoadHistory;
use crate::relay::{Relay, RetryReason};
use crate::stalls::Stalls;
use crate::{breakouts, colocation, relay, stalls};
use futures_util::future::BoxFuture;
use ractor::ActorRef;
use starling_agents::Agents;
use starling_certificates::Issuer;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_core::{Join, JoinError, RoomSettings, RoomsSnapshot, Surroundings, attributes_bytes, initial_metadata};
use starling_egress::Egress;
use starling_media::command::MediaEvent;
use starling_media::worker::{MediaPlane, Relocation};
use starling_placement::{AttachRefusal, Epoch, LocateError, Located, RoomHints, obstacle};
use starling_protocol::id::NodeId;
use starling_protocol::subroom::root_of;
use starling_revocation::Revocations;
use starling_rooms::{
    NodeContext, Opened, PLACEMENT_TIMEOUT, PlacementMessage, RelocateError, RoomActors, RoomMessage, Session,
    StartError, SupervisorMessage,
};
use starling_runtime::calls::{ask, ask_within};
use starling_runtime::clock;
use starling_runtime::journal::Journal;
use starling_storage::{RunningRooms, Storage};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Time limit of a join: longer than the placement of a room takes. Slower joins are refused as unavailable.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(20);
/// Number of times that [`Rooms::shutdown`] checks for remaining sessions: it waits 2 s at most.
const SHUTDOWN_CHECKS_MAX: u32 = 100;
/// Pause between these checks.
const SHUTDOWN_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Rooms of this node, and access to the rooms of all other nodes. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Rooms {
    pub(crate) actors: RoomActors,
    egress: Egress,
    agents: Agents,
    revocations: Arc<Revocations>,
    pub(crate) issuer: Option<Issuer>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) drain_controller: Arc<DrainController>,
    pub(crate) load_history: Arc<LoadHistory>,
    pub(crate) stalls: Arc<Stalls>,
}

/// Failure to open a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpenError {
    /// The join is refused; the client receives the error.
    Join(JoinError),
    /// Another node may accept the join.
    Retry(RetryReason),
}

impl Rooms {
    /// Starts all actors and tasks of the rooms.
    ///
    /// # Errors
    /// [`StartError`] if there are no media workers, or an actor does not start.
    pub fn start(
        config: impl Into<NodeConfig>,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: ClusterConnection,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that the actors are compiled in this crate only, and not again in every crate that starts them.
        Box::pin(Self::start_actors(config.into(), media, events, cluster))
    }

    async fn start_actors(
        config: NodeConfig,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: ClusterConnection,
    ) -> Result<Self, StartError> {
        if media.worker_count() == 0 {
            return Err(StartError::NoWorkers);
        }
        let ClusterConnection { cluster, inbox } = cluster;
        let NodeConfig { rooms: config, egress, storage, issuer } = config;
        let storage = Arc::new(Storage::open(storage, Arc::clone(&cluster))?);
        let actors = RoomActors::start(config, media, events, Arc::clone(&cluster), Arc::clone(&storage)).await?;
        let revocations = Revocations::start(Arc::clone(&cluster), storage).await;
        let egress = Egress::start(Arc::clone(&actors.context), egress).await?;
        let agents = Agents::start(Arc::clone(&actors.context)).await?;
        let rooms = Self {
            actors,
            egress,
            agents,
            revocations,
            issuer,
            relay: Arc::new(Relay::new(cluster)),
            drain_controller: Arc::default(),
            load_history: Arc::default(),
            stalls: Arc::default(),
        };
        tokio::spawn(relay::dispatch::run(rooms.clone(), inbox));
        tokio::spawn(stalls::watch(Arc::downgrade(&rooms.stalls)));
        tokio::spawn(colocation::run(rooms.clone()));
        tokio::spawn(breakouts::run(rooms.clone()));
        tokio::spawn(maintain_storage(rooms.clone()));
        Ok(rooms)
    }

    /// Checks a join without opening a session.
    ///
    /// # Errors
    /// [`JoinError`] as [`Rooms::join`] would return it.
    pub async fn validate(&self, join: &Join) -> Result<(), JoinError> {
        self.check(join)?;
        let late = Err(JoinError::Unavailable { reason: "the join took too long".into() });
        tokio::time::timeout(JOIN_TIMEOUT, self.validate_at_host(join)).await.unwrap_or(late)
    }

    /// Asks the node that a join would reach, without creating the room.
    async fn validate_at_host(&self, join: &Join) -> Result<(), JoinError> {
        let (hints, mut search) = (self.hints(join), HostSearch::default());
        loop {
            let located = match search.next(self, &join.claims.video.room, &hints, false).await {
                Err(JoinError::RoomNotFound) if self.may_create(join) => return self.check_capacity(join),
                // A resume is answered over its WebSocket.
                Err(JoinError::RoomNotFound) if join.parameters.reconnect => return Ok(()),
                located => located?,
            };
            let valid = if located.host == self.actors.context.me {
                self.validate_here(join).await.map_err(OpenError::Join)
            } else {
                relay::validate_remote(&self.relay, &located.host, join).await
            };
            match valid {
                Ok(()) => return Ok(()),
                // The room has just moved or closed, or is still starting.
                Err(OpenError::Join(JoinError::Unavailable { .. })) => search.retry(&located, RetryReason::NotHere),
                Err(OpenError::Join(error)) => return Err(error),
                Err(OpenError::Retry(why)) => search.retry(&located, why),
            }
        }
    }

    /// Checks whether a node would accept a new room.
    fn check_capacity(&self, join: &Join) -> Result<(), JoinError> {
        let (view, full) = (Arc::clone(&self.view().borrow()), self.actors.context.full());
        match obstacle(&view, &join.claims.video.room, &self.hints(join), clock::now()) {
            Some(why) => Err(full.unwrap_or(JoinError::NoCapacity { why })),
            None => full.filter(|_| !self.others_take_rooms()).map_or(Ok(()), Err),
        }
    }

    /// Joins a room or resumes a session, on any node.
    ///
    /// # Errors
    /// [`JoinError`] with its HTTP status.
    pub async fn join(&self, join: Join) -> Result<Session, JoinError> {
        self.check(&join)?;
        let late = Err(JoinError::Unavailable { reason: "the join took too long".into() });
        let session = async {
            // A resume may create a room as well: the room may have been lost with its host and its standby.
            let opened = self.open_at_host(&join, &self.hints(&join), self.may_create(&join)).await?;
            self.follow_ticket(&join, opened).await
        };
        tokio::time::timeout(JOIN_TIMEOUT, session).await.unwrap_or(late)
    }

    /// Tries the nodes that the directory node and other hosts name.
    pub(crate) async fn open_at_host(&self, join: &Join, hints: &RoomHints, create: bool) -> Result<Opened, JoinError> {
        let mut search = HostSearch::of(join);
        loop {
            let located = match search.next(self, join.destination(), hints, create).await {
                Err(JoinError::RoomNotFound) if join.parameters.reconnect => {
                    return Ok(Opened::Session(Session::refused_resume()));
                }
                located => located?,
            };
            let result = if located.host == self.actors.context.me {
                self.open_session(join, Some(located.epoch.clone()), self.actors.context.me.node_id.clone()).await
            } else {
                relay::join_remote(&self.relay, &located, join).await
            };
            match result {
                Ok(opened) => return Ok(opened),
                Err(OpenError::Join(error)) => return Err(error),
                Err(OpenError::Retry(why)) => search.retry(&located, why),
            }
        }
    }

    /// Opens a session in a room of this node. The WebSocket is at `signal_node`.
    pub async fn open_session(
        &self,
        join: &Join,
        epoch: Option<Epoch>,
        signal_node: NodeId,
    ) -> Result<Opened, OpenError> {
        if self.actors.context.closing.load(Ordering::Acquire) {
            return Err(OpenError::Join(closing()));
        }
        // Signal nodes of older versions do not check revocations.
        self.check_revocations(join).map_err(OpenError::Join)?;
        let surroundings = self.surroundings(join, &signal_node).map_err(OpenError::Join)?;
        let room =
            self.hosted_room(join.destination(), epoch).await.map_err(|why| match (why, &surroundings.full) {
                // A full node starts no room.
                (RetryReason::NotHere, Some(full)) => OpenError::Join(full.clone()),
                (why, _) => OpenError::Retry(why),
            })?;
        let mut join = Box::new(join.clone());
        join.routing.surroundings = surroundings;
        let answer = ask(&room, |reply| RoomMessage::Join { join, signal_node, reply }).await;
        answer.ok_or(OpenError::Retry(RetryReason::NotHere))?.map_err(OpenError::Join)
    }

    /// The state of the cluster for a join at this node. A full node refuses it, unless the room can grow onto another one.
    fn surroundings(&self, join: &Join, signal_node: &NodeId) -> Result<Surroundings, JoinError> {
        let context = self.context();
        let full = if join.parameters.reconnect { None } else { context.full() };
        let surroundings = Surroundings::of(&context.cluster.view().borrow(), signal_node, full);
        let may_grow = surroundings.has_other_nodes && context.config.room.subroom_size > 0;
        surroundings.full.clone().filter(|_| !may_grow).map_or(Ok(surroundings), Err)
    }

    /// Actor of a room that placement has assigned to this node. Waits until the room has started.
    pub(crate) async fn hosted_room(
        &self,
        name: &str,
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

    /// Checks a join into a room of this node.
    pub async fn validate_here(&self, join: &Join) -> Result<(), JoinError> {
        self.check_revocations(join)?;
        // A resume is answered over its WebSocket, also in a full room.
        if join.parameters.reconnect {
            return Ok(());
        }
        let full = self.surroundings(join, &self.me())?.full;
        let not_here = || full.clone().unwrap_or(JoinError::Unavailable { reason: "the room is moving".into() });
        let room = self.hosted_room(&join.claims.video.room, None).await.map_err(|_| not_here())?;
        let join = Box::new(join.clone());
        ask(&room, |reply| RoomMessage::Validate { join, reply }).await.unwrap_or_else(|| Err(not_here()))
    }

    /// Ends all sessions with reason `SERVER_SHUTDOWN` and closes their peers; waits for them for at most 2 s. If
    /// [`Rooms::others_take_rooms`], the node must have left its cluster before, so that clients find their rooms on
    /// other nodes.
    pub async fn shutdown(&self) {
        self.actors.context.closing.store(true, Ordering::Release);
        self.revocations.stop();
        self.actors.context.storage.close();
        self.relay.redirect_clients();
        ask(&self.actors.supervisor, |reply| SupervisorMessage::Shutdown { reply }).await;
        let storage = &self.actors.context.storage;
        let sessions_and_recorders = async {
            for _ in 0..SHUTDOWN_CHECKS_MAX {
                if !self.actors.context.has_sessions() && storage.is_idle() {
                    break;
                }
                tokio::time::sleep(SHUTDOWN_CHECK_INTERVAL).await;
            }
            self.egress.shutdown().await;
        };
        tokio::join!(sessions_and_recorders, storage.abort_uploads());
        if !storage.is_idle() {
            tracing::error!("reports of rooms lost: the storage has not accepted them before the node stops");
        }
    }

    /// Returns whether another node accepts the rooms that are still here.
    #[must_use]
    pub fn others_take_rooms(&self) -> bool {
        self.actors.context.others_take_rooms()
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
        relay::cluster_rooms(Arc::clone(&self.actors.context.cluster), self.snapshot().await).await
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
    pub async fn relocate(&self, name: &str, worker: usize) -> Result<Relocation, RelocateError> {
        if worker >= self.actors.context.media.worker_count() {
            return Err(RelocateError::NoWorker { worker });
        }
        let room = self.room(name).await.ok_or(RelocateError::NoRoom)?;
        ask(&room, |reply| RoomMessage::Relocate { worker, reply }).await.unwrap_or(Err(RelocateError::NoRoom))
    }

    /// Makes the actor of a room panic; does nothing without `test_faults`.
    pub async fn crash_room(&self, name: &str) {
        if let Some(room) = self.room(name).await {
            // Sending fails only if the actor has ended already.
            let _ = room.cast(RoomMessage::Crash);
        }
    }

    /// Actor of a room on this node.
    pub async fn room(&self, name: &str) -> Option<ActorRef<RoomMessage>> {
        let name = name.to_owned();
        ask(&self.actors.supervisor, |reply| SupervisorMessage::Room { name, reply }).await.flatten()
    }

    /// Id of this node.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.actors.context.me.node_id.clone()
    }

    /// Journal of this node's events, for operators.
    #[must_use]
    pub fn journal(&self) -> &Journal {
        &self.actors.context.journal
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
        self.actors.context.cluster.view()
    }

    /// State that all actors of this node share.
    pub fn context(&self) -> &Arc<NodeContext> {
        &self.actors.context
    }

    /// Finds the host of a room after `failed_host` did not answer.
    pub async fn locate_without(&self, room: &str, failed_host: &MemberId) -> Option<Located> {
        let (room, hints, failed_host) = (room.to_owned(), RoomHints::default(), Some(failed_host.clone()));
        let locate = |reply| PlacementMessage::Locate { room, create: false, hints, failed_host, reply };
        ask_within(&self.actors.placement, PLACEMENT_TIMEOUT, locate).await?.ok()
    }

    /// Actor that finds and assigns the hosts of rooms.
    pub fn placement(&self) -> &ActorRef<PlacementMessage> {
        &self.actors.placement
    }

    fn may_create(&self, join: &Join) -> bool {
        self.actors.context.config.room.auto_create || join.claims.video.room_create
    }

    pub(crate) fn hints(&self, join: &Join) -> RoomHints {
        let settings = join.claims.room_config.as_ref().map(RoomSettings::from_json);
        let max_participants = settings.map_or(0, |settings| settings.max_participants);
        RoomHints { max_participants, region: self.region() }
    }

    pub(crate) fn region(&self) -> String {
        self.actors.context.config.node.region.clone()
    }

    /// Finds the host of a room. If there is none and `create` is set, placement assigns the room to a node.
    pub(crate) async fn locate_room(
        &self,
        room: &str,
        hints: RoomHints,
        create: bool,
        failed_host: Option<MemberId>,
    ) -> Result<Located, JoinError> {
        if self.actors.context.closing.load(Ordering::Acquire) {
            return Err(closing());
        }
        let room = room.to_owned();
        let locate = |reply| PlacementMessage::Locate { room, create, hints, failed_host, reply };
        match ask_within(&self.actors.placement, PLACEMENT_TIMEOUT, locate).await {
            Some(Ok(located)) => Ok(located),
            Some(Err(LocateError::NotFound)) => Err(JoinError::RoomNotFound),
            Some(Err(LocateError::NoCapacity { why })) => {
                Err(self.actors.context.full().unwrap_or(JoinError::NoCapacity { why }))
            }
            Some(Err(LocateError::Unavailable { why })) => Err(JoinError::Unavailable { reason: why.into() }),
            None => Err(JoinError::Unavailable { reason: "the placement does not answer".into() }),
        }
    }

    /// Checks that do not need the room.
    fn check(&self, join: &Join) -> Result<(), JoinError> {
        let (claims, limits) = (&join.claims, self.actors.context.config.limits.get());
        if !claims.video.room_join {
            return Err(JoinError::PermissionDenied);
        }
        if claims.sub.is_empty() {
            return Err(JoinError::IdentityEmpty);
        }
        if claims.video.room.is_empty() {
            return Err(JoinError::RoomNameEmpty);
        }
        let over = |bytes: usize, limit: usize| limit > 0 && bytes > limit;
        let bytes = claims.video.room.len();
        if over(bytes, limits.room_name_bytes) {
            return Err(JoinError::RoomNameTooLong { bytes, limit: limits.room_name_bytes });
        }
        let (metadata, attributes) = initial_metadata(join);
        let fields = [
            ("identity", claims.sub.len(), limits.identity_bytes),
            ("name", claims.name.len(), limits.name_bytes),
            ("metadata", metadata.len(), limits.metadata_bytes),
            ("attributes", attributes_bytes(&attributes), limits.attributes_bytes),
        ];
        if let Some((what, bytes, limit)) = fields.into_iter().find(|(_, bytes, limit)| over(*bytes, *limit)) {
            return Err(JoinError::ParticipantFieldTooLong { what: what.into(), bytes, limit });
        }
        check_room_name(&claims.video.room)?;
        self.preset(&claims.room_preset)?;
        self.check_revocations(join)
    }

    /// Tokens and meeting links that every node refuses.
    #[must_use]
    pub fn revocations(&self) -> &Arc<Revocations> {
        &self.revocations
    }

    /// The room settings with this name; without a name, none.
    pub(crate) fn preset(&self, name: &str) -> Result<Option<&RoomSettings>, JoinError> {
        let settings = self.actors.context.config.room.presets.get(name).filter(|_| !name.is_empty());
        if settings.is_none() && !name.is_empty() {
            Err(JoinError::UnknownPreset { name: name.into() })
        } else {
            Ok(settings)
        }
    }

    fn check_revocations(&self, join: &Join) -> Result<(), JoinError> {
        if self.revocations.refuses(&join.claims) { Err(JoinError::TokenRevoked) } else { Ok(()) }
    }
}

async fn maintain_storage(rooms: Rooms) {
    let storage = Arc::clone(&rooms.actors.context.storage);
    let running_rooms: RunningRooms = Box::new(move || {
        let rooms = rooms.clone();
        Box::pin(async move {
            let overview = rooms.complete_rooms().await.ok()?;
            overview.missing.is_empty().then(|| overview.rooms.into_iter().map(|room| room.name).collect())
        })
    });
    storage.maintain(running_rooms).await;
}

/// Refuses the name of a subroom.
pub(crate) fn check_room_name(name: &str) -> Result<(), JoinError> {
    if root_of(name).is_some() { Err(JoinError::RoomNameReserved) } else { Ok(()) }
}

fn closing() -> JoinError {
    JoinError::Unavailable { reason: "node is shutting down".into() }
}
