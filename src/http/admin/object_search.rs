//! The filter and the pages that lists of recordings, reports and chat files have in common.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::Query;
use axum::http::Uri;
use serde::Deserialize;
use starling_meeting::breakouts::main_room_or_self;
use starling_objects::{Catalog, Entry, Kind, Objects, Person, Position};
use starling_protocol::RoomName;
use starling_stored_meetings::StoredMeetings;
use std::collections::BTreeSet;
use utoipa::IntoParams;

pub(super) const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 1_000;

// Unknown parameters are allowed: released versions of these routes accept any, and clients add some to avoid caches.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ObjectQuery {
    /// Only with this text in the title, room, id or name of a chat file, in any case
    search: Option<String>,
    /// Only of exactly this room
    room: Option<String>,
    /// Only with a participant or sender who has exactly this identity, login or user id, or this whole name in any case
    identity: Option<String>,
    /// Only from this time on, milliseconds since the epoch: a meeting's end, a recording's start, a file's upload
    since_ms: Option<i64>,
    /// Only before this time
    before_ms: Option<i64>,
    /// `next` of the previous page
    after: Option<String>,
    /// Items on a page, at most 1000. By default 100, and all recordings
    limit: Option<usize>,
}

/// A valid query.
#[derive(Debug)]
pub(super) struct Search<'a> {
    query: ObjectQuery,
    before: Position,
    pub(super) objects: &'a Objects,
    meetings: &'a StoredMeetings,
}

pub(super) fn page_size(limit: usize) -> Result<usize, Refusal> {
    (1..=PAGE_MAX)
        .contains(&limit)
        .then_some(limit)
        .ok_or_else(|| Refusal::Query(format!("limit is {limit}, but must be from 1 to {PAGE_MAX}")))
}

impl<'a> Search<'a> {
    pub(super) async fn new(state: &'a HttpState, uri: &Uri) -> Result<Self, Refusal> {
        let Query(query) =
            Query::<ObjectQuery>::try_from_uri(uri).map_err(|error| Refusal::Query(error.body_text()))?;
        query.limit.map(page_size).transpose()?;
        let mut before = (query.before_ms.unwrap_or(i64::MAX), String::new());
        if let Some(after) = query.after.as_deref().filter(|after| !after.is_empty()) {
            let position = after.split_once('.').and_then(|(time, id)| Some((time.parse().ok()?, id.to_owned())));
            before = before.min(position.ok_or_else(|| Refusal::Query("after must be the `next` of a page".into()))?);
        }
        Ok(Self { query, before, objects: state.rooms()?.objects(), meetings: state.stored_meetings().await? })
    }

    /// The title of the stored meeting to which an object belongs.
    pub(super) fn title(&self, entry: &Entry) -> Option<String> {
        let room = main_room_or_self(&entry.about.room);
        self.meetings.title_at(&room, entry.about.time_ms)
    }

    /// The matching objects, the newest first, and `after` for the next page. `recent` replace or complete those of the catalog.
    pub(super) fn page(
        &self,
        kind: Kind,
        mut recent: Vec<Entry>,
        default_limit: usize,
    ) -> (Vec<Entry>, Option<String>) {
        let ObjectQuery { search, room, identity, since_ms, limit, .. } = &self.query;
        let limit = limit.unwrap_or(default_limit);
        let since_ms = since_ms.unwrap_or(i64::MIN);
        let text = search.as_deref().unwrap_or_default().trim().to_lowercase();
        let people = identity
            .as_deref()
            .map(|it| [Person::with_identity(&it.into()), Person::with_account(it), Person::named(it)]);
        let catalog = self.objects.catalog();

        let is_wanted = |entry: &Entry| {
            let has_text = |it: &str| text.is_empty() || it.to_lowercase().contains(&text);
            let names = [entry.about.room.as_str(), &entry.id, if kind == Kind::File { entry.file_name() } else { "" }];
            entry.about.time_ms >= since_ms
                && position(entry) < (self.before.0, &self.before.1)
                && people.is_none_or(|people| {
                    people.into_iter().any(|person| involves(&catalog, entry, person) == Some(true))
                })
                && (names.into_iter().any(has_text) || self.title(entry).is_some_and(|title| has_text(&title)))
        };

        let replaced: BTreeSet<String> = recent.iter().map(|entry| entry.id.clone()).collect();
        recent.retain(|entry| room.as_ref().is_none_or(|room| *room == entry.about.room) && is_wanted(entry));
        let is_listed = |entry: &&Entry| entry.kind() == kind && !replaced.contains(&entry.id) && is_wanted(entry);
        let mut found: Vec<&Entry> = match room {
            Some(room) => catalog.of_room(RoomName::from_ref(room)).filter(is_listed).collect(),
            None => catalog
                .newest(kind, &self.before)
                .take_while(|it| it.about.time_ms >= since_ms)
                .filter(is_listed)
                .take(limit.saturating_add(1))
                .collect(),
        };
        found.extend(&recent);
        found.sort_by(|one, other| position(other).cmp(&position(one)));
        let next = (found.len() > limit).then(|| format!("{}.{}", found[limit - 1].about.time_ms, found[limit - 1].id));

        (found.into_iter().take(limit).cloned().collect(), next)
    }
}

fn position(entry: &Entry) -> (i64, &String) {
    (entry.about.time_ms, &entry.id)
}

/// Whether a person is in an object; `None` if that is unknown. A recording without a list has the participants of its room.
pub(super) fn involves(catalog: &Catalog, entry: &Entry, person: Person) -> Option<bool> {
    let entry = catalog.get(&entry.id).unwrap_or(entry);
    if !entry.people.is_empty() || matches!(entry.kind(), Kind::Report | Kind::Connections) {
        return Some(entry.has(person));
    }
    catalog.get(&entry.egress()?.room_id).map(|report| report.has(person) || report.erased.contains(&person))
}
