//! Keeps the status of an egress and its `stream_results` in step with the composing node.

use crate::cuts::apply_status;
use crate::effect::EgressEffect;
use crate::recording::Recording;
use crate::state::EgressState;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_protocol::livekit::stream_info::Status;
use starling_room_logic::cuts::has_cuts;
use starling_room_logic::results::{Output, end_outputs, is_stream_only, outputs};
use starling_room_logic::streams::{end_stream, stream_result, stream_urls, update_streams};
use starling_room_logic::{Plan, StreamChange};
use starling_runtime::stream_url::StreamUrl;
use starling_streams::{CutsStatus, OutputState, OutputStatus, millicores};

/// The start of `details` while no node composes a stream.
const WAITING: &str = "waits for a node that streams";
/// Most tracks that a result names as blank.
const BLANK_TRACKS_MAX: usize = 20;

/// News from a link.
#[derive(Debug)]
pub enum StreamUpdate {
    /// No node accepts the stream, for this reason.
    Waiting(String),
    /// A node has begun to compose it.
    Started,
    /// The state of the destinations, and what this link has last reported of the same node.
    Outputs { outputs: Vec<(StreamUrl, OutputStatus)>, earlier: Vec<(StreamUrl, OutputStatus)> },
    /// The tile of the video with this sid has been empty for seconds.
    Blank(String),
    /// More sound has come too late for the mix.
    LateSound { seconds: u32 },
    /// The status of the segment and image outputs.
    Cuts(Box<CutsStatus>),
    /// Their status after the end of the egress; `None` if no node has them.
    CutsFinished(Option<Box<CutsStatus>>),
}

impl Recording {
    pub(crate) fn is_stream_only(&self) -> bool {
        is_stream_only(&self.egress)
    }

    /// The CPU that its stream waits for.
    pub(crate) fn missing_millicores(&self) -> u32 {
        let is_waiting = self.room.is_some() && self.egress.details.starts_with(WAITING);
        let plan = is_waiting.then(|| Plan::of_request(self.egress.request.as_ref()).ok()).flatten();
        plan.and_then(|plan| plan.composition).map_or(0, |composition| millicores(&composition))
    }

    /// Texts for `details` about what its stream, segments and images lack.
    pub(crate) fn stream_faults(&self) -> impl Iterator<Item = String> {
        let interruptions = match self.egress.retry_count {
            ..=0 => None,
            1 => Some("the live stream was interrupted by a change of its composing node".to_owned()),
            count => Some(format!("the live stream was interrupted by {count} changes of its composing node")),
        };
        let late_s = self.late_in_stream_s;
        let late = (late_s > 0).then(|| format!("{late_s} s of sound came too late for the live stream"));
        let blank = |sid| format!("{sid} sent no picture for a part of the live stream");
        interruptions.into_iter().chain(late).chain(self.blank_in_stream.iter().map(blank))
    }

    /// Ends all destinations. Without a file, nothing is left to do.
    pub(crate) fn finish_streams(&mut self, now_ns: i64) {
        end_outputs(&mut self.egress, now_ns);
        if self.is_stream_only() {
            let has_failed = !self.egress.error.is_empty();
            let is_aborted = !outputs(&self.egress).any(Output::has_content);
            self.complete(String::new());
            if has_failed {
                self.egress.set_status(EgressStatus::EgressFailed);
            } else if is_aborted {
                self.egress.set_status(EgressStatus::EgressAborted);
                self.egress.error = "the stream was stopped before it started".into();
            }
        }
    }
}

