//! Waiting room, lock, and waiting for the host. Participants who wait are connected, but see and send nothing. Each device waits by
//! itself, and an admission is for all devices of its person.

use crate::entry_mode::EntryMode;
use crate::events::{EntryState, Event, WaitingGuest};
use crate::method::EntryMethod;
use crate::request::{Caller, MeetingError, read};
use crate::room_replies::HostState;
use crate::{Meeting, MeetingEffect, TokenFacts};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};

/// Participants who can wait at the same time.
pub const WAITING_MAX: usize = 200;
/// Participants who are not asked again when they return. With more, the others wait again.
const ADMITTED_MAX: usize = 2_000;

const MODE: &str = "entry/mode";
const WAIT_FOR_HOST: &str = "entry/wait_for_host";
const HOST_ENTERED: &str = "entry/host_entered";
/// Prefix of the devices that wait, by identity.
const WAITING: &str = "entry/waiting/";
/// Prefix of the admitted persons.
const ADMITTED: &str = "entry/admitted/";

/// The room's participants at the time of a request.
#[derive(Clone, Debug, Default)]
pub struct People {
    /// Participants who have entered, by identity.
    pub present: BTreeMap<ParticipantIdentity, Caller>,
    /// Identities of those whose connections are not established yet.
    pub connecting: BTreeSet<ParticipantIdentity>,
    /// Number of further participants that the room can have, with its limit; `None` without a limit.
    pub free_places: Option<(usize, usize)>,
}

/// A participant who waits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Waiting {
    name: String,
    since_ms: i64,
    #[serde(skip_serializing_if = "TokenFacts::is_empty")]
    token: TokenFacts,
}

impl Waiting {
    fn caller(self, identity: &ParticipantIdentity) -> Caller {
        Caller { identity: identity.clone(), name: self.name, token: self.token, ..Caller::default() }
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "EntryModeBody", optional_fields))]
pub(crate) struct ModeBody {
    mode: Option<EntryMode>,
    wait_for_host: Option<bool>,
}

/// Participants who wait; all without `identities`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields))]
pub(crate) struct GuestsBody {
    #[cfg_attr(test, ts(as = "Option<Vec<String>>"))]
    identities: Option<Vec<ParticipantIdentity>>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PersonBody {
    #[cfg_attr(test, ts(as = "String"))]
    identity: ParticipantIdentity,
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

    /// The state of a room that has no host itself.
    pub fn state_without_host(&self) -> HostState {
        let waiting = self.records.sizes(WAITING).count();
        let is_attended = waiting == 0 || self.all_away().iter().any(|who| who.is_host);
        HostState { stranded: if is_attended { 0 } else { waiting } }
    }

    fn waits_for_host(&self) -> bool {
        self.records.get(WAIT_FOR_HOST).unwrap_or(false)
    }

    /// Whether everybody enters at once.
    pub(crate) fn is_open(&self) -> bool {
        self.entry_mode() == EntryMode::Open && !self.awaits_host()
    }

    /// Whether a participant would enter without waiting.
    pub(crate) fn may_enter(&self, who: &Caller) -> bool {
        self.is_open() || who.is_host || self.is_cohost(who) || self.is_admitted(who)
    }

    fn is_admitted(&self, who: &Caller) -> bool {
        // An admission that a released host has stored for one device ends with the removal of another one.
        self.records.contains(&key(ADMITTED, who.person()))
            || (self.records.contains_for(ADMITTED, who) && !self.was_ever_removed(who))
    }

    pub(crate) fn forget_admission(&mut self, who: &Caller) {
        self.records.remove_for(ADMITTED, who);
    }

    /// Whether a participant waits. After a network partition, the host that has admitted the participant is right.
    pub fn is_waiting(&self, identity: &ParticipantIdentity) -> bool {
        self.waiting_device(identity).is_some()
    }

    pub(crate) fn waiting_device(&self, identity: &ParticipantIdentity) -> Option<Caller> {
        let who = self.records.get::<Waiting>(&key(WAITING, identity))?.caller(identity);
        (!self.records.contains_for(ADMITTED, &who)).then_some(who)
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
        let others = self.records.by_identity::<Waiting>(WAITING).filter(|(other, _)| other != identity).count();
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
            self.records.put(&key, &Waiting { name: who.name.clone(), since_ms, token: who.token.clone() }, now_ms)?;
            self.forget_admission(who);
            self.inform_hosts();
        } else if self.records.contains(&key) {
            self.records.remove(&key);
            self.inform_hosts();
        }

        if !waits {
            self.forget_removal(who, now_ms);
            self.returned(&who.identity, now_ms);
            self.join_group(who, now_ms);
        }

        if who.is_host && !who.token.account.is_empty() && self.entry_mode() != EntryMode::Open {
            // Denying entry to another device of the person would remove the host.
            self.note_admission(who, now_ms);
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
            let mut free = self.people.free_places.map_or(usize::MAX, |(free, _)| free);
            for who in self.waiting_devices() {
                if !self.is_waiting(&who.identity) {
                    continue;
                }
                let Some(rest) = free.checked_sub(1 + self.other_waiting_devices(&who).len()) else { break };
                free = rest;
                self.note_admission(&who, now_ms);
                self.effects.push_back(MeetingEffect::Admit { identity: who.identity });
            }
        }

        self.effects.push_back(MeetingEffect::EntryModeChanged);
        self.inform_hosts();
    }

