//! Output commit of the server API: the answer to a change, and the data that it sends to clients, wait until the standby has
//! logged the call. Otherwise the next host would apply a repetition of it again.

use crate::calls::wire::{HostReply, RoomAnswer};
use crate::migration::stage::MigrationStage;
use crate::replication::replica_search::await_drop;
use crate::room::actor::RunningRoom;
use crate::room::call_outputs::CallOutput;
use crate::room::replica::HELD_REPLIES_MAX;
use crate::room::state::RoomEffect;
use crate::room::worker_assignment;
use ractor::RpcReplyPort;
use starling_media::command::MediaCommand;
use starling_runtime::calls::respond;
use std::sync::Arc;

impl RunningRoom {
    /// Answers a call once the standby has the changes of the current message, however long that takes.
    pub(crate) fn acknowledge_call(&mut self, reply: RpcReplyPort<HostReply>, answer: RoomAnswer) {
        self.replica.call_outputs.0.push_back((None, CallOutput::Answer(reply, answer)));
    }

    /// Holds the data messages that the current call sends.
    pub(crate) fn hold_data(&mut self) {
        for effect in std::mem::take(&mut self.state.effects) {
            match effect {
                RoomEffect::Media(data @ MediaCommand::SendData { .. }) => {
                    self.replica.call_outputs.0.push_back((None, CallOutput::Data(data)));
                }
                other => self.state.effects.push_back(other),
            }
        }
    }

    /// Whether the room has to refuse further changes until the standby catches up.
    pub(crate) fn holds_too_many_outputs(&self) -> bool {
        self.replica.call_outputs.0.len() >= HELD_REPLIES_MAX
    }

    /// Sends the outputs whose changes another node has.
    pub(crate) fn release_call_outputs(&mut self) {
        let version = self.replica.replicator.version();
        let replicated = match self.replica.stage {
            MigrationStage::Leaving { .. } | MigrationStage::Gone { .. } => {
                // The callers repeat their calls at the new host, whose log decides.
                self.replica.call_outputs.0.clear();
                return self.rpc_replies.clear();
            }
            _ if self.state.closed => return self.answer_after_drop(),
            MigrationStage::Frozen { target_caught_up: true, .. } => version,
            MigrationStage::Frozen { .. } | MigrationStage::Serving => self.replica.replicator.replicated(),
        };
        let outputs = &mut self.replica.call_outputs.0;
        outputs.iter_mut().rev().take_while(|(made, _)| made.is_none()).for_each(|(made, _)| *made = Some(version));
        while let Some((_, output)) = outputs.pop_front_if(|(made, _)| *made <= Some(replicated)) {
            match output {
                CallOutput::Answer(reply, answer) => respond(reply, HostReply::Answered(answer)),
                CallOutput::Data(data) => worker_assignment::send(&self.context, self.worker, data),
            }
        }
    }

    /// Answers the calls of a closed room once the standby has dropped its replica.
    fn answer_after_drop(&mut self) {
        let mut answers = Vec::new();
        for (_, output) in std::mem::take(&mut self.replica.call_outputs.0) {
            match output {
                CallOutput::Answer(reply, answer) => answers.push((reply, answer)),
                CallOutput::Data(data) => worker_assignment::send(&self.context, self.worker, data),
            }
        }
        let standby = self.replica.standby().filter(|_| !answers.is_empty()).cloned();
        let (context, room) = (Arc::clone(&self.context), self.state.room.name.clone());
        tokio::spawn(async move {
            if let Some(standby) = standby {
                await_drop(&context, &standby, &room).await;
            }
            answers.into_iter().for_each(|(reply, answer)| respond(reply, HostReply::Answered(answer)));
        });
    }
}
