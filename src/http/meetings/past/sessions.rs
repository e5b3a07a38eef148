//! Groups the reports, recordings and chat files of a stored meeting by the times that it took place. Each kind has its own retention, so
//! any of them may be missing.

use crate::http::egress_facts::started_ns;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_egress::EgressFilter;
use starling_meeting::breakouts::{ROOMS_MAX, main_room, room_name};
use starling_objects::{Entry, Kind, Objects};
use starling_protocol::RoomName;
use starling_protocol::livekit::EgressInfo;
use starling_room_logic::results::has_file;
use starling_stored_meetings::StoredMeeting;
use std::collections::BTreeMap;

/// One time that a meeting took place.
#[derive(Debug, Default)]
pub(crate) struct Session {
    /// Sid of the main room.
    pub(super) id: String,
    pub(super) started_ms: i64,
    /// The main room, and then the breakout rooms: sid and number.
    pub(super) rooms: Vec<(String, usize)>,
    /// Everything of these rooms that the catalog has.
    pub(super) objects: Vec<Entry>,
    /// Recordings and streams, oldest first, including those that have not finished.
    pub(super) egresses: Vec<EgressInfo>,
    is_report_deleted: bool,
}

impl Session {
    pub(super) fn object(&self, id: &str) -> Option<&Entry> {
        self.objects.iter().find(|entry| entry.id == id)
    }

    /// The report of the main room or, once that has gone, its shared content. Both have the room's times.
    pub(super) fn record(&self) -> Option<&Entry> {
        if self.is_report_deleted { self.object(&Entry::of_shared_content(&self.id).id) } else { self.object(&self.id) }
    }

    pub(super) fn recordings(&self) -> impl Iterator<Item = &EgressInfo> {
        self.egresses.iter().filter(|info| has_file(info))
    }

    pub(crate) fn recording_ids(&self) -> Vec<String> {
        self.recordings().map(|info| info.egress_id.clone()).collect()
    }
}

/// The sources of sessions.
pub(crate) struct Archive<'a> {
    pub(super) objects: &'a Objects,
    /// The egresses that nodes still work on.
    recent: Vec<EgressInfo>,
}

impl<'a> Archive<'a> {
    pub(crate) async fn open(state: &'a HttpState) -> Result<Self, Refusal> {
        let node = state.rooms()?;
        let recent = node.recordings(&EgressFilter { skips_archive: true, ..EgressFilter::default() }).await?;
        Ok(Self { objects: node.objects(), recent })
    }

    /// The sessions of a meeting, oldest first.
    pub(crate) fn sessions(&self, meeting: &StoredMeeting) -> Vec<Session> {
        let names: Vec<RoomName> = (0..=ROOMS_MAX).map(|number| room_name(&meeting.room, number)).collect();
        let catalog = self.objects.catalog();
        let objects: Vec<Entry> = names.iter().flat_map(|name| catalog.of_room(name)).cloned().collect();
        let recent = self
            .recent
            .iter()
            .filter(|it| names.contains(RoomName::from_ref(&it.room_name)) && catalog.get(&it.egress_id).is_none());
        let recent: Vec<EgressInfo> = recent.cloned().collect();

        drop(catalog);
        let mut sessions = group(meeting, objects, recent);
        for session in &mut sessions {
            session.is_report_deleted = self.objects.catalog().is_deleted(&session.id);
        }
        sessions.retain(|it| !it.objects.is_empty() || !it.is_report_deleted);
        sessions
    }

    pub(super) fn session(&self, meeting: &StoredMeeting, id: &str) -> Result<Session, Refusal> {
        self.sessions(meeting).into_iter().find(|session| session.id == id).ok_or(Refusal::Unknown("past meeting"))
    }
}

/// The number of a breakout room, or 0 for a main room.
pub(super) fn number_of(room: &RoomName) -> usize {
    main_room(room).map_or(0, |(_, number)| number)
}

/// The id of the report or recording that an entry is a part of, or else its own.
fn whole_id(entry: &Entry) -> &str {
    entry.id.split_once('-').map_or(&entry.id, |(whole, _)| whole)
}

/// Each main room is a session, with the breakout rooms that opened before the next one.
fn group(meeting: &StoredMeeting, objects: Vec<Entry>, mut egresses: Vec<EgressInfo>) -> Vec<Session> {
    egresses.extend(objects.iter().filter_map(Entry::egress));
    egresses.sort_by_key(started_ns);

    // A later source has the more exact start.
    let recorded = egresses
        .iter()
        .rev()
        .map(|it| (&it.room_id, (started_ns(it) / 1_000_000, number_of(RoomName::from_ref(&it.room_name)))));
    let joined = meeting.rooms.iter().map(|(sid, (created_s, number))| (sid, (created_s * 1_000 + 999, *number)));

    // Without these, the files and breakout rooms of other people would count for the session before theirs.
    let others = meeting.other_rooms.iter().map(|(sid, room)| (sid, (room.created_s * 1_000 + 999, room.breakout)));
    let reports = objects.iter().filter(|entry| entry.kind() == Kind::Report || entry.is_shared_content());
    let reports: Vec<(String, &Entry)> = reports.map(|entry| (whole_id(entry).to_owned(), entry)).collect();
    let reported = reports.iter().map(|(sid, it)| (sid, (it.about.started_ms, number_of(&it.about.room))));
    let mut rooms = Vec::from_iter(BTreeMap::from_iter(recorded.chain(others).chain(joined).chain(reported)));
    rooms.sort_by_key(|(_, start)| *start);

    let mut sessions: Vec<Session> = rooms
        .chunk_by(|_, (sid, (_, number))| *number > 0 && !meeting.other_rooms.contains_key(*sid))
        .map(|rooms| Session {
            id: rooms[0].0.clone(),
            started_ms: rooms[0].1.0,
            rooms: rooms.iter().map(|(sid, (_, number))| ((*sid).clone(), *number)).collect(),
            ..Session::default()
        })
        .collect();

    let mut owners: BTreeMap<String, usize> = BTreeMap::new();
    for (index, session) in sessions.iter().enumerate() {
        owners.extend(session.rooms.iter().map(|(sid, _)| (sid.clone(), index)));
    }

    for info in egresses {
        let Some(&index) = owners.get(&info.room_id) else { continue };
        owners.insert(info.egress_id.clone(), index);
        sessions[index].egresses.push(info);
    }

    for entry in objects {
        let index = match entry.kind() {
            // A chat file names no sid.
            Kind::File => sessions.iter().rposition(|it| it.started_ms / 1_000 <= entry.about.time_ms / 1_000),
            _ => owners.get(whole_id(&entry)).copied(),
        };
        if let Some(index) = index {
            sessions[index].objects.push(entry);
        }
    }

    sessions.retain(|session| meeting.took_place_in(&session.id, session.started_ms));
    sessions
}
