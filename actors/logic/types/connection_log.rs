//! The course of a participant's connection on one host, for the report of its room.

use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;

/// Events in one log; later ones are left out.
const EVENTS_MAX: usize = 50;

/// One session on one host. Times are milliseconds since the epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConnectionLog {
    /// The participant.
    pub identity: ParticipantIdentity,
    /// `PA_…`. A session that has moved has a log of each host.
    pub sid: String,
    /// The host.
    pub node: String,
    /// SDK, browser and system, as the client names them.
    pub client: String,
    /// Start of the first sample.
    pub started_ms: i64,
    /// Length of each sample.
    pub step_ms: i64,
    /// Measurements; `None` where there is none.
    pub samples: Vec<Option<Sample>>,
    /// Changes of the connection.
    pub events: Vec<(i64, ConnectionEvent)>,
}

/// A change of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ConnectionEvent {
    /// The session has begun on this host, by a join or a move.
    Arrived,
    /// The client has resumed the session over a new WebSocket.
    Resumed,
    /// Media use this transport from now on.
    Transport(String),
}

/// Measurements of one step. Up is from the client to the host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u16; 5]", into = "[u16; 5]")]
pub struct Sample {
    /// Lost packets of 1,000, up and down.
    pub loss_permille: [u16; 2],
    /// Kilobits per second, up and down.
    pub kbps: [u16; 2],
    /// 0 if it is unknown.
    pub round_trip_ms: u16,
}

impl From<[u16; 5]> for Sample {
    fn from([loss_up, loss_down, up, down, round_trip_ms]: [u16; 5]) -> Self {
        Self { loss_permille: [loss_up, loss_down], kbps: [up, down], round_trip_ms }
    }
}

impl From<Sample> for [u16; 5] {
    fn from(Sample { loss_permille: [loss_up, loss_down], kbps: [up, down], round_trip_ms }: Sample) -> Self {
        [loss_up, loss_down, up, down, round_trip_ms]
    }
}

impl Sample {
    /// Loss and round trip are the worse ones, so that a short fault stays visible in a long meeting.
    fn combined(self, other: Self) -> Self {
        Self {
            loss_permille: [0, 1].map(|way| self.loss_permille[way].max(other.loss_permille[way])),
            kbps: [0, 1].map(|way| self.kbps[way].midpoint(other.kbps[way])),
            round_trip_ms: self.round_trip_ms.max(other.round_trip_ms),
        }
    }
}

impl ConnectionLog {
    /// Adds a measurement. Steps double in length whenever there would be more than `samples_max`.
    pub fn add_sample(&mut self, at_ms: i64, sample: Sample, samples_max: usize) {
        let index = |log: &Self| usize::try_from((at_ms - log.started_ms) / log.step_ms.max(1)).unwrap_or(0);
        while index(self) >= samples_max.max(1) {
            self.samples =
                self.samples.chunks(2).map(|pair| pair.iter().flatten().copied().reduce(Sample::combined)).collect();
            self.step_ms = self.step_ms.max(1) * 2;
        }
        let index = index(self);
        self.samples.resize(self.samples.len().max(index + 1), None);
        self.samples[index] = Some(self.samples[index].map_or(sample, |earlier| earlier.combined(sample)));
    }

    /// Adds an event, up to a limit.
    pub fn add_event(&mut self, at_ms: i64, event: ConnectionEvent) {
        if self.events.len() < EVENTS_MAX {
            self.events.push((at_ms, event));
        }
    }

    /// End of the last sample.
    #[must_use]
    pub fn ended_ms(&self) -> i64 {
        self.started_ms + self.step_ms * self.samples.len() as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_loss_stays_visible_in_a_long_meeting() {
        let mut log = ConnectionLog { step_ms: 5_000, ..ConnectionLog::default() };
        for step in 0..10_000 {
            log.add_sample(step * 5_000, [if step == 300 { 300 } else { 0 }, 0, 500, 900, 20].into(), 100);
        }
        assert_eq!((log.samples.len(), log.step_ms), (79, 640_000));
        assert_eq!(log.samples[1..3], [Some([0, 0, 500, 900, 20].into()), Some([300, 0, 500, 900, 20].into())]);
    }
}
