//! The actors that run while a node has rooms or may get some.

use crate::calls::survey::HeldRoom;
use crate::checkpoint::{self, Checkpoints};
use crate::config::RoomsConfig;
use crate::error::StartError;
use crate::journal::Journal;
use crate::media_event_router;
use crate::migration::DatagramRelays;
use crate::node_context::{Failures, NodeContext};
use crate::participant::ParticipantMessage;
use crate::placement::{PlacementActor, PlacementArguments, PlacementMessage};
use crate::replication::{ReplicaStoreActor, ReplicaStoreArguments, ReplicaStoreMessage};
use crate::revocation::state::Revocations;
use crate::revocation::{self, Revocation, TooManyLinks, stored_links};
use crate::room::RoomMessage;
use crate::supervisor::{SupervisorActor, SupervisorArguments, SupervisorMessage};
use crate::webhook;
use crate::webhook::backup::WebhookBackups;
use crate::webhook::state::WebhookQueue;
use dashmap::DashMap;
use futures_util::future::BoxFuture;
use ractor::{Actor, ActorRef};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_media::command::MediaEvent;
use starling_media::worker::MediaPlane;
use starling_placement::PlacementSettings;
use starling_runtime::calls::ask;
use starling_runtime::ids::Numbers;
use starling_runtime::inspection::InspectedActor;
use starling_storage::Storage;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tokio::sync::{broadcast, mpsc, watch};

/// Requests for rooms of other nodes that may wait; beyond the limit the oldest are lost.
const WANTED_ROOMS_MAX: usize = 1_024;
/// Actions in breakout rooms that may wait; beyond the limit the oldest are lost.
const BREAKOUT_COMMANDS_MAX: usize = 4_096;

/// The actors of this node's rooms. Cheap to clone.
#[derive(Clone, Debug)]
pub struct RoomActors {
    /// State that they share.
    pub context: Arc<NodeContext>,
    /// Starts and supervises the rooms.
    pub supervisor: ActorRef<SupervisorMessage>,
    /// Finds and assigns the hosts of rooms.
    pub placement: ActorRef<PlacementMessage>,
    replica_store: ActorRef<ReplicaStoreMessage>,
}

/// An actor with its names, for operators.
#[derive(Debug)]
pub struct InspectedRoomActor {
    /// `placement`, `supervisor`, `keeper` (the replica store), `room` or `participant`.
    pub kind: &'static str,
    /// Name of a room, identity of a participant; otherwise the kind.
    pub name: String,
    /// Room of a participant.
    pub room: Option<String>,
    /// The actor.
    pub actor: InspectedActor,
}

impl RoomActors {
    /// Starts the actors.
    ///
    /// # Errors
    /// [`StartError`] if an actor does not start.
    pub fn start(
        config: RoomsConfig,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: Arc<dyn ClusterHandle>,
        storage: Arc<Storage>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that the actors are compiled in this crate only, and not again in every crate that starts them.
        Box::pin(Self::start_actors(config, media, events, cluster, storage))
    }

    async fn start_actors(
        config: RoomsConfig,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: Arc<dyn ClusterHandle>,
        storage: Arc<Storage>,
    ) -> Result<Self, StartError> {
        let settings =
            PlacementSettings { rooms_max: config.limits.get().rooms, rebalance_percent: config.rebalance_percent };
        let me = cluster.view().borrow().me.clone();
        let context = Arc::new(NodeContext {
            config: Arc::new(config),
            media,
            cluster: Arc::clone(&cluster),
            journal: Arc::new(Journal::new(me.node_id.clone())),
            me,
            failures: Failures::default(),
            egress: OnceLock::new(),
            agents: OnceLock::new(),
            agent_kinds: watch::Sender::default(),
            wanted_rooms: broadcast::Sender::new(WANTED_ROOMS_MAX),
            breakout_commands: broadcast::Sender::new(BREAKOUT_COMMANDS_MAX),
            storage,
            recordings: watch::Sender::default(),
            closing: AtomicBool::new(false),
            numbers: Numbers::default(),
            peers: DashMap::new(),
            rooms: DashMap::new(),
            served: DashMap::new(),
            participants: DashMap::new(),
            datagram_relays: DatagramRelays::default(),
            checkpoints: Checkpoints::default(),
            revocations: Revocations::default(),
            webhook_queue: WebhookQueue::default(),
            webhook_backups: WebhookBackups::default(),
        });
        let arguments = PlacementArguments { peers: cluster, settings, journal: Arc::clone(&context.journal) };
        let (placement, _) = Actor::spawn(None, PlacementActor, arguments).await?;
        let arguments = ReplicaStoreArguments { context: Arc::clone(&context), placement: placement.clone() };
        let (replica_store, _) = Actor::spawn(None, ReplicaStoreActor, arguments).await?;
        let arguments = SupervisorArguments {
            context: Arc::clone(&context),
            placement: placement.clone(),
            replica_store: replica_store.clone(),
        };
        let (supervisor, _) = Actor::spawn(None, SupervisorActor, arguments).await?;
        // The actor has just started, so that its mailbox is open.
        let _ = placement
            .cast(PlacementMessage::Bind { supervisor: supervisor.clone(), replica_store: replica_store.clone() });
        tokio::spawn(media_event_router::run(Arc::clone(&context), events));
        stored_links::store_in_time(&context, stored_links::START_WAIT).await;
        tokio::spawn(stored_links::keep_stored(Arc::clone(&context)));
        tokio::spawn(revocation::resend_unacknowledged(Arc::clone(&context)));
        Ok(Self { context, supervisor, placement, replica_store })
    }

