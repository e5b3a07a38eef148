//! Decisions about recordings whose node is lost. [`starling_jobs`] decides when this node acts.

use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage, is_final};
use crate::state::EgressState;
use starling_cluster::member::MemberId;
use starling_jobs::policy::{COMPOSITIONS, REPLICAS};
use starling_jobs::{Effect, Job, Jobs, Owner, Reach};
use starling_protocol::livekit::EgressStatus;
use starling_runtime::zones::Spread;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time in which the next host of a room continues its recordings, or their node returns.
const CAPTURE_WAIT: Duration = Duration::from_secs(30);
/// Time after which the former host of a moved recording checks that it still has a node. A replica, which has more, takes over first.
const MOVED_WAIT: Duration = Duration::from_secs(50);

fn claim_of(member: &MemberId) -> Owner<'_> {
    Owner::Claim { epoch: 0, member }
}

/// Whether a replica on this member would be lost with this node's zone, although a node in another zone could store one.
fn is_replica_too_near(reach: &Reach, replica_node: &MemberId) -> bool {
    let spread = Spread::on(reach.view(), [reach.me(), replica_node]);
    spread.widening(reach.view()).any(|member| reach.is_candidate(&REPLICAS, &member.id))
}

impl Recording {
    /// The job of bringing the recording to its end, if another process has it.
    fn capture_job(&self) -> Option<Job<'_>> {
        let is_of_earlier_process = self.room.is_none() && !self.has_recorder && self.next_stage.is_none();
        let (owner, wait) = match self.stage {
            // A composed replica is as good as the original.
            Stage::Replica if self.egress.status() < EgressStatus::EgressComplete => {
                (self.origin.as_ref().map_or(Owner::Nobody, claim_of), CAPTURE_WAIT)
            }
            // A remote recorder that still runs renews the log, which restarts the wait.
            Stage::Capturing if self.has_remote_recorder() || is_of_earlier_process => (Owner::Nobody, CAPTURE_WAIT),
            // The next host may have died before any other node knew that it had the recording, or may never have got it.
            _ if self.is_open_elsewhere() => (Owner::Nobody, MOVED_WAIT),
            // The node that requested the composition sends the last webhook.
            Stage::Done => (claim_of(self.requested_by.as_ref()?), CAPTURE_WAIT),
            _ => return None,
        };
        Some(Job { wait, is_local: true, ..Job::new(&self.egress.egress_id, owner) })
    }

    /// The job of composing the recording, if another node has it.
    fn composition_job(&self) -> Option<Job<'_>> {
        let owner = claim_of(self.composing_node.as_ref()?);
        Some(Job { is_local: true, ..Job::new(&self.egress.egress_id, owner) })
    }
}

/// The ids of the jobs that fall to this node.
fn started(
    jobs: &mut Jobs,
    reach: &Reach,
    recordings: &BTreeMap<String, Recording>,
    job_of: fn(&Recording) -> Option<Job<'_>>,
) -> Vec<String> {
    let effects = jobs.update(reach, recordings.values().filter_map(job_of));
    effects.into_iter().filter_map(Effect::started).collect()
}

impl EgressState {
    /// Called each second.
    pub(crate) fn follow_cluster(&mut self, reach: &Reach) {
        let is_living = |node: &MemberId| reach.view().alive(node).is_some();
        for (id, recording) in &mut self.recordings {
            // A node that has restarted may have an empty disk.
            recording.replicated.take_if(|(_, node)| !is_living(node));
            recording.replicated.take_if(|(_, node)| is_replica_too_near(reach, node));
            let has_failed = recording.egress.status() == EgressStatus::EgressFailed;
            recording.origin.take_if(|origin| has_failed && !is_living(origin));
            recording.log_node.take_if(|to| !recording.has_recorder && reach.loss(&COMPOSITIONS, to).is_some());

            if recording.stage == Stage::Done
                && let Some(to) = recording.requested_by.clone().filter(is_living)
            {
                self.effects.push_back(EgressEffect::SendResult { id: id.clone(), to });
            }
        }

        for id in started(&mut self.takeovers.compositions, reach, &self.recordings, Recording::composition_job) {
            // The recording waits for a composer again.
            self.recordings.entry(id).and_modify(|recording| recording.composing_node = None);
        }

        for id in started(&mut self.takeovers.captures, reach, &self.recordings, Recording::capture_job) {
            match self.recordings.get_mut(&id) {
                Some(recording) if recording.stage == Stage::Done => {
                    recording.requested_by = None;
                    self.announce(&id);
                }
                _ => self.effects.push_back(EgressEffect::SearchNodes { id }),
            }
        }
    }

    /// Result of [`EgressEffect::SearchNodes`].
    pub(crate) fn search_finished(&mut self, id: &str, is_elsewhere: bool, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        // While another node has the recording, a replica remains a replica, as its own node may return.
        let is_copy =
            recording.stage == Stage::Replica && !is_final(&recording.egress) || recording.is_open_elsewhere();
        let is_orphaned = recording.stage == Stage::Capturing || is_copy && !is_elsewhere;
        if recording.room.is_none() && is_orphaned {
            if !is_elsewhere && recording.is_stream_only() && recording.egress.status() < EgressStatus::EgressEnding {
                recording.egress.error = "the stream was lost with the host of its room".into();
            }

            recording.end_capture(if is_elsewhere { Stage::MovedAway } else { Stage::Captured }, now_ns);
            recording.origin = None;

            // A stream has no composition whose end would be announced.
            if recording.stage == Stage::Done {
                self.publish_change(id, now_ns);
            } else {
                self.effects.push_back(EgressEffect::Save { id: id.into() });
            }

            self.start_compositions();
        }
    }
}
