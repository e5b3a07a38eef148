//! Participants who wait until a host admits them: connected, without permissions, and invisible to the others, whom they do not see.
//! `starling_meeting` decides who waits.

use crate::client::Join;
use crate::error::JoinError;
use crate::permission;
use crate::room::RoomState;
use crate::state::member::Member;
use starling_meeting::{Caller, People, TagSource, TokenFacts};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::token::Claims;
use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

/// Attribute of a participant who waits: `waiting`, `locked` while hosts are not asked, or `host` until the first host enters. Clients
/// show it to their users.
pub(crate) const ENTRY_ATTRIBUTE: &str = "starling.entry";

/// Whether the participant's refresh tokens keep the grants of its first one, because it has no permissions only for now.
pub fn is_waiting(info: &lk::ParticipantInfo, permission: &lk::ParticipantPermission) -> bool {
    info.attributes.contains_key(ENTRY_ATTRIBUTE) && *permission == waiting_permission()
}

fn waiting_permission() -> lk::ParticipantPermission {
    lk::ParticipantPermission { hidden: true, ..Default::default() }
}

/// A host has handed out the key of an ingress, whose sender could not wait.
fn may_wait(claims: &Claims) -> bool {
    !permission::is_dependent(claims) && claims.kind != "ingress"
}

/// The holder of a token as the meeting sees it.
pub(super) fn caller(claims: &Claims) -> Caller {
    let identity = claims.sub.clone();
    let name = claims.name.clone();
    Caller { identity, name, is_host: claims.video.room_admin, token: TokenFacts::of(claims), ..Caller::default() }
}

impl RoomState {
    /// Applies the tags of the room's settings that configure its meeting.
    pub(crate) fn configure_meeting(&mut self, tags: &HashMap<String, String>, source: TagSource) {
        if tags.is_empty() {
            return;
        }
        self.meeting.set_people(self.people());
        for tag in self.meeting.configure(tags, source) {
            tracing::warn!(tag, value = tags.get(tag), "a tag of the room has an invalid value, which has no effect");
        }
    }

    /// Whether a participant who joins has to wait.
    pub(crate) fn must_wait(&self, join: &Join) -> Result<bool, JoinError> {
        let waits = may_wait(&join.claims) && self.meeting.must_wait(&caller(&join.claims))?;
        Ok(waits)
    }

    /// Permission of a participant who joins, and whether it waits. Its token's permission applies when it is admitted.
    pub(crate) fn enter(&mut self, join: &Join, now: Instant) -> Result<(lk::ParticipantPermission, bool), JoinError> {
        if !self.part.decides() {
            let waits = join.routing.ticket.as_ref().is_some_and(|ticket| ticket.waits);
            return Ok((if waits { waiting_permission() } else { permission::from_grants(&join.claims.video) }, waits));
        }

        // Only the meeting page issues such tokens.
        if join.claims.video.only_room {
            self.meeting.mark_page(self.calendar.unix_ms(now));
        }
        if join.claims.video.room_admin && self.meeting.awaits_host() {
            self.meeting.set_people(self.people());
        }

        let waits = may_wait(&join.claims) && self.meeting.enter(&caller(&join.claims), self.calendar.unix_ms(now))?;
        let permission = if waits { waiting_permission() } else { permission::from_grants(&join.claims.video) };
        Ok((permission, waits))
    }

    /// Sets the attribute of a participant who waits, and removes it from the others.
    pub(crate) fn mark_waiting(&self, info: &mut lk::ParticipantInfo, waits: bool) {
        info.attributes.remove(ENTRY_ATTRIBUTE);
        if waits {
            info.attributes.insert(ENTRY_ATTRIBUTE.into(), self.meeting.waiting_reason().into());
        }
    }

