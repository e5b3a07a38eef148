//! Replication of this room's document to other nodes: sends the messages of the [`Replicator`], and holds replies to callers
//! until the standby has acknowledged the changes. Replicas of other nodes' rooms are in `replication/replicas.rs`.

use crate::migration::stage::MigrationStage;
use crate::participant::{ParticipantMessage, ToParticipant};
use crate::placement::PlacementMessage;
use crate::replication::Document;
use crate::replication::replicator::{Failure, Replicator, ReplicatorEffect};
use crate::replication::wire::CHANNELS;
use crate::replication::wire::{LateMessage, Message, REPLICATION};
use crate::room::actor::RunningRoom;
use crate::room::call_outputs::CallOutputs;
use crate::room::message::RoomMessage;
use bytes::Bytes;
use ractor::{ActorRef, RpcReplyPort};
use serde::Serialize;
use starling_cluster::View;
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CastError, Urgency};
use starling_placement::{Epoch, standby};
use starling_runtime::clock;
use starling_runtime::encoding::{WireError, encode};
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Replies of one room that wait for an acknowledgement. Beyond the limit, the oldest is sent at once and counted.
pub(crate) const HELD_REPLIES_MAX: usize = 4_096;
/// Messages that wait for a migrating room. Beyond the limit, a frozen room thaws and stays here, and a room that has
/// left already has its clients resume.
pub(crate) const QUEUED_MESSAGES_MAX: usize = 4_096;

type Answer = Box<dyn FnOnce() + Send>;

/// Replication state of a room, with replies that wait for it.
pub(crate) struct Replica {
    pub replicator: Replicator,
    /// Replies that wait until a version is acknowledged.
    held: VecDeque<(u64, Answer)>,
    /// Replies to the current message. They get their version when its changes are replicated.
    answers: Vec<Answer>,
    /// Outputs of calls of the server API that wait for the standby.
    pub call_outputs: CallOutputs,
    pub stage: MigrationStage,
    replicates: Arc<AtomicBool>,
}

impl fmt::Debug for Replica {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Replica");
        fields.field("replicator", &self.replicator).field("held", &self.held.len()).field("stage", &self.stage);
        fields.finish_non_exhaustive()
    }
}

impl Replica {
    pub(crate) fn new(epoch: Epoch, replicates: Arc<AtomicBool>) -> Self {
        let (held, answers) = (VecDeque::new(), Vec::new());
        Self {
            replicator: Replicator::new(epoch),
            held,
            answers,
            call_outputs: CallOutputs::default(),
            stage: MigrationStage::Serving,
            replicates,
        }
    }

    pub(crate) fn is_serving(&self) -> bool {
        matches!(self.stage, MigrationStage::Serving)
    }

    pub(crate) fn standby(&self) -> Option<&MemberId> {
        self.replicator.standby()
    }

    pub(crate) fn lost(&mut self, member: &MemberId, now: Instant) {
        self.replicator.link_lost(member, now);
    }

    pub(crate) fn adopt(&mut self, epoch: Epoch, now: Instant) {
        self.replicator.set_epoch(epoch, now);
    }

    /// The room has ended: followers can delete their replicas.
    pub(crate) fn end(&mut self) {
        self.replicator.end();
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let stage = match &self.stage {
            MigrationStage::Frozen { until, .. } => *until,
            MigrationStage::Gone { until, .. } => Some(*until),
            MigrationStage::Serving | MigrationStage::Leaving { .. } => None,
        };
        let replicator = self.replicator.next_deadline();
        stage.into_iter().chain(replicator).min()
    }
}