impl EgressState {
    pub(crate) fn stream_updated(&mut self, id: &str, update: StreamUpdate, now_ns: i64) {
        if let StreamUpdate::CutsFinished(cuts) = update {
            return self.cuts_finished(id, cuts.as_deref(), now_ns);
        }
        let Some(recording) = self.recordings.get_mut(id).filter(|recording| recording.room.is_some()) else { return };

        let before = recording.egress.clone();
        let egress = &mut recording.egress;
        match update {
            StreamUpdate::Waiting(why) => egress.details = format!("{WAITING}: {why}"),
            StreamUpdate::Started => {
                egress.details.clear();
                let starts = egress.segment_results.iter().map(|result| result.started_at);
                if starts.chain(egress.image_results.iter().map(|result| result.started_at)).any(|at| at > 0) {
                    egress.retry_count = before.retry_count.saturating_add(1);
                }

                let was_live =
                    |result: &&mut lk::StreamInfo| result.status() == Status::Active && result.started_at > 0;
                for result in egress.stream_results.iter_mut().filter(was_live) {
                    result.retries = result.retries.saturating_add(1);
                    result.last_retry_at = now_ns;
                    result.error = "the stream continues on another node".into();
                    egress.retry_count = before.retry_count.saturating_add(1);
                }
            }
            StreamUpdate::Cuts(cuts) => {
                let verdict = apply_status(egress, &cuts, now_ns);
                if verdict.is_live {
                    egress.set_status(EgressStatus::EgressActive);
                }
                egress.details = verdict.errors;
                recording.have_cuts_failed = verdict.has_failed;
            }
            StreamUpdate::Blank(sid) if recording.blank_in_stream.len() < BLANK_TRACKS_MAX => {
                recording.blank_in_stream.insert(sid);
            }
            StreamUpdate::LateSound { seconds } => {
                recording.late_in_stream_s = recording.late_in_stream_s.saturating_add(seconds);
            }
            StreamUpdate::Blank(_) | StreamUpdate::CutsFinished(_) => {}
            StreamUpdate::Outputs { outputs, earlier } => {
                if egress.details.starts_with(WAITING) {
                    egress.details.clear();
                }

                for (url, status) in outputs {
                    let known = earlier.iter().find(|(known, _)| *known == url).map(|(_, it)| it.retries);
                    output_updated(
                        egress,
                        &url,
                        &status,
                        status.retries.saturating_sub(known.unwrap_or(status.retries)),
                        now_ns,
                    );
                }
            }
        }

        if before != recording.egress || recording.have_cuts_failed {
            self.streams_changed(id, &before, now_ns);
        }
    }

    /// The egress has waited for the last segments and images, and can end now.
    fn cuts_finished(&mut self, id: &str, cuts: Option<&CutsStatus>, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id).filter(|it| !it.are_cuts_finished) else { return };
        let egress = &mut recording.egress;
        let is_uploaded =
            egress.segment_results.iter().any(|it| it.segment_count > 0 && !it.playlist_location.starts_with('/'));
        let error = match cuts.map(|cuts| (apply_status(egress, cuts, now_ns).errors, cuts.is_finished)) {
            Some((errors, is_finished)) if is_finished || !errors.is_empty() => errors,
            Some(_) => "the last uploads have not succeeded in time".to_owned(),
            None if is_uploaded => "the composing node was lost before the playlist got its end".to_owned(),
            None => String::new(),
        };

        if !error.is_empty() {
            egress.error = error;
        }
        recording.are_cuts_finished = true;
        self.recorder_finished(id, now_ns);
    }

    /// Applies an `UpdateStream` that the room has applied. The room's destinations are those here, and those whose failure it has
    /// not received yet. Only the removal of such a destination can fail, and it has ended already.
    pub(crate) fn update_stream(&mut self, id: &str, change: &StreamChange, now_ns: i64) {
        let Some(Recording { egress, .. }) = self.count_update(id) else { return };
        let before = egress.clone();
        for url in change.remove.chunks(1) {
            let _ = update_streams(egress, &[], url, now_ns);
        }
        if let Err(error) = update_streams(egress, &change.add, &[], now_ns) {
            tracing::error!(recording = id, %error, "destinations that the room has accepted are not added");
        }
        self.streams_changed(id, &before, now_ns);
    }

    /// Publishes a change. An egress without a file ends with its last output, as in LiveKit.
    fn streams_changed(&mut self, id: &str, before: &lk::EgressInfo, now_ns: i64) {
        let Some(recording) = self.recordings.get_mut(id) else { return };
        let states = |egress: &lk::EgressInfo| -> Vec<_> {
            egress
                .stream_results
                .iter()
                .map(|result| (result.status, result.started_at, result.error.is_empty()))
                .collect()
        };

        let has_urls = |egress: &lk::EgressInfo| stream_urls(egress).is_some_and(|urls| !urls.is_empty());
        let may_be_last = if has_cuts(before) { recording.have_cuts_failed } else { has_urls(before) };
        if let Some((room, _)) = recording.room
            && recording.is_stream_only()
            && may_be_last
            && !has_urls(&recording.egress)
        {
            let last = recording.egress.stream_results.iter().rfind(|result| result.ended_at == now_ns);
            let failed = last.filter(|result| result.status() == Status::Failed);
            recording.egress.error =
                failed.map(|result| format!("{}: {}", result.url, result.error)).unwrap_or_default();

            let info = lk::EgressInfo { status: EgressStatus::EgressEnding as i32, ..recording.egress.clone() };
            self.effects.push_back(EgressEffect::UpdateRoom {
                room,
                info: Box::new(info),
                updates: recording.updates,
                epoch: recording.epoch,
            });

            return self.stop(id, now_ns);
        }

        if states(before) != states(&recording.egress) {
            // LiveKit sends `egress_updated` for a destination too.
            recording.announced = Some((EgressStatus::EgressEnding, false));
        }
        self.publish_change(id, now_ns);
        self.effects.push_back(EgressEffect::UpdateLink { id: id.into() });
    }
}

