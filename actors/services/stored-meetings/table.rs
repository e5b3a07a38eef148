//! All stored meetings of the cluster, with their limits.

use super::meeting::{Origin, SHARES_MAX, StoredMeeting};
use super::settings::Change;
use starling_access::Alias;
use starling_cluster::messaging::Topic;
use starling_protocol::RoomName;
use starling_tables::{Table, Version, all_but_latest};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::ops::Bound;

const DAY_MS: i64 = 24 * 3_600_000;
const MEETINGS_MAX: usize = 200_000;
/// So that people without a login cannot use up the meetings of users.
const WITHOUT_OWNER_MAX: usize = 120_000;
const OF_ONE_OWNER_MAX: usize = 500;
/// Interval at which the use of a meeting is recorded.
pub(super) const USE_INTERVAL_MS: i64 = 30 * DAY_MS;
/// Time for which an unused meeting without an owner is kept: longer than [`USE_INTERVAL_MS`] and the validity of a link together.
const UNUSED_MS: i64 = 400 * DAY_MS;
/// Time for which a deletion is kept. A node that was down for longer brings the meeting back.
const DELETION_MS: i64 = 90 * DAY_MS;
/// Deletions that are kept; beyond them the oldest goes.
const DELETIONS_MAX: usize = MEETINGS_MAX;

/// Reason why a further meeting is not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooManyMeetings {
    /// The user has too many meetings.
    #[error("you have {OF_ONE_OWNER_MAX} meetings, which is the limit: delete one first")]
    OfOwner,
    /// The cluster has too many meetings without an owner.
    #[error("this cluster stores {WITHOUT_OWNER_MAX} meetings without an owner, which is the limit")]
    WithoutOwner,
    /// The cluster has too many meetings.
    #[error("this cluster stores {MEETINGS_MAX} meetings, which is the limit")]
    OfCluster,
    /// The meeting has too many shared pages.
    #[error("{SHARES_MAX} past meetings of this meeting are shared, which is the limit")]
    Shared,
}

/// Meetings and deletions by room.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct StoredMeetingTable {
    entries: BTreeMap<RoomName, Box<StoredMeeting>>,
    /// The rooms of each owner's meetings.
    by_owner: BTreeMap<Option<String>, BTreeSet<RoomName>>,
    /// The rooms of the meetings that name a co-owner.
    by_co_owner: BTreeMap<Alias, BTreeSet<RoomName>>,
    /// Meetings, without the deletions.
    count: usize,
}

impl StoredMeetingTable {
    pub(super) fn get(&self, room: &RoomName) -> Option<&StoredMeeting> {
        self.entry(room).filter(|meeting| meeting.origin.is_some())
    }

