//! One stored meeting. Each setting has a version of its own, so that changes of different settings at different nodes all last.

use super::co_owner_login::{CoOwnerLogin, alias_of_key, key_of, key_of_alias};
use super::room_use::{OtherRoom, RoomUse, SeenRoom};
use super::schedule::{Schedule, ScheduleFields};
use super::settings::{Change, Settings};
use serde::{Deserialize, Serialize};
use starling_access::{Alias, Relation, User};
use starling_meeting::Lock;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;
use starling_protocol::{Realm, RoomName};
use starling_tables::{Version, all_but_latest, version_after};
use std::collections::{BTreeMap, BTreeSet};

/// Rooms whose reports a meeting remembers, breakout rooms included; beyond them the oldest goes.
pub(crate) const ROOMS_MAX: usize = 200;
/// Past meetings that are shared at a time. As many withdrawn shares are remembered.
pub(super) const SHARES_MAX: usize = 1_000;
/// Accounts of co-owners that a meeting remembers; beyond them the oldest goes.
const CO_OWNER_ACCOUNTS_MAX: usize = 200;
/// Time for which the link of a series outlasts it, seconds, for a meeting that runs late or is postponed.
const SERIES_GRACE_S: i64 = 30 * 24 * 3_600;

/// A value with the version of its last change, which decides their order.
type Versioned<T> = (Version, T);

/// The creation of a meeting. If two nodes create the same one, the earlier creation counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// Milliseconds since the epoch.
    pub created_ms: i64,
    /// The user to whom the meeting belongs.
    pub owner: Option<String>,
    /// Whether the owner has created it on the start page.
    pub is_reserved: bool,
}

/// The sharing of a past meeting's page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Share {
    /// Random number that the link signs, so that sharing again does not revive an earlier link.
    pub key: u32,
    /// Whether readers also see the attendance and the breakout rooms.
    pub is_complete: bool,
    /// The [`Alias`] of the user who has shared the page. Released versions store none.
    #[serde(skip_serializing_if = "is_default")]
    pub author: Option<u64>,
}

