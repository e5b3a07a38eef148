//! Replication of the room's document to other nodes, and output commit: outputs wait until the standby has the changes on which they
//! depend. Otherwise a caller could see the result of a change that is then lost with this host.

use crate::continuity::replicas::DEPARTED_DOCUMENT_KEPT;
use crate::continuity::replicator::ReplicatorEffect;
use crate::continuity::wire::Message;
use crate::effect::{RequestId, RoomEffect, RoomReply};
use crate::host::HostedRoom;
use crate::host::stage::late_inputs;
use crate::input::RoomInput;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_placement::{Epoch, standby};
use std::collections::VecDeque;
use std::time::Instant;

/// Outputs of one room that wait for an acknowledgement. Beyond the limit, the oldest reply is sent at once and counted, and the
/// server API is refused.
pub(super) const HELD_OUTPUTS_MAX: usize = 4_096;

/// Outputs in their order, each with the version that it waits for, once that is made.
#[derive(Debug, Default)]
pub(super) struct Held(pub VecDeque<(Option<u64>, RoomEffect)>);

impl Held {
    pub(super) fn push(&mut self, output: RoomEffect) {
        self.0.push_back((None, output));
    }

    /// Has the outputs of the current input wait for this version.
    fn wait_for(&mut self, version: u64) {
        self.0.iter_mut().rev().take_while(|(made, _)| made.is_none()).for_each(|(made, _)| *made = Some(version));
    }

    /// The oldest output with its version, unless that is later than `released`.
    pub(super) fn pop(&mut self, released: u64) -> Option<(u64, RoomEffect)> {
        self.0.pop_front_if(|(made, _)| *made <= Some(released)).map(|(made, output)| (made.unwrap_or(0), output))
    }
}

impl HostedRoom {
    /// The epoch under which this node hosts the room.
    #[must_use]
    pub fn epoch(&self) -> &Epoch {
        self.replicator.epoch()
    }

    /// The node that is to continue the room if this one fails.
    #[must_use]
    pub fn standby(&self) -> Option<&MemberId> {
        self.replicator.standby()
    }

    /// Whether another node replicates the room. If so, sessions hold their outputs until the standby has their records.
    #[must_use]
    pub fn replicates(&self) -> bool {
        self.replicator.replicates()
    }

    /// Number of replies that wait for the standby, except those of the server API.
    #[must_use]
    pub fn held_replies(&self) -> usize {
        self.held.0.len()
    }

    /// Replies once the standby has the changes of the current input.
    pub(super) fn reply_after_commit(&mut self, request: RequestId, reply: RoomReply) {
        self.held.push(RoomEffect::Reply { request, reply, is_replicated: false });
    }

    pub(super) fn update_standby(&mut self, view: &View, now: Instant) {
        if !self.room.is_retired() {
            let standby = standby(view, self.room.name(), &self.me);
            self.replicator.view_changed(standby, |member| view.alive(member).is_some(), now);
        }
    }

    /// Tells placement when the room gets its first subroom or loses its last.
    pub(super) fn report_subrooms(&mut self) {
        let has_subrooms = self.room.has_subrooms();
        if std::mem::replace(&mut self.has_subrooms, has_subrooms) != has_subrooms && !self.room.is_retired() {
            self.emit(RoomEffect::HasSubrooms(has_subrooms));
        }
    }

    /// Handles a message of a follower or of the room's former host. Returns the data messages that it brings.
    pub(super) fn handle_replication(
        &mut self,
        from: &MemberId,
        message: Message,
        now: Instant,
    ) -> VecDeque<RoomInput> {
        let replicator = &mut self.replicator;
        match message {
            Message::Ack { epoch, version, .. } => replicator.acknowledged(from, &epoch, version, now),
            Message::NeedSnapshot { epoch, .. } => replicator.snapshot_requested(from, &epoch, now),
            Message::KeepOnlyAsStandby { .. } => replicator.migration_cancelled(from, now),
            Message::Refused { epoch, .. } if !replicator.has_had(&epoch) => {}
            Message::Refused { known, epoch, room } => {
                tracing::debug!(%room, keeper = %from, ?known, %epoch, "replica refused");
                replicator.refused(from, now);
                if known.is_none() {
                    replicator.exceeds_limits(from);
                }
            }
            Message::LateData { messages, left, .. } => {
                let mut inputs = late_inputs(messages);
                inputs.extend(left.into_iter().map(|sid| RoomInput::LeftElsewhere { sid }));
                return inputs;
            }
            // Only replica stores receive these.
            Message::Snapshot { .. } | Message::Changes { .. } | Message::Drop { .. } => {}
        }

        VecDeque::new()
    }

