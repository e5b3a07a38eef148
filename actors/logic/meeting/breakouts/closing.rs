//! The end of breakout rooms: timer, countdown, and calling everybody back.

use super::{BreakoutEffect, PLACES, PLAN, Plan, check, end_ms};
use crate::request::MeetingError;
use crate::{Meeting, MeetingEffect};

/// Longest countdown before the rooms close, seconds.
const COUNTDOWN_SECONDS_MAX: usize = 600;
/// Interval and duration of the attempts to call everybody back. Participants who reconnect miss some.
const RECALL_INTERVAL_MS: i64 = 2_000;
const RECALL_MS: i64 = 20_000;

impl Meeting {
    pub(super) fn set_breakout_timer(&mut self, minutes: Option<usize>, now_ms: i64) -> Result<(), MeetingError> {
        let has_timer = minutes.is_some();
        let ends_at_ms = end_ms(minutes, now_ms)?;
        self.records.put(PLAN, &Plan { has_timer, ends_at_ms, ..self.open_plan()? }, now_ms)?;
        self.announce_breakouts(now_ms);
        Ok(())
    }

    /// The countdown is a timer. It never extends the time, so a repeated request changes nothing.
    pub(super) fn close_breakouts_in(&mut self, seconds: u32, now_ms: i64) -> Result<(), MeetingError> {
        check("countdown in seconds", usize::try_from(seconds).unwrap_or(usize::MAX), COUNTDOWN_SECONDS_MAX)?;
        if seconds == 0 {
            self.close_breakouts(now_ms);
        } else if let Ok(plan) = self.open_plan() {
            let ends_at_ms = plan.ends_at_ms.min(now_ms + i64::from(seconds) * 1_000);
            self.records.change(PLAN, &Plan { has_timer: true, ends_at_ms, ..plan }, now_ms);
            self.announce_breakouts(now_ms);
        }
        Ok(())
    }

    pub(super) fn close_breakouts(&mut self, now_ms: i64) {
        let Ok(plan) = self.open_plan() else { return };
        self.records.change(
            PLAN,
            &Plan { recall_until_ms: Some(now_ms + RECALL_MS), help: Vec::new(), ..plan },
            now_ms,
        );
        self.next_recall_ms = now_ms;
        self.announce_breakouts(now_ms);
        // The rules now lack the round, so that empty rooms end.
        self.share_rules(now_ms);
        self.update_breakouts(now_ms);
    }

    /// The meeting has ended for everybody.
    pub fn end(&mut self) {
        let rooms = self.records.get::<Plan>(PLAN).map_or(0, |plan| plan.all_rooms());
        self.effects.extend((1..=rooms).map(|room| MeetingEffect::Breakout(BreakoutEffect::Close { room })));
    }

    pub(crate) fn next_breakout_deadline(&self) -> Option<i64> {
        let plan = self.records.get::<Plan>(PLAN)?;
        if plan.recall_until_ms.is_some() {
            return Some(self.next_recall_ms);
        }
        let recall = (plan.former_rooms > 0).then_some(self.next_recall_ms);
        [Some(plan.ends_at_ms), recall, Some(self.next_sharing_ms)].into_iter().flatten().min()
    }

    /// Closes breakout rooms whose time is over, and calls everybody back until all had the time to reconnect.
    pub(crate) fn update_breakouts(&mut self, now_ms: i64) {
        let Some(plan) = self.records.get::<Plan>(PLAN) else { return };
        match plan.recall_until_ms {
            None if plan.ends_at_ms <= now_ms => self.close_breakouts(now_ms),
            Some(until_ms) if until_ms <= now_ms => {
                self.records.remove(PLAN);
                self.records.remove_prefix(PLACES);
                self.end_groups();
            }
            Some(_) => self.recall(plan.all_rooms(), now_ms),
            None => {
                if self.next_sharing_ms <= now_ms {
                    self.share_rules(now_ms);
                }
                if plan.former_rooms > 0 && plan.opened_at_ms + RECALL_MS <= now_ms {
                    self.remove_places(|place| place.next.is_some());
                    self.records.change(PLAN, &Plan { former_rooms: 0, ..plan }, now_ms);
                } else if plan.former_rooms > 0 {
                    self.recall(plan.former_rooms, now_ms);
                }
            }
        }
    }

    fn recall(&mut self, rooms: usize, now_ms: i64) {
        if self.next_recall_ms <= now_ms {
            self.next_recall_ms = now_ms + RECALL_INTERVAL_MS;
            self.effects.extend((1..=rooms).map(|room| MeetingEffect::Breakout(BreakoutEffect::Recall { room })));
        }
    }
}
