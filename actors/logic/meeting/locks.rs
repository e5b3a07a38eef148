//! Locks: features that hosts withhold from everybody, with exceptions for single persons. The main room of a meeting has the
//! rules, and its breakout rooms have copies of them.

use crate::breakouts::Round;
use crate::events::{Event, LockState};
use crate::lock_set::{Lock, Locks};
use crate::method::LocksMethod;
use crate::removals::RemovalsCopy;
use crate::request::{Caller, MeetingError, read};
use crate::{Cohost, Meeting, MeetingEffect};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;

/// Exceptions of one meeting, each for one lock and one person.
const EXCEPTIONS_MAX: usize = 2_000;
/// The locks of a webinar's viewers, whatever exceptions they have.
const VIEWER_LOCKS: [Lock; 4] = [Lock::Camera, Lock::Screen, Lock::Notes, Lock::Whiteboard];

/// Prefix of the rules: `LOCK` for everybody, and `LOCK/PERSON` for one person.
const RULES: &str = "locks/rules/";
/// Unix time of the latest change of the rules, milliseconds. It orders the copies that reach a breakout room.
const REVISION: &str = "locks/revision";
/// Exists in rooms with a copy of their main room's rules.
const INHERITED: &str = "locks/inherited";

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "SetLocksBody", optional_fields))]
pub(crate) struct SetBody {
    locks: BTreeMap<Lock, bool>,
    /// Without an identity, the locks are for everybody and their exceptions end.
    #[cfg_attr(test, ts(as = "Option<String>"))]
    identity: Option<ParticipantIdentity>,
}

/// The rules of a main room, as its breakout rooms receive them.
#[derive(Serialize, Deserialize)]
struct RulesCopy {
    revision: i64,
    rules: BTreeMap<String, bool>,
    #[serde(flatten)]
    removals: RemovalsCopy,
    #[serde(default)]
    cohosts: Option<BTreeMap<String, Cohost>>,
    has_page: bool,
    #[serde(default)]
    language: String,
    /// The event for the hosts in the breakout room.
    state: Value,
    /// `None` after the rooms have closed.
    #[serde(default)]
    round: Option<Round>,
}

impl Meeting {
    /// The locks that apply to a participant.
    pub fn locks_of(&self, who: &Caller) -> Locks {
        let is_viewer = self.is_viewer(who);
        let has_forced = !who.is_service && self.has_disabled_setting();
        let can_be_locked = is_viewer || self.has_lock_rules() && self.can_be_locked(who);
        if !has_forced && !can_be_locked {
            return Locks::default();
        }

        let is_locked = |lock: &Lock| {
            if is_viewer && VIEWER_LOCKS.contains(lock) || has_forced && self.is_lock_forced(*lock) {
                return true;
            }
            let exception = self.records.get_for(&exception_key(*lock, ""), who);
            can_be_locked && exception.unwrap_or_else(|| self.is_locked_for_everybody(*lock))
        };
        Lock::ALL.into_iter().filter(is_locked).collect()
    }

    /// Locks features for everybody, from the settings of a room. Returns `false` if a name is unknown; the other names apply.
    pub(crate) fn configure_locks(&mut self, names: &str, at_ms: i64) -> bool {
        let locks = Locks::parse(names);
        for lock in Lock::ALL {
            self.records.put_apart(&rule_key(lock), &locks.has(lock), at_ms);
        }
        self.rules_changed(at_ms);
        names.split(',').all(|name| name.trim().is_empty() || Lock::named(name).is_some())
    }

    pub(crate) fn has_lock_rules(&self) -> bool {
        let others = [crate::restrictions::DISABLED, crate::kept_content::KEEPS_CONTENT, crate::encryption::ENCRYPTED];
        self.records.sizes(RULES).any(|(key, _)| !others.iter().any(|other| key.starts_with(other)))
    }

    /// Refuses a participant to whom the lock applies.
    pub(crate) fn require_unlocked(&self, who: &Caller, lock: Lock) -> Result<(), MeetingError> {
        if self.locks_of(who).has(lock) { Err(MeetingError::Locked(lock.name())) } else { Ok(()) }
    }

    pub(crate) fn perform_locks(
        &mut self,
        caller: &Caller,
        method: LocksMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        match method {
            LocksMethod::State => {}
            LocksMethod::Set => self.set_locks(caller, body, now_ms)?,
        }
        self.mark_page(now_ms);
        Ok(json!(self.lock_state()))
    }

    fn set_locks(&mut self, caller: &Caller, body: &[u8], now_ms: i64) -> Result<(), MeetingError> {
        caller.require_host()?;
        let SetBody { locks, identity } = read(body)?;
        if let Some((lock, _)) = locks.iter().find(|(lock, is_locked)| !**is_locked && self.is_lock_forced(**lock)) {
            return Err(MeetingError::Disabled(lock.name()));
        }

        let target = identity.map(|identity| self.device(&identity).ok_or(MeetingError::NoSuch("participant")));
        let target = target.transpose()?;
        if let Some(target) = &target {
            self.check_exceptions(target, &locks)?;
        }

        for (lock, is_locked) in locks {
            if let Some(target) = &target {
                self.records.put_apart(&exception_key(lock, target.person()), &is_locked, now_ms);
            } else {
                self.records.put_apart(&rule_key(lock), &is_locked, now_ms);
                self.records.remove_prefix(&exception_key(lock, ""));
            }
        }

        self.rules_changed(now_ms);
        Ok(())
    }

