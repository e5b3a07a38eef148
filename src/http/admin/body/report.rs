//! Responses about rooms that have ended.

use serde::{Deserialize, Serialize};
use starling_objects::{Attendance, Entry, Report};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Rooms that ended last, the newest first.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ReportsBody {
    pub(crate) reports: Vec<ReportSummary>,
    /// `after` for the next page; null on the last one.
    pub(crate) next: Option<String>,
}

/// A room that has ended.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportSummary {
    pub sid: String,
    pub room: String,
    /// Milliseconds since the epoch.
    pub started_ms: i64,
    /// Time when the last participant left, milliseconds since the epoch.
    pub ended_ms: i64,
    /// Number of participants over the whole time.
    pub people: usize,
    /// Of the room's stored meeting.
    pub title: Option<String>,
}

/// Report of a room that has ended, with all participants.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportBody {
    pub sid: String,
    pub room: String,
    /// Milliseconds since the epoch.
    pub started_ms: i64,
    /// Time when the last participant left, milliseconds since the epoch.
    pub ended_ms: i64,
    pub participants: Vec<AttendanceBody>,
}

/// Attendance of one participant, over all sessions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AttendanceBody {
    pub identity: String,
    pub name: String,
    /// Number of joins.
    pub sessions: u32,
    /// Milliseconds since the epoch.
    pub joined_ms: i64,
    /// Milliseconds since the epoch.
    pub left_ms: i64,
    pub present_ms: i64,
    pub spoke_ms: i64,
    /// By source: `microphone`, `camera`, `screen_share`, `screen_share_audio`, `other`.
    pub tracks: BTreeMap<String, TrackUseBody>,
    /// Time with a connection that was `excellent`, `good`, `poor` or `lost`.
    pub quality_ms: BTreeMap<String, i64>,
}

/// Tracks that a participant published from one source.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TrackUseBody {
    pub count: u32,
    /// Time with an unmuted track.
    pub on_ms: i64,
}

impl ReportSummary {
    pub(crate) fn of(title: Option<String>, Entry { id, about, .. }: Entry) -> Self {
        Self {
            sid: id,
            room: about.room.into(),
            started_ms: about.started_ms,
            ended_ms: about.time_ms,
            people: about.participants,
            title,
        }
    }
}

impl ReportBody {
    pub(crate) fn of(report: Report) -> Self {
        let Report { sid, room, started_ms, ended_ms, participants, .. } = report;
        let participants = participants.into_iter().map(AttendanceBody::of).collect();
        Self { sid, room: room.into(), started_ms, ended_ms, participants }
    }
}

impl AttendanceBody {
    fn of(participant: Attendance) -> Self {
        let tracks = participant.tracks.into_iter();
        Self {
            identity: participant.identity.into(),
            name: participant.name,
            sessions: participant.sessions,
            joined_ms: participant.joined_ms,
            left_ms: participant.left_ms,
            present_ms: participant.present_ms,
            spoke_ms: participant.spoke_ms,
            tracks: tracks
                .map(|(source, used)| (source, TrackUseBody { count: used.count, on_ms: used.on_ms }))
                .collect(),
            quality_ms: participant.quality_ms,
        }
    }
}
