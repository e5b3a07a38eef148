//! Report of an ended room: participants, their duration, speaking time and connection quality.

use crate::connection_log::ConnectionLog;
use crate::shared_content::SharedContent;
use serde::{Deserialize, Serialize};
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::{BTreeMap, BTreeSet};

/// Report of an ended room. Times are Unix milliseconds, durations are milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// `RM_…`; each room has one report.
    pub sid: String,
    /// The room's name.
    pub room: RoomName,
    /// Creation of the room.
    pub started_ms: i64,
    /// Time at which the last participant left.
    pub ended_ms: i64,
    /// Participants, ordered by identity.
    pub participants: Vec<Attendance>,
    /// Only in the parts of a report that single hosts write, ordered by sid.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub connections: Vec<ConnectionLog>,
    /// Only if the room keeps it. It is stored as a part of its own, which has another retention and other readers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<Box<SharedContent>>,
}

/// Attendance of one participant, summed over all of its sessions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attendance {
    /// Identity.
    pub identity: ParticipantIdentity,
    /// The login or the application's user that this device belongs to, such as `password:ada`. Empty for guests, and for tokens that
    /// applications sign.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub account: String,
    /// Display name.
    pub name: String,
    /// The first few names that the participant had before, in their order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier_names: Vec<String>,
    /// `PA_…` of the last session.
    pub sid: String,
    /// Number of joins. A resumed connection remains the same session.
    pub sessions: u32,
    /// First join.
    pub joined_ms: i64,
    /// Last leave.
    pub left_ms: i64,
    /// Total time in the room.
    pub present_ms: i64,
    /// Total speaking time.
    pub spoke_ms: i64,
    /// Published tracks by source.
    pub tracks: BTreeMap<String, TrackUse>,
    /// Time with `excellent`, `good`, `poor` and `lost` connection quality.
    pub quality_ms: BTreeMap<String, i64>,
    /// Whether the participant was a host.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_host: bool,
    /// Number of contributions, by [`Act::name`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub acts: BTreeMap<String, u32>,
}

/// A contribution to a meeting that reports count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// A chat message.
    Chat,
    /// A raised hand.
    Hand,
    /// A reaction.
    Reaction,
    /// A start of speech.
    Talk,
    /// A vote in a poll.
    Vote,
}

impl Act {
    /// Key in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Chat => "chats",
            Self::Hand => "hands",
            Self::Reaction => "reactions",
            Self::Talk => "talks",
            Self::Vote => "votes",
        }
    }
}

/// Tracks that a participant published from one source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrackUse {
    /// Number of tracks.
    pub count: u32,
    /// Time during which the source was published and not muted.
    pub on_ms: i64,
}

impl Report {
    /// Number of the persons who took part, on any number of devices.
    #[must_use]
    pub fn count_persons(&self) -> usize {
        let persons: BTreeSet<&str> = self.participants.iter().map(Attendance::person).collect();
        persons.len()
    }

    /// Merges two reports of one room that a network partition had split. Durations are the longer of the two, so that
    /// order and repetition of merges do not matter.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        let mut attendances: BTreeMap<ParticipantIdentity, Attendance> = by_identity(self.participants);
        merge_attendances(&mut attendances, by_identity(other.participants));
        let mut connections = [self.connections, other.connections].concat();
        connections.sort_by(|one, other| (&one.sid, other.ended_ms()).cmp(&(&other.sid, one.ended_ms())));
        connections.dedup_by(|shorter, longer| shorter.sid == longer.sid);

        Self {
            connections,
            // A union would bring deleted messages back.
            content: self.content.max(other.content),
            started_ms: self.started_ms.min(other.started_ms),
            ended_ms: self.ended_ms.max(other.ended_ms),
            participants: attendances.into_values().collect(),
            ..self
        }
    }
}

fn by_identity(attendances: Vec<Attendance>) -> BTreeMap<ParticipantIdentity, Attendance> {
    attendances.into_iter().map(|person| (person.identity.clone(), person)).collect()
}

