//! Waiting room, lock, waiting for the host, and co-hosts. Participants who wait are connected, but see and send nothing.

use crate::request::{Caller, MeetingError, read};
use crate::{BreakoutEffect, Meeting, MeetingEffect};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Participants who can wait at the same time.
pub const WAITING_MAX: usize = 200;
/// Participants who are not asked again when they return. With more, the others wait again.
const ADMITTED_MAX: usize = 2_000;
/// Removed participants that are remembered. The oldest are dropped first.
const REMOVED_MAX: usize = 1_000;
/// Co-hosts of one meeting.
const COHOSTS_MAX: usize = 100;

const MODE: &str = "entry/mode";
const WAIT_FOR_HOST: &str = "entry/wait_for_host";
const HOST_ENTERED: &str = "entry/host_entered";
const REMOVED: &str = "entry/removed/";
const WAITING: &str = "entry/waiting/";
const ADMITTED: &str = "entry/admitted/";
const COHOSTS: &str = "entry/cohosts/";

/// Rule for participants without the host's grant who join.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryMode {
    /// They enter at once.
    #[default]
    Open,
    /// They wait until a host admits them.
    Waiting,
    /// They wait, and hosts are not asked.
    Locked,
}

impl EntryMode {
    /// Name in requests, events and the attribute of participants who wait.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Waiting => "waiting",
            Self::Locked => "locked",
        }
    }
}

/// The room's participants at the time of a request.
#[derive(Clone, Debug, Default)]
pub struct People {
    /// Participants who have entered, by identity.
    pub present: BTreeMap<String, Caller>,
    /// Identities of those whose connections are not established yet.
    pub connecting: BTreeSet<String>,
    /// Number of further participants that the room can have, with its limit; `None` without a limit.
    pub free_places: Option<(usize, usize)>,
}

/// A participant who waits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Waiting {
    name: String,
    since_ms: i64,
}

#[derive(Deserialize)]
struct ModeBody {
    mode: Option<EntryMode>,
    wait_for_host: Option<bool>,
}

/// Participants who wait; all without `identities`.
#[derive(Deserialize)]
struct GuestsBody {
    identities: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct CohostBody {
    identity: String,
}

impl Meeting {
    /// The rule for participants who join.
    pub fn entry_mode(&self) -> EntryMode {
        self.records.get(MODE).unwrap_or_default()
    }

    /// Sets the rule by its name, from the settings of a new room. Returns `false` for an unknown name.
    pub(crate) fn configure_entry(&mut self, name: &str, now_ms: i64) -> bool {
        let modes = [EntryMode::Open, EntryMode::Waiting, EntryMode::Locked];
        let mode = modes.into_iter().find(|mode| mode.name() == name);
        mode.is_some_and(|mode| self.set_mode(&ModeBody { mode: Some(mode), wait_for_host: None }, now_ms).is_ok())
    }

    /// Sets whether participants wait for the first host, from the settings of a new room. Returns `false` for an invalid value.
    pub(crate) fn configure_wait_for_host(&mut self, flag: &str, now_ms: i64) -> bool {
        self.set_mode(&ModeBody { mode: None, wait_for_host: flag.parse().ok() }, now_ms).is_ok()
    }

    /// Whether the mode was set, and whether `wait_for_host` was.
    pub(crate) fn has_entry_settings(&self) -> (bool, bool) {
        (self.records.contains(MODE), self.records.contains(WAIT_FOR_HOST))
    }

    /// Whether participants wait because no host has entered yet.
    pub fn awaits_host(&self) -> bool {
        self.waits_for_host() && !self.records.contains(HOST_ENTERED)
    }

    /// Value of the attribute of participants who wait.
    pub fn waiting_reason(&self) -> &'static str {
        match self.entry_mode() {
            _ if self.awaits_host() => "host",
            // The room was full when the host entered.
            EntryMode::Open => EntryMode::Waiting.name(),
            mode => mode.name(),
        }
    }

    fn waits_for_host(&self) -> bool {
        self.records.get(WAIT_FOR_HOST).unwrap_or(false)
    }

