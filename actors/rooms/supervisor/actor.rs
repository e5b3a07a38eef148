//! The supervisor: starts rooms and cleans up after actors that ended.

use crate::continuity::replication::message::{MERGE_TIMEOUT, ReplicaStoreMessage};
use crate::continuity::replication::replica_search::merge_late_replicas;
use crate::continuity::replication::send::merge_into;
use crate::local_rooms::LocalRooms;
use crate::participant::message::ParticipantMessage;
use crate::placement::message::PlacementMessage;
use crate::room::actor::{RoomActor, RoomArguments};
use crate::room::message::RoomMessage;
use crate::supervisor::documents::{Source, find_document};
use crate::supervisor::message::{FoundDocument, SupervisorMessage};
use crate::supervisor::state::{RoomSlot, SupervisorState};
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, ActorStatus, SupervisionEvent};
use starling_cluster::View;
use starling_cluster::member::LinkState;
use starling_cluster::member::{MemberId, MemberState};
use starling_media::id::RoomKey;
use starling_placement::Epoch;
use starling_placement::Input;
use starling_protocol::RoomName;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::{DepartedRoom, Document, EgressCommand, Failure, FromEndpoint, MergeSource, RoomInput};
use starling_runtime::calls::{ask_within, respond};
use starling_runtime::journal::{EventFacts, EventKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::watch;

#[derive(Debug)]
pub(crate) struct SupervisorActor;

/// State of the supervisor.
#[derive(Debug)]
pub(crate) struct Supervisor {
    pub state: SupervisorState,
    pub context: Arc<LocalRooms>,
    pub placement: ActorRef<PlacementMessage>,
    pub replica_store: ActorRef<ReplicaStoreMessage>,
}

impl Actor for SupervisorActor {
    type Msg = SupervisorMessage;
    type State = Supervisor;
    type Arguments = Supervisor;

    async fn pre_start(
        &self,
        myself: ActorRef<SupervisorMessage>,
        supervisor: Supervisor,
    ) -> Result<Supervisor, ActorProcessingErr> {
        tokio::spawn(forward_views(supervisor.context.cluster.view(), myself));
        Ok(supervisor)
    }

    async fn handle(
        &self,
        myself: ActorRef<SupervisorMessage>,
        message: SupervisorMessage,
        supervisor: &mut Supervisor,
    ) -> Result<(), ActorProcessingErr> {
        // Callers that timed out need no reply.
        match message {
            SupervisorMessage::Start { name, epoch, replica_at } => {
                supervisor.find_document(name, epoch, Source::Replicas { at: replica_at }, &myself)
            }
            SupervisorMessage::Arrive { name, epoch } => {
                supervisor.find_document(name, epoch, Source::Migration, &myself)
            }
            SupervisorMessage::DocumentFound { name, epoch, found } => {
                supervisor.document_found(name, epoch, found, &myself).await;
            }
            SupervisorMessage::Retire { name, winner, epoch } => supervisor.retire(&name, winner, epoch),
            SupervisorMessage::Forward { name, message } => {
                if let Some(slot) = supervisor.state.rooms.get(&name) {
                    let _ = slot.actor.cast(*message);
                }
            }
            SupervisorMessage::View(view) => supervisor.broadcast(|| RoomMessage::View(Arc::clone(&view))),
            SupervisorMessage::Lost(member) => supervisor.broadcast(|| {
                RoomMessage::Input(RoomInput::SendFailed { to: member.clone(), failure: Failure::NoLink })
            }),
            SupervisorMessage::Room { name, reply } => respond(reply, supervisor.running(&name)),
            SupervisorMessage::Rooms { reply } => {
                let rooms = supervisor.state.rooms.iter().map(|(name, slot)| (name.clone(), slot.actor.clone()));
                let _ = reply.send(rooms.collect());
            }
            SupervisorMessage::Held { name, reply } => respond(reply, supervisor.state.held(name.as_ref())),
            SupervisorMessage::Describe { reply } => respond(reply, supervisor.state.describe()),
            SupervisorMessage::Shutdown { reply } => {
                supervisor.shut_down();
                let _ = reply.send(());
            }
        }

        Ok(())
    }

    /// Ended actors are only cleaned up. Ractor's default would end the supervisor too.
    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<SupervisorMessage>,
        event: SupervisionEvent,
        supervisor: &mut Supervisor,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorTerminated(cell, _, _) => supervisor.actor_ended(cell.get_id(), None),
            SupervisionEvent::ActorFailed(cell, error) => {
                supervisor.actor_ended(cell.get_id(), Some(&error.to_string()))
            }
            _ => {}
        }
        Ok(())
    }
}