    fn check_exceptions(&self, who: &Caller, locks: &BTreeMap<Lock, bool>) -> Result<(), MeetingError> {
        if !self.can_be_locked(who) && locks.values().any(|is_locked| *is_locked) {
            return Err(MeetingError::Conflict("locks do not apply to hosts, agents and ingresses"));
        }
        let added = locks.keys().filter(|lock| !self.records.contains(&exception_key(**lock, who.person()))).count();
        let exceptions = self.records.with_prefix::<bool>(RULES).filter(|(key, _)| key.contains('/')).count();
        if added > 0 && exceptions + added > EXCEPTIONS_MAX {
            return Err(MeetingError::TooLarge { what: "number of exceptions to locks", max: EXCEPTIONS_MAX });
        }
        Ok(())
    }

    /// Applies changed locks, roles or microphone rules in all rooms of the meeting, and informs the hosts.
    pub(crate) fn rules_changed(&mut self, now_ms: i64) {
        self.effects.push_back(MeetingEffect::RulesChanged);
        if self.has_page() {
            self.send_to_hosts(&Event::Locks(self.lock_state()));
        }
        self.revise_rules(now_ms);
    }

    /// Has the breakout rooms replace their copies of the rules.
    pub(crate) fn revise_rules(&mut self, now_ms: i64) {
        self.records.put_apart(REVISION, &now_ms.max(self.rules_revision() + 1), now_ms);
        self.share_rules(now_ms);
    }

    /// Answers [`crate::method::InternalMethod::ReadRules`] in a main room.
    pub(crate) fn copy_rules(&self) -> Value {
        let rules = self.records.with_prefix(RULES).map(|(key, is_locked)| (key.to_owned(), is_locked)).collect();
        json!(RulesCopy {
            revision: self.rules_revision(),
            rules,
            removals: self.copy_removals(),
            cohosts: Some(self.copy_cohosts()),
            has_page: self.has_page(),
            language: self.spoken_language(),
            state: json!(self.lock_state()),
            round: self.open_round(),
        })
    }

    /// Performs [`crate::method::InternalMethod::InheritRules`] in a breakout room.
    pub(crate) fn inherit_rules(&mut self, body: &[u8], now_ms: i64) -> Result<Value, MeetingError> {
        let RulesCopy { revision, rules, removals, cohosts, has_page, language, state, round } = read(body)?;
        let is_open = round.is_some();
        if self.records.get::<i64>(INHERITED).is_none_or(|known| known < revision) {
            self.records.put_apart(INHERITED, &revision, now_ms);
            round.inspect(|round| self.begin_round(round, now_ms));
            self.inherit_language(&language, now_ms);
            self.inherit_removals(removals, now_ms);

            if let Some(cohosts) = &cohosts {
                self.inherit_cohosts(cohosts, now_ms);
            }

            self.records.remove_prefix(RULES);
            for (key, is_locked) in rules {
                self.records.put_apart(&format!("{RULES}{key}"), &is_locked, now_ms);
            }

            self.effects.push_back(MeetingEffect::RulesChanged);
            if has_page {
                self.mark_page(now_ms);
                self.send_to_hosts(&Event::InheritedLocks(state));
            }
        }

        self.confirm_round(is_open, now_ms);
        Ok(json!({}))
    }

    /// Whether this is a breakout room into which a main room has moved participants.
    pub(crate) fn has_main_room(&self) -> bool {
        self.records.contains(INHERITED)
    }

    /// A breakout room may still have the copy of an earlier meeting of the same name, which this revision has to exceed.
    fn rules_revision(&self) -> i64 {
        self.records.get(REVISION).unwrap_or(0).max(self.breakouts_opened_at_ms())
    }

    pub(crate) fn can_be_locked(&self, who: &Caller) -> bool {
        !who.is_host && !who.is_service && !self.is_cohost(who)
    }

    fn is_locked_for_everybody(&self, lock: Lock) -> bool {
        self.records.get(&rule_key(lock)).unwrap_or(false)
    }

    /// The locks of guests without an exception.
    pub fn locks_for_everybody(&self) -> Locks {
        Lock::ALL.into_iter().filter(|lock| self.is_locked_for_everybody(*lock) || self.is_lock_forced(*lock)).collect()
    }

    fn lock_state(&self) -> LockState {
        let everybody = self.locks_for_everybody().iter().collect();
        LockState { everybody, may_unmute: self.may_everybody_unmute() }
    }
}

fn rule_key(lock: Lock) -> String {
    format!("{RULES}{}", lock.name())
}

fn exception_key(lock: Lock, person: &str) -> String {
    format!("{RULES}{}/{person}", lock.name())
}
