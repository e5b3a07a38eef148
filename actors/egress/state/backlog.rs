//! Estimates the work for the recordings that have ended, and when each is ready.

use crate::composition::progress::{Backlog, Composers, CompositionProgress, RecordingWork};
use crate::recording::Recording;
use crate::state::EgressState;
use starling_recording::compose::Layout;
use starling_room_logic::Plan;

/// Seconds of a core for each second of a video, until this node has composed one, and for each second of anything else.
const VIDEO_COST: f64 = 0.4;
const OTHER_COST: f64 = 0.02;

impl Recording {
    fn length_s(&self) -> f64 {
        (self.egress.ended_at - self.egress.started_at).max(0) as f64 / 1e9
    }

    fn has_video(&self) -> bool {
        Plan::of_request(self.egress.request.as_ref())
            .is_ok_and(|plan| plan.composition.is_some_and(|it| it.layout != Layout::AudioOnly))
    }
}

impl EgressState {
    /// Estimates the work for all recordings that have ended, and when each is ready. They get the cores in the order of their ends.
    pub(crate) fn estimate_backlog(&mut self, composers: Composers) {
        let mut queue: Vec<(&String, &Recording)> =
            self.recordings.iter().filter(|(_, it)| it.awaits_composition()).collect();
        queue.sort_by_key(|(id, it)| (!self.composing.contains_key(*id), it.egress.ended_at));

        let seconds = |work_s: f64, cores: usize| (cores > 0).then(|| (work_s / cores as f64).ceil() as u32);
        let mut backlog = Backlog { video_cost: self.backlog.video_cost, ..Backlog::default() };
        for (id, recording) in queue {
            let length_s = recording.length_s();
            let cost = if recording.has_video() { backlog.video_cost.unwrap_or(VIDEO_COST) } else { OTHER_COST };
            let open_s = (length_s - recording.early.encoded_us as f64 / 1e6).max(0.0);
            if let Some(progress) = self.composing.get_mut(id) {
                let open_s = if progress.share > 0.0 { (1.0 - progress.share) * length_s } else { open_s };
                backlog.work_s += open_s * progress.cost(length_s, cost);
                progress.left_s = seconds(backlog.work_s, composers.own_cores.max(1));
            } else {
                // It goes to the first node with a free core.
                backlog.work_s += open_s * cost;
                let work_s = backlog.work_s + f64::from(composers.other_work_minutes) * 60.0;
                let left_s = seconds(work_s, composers.own_cores + composers.other_cores);
                backlog.waiting.push((id.clone(), RecordingWork::Waits { left_s }));
            }
        }

        self.backlog = backlog;
    }

    /// Bases later estimates on a finished composition too.
    pub(crate) fn learn_cost(&mut self, id: &str, progress: &CompositionProgress) {
        if let Some(recording) = self.recordings.get(id).filter(|recording| recording.has_video()) {
            let estimate = self.backlog.video_cost.unwrap_or(VIDEO_COST);
            self.backlog.video_cost = Some(progress.cost(recording.length_s(), estimate));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::{Composed, Stage};
    use crate::state::tests::{S, info};
    use starling_protocol::livekit as lk;
    use std::time::Duration;

    #[test]
    fn estimate_counts_the_queue_early_work_and_the_measured_speed() {
        let mut state = EgressState::default();
        for (id, ended_s) in [("a", 3_600), ("b", 3_601), ("c", 3_602)] {
            let mut recording = Recording::new(Stage::Captured, info(id));
            let request = lk::RoomCompositeEgressRequest { room_name: "room".into(), ..Default::default() };
            recording.egress.request = Some(lk::egress_info::Request::RoomComposite(request));
            recording.egress.started_at = (ended_s - 3_600) * S;
            recording.egress.ended_at = ended_s * S;
            recording.early.encoded_us = if id == "c" { 3_000_000_000 } else { 0 };
            state.recordings.insert(id.into(), recording);
        }

        let composers = Composers { own_cores: 2, ..Composers::default() };
        let waits = |id: &str, left_s| (id.to_owned(), RecordingWork::Waits { left_s: Some(left_s) });
        state.set_slots(1);
        state.estimate_backlog(composers);
        assert_eq!(state.composing["a"].to_string(), "composed 0 %, 12 min left");
        assert_eq!(state.backlog.waiting, [waits("b", 1_440), waits("c", 1_560)]);
        assert_eq!(state.workload().work_minutes, 52);

        // Reused parts say nothing about the speed.
        state.composition_progress("a", 0.25, None, S);
        state.composition_progress("a", 0.75, Some(Duration::from_secs(144)), S);
        state.estimate_backlog(composers);
        assert_eq!(state.composing["a"].to_string(), "composed 75 %, 45 s left");

        state.composed("a", Ok(Composed::default()), S);
        state.estimate_backlog(Composers { other_cores: 8, other_work_minutes: 3, ..composers });
        assert_eq!(state.composing["b"].to_string(), "composed 0 %, 3 min left");
        assert_eq!(state.backlog.waiting, [waits("c", 60)]);
    }
}