    /// Actor with the replicas of other nodes' rooms.
    pub(crate) fn replica_store(&self) -> &ActorRef<ReplicaStoreMessage> {
        &self.replica_store
    }

    /// The rooms and replicas of this node, sorted by name, or those with this name; `None` if an actor does not answer.
    pub async fn held_rooms(&self, name: Option<String>) -> Option<Vec<HeldRoom>> {
        // Replicas first: a room is starting before it takes its replica.
        let replicas =
            ask(&self.replica_store, |reply| ReplicaStoreMessage::Held { name: name.clone(), reply }).await?;
        let rooms = ask(&self.supervisor, |reply| SupervisorMessage::Held { name, reply }).await?;
        let by_name: BTreeMap<_, _> = replicas.into_iter().chain(rooms).map(|room| (room.name.clone(), room)).collect();
        Some(by_name.into_values().collect())
    }

    /// Revokes tokens on every node.
    pub async fn revoke(&self, revocations: Vec<Revocation>) {
        revocation::revoke(&self.context, revocations).await;
    }

    /// Withdraws meeting links on every node.
    ///
    /// # Errors
    /// [`TooManyLinks`] if the room or the cluster has too many withdrawn links.
    pub async fn withdraw_links(&self, links: Revocation) -> Result<(), TooManyLinks> {
        revocation::withdraw(&self.context, links).await
    }

    /// Waits until the withdrawn links are stored; returns false if the storage fails. The node then keeps trying.
    pub async fn store_withdrawn_links(&self) -> bool {
        stored_links::store_in_time(&self.context, stored_links::REQUEST_WAIT).await
    }

    /// Handles a change of the cluster's members.
    pub fn view_changed(&self, view: &View) {
        checkpoint::view_changed(&self.context, view);
        webhook::view_changed(&self.context, view);
    }

    /// Handles the loss of the link to a process of another node.
    pub fn link_lost(&self, member: MemberId) {
        // Both actors run as long as the rooms.
        let _ = self.supervisor.cast(SupervisorMessage::Lost(member.clone()));
        let _ = self.placement.cast(PlacementMessage::Lost(member));
    }

    /// All actors, for operators.
    pub fn inspect(&self) -> Vec<InspectedRoomActor> {
        let service = |kind: &'static str, actor| InspectedRoomActor { kind, name: kind.into(), room: None, actor };
        let mut all = vec![
            service("placement", InspectedActor::new(&self.placement, |reply| PlacementMessage::Inspect { reply })),
            service("supervisor", InspectedActor::new(&self.supervisor, |reply| SupervisorMessage::Describe { reply })),
            service(
                "keeper",
                InspectedActor::new(&self.replica_store, |reply| ReplicaStoreMessage::Describe { reply }),
            ),
        ];
        let context = &self.context;
        all.extend(context.rooms.iter().map(|room| InspectedRoomActor {
            kind: "room",
            name: room.name.clone(),
            room: None,
            actor: InspectedActor::new(&room.actor, |reply| RoomMessage::Describe { reply }),
        }));
        all.extend(context.participants.iter().map(|participant| InspectedRoomActor {
            kind: "participant",
            name: participant.identity.clone(),
            room: context.rooms.get(&participant.room).map(|room| room.name.clone()),
            actor: InspectedActor::new(&participant.actor, |reply| ParticipantMessage::Describe { reply }),
        }));
        all
    }
}