    /// A device has left. [`Meeting::remove`] comes first if it was removed.
    pub fn leave(&mut self, identity: &ParticipantIdentity, now_ms: i64) {
        self.leave_group(now_ms);
        self.interrupt_slides(identity, now_ms);
        if self.records.contains(&key(WAITING, identity)) {
            self.records.remove(&key(WAITING, identity));
            self.inform_hosts();
        }
    }

    /// Admits a participant whose permissions were changed by LiveKit's `UpdateParticipant`.
    pub fn admit_by_api(&mut self, identity: &ParticipantIdentity, now_ms: i64) {
        if let Some(who) = self.waiting_device(identity) {
            self.note_admission(&who, now_ms);
            self.inform_hosts();
        }
    }

    /// Admits an invited participant before its join. It passes the waiting room unless a host has removed the person, but neither a
    /// lock nor the wait for a host.
    pub fn admit_invited(&mut self, who: &Caller, now_ms: i64) {
        if self.entry_mode() == EntryMode::Waiting && !self.awaits_host() && !self.was_ever_removed(who) {
            // With too many records, the participant waits.
            let _ = self.remember_admission(who, now_ms);
        }
    }

    /// Lets a participant enter without waiting, now and when it returns.
    pub fn note_admission(&mut self, who: &Caller, now_ms: i64) {
        // The participant has its permissions, also if it is asked again after a reload because the meeting has too many records.
        let _ = self.remember_admission(who, now_ms);
        self.records.remove(&key(WAITING, &who.identity));
        self.forget_removal(who, now_ms);
    }

    pub(crate) fn perform_entry(
        &mut self,
        caller: &Caller,
        method: EntryMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        caller.require_host()?;
        match method {
            EntryMethod::State => {}
            EntryMethod::Mode => self.set_mode(&read(body)?, now_ms)?,
            EntryMethod::Admit => self.admit(read::<GuestsBody>(body)?.identities, now_ms)?,
            EntryMethod::Refuse => self.refuse(caller, read::<GuestsBody>(body)?.identities)?,
            EntryMethod::Cohost => self.make_cohost(caller, &read::<PersonBody>(body)?.identity, now_ms)?,
            EntryMethod::Demote => self.demote(&read::<PersonBody>(body)?.identity, now_ms)?,
            EntryMethod::Ban => self.ban(caller, &read::<PersonBody>(body)?.identity, now_ms)?,
        }

        Ok(json!(self.entry_state()))
    }

