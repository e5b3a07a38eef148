//! Source of a migration, room actor: freezes the room, sends its clients away and forwards what arrives late. Steps 3, 4 and
//! 10 of the list in `mod.rs`. A host that loses a conflict starts at step 4.

use crate::calls::wire::HostReply;
use crate::node_context::NodeContext;
use crate::participant::{ParticipantMessage, ToParticipant};
use crate::placement::PlacementMessage;
use crate::recording::EgressCommand;
use crate::replication::message::MERGE_TIMEOUT;
use crate::replication::wire::CHANNELS;
use crate::replication::wire::{Call, LateMessage, Message, REPLICATION};
use crate::replication::{Document, ReplicaStoreMessage};
use crate::room::actor::RunningRoom;
use crate::room::message::{RoomCommand, RoomMessage};
use crate::room::replica::encode_within_limit;
use bytes::Bytes;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_media::codec::Channel;
use starling_placement::Epoch;
use starling_placement::limits::FREEZE_TIMEOUT;
use starling_protocol::livekit::DisconnectReason;
use starling_runtime::blob::Blob;
use starling_runtime::calls::respond;
use starling_runtime::clock;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

/// Time for which a source forwards media after its room has left, for clients that have not resumed at the target yet.
pub(crate) const LINGER: Duration = Duration::from_secs(10);
/// Data messages in one message between nodes. Further ones go into the next.
pub(crate) const LATE_MESSAGES_MAX: usize = 64;

/// Progress of a room that leaves this node.
#[derive(Debug)]
pub(crate) enum MigrationStage {
    Serving,
    /// The room queues messages that would change it. `until` is `None` once placement was sent the result.
    Frozen {
        epoch: Epoch,
        until: Option<Instant>,
        target_caught_up: bool,
        queued: VecDeque<RoomMessage>,
    },
    /// `winner` is the host. The source transfers sessions, or after a conflict waits for the merge.
    Leaving {
        winner: MemberId,
        epoch: Epoch,
        queued: VecDeque<RoomMessage>,
    },
    /// All participants were sent to `winner`. Media is still forwarded for clients that have not left yet.
    Gone {
        winner: MemberId,
        epoch: Epoch,
        until: Instant,
    },
}

impl RunningRoom {
    /// Queues or drops messages that a leaving room does not handle. Returns a message that is to be handled now.
    pub(crate) fn hold_back(&mut self, message: RoomMessage) -> Option<RoomMessage> {
        let waits = matches!(
            message,
            RoomMessage::Join { .. }
                | RoomMessage::From { .. }
                | RoomMessage::Data { .. }
                | RoomMessage::ChannelOpened { .. }
                | RoomMessage::Api(_)
                | RoomMessage::Agent(_)
                | RoomMessage::Forward(_)
                | RoomMessage::Merge { .. }
                | RoomMessage::Relocate { .. }
                | RoomMessage::RecordingWebhook { .. }
        );
        match &mut self.replica.stage {
            MigrationStage::Serving => Some(message),
            MigrationStage::Frozen { queued, .. } | MigrationStage::Leaving { queued, .. } if waits => {
                queued.push_back(message);
                None
            }
            MigrationStage::Frozen { .. } | MigrationStage::Leaving { .. } => Some(message),
            MigrationStage::Gone { .. } => match message {
                RoomMessage::Data { sid, channel, payload, .. } => {
                    self.send_late([(sid, channel, payload)]);
                    None
                }
                RoomMessage::Api(command) => {
                    refuse_call(*command);
                    None
                }
                // Clients and callers repeat these at the new host.
                RoomMessage::Join { .. }
                | RoomMessage::Agent(_)
                | RoomMessage::Forward(_)
                | RoomMessage::Merge { .. } => None,
                RoomMessage::ChannelOpened { .. } | RoomMessage::Speakers { .. } => None,
                other => Some(other),
            },
        }
    }

    /// Step 3: stops all changes and sends the last version to the target.
    pub(crate) fn freeze(&mut self, to: MemberId, epoch: Epoch, now: Instant) {
        // Data messages that wait for an earlier one belong into that version.
        for sid in self.participants.keys() {
            self.state.flush_reorder_buffer(sid, now);
        }
        self.stream(now);
        if !self.replica.is_serving() || !self.replica.replicator.begin_migration(&to) {
            self.report_failure(epoch);
            return;
        }
        self.context.webhook_queue.push(self.state.stop_webhooks());
        self.replica.stage = MigrationStage::Frozen {
            epoch,
            until: Some(now + FREEZE_TIMEOUT),
            target_caught_up: false,
            queued: VecDeque::new(),
        };
    }

    /// The room stays here. Returns the queued messages.
    pub(crate) fn thaw(&mut self, epoch: &Epoch) -> VecDeque<RoomMessage> {
        self.continue_participants();
        if !matches!(&self.replica.stage, MigrationStage::Frozen { epoch: frozen, .. } if frozen == epoch) {
            return VecDeque::new();
        }
        self.replica.replicator.end_migration();
        self.state.resend_webhooks();
        match std::mem::replace(&mut self.replica.stage, MigrationStage::Serving) {
            MigrationStage::Frozen { queued, .. } => queued,
            _ => VecDeque::new(),
        }
    }

    pub(crate) fn report_failure(&self, epoch: Epoch) {
        // Placement runs as long as any room.
        let _ = self.placement.cast(PlacementMessage::FreezeFailed { room: self.state.room.name.clone(), epoch });
    }

