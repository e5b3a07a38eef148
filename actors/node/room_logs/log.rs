//! A host's log of one of its rooms, without I/O.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_media::command::LinkSample;
use starling_objects::{ConnectionEvent, ConnectionLog, Report, Sample};
use starling_protocol::ParticipantIdentity;
use starling_rooms::JoinNote;
use starling_runtime::blob::Blob;
use std::collections::BTreeMap;

/// Time between two samples.
pub(super) const STEP_MS: i64 = 5_000;
/// Samples of a whole room, about 20 bytes each.
const ROOM_SAMPLES_MAX: usize = 200_000;
/// Sessions of a room; later ones get no log.
const SESSIONS_MAX: usize = 10_000;
/// Longest time between two writes of a small log.
const STORE_INTERVAL_MAX_MS: i64 = 30_000;
/// Rate at which a large log is written again.
const STORED_BYTES_PER_MS: i64 = 10;

/// The row of a running room in the node's database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RoomLog {
    /// Key of the row, and the end of the id of this part of the report.
    pub id: String,
    /// The room as `room_finished` would show it; `None` for a subroom.
    pub room: Option<Blob>,
    /// The attendance so far.
    pub report: Report,
    /// The other members at the last write.
    pub others: Vec<MemberId>,
    /// By sid.
    sessions: BTreeMap<String, ConnectionLog>,
    /// Time and length of the last write.
    #[serde(skip)]
    pub stored: (i64, usize),
    #[serde(skip)]
    pub has_news: bool,
    #[serde(skip)]
    pub failures: u32,
}

/// A participant of the room at one moment.
#[derive(Debug)]
pub(super) struct Observed<'a> {
    pub node: &'a str,
    pub sid: &'a str,
    pub identity: &'a ParticipantIdentity,
    /// Of each of its connections.
    pub links: Vec<LinkSample>,
    pub transport: Option<&'static str>,
    pub notes: Vec<JoinNote>,
}

impl RoomLog {
    pub(super) fn new(id: String) -> Self {
        Self { id, ..Self::default() }
    }

    pub(super) fn observe(&mut self, seen: Observed<'_>, now_ms: i64) {
        if !self.sessions.contains_key(seen.sid) && self.sessions.len() < SESSIONS_MAX {
            let arrived_ms = seen.notes.first().map_or(now_ms - STEP_MS / 2, |note| note.at_ms);
            let log = ConnectionLog {
                identity: seen.identity.clone(),
                sid: seen.sid.into(),
                node: seen.node.into(),
                started_ms: now_ms - STEP_MS * 3 / 2,
                step_ms: STEP_MS,
                events: vec![(arrived_ms, ConnectionEvent::Arrived)],
                ..ConnectionLog::default()
            };
            self.has_news = self.sessions.insert(seen.sid.into(), log).is_none();
        }

        let samples_max = (ROOM_SAMPLES_MAX / self.sessions.len()).min(360);
        let Some(log) = self.sessions.get_mut(seen.sid) else { return };
        for note in seen.notes {
            if note.is_resume {
                log.add_event(note.at_ms, ConnectionEvent::Resumed);
            }
            log.client = note.client;
        }

        let Some(transport) = seen.transport.map(|name| ConnectionEvent::Transport(name.into())) else { return };
        // A worker's sample covers a step that has ended up to one step ago.
        let at_ms = now_ms - STEP_MS;
        if log.events.iter().map(|it| &it.1).rfind(|it| matches!(it, ConnectionEvent::Transport(_))) != Some(&transport)
        {
            log.add_event(at_ms.max(log.events[0].0), transport);
        }

        log.add_sample(at_ms, combined(&seen.links), samples_max);
    }

    /// A young room is written more often, so that a power loss takes a small share of any room.
    pub(super) fn is_due(&self, now_ms: i64) -> bool {
        let (at_ms, bytes) = self.stored;
        let interval_ms =
            if self.has_news { 0 } else { ((now_ms - self.report.started_ms) / 10).min(STORE_INTERVAL_MAX_MS) };
        now_ms - at_ms >= interval_ms.max(bytes as i64 / STORED_BYTES_PER_MS)
    }

    /// The id and the content of this host's part of the report; `None` if nobody's media were measured.
    pub(super) fn connections(&self) -> Option<(String, Report)> {
        let ended_ms =
            self.sessions.values().filter(|log| !log.samples.is_empty()).map(ConnectionLog::ended_ms).max()?;
        let connections = self.sessions.values().cloned().collect();
        let participants = Vec::new();
        Some((
            format!("{}-{}", self.report.sid, self.id),
            Report { ended_ms, connections, participants, content: None, ..self.report.clone() },
        ))
    }
}

fn combined(links: &[LinkSample]) -> Sample {
    let short = |number: u64| u16::try_from(number).unwrap_or(u16::MAX);
    let total = |way: usize, field: fn(&LinkSample) -> [u64; 2]| links.iter().map(|link| field(link)[way]).sum::<u64>();
    Sample {
        loss_permille: [0, 1]
            .map(|way| short((total(way, |it| it.lost) * 1_000 / total(way, |it| it.packets).max(1)).min(1_000))),
        kbps: [0, 1].map(|way| short(total(way, |it| it.bps) / 1_000)),
        round_trip_ms: short(
            links.iter().filter_map(|link| link.rtt).max().map_or(0, |rtt| rtt.as_millis().max(1) as u64),
        ),
    }
}
