//! Removals and bans. A removal ends the tokens that Starling has issued to the person so far. A ban refuses all tokens of the person
//! for the rest of the meeting. The main room has both, and its breakout rooms have copies.

use crate::request::{Caller, MeetingError};
use crate::{BreakoutEffect, Meeting, MeetingEffect};
use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;

/// Persons whose tokens are revoked one by one. Beyond it, the earliest revocation applies to everybody outside the meeting.
pub const REVOKED_MAX: usize = 2_000;
/// Bans of one meeting. Further ones are refused.
pub const BANS_MAX: usize = 1_000;
/// Removed persons who have not entered since. The oldest are dropped first.
const REMOVED_MAX: usize = 1_000;

/// Prefix of the removed persons who have not entered since.
const REMOVED: &str = "entry/removed/";
/// Prefix of the same persons in a breakout room.
const BARRED: &str = "locks/barred/";
/// Prefix of the issue time of each removed person's latest revoked token. It stays when the person returns.
const REVOKED: &str = "removals/revoked/";
/// The latest issue time that was dropped from [`REVOKED`].
const REVOKED_FOR_ALL: &str = "removals/revoked_for_all";
/// Prefix of the banned persons, each with the identity that the host has named.
const BANNED: &str = "removals/banned/";

/// Reason why a meeting refuses a valid token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The person was removed after the token was issued.
    Removed,
    /// The person was removed for the rest of the meeting.
    Banned,
}

/// The removals of a main room, as its breakout rooms receive them.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RemovalsCopy {
    /// Persons who can return only through the main room.
    removed: Vec<String>,
    revoked: BTreeMap<String, i64>,
    banned: BTreeMap<String, ParticipantIdentity>,
}

impl Meeting {
    /// The reason why a token is refused, if it is. `is_member`: the device has a session in this room.
    pub fn exclusion(&self, who: &Caller, is_member: bool) -> Option<Exclusion> {
        if self.records.contains_for(BANNED, who) {
            return Some(Exclusion::Banned);
        }
        if self.records.contains_for(BARRED, who) {
            return Some(Exclusion::Removed);
        }

        let issued_ms = who.token.issued_ms?;
        let is_revoked = |key: &str| self.records.get(key).is_some_and(|until_ms: i64| issued_ms <= until_ms);
        if who.keys(REVOKED).any(|key| is_revoked(&key)) {
            return Some(Exclusion::Removed);
        }

        let is_outside = || !is_member && !self.has_place(&who.identity);
        (is_revoked(REVOKED_FOR_ALL) && is_outside()).then_some(Exclusion::Removed)
    }

    /// Removes the person of a device, who loses role, group and admission. The room disconnects the devices, and calls this for each.
    pub fn remove(&mut self, who: &Caller, now_ms: i64) {
        self.forget_admission(who);
        self.end_cohost_role(who, now_ms);
        let away = self.forget_places(who);
        self.leave_stage(who);

        // The node that has issued a token may have a later time than this one.
        let issue_times = away.iter().chain([who]).filter_map(|device| device.token.issued_ms);
        if let Some(issued_ms) = issue_times.max() {
            self.revoke_tokens(who.person(), issued_ms.max(now_ms), now_ms);
        }

        if self.has_page() || !self.is_open() || !away.is_empty() {
            self.records.mark(REMOVED, who.person(), REMOVED_MAX, now_ms);
            self.revise_rules(now_ms);
        }

        if self.has_main_room() {
            let effect = BreakoutEffect::Removed { identity: who.identity.clone(), token: who.token.clone() };
            self.effects.push_back(MeetingEffect::Breakout(effect));
        }
    }

    /// Removes a person whose devices the room has yet to disconnect.
    pub(crate) fn expel(&mut self, who: &Caller, now_ms: i64) {
        self.remove(who, now_ms);
        self.effects.push_back(MeetingEffect::Expel { person: who.person().into() });
    }