impl Supervisor {
    /// The actor of a running room. One that has just ended is cleaned up first, so that placement is informed.
    fn running(&mut self, name: &RoomName) -> Option<ActorRef<RoomMessage>> {
        let slot = self.state.rooms.get(name)?;
        if matches!(slot.actor.get_status(), ActorStatus::Running | ActorStatus::Upgrading | ActorStatus::Starting) {
            return Some(slot.actor.clone());
        }
        let id = slot.actor.get_id();
        self.actor_ended(id, None);
        None
    }

    fn broadcast(&self, message: impl Fn() -> RoomMessage) {
        for slot in self.state.rooms.values() {
            let _ = slot.actor.cast(message());
        }
    }

    /// Searches the document that a room continues from, unless the room is running.
    fn find_document(&mut self, name: RoomName, epoch: Epoch, source: Source, myself: &ActorRef<SupervisorMessage>) {
        if self.running(&name).is_some() {
            self.report_start(&name, epoch, true);
            return;
        }

        let waiting = self.state.starting.entry(name.clone()).or_default();
        waiting.push(epoch.clone());
        if waiting.len() > 1 {
            return;
        }

        let context = Arc::clone(&self.context);
        let replica_store = self.replica_store.clone();
        let myself = myself.clone();
        tokio::spawn(async move {
            let found = find_document(&context, &replica_store, &name, &epoch, source).await;
            // The supervisor ends with the process.
            let _ = myself.cast(SupervisorMessage::DocumentFound { name, epoch, found });
        });
    }

    /// Starts a room after the search for its document. `epoch` is the placement that began the search.
    async fn document_found(
        &mut self,
        name: RoomName,
        epoch: Epoch,
        mut found: FoundDocument,
        myself: &ActorRef<SupervisorMessage>,
    ) {
        let sought = (name, epoch);
        if let Some(gone_to) = self.state.moved_while_starting.remove(&sought) {
            if let Some(document) = found.document {
                self.forward_document(sought.0, gone_to, document);
            }
            return;
        }

        let name = &sought.0;
        let Some(epochs) = self.state.starting.remove(name) else { return };
        let Some(greatest) = epochs.iter().max().cloned() else { return };

        let late = found.late.take();
        let runs = self.start(name, greatest, found, myself).await;
        if let Some((late, slot)) = late.zip(self.state.rooms.get(name)) {
            tokio::spawn(merge_late_replicas(Arc::clone(&self.context), name.clone(), late, slot.moved_to.subscribe()));
        }

        for epoch in epochs {
            self.report_start(name, epoch, runs);
        }
    }

    /// Sends the document to `winner`, because the room moved there during the search. This replica may be the only
    /// complete one.
    fn forward_document(&mut self, name: RoomName, (winner, epoch): (MemberId, Epoch), document: Box<Document>) {
        let running = self.running(&name);
        if running.is_none() {
            let room = name.clone();
            let winner = winner.clone();
            let document = (*document).clone();
            let departed = DepartedRoom { room, winner, epoch: epoch.clone(), document, is_migrated: false };
            // The replica store lives as long as the rooms.
            let _ = self.replica_store.cast(ReplicaStoreMessage::KeepDeparted(Box::new(departed)));
        }

        let context = Arc::clone(&self.context);
        let source = MergeSource::LosingHost;
        tokio::spawn(async move {
            match running {
                // The room has moved back to this node.
                Some(room) => {
                    ask_within(&room, MERGE_TIMEOUT, |reply| RoomMessage::Merge { document, source, reply }).await;
                }
                None => {
                    merge_into(&context, &winner, name, epoch, document, source).await;
                }
            }
        });
    }