    /// Whether everybody enters at once.
    fn is_open(&self) -> bool {
        self.entry_mode() == EntryMode::Open && !self.awaits_host()
    }

    /// Whether a participant would enter without waiting.
    pub(crate) fn may_enter(&self, who: &Caller) -> bool {
        let identity = &who.identity;
        self.is_open() || who.is_host || self.is_cohost(identity) || self.records.contains(&key(ADMITTED, identity))
    }

    /// Whether a host has removed or denied a participant, who has not entered since.
    pub(crate) fn was_removed(&self, identity: &str) -> bool {
        self.records.contains(&key(REMOVED, identity)) || self.is_barred(identity)
    }

    pub(crate) fn all_removed(&self) -> Vec<String> {
        self.records.with_prefix::<()>(REMOVED).map(|(identity, ())| identity.to_owned()).collect()
    }

    fn forget_removal(&mut self, identity: &str, now_ms: i64) {
        if self.records.contains(&key(REMOVED, identity)) {
            self.records.remove(&key(REMOVED, identity));
            self.revise_rules(now_ms);
        }
    }

    /// Whether a participant waits. After a network partition, the host that has admitted the participant is right.
    pub fn is_waiting(&self, identity: &str) -> bool {
        self.records.contains(&key(WAITING, identity)) && !self.records.contains(&key(ADMITTED, identity))
    }

    /// Whether a host has made this participant a co-host.
    pub fn is_cohost(&self, identity: &str) -> bool {
        self.records.contains(&key(COHOSTS, identity))
    }

    /// Whether a participant who joins has to wait.
    ///
    /// # Errors
    /// [`MeetingError::TooLarge`] if too many wait.
    pub fn must_wait(&self, who: &Caller) -> Result<bool, MeetingError> {
        let identity = &who.identity;
        if self.may_enter(who) {
            return Ok(false);
        }
        let others = self.records.with_prefix::<Waiting>(WAITING).filter(|(other, _)| other != identity).count();
        if others >= WAITING_MAX {
            return Err(MeetingError::TooLarge { what: "number of people who wait to be admitted", max: WAITING_MAX });
        }
        Ok(true)
    }

    /// A participant joins. Returns whether it has to wait. While [`Meeting::awaits_host`], it needs [`Meeting::set_people`] before.
    ///
    /// # Errors
    /// As [`Meeting::must_wait`].
    pub fn enter(&mut self, who: &Caller, now_ms: i64) -> Result<bool, MeetingError> {
        let waits = self.must_wait(who)?;
        let key = key(WAITING, &who.identity);
        if waits {
            let since_ms = self.records.get::<Waiting>(&key).map_or(now_ms, |earlier| earlier.since_ms);
            self.records.put(&key, &Waiting { name: who.name.clone(), since_ms }, now_ms)?;
            self.inform_hosts();
        } else if self.records.contains(&key) {
            self.records.remove(&key);
            self.inform_hosts();
        }
        if !waits {
            self.forget_removal(&who.identity, now_ms);
            self.returned(&who.identity, now_ms);
            self.join_group(&who.identity, now_ms);
        }
        if who.is_host && !self.records.contains(HOST_ENTERED) {
            self.records.put_apart(HOST_ENTERED, &(), now_ms);
            self.people.free_places = self.people.free_places.map(|(free, max)| (free.saturating_sub(1), max));
            self.end_wait_for_host(now_ms);
        }
        Ok(waits)
    }

    /// Once a host has entered, admits those who waited for one as far as the mode and the room's places allow. It needs
    /// [`Meeting::set_people`] before.
    pub fn end_wait_for_host(&mut self, now_ms: i64) {
        if !self.waits_for_host() || self.awaits_host() {
            return;
        }
        if self.is_open() {
            let free = self.people.free_places.map_or(usize::MAX, |(free, _)| free);
            for (identity, _) in self.waiting().into_iter().take(free) {
                self.note_admission(&identity, now_ms);
                self.effects.push_back(MeetingEffect::Admit { identity });
            }
        }
        self.effects.push_back(MeetingEffect::EntryModeChanged);
        self.inform_hosts();
    }