    /// Step 4: `winner` serves the room. If it has the last version, the sessions migrate. Otherwise, after a conflict, it
    /// merges this host's document first.
    pub(crate) fn served_elsewhere(&mut self, winner: MemberId, epoch: Epoch, myself: &ActorRef<RoomMessage>) {
        let stage = std::mem::replace(&mut self.replica.stage, MigrationStage::Serving);
        let (target_has_all, queued) = match stage {
            MigrationStage::Frozen { epoch: frozen, target_caught_up, queued, .. } => {
                (frozen == epoch && target_caught_up, queued)
            }
            MigrationStage::Serving => (false, VecDeque::new()),
            // The room is leaving already.
            stage @ (MigrationStage::Leaving { .. } | MigrationStage::Gone { .. }) => {
                self.replica.stage = stage;
                return;
            }
        };
        self.replica.replicator.end_migration();
        self.context.webhook_queue.push(self.state.stop_webhooks());
        self.replica.stage = MigrationStage::Leaving { winner: winner.clone(), epoch: epoch.clone(), queued };
        // The replica store keeps the document in case `winner` is lost before other nodes have a replica.
        let (room, document) = (self.state.room.name.clone(), Box::new(self.state.document()));
        let left = ReplicaStoreMessage::KeepDeparted { room, epoch: epoch.clone(), winner: winner.clone(), document };
        // The replica store runs as long as any room.
        let _ = self.replica_store.cast(left);
        if target_has_all && self.context.config.handover {
            self.ask_target(winner, epoch, myself);
            return;
        }
        if target_has_all {
            self.send_clients_away(clock::now());
            return;
        }
        let (context, myself) = (Arc::clone(&self.context), myself.clone());
        let (room, document) = (self.state.room.name.clone(), Box::new(self.state.document()));
        tokio::spawn(async move {
            merge_into(&context, &winner, room, epoch, document).await;
            let _ = myself.cast(RoomMessage::Merged);
        });
    }

    /// Step 10 for all participants.
    pub(crate) fn send_clients_away(&mut self, now: Instant) {
        self.send_clients_away_except(&BTreeSet::new(), now);
    }

    /// Step 10: sends `Leave{RESUME}` to all clients, except those of `transferred` sessions: `transfer_sessions` has already
    /// notified them, also if the target did not import the session.
    pub(crate) fn send_clients_away_except(&mut self, transferred: &BTreeSet<String>, now: Instant) {
        let stage = std::mem::replace(&mut self.replica.stage, MigrationStage::Serving);
        let MigrationStage::Leaving { winner, epoch, queued } = stage else {
            self.replica.stage = stage;
            return;
        };
        let until = if self.participants.is_empty() { now } else { now + LINGER };
        self.replica.stage = MigrationStage::Gone { winner, epoch, until };
        self.state.retire();
        self.context.send_to_egress(EgressCommand::RoomClosed { room: self.state.key, is_elsewhere: true });
        for (_, present) in self.participants.iter().filter(|(sid, _)| !transferred.contains(*sid)) {
            let reason = DisconnectReason::Migration;
            // The participant may have ended.
            let _ = present.actor.cast(ParticipantMessage::Room(Box::new(ToParticipant::ResumeElsewhere { reason })));
        }
        let late = queued.into_iter().filter_map(|message| match message {
            RoomMessage::Data { sid, channel, payload, .. } => Some((sid, channel, payload)),
            RoomMessage::From { sid, message } => {
                self.state.handle_participant(&sid, *message, now);
                None
            }
            // The new host's document does not have this event.
            RoomMessage::RecordingWebhook { recording, event } => {
                self.context.keep_recording_webhook(&recording, None, *event);
                None
            }
            RoomMessage::Api(command) => {
                refuse_call(*command);
                None
            }
            // Callers repeat their requests at the new host.
            _ => None,
        });
        let late: Vec<_> = late.collect();
        self.send_late(late);
    }

    /// Forwards data messages that arrived late to the new host.
    fn send_late(&self, late: impl IntoIterator<Item = (String, Channel, Bytes)>) {
        let MigrationStage::Gone { winner, epoch, .. } = &self.replica.stage else { return };
        let message = |(sid, channel, payload): (String, Channel, Bytes)| {
            let channel = CHANNELS.iter().position(|known| *known == channel)?;
            Some(LateMessage { sid, channel: u8::try_from(channel).ok()?, payload: Blob::from(payload) })
        };
        let messages: Vec<LateMessage> = late.into_iter().filter_map(message).collect();
        for messages in messages.chunks(LATE_MESSAGES_MAX) {
            let (room, epoch, messages) = (self.state.room.name.clone(), epoch.clone(), messages.to_vec());
            let count = messages.len() as u64;
            if self.cast(winner, &Message::LateData { room, epoch, messages }).is_err() {
                metrics::counter!("starling_rooms_late_messages_lost_total").increment(count);
            }
        }
    }
}

/// Replies that a call was not applied. Its caller repeats it at the new host.
fn refuse_call(command: RoomCommand) {
    if let RoomCommand::Call { reply, .. } = command {
        respond(reply, HostReply::NotHere);
    }
}

/// Sends this node's document of a room to `winner`, which merges it into its own.
pub(crate) async fn merge_into(
    context: &NodeContext,
    winner: &MemberId,
    room: String,
    epoch: Epoch,
    document: Box<Document>,
) {
    let body = encode_within_limit(Call::Merge { room: room.clone(), epoch, document }, |call| match call {
        Call::Merge { document, .. } => Some(document),
        Call::Fetch { .. } => None,
    });
    if let Some(body) = body
        && let Err(error) = context.cluster.call(winner, REPLICATION, body, MERGE_TIMEOUT).await
    {
        tracing::info!(%room, %winner, %error, "room document not merged by the new host");
    }
}
