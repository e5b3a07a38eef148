//! The table of meetings and hooks. The ids of one `meetingID` have a common start, so finding them does not depend on its size.

use super::meeting::{Meeting, Stage, key};
use serde::{Deserialize, Serialize};
use starling_cluster::messaging::Topic;
use starling_tables::{Table, Version, all_but_latest};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::ops::Bound::{Excluded, Unbounded};

/// Lifetime of a tombstone, and of a hook for one meeting after its last use.
const KEPT_MS: i64 = 90 * 24 * 3_600_000;
const TOMBSTONES_MAX: usize = 100_000;
pub(super) const HOOKS: &str = "hook/";

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Row {
    Meeting(Box<Meeting>),
    Hook(Box<Hook>),
}

/// A receiver of events. The later version counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Hook {
    pub(super) version: Version,
    /// [`hook_prefix`] and `hookID`.
    pub(super) id: String,
    pub(super) application: String,
    /// Empty for all meetings of the application.
    pub(super) external_id: String,
    /// Empty once the hook is destroyed.
    pub(super) url: String,
    /// Empty for all events.
    pub(super) events: Vec<String>,
    pub(super) created_ms: i64,
}

pub(super) fn hook_prefix(application: &str, external_id: &str) -> String {
    format!("{HOOKS}{}/", key(application, external_id))
}

#[derive(Debug, Default)]
pub(super) struct ApplicationMeetingTable {
    rows: BTreeMap<String, Row>,
    /// Ids of the meetings that are not closed.
    unfinished: BTreeSet<String>,
    /// Ids of the meetings that have not ended.
    open: BTreeSet<String>,
    /// The `recordID` and the id of each imported recording.
    imported: BTreeSet<(String, String)>,
}

impl Row {
    fn meeting(&self) -> Option<&Meeting> {
        if let Self::Meeting(meeting) = self { Some(meeting) } else { None }
    }

    fn deleted_ms(&self) -> Option<i64> {
        match self {
            Self::Meeting(meeting) => (meeting.stage == Stage::Deleted).then_some(meeting.used_ms),
            Self::Hook(hook) => hook.url.is_empty().then_some(hook.version.0),
        }
    }
}

impl ApplicationMeetingTable {
    pub(super) fn get(&self, id: &str) -> Option<&Meeting> {
        self.rows.get(id)?.meeting()
    }

    /// The meetings whose ids come after this text.
    pub(super) fn after(&self, id: &str) -> impl Iterator<Item = &Meeting> + use<'_> {
        self.rows.range::<str, _>((Excluded(id), Unbounded)).map_while(|(_, row)| row.meeting())
    }

    /// The meetings with a key, the oldest first.
    pub(super) fn of_key<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Meeting> {
        self.after(key).take_while(move |meeting| meeting.key() == key)
    }

    /// The meetings with a `recordID`, of any application. One without its time names all meetings of one `meetingID`.
    pub(super) fn with_record_id<'a>(&'a self, record_id: &'a str) -> impl Iterator<Item = &'a Meeting> {
        let is_named = move |(own, _): &&(String, String)| {
            own.strip_prefix(record_id).is_some_and(|time| time.is_empty() || time.starts_with('-'))
        };
        let imported = self.imported.range((record_id.to_owned(), String::new())..).take_while(is_named);
        self.of_key(record_id).chain(self.get(record_id)).chain(imported.filter_map(|(_, id)| self.get(id)))
    }

    /// Removes a row from the indexes, and returns it.
    fn take(&mut self, id: &str) -> Option<Row> {
        self.unfinished.remove(id);
        self.open.remove(id);
        let row = self.rows.remove(id)?;
        if let Some(imported) = row.meeting().and_then(|meeting| meeting.imported.0.as_ref()) {
            self.imported.remove(&(imported.record_id.clone(), id.to_owned()));
        }
        Some(row)
    }

    /// The open meeting with a key. If both sides of a partition have created one, people join the older one.
    pub(super) fn open(&self, key: &str) -> Option<Meeting> {
        self.of_key(key).find(|meeting| meeting.stage == Stage::Open).cloned()
    }

    pub(super) fn unfinished(&self) -> impl Iterator<Item = &Meeting> {
        self.unfinished.iter().filter_map(|id| self.get(id))
    }

    pub(super) fn open_of<'a>(&'a self, application: &'a str) -> impl Iterator<Item = &'a Meeting> {
        self.open.iter().filter_map(|id| self.get(id)).filter(move |it| it.origin.application == application)
    }

    /// Whether an application has at least this many open meetings. Reads no row unless all applications together have.
    pub(super) fn has_open(&self, application: &str, count: usize) -> bool {
        self.open.len() >= count && self.open_of(application).count() >= count
    }

    /// The hooks whose ids have a prefix, also the destroyed ones.
    pub(super) fn hooks<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Hook> {
        self.rows.range::<str, _>((Excluded(prefix), Unbounded)).map_while(move |(id, row)| match row {
            Row::Hook(hook) if id.starts_with(prefix) => Some(&**hook),
            _ => None,
        })
    }

    /// The hooks that receive the events of a meeting.
    pub(super) fn hooks_of(&self, application: &str, external_id: &str) -> Vec<Hook> {
        let prefixes = ["", external_id].map(|id| hook_prefix(application, id));
        prefixes.iter().flat_map(|prefix| self.hooks(prefix)).filter(|hook| !hook.url.is_empty()).cloned().collect()
    }
}

impl Table for ApplicationMeetingTable {
    type Entry = Row;

    const NAME: &str = "meetings of applications";
    const TOPIC: Topic = Topic(0x1100);
    const KEY: &str = "bigbluebutton";
    const BATCH_MAX: usize = 200;

    fn id(row: &Row) -> Cow<'_, str> {
        match row {
            Row::Meeting(meeting) => Cow::from(&meeting.id),
            Row::Hook(hook) => Cow::from(&hook.id),
        }
    }

    fn versions(row: &Row) -> impl Hash {
        row
    }

    fn has_expired(row: &Row, now_ms: i64) -> bool {
        let since_ms = match row {
            Row::Hook(hook) if !hook.external_id.is_empty() => Some(hook.version.0),
            _ => row.deleted_ms(),
        };
        since_ms.is_some_and(|since_ms| since_ms < now_ms - KEPT_MS)
    }

    fn entries(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    fn entry(&self, id: &str) -> Option<&Row> {
        self.rows.get(id)
    }

    fn merge(&mut self, row: Row) {
        let id = Self::id(&row).into_owned();
        let merged = match (self.take(&id), row) {
            (known, Row::Meeting(other)) => {
                let mut meeting = if let Some(Row::Meeting(known)) = known { known } else { Box::default() };
                meeting.merge(*other);
                self.unfinished.extend((meeting.stage < Stage::Closed).then(|| id.clone()));
                self.open.extend((meeting.stage == Stage::Open).then(|| id.clone()));
                self.imported.extend(meeting.imported.0.as_ref().map(|it| (it.record_id.clone(), id.clone())));
                Row::Meeting(meeting)
            }
            (Some(Row::Hook(known)), Row::Hook(other)) => Row::Hook(known.max(other)),
            (_, hook) => hook,
        };
        self.rows.insert(id, merged);
    }

    fn remove(&mut self, id: &str) {
        self.take(id);
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(self.rows.iter().filter_map(|(id, row)| Some((row.deleted_ms()?, id))), TOMBSTONES_MAX)
    }
}
