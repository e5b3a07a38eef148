//! Replica store: keeps replicas of other nodes' rooms, and forwards the messages of other replica stores to this node's rooms.

use crate::continuity::replication::message::{ReplicaStoreMessage, TakenReplica};
use crate::continuity::replication::wire::REPLICATION;
use crate::local_rooms::LocalRooms;
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::session::Admission;
use bytes::Bytes;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CastError, Urgency};
use starling_jobs::policy::ROOMS;
use starling_placement::Input;
use starling_placement::PrepareRefusal;
use starling_protocol::RoomName;
use starling_room_logic::continuity::wire::Message;
use starling_room_logic::{EarlyMessages, ReplicaEffect, Replicas, RoomInput};
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::{forward_changes, respond};
use starling_runtime::clock;
use starling_runtime::encoding::{decode, encode};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Instant;

/// Messages of other replica stores that wait for rooms of this node. Further ones are dropped and counted.
pub(crate) const RECEIPTS_WAITING_MAX: usize = 16_384;

/// Actor around [`Replicas`].
#[derive(Debug)]
pub(crate) struct ReplicaStoreActor;

/// Arguments of the replica store.
#[derive(Debug)]
pub(crate) struct ReplicaStoreArguments {
    pub context: Arc<LocalRooms>,
    pub placement: ActorRef<PlacementMessage>,
}

/// State of the running replica store.
#[derive(Debug)]
pub(crate) struct RunningReplicaStore {
    replicas: Replicas,
    early: EarlyMessages<(MemberId, Message)>,
    context: Arc<LocalRooms>,
    placement: ActorRef<PlacementMessage>,
    receipts: Arc<AtomicUsize>,
    alarm: Alarm,
    is_minority: bool,
}

impl Actor for ReplicaStoreActor {
    type Msg = ReplicaStoreMessage;
    type State = RunningReplicaStore;
    type Arguments = ReplicaStoreArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<ReplicaStoreMessage>,
        arguments: ReplicaStoreArguments,
    ) -> Result<RunningReplicaStore, ActorProcessingErr> {
        let ReplicaStoreArguments { context, placement } = arguments;
        forward_changes(context.cluster.view(), myself, ReplicaStoreMessage::View);
        let receipts = Arc::default();
        let replicas = Replicas::default();
        let early = EarlyMessages::default();
        let alarm = Alarm::default();
        Ok(RunningReplicaStore { replicas, early, context, placement, receipts, alarm, is_minority: false })
    }

    async fn handle(
        &self,
        myself: ActorRef<ReplicaStoreMessage>,
        message: ReplicaStoreMessage,
        replica_store: &mut RunningReplicaStore,
    ) -> Result<(), ActorProcessingErr> {
        let now = clock::now();
        match message {
            ReplicaStoreMessage::Received { from, body, admission } => {
                replica_store.hear(from, &body);
                drop(admission);
            }
            ReplicaStoreMessage::Fetch { from, room, started, reply } => {
                let replica = match started {
                    Some(started) => replica_store.replicas.fetch_before(&room, &started, &from),
                    None => replica_store.replicas.fetch(&room),
                };
                respond(reply, replica);
            }
            ReplicaStoreMessage::PrepareMigration { room, epoch, from } => {
                replica_store.replicas.prepare_migration(&room, &epoch, &from, now)
            }
            ReplicaStoreMessage::CancelMigration { room, epoch } => {
                replica_store.replicas.end_migration(&room, &epoch, false)
            }
            ReplicaStoreMessage::KeepDeparted(room) => replica_store.replicas.keep_departed(*room, now),
            ReplicaStoreMessage::TakeReplica { room, is_rescued, reply } => {
                replica_store.early.expect(&room, now);
                let loss = replica_store.replicas.loss(&room, now);
                let replica = replica_store.replicas.take(&room, is_rescued);
                // The supervisor may have stopped waiting and started the room without a replica.
                let _ = reply.send(TakenReplica { replica, loss });
            }
            ReplicaStoreMessage::RoomStarted { room } => {
                for (from, message) in replica_store.early.take(&room) {
                    replica_store.pass_on(&room, from, message);
                }
            }
            ReplicaStoreMessage::Held { name, reply } => {
                respond(reply, replica_store.replicas.held(name.as_ref(), now))
            }
            ReplicaStoreMessage::Describe { reply } => respond(reply, replica_store.replicas.describe(now)),
            ReplicaStoreMessage::View(view) => replica_store.follow_view(&view, now),
            ReplicaStoreMessage::Wake => {
                replica_store.alarm.clear();
                if replica_store.is_minority {
                    replica_store.follow_view(replica_store.context.reach.get().view(), now);
                }
                replica_store.replicas.tick(now);
                replica_store.forget_early(now);
            }
        }

        replica_store.perform();
        let deadlines = [replica_store.replicas.next_deadline(), replica_store.early.next_deadline()];
        replica_store.alarm.set(deadlines.into_iter().flatten().min(), &myself, || ReplicaStoreMessage::Wake);
        Ok(())
    }
}

