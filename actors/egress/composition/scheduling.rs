//! Gives compositions the cores that meetings leave, and starts as many as it takes to use them.

use crate::assist::{AssistCall, candidates};
use crate::composition::cores::CoreLimits;
use crate::composition::progress::Composers;
use crate::message::{EgressEvent, EgressMessage};
use crate::nodes::wire::AssistAnswer;
use crate::service::EgressService;
use ractor::ActorRef;
use starling_cluster::member::{MemberId, Role};
use starling_jobs::Reach;
use starling_runtime::blob::Blob;
use std::sync::Arc;

impl EgressService {
    /// Called each second.
    pub(crate) fn schedule_compositions(&mut self, reach: &Reach, now_ns: i64) {
        let mut composers = Composers::default();
        for member in reach.view().living() {
            let Some(node) = &member.metadata else { continue };
            if member.id != self.shared.me {
                composers.other_cores += node.load.recordings.slots as usize;
                composers.other_work_minutes =
                    composers.other_work_minutes.saturating_add(node.load.recordings.work_minutes);
            } else if let Some(assistant) = &self.assistant {
                let limits = CoreLimits::of(assistant.cores.total, &node.load);
                assistant.cores.set_limits(limits);
                composers.own_cores = limits.ended.min(self.composing_cores());
            }
        }

        self.assistant.iter().for_each(|assistant| assistant.expire(&self.shared));
        self.state.set_slots(self.slots());
        self.state.estimate_backlog(composers);
        if self.composition.starts_early {
            self.state.request_early_work(|id| candidates(reach, id), now_ns);
        }
    }

    /// The cores of this node, if it has the role `transcode` and a disk with space.
    pub(crate) fn composing_cores(&self) -> usize {
        let can_compose =
            self.has_role(Role::Transcode) && self.disk_store.as_ref().is_some_and(|disk| disk.is_writable());
        match &self.assistant {
            Some(assistant) if can_compose => assistant.cores.total,
            _ => 0,
        }
    }

    /// Compositions that may run at present. One more starts only for a spare core, so that other nodes can take the rest.
    pub(crate) fn slots(&self) -> usize {
        let has_spare_core = self.assistant.as_ref().is_some_and(|assistant| assistant.cores.has_spare_core());
        (self.state.composing.len() + usize::from(has_spare_core)).max(1).min(self.composing_cores())
    }

    /// Asks a node to encode the parts of a running recording.
    pub(crate) fn request_early_work(&self, id: String, to: MemberId, myself: ActorRef<EgressMessage>) {
        let Some((assistant, recording)) = self.assistant.clone().zip(self.state.recordings().get(&id)) else { return };
        let call = AssistCall::EncodeEarly { egress: Blob::of(&recording.egress) };
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let answer = match assistant.call(&shared, &to, &id, call).await {
                Ok(AssistAnswer::Early(progress)) => Some(progress),
                _ => None,
            };
            let _ = myself.cast(EgressMessage::Event(EgressEvent::EarlyWorkAnswered { id, from: to, answer }));
        });
    }
}