    fn set_mode(&mut self, body: &ModeBody, now_ms: i64) -> Result<(), MeetingError> {
        if body.mode.is_none() && body.wait_for_host.is_none() {
            return Err(MeetingError::Body("mode or wait_for_host is needed".into()));
        }

        let before = (self.entry_mode(), self.waits_for_host());
        let mode = body.mode.unwrap_or(before.0);
        let waits_for_host = body.wait_for_host.unwrap_or(before.1);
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
            for who in self.all_devices().iter().take(ADMITTED_MAX) {
                self.records.put(&key(ADMITTED, who.person()), &(), now_ms)?;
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
    fn waiting(&self) -> Vec<(ParticipantIdentity, Waiting)> {
        let mut waiting: Vec<_> = self.records.by_identity::<Waiting>(WAITING).collect();
        waiting.retain(|(identity, _)| self.is_waiting(identity));
        waiting.sort_by(|(a, one), (b, other)| (one.since_ms, a).cmp(&(other.since_ms, b)));
        waiting
    }

    fn admit(&mut self, identities: Option<Vec<ParticipantIdentity>>, now_ms: i64) -> Result<(), MeetingError> {
        let identities =
            identities.unwrap_or_else(|| self.waiting().into_iter().map(|(identity, _)| identity).collect());
        let is_known = |identity: &ParticipantIdentity| {
            self.is_waiting(identity)
                || self.people.present.contains_key(identity)
                || self.records.contains(&key(ADMITTED, identity))
        };
        if !identities.iter().all(is_known) {
            return Err(MeetingError::NoSuch("participant in the waiting room"));
        }

        let persons = self.persons_who_wait(&identities);
        let mut admitted = self.waiting_devices();
        admitted.retain(|who| persons.contains(who.person()));
        if let Some((_, max)) = self.people.free_places.filter(|(free, _)| admitted.len() > *free) {
            return Err(MeetingError::TooLarge { what: "number of participants of the room", max });
        }

        for who in admitted {
            // The device may have entered with an earlier one of its person.
            if self.is_waiting(&who.identity) {
                self.remember_admission(&who, now_ms)?;
                self.records.remove(&key(WAITING, &who.identity));
                self.forget_removal(&who, now_ms);
                self.effects.push_back(MeetingEffect::Admit { identity: who.identity });
            }
        }

        self.inform_hosts();
        Ok(())
    }

    /// The devices that wait, the first one first.
    fn waiting_devices(&self) -> Vec<Caller> {
        self.waiting().into_iter().map(|(identity, waiting)| waiting.caller(&identity)).collect()
    }

    fn other_waiting_devices(&self, who: &Caller) -> Vec<Caller> {
        if who.token.account.is_empty() {
            return Vec::new();
        }
        let mut devices = self.waiting_devices();
        devices.retain(|other| other.person() == who.person() && other.identity != who.identity);
        devices
    }

    fn persons_who_wait(&self, identities: &[ParticipantIdentity]) -> BTreeSet<String> {
        let devices = identities.iter().filter_map(|identity| self.waiting_device(identity));
        devices.map(|who| who.person().to_owned()).collect()
    }

    /// Stores the admission of a person, and admits the person's other devices that wait.
    fn remember_admission(&mut self, who: &Caller, now_ms: i64) -> Result<(), MeetingError> {
        let others = self.other_waiting_devices(who);
        if self.records.sizes(ADMITTED).take(ADMITTED_MAX).count() < ADMITTED_MAX {
            self.records.put(&key(ADMITTED, who.person()), &(), now_ms)?;
        }

        for Caller { identity, .. } in &others {
            self.records.remove(&key(WAITING, identity));
            self.effects.push_back(MeetingEffect::Admit { identity: identity.clone() });
        }

        if !others.is_empty() {
            self.inform_hosts();
        }
        Ok(())
    }

    /// Removes participants who wait. Those who have left or entered meanwhile are skipped.
    fn refuse(&mut self, caller: &Caller, identities: Option<Vec<ParticipantIdentity>>) -> Result<(), MeetingError> {
        let mut refused = self.waiting_devices();
        if let Some(identities) = identities {
            let persons = self.persons_who_wait(&identities);
            refused.retain(|who| persons.contains(who.person()));
        }

        let is_host = |who: &Caller| !who.token.account.is_empty() && self.is_host_by_token(who.person());
        if caller.token.is_cohost && refused.iter().any(is_host) {
            return Err(MeetingError::Outranked);
        }

        for Caller { identity, .. } in refused {
            self.records.remove(&key(WAITING, &identity));
            self.effects.push_back(MeetingEffect::Remove { identity });
        }
        self.inform_hosts();
        Ok(())
    }

    fn entry_state(&self) -> EntryState {
        let guest = |(identity, Waiting { name, since_ms, .. })| WaitingGuest { identity, name, since: since_ms };
        let waiting = self.waiting().into_iter().map(guest).collect();
        EntryState { mode: self.entry_mode(), wait_for_host: self.waits_for_host(), waiting }
    }

    fn inform_hosts(&mut self) {
        self.send_to_hosts(&Event::Entry(self.entry_state()));
    }
}

/// `name` is an identity or the key of a person, as the prefix requires.
fn key(prefix: &str, name: &str) -> String {
    format!("{prefix}{name}")
}
