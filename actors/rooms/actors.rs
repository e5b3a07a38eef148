//! The actors that run while a node has rooms or may get some.

use crate::continuity::checkpoint::checkpoints::Checkpoints;
use crate::continuity::migration::datagram_relay::DatagramRelays;
use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::continuity::replication::replica_store::{ReplicaStoreActor, ReplicaStoreArguments};
use crate::error::StartError;
use crate::join_notes::JoinNotes;
use crate::local_rooms::{Failures, LocalRooms};
use crate::media_event_router;
use crate::participant::message::ParticipantMessage;
use crate::peers::Peers;
use crate::placement::actor::{PlacementActor, PlacementArguments};
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::supervisor::actor::{Supervisor, SupervisorActor};
use crate::supervisor::message::SupervisorMessage;
use crate::supervisor::state::SupervisorState;
use dashmap::DashMap;
use futures_util::future::BoxFuture;
use ractor::{Actor, ActorRef};
use starling_backhaul::Backhauls;
use starling_media::command::MediaEvent;
use starling_media::worker::MediaPlane;
use starling_objects::Objects;
use starling_placement::PlacementSettings;
use starling_protocol::RoomName;
use starling_revocation::Revocations;
use starling_room_logic::{HeldRoom, RoomsConfig};
use starling_runtime::ThisNode;
use starling_runtime::calls::ask;
use starling_runtime::ids::Numbers;
use starling_runtime::inspection::InspectedActor;
use starling_webhooks::Webhooks;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tokio::sync::{broadcast, mpsc, watch};

/// Requests for rooms of other nodes that may wait; beyond the limit the oldest are lost.
const WANTED_ROOMS_MAX: usize = 1_024;
/// The same for ended sessions.
const DEPARTURES_MAX: usize = 1_024;
/// Actions in breakout rooms that may wait; beyond the limit the oldest are lost.
const BREAKOUT_COMMANDS_MAX: usize = 4_096;

/// The settings and services with which the rooms run.
#[derive(Debug)]
pub struct RoomsArguments {
    /// Settings of the rooms.
    pub config: Arc<RoomsConfig>,
    /// This node in its cluster.
    pub node: ThisNode,
    /// The media workers.
    pub media: MediaPlane,
    /// Their events.
    pub events: mpsc::Receiver<MediaEvent>,
    /// Numbers for new rooms, peers and tracks.
    pub numbers: Numbers,
    /// Recordings, chat files and reports.
    pub objects: Arc<Objects>,
    /// Revoked tokens and withdrawn links.
    pub revocations: Arc<Revocations>,
    /// Webhook events on their way to the sender, and those that outlast their room.
    pub webhooks: Arc<Webhooks>,
    /// Media from and to other nodes.
    pub backhauls: Arc<Backhauls>,
}

/// The actors of this node's rooms. Cheap to clone.
#[derive(Clone, Debug)]
pub struct RoomActors {
    /// State that they share.
    pub context: Arc<LocalRooms>,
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
    pub room: Option<RoomName>,
    /// The actor.
    pub actor: InspectedActor,
}

impl RoomActors {
    /// Starts the actors.
    ///
    /// # Errors
    /// [`StartError`] if an actor does not start.
    pub fn start(arguments: RoomsArguments) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that the actors are compiled in this crate only, and not again in every crate that starts them.
        Box::pin(Self::start_actors(arguments))
    }

    async fn start_actors(arguments: RoomsArguments) -> Result<Self, StartError> {
        let RoomsArguments { config, node, media, events, numbers, objects, revocations, webhooks, backhauls } =
            arguments;
        let ThisNode { me, cluster, reach, journal } = node;
        let settings =
            PlacementSettings { rooms_max: config.limits.get().rooms, rebalance_percent: config.rebalance_percent };

        let context = Arc::new(LocalRooms {
            config,
            media,
            cluster: Arc::clone(&cluster),
            reach,
            journal,
            me,
            failures: Failures::default(),
            egress: OnceLock::new(),
            agents: OnceLock::new(),
            agent_kinds: watch::Sender::default(),
            wanted_rooms: broadcast::Sender::new(WANTED_ROOMS_MAX),
            departures: broadcast::Sender::new(DEPARTURES_MAX),
            breakout_commands: broadcast::Sender::new(BREAKOUT_COMMANDS_MAX),
            objects,
            revocations,
            closing: AtomicBool::new(false),
            numbers,
            peers: Peers::default(),
            join_notes: JoinNotes::default(),
            rooms: DashMap::new(),
            served: DashMap::new(),
            former_peers: parking_lot::Mutex::default(),
            subroom_messages: Arc::default(),
            participants: DashMap::new(),
            datagram_relays: DatagramRelays::default(),
            checkpoints: Checkpoints::default(),
            webhooks,
            backhauls,
        });

        let arguments = PlacementArguments { peers: cluster, settings, journal: Arc::clone(&context.journal) };
        let (placement, _) = Actor::spawn(None, PlacementActor, arguments).await?;
        let arguments = ReplicaStoreArguments { context: Arc::clone(&context), placement: placement.clone() };
        let (replica_store, _) = Actor::spawn(None, ReplicaStoreActor, arguments).await?;
        let arguments = Supervisor {
            state: SupervisorState::default(),
            context: Arc::clone(&context),
            placement: placement.clone(),
            replica_store: replica_store.clone(),
        };

        let (supervisor, _) = Actor::spawn(None, SupervisorActor, arguments).await?;
        // The actor has just started, so that its mailbox is open.
        let _ = placement
            .cast(PlacementMessage::Bind { supervisor: supervisor.clone(), replica_store: replica_store.clone() });
        tokio::spawn(media_event_router::run(Arc::clone(&context), events));
        Ok(Self { context, supervisor, placement, replica_store })
    }

    /// Actor with the replicas of other nodes' rooms.
    pub(crate) fn replica_store(&self) -> &ActorRef<ReplicaStoreMessage> {
        &self.replica_store
    }

    /// The rooms and replicas of this node, sorted by name, or those with this name; `None` if an actor does not answer.
    pub async fn held_rooms(&self, name: Option<RoomName>) -> Option<Vec<HeldRoom>> {
        // Replicas first: a room is starting before it takes its replica.
        let replicas =
            ask(&self.replica_store, |reply| ReplicaStoreMessage::Held { name: name.clone(), reply }).await?;
        let mut unconfirmed = ask(&self.placement, |reply| PlacementMessage::Unconfirmed { reply }).await?;
        unconfirmed.retain(|room| name.as_ref().is_none_or(|name| name == room));

        let unconfirmed = unconfirmed.into_iter().map(|name| HeldRoom { name, replica_of: None, is_starting: true });
        let rooms = ask(&self.supervisor, |reply| SupervisorMessage::Held { name, reply }).await?;
        let by_name: BTreeMap<_, _> =
            replicas.into_iter().chain(unconfirmed).chain(rooms).map(|room| (room.name.clone(), room)).collect();
        Some(by_name.into_values().collect())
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
            name: room.name.to_string(),
            room: None,
            actor: InspectedActor::new(&room.actor, |reply| RoomMessage::Describe { reply }),
        }));

        all.extend(context.participants.iter().map(|participant| InspectedRoomActor {
            kind: "participant",
            name: participant.identity.to_string(),
            room: context.rooms.get(&participant.room).map(|room| room.name.clone()),
            actor: InspectedActor::new(&participant.actor, |reply| ParticipantMessage::Describe { reply }),
        }));

        all
    }
}
