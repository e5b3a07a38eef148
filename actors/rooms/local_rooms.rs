//! State that the actors of all rooms on a node share, with tables that lead from ids of the media plane and of actors to rooms and
//! participants. The event router reads the tables for each media event, and the supervisor when an actor has ended. The
//! state of a room or participant is in its actor.

use crate::continuity::checkpoint::checkpoints::Checkpoints;
use crate::continuity::former_peers::FormerPeers;
use crate::continuity::migration::datagram_relay::DatagramRelays;
use crate::join_notes::{JoinNote, JoinNotes};
use crate::participant::message::ParticipantMessage;
use crate::peers::Peers;
use crate::room::message::RoomMessage;
use dashmap::DashMap;
use parking_lot::Mutex;
use ractor::{ActorId, ActorRef, DerivedActorRef};
use starling_backhaul::Backhauls;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_media::command::{LinkSample, MediaCommand, PeerSnapshot};
use starling_media::id::{PeerId, RoomKey};
use starling_media::worker::{Capture, MediaPlane, SendCommandError};
use starling_meeting::BreakoutEffect;
use starling_objects::Objects;
use starling_protocol::livekit as lk;
use starling_protocol::subroom::public_name;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::Revocations;
use starling_room_logic::{
    AgentCommand, AgentEvent, AgentKind, EgressCommand, JoinError, PendingWebhook, RoomInput, RoomsConfig,
};
use starling_runtime::blob::Blob;
use starling_runtime::ids::Numbers;
use starling_runtime::journal::Journal;
use starling_runtime::reach::SharedReach;
use starling_webhooks::Webhooks;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{broadcast, oneshot, watch};
use tokio::time::timeout;

/// Time limit for the answer of a media worker; the peers of a slower one are left out.
pub(crate) const PEERS_TIMEOUT: Duration = Duration::from_millis(500);

/// Numbers of actors that have failed, by a panic or an error, since the process started.
#[derive(Debug, Default)]
pub struct Failures {
    /// Room actors.
    pub rooms: AtomicU64,
    /// Participant actors.
    pub participants: AtomicU64,
}

/// The rooms and participants that run on this node.
#[derive(Debug)]
pub struct LocalRooms {
    /// Settings of the rooms.
    pub(crate) config: Arc<RoomsConfig>,
    /// The media workers.
    pub(crate) media: MediaPlane,
    /// Id of this process of the node.
    pub(crate) me: MemberId,
    /// Messaging with other nodes.
    pub(crate) cluster: Arc<dyn ClusterHandle>,
    /// Which nodes own jobs, and which are lost.
    pub(crate) reach: Arc<SharedReach>,
    /// Recent events for operators.
    pub(crate) journal: Arc<Journal>,
    /// The peers of retired rooms.
    pub(crate) former_peers: Mutex<FormerPeers>,
    /// Counters of failed actors.
    pub(crate) failures: Failures,
    /// The egress service of this node; set once it runs.
    pub(crate) egress: OnceLock<DerivedActorRef<EgressCommand>>,
    /// The agent service of this node; set once it runs.
    pub(crate) agents: OnceLock<DerivedActorRef<AgentCommand>>,
    /// Kinds of agents for which the cluster has workers.
    pub(crate) agent_kinds: watch::Sender<Arc<BTreeSet<AgentKind>>>,
    /// Rooms that have to move to this node.
    pub(crate) wanted_rooms: broadcast::Sender<WantedRoom>,
    /// Room and identity of each session that ends.
    pub(crate) departures: broadcast::Sender<(RoomName, ParticipantIdentity)>,
    /// Actions of meetings in their breakout rooms.
    pub(crate) breakout_commands: broadcast::Sender<BreakoutCommand>,
    /// Recordings, chat files and reports.
    pub(crate) objects: Arc<Objects>,
    /// Revoked tokens and withdrawn links.
    pub(crate) revocations: Arc<Revocations>,
    /// Whether the node is shutting down. It accepts no joins then.
    pub(crate) closing: AtomicBool,
    /// Numbers for new rooms, peers and tracks.
    pub(crate) numbers: Numbers,
    /// Peers of the media workers.
    pub(crate) peers: Peers,
    /// Recent joins and resumes.
    pub(crate) join_notes: JoinNotes,
    /// Rooms with an actor, also those that have moved away.
    pub(crate) rooms: DashMap<RoomKey, RoomEntry>,
    /// Rooms that this node serves, by name. Rooms that moved to another node remain only in `rooms`.
    pub(crate) served: DashMap<RoomName, ActorRef<RoomMessage>>,
    /// Messages between roots and subrooms that wait in mailboxes.
    pub(crate) subroom_messages: Arc<AtomicUsize>,
    /// Participants of all rooms.
    pub(crate) participants: DashMap<ActorId, ParticipantEntry>,
    /// Datagrams of clients that still use the address of the former host.
    pub(crate) datagram_relays: DatagramRelays,
    /// Session checkpoints of other nodes' rooms.
    pub(crate) checkpoints: Checkpoints,
    /// Webhook events on their way to the sender, and those that outlast their room.
    pub(crate) webhooks: Arc<Webhooks>,
    /// Media from and to other nodes.
    pub(crate) backhauls: Arc<Backhauls>,
}

