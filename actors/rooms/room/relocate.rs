//! Moves a room's media to another worker of this node.

use crate::error::RelocateError;
use crate::participant::message::ParticipantMessage;
use crate::room::state::RunningRoom;
use crate::room::worker_assignment;
use starling_media::command::MediaCommand;
use starling_media::worker::Relocation;
use starling_runtime::calls::ask;
use std::collections::BTreeMap;

impl RunningRoom {
    /// Moves all peers to another media worker. Participants hold their media commands meanwhile; messages to the room
    /// wait in its mailbox.
    pub(crate) async fn relocate(&mut self, worker: usize) -> Result<Relocation, RelocateError> {
        let room = self.key();
        let is_there = |from: &usize| *from == worker;
        if is_there(&self.worker) && worker_assignment::peers_by_worker(&self.context, room).keys().all(is_there) {
            return Ok(Relocation::default());
        }

        for participant in self.participants.values() {
            // A participant that does not answer has ended or is stuck.
            ask(participant, |reply| ParticipantMessage::HoldMediaCommands { reply }).await;
        }

        let mut relocation = Relocation::default();
        let mut failed = None;
        for (from, peers) in worker_assignment::peers_by_worker(&self.context, room) {
            if from == worker {
                continue;
            }

            match self.context.media.relocate(room, &peers, from, worker).await {
                Ok(relocated) => {
                    relocation.moved.extend(relocated.moved);
                    relocation.lost.extend(relocated.lost);
                    // Later data messages must go to the new worker.
                    peers.into_iter().for_each(|peer| self.context.peers.set_worker(peer, worker));
                }
                Err(error) => failed = Some(error),
            }
        }

        if failed.is_none() {
            self.worker = worker;
            for other in 0..self.context.media.worker_count() {
                // If a worker is too busy for this command, it reports the speakers of its own share only; `send`
                // counts the failure.
                let _ = self.context.send(other, MediaCommand::SetHomeWorker { room, worker });
            }
        }

        let places: BTreeMap<String, usize> =
            self.context.peers.of_room(room).into_iter().map(|(_, it)| (it.sid, it.worker)).collect();
        for (sid, participant) in &self.participants {
            let worker = places.get(sid).copied().unwrap_or(self.worker);
            // An ended participant needs no worker.
            let _ = participant.cast(ParticipantMessage::Relocated { worker });
        }

        failed.map_or(Ok(relocation), |error| Err(error.into()))
    }
}
