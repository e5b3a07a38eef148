//! Commands of the server API and of operators.

use crate::calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::error::RelocateError;
use crate::node_context::PeerEntry;
use crate::participant::ParticipantMessage;
use crate::room::actor::RunningRoom;
use crate::room::message::{RoomCommand, RoomMessage};
use crate::room::server_api::CallProgress;
use crate::room::worker_assignment;
use ractor::{ActorRef, RpcReplyPort};
use starling_media::command::MediaCommand;
use starling_media::worker::Relocation;
use starling_protocol::livekit as lk;
use starling_runtime::calls::{ask, respond};
use std::collections::BTreeMap;
use std::time::Instant;

impl RunningRoom {
    pub(crate) fn command(&mut self, command: RoomCommand, myself: &ActorRef<RoomMessage>, now: Instant) {
        match command {
            RoomCommand::Call { attempt, call, reply } => self.call(attempt, call, reply, myself, now),
            RoomCommand::Applied { id, answer, reply } => {
                self.state.log_call(id, &answer, now);
                self.acknowledge_call(reply, answer);
            }
            RoomCommand::Revocations { identity, reply } => {
                respond(reply, self.state.revocations(identity.as_deref(), now));
            }
            RoomCommand::Close { reason, action } => self.state.close(reason, action, now),
            RoomCommand::Leave { reason } => self.state.resume_elsewhere(reason),
        }
    }

    fn call(
        &mut self,
        attempt: Attempt,
        call: RoomCall,
        reply: RpcReplyPort<HostReply>,
        myself: &ActorRef<RoomMessage>,
        now: Instant,
    ) {
        if let Some(refusal) = self.refusal_by_node(&call).filter(|_| self.state.calls.find(&attempt.id).is_none()) {
            return respond(reply, HostReply::Answered(RoomAnswer::Refused(refusal)));
        }
        if self.holds_too_many_outputs() && !call.only_reads() {
            return respond(reply, HostReply::NotHere);
        }
        let sends_data = matches!(call, RoomCall::SendData { .. } | RoomCall::PerformRpc { .. });
        let progress = self.state.handle_call(&attempt, call, now);
        if sends_data {
            self.hold_data();
        }
        match progress {
            CallProgress::Read(answer) => respond(reply, answer),
            CallProgress::Changed(answer) => self.acknowledge_call(reply, answer),
            CallProgress::AwaitsClient => drop(self.rpc_replies.insert(attempt.id, reply)),
            CallProgress::AwaitsParticipant { sid, answer } => {
                self.perform(myself);
                let (actor, myself) =
                    (self.participants.get(&sid).map(|present| present.actor.clone()), myself.clone());
                tokio::spawn(async move {
                    // Without an answer the reply is dropped, and the caller repeats the call.
                    if let Some(actor) = actor {
                        ask(&actor, |reply| ParticipantMessage::Barrier { reply }).await?;
                    }
                    myself.cast(RoomMessage::Api(Box::new(RoomCommand::Applied { id: attempt.id, answer, reply }))).ok()
                });
            }
        }
    }

    /// The reason why a participant that the call moves could not join its new room, as far as it is outside the room's state.
    fn refusal_by_node(&self, call: &RoomCall) -> Option<CallRefusal> {
        match call {
            RoomCall::Reserve { takes_place: true, .. } => self.context.full().map(|_| CallRefusal::Full),
            RoomCall::MoveParticipant { identity, room } => {
                let mut claims = self.state.members.get(self.state.identities.get(identity)?)?.own.claims.clone();
                claims.video.room = room.read::<lk::Room>().ok()?.name;
                self.context.revocations.refuses(&claims).then_some(CallRefusal::TokenRevoked)
            }
            _ => None,
        }
    }

    /// Moves all peers to another media worker. Participants hold their media commands meanwhile; messages to the room
    /// wait in its mailbox.
    pub(crate) async fn relocate(&mut self, worker: usize) -> Result<Relocation, RelocateError> {
        let room = self.state.key;
        let is_there = |from: &usize| *from == worker;
        if is_there(&self.worker) && worker_assignment::peers_by_worker(&self.context, room).keys().all(is_there) {
            return Ok(Relocation::default());
        }
        for participant in self.participants.values() {
            // A participant that does not answer has ended or is stuck.
            ask(&participant.actor, |reply| ParticipantMessage::HoldMediaCommands { reply }).await;
        }
        let (mut relocation, mut failed) = (Relocation::default(), None);
        for (from, peers) in worker_assignment::peers_by_worker(&self.context, room) {
            if from == worker {
                continue;
            }
            match self.context.media.relocate(room, &peers, from, worker).await {
                Ok(relocated) => {
                    relocation.moved.extend(relocated.moved);
                    relocation.lost.extend(relocated.lost);
                    // Later data messages must go to the new worker.
                    for peer in peers {
                        self.context.peers.alter(&peer, |_, entry| PeerEntry { worker, ..entry });
                    }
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
            self.context.peers.iter().filter(|it| it.room == room).map(|it| (it.sid.clone(), it.worker)).collect();
        for (sid, participant) in &self.participants {
            let worker = places.get(sid).copied().unwrap_or(self.worker);
            // An ended participant needs no worker.
            let _ = participant.actor.cast(ParticipantMessage::Relocated { worker });
        }
        failed.map_or(Ok(relocation), |error| Err(error.into()))
    }
}