/// Action of a meeting in one of its breakout rooms, or in the main room.
#[derive(Clone, Debug)]
pub struct BreakoutCommand {
    /// Name of the main room.
    pub main: RoomName,
    /// The action.
    pub effect: BreakoutEffect,
}

/// A room that has to move to this node, because another one forwards participants to it.
#[derive(Clone, Debug)]
pub struct WantedRoom {
    /// Name of the room.
    pub room: RoomName,
    /// The room that forwards participants.
    pub by: RoomKey,
}

/// Actor and counters of a room.
#[derive(Clone, Debug)]
pub struct RoomEntry {
    /// Name.
    pub name: RoomName,
    /// Actor of the room.
    pub actor: ActorRef<RoomMessage>,
    /// Data messages in its mailbox.
    pub data_waiting: Arc<AtomicUsize>,
    /// Published and subscribed tracks, counted for the node's limit.
    pub tracks: Arc<AtomicUsize>,
    /// Participants whose clients would notice a move of the room.
    pub noticing: Arc<AtomicUsize>,
    /// Participants that a move would take to another node; 0 if it would end a session.
    pub movable: Arc<AtomicUsize>,
    /// Whether another node replicates the room. If so, participants hold their outputs until the standby acknowledges
    /// the changes.
    pub replicates: Arc<AtomicBool>,
}

/// Actor and identity of a participant.
#[derive(Clone, Debug)]
pub struct ParticipantEntry {
    /// Actor of the participant.
    pub actor: ActorRef<ParticipantMessage>,
    /// Its room.
    pub room: RoomKey,
    /// `PA_…`.
    pub sid: String,
    /// Identity.
    pub identity: ParticipantIdentity,
    /// Its peers.
    pub peers: BTreeSet<PeerId>,
}

impl LocalRooms {
    /// Rooms with an actor, also those that have moved away.
    pub fn rooms(&self) -> &DashMap<RoomKey, RoomEntry> {
        &self.rooms
    }

    /// Rooms that this node serves, by name.
    pub fn served(&self) -> &DashMap<RoomName, ActorRef<RoomMessage>> {
        &self.served
    }

    /// Participants of all rooms.
    pub fn participants(&self) -> &DashMap<ActorId, ParticipantEntry> {
        &self.participants
    }

    /// Peers of the media workers.
    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Datagrams of clients that still use the address of the former host.
    pub fn datagram_relays(&self) -> &DatagramRelays {
        &self.datagram_relays
    }

    /// Counters of failed actors.
    pub fn failures(&self) -> &Failures {
        &self.failures
    }

    /// The joins and resumes since the last call.
    pub fn take_join_notes(&self) -> impl IntoIterator<Item = JoinNote> + use<> {
        self.join_notes.take()
    }

    /// Subscribes to the rooms that have to move to this node.
    pub fn wanted_rooms(&self) -> broadcast::Receiver<WantedRoom> {
        self.wanted_rooms.subscribe()
    }