/// Merges the attendances of `others` into `attendances`.
pub fn merge_attendances(
    attendances: &mut BTreeMap<ParticipantIdentity, Attendance>,
    others: BTreeMap<ParticipantIdentity, Attendance>,
) {
    for (identity, other) in others {
        match attendances.remove(&identity) {
            Some(ours) => attendances.insert(identity, ours.join(other)),
            None => attendances.insert(identity, other),
        };
    }
}

/// Earlier names of one participant that a report keeps.
const EARLIER_NAMES_MAX: usize = 3;

impl Attendance {
    /// The person, who has one attendance for each device.
    #[must_use]
    pub fn person(&self) -> &str {
        if self.account.is_empty() { &self.identity } else { &self.account }
    }

    /// Sets the name, and keeps the previous one: otherwise a pupil could disappear from the attendance by taking another name.
    pub fn rename(&mut self, name: &str) {
        if self.name == name {
            return;
        }

        let previous = std::mem::replace(&mut self.name, name.to_owned());
        if !previous.is_empty()
            && self.earlier_names.len() < EARLIER_NAMES_MAX
            && !self.earlier_names.contains(&previous)
        {
            self.earlier_names.push(previous);
        }
    }

    fn join(self, other: Self) -> Self {
        // Name and sid are those of the session that was seen last.
        let (mut last, other) =
            if (self.left_ms, &self.sid) >= (other.left_ms, &other.sid) { (self, other) } else { (other, self) };
        last.account = last.account.max(other.account);
        last.earlier_names = last.earlier_names.max(other.earlier_names);
        last.sessions = last.sessions.max(other.sessions);
        last.joined_ms = last.joined_ms.min(other.joined_ms);
        last.present_ms = last.present_ms.max(other.present_ms);
        last.spoke_ms = last.spoke_ms.max(other.spoke_ms);

        for (source, used) in other.tracks {
            let ours = last.tracks.entry(source).or_default();
            *ours = TrackUse { count: ours.count.max(used.count), on_ms: ours.on_ms.max(used.on_ms) };
        }

        for (quality, length) in other.quality_ms {
            let ours = last.quality_ms.entry(quality).or_default();
            *ours = length.max(*ours);
        }

        last.was_host |= other.was_host;
        for (act, count) in other.acts {
            let ours = last.acts.entry(act).or_default();
            *ours = count.max(*ours);
        }
        last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn person(identity: &str, sid: &str, left_ms: i64, spoke_ms: i64) -> Attendance {
        let tracks = [("camera".to_owned(), TrackUse { count: 1, on_ms: spoke_ms })].into();
        let identity = identity.to_owned();
        let sid = sid.to_owned();
        Attendance {
            identity: identity.into(),
            sid,
            left_ms,
            spoke_ms,
            present_ms: left_ms,
            sessions: 1,
            joined_ms: 5,
            tracks,
            ..Default::default()
        }
    }

    #[test]
    fn merging_split_reports_ignores_order_and_repetition() {
        let report = |ended_ms, participants| Report {
            sid: "RM_a".into(),
            started_ms: 5,
            ended_ms,
            participants,
            ..Report::default()
        };

        let one = report(90, vec![person("ada", "PA_1", 90, 7), person("bob", "PA_2", 50, 1)]);
        let other = report(200, vec![person("ada", "PA_3", 200, 3), person("eve", "PA_4", 120, 0)]);
        let both = one.clone().join(other.clone());
        assert_eq!(both, other.clone().join(one.clone()));
        assert_eq!(both, both.clone().join(one).join(other));

        let told: Vec<_> = both
            .participants
            .iter()
            .map(|it| (it.identity.as_str(), it.sid.as_str(), it.present_ms, it.spoke_ms))
            .collect();
        assert_eq!(told, [("ada", "PA_3", 200, 7), ("bob", "PA_2", 50, 1), ("eve", "PA_4", 120, 0)]);
        assert_eq!((both.ended_ms, both.participants[0].tracks["camera"].on_ms), (200, 7));
    }
}