    fn report_start(&self, name: &RoomName, epoch: Epoch, runs: bool) {
        let room = name.to_owned();
        // Placement lives as long as the supervisor.
        let _ = self.placement.cast(match runs {
            true => PlacementMessage::Input(Input::RoomStarted { room, epoch }),
            false => PlacementMessage::Input(Input::RoomRefused { room, epoch }),
        });
    }

    /// Starts a room unless it is running. Returns whether it is running.
    async fn start(
        &mut self,
        name: &RoomName,
        epoch: Epoch,
        FoundDocument { document, is_rescued, loss, .. }: FoundDocument,
        myself: &ActorRef<SupervisorMessage>,
    ) -> bool {
        if self.running(name).is_some() {
            return true;
        }

        // A room with a document starts even on a full node: its participants depend on it.
        if self.state.is_closing || (document.is_none() && self.context.full().is_some()) {
            return false;
        }

        let key = self.context.numbers.room();
        let worker = self.state.next_worker(self.context.media.worker_count());
        let arguments = RoomArguments {
            context: Arc::clone(&self.context),
            key,
            name: name.clone(),
            worker,
            supervisor: myself.get_cell(),
            placement: self.placement.clone(),
            replica_store: self.replica_store.clone(),
            epoch,
            document,
            is_rescued,
            loss,
        };

        let spawned = Actor::spawn_linked(None, RoomActor, arguments, myself.get_cell()).await;
        let Ok((actor, _)) =
            spawned.inspect_err(|error| tracing::error!(%error, room = name.as_str(), "room cannot start"))
        else {
            return false;
        };

        self.context.served.insert(name.clone(), actor.clone());
        self.state.rooms.insert(name.clone(), RoomSlot { key, actor, moved_to: watch::Sender::default() });

        // Delivers messages that arrived before the room. The replica store lives as long as the rooms.
        let _ = self.replica_store.cast(ReplicaStoreMessage::RoomStarted { room: name.clone() });
        true
    }

    /// Ends all rooms. If another node can host them, clients resume there.
    fn shut_down(&mut self) {
        self.state.is_closing = true;
        let goes_on = self.context.others_take_rooms();
        for slot in self.state.rooms.values() {
            let reason = DisconnectReason::ServerShutdown;
            let command = match goes_on {
                true => RoomInput::ResumeElsewhere { reason },
                false => RoomInput::Close { reason, action: Action::Disconnect },
            };
            let _ = slot.actor.cast(RoomMessage::Input(command));
        }
    }

    /// Sends the participants of a room to its new host. The room is removed from the table at once, so that its end is
    /// not mistaken for that of a room that returns here. It still forwards media until its clients have left.
    fn retire(&mut self, name: &RoomName, winner: MemberId, epoch: Epoch) {
        if let Some(first) = self.state.starting.remove(name).and_then(|epochs| epochs.into_iter().next()) {
            self.state.moved_while_starting.insert((name.clone(), first), (winner.clone(), epoch.clone()));
        }

        if let Some(slot) = self.state.rooms.remove(name) {
            self.context.served.remove(name);
            slot.moved_to.send_replace(Some(winner.clone()));
            self.state.retired.insert(slot.actor.get_id(), slot.key);

            let peers = self.context.peers.of_room(slot.key).into_iter().map(|(peer, entry)| (peer, entry.sid));
            self.context.former_peers.lock().add(name, slot.key, peers);
            if slot.actor.cast(RoomMessage::Input(RoomInput::ServedElsewhere { winner, epoch })).is_err() {
                self.actor_ended(slot.actor.get_id(), None);
            }
        }
    }