    /// Sends changes to the followers, and releases the outputs whose changes are acknowledged.
    pub(super) fn replicate(&mut self, now: Instant) {
        self.collect_effects();
        if self.replicator.has_followers() {
            let changes = self.room.take_changes();
            self.replicator.changed(&changes, now);
        }

        self.held.wait_for(self.replicator.version());
        self.held_for_calls.wait_for(self.replicator.version());
        while let Some(effect) = self.replicator.poll(now) {
            self.apply_replicator_effect(effect);
        }

        let released = self.replicator.released();
        while let Some((version, output)) =
            self.held.pop(if self.held.0.len() > HELD_OUTPUTS_MAX { u64::MAX } else { released })
        {
            count_unreplicated(usize::from(version > released));
            self.release(version, output);
        }

        self.release_call_outputs();
    }

    /// Logs when the room becomes too large for its standby, and when that ends.
    pub(super) fn report_standby_limit(&mut self) {
        let is_too_large = self.replicator.exceeds_standby();
        if std::mem::replace(&mut self.reported_too_large, is_too_large) == is_too_large || self.room.is_closed() {
            return;
        }

        let participants = self.room.connected_count();
        if is_too_large {
            tracing::warn!(
                participants,
                message_bytes_max = starling_cluster_types::BODY_BYTES_MAX,
                "room has no standby: its document exceeds the size of a message or the standby's limit for replicas"
            );
        } else {
            tracing::info!(participants, "room no longer exceeds the limits of its standby");
        }
    }

    /// Sends an output that has waited for this version.
    pub(super) fn release(&mut self, version: u64, mut output: RoomEffect) {
        if let RoomEffect::Reply { is_replicated, .. } | RoomEffect::Recorded { is_replicated, .. } = &mut output {
            *is_replicated = version <= self.replicator.acknowledged_version();
        }
        self.emit(output);
    }

    /// If this node died now, the source would take its document for that of a living room. The room does not record its source.
    pub(super) fn drop_document_at_source(&mut self, now: Instant) {
        if let Some((arrived_at, view)) = self.arrived_at.take().zip(self.view.clone())
            && now < arrived_at + DEPARTED_DOCUMENT_KEPT
        {
            for other in view.living().filter(|member| member.id != view.me) {
                self.apply_replicator_effect(ReplicatorEffect::Drop { to: other.id.clone() });
            }
        }
    }

    fn apply_replicator_effect(&mut self, effect: ReplicatorEffect) {
        let room = self.room.name().to_owned();
        let epoch = self.epoch().clone();
        let (to, message) = match effect {
            // A room that has left would plant outdated replicas, from which it could start again.
            ReplicatorEffect::Snapshot { .. } | ReplicatorEffect::Changes { .. } if self.stage.has_left() => return,
            ReplicatorEffect::Snapshot { to, version } => {
                (to, Message::Snapshot { room, epoch, version, document: Box::new(self.room.document()) })
            }
            ReplicatorEffect::Changes { to, after, version, changes } => {
                (to, Message::Changes { room, epoch, after, version, changes })
            }
            ReplicatorEffect::Drop { to } => (to, Message::Drop { room, epoch }),
            ReplicatorEffect::Released { unreplicated, .. } => return count_unreplicated(unreplicated),
            ReplicatorEffect::TargetCaughtUp { .. } => return self.target_caught_up(),
        };
        self.emit(RoomEffect::Replicate { to, message: Box::new(message) });
    }
}

/// Counts replies that were sent without an acknowledgement of their changes.
fn count_unreplicated(replies: usize) {
    if replies > 0 {
        metrics::counter!("starling_rooms_acknowledged_unreplicated_total").increment(replies as u64);
    }
}
