//! The actor around the placement core. It feeds messages to the core and executes the effects.

use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::placement::journal::of_placement;
use crate::placement::message::PlacementMessage;
use crate::placement::state::Callers;
use crate::room::message::RoomMessage;
use crate::supervisor::message::SupervisorMessage;
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{ClusterHandle, Urgency};
use starling_placement::{
    AttachRefusal, BalanceReport, DrainMove, Effect, Epoch, Input, LocateError, Located, Message, MoveRefusal,
    PlacementCore, PlacementEvent, PlacementSettings,
};
use starling_protocol::RoomName;
use starling_room_logic::RoomInput;
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::forward_changes;
use starling_runtime::calls::respond;
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_runtime::journal::Journal;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time limit of requests to the placement actor. It exceeds `LOCATE_TIMEOUT` (15 s), after which the core itself answers
/// with an error.
pub const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(16);
/// Requests that may wait for placement. Beyond the limit, further ones are refused.
pub(crate) const PLACEMENT_CALLERS_MAX: usize = 16_384;

/// Actor that runs the placement core.
#[derive(Debug)]
pub(crate) struct PlacementActor;

/// Start arguments of the placement actor.
#[derive(Debug)]
pub(crate) struct PlacementArguments {
    pub peers: Arc<dyn ClusterHandle>,
    pub settings: PlacementSettings,
    pub journal: Arc<Journal>,
}

/// State of the placement actor.
#[derive(Debug)]
pub(crate) struct Placement {
    core: PlacementCore,
    peers: Arc<dyn ClusterHandle>,
    supervisor: Option<ActorRef<SupervisorMessage>>,
    replica_store: Option<ActorRef<ReplicaStoreMessage>>,
    locates: Callers<RpcReplyPort<Result<Located, LocateError>>>,
    attaches: Callers<RpcReplyPort<Result<Epoch, AttachRefusal>>>,
    moves: Callers<RpcReplyPort<Result<Located, MoveRefusal>>>,
    rebalances: Callers<RpcReplyPort<BalanceReport>>,
    drain_lists: Callers<RpcReplyPort<Vec<DrainMove>>>,
    /// Next removal of callers that no longer wait.
    remove_closed_at: Instant,
    effects: Vec<Effect>,
    journal: Arc<Journal>,
    alarm: Alarm,
}

impl Actor for PlacementActor {
    type Msg = PlacementMessage;
    type State = Placement;
    type Arguments = PlacementArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<PlacementMessage>,
        arguments: PlacementArguments,
    ) -> Result<Placement, ActorProcessingErr> {
        let PlacementArguments { peers, settings, journal } = arguments;
        let mut view = peers.view();
        let first = Arc::clone(&view.borrow_and_update());
        let mut placement = Placement {
            core: PlacementCore::new(first.me.clone(), settings, Ids::random().seed()),
            peers,
            supervisor: None,
            replica_store: None,
            locates: Callers::new(PLACEMENT_CALLERS_MAX),
            attaches: Callers::new(PLACEMENT_CALLERS_MAX),
            moves: Callers::new(PLACEMENT_CALLERS_MAX),
            rebalances: Callers::new(PLACEMENT_CALLERS_MAX),
            drain_lists: Callers::new(PLACEMENT_CALLERS_MAX),
            remove_closed_at: clock::now() + PLACEMENT_TIMEOUT,
            effects: Vec::new(),
            journal,
            alarm: Alarm::default(),
        };
        placement.handle_input(Input::View(first), clock::now());
        placement.perform(&myself);
        forward_changes(view, myself, |view| PlacementMessage::Input(Input::View(view)));

        Ok(placement)
    }

    async fn handle(
        &self,
        myself: ActorRef<PlacementMessage>,
        message: PlacementMessage,
        placement: &mut Placement,
    ) -> Result<(), ActorProcessingErr> {
        placement.handle_message(message, clock::now());
        placement.perform(&myself);
        Ok(())
    }
}

impl Placement {
    fn handle_input(&mut self, input: Input, now: Instant) {
        self.core.handle(input, now, &mut self.effects);
    }