    /// Cleans up after a room or participant that ended or failed.
    fn actor_ended(&mut self, id: ActorId, failure: Option<&str>) {
        if let Some(failure) = failure {
            self.record_failure(id, failure);
        }

        if let Some((name, slot)) = self.state.remove(id) {
            self.context.rooms.remove(&slot.key);
            self.context.backhauls.remove_room(slot.key);
            self.context.served.remove(&name);
            self.context.send_to_egress(EgressCommand::RoomClosed { room: slot.key, is_elsewhere: false });
            // Placement lives as long as the supervisor.
            let _ = self.placement.cast(PlacementMessage::Input(Input::RoomEnded { room: name }));
            self.end_participants_of(slot.key);
        } else if let Some(key) = self.state.retired.remove(&id) {
            self.context.rooms.remove(&key);
            self.context.former_peers.lock().remove(key);
            self.context.backhauls.remove_room(key);
            self.end_participants_of(key);
        } else if let Some(entry) = self.context.forget_participant(id, false)
            && let Some(room) = self.context.rooms.get(&entry.room)
        {
            let _ = room.actor.cast(RoomMessage::from_endpoint(
                entry.sid,
                FromEndpoint::Left { reason: DisconnectReason::UnknownReason },
            ));
        }
    }

    /// Logs and counts a failed actor, and adds it to the journal.
    fn record_failure(&self, id: ActorId, failure: &str) {
        let context = &self.context;
        let room_of = |key: RoomKey| context.rooms.get(&key).map(|room| room.name.clone());
        let participant = context.participants.get(&id).map(|entry| entry.room);
        let (kind, count, room) = match participant {
            Some(room) => ("participant", &context.failures.participants, room_of(room)),
            None => ("room", &context.failures.rooms, self.state.key_of(id).and_then(room_of)),
        };
        count.fetch_add(1, Ordering::Relaxed);
        metrics::counter!("starling_actors_failures_total", "kind" => kind).increment(1);
        tracing::error!(kind, room = room.as_deref(), %failure, "actor failed");

        let to = Some(context.me.node_id.clone());
        let why = Some(failure.to_owned());
        let facts = EventFacts { room, to, action: Some(kind.to_owned()), why, ..EventFacts::default() };
        context.journal.record(EventKind::Failed, facts);
    }

    /// Participants of a failed room join again. After a regular end, none are left.
    fn end_participants_of(&self, room: RoomKey) {
        for entry in self.context.participants.iter().filter(|entry| entry.room == room) {
            let _ = entry.actor.cast(ParticipantMessage::RoomFailed);
        }
    }
}

/// Forwards a view only if the living nodes, their draining state or their ability to take rooms changed, or if a link has come up,
/// which a witness needs. Other changes are frequent and do not matter to rooms.
async fn forward_views(mut view: watch::Receiver<Arc<View>>, supervisor: ActorRef<SupervisorMessage>) {
    let mut known = BTreeMap::new();
    let mut known_links = BTreeSet::new();
    loop {
        let seen = Arc::clone(&view.borrow_and_update());
        let of = |member: &starling_cluster::member::Member| {
            (member.id.clone(), (member.takes_rooms(), member.state == MemberState::Draining))
        };
        let living: BTreeMap<_, _> = seen.living().map(of).collect();
        let linked = seen.living().filter(|member| member.link == LinkState::Up);
        let links: BTreeSet<_> = linked.map(|member| member.id.clone()).collect();
        if living != known || !links.is_subset(&known_links) {
            known = living;
            known_links = links;
            if supervisor.cast(SupervisorMessage::View(seen)).is_err() {
                return;
            }
        }

        if view.changed().await.is_err() {
            return;
        }
    }
}
