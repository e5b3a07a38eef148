//! Calls of the server API at the host. The answer to a change, and the data that it sends to clients, wait until the standby has
//! logged the call, however long that takes. Otherwise the next host would apply a repetition of it again.

use super::replication::HELD_OUTPUTS_MAX;
use super::stage::Stage;
use crate::calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::effect::{RequestId, RoomEffect, RoomReply};
use crate::host::HostedRoom;
use crate::room::server_api::CallProgress;
use starling_media_types::codec::Channel;
use std::time::Instant;

impl HostedRoom {
    pub(super) fn call(
        &mut self,
        request: RequestId,
        attempt: Attempt,
        call: RoomCall,
        is_node_full: bool,
        now: Instant,
    ) {
        if is_node_full
            && matches!(call, RoomCall::Reserve { takes_place: true, .. })
            && self.room.logged(&attempt.id, &call).is_none()
        {
            return self.reply(request, answered(RoomAnswer::Refused(CallRefusal::Full)));
        }

        if self.held_for_calls.0.len() >= HELD_OUTPUTS_MAX && !call.only_reads() {
            return self.reply(request, RoomReply::Call(HostReply::NotHere));
        }

        let sends_data = matches!(call, RoomCall::SendData { .. } | RoomCall::PerformRpc { .. });
        if sends_data {
            // Participants' messages that are due must not wait with this one, where their successors would overtake them.
            self.room.send_due_data(now);
            self.collect_effects();
        }

        let progress = self.room.handle_call(&attempt, call, now);
        while let Some(effect) = self.room.poll_effect() {
            match effect {
                RoomEffect::SendData { .. } if sends_data => self.held_for_calls.push(effect),
                effect => self.effects.push_back(effect),
            }
        }

        match progress {
            CallProgress::Read(reply) => self.reply(request, RoomReply::Call(reply)),
            CallProgress::Changed(answer) => self.answer_after_commit(request, answer),
            CallProgress::AwaitsParticipant { sid, answer } => {
                self.emit(RoomEffect::AwaitSession { sid, request, id: attempt.id, answer });
            }
            CallProgress::AwaitsClient => {
                if let Some(earlier_attempt) = self.rpcs.insert(attempt.id, request) {
                    self.reply(earlier_attempt, RoomReply::Dropped);
                }
            }
        }
    }

    /// A session's actor has applied the change of a call, and sent the room its new record.
    pub(super) fn call_applied(&mut self, request: RequestId, id: String, answer: RoomAnswer, now: Instant) {
        self.room.log_call(id, &answer, now);
        self.answer_after_commit(request, answer);
    }

    fn answer_after_commit(&mut self, request: RequestId, answer: RoomAnswer) {
        self.held_for_calls.push(RoomEffect::Reply { request, reply: answered(answer), is_replicated: false });
    }

    pub(super) fn answer_finished_rpcs(&mut self) {
        for (call, response) in self.room.take_finished_rpcs() {
            if let Some(request) = self.rpcs.remove(&call) {
                self.reply(request, answered(RoomAnswer::of(&response)));
            }
        }
    }

    /// A replay leaves out the messages that still wait for the standby: the client gets them afterwards.
    pub(super) fn skip_held_data(&mut self) {
        if self.held_for_calls.0.is_empty() {
            return;
        }

        self.collect_effects();
        self.effects.retain(|effect| {
            let RoomEffect::SendData { peers, channel: Channel::Reliable, payload } = effect else { return true };
            let [peer] = peers.as_slice() else { return true };
            !self.held_for_calls.0.iter().any(|(_, held)| {
                matches!(held, RoomEffect::SendData { peers, payload: held, .. } if held == payload && peers.contains(peer))
            })
        });
    }

    /// Sends the outputs whose changes another node has.
    pub(super) fn release_call_outputs(&mut self) {
        let replicated = match self.stage {
            Stage::Leaving { .. } | Stage::Gone { .. } => return self.drop_calls(),
            _ if self.room.is_closed() => return self.answer_after_drop(),
            Stage::Frozen { target_caught_up: true, .. } => self.replicator.version(),
            Stage::Frozen { .. } | Stage::Serving => self.replicator.replicated(),
        };
        while let Some((version, output)) = self.held_for_calls.pop(replicated) {
            self.release(version, output);
        }
    }

    /// The callers repeat their calls at the new host, whose log decides.
    fn drop_calls(&mut self) {
        let held = std::mem::take(&mut self.held_for_calls.0).into_iter();
        let held =
            held.filter_map(|(_, it)| if let RoomEffect::Reply { request, .. } = it { Some(request) } else { None });
        for request in held.chain(std::mem::take(&mut self.rpcs).into_values()) {
            self.reply(request, RoomReply::Dropped);
        }
    }

    fn answer_after_drop(&mut self) {
        let mut answers = Vec::new();
        for (_, output) in std::mem::take(&mut self.held_for_calls.0) {
            match output {
                RoomEffect::Reply { request, reply: RoomReply::Call(HostReply::Answered(answer)), .. } => {
                    answers.push((request, answer))
                }
                data => self.emit(data),
            }
        }

        if !answers.is_empty() {
            self.emit(RoomEffect::AnswerAfterDrop { standby: self.standby().cloned(), answers });
        }
    }
}

fn answered(answer: RoomAnswer) -> RoomReply {
    RoomReply::Call(HostReply::Answered(answer))
}