/// A meeting, as nodes exchange and store it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredMeeting {
    /// Name of the room.
    pub room: RoomName,
    /// Last deletion of a meeting in this room, milliseconds since the epoch. It wins over all changes that were made without it.
    pub(super) deleted_ms: i64,
    /// `None` once the meeting is deleted.
    pub(super) origin: Option<Origin>,
    /// Last recorded use, milliseconds since the epoch.
    pub(super) used_ms: i64,
    title: Versioned<Option<String>>,
    has_waiting_room: Versioned<bool>,
    waits_for_host: Versioned<bool>,
    /// By name, so that the locks of later versions are kept.
    locks: BTreeMap<String, Versioned<bool>>,
    /// Rooms in which the meeting took place, by sid: creation in seconds since the epoch, and the breakout room's number or 0.
    pub rooms: BTreeMap<String, (i64, usize)>,
    #[serde(skip_serializing_if = "is_default")]
    is_webinar: Versioned<bool>,
    #[serde(skip_serializing_if = "is_default")]
    keeps_content: Versioned<bool>,
    #[serde(skip_serializing_if = "is_default")]
    key_check: Versioned<Option<String>>,
    /// [`ScheduleFields`] as JSON, so that the rules of later versions are kept.
    #[serde(skip_serializing_if = "is_default")]
    schedule: Versioned<Option<String>>,
    /// Time up to which all links are withdrawn, seconds since the epoch.
    #[serde(skip_serializing_if = "is_default")]
    pub links_withdrawn_s: i64,
    /// By the sid of the main room.
    #[serde(skip_serializing_if = "is_default")]
    shares: BTreeMap<String, Versioned<Option<Share>>>,
    /// Last time that the owner stopped sharing, milliseconds since the epoch.
    #[serde(skip_serializing_if = "is_default")]
    unshared_ms: i64,
    /// The titles of past meetings, by the time at which each was replaced.
    #[serde(skip_serializing_if = "is_default")]
    earlier_titles: BTreeMap<i64, String>,
    /// Names as [`starling_access::co_owner_names`] returns them.
    #[serde(skip_serializing_if = "is_default")]
    co_owners: Versioned<BTreeSet<String>>,
    /// By the hash of each account that has got a token as a co-owner.
    #[serde(skip_serializing_if = "is_default")]
    co_owner_logins: BTreeMap<String, CoOwnerLogin>,
    /// The owner after an offboarding. It replaces the one in `origin`, which an older copy would otherwise bring back.
    #[serde(skip_serializing_if = "is_default")]
    successor: Versioned<Option<String>>,
    /// Rooms of this name that are not the owner's, by sid.
    #[serde(skip_serializing_if = "is_default")]
    pub other_rooms: BTreeMap<String, OtherRoom>,
    /// The realm of the last caller who has requested the PIN.
    #[serde(skip_serializing_if = "is_default")]
    pin_realm: Versioned<Option<Realm>>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl StoredMeeting {
    /// A meeting with the default settings, or without `origin` a deletion.
    pub(super) fn new(room: &RoomName, deleted_ms: i64, origin: Option<Origin>) -> Self {
        Self { room: room.to_owned(), deleted_ms, origin, ..Self::default() }
    }

    /// The account to which the meeting belongs.
    pub fn owner(&self) -> Option<&str> {
        self.origin.as_ref()?.owner.as_deref()
    }

    /// The names of the co-owners.
    pub fn co_owners(&self) -> &BTreeSet<String> {
        &self.co_owners.1
    }

    /// The relation of a user to the meeting.
    pub fn relation(&self, user: &User) -> Relation {
        user.relation(self.owner(), self.co_owners())
    }

    /// Whether this account is the owner, or has joined as one of the present co-owners.
    pub fn is_held_by(&self, account: &str) -> bool {
        self.is_held_by_alias(Alias::of(account))
    }

    /// Like [`Self::is_held_by`], for the alias of an account.
    pub fn is_held_by_alias(&self, account: Alias) -> bool {
        let login = self.co_owner_logins.get(&key_of_alias(account));
        login.is_some_and(|login| login.holds_among(self.co_owners()))
            || self.holder_names().any(|name| Alias::of(name) == account)
    }

    /// The owner's account and the names of the co-owners.
    pub fn holder_names(&self) -> impl Iterator<Item = &str> {
        self.owner().into_iter().chain(self.co_owners().iter().map(String::as_str))
    }

    /// The aliases of [`Self::holder_names`], and of all accounts that have acted as co-owners.
    pub fn accounts(&self) -> impl Iterator<Item = Alias> {
        let logins = self.co_owner_logins.keys().filter_map(|key| alias_of_key(key));
        self.holder_names().map(Alias::of).chain(logins)
    }

    /// The realm whose rooms a caller with the PIN enters; `None` = all.
    pub fn pin_realm(&self) -> Option<Realm> {
        match self.owner() {
            _ if self.is_reserved() => None,
            Some(_) => Some(Realm::Page),
            None => self.pin_realm.1,
        }
    }

    /// Whether this account has joined as a co-owner, and is none now.
    pub fn is_former_co_owner(&self, account: &str) -> bool {
        self.co_owner_logins.contains_key(&key_of(account)) && !self.is_held_by(account)
    }

    /// The last change of the co-owners, milliseconds since the epoch.
    pub fn co_owners_changed_ms(&self) -> i64 {
        self.co_owners.0.0
    }

    /// Records the names by which a user is a co-owner. Returns whether that is new.
    pub(super) fn record_co_owner(&mut self, user: &User, now_ms: i64) -> bool {
        let names = self.co_owners().iter().filter(|name| user.is_named(name)).map(|name| key_of(name)).collect();
        let login = self.co_owner_logins.entry(key_of(&user.account)).or_default();
        if login.names == names {
            return false;
        }

        *login = CoOwnerLogin { at_ms: now_ms.max(login.at_ms + 1), names };
        true
    }

    /// Gives the meeting to another owner.
    pub(super) fn transfer(&mut self, to: &str, now: Version) {
        self.successor = (version_after(self.successor.0, now), Some(to.to_owned()));
        if let Some(origin) = &mut self.origin {
            origin.owner = Some(to.to_owned());
        }
    }

    /// Ends the links of an offboarded account, also if it is a co-owner by a group.
    pub(super) fn end_rights_of(&mut self, account: &str, now: Version) {
        if let Some(login) = self.co_owner_logins.get_mut(&key_of(account)) {
            *login = CoOwnerLogin { at_ms: now.0.max(login.at_ms + 1), names: BTreeSet::new() };
        }
        self.end_links_of_former(now);
    }

    /// Ends the links of users who are no longer owners. A share without an author may be theirs too.
    fn end_links_of_former(&mut self, now: Version) {
        let has_author = |share: Share| share.author.is_some_and(|author| self.is_held_by_alias(author.into()));
        let orphans = self.shares.iter().filter(|(_, (_, share))| share.is_some_and(|share| !has_author(share)));
        let sids: Vec<String> = orphans.map(|(sid, _)| sid.clone()).collect();
        for sid in sids {
            self.set_share(&sid, None, now);
        }
        self.end_owner_links(now);
    }

    /// Ends the links to recordings that the start page has given to the owners so far.
    fn end_owner_links(&mut self, now: Version) {
        self.unshared_ms = now.0.max(self.unshared_ms + 1);
    }

    /// Whether the meeting is end-to-end encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.key_check.1.is_some()
    }

    /// The present title.
    pub fn title(&self) -> Option<&str> {
        self.title.1.as_deref()
    }

    /// The title that the meeting had at this time. A recording that has no start yet has the present one.
    pub fn title_when(&self, time_ms: i64) -> Option<&str> {
        let earlier = if time_ms > 0 { self.earlier_titles.range(time_ms..).next() } else { None };
        earlier.map(|(_, title)| title.as_str()).or_else(|| self.title())
    }

    /// Creation, milliseconds since the epoch.
    pub fn created_ms(&self) -> i64 {
        self.origin.as_ref().map_or(0, |origin| origin.created_ms)
    }

    /// Whether the owner has created the meeting on the start page.
    pub fn is_reserved(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.is_reserved)
    }

    /// The settings with which a room begins.
    pub fn settings(&self) -> Settings {
        let is_locked = |lock: &Lock| self.locks.get(lock.name()).is_some_and(|(_, is_locked)| *is_locked);
        Settings {
            title: self.title.1.clone(),
            has_waiting_room: self.has_waiting_room.1,
            waits_for_host: self.waits_for_host.1,
            locks: Lock::ALL.into_iter().filter(is_locked).collect(),
            is_webinar: self.is_webinar.1,
            keeps_content: self.keeps_content.1,
            key_check: self.key_check.1.clone(),
        }
    }

    /// The date or series; `None` also for the rules of a later version.
    pub fn schedule(&self) -> Option<Schedule> {
        serde_json::from_str::<ScheduleFields>(self.schedule.1.as_ref()?).ok()?.try_into().ok()
    }

    /// The last change of the title, the schedule or the link.
    pub(super) fn invitation_changed_ms(&self) -> i64 {
        // A withdrawal is dated ahead.
        self.title.0.0.max(self.schedule.0.0).max((self.links_withdrawn_s - TOKEN_LEEWAY_SECONDS) * 1_000)
    }

    /// Date of the oldest link of a series that is valid, seconds since the epoch.
    pub fn first_link_s(&self) -> i64 {
        (self.created_ms() / 1_000).max(self.links_withdrawn_s + 1)
    }

    /// Whether the link of the series has expired. The removal of the date ends a series too.
    pub fn is_series_over(&self, now_s: i64) -> bool {
        let since_s = now_s - SERIES_GRACE_S;
        self.schedule().map_or(self.schedule.0.0 / 1_000 < since_s, |schedule| schedule.next_start(since_s).is_none())
    }

    /// Whether a room of this name belongs to the owner. A name from the start page is random, so only this meeting uses it.
    pub fn took_place_in(&self, sid: &str, started_ms: i64) -> bool {
        if self.is_reserved() {
            return self.rooms.contains_key(sid) || started_ms >= self.created_ms();
        }

        match self.rooms.get(sid) {
            Some((_, 0)) => true,
            Some((created_s, _)) => !self.follows_other_room(*created_s),
            None => !self.other_rooms.contains_key(sid) && self.has_forgotten(started_ms),
        }
    }

    /// Whether the latest main room up to this time is not the owner's.
    fn follows_other_room(&self, time_s: i64) -> bool {
        let own = self.rooms.values().filter(|(_, breakout)| *breakout == 0).map(|(created_s, _)| *created_s);
        let other = self.other_rooms.values().filter(|room| room.breakout == 0).map(|room| room.created_s);
        let is_earlier = |created_s: &i64| *created_s <= time_s;
        other.filter(is_earlier).max() > own.filter(is_earlier).max()
    }

    /// Whether the meeting has dropped its own rooms of this time, but would still have those of others.
    fn has_forgotten(&self, time_ms: i64) -> bool {
        let time_s = time_ms / 1_000;
        let lacks_own = self.rooms.len() >= ROOMS_MAX && self.rooms.values().all(|(created_s, _)| time_s <= *created_s);
        let has_others =
            self.other_rooms.len() < ROOMS_MAX || self.other_rooms.values().any(|room| room.created_s < time_s);
        time_ms >= self.created_ms() && lacks_own && has_others && !self.follows_other_room(time_s)
    }

    /// Records the use of a room. Returns whether that is new.
    pub(super) fn record_room(&mut self, room: &SeenRoom, usage: RoomUse) -> bool {
        let SeenRoom { sid, created_s, breakout } = room.clone();
        let known = self.other_rooms.get(&sid);
        let is_new = match usage {
            _ if known.is_some_and(|room| room.is_foreign) => false,
            RoomUse::Own => !self.rooms.contains_key(&sid),
            RoomUse::Undecided => !self.rooms.contains_key(&sid) && known.is_none(),
            RoomUse::Foreign => true,
        };
        if !is_new {
            return false;
        }

        if usage == RoomUse::Own {
            self.rooms.insert(sid, (created_s, breakout));
        } else {
            self.other_rooms.insert(sid, OtherRoom { is_foreign: usage == RoomUse::Foreign, created_s, breakout });
        }

        true
    }

    /// The sharing of the past meeting with this sid.
    pub fn share(&self, sid: &str) -> Option<Share> {
        self.shares.get(sid)?.1
    }

    /// The shares of all past meetings.
    pub fn shares(&self) -> impl Iterator<Item = Share> {
        self.shares.values().filter_map(|(_, share)| *share)
    }

    /// Last time that the owner stopped sharing, milliseconds since the epoch.
    pub fn last_unshared_ms(&self) -> i64 {
        self.unshared_ms
    }

    /// Returns `false` if too many are shared.
    pub(super) fn set_share(&mut self, sid: &str, share: Option<Share>, now: Version) -> bool {
        if share.is_none() {
            self.end_owner_links(now);
        } else if self.share(sid).is_none() && self.shares().count() >= SHARES_MAX {
            return false;
        }
        let field = self.shares.entry(sid.to_owned()).or_default();
        *field = (version_after(field.0, now), share);
        true
    }

    pub(super) fn apply(&mut self, change: &Change, now: Version) {
        fn set<T>(field: &mut Versioned<T>, value: Option<T>, now: Version) {
            if let Some(value) = value {
                *field = (version_after(field.0, now), value);
            }
        }

        let renamed_s = self.earlier_titles.last_key_value().map_or(0, |(at_ms, _)| at_ms / 1_000);
        if let (Some(old), Some(new)) = (&self.title.1, &change.title)
            && old != new
            && self.rooms.values().any(|(created_s, _)| *created_s >= renamed_s)
        {
            self.earlier_titles.insert(now.0, old.clone());
        }

        set(&mut self.title, change.title.clone().map(Some), now);
        set(&mut self.has_waiting_room, change.has_waiting_room, now);
        set(&mut self.waits_for_host, change.waits_for_host, now);
        set(&mut self.is_webinar, change.is_webinar, now);
        set(&mut self.keeps_content, change.keeps_content, now);
        set(&mut self.key_check, change.key_check.clone().map(Some), now);

        let schedule = change.schedule.as_ref().map(|it| serde_json::to_string(&it.as_ref()?.fields).ok());
        // Saving a meeting without a date again must not revive the link of its series.
        let schedule = schedule.filter(|new| *new != self.schedule.1);
        set(&mut self.schedule, schedule, now);
        for (lock, is_locked) in &change.locks {
            set(self.locks.entry(lock.name().to_owned()).or_default(), Some(*is_locked), now);
        }
        set(&mut self.pin_realm, change.pin_realm, now);

        let loses_co_owner = change.co_owners.as_ref().is_some_and(|new| !new.is_superset(self.co_owners()));
        set(&mut self.co_owners, change.co_owners.clone(), now);
        if loses_co_owner {
            self.end_links_of_former(now);
        }

        if let Some(room) = &change.foreign_room {
            self.record_room(room, RoomUse::Foreign);
        }
        self.used_ms = self.used_ms.max(now.0);
    }

    /// Merges another copy of this meeting.
    pub(super) fn merge(&mut self, other: Self) {
        fn later<T: Ord>(field: &mut T, other: T) {
            if *field < other {
                *field = other;
            }
        }

        if self.deleted_ms != other.deleted_ms {
            if self.deleted_ms < other.deleted_ms {
                *self = other;
            }
            return;
        }

        self.origin = self.origin.take().into_iter().chain(other.origin).min();
        later(&mut self.successor, other.successor);
        if let (Some(origin), Some(successor)) = (&mut self.origin, &self.successor.1) {
            origin.owner = Some(successor.clone());
        }

        later(&mut self.co_owners, other.co_owners);
        for (account, login) in other.co_owner_logins {
            later(self.co_owner_logins.entry(account).or_default(), login);
        }

        let accounts = self.co_owner_logins.iter().map(|(account, login)| (login.at_ms, account));
        for account in all_but_latest(accounts, CO_OWNER_ACCOUNTS_MAX) {
            self.co_owner_logins.remove(&account);
        }

        later(&mut self.used_ms, other.used_ms);
        later(&mut self.title, other.title);
        later(&mut self.has_waiting_room, other.has_waiting_room);
        later(&mut self.waits_for_host, other.waits_for_host);
        later(&mut self.is_webinar, other.is_webinar);
        later(&mut self.keeps_content, other.keeps_content);
        later(&mut self.key_check, other.key_check);
        later(&mut self.schedule, other.schedule);
        later(&mut self.pin_realm, other.pin_realm);
        later(&mut self.links_withdrawn_s, other.links_withdrawn_s);
        later(&mut self.unshared_ms, other.unshared_ms);

        for (until_ms, title) in other.earlier_titles {
            later(self.earlier_titles.entry(until_ms).or_default(), title);
        }
        while self.earlier_titles.len() > ROOMS_MAX {
            self.earlier_titles.pop_first();
        }
        for (sid, share) in other.shares {
            later(self.shares.entry(sid).or_default(), share);
        }

        let withdrawn = self.shares.iter().filter(|(_, (_, share))| share.is_none());
        for sid in all_but_latest(withdrawn.map(|(sid, (version, _))| (version.0, sid)), SHARES_MAX) {
            self.shares.remove(&sid);
        }
        for (name, lock) in other.locks {
            later(self.locks.entry(name).or_default(), lock);
        }
        for (sid, room) in other.rooms {
            later(self.rooms.entry(sid).or_default(), room);
        }
        for (sid, room) in other.other_rooms {
            later(self.other_rooms.entry(sid).or_default(), room);
        }

        self.rooms.retain(|sid, _| !self.other_rooms.get(sid).is_some_and(|room| room.is_foreign));
        self.other_rooms.retain(|sid, _| !self.rooms.contains_key(sid));
        for sid in all_but_latest(self.other_rooms.iter().map(|(sid, room)| (room.created_s, sid)), ROOMS_MAX) {
            self.other_rooms.remove(&sid);
        }

        while self.rooms.len() > ROOMS_MAX {
            let oldest = self.rooms.iter().min_by_key(|(_, room)| **room).map(|(sid, _)| sid.clone());
            self.rooms.remove(&oldest.unwrap_or_default());
        }
    }
}