    /// A participant has left. One that was removed is asked again when it returns, and is no longer a co-host.
    pub fn leave(&mut self, identity: &str, is_removed: bool, now_ms: i64) {
        self.leave_group(now_ms);
        let waited = self.records.contains(&key(WAITING, identity));
        self.records.remove(&key(WAITING, identity));
        if is_removed {
            self.records.remove(&key(ADMITTED, identity));
            self.records.remove(&key(COHOSTS, identity));
            self.forget_place(identity);
            self.leave_stage(identity);
            if self.has_page() || !self.is_open() {
                self.records.mark(REMOVED, identity, REMOVED_MAX, now_ms);
                self.revise_rules(now_ms);
            }
            if self.has_main_room() {
                self.effects.push_back(MeetingEffect::Breakout(BreakoutEffect::Removed { identity: identity.into() }));
            }
        }
        if waited {
            self.inform_hosts();
        }
    }

    /// Admits a participant whose permissions were changed by LiveKit's `UpdateParticipant`.
    pub fn admit_by_api(&mut self, identity: &str, now_ms: i64) {
        self.note_admission(identity, now_ms);
        self.inform_hosts();
    }

    /// Admits an invited participant before its join. It passes the waiting room, but neither a lock nor the wait for a host.
    pub fn admit_invited(&mut self, identity: &str, now_ms: i64) {
        if self.entry_mode() == EntryMode::Waiting && !self.awaits_host() && !self.was_removed(identity) {
            // With too many records, the participant waits.
            let _ = self.remember_admission(identity, now_ms);
        }
    }

    /// Lets a participant enter without waiting, now and when it returns.
    pub fn note_admission(&mut self, identity: &str, now_ms: i64) {
        // The participant has its permissions, also if it is asked again after a reload because the meeting has too many records.
        let _ = self.remember_admission(identity, now_ms);
        self.records.remove(&key(WAITING, identity));
        self.forget_removal(identity, now_ms);
    }

    pub(crate) fn perform_entry(
        &mut self,
        caller: &Caller,
        method: &str,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        caller.require_host()?;
        match method {
            "state" => {}
            "mode" => self.set_mode(&read(body)?, now_ms)?,
            "admit" => self.admit(read::<GuestsBody>(body)?.identities, now_ms)?,
            "refuse" => self.refuse(read::<GuestsBody>(body)?.identities),
            "cohost" => self.make_cohost(caller, read::<CohostBody>(body)?.identity, now_ms)?,
            _ => return Err(MeetingError::UnknownMethod(format!("entry/{method}"))),
        }
        Ok(self.entry_state())
    }

    fn set_mode(&mut self, body: &ModeBody, now_ms: i64) -> Result<(), MeetingError> {
        if body.mode.is_none() && body.wait_for_host.is_none() {
            return Err(MeetingError::Body("mode or wait_for_host is needed".into()));
        }
        let before = (self.entry_mode(), self.waits_for_host());
        let (mode, waits_for_host) = (body.mode.unwrap_or(before.0), body.wait_for_host.unwrap_or(before.1));
        if (mode, waits_for_host) == before {
            return Ok(());
        }
        // A host of an earlier version has not noted that a host entered.
        if self.people.present.values().any(|person| person.is_host) {
            self.records.put_apart(HOST_ENTERED, &(), now_ms);
        }
        if mode == EntryMode::Open && (!waits_for_host || self.records.contains(HOST_ENTERED)) {
            self.admit(None, now_ms)?;
            self.records.remove_prefix(ADMITTED);
        } else if self.is_open() {
            let away = self.all_away();
            for identity in self.people.present.keys().chain(&away).take(ADMITTED_MAX) {
                self.records.put(&key(ADMITTED, identity), &(), now_ms)?;
            }
        }
        if mode != before.0 {
            self.records.put(MODE, &mode, now_ms)?;
        }
        if waits_for_host != before.1 {
            self.records.put(WAIT_FOR_HOST, &waits_for_host, now_ms)?;
        }
        self.effects.push_back(MeetingEffect::EntryModeChanged);
        self.inform_hosts();
        Ok(())
    }