impl RunningRoom {
    /// Sends a reply once the standby has the changes of the current message.
    pub(crate) fn answer<T: Send + 'static>(&mut self, reply: RpcReplyPort<T>, answer: T) {
        // A caller that timed out needs no reply.
        self.replica.answers.push(Box::new(move || drop(reply.send(answer))));
    }

    /// Confirms a participant's record once the standby has it.
    pub(crate) fn acknowledge_record(&mut self, sid: &str, number: u64) {
        let Some(actor) = self.participants.get(sid).map(|present| present.actor.clone()) else { return };
        let recorded = ParticipantMessage::Room(Box::new(ToParticipant::Recorded { number }));
        self.replica.answers.push(Box::new(move || drop(actor.cast(recorded))));
    }

    /// Selects the standby after a change of the cluster.
    pub(crate) fn update_standby(&mut self, view: &View, now: Instant) {
        if self.state.retired {
            return;
        }
        let standby = standby(view, &self.state.room.name, &self.context.me);
        self.replica.replicator.view_changed(standby, |member| view.alive(member).is_some(), now);
    }

    /// Handles a message of a follower or of the room's former host.
    pub(crate) fn handle_replica_message(&mut self, from: &MemberId, message: Message, now: Instant) {
        let replicator = &mut self.replica.replicator;
        match message {
            Message::Ack { epoch, version, .. } => replicator.acknowledged(from, &epoch, version, now),
            Message::NeedSnapshot { epoch, .. } => replicator.snapshot_requested(from, &epoch, now),
            Message::KeepOnlyAsStandby { .. } => replicator.migration_cancelled(from, now),
            Message::Refused { known, epoch, .. } => {
                tracing::debug!(room = %self.state.room.name, keeper = %from, ?known, %epoch, "replica refused");
                replicator.refused(from, now);
                if known.is_none() {
                    replicator.exceeds_limits(from);
                }
            }
            Message::LateData { messages, .. } => {
                for LateMessage { sid, channel, payload } in messages {
                    if let Some(channel) = CHANNELS.get(usize::from(channel)) {
                        self.state.data_from(&sid, *channel, &payload.bytes(), now);
                    }
                }
            }
            // Only replica stores receive these.
            Message::Snapshot { .. } | Message::Changes { .. } | Message::Drop { .. } => {}
        }
    }

    /// Handles deadlines of the replication and of a migration.
    pub(crate) fn replicas_due(&mut self, now: Instant) {
        self.replica.replicator.tick(now);
        if let MigrationStage::Frozen { epoch, until, .. } = &mut self.replica.stage
            && until.is_some_and(|until| until <= now)
        {
            *until = None;
            let epoch = epoch.clone();
            self.replica.replicator.end_migration();
            self.report_failure(epoch);
        }
    }

    /// Replicates changes and releases the replies that they allow. Returns queued messages that can be handled now.
    pub(crate) fn replicate(&mut self, myself: &ActorRef<RoomMessage>) -> VecDeque<RoomMessage> {
        let now = clock::now();
        self.stream(now);
        match &self.replica.stage {
            MigrationStage::Gone { until, .. } if *until <= now => {
                self.replica.end();
                self.stream(now);
                myself.stop(None);
            }
            MigrationStage::Frozen { queued, epoch, .. } if queued.len() > QUEUED_MESSAGES_MAX => {
                let epoch = epoch.clone();
                self.report_failure(epoch.clone());
                return self.thaw(&epoch);
            }
            MigrationStage::Leaving { queued, .. } if queued.len() > QUEUED_MESSAGES_MAX && self.outgoing.is_none() => {
                self.send_clients_away(now)
            }
            _ => {}
        }
        VecDeque::new()
    }

    /// Sends changes to the followers, and releases the replies whose changes are acknowledged.
    pub(crate) fn stream(&mut self, now: Instant) {
        if self.replica.replicator.has_followers() {
            let changes = self.state.take_changes();
            self.replica.replicator.changed(&changes, now);
        }
        let version = self.replica.replicator.version();
        let answers = std::mem::take(&mut self.replica.answers);
        self.replica.held.extend(answers.into_iter().map(|answer| (version, answer)));
        while let Some(out) = self.replica.replicator.poll(now) {
            self.apply_replicator_effect(out, now);
        }
        let released = self.replica.replicator.released();
        while let Some((version, _)) = self.replica.held.front() {
            let overflows = self.replica.held.len() > HELD_REPLIES_MAX;
            if *version > released && !overflows {
                break;
            }
            unreplicated(usize::from(*version > released));
            if let Some((_, answer)) = self.replica.held.pop_front() {
                answer();
            }
        }
        self.release_call_outputs();
        self.replica.replicates.store(self.replica.replicator.replicates(), Ordering::Release);
    }

    fn apply_replicator_effect(&mut self, out: ReplicatorEffect, now: Instant) {
        let (room, epoch) = (self.state.room.name.clone(), self.replica.replicator.epoch().clone());
        let (to, sent) = match out {
            ReplicatorEffect::Snapshot { to, version } => {
                let document = Box::new(self.state.document());
                let body =
                    encode_within_limit(
                        Message::Snapshot { room, epoch, version, document },
                        |message| match message {
                            Message::Snapshot { document, .. } => Some(document),
                            _ => None,
                        },
                    );
                let sent = body.map_or(Err(Failure::TooLarge), |body| self.cast_body(&to, body));
                (to, sent)
            }
            ReplicatorEffect::Changes { to, after, version, changes } => {
                let sent = self.cast(&to, &Message::Changes { room, epoch, after, version, changes });
                // A snapshot may be smaller than the accumulated changes.
                (to, sent.map_err(|failure| if failure == Failure::TooLarge { Failure::Congested } else { failure }))
            }
            ReplicatorEffect::Drop { to } => {
                // If this message is lost, the follower deletes its replica by itself.
                let _ = self.cast(&to, &Message::Drop { room, epoch });
                return;
            }
            ReplicatorEffect::Released { unreplicated: count, .. } => {
                unreplicated(count);
                return;
            }
            ReplicatorEffect::TargetCaughtUp { .. } => {
                if let MigrationStage::Frozen { epoch, until, target_caught_up, .. } = &mut self.replica.stage
                    && until.take().is_some()
                {
                    *target_caught_up = true;
                    let epoch = epoch.clone();
                    let _ = self.placement.cast(PlacementMessage::Synced { room, epoch });
                }
                return;
            }
        };
        if let Err(failure) = sent {
            self.replica.replicator.send_failed(&to, failure, now);
        }
    }

    pub(crate) fn cast(&self, to: &MemberId, message: &Message) -> Result<(), Failure> {
        let body = encode(message).map_err(|_| Failure::TooLarge)?;
        self.cast_body(to, body)
    }

    fn cast_body(&self, to: &MemberId, body: Bytes) -> Result<(), Failure> {
        self.context.cluster.cast(to, REPLICATION, Urgency::Needed, body).map_err(|error| match error {
            CastError::Congested(_) => Failure::Congested,
            CastError::NoLink(_) => Failure::NoLink,
            CastError::TooLarge { .. } => Failure::TooLarge,
        })
    }
}

/// Encodes a message that contains a document. Its older reliable messages are dropped until the message fits the limit; `None` if
/// it does not fit without any.
pub(crate) fn encode_within_limit<M: Serialize>(
    mut message: M,
    document: fn(&mut M) -> Option<&mut Document>,
) -> Option<Bytes> {
    loop {
        match encode(&message) {
            Ok(body) => return Some(body),
            Err(WireError::TooLarge { .. }) if document(&mut message).is_some_and(Document::drop_older_messages) => {}
            Err(error) => {
                tracing::warn!(%error, limit = BODY_BYTES_MAX, "room document not sent");
                return None;
            }
        }
    }
}

/// Counts replies that were sent without an acknowledgement of their changes.
fn unreplicated(answers: usize) {
    if answers > 0 {
        metrics::counter!("starling_rooms_acknowledged_unreplicated_total").increment(answers as u64);
    }
}
