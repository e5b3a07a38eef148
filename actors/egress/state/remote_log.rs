//! Remote logs: if a room's host does not store recordings, its recorder sends the log to another node, the log node. That node takes over
//! the recording once it has ended.

use crate::composition::progress::RecordingWork;
use crate::effect::EgressEffect;
use crate::recording::{Recording, Stage, keep_stopped};
use crate::state::EgressState;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use std::collections::BTreeSet;

/// [`lk::EgressInfo::details`] of a recording that no node can store yet.
const WAITING: &str = "waits for a node that records";

impl Recording {
    /// Whether it has not started, because no node accepts its log.
    pub(crate) fn awaits_log_node(&self) -> bool {
        self.stage == Stage::Capturing && self.room.is_some() && self.egress.details == WAITING
    }
}

impl EgressState {
    /// Stores the log of another node's recorder. The other node repeats the request each second. Returns false if it must select another
    /// log node.
    pub(crate) fn store_remote_log(&mut self, egress: lk::EgressInfo, writer: MemberId) -> bool {
        let id = egress.egress_id.clone();
        let existing = self.recordings.get(&id);
        let is_own = existing
            .is_some_and(|existing| existing.room.is_some() || matches!(existing.stage, Stage::Captured | Stage::Done));
        if is_own {
            return false;
        }

        let egress = keep_stopped(existing, egress);
        let is_changed = existing.is_none_or(|existing| !existing.has_remote_recorder() || existing.egress != egress);
        let recording = Recording { origin: Some(writer), ..Recording::new(Stage::Capturing, egress) };
        self.takeovers.captures.restart_wait(&id);
        self.evict_oldest();
        self.recordings.insert(id.clone(), recording);

        if is_changed {
            self.effects.push_back(EgressEffect::Save { id });
        }
        true
    }

    /// Takes over a recording that has ended and whose log this node stores.
    pub(crate) fn take_over(&mut self, egress: lk::EgressInfo, now_ns: i64) -> bool {
        let id = egress.egress_id.clone();
        let Some(recording) = self.recordings.get_mut(&id) else { return false };
        if recording.room.is_none() && matches!(recording.stage, Stage::Capturing | Stage::Replica | Stage::MovedAway) {
            *recording = Recording::new(Stage::Captured, egress);
            self.publish_change(&id, now_ns);
            self.start_compositions();
        }
        true
    }

    /// Result of the search for a log node; `None` if no node accepts the log. Then the next tick searches again.
    pub(crate) fn log_node_selected(&mut self, id: &str, epoch: u32, log_node: Option<MemberId>, now_ns: i64) {
        let Some(recording) =
            self.recordings.get_mut(id).filter(|recording| recording.epoch == epoch && recording.has_recorder)
        else {
            return;
        };

        let room = if recording.is_paused { None } else { recording.room };
        let Some((room, worker)) = room else {
            // The recording was stopped or paused during the search.
            self.recorder_finished(id, now_ns);
            return;
        };

        recording.log_node.clone_from(&log_node);
        if log_node.is_some() {
            self.effects.push_back(EgressEffect::StartRecorder { id: id.into(), room, worker, epoch, log_node });
            return;
        }

        recording.has_recorder = false;
        if recording.egress.details != WAITING {
            recording.egress.details = WAITING.into();
            recording.egress.set_status(EgressStatus::EgressStarting);
            self.publish_change(id, now_ns);
        }
    }

    /// Starts recordings that wait for a log node, and sends their status to the log nodes of all others.
    pub(crate) fn update_remote_logs(&mut self, now_ns: i64) {
        let waits = |recording: &Recording| {
            recording.stage == Stage::Capturing
                && recording.room.is_some()
                && !recording.has_recorder
                && !recording.is_paused
        };

        let waiting: Vec<String> =
            self.recordings.iter().filter(|(_, recording)| waits(recording)).map(|(id, _)| id.clone()).collect();
        waiting.iter().for_each(|id| self.start_recorder(id, now_ns));

        for (id, recording) in &self.recordings {
            let Some(to) = recording.log_node.clone() else { continue };
            if recording.room.is_some() {
                self.effects.push_back(EgressEffect::RefreshRemoteLog { id: id.clone(), to });
            } else if recording.composing_node.as_ref() == Some(&to) {
                self.effects.push_back(EgressEffect::TransferRecording { id: id.clone(), to });
            }
        }
    }

    /// Ends the recorders whose log goes to one of these nodes. Each continues with a new recorder and another log node.
    pub(crate) fn leave_log_nodes(&mut self, leaving: &BTreeSet<MemberId>) {
        for (id, recording) in
            self.recordings.iter().filter(|(_, it)| it.has_recorder && it.room.is_some() && !it.is_paused)
        {
            if recording.log_node.as_ref().is_some_and(|node| leaving.contains(node)) {
                self.effects.push_back(EgressEffect::FinishRecorder { id: id.clone(), is_paused: false });
            }
        }
    }

    /// The log node has taken over the recording.
    pub(crate) fn recording_transferred(&mut self, id: &str, to: &MemberId) {
        let transferred = self
            .recordings
            .get_mut(id)
            .filter(|recording| recording.room.is_none() && recording.log_node.as_ref() == Some(to));
        if let Some(recording) = transferred {
            recording.stage = Stage::MovedAway;
            recording.log_node = None;
            recording.composing_node = None;
            self.effects.push_back(EgressEffect::Save { id: id.into() });
        }
    }