    fn handle_message(&mut self, message: PlacementMessage, now: Instant) {
        match message {
            PlacementMessage::Locate { room, create, hints, failed_host, reply } => match self.locates.add(reply) {
                Ok(request) => self.handle_input(Input::Locate { request, room, create, hints, failed_host }, now),
                Err(reply) => {
                    respond(reply, Err(LocateError::Unavailable { why: "too many joins wait for placement".into() }))
                }
            },
            PlacementMessage::Attach { room, epoch, reply } => match self.attaches.add(reply) {
                Ok(request) => self.handle_input(Input::Attach { request, room, epoch }, now),
                Err(reply) => respond(reply, Err(AttachRefusal::NotHere)),
            },
            PlacementMessage::Move { room, to, cause, reply } => match self.moves.add(reply) {
                Ok(request) => self.handle_input(Input::Move { request, room, to, cause }, now),
                Err(reply) => {
                    let why = "too many moves wait for placement".to_owned();
                    let _ = reply.send(Err(MoveRefusal::Aborted { why }));
                }
            },
            // A caller beyond the limit is dropped, and so gets an error.
            PlacementMessage::Rebalance { is_preview, reply } => {
                if let Ok(request) = self.rebalances.add(reply) {
                    self.handle_input(Input::Rebalance { request, is_preview }, now);
                }
            }
            PlacementMessage::ListDrainMoves { is_preview, reply } => {
                if let Ok(request) = self.drain_lists.add(reply) {
                    self.handle_input(Input::ListDrainMoves { request, is_preview }, now);
                }
            }
            PlacementMessage::Input(input) => self.handle_input(input, now),
            PlacementMessage::Bind { supervisor, replica_store } => {
                self.supervisor = Some(supervisor);
                self.replica_store = Some(replica_store);
            }

            PlacementMessage::Received { from, message, admission } => {
                drop(admission);
                self.handle_input(Input::Received { from, message: *message }, now);
            }

            PlacementMessage::Unconfirmed { reply } => respond(reply, self.core.unconfirmed(now)),
            PlacementMessage::Inspect { reply } => respond(reply, self.core.snapshot()),
            PlacementMessage::Wake => {
                self.alarm.clear();
                self.handle_input(Input::Tick, now);
            }
        }

        if self.remove_closed_at <= now {
            self.remove_closed_callers(now);
        }
    }

    /// Removes callers that no longer wait for a reply.
    fn remove_closed_callers(&mut self, now: Instant) {
        self.remove_closed_at = now + PLACEMENT_TIMEOUT;
        for request in self.locates.take_closed(RpcReplyPort::is_closed) {
            self.handle_input(Input::Cancel { request }, now);
        }
        self.attaches.take_closed(RpcReplyPort::is_closed);
        self.moves.take_closed(RpcReplyPort::is_closed);
    }

    fn perform(&mut self, myself: &ActorRef<PlacementMessage>) {
        // Effects that follow from these effects are executed in the same pass.
        let mut effects = VecDeque::from(std::mem::take(&mut self.effects));
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Send { to, message, urgency } => self.send(&to, &message, urgency),
                // Callers that timed out need no reply.
                Effect::Located { request, result } => {
                    let _ = self.locates.take(request).map(|reply| reply.send(result));
                }
                Effect::Attached { request, result } => {
                    let _ = self.attaches.take(request).map(|reply| reply.send(result));
                }
                Effect::StartRoom { room, epoch, replica_at } => {
                    self.send_to_supervisor(SupervisorMessage::Start { name: room, epoch, replica_at });
                }
                Effect::AdoptEpoch { room, epoch } => {
                    tracing::info!(%room, %epoch, "room continues under a new epoch");
                    self.send_to_room(room, RoomMessage::Input(RoomInput::Adopt(epoch)));
                }
                Effect::Retire { room, winner, epoch } => {
                    tracing::info!(%room, %winner, %epoch, "room retires, its participants move to the winner");
                    self.send_to_supervisor(SupervisorMessage::Retire { name: room, winner, epoch });
                }
                Effect::PrepareRoom { room, epoch, from } => {
                    self.send_to_replica_store(ReplicaStoreMessage::PrepareMigration { room, epoch, from })
                }
                Effect::DropPrepared { room, epoch } => {
                    self.send_to_replica_store(ReplicaStoreMessage::CancelMigration { room, epoch })
                }
                Effect::ServeRoom { room, epoch } => {
                    self.send_to_supervisor(SupervisorMessage::Arrive { name: room, epoch });
                }
                Effect::FreezeRoom { room, to, epoch } => self.send_to_room(room, RoomMessage::Freeze { to, epoch }),
                Effect::ThawRoom { room, epoch } => self.send_to_room(room, RoomMessage::Input(RoomInput::Thaw(epoch))),
                Effect::Moved { request, result } => {
                    let _ = self.moves.take(request).map(|reply| reply.send(result));
                }
                Effect::Rebalanced { request, report } => {
                    let _ = self.rebalances.take(request).map(|reply| reply.send(report));
                }
                Effect::DrainMoves { request, moves } => {
                    let _ = self.drain_lists.take(request).map(|reply| reply.send(moves));
                }
                Effect::Drained => tracing::info!("drain: this node hosts no rooms any more"),
                Effect::Event(event) => {
                    log_event(&event);
                    if let Some((kind, facts)) = of_placement(&event) {
                        self.journal.record(kind, facts);
                    }
                }
            }