    /// Performs `entry/ban`.
    pub(crate) fn ban(
        &mut self,
        caller: &Caller,
        identity: &ParticipantIdentity,
        now_ms: i64,
    ) -> Result<(), MeetingError> {
        let Some(target) = self.device(identity).or_else(|| self.waiting_device(identity)) else {
            let is_repeated =
                self.records.with_prefix::<ParticipantIdentity>(BANNED).any(|(_, named)| named == *identity);
            return if is_repeated { Ok(()) } else { Err(MeetingError::NoSuch("participant in the meeting")) };
        };
        if target.person() == caller.person() {
            return Err(MeetingError::Conflict("hosts cannot remove themselves for the rest of the meeting"));
        }
        if caller.token.is_cohost && self.is_host_by_token(target.person()) {
            return Err(MeetingError::Outranked);
        }
        if self.records.sizes(BANNED).count() >= BANS_MAX {
            let what = "number of people who are removed for the rest of the meeting";
            return Err(MeetingError::TooLarge { what, max: BANS_MAX });
        }

        self.records.put_apart(&format!("{BANNED}{}", target.person()), &identity, now_ms);
        self.expel(&target, now_ms);
        self.revise_rules(now_ms);
        Ok(())
    }

    fn revoke_tokens(&mut self, person: &str, until_ms: i64, now_ms: i64) {
        let key = format!("{REVOKED}{person}");
        match self.records.get::<i64>(&key) {
            Some(known_ms) if known_ms >= until_ms => return,
            None if self.records.sizes(REVOKED).count() >= REVOKED_MAX => self.widen_earliest_revocation(now_ms),
            _ => {}
        }
        self.records.put_apart(&key, &until_ms, now_ms);
    }

    /// Frees a record without making its tokens valid again.
    fn widen_earliest_revocation(&mut self, now_ms: i64) {
        let earliest = self.records.with_prefix::<i64>(REVOKED).min_by_key(|(_, until_ms)| *until_ms);
        let Some((person, until_ms)) = earliest else { return };
        let key = format!("{REVOKED}{person}");
        let for_all_ms = until_ms.max(self.records.get(REVOKED_FOR_ALL).unwrap_or(0));

        self.records.remove(&key);
        self.records.put_apart(REVOKED_FOR_ALL, &for_all_ms, now_ms);
    }

    /// Whether a host has removed or denied a person, who has not entered since.
    pub(crate) fn is_removed(&self, who: &Caller) -> bool {
        [REMOVED, BARRED, BANNED].iter().any(|prefix| self.records.contains_for(prefix, who))
    }

    /// Whether a host may have removed the person at any time of this meeting.
    pub(crate) fn was_ever_removed(&self, who: &Caller) -> bool {
        self.is_removed(who) || self.records.contains_for(REVOKED, who) || self.records.contains(REVOKED_FOR_ALL)
    }

    /// A removed person has entered again.
    pub(crate) fn forget_removal(&mut self, who: &Caller, now_ms: i64) {
        if self.records.contains_for(REMOVED, who) {
            self.records.remove_for(REMOVED, who);
            self.revise_rules(now_ms);
        }
    }

    pub(crate) fn copy_removals(&self) -> RemovalsCopy {
        RemovalsCopy {
            removed: self.records.with_prefix::<()>(REMOVED).map(|(person, ())| person.into()).collect(),
            revoked: self.records.with_prefix(REVOKED).map(|(person, until_ms)| (person.into(), until_ms)).collect(),
            banned: self.records.with_prefix(BANNED).map(|(person, identity)| (person.into(), identity)).collect(),
        }
    }

    /// Applies the removals of the main room in a breakout room, whose own revocations may not have reached the main room yet.
    pub(crate) fn inherit_removals(&mut self, copy: RemovalsCopy, now_ms: i64) {
        self.records.remove_prefix(BARRED);
        for person in copy.removed {
            self.records.put_apart(&format!("{BARRED}{person}"), &(), now_ms);
        }

        self.records.remove_prefix(BANNED);
        for (person, identity) in copy.banned {
            self.records.put_apart(&format!("{BANNED}{person}"), &identity, now_ms);
        }

        for (person, until_ms) in copy.revoked {
            self.revoke_tokens(&person, until_ms, now_ms);
        }
        self.effects.push_back(MeetingEffect::RemovalsChanged);
    }
}
