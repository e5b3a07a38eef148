//! Connects captions to their readers, and to the egress service that makes them.

use crate::effect::RoomEffect;
use crate::recording::CaptionEvent;
use crate::room::RoomState;
use crate::subjects::captions::{readers, stream};
use starling_meeting::method::CaptionsMethod;
use starling_meeting::room_replies::CaptionState;
use starling_meeting::{Caller, Reply};
use std::time::Instant;

impl RoomState {
    /// Performs `captions/METHOD`, and answers with the state.
    pub(super) fn captions_request(
        &mut self,
        caller: &Caller,
        method: CaptionsMethod,
        body: &[u8],
        now: Instant,
    ) -> Reply {
        let sid = self.members.sid_of(&caller.identity).map(String::as_str);
        let result = self.meeting.perform_captions(caller, sid, method, body, self.calendar.unix_ms(now));
        self.apply_meeting_effects(now);
        result.map_or_else(Reply::refusal, |()| Reply::json(&self.caption_state()))
    }

    fn caption_state(&self) -> CaptionState {
        let available = self.config.transcribes && self.meeting.key_check().is_none();
        let active = available && readers(&self.meeting, &self.members).next().is_some();
        let language = if available { self.meeting.spoken_language() } else { String::new() };
        CaptionState { available, active, failing: active && self.captions.is_failing, language }
    }

    /// Starts and stops captions, and sends the pages a changed state.
    pub(super) fn update_captions(&mut self, now: Instant) {
        if self.closed || !self.part.decides() {
            return;
        }

        if self.captions.expire(now) {
            self.renew_recorded_roster();
        }

        let state = self.caption_state();
        let before = self.captions.state.replace(state.clone());

        // A new host may have other settings than the last one.
        if before.map_or_else(|| self.meeting.caption_readers().next().is_none(), |before| before == state) {
            return;
        }

        if !state.active {
            self.captions.is_failing = false;
            self.effects.push_back(RoomEffect::Captions(None));
        }

        self.admit_recorders(now);
        self.renew_recorded_roster();
        self.meeting.announce_captions(state);
        self.apply_meeting_effects(now);
    }

    pub(crate) fn handle_caption(&mut self, event: CaptionEvent, now: Instant) {
        match event {
            CaptionEvent::Failing(is_failing) => self.captions.is_failing = is_failing,
            CaptionEvent::Text { track, text } => {
                let speaker = self.members.publisher_of(&track).and_then(|sid| self.members.get(sid));
                let Some(speaker) = speaker.filter(|it| self.captions.covers(it)) else { return };
                let sids: Vec<String> = readers(&self.meeting, &self.members).map(str::to_owned).collect();
                for packet in
                    stream(&self.ids.sid("SG_"), &speaker.info.identity, &track, text, self.calendar.unix_ms(now))
                {
                    self.send_data_to(&sids, &packet, now);
                }
            }
        }
    }
}