            effects.extend(self.effects.drain(..));
        }

        self.alarm.set(self.core.next_deadline(), myself, || PlacementMessage::Wake);
    }

    fn send(&self, to: &MemberId, message: &Message, urgency: Urgency) {
        let sent = match message.encode() {
            Ok(body) => self.peers.cast(to, crate::placement::PLACEMENT.topic, urgency, body.into()).is_ok(),
            Err(error) => {
                tracing::error!(%error, "placement message cannot be encoded");
                false
            }
        };

        if !sent {
            metrics::counter!("starling_placement_messages_unsent_total").increment(1);
        }
    }

    fn send_to_room(&self, name: RoomName, message: RoomMessage) {
        self.send_to_supervisor(SupervisorMessage::Forward { name, message: Box::new(message) });
    }

    /// The replica store is set before the first migration and lives as long as placement.
    fn send_to_replica_store(&self, message: ReplicaStoreMessage) {
        if let Some(replica_store) = &self.replica_store {
            let _ = replica_store.cast(message);
        }
    }

    /// The supervisor is set before the first room is requested and lives as long as placement.
    fn send_to_supervisor(&self, message: SupervisorMessage) {
        if let Some(supervisor) = &self.supervisor {
            let _ = supervisor.cast(message);
        }
    }
}

/// Logs and counts a placement event.
fn log_event(event: &PlacementEvent) {
    let name = match event {
        PlacementEvent::Placed { room, host, epoch, .. } => {
            tracing::debug!(%room, %host, %epoch, "room placed");
            "placed"
        }
        PlacementEvent::Replaced { room, from, host, epoch, .. } => {
            tracing::info!(%room, %from, %host, %epoch, "room placed on another node because its host is gone");
            "replaced"
        }
        PlacementEvent::Conflict { room, winner, loser, epoch } => {
            tracing::warn!(%room, %winner, %loser, %epoch, "two nodes hosted one room, the loser retires");
            "conflict"
        }
        PlacementEvent::Moved { room, from, host, epoch, cause, copied, frozen } => {
            tracing::info!(%room, %from, %host, %epoch, %cause, ?copied, ?frozen, "room moved");
            "moved"
        }
        PlacementEvent::MoveAborted { room, from, to, why } => {
            metrics::counter!("starling_placement_moves_aborted_total", "reason" => why.label()).increment(1);
            tracing::info!(%room, %from, %to, %why, "room not moved");
            "move_aborted"
        }
        PlacementEvent::NotDrained { room, source, why } => {
            tracing::debug!(%room, %source, %why, "room cannot leave the draining node yet");
            "not_drained"
        }
        PlacementEvent::Rescued { room, host, replica_at, waited, .. } => {
            tracing::info!(%room, %host, %replica_at, ?waited, "room runs again after its host failed");
            let from = if host == replica_at { "own" } else { "fetched" };
            metrics::histogram!("starling_placement_rescue_seconds", "copy" => from).record(waited.as_secs_f64());
            metrics::histogram!("starling_placement_rescue_duration_seconds", "copy" => from)
                .record(waited.as_secs_f64());
            "rescued"
        }
        PlacementEvent::Lost { room, from, participants } => {
            tracing::warn!(%room, %from, participants, "room is lost with its host: no node has reported a replica");
            "lost"
        }
        PlacementEvent::HostFailed { host } => {
            tracing::warn!(%host, "host does not answer and receives no new rooms");
            "host_failed"
        }
        PlacementEvent::NeedlessTakeover { room, from } => {
            tracing::warn!(%room, %from, "room was taken from a host that answers again");
            "needless_takeover"
        }
        PlacementEvent::NoCapacity { room, why } => {
            tracing::warn!(%room, %why, "no node can host the room");
            "no_capacity"
        }
        PlacementEvent::EpochTooLow { room, epoch, known } => {
            tracing::debug!(%room, %epoch, known, "placement refused because its epoch is too low");
            "too_low"
        }
        PlacementEvent::Refused { from, why } => {
            tracing::debug!(%from, ?why, "placement message refused");
            "refused"
        }
        PlacementEvent::Full { table } => {
            tracing::warn!(?table, "placement table is full");
            "full"
        }
    };
    metrics::counter!("starling_placement_events_total", "event" => name).increment(1);
}
