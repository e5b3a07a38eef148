//! The migration of a simulated room, with the same steps as `rooms/migration`.

use super::outputs::Output;
use super::room::Room;
use super::serve::{RoomRequest, reliable_message};
use crate::calls::wire::HostReply;
use crate::migration::stage::LINGER;
use crate::replication::wire::CHANNELS;
use crate::replication::wire::{LateMessage, Message};
use starling_cluster::member::MemberId;
use starling_media::codec::Channel;
use starling_placement::Epoch;
use starling_placement::limits::FREEZE_TIMEOUT;
use starling_runtime::blob::Blob;
use std::collections::VecDeque;
use std::time::Instant;

/// The stage of a migration.
#[derive(Debug)]
pub(super) enum Stage {
    Serving,
    Frozen { epoch: Epoch, until: Option<Instant>, synced: bool, queue: VecDeque<RoomRequest> },
    Leaving { winner: MemberId, epoch: Epoch, queue: VecDeque<RoomRequest> },
    Gone { winner: MemberId, epoch: Epoch, until: Instant },
}

impl Stage {
    pub(super) fn deadline(&self) -> Option<Instant> {
        match self {
            Self::Frozen { until, .. } => *until,
            Self::Gone { until, .. } => Some(*until),
            Self::Serving | Self::Leaving { .. } => None,
        }
    }

    pub(super) fn is_over(&self, now: Instant) -> bool {
        matches!(self, Self::Gone { until, .. } if *until <= now)
    }
}

impl Room {
    pub(super) fn is_serving(&self) -> bool {
        matches!(self.stage, Stage::Serving)
    }

    /// Whether the room is frozen.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        matches!(self.stage, Stage::Frozen { .. })
    }

    /// The number of requests that wait for the end of the migration.
    #[must_use]
    pub fn queued(&self) -> usize {
        match &self.stage {
            Stage::Frozen { queue, .. } | Stage::Leaving { queue, .. } => queue.len(),
            Stage::Serving | Stage::Gone { .. } => 0,
        }
    }

    pub(super) fn hold_back(&mut self, request: RoomRequest) -> Option<RoomRequest> {
        match &mut self.stage {
            Stage::Serving => Some(request),
            Stage::Frozen { queue, .. } | Stage::Leaving { queue, .. } => {
                queue.push_back(request);
                None
            }
            Stage::Gone { .. } => {
                self.send_late([request]);
                None
            }
        }
    }

    /// Stops all changes and sends the remaining ones to the replica at `to`.
    pub fn freeze(&mut self, to: &MemberId, epoch: Epoch, now: Instant) {
        // Earlier changes have to be sent first.
        self.stream(now);
        if self.is_serving() && self.replicator.begin_migration(to) {
            self.stage =
                Stage::Frozen { epoch, until: Some(now + FREEZE_TIMEOUT), synced: false, queue: VecDeque::new() };
        } else {
            self.outputs.push(Output::FreezeFailed { epoch });
        }
        self.finish(now);
    }

    pub(super) fn synced(&mut self) {
        if let Stage::Frozen { epoch, until, synced, .. } = &mut self.stage
            && until.take().is_some()
        {
            *synced = true;
            self.outputs.push(Output::Synced { epoch: epoch.clone() });
        }
    }

    pub(super) fn check_freeze_timeout(&mut self, now: Instant) {
        if let Stage::Frozen { epoch, until, .. } = &mut self.stage
            && until.is_some_and(|until| until <= now)
        {
            *until = None;
            self.outputs.push(Output::FreezeFailed { epoch: epoch.clone() });
            self.replicator.end_migration();
        }
    }

    /// The room stays: handles the queued requests.
    pub fn thaw(&mut self, epoch: &Epoch, now: Instant) {
        let due = self.thawed(epoch);
        for request in due {
            self.request(request, now);
        }
        self.finish(now);
    }

    fn thawed(&mut self, epoch: &Epoch) -> VecDeque<RoomRequest> {
        if !matches!(&self.stage, Stage::Frozen { epoch: frozen, .. } if frozen == epoch) {
            return VecDeque::new();
        }
        self.replicator.end_migration();
        match std::mem::replace(&mut self.stage, Stage::Serving) {
            Stage::Frozen { queue, .. } => queue,
            _ => VecDeque::new(),
        }
    }

    /// Ends the freeze when more than `max` requests wait.
    pub(super) fn stash_overflow(&mut self, now: Instant, max: usize) -> VecDeque<RoomRequest> {
        match &self.stage {
            Stage::Frozen { queue, epoch, .. } if queue.len() > max => {
                let epoch = epoch.clone();
                self.outputs.push(Output::FreezeFailed { epoch: epoch.clone() });
                return self.thawed(&epoch);
            }
            Stage::Leaving { queue, .. } if queue.len() > max => self.depart(now),
            _ => {}
        }
        VecDeque::new()
    }

    /// Another node serves the room: the participants have to move there.
    pub fn move_to(&mut self, winner: &MemberId, epoch: Epoch, now: Instant) {
        let stage = std::mem::replace(&mut self.stage, Stage::Serving);
        let (has_all, queue) = match stage {
            Stage::Frozen { epoch: frozen, synced, queue, .. } => (frozen == epoch && synced, queue),
            Stage::Serving => (false, VecDeque::new()),
            // The room is already leaving.
            stage @ (Stage::Leaving { .. } | Stage::Gone { .. }) => {
                self.stage = stage;
                return;
            }
        };
        self.replicator.end_migration();
        let (replica, left) = (self.document(), epoch.clone());
        self.stage = Stage::Leaving { winner: winner.clone(), epoch, queue };
        self.outputs.push(Output::StoreReplica { winner: winner.clone(), epoch: left, replica: replica.clone() });
        if has_all {
            self.depart(now);
        } else {
            self.outputs.push(Output::Merge { winner: winner.clone(), replica });
        }
        self.finish(now);
    }

    /// The winner has merged the participants, or did not answer.
    pub fn merged(&mut self, now: Instant) {
        self.depart(now);
        self.finish(now);
    }

    pub(super) fn depart(&mut self, now: Instant) {
        let stage = std::mem::replace(&mut self.stage, Stage::Serving);
        let Stage::Leaving { winner, epoch, queue } = stage else {
            self.stage = stage;
            return;
        };
        let until = if self.present.is_empty() { now } else { now + LINGER };
        self.stage = Stage::Gone { winner: winner.clone(), epoch: epoch.clone(), until };
        self.state.retire();
        self.outputs.push(Output::Redirect { winner, epoch });
        self.send_late(queue);
    }

    /// Sends late requests to the new host.
    fn send_late(&mut self, late: impl IntoIterator<Item = RoomRequest>) {
        let Stage::Gone { winner, epoch, .. } = &self.stage else { return };
        let (winner, epoch, room) = (winner.clone(), epoch.clone(), self.state.room.name.clone());
        let channel = CHANNELS.iter().position(|known| *known == Channel::Reliable);
        let Some(channel) = channel.and_then(|channel| u8::try_from(channel).ok()) else { return };
        let message = |request| match request {
            RoomRequest::SendMessage { sid, sequence } => {
                Some(LateMessage { sid, channel, payload: Blob::from(reliable_message(sequence)) })
            }
            RoomRequest::Call { number, .. } => {
                self.outputs.push(Output::CallReply { number, reply: HostReply::NotHere });
                None
            }
            _ => None,
        };
        let messages: Vec<LateMessage> = late.into_iter().filter_map(message).collect();
        if !messages.is_empty() {
            // The new host counts lost messages.
            let _ = self.cast(&winner, Message::LateData { room, epoch, messages });
        }
    }
}