    /// Identities of those who wait, the first one first.
    fn waiting(&self) -> Vec<(String, Waiting)> {
        let waiting = self.records.with_prefix::<Waiting>(WAITING);
        let mut waiting: Vec<_> = waiting.map(|(identity, waiting)| (identity.to_owned(), waiting)).collect();
        waiting.retain(|(identity, _)| self.is_waiting(identity));
        waiting.sort_by(|(a, one), (b, other)| (one.since_ms, a).cmp(&(other.since_ms, b)));
        waiting
    }

    fn admit(&mut self, identities: Option<Vec<String>>, now_ms: i64) -> Result<(), MeetingError> {
        let identities =
            identities.unwrap_or_else(|| self.waiting().into_iter().map(|(identity, _)| identity).collect());
        let is_known = |identity: &String| {
            self.is_waiting(identity)
                || self.people.present.contains_key(identity)
                || self.records.contains(&key(ADMITTED, identity))
        };
        if !identities.iter().all(is_known) {
            return Err(MeetingError::NoSuch("participant in the waiting room"));
        }
        let admitted: Vec<String> = identities.into_iter().filter(|identity| self.is_waiting(identity)).collect();
        if let Some((_, max)) = self.people.free_places.filter(|(free, _)| admitted.len() > *free) {
            return Err(MeetingError::TooLarge { what: "number of participants of the room", max });
        }
        for identity in admitted {
            self.remember_admission(&identity, now_ms)?;
            self.records.remove(&key(WAITING, &identity));
            self.forget_removal(&identity, now_ms);
            self.effects.push_back(MeetingEffect::Admit { identity });
        }
        self.inform_hosts();
        Ok(())
    }

    fn remember_admission(&mut self, identity: &str, now_ms: i64) -> Result<(), MeetingError> {
        let is_full = self.records.with_prefix::<()>(ADMITTED).take(ADMITTED_MAX).count() >= ADMITTED_MAX;
        if is_full { Ok(()) } else { self.records.put(&key(ADMITTED, identity), &(), now_ms) }
    }

    /// Removes participants who wait. Those who have left or entered meanwhile are skipped.
    fn refuse(&mut self, identities: Option<Vec<String>>) {
        let identities =
            identities.unwrap_or_else(|| self.waiting().into_iter().map(|(identity, _)| identity).collect());
        for identity in identities.into_iter().filter(|identity| self.is_waiting(identity)).collect::<Vec<_>>() {
            self.records.remove(&key(WAITING, &identity));
            self.effects.push_back(MeetingEffect::Remove { identity });
        }
        self.inform_hosts();
    }

    fn make_cohost(&mut self, caller: &Caller, identity: String, now_ms: i64) -> Result<(), MeetingError> {
        if !self.people.present.contains_key(&identity) {
            return Err(MeetingError::NoSuch("participant in the room"));
        }
        let key = key(COHOSTS, &identity);
        if !self.records.contains(&key)
            && self.records.with_prefix::<()>(COHOSTS).take(COHOSTS_MAX).count() >= COHOSTS_MAX
        {
            return Err(MeetingError::TooLarge { what: "number of co-hosts", max: COHOSTS_MAX });
        }
        self.records.put(&key, &(), now_ms)?;
        self.effects.push_back(MeetingEffect::MakeHost { identity, by: caller.identity.clone() });
        Ok(())
    }

    fn entry_state(&self) -> Value {
        let waiting = self.waiting().into_iter();
        let waiting: Vec<Value> = waiting
            .map(|(identity, Waiting { name, since_ms })| json!({ "identity": identity, "name": name, "since": since_ms }))
            .collect();
        json!({ "mode": self.entry_mode(), "wait_for_host": self.waits_for_host(), "waiting": waiting })
    }

    fn inform_hosts(&mut self) {
        self.send_to_hosts("entry", &self.entry_state());
    }
}

fn key(prefix: &str, identity: &str) -> String {
    format!("{prefix}{identity}")
}