    /// Gives a token the role that its person has in the meeting, and admits an invited guest.
    pub(crate) fn restore_role(&mut self, claims: &mut Claims, now: Instant) {
        if claims.video.invited && self.part.decides() {
            self.meeting.admit_invited(&caller(claims), self.calendar.unix_ms(now));
        }
        self.settle_grants(claims);
    }

    /// The participants as the meeting needs them.
    pub(crate) fn people(&self) -> People {
        self.people_among(&self.members.everybody().collect::<Vec<_>>())
    }

    /// Some participants as the meeting needs them.
    pub(super) fn people_among(&self, members: &[&Member]) -> People {
        let entered = members.iter().filter(|member| member.takes_place());
        let present: BTreeMap<ParticipantIdentity, Caller> =
            entered.map(|member| (member.identity().clone(), member.caller())).collect();
        let max = self.room.settings.max_participants as usize;
        let free_places = (max > 0).then(|| (max.saturating_sub(self.members.counts().places), max));
        let connecting = members.iter().filter(|member| member.info.state() != State::Active);
        People { present, connecting: connecting.map(|member| member.identity().clone()).collect(), free_places }
    }

    /// Gives a participant who waits the permissions of its token.
    pub(crate) fn admit(&mut self, identity: &ParticipantIdentity, now: Instant) {
        let Some(member) = self.members.by_identity(identity) else { return };
        if member.remote().is_some() {
            return self.admit_remote(&member.info.sid.clone());
        }
        let permission = permission::from_grants(&member.claims().video);
        self.grant(identity, permission, now);
    }

    /// Ends the wait of a participant before its permission changes. Returns `false` if it did not wait.
    pub(crate) fn end_waiting(&mut self, sid: &str, now: Instant) -> bool {
        let Some(member) = self.members.get_mut(sid).filter(|member| member.waits) else { return false };
        member.waits = false;
        if let Some(session) = member.session_mut() {
            session.inbox.admitted.advance_to(&self.log.end());
            session.inbox.admitted_ms = Some(self.calendar.unix_ms(now));
        }

        let identity = member.identity().clone();
        if self.meeting.is_waiting(&identity) {
            self.meeting.admit_by_api(&identity, self.calendar.unix_ms(now));
            self.apply_meeting_effects(now);
        }

        // The client has received nothing about the others yet.
        self.send_resume_updates(sid, &self.roster_updates());
        // Clients publish when the attribute is gone, and need the new permission then: both are in the next update.
        if let Some(member) = self.members.get_mut(sid) {
            member.info.attributes.remove(ENTRY_ATTRIBUTE);
        }
        true
    }

    /// Shows those who wait the reason.
    pub(crate) fn announce_entry_mode(&mut self, now: Instant) {
        for sid in self.members.select(|member| member.waits) {
            let mode = self.meeting.waiting_reason().to_owned();
            if let Some(member) = self.members.get_mut(&sid) {
                member.info.attributes.insert(ENTRY_ATTRIBUTE.into(), mode);
            }
            self.announce(&sid, false, now);
        }
    }

    /// Makes participants and records agree after the records of another host were added.
    pub(crate) fn settle_entries(&mut self, now: Instant) {
        if !self.part.decides() {
            return;
        }

        self.evict_excluded(now);
        for sid in self.members.sids() {
            let Some(member) = self.members.get(&sid) else { continue };
            let identity = member.identity().clone();
            let has_attribute = member.info.attributes.contains_key(ENTRY_ATTRIBUTE);
            match (self.meeting.is_waiting(&identity), member.waits || has_attribute) {
                (false, true) => {
                    if let Some(member) = self.members.get_mut(&sid) {
                        member.waits = true;
                    }
                    self.admit(&identity, now);
                }
                (true, false) => self.meeting.admit_by_api(&identity, self.calendar.unix_ms(now)),
                _ => {}
            }
        }

        self.meeting.set_people(self.people());
        self.meeting.end_wait_for_host(self.calendar.unix_ms(now));
        self.apply_meeting_effects(now);
    }
}