    /// Subscribes to the room and identity of each session that ends.
    pub fn departures(&self) -> broadcast::Receiver<(RoomName, ParticipantIdentity)> {
        self.departures.subscribe()
    }

    /// Subscribes to the actions of meetings in their breakout rooms.
    pub fn breakout_commands(&self) -> broadcast::Receiver<BreakoutCommand> {
        self.breakout_commands.subscribe()
    }

    /// Refuses joins from now on.
    pub fn close(&self) {
        self.closing.store(true, Ordering::Release);
    }

    /// Whether [`Self::close`] was called.
    pub fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Acquire)
    }

    /// Sets the receiver of the rooms' commands for recordings. Only the first call counts.
    pub fn connect_egress(&self, service: DerivedActorRef<EgressCommand>) {
        self.egress.get_or_init(|| service);
    }

    /// Sets the receiver of the rooms' commands for agents. Only the first call counts.
    pub fn connect_agents(&self, service: DerivedActorRef<AgentCommand>) {
        self.agents.get_or_init(|| service);
    }

    /// Sends the kinds of agents for which the cluster has workers to all rooms, also to those that start later.
    pub fn set_agent_kinds(&self, kinds: &Arc<BTreeSet<AgentKind>>) {
        self.agent_kinds.send_replace(Arc::clone(kinds));
        for room in &self.rooms {
            let _ = room.actor.cast(RoomMessage::Input(RoomInput::Agent(AgentEvent::Kinds(Arc::clone(kinds)))));
        }
    }

    /// Opens the peer of a recorder. Packet times are relative to `started`.
    pub fn open_recorder(
        &self,
        worker: usize,
        room: RoomKey,
        started: Instant,
    ) -> Result<(PeerId, Capture), SendCommandError> {
        let peer = self.numbers.peer();
        Ok((peer, self.media.record(worker, peer, room, started)?))
    }

    /// Sends a command to a media worker. Refused commands are counted.
    pub fn send(&self, worker: usize, command: MediaCommand) -> Result<(), SendCommandError> {
        self.media.send(worker, command).inspect_err(|error| {
            metrics::counter!("starling_actors_media_commands_refused_total").increment(1);
            tracing::warn!(%error, "media command refused");
        })
    }

    /// Sends a message to the egress service, which runs as long as the rooms.
    pub(crate) fn send_to_egress(&self, command: EgressCommand) {
        if let Some(egress) = self.egress.get() {
            let _ = egress.send_message(command);
        }
    }

    /// Sends a message to the agent service, which runs as long as the rooms.
    pub(crate) fn send_to_agents(&self, command: AgentCommand) {
        if let Some(agents) = self.agents.get() {
            let _ = agents.send_message(command);
        }
    }

    /// Whether a served room or one of its participants is left. Rooms that moved away do not count; they remain for a
    /// while to forward the media of clients that have not followed.
    pub fn has_sessions(&self) -> bool {
        let keys: BTreeSet<RoomKey> = self.participants.iter().map(|entry| entry.room).collect();
        let is_served = |key| self.rooms.get(&key).is_none_or(|room| self.served.contains_key(&room.name));
        !self.served.is_empty() || keys.into_iter().any(is_served)
    }

    /// The actor of a room that this node serves.
    pub(crate) fn served_room(&self, name: &RoomName) -> Option<ActorRef<RoomMessage>> {
        self.served.get(name).map(|entry| entry.clone())
    }

    /// Whether another living node accepts rooms.
    pub fn others_take_rooms(&self) -> bool {
        let view = self.cluster.view();
        let view = view.borrow();
        view.living().any(|member| member.id != self.me && member.takes_rooms())
    }

    /// The limit of this node that prevents further joins, if one is reached.
    pub fn full(&self) -> Option<JoinError> {
        let limits = self.config.limits.get();
        if limits.participants > 0 && self.participants.len() >= limits.participants {
            return Some(JoinError::NodeFull { what: "participants".into(), limit: limits.participants });
        }
        if limits.tracks > 0 && self.tracks() >= limits.tracks {
            return Some(JoinError::NodeFull { what: "tracks".into(), limit: limits.tracks });
        }
        None
    }

    /// Published and subscribed tracks of all rooms.
    pub fn tracks(&self) -> usize {
        self.rooms.iter().map(|entry| entry.tracks.load(Ordering::Relaxed)).sum()
    }

    /// State of the peers of all media workers that answer in time.
    pub async fn peer_snapshots(&self) -> Vec<PeerSnapshot> {
        self.ask_workers(|reply| MediaCommand::Inspect { reply })
            .await
            .into_iter()
            .flat_map(|worker| worker.peer_details)
            .collect()
    }

    /// The last sample of each connected peer.
    pub async fn link_samples(&self) -> BTreeMap<PeerId, LinkSample> {
        self.ask_workers(|reply| MediaCommand::LinkSamples { reply }).await.into_iter().flatten().collect()
    }

    async fn ask_workers<T>(&self, command: fn(oneshot::Sender<T>) -> MediaCommand) -> Vec<T> {
        let mut answers = Vec::new();
        for worker in 0..self.media.worker_count() {
            let (reply, answer) = oneshot::channel();
            if self.media.send(worker, command(reply)).is_ok()
                && let Ok(Ok(answer)) = timeout(PEERS_TIMEOUT, answer).await
            {
                answers.push(answer);
            }
        }

        answers
    }

    /// Measured round-trip times of this node's participants, by sid.
    pub async fn round_trips(&self) -> BTreeMap<String, Duration> {
        let measured = self.peer_snapshots().await.into_iter().filter_map(|peer| {
            let round_trip = Duration::try_from_secs_f32(peer.rtt_ms? / 1_000.0).ok()?;
            Some((self.peers.get(&peer.peer)?.sid.clone(), round_trip))
        });
        measured.collect()
    }

    /// Removes a participant actor from the tables and ends its peers. A client that `may_resume` gets no DTLS alert.
    pub(crate) fn forget_participant(&self, id: ActorId, may_resume: bool) -> Option<ParticipantEntry> {
        let (_, participant) = self.participants.remove(&id)?;
        for (peer, entry) in participant.peers.iter().filter_map(|peer| Some((*peer, self.peers.remove(*peer)?))) {
            let command = if may_resume { MediaCommand::DropPeer { peer } } else { MediaCommand::ClosePeer { peer } };
            // `send` counts a command that a full worker refuses. The peer then ends by its consent timer.
            let _ = self.send(entry.worker, command);
        }

        if let Some(room) = self.rooms.get(&participant.room) {
            // Sending fails only until the overload monitor has subscribed, and until then the host admits every join.
            let _ = self.departures.send((public_name(&room.name).into(), participant.identity.as_str().into()));
        }
        Some(participant)
    }

    /// Passes an input to a room of this node, unless that has ended.
    pub fn send_to_room(&self, room: RoomKey, input: RoomInput) {
        if let Some(entry) = self.rooms.get(&room) {
            let _ = entry.actor.cast(RoomMessage::Input(input));
        }
    }

    /// Tells a room that a URL has received one of its webhook events.
    pub fn webhook_delivered(&self, room: RoomKey, id: &str, url: &str) {
        self.send_to_room(room, RoomInput::WebhookDelivered { id: id.into(), url: url.into() });
    }

    /// Sends a webhook event of a recording to the configured and the `requested` URLs, after the events of its room if that runs here.
    pub fn send_recording_webhook(&self, event: &lk::WebhookEvent, requested: BTreeSet<String>, room: Option<RoomKey>) {
        if self.config.webhook_urls.get().is_empty() && requested.is_empty() {
            return;
        }
        let event =
            PendingWebhook { id: event.id.clone(), event: Blob::of(event), requested, ..PendingWebhook::default() };
        match room.and_then(|room| self.rooms.get(&room)) {
            Some(entry) => drop(entry.actor.cast(RoomMessage::Input(RoomInput::RecordingWebhook(Box::new(event))))),
            None => self.webhooks.send([event]),
        }
    }
}