impl RunningReplicaStore {
    fn follow_view(&mut self, view: &View, now: Instant) {
        self.is_minority = self.context.reach.get().is_minority(&ROOMS);
        if self.is_minority {
            self.replicas.wait_for_hosts(now);
        } else {
            self.replicas.view_changed(view, now);
        }
    }

    /// Handles a message from another node: those of hosts go to the replicas, and all others to this node's rooms.
    fn hear(&mut self, from: MemberId, body: &Bytes) {
        let message = match decode::<Message>(body) {
            Ok(message) => message,
            Err(error) => {
                dropped("unreadable");
                tracing::warn!(%from, %error, "replication message dropped");
                return;
            }
        };

        if !message.is_for_replica_store() {
            let room = message.room().to_owned();
            self.pass_on(&room, from, message);
        } else if let Err(refusal) = self.replicas.receive(&from, message, clock::now()) {
            dropped("refused");
            tracing::debug!(host = %from, %refusal, "replica of a room not stored");
        }
    }

    /// Forwards a message to its room. If the room does not run here, replicas of it are dropped, and late data waits for the
    /// room to start. So does a request for the document of a room that is starting: the next migration may have begun already.
    fn pass_on(&mut self, room: &RoomName, from: MemberId, message: Message) {
        let Some(actor) = self.context.served_room(room) else {
            let is_starting = self.early.expects(room) || self.replicas.is_prepared(room);
            let waits = match message {
                Message::LateData { .. } => true,
                Message::NeedSnapshot { .. } => is_starting,
                _ => false,
            };

            if waits {
                if self.early.keep(room, (from, message), clock::now()).is_err() {
                    dropped("overload");
                }
            } else if let Some(answer) = message.not_here() {
                // A replica whose store does not receive this is dropped there by its age.
                let _ = self.cast(&from, &answer);
            }
            return;
        };

        let Some(admission) = Admission::take(&self.receipts, RECEIPTS_WAITING_MAX) else {
            dropped("overload");
            return;
        };
        let _ =
            actor.cast(RoomMessage::Admitted(RoomInput::Replication { from, message: Box::new(message) }, admission));
    }

    fn forget_early(&mut self, now: Instant) {
        for _ in 0..self.early.tick(now) {
            dropped("room_gone");
        }
    }

    fn perform(&mut self) {
        loop {
            let effects = self.replicas.take_effects();
            if effects.is_empty() {
                break;
            }
            for effect in effects {
                self.act(effect);
            }
        }

        let (replicas, bytes) = self.replicas.size();
        metrics::gauge!("starling_rooms_copies").set(replicas as f64);
        metrics::gauge!("starling_rooms_copies_bytes").set(bytes as f64);
    }

    fn act(&mut self, effect: ReplicaEffect) {
        // Placement runs as long as the replica store.
        match effect {
            ReplicaEffect::Send { to, message } => {
                let sent = self.cast(&to, &message).is_ok();
                if !sent && let Message::NeedSnapshot { room, epoch } = &message {
                    self.replicas.end_migration(room, epoch, true);
                }
            }
            ReplicaEffect::Orphaned { room, epoch, host } => {
                tracing::info!(%room, %epoch, %host, "host of a replicated room is gone");
                let _ = self.placement.cast(PlacementMessage::Input(Input::Orphaned { room, epoch, host }));
            }
            ReplicaEffect::Prepared { room, epoch } => {
                let _ = self.placement.cast(PlacementMessage::Input(Input::Prepared { room, epoch }));
            }
            ReplicaEffect::PrepareFailed { room, epoch } => {
                let _ = self.placement.cast(PlacementMessage::Input(Input::PrepareRefused {
                    room,
                    epoch,
                    why: PrepareRefusal::Failed,
                }));
            }
        }
    }

    fn cast(&self, to: &MemberId, message: &Message) -> Result<(), CastError> {
        // These messages never exceed the size limit.
        let body = encode(message).unwrap_or_default();
        self.context.cluster.cast(to, REPLICATION.topic, Urgency::Needed, body).inspect_err(|_| dropped("unsent"))
    }
}

fn dropped(reason: &'static str) {
    metrics::counter!("starling_rooms_document_messages_dropped_total", "reason" => reason).increment(1);
}
