//! Requests of groups for a host.

use super::{BreakoutEffect, HelpBody, PLACES, PLAN, Place, place_key};
use crate::events::Event;
use crate::request::{Caller, MeetingError};
use crate::{Meeting, MeetingEffect};
use std::collections::BTreeSet;

impl Meeting {
    /// Asks for a host, or ends the request. Guests can do so only for their own room.
    pub(super) fn ask_for_help(
        &mut self,
        caller: &Caller,
        request: &HelpBody,
        now_ms: i64,
    ) -> Result<(), MeetingError> {
        if !(1..=self.open_plan()?.rooms.len()).contains(&request.room) {
            return Err(MeetingError::NoSuch("breakout room"));
        }
        if self.records.get::<Place>(&place_key(&caller.identity)).is_none_or(|place| place.room != request.room) {
            caller.require_host()?;
        }
        self.set_help(request.room, request.wanted, now_ms)
    }

    /// Informs the group and the hosts of a change, wherever they are.
    pub(super) fn set_help(&mut self, room: usize, is_wanted: bool, now_ms: i64) -> Result<(), MeetingError> {
        let mut plan = self.open_plan()?;
        if plan.help.contains(&room) == is_wanted {
            return Ok(());
        }

        plan.help.retain(|other| *other != room);
        plan.help.extend(is_wanted.then_some(room));
        self.records.change(PLAN, &plan, now_ms);

        let places = self.records.by_identity::<Place>(PLACES);
        let hosts = places.filter(|(identity, _)| self.away(identity).is_some_and(|who| who.is_host));
        let rooms: BTreeSet<usize> = hosts.map(|(_, place)| place.room).chain([room]).collect();
        let send = |room| BreakoutEffect::Send { room, payload: Event::Breakouts(None).payload() };
        self.effects.extend(rooms.into_iter().map(send).map(MeetingEffect::Breakout));
        self.send_to_hosts(&Event::Breakouts(None));

        Ok(())
    }
}