    /// The meetings whose rooms come after this name, in the order of the names.
    pub(super) fn after<'a>(&'a self, room: &str) -> impl Iterator<Item = &'a StoredMeeting> + use<'a> {
        let entries = self.entries.range::<str, _>((Bound::Excluded(room), Bound::Unbounded));
        entries.map(|(_, meeting)| &**meeting).filter(|meeting| meeting.origin.is_some())
    }

    pub(super) fn of_owner(&self, owner: &str) -> impl Iterator<Item = &StoredMeeting> {
        self.by_owner.get(&Some(owner.to_owned())).into_iter().flatten().filter_map(|room| self.get(room))
    }

    pub(super) fn of_co_owner(&self, alias: Alias) -> impl Iterator<Item = &StoredMeeting> {
        self.by_co_owner.get(&alias).into_iter().flatten().filter_map(|room| self.get(room))
    }

    fn take(&mut self, room: &RoomName) -> Option<Box<StoredMeeting>> {
        let meeting = self.entries.remove(room)?;
        for alias in meeting.co_owners().iter().map(|name| Alias::of(name)) {
            if self.by_co_owner.get_mut(&alias).is_some_and(|rooms| rooms.remove(room) && rooms.is_empty()) {
                self.by_co_owner.remove(&alias);
            }
        }

        if let Some(Origin { owner, .. }) = &meeting.origin {
            self.count -= 1;
            if self.by_owner.get_mut(owner).is_some_and(|rooms| rooms.remove(room) && rooms.is_empty()) {
                self.by_owner.remove(owner);
            }
        }

        Some(meeting)
    }

    /// The meeting after a change. If the room has none, a new one with this origin.
    pub(super) fn changed(
        &self,
        room: &RoomName,
        origin: Origin,
        change: &Change,
        now: Version,
    ) -> Result<StoredMeeting, TooManyMeetings> {
        let mut meeting = match self.get(room) {
            Some(meeting) => meeting.clone(),
            None => {
                self.check_limits(origin.owner.as_deref())?;
                StoredMeeting::new(room, self.entry(room).map_or(0, |deleted| deleted.deleted_ms), Some(origin))
            }
        };
        meeting.apply(change, now);
        Ok(meeting)
    }

    /// The entry that deletes the meeting of a room.
    pub(super) fn deletion(&self, room: &RoomName, now_ms: i64) -> StoredMeeting {
        StoredMeeting::new(room, self.entry(room).map_or(now_ms, |known| now_ms.max(known.deleted_ms + 1)), None)
    }

    fn check_limits(&self, owner: Option<&str>) -> Result<(), TooManyMeetings> {
        let of_owner = self.by_owner.get(&owner.map(str::to_owned)).map_or(0, BTreeSet::len);
        match owner {
            Some(_) if of_owner >= OF_ONE_OWNER_MAX => Err(TooManyMeetings::OfOwner),
            None if of_owner >= WITHOUT_OWNER_MAX => Err(TooManyMeetings::WithoutOwner),
            _ if self.count >= MEETINGS_MAX => Err(TooManyMeetings::OfCluster),
            _ => Ok(()),
        }
    }
}

impl Table for StoredMeetingTable {
    type Entry = StoredMeeting;

    const NAME: &str = "stored meetings";
    const TOPIC: Topic = Topic(0x0a00);
    const KEY: &str = "meetings";
    const LEGACY_FILE: &str = "meetings/meetings.json";