    /// Number of recordings that this node captures, without `id`.
    pub(crate) fn captures_except(&self, id: &str) -> usize {
        self.recordings
            .iter()
            .filter(|(other, recording)| *other != id && recording.is_captured_here() && !recording.is_stream_only())
            .count()
    }

    /// Work of this node, by recording.
    pub(crate) fn current_work(&self) -> Vec<(String, RecordingWork)> {
        let captured = self.recordings.iter().filter(|(_, it)| it.is_captured_here() && !it.is_stream_only());
        let captured = captured.map(|(id, _)| (id.clone(), RecordingWork::Records));
        captured.chain(self.composing.iter().map(|(id, composing)| (id.clone(), composing.work()))).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::state::remote_log::*;
    use crate::state::tests::{ROOM, S, drive, info, member, reach, status};
    use std::collections::BTreeSet;

    /// A host without the role `record`, and its log node. The recording starts at 100 s.
    fn host_and_log_node() -> (EgressState, EgressState) {
        let mut host = EgressState::default();
        let mut log_node = EgressState::default();
        host.record(ROOM, 0, info("a"), false, 0, 100 * S);
        assert!(matches!(host.poll_effect(), Some(EgressEffect::SendWebhook { event: "egress_started", .. })));
        assert!(matches!(host.poll_effect(), Some(EgressEffect::StartRecorder { log_node: None, .. })));
        assert!(log_node.store_remote_log(host.recordings()["a"].egress.clone(), member("ND_host")));
        host.log_node_selected("a", 100, Some(member("ND_log")), 100 * S);
        assert_eq!(drive(&mut host, 100 * S), ["start 100 at ND_log"]);
        (host, log_node)
    }

    #[test]
    fn recorder_leaves_a_draining_log_node() {
        let (mut host, _) = host_and_log_node();
        host.leave_log_nodes(&BTreeSet::from([member("ND_other")]));
        assert!(drive(&mut host, 101 * S).is_empty());
        host.leave_log_nodes(&BTreeSet::from([member("ND_log")]));
        assert_eq!(drive(&mut host, 101 * S), ["finish", "start 101"]);
    }

    #[test]
    fn log_node_takes_over_a_recording_that_has_ended() {
        let (mut host, mut log_node) = host_and_log_node();
        host.tick(101 * S);
        assert_eq!(drive(&mut host, 101 * S), ["log a at ND_log"]);
        assert_eq!((host.workload().capturing, log_node.workload().capturing), (0, 1));
        assert!(
            host.unreplicated().is_empty() && log_node.unreplicated().len() == 1,
            "the log node replicates the recording"
        );

        host.stop("a", 110 * S);
        assert_eq!(drive(&mut host, 110 * S), ["finish"]);
        host.set_slots(1);
        host.tick(111 * S);
        assert_eq!(drive(&mut host, 111 * S), ["transfer a to ND_log"], "the host does not compose it meanwhile");

        log_node.set_slots(1);
        assert!(log_node.take_over(host.recordings()["a"].egress.clone(), 111 * S));
        assert_eq!(drive(&mut log_node, 111 * S), ["compose a"]);

        host.recording_transferred("a", &member("ND_log"));
        host.tick(112 * S);
        assert_eq!((drive(&mut host, 112 * S), host.has_original("a")), (vec![], false));
    }

    #[test]
    fn host_composes_the_replica_if_the_log_node_is_lost() {
        let (mut host, _) = host_and_log_node();
        host.stop("a", 110 * S);
        drive(&mut host, 110 * S);
        host.set_slots(1);
        host.follow_cluster(&reach(&[], 111 * S));
        host.tick(111 * S);
        host.set_slots(1);
        assert_eq!(drive(&mut host, 111 * S), ["compose a"], "from the segments that were replicated");
    }

    #[test]
    fn log_node_searches_for_the_recording_if_its_writer_stops() {
        let (_, mut log_node) = host_and_log_node();
        let living = [member("ND_host")];
        log_node.follow_cluster(&reach(&living, 101 * S));
        log_node.follow_cluster(&reach(&living, 120 * S));
        assert!(log_node.store_remote_log(info("a"), member("ND_host")), "the recorder still runs");

        log_node.follow_cluster(&reach(&living, 140 * S));
        assert_eq!(drive(&mut log_node, 140 * S), Vec::<String>::new());
        log_node.follow_cluster(&reach(&living, 170 * S));
        assert_eq!(drive(&mut log_node, 170 * S), ["search a"]);

        log_node.search_finished("a", true, 171 * S);
        assert!(!log_node.has_original("a"));
    }

    #[test]
    fn recording_that_is_stopped_before_a_log_node_is_found_is_aborted() {
        let mut host = EgressState::default();
        host.record(ROOM, 0, info("a"), false, 0, 100 * S);
        while host.poll_effect().is_some() {}
        host.log_node_selected("a", 100, None, 100 * S);
        assert_eq!(
            (status(&host, "a"), host.recordings()["a"].egress.details.as_str()),
            (EgressStatus::EgressStarting, WAITING)
        );

        while host.poll_effect().is_some() {}
        host.tick(101 * S);
        assert!(matches!(host.poll_effect(), Some(EgressEffect::StartRecorder { epoch: 101, .. })));

        host.stop("a", 102 * S);
        host.log_node_selected("a", 101, Some(member("ND_log")), 102 * S);
        assert_eq!(
            (drive(&mut host, 102 * S), status(&host, "a")),
            (vec!["finish".into()], EgressStatus::EgressAborted)
        );
    }
}