fn output_updated(egress: &mut lk::EgressInfo, url: &StreamUrl, status: &OutputStatus, retries: u32, now_ns: i64) {
    let Some(result) = stream_result(egress, url) else { return };
    if retries > 0 {
        result.retries = result.retries.saturating_add(retries);
        result.last_retry_at = now_ns;
    }

    match status.state {
        OutputState::Failed => end_stream(egress, url, Some(status.error.clone()), now_ns),
        OutputState::Connecting if status.error.is_empty() => {}
        OutputState::Connecting => result.error.clone_from(&status.error),
        OutputState::Live => {
            result.error.clear();
            if result.started_at == 0 {
                result.started_at = now_ns;
            }
            egress.set_status(EgressStatus::EgressActive);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::{ROOM, S, drive, info, member, reach};

    /// An egress that is live at these URLs.
    fn live(urls: &[&str]) -> lk::EgressInfo {
        let output = lk::StreamOutput { urls: urls.iter().map(ToString::to_string).collect(), ..Default::default() };
        let request = lk::RoomCompositeEgressRequest { stream_outputs: vec![output], ..Default::default() };
        lk::EgressInfo {
            request: Some(lk::egress_info::Request::RoomComposite(request)),
            stream_results: vec![lk::StreamInfo { started_at: S, ..Default::default() }; urls.len()],
            status: EgressStatus::EgressActive as i32,
            started_at: S,
            ..info("a")
        }
    }

    #[test]
    fn stream_that_is_lost_with_its_host_ends_with_one_webhook() {
        for (was_stopped, expected) in [(false, EgressStatus::EgressFailed), (true, EgressStatus::EgressComplete)] {
            let mut state = EgressState::default();
            state.store_replica(live(&["rtmp://a/live/HIDDEN"]), member("ND_host"));
            assert!(!was_stopped || state.stop_copy("a", 2 * S));

            [2, 32].into_iter().for_each(|second| state.follow_cluster(&reach(&[], second * S)));
            assert_eq!(drive(&mut state, 32 * S), ["search a"]);
            (0..2).for_each(|_| state.search_finished("a", false, 32 * S));

            let webhooks = std::iter::from_fn(|| state.poll_effect()).filter_map(|effect| match effect {
                EgressEffect::SendWebhook { event, egress, .. } => {
                    Some((event, egress.status(), egress.error.contains("lost")))
                }
                _ => None,
            });
            assert_eq!(Vec::from_iter(webhooks), [("egress_ended", expected, !was_stopped)]);
        }
    }

    #[test]
    fn result_names_what_the_stream_lacks() {
        let mut state = EgressState::default();
        state.record(ROOM, 0, live(&["rtmp://a/live/k"]), false, 0, S);
        let late = |seconds| StreamUpdate::LateSound { seconds };
        for update in [late(1), StreamUpdate::Started, StreamUpdate::Blank("TR_1".into()), late(2)] {
            state.stream_updated("a", update, 2 * S);
        }

        let recording = state.recordings.get_mut("a").unwrap();
        recording.finish_streams(3 * S);
        let expected = [
            "the live stream was interrupted by a change of its composing node",
            "3 s of sound came too late for the live stream",
            "TR_1 sent no picture for a part of the live stream",
        ];
        assert_eq!(recording.egress.details, expected.join("; "));
    }

    #[test]
    fn update_is_applied_although_a_url_to_remove_has_just_failed() {
        let a = "rtmp://a/live/k";
        let b = "rtmp://b/live/k";
        let c = "rtmp://c/live/k";
        let mut state = EgressState::default();
        state.record(ROOM, 0, live(&[a, b]), false, 0, S);
        end_stream(&mut state.recordings.get_mut("a").unwrap().egress, &a.parse().unwrap(), Some("refused".into()), S);
        drive(&mut state, S);
        state.update_stream("a", &StreamChange { add: vec![c.into()], remove: vec![a.into(), b.into()] }, 2 * S);
        let Some(EgressEffect::UpdateRoom { info, updates, .. }) = state.poll_effect() else { panic!("no status") };

        assert_eq!((stream_urls(&info), updates), (Some(vec![c.parse().unwrap()]), 1));
    }
}