    fn id(meeting: &StoredMeeting) -> Cow<'_, str> {
        Cow::from(meeting.room.as_str())
    }

    fn versions(meeting: &StoredMeeting) -> impl Hash {
        meeting
    }

    fn has_expired(meeting: &StoredMeeting, now_ms: i64) -> bool {
        match &meeting.origin {
            None => meeting.deleted_ms <= now_ms - DELETION_MS,
            Some(origin) => origin.owner.is_none() && meeting.used_ms <= now_ms - UNUSED_MS,
        }
    }

    fn entries(&self) -> impl Iterator<Item = &StoredMeeting> {
        self.entries.values().map(Box::as_ref)
    }

    fn entry(&self, room: &str) -> Option<&StoredMeeting> {
        self.entries.get(room).map(Box::as_ref)
    }

    fn merge(&mut self, entry: StoredMeeting) {
        let mut meeting = self.take(&entry.room).unwrap_or_else(|| Box::new(entry.clone()));
        meeting.merge(entry);
        for name in meeting.co_owners() {
            self.by_co_owner.entry(Alias::of(name)).or_default().insert(meeting.room.clone());
        }

        if let Some(Origin { owner, .. }) = &meeting.origin {
            self.count += 1;
            self.by_owner.entry(owner.clone()).or_default().insert(meeting.room.clone());
        }
        self.entries.insert(meeting.room.clone(), meeting);
    }

    fn remove(&mut self, room: &str) {
        self.take(&room.into());
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(
            self.entries().filter(|it| it.origin.is_none()).map(|it| (it.deleted_ms, &it.room)),
            DELETIONS_MAX,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meeting::ROOMS_MAX;
    use crate::{RoomUse, ScheduleFields, SeenRoom, Settings, Share};
    use starling_meeting::Lock;

    fn origin(owner: Option<&str>, created_ms: i64) -> Origin {
        Origin { created_ms, owner: owner.map(str::to_owned), is_reserved: false }
    }

    fn table(entries: impl IntoIterator<Item = StoredMeeting>) -> StoredMeetingTable {
        let mut table = StoredMeetingTable::default();
        entries.into_iter().for_each(|entry| table.merge(entry));
        table
    }

    fn created(room: &str, owner: Option<&str>, at_ms: i64, change: &Change) -> StoredMeeting {
        StoredMeetingTable::default().changed(&room.into(), origin(owner, at_ms), change, (at_ms, 0)).unwrap()
    }

    #[test]
    fn changes_at_different_nodes_all_last_in_any_order() {
        let waiting = Change { has_waiting_room: Some(true), title: Some("Old".into()), ..Change::default() };
        let locks = |lock| Change { locks: [(lock, true)].into(), title: Some("New".into()), ..Change::default() };
        let mut changes = [
            created("a", Some("ada"), 1, &waiting),
            created("a", Some("bob"), 2, &locks(Lock::Chat)),
            created("a", None, 3, &locks(Lock::Notes)),
        ];

        let locks = [Lock::Chat, Lock::Notes].into();
        let expected = Settings { title: Some("New".into()), has_waiting_room: true, locks, ..Settings::default() };
        for turn in 0..6 {
            changes.swap(turn % 2, turn % 2 + 1);
            let merged = table(changes.clone());
            assert_eq!(merged, table(changes.iter().chain(&changes).cloned()));
            assert_eq!((merged.count, merged.of_owner("ada").count(), merged.by_owner.len()), (1, 1, 1));
            let meeting = merged.get(&"a".into()).unwrap();
            assert_eq!((meeting.owner(), &meeting.settings()), (Some("ada"), &expected));
        }
    }

    #[test]
    fn deletion_wins_and_the_next_meeting_inherits_nothing() {
        let old = created("a", Some("ada"), 9, &Change { waits_for_host: Some(true), ..Change::default() });
        let deletion = table([old.clone()]).deletion(&"a".into(), 5);
        let deleted = table([deletion.clone(), old.clone()]);
        assert_eq!((deleted.get(&"a".into()), deleted.count, deleted.by_owner.len()), (None, 0, 0));
        let new = deleted.changed(&"a".into(), origin(Some("bob"), 6), &Change::default(), (6, 0)).unwrap();
        let merged = table([old.clone(), new, deletion, old]);
        assert_eq!(
            merged.get(&"a".into()).map(|it| (it.owner(), it.settings())),
            Some((Some("bob"), Settings::default()))
        );
    }

    #[test]
    fn limits_refuse_new_meetings_but_no_changes() {
        let filled = |count: usize, owner: fn(usize) -> Option<String>| {
            table((0..count).map(|at| created(&at.to_string(), owner(at).as_deref(), 1, &Change::default())))
        };
        let refusal = |table: &StoredMeetingTable, room, owner| {
            table.changed(room, origin(owner, 2), &Change::default(), (2, 0)).err()
        };

        let cases = [
            (filled(OF_ONE_OWNER_MAX, |_| Some("ada".into())), [Some(TooManyMeetings::OfOwner), None]),
            (filled(WITHOUT_OWNER_MAX, |_| None), [None, Some(TooManyMeetings::WithoutOwner)]),
            (filled(MEETINGS_MAX, |at| Some(at.to_string())), [Some(TooManyMeetings::OfCluster); 2]),
        ];

        let new = RoomName::from("new");
        let first = RoomName::from("0");
        for (table, expected) in cases {
            assert_eq!([refusal(&table, &new, Some("ada")), refusal(&table, &new, None)], expected);
            assert_eq!(refusal(&table, &first, Some("ada")), None);
        }
    }

    #[test]
    fn unused_meetings_without_an_owner_and_old_rooms_go() {
        let mut owned = created("owned", Some("ada"), 1, &Change::default());
        owned.rooms = (0..=ROOMS_MAX).map(|at| (format!("RM_{at}"), (at as i64, 0))).collect();
        let [unused, used] =
            [("unused", 1), ("used", UNUSED_MS)].map(|(room, at)| created(room, None, at, &Change::default()));
        let table = table([owned, unused, used]);
        let kept = table.after("").filter(|meeting| !StoredMeetingTable::has_expired(meeting, UNUSED_MS + 1));
        assert_eq!(kept.map(|it| it.room.as_str()).collect::<Vec<_>>(), ["owned", "used"]);
        let rooms = &table.get(&"owned".into()).unwrap().rooms;
        assert!(rooms.len() == ROOMS_MAX && !rooms.contains_key("RM_0"));
    }

    #[test]
    fn link_of_a_series_expires_30_days_after_its_last_date() {
        let fields = r#"{"start":"2027-01-04T10:00","time_zone":"UTC","minutes":60,"repeat":{"every":"week","until":"2032-01-07"}}"#;
        let schedule = serde_json::from_str::<ScheduleFields>(fields).unwrap().try_into().unwrap();
        let meeting = created("a", None, 1, &Change { schedule: Some(Some(schedule)), ..Change::default() });
        let expiry_s = "2032-02-04T11:00Z".parse::<jiff::Timestamp>().unwrap().as_second();
        assert_eq!([0, expiry_s - 1, expiry_s].map(|now_s| meeting.is_series_over(now_s)), [false, false, true]);
    }

    #[test]
    fn older_copies_undo_no_withdrawal_and_no_setting() {
        let change = Change { is_webinar: Some(true), keeps_content: Some(true), ..Change::default() };
        let mut shared = created("a", None, 1, &change);
        let released = created("a", None, 1, &Change::default());
        shared.set_share("RM_a", Some(Share::default()), (9, 0));
        let mut withdrawn = shared.clone();
        withdrawn.set_share("RM_a", None, (2, 0));
        withdrawn.links_withdrawn_s = 5;
        assert_eq!(table([withdrawn.clone(), shared, released]).get(&"a".into()), Some(&withdrawn));
    }

    #[test]
    fn older_copies_undo_no_transfer_and_no_removal_of_a_co_owner() {
        let named = |names: &[&str]| Change {
            co_owners: Some(names.iter().map(|&it| it.to_owned()).collect()),
            ..Change::default()
        };
        let old = created("a", Some("ada"), 9, &named(&["group:staff"]));
        let mut new = old.clone();
        new.transfer("zoe", (2, 0));
        new.apply(&named(&[]), (2, 0));

        assert_eq!(table([old.clone()]).of_co_owner(Alias::of_group("staff")).count(), 1);
        let merged = table([old.clone(), new.clone()]);
        assert_eq!(merged, table([new, old]));
        assert_eq!(["ada", "zoe"].map(|owner| merged.of_owner(owner).count()), [0, 1]);
        assert!(merged.by_co_owner.is_empty());
    }

    #[test]
    fn typed_name_has_only_the_rooms_of_its_owner() {
        let empty = created("a", Some("ada"), 1, &Change::default());
        let uses = [
            ("RM_own", 10, 0, RoomUse::Undecided),
            ("RM_own", 10, 0, RoomUse::Own),
            ("RM_own_group", 11, 1, RoomUse::Own),
            ("RM_application", 20, 0, RoomUse::Own),
            ("RM_application", 20, 0, RoomUse::Foreign),
            ("RM_colleague", 30, 0, RoomUse::Undecided),
            ("RM_colleague_group", 31, 1, RoomUse::Own),
        ];

        let copies = uses.map(|(sid, created_s, breakout, usage)| {
            let mut copy = empty.clone();
            copy.record_room(&SeenRoom { sid: sid.into(), created_s, breakout }, usage);
            copy
        });

        let merged = table(copies.clone());
        assert_eq!(merged, table(copies.into_iter().rev()));
        let is_own =
            uses.map(|(sid, created_s, ..)| merged.get(&"a".into()).unwrap().took_place_in(sid, created_s * 1_000));
        assert_eq!(is_own, [true, true, true, false, false, false, false]);
    }

    #[test]
    fn stored_format_stays_readable() {
        let stored = r#"{"room":"a","deleted_ms":0,"origin":{"created_ms":1,"owner":"password:ada","is_reserved":true},
            "used_ms":1,"title":[[1,2],"Maths 7B"],"has_waiting_room":[[1,2],true],"waits_for_host":[[1,2],true],
            "locks":{"private_chat":[[1,2],true],"notes":[[1,2],true],"later":[[1,2],true]},"rooms":{"RM_a":[1,0]}}"#;
        let meeting: StoredMeeting = serde_json::from_str(stored).unwrap();

        let tags = [
            ("starling.entry", "waiting".to_owned()),
            ("starling.locks", "private_chat,notes".to_owned()),
            ("starling.wait_for_host", "true".to_owned()),
        ];
        assert_eq!((meeting.owner(), meeting.settings().tags()), (Some("password:ada"), tags.into()));
    }
}
