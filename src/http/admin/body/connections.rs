//! The response about the connection of one participant of a past meeting.

use serde::{Deserialize, Serialize};
use starling_objects::{ConnectionEvent, ConnectionLog, Sample};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The connection of a participant over time. All lists are empty if it was not measured.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ConnectionsBody {
    /// SDK, browser and system of each client that the participant used.
    pub clients: BTreeSet<String>,
    pub samples: Vec<SampleBody>,
    pub events: Vec<ConnectionEventBody>,
}

/// Measurements of one step. Up is from the client to its host. A long step has its worst loss and round trip.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SampleBody {
    /// Start, milliseconds since the epoch.
    pub at_ms: i64,
    pub length_ms: i64,
    /// Before retransmissions.
    pub loss_up_percent: f64,
    /// As the client has reported it.
    pub loss_down_percent: f64,
    pub up_kbps: u16,
    pub down_kbps: u16,
    pub round_trip_ms: Option<u16>,
}

/// A change of the connection.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConnectionEventBody {
    /// Milliseconds since the epoch.
    pub at_ms: i64,
    /// `joined`, `moved`, `resumed` or `transport`.
    pub kind: String,
    /// The host; for `transport`, `udp`, `tcp` or `turn`.
    pub detail: String,
}

impl ConnectionsBody {
    /// `logs` are in the order of their starts.
    pub(crate) fn of(logs: &[ConnectionLog]) -> Self {
        let mut body = Self::default();
        let mut sessions = BTreeSet::new();
        for log in logs {
            let arrival = if sessions.insert(&log.sid) { "joined" } else { "moved" };
            body.clients.extend(Some(log.client.clone()).filter(|client| !client.is_empty()));
            body.events.extend(log.events.iter().map(|(at_ms, event)| {
                let (kind, detail) = match event {
                    ConnectionEvent::Arrived => (arrival, &log.node),
                    ConnectionEvent::Resumed => ("resumed", &log.node),
                    ConnectionEvent::Transport(name) => ("transport", name),
                };
                ConnectionEventBody { at_ms: *at_ms, kind: kind.into(), detail: detail.clone() }
            }));

            body.samples.extend((0..).zip(&log.samples).filter_map(|(step, sample)| {
                let Sample { loss_permille, kbps: [up_kbps, down_kbps], round_trip_ms } = (*sample)?;
                let [loss_up_percent, loss_down_percent] = loss_permille.map(|loss| f64::from(loss) / 10.0);
                let at_ms = (log.started_ms + step * log.step_ms).max(log.events.first()?.0);
                let round_trip_ms = Some(round_trip_ms).filter(|ms| *ms > 0);
                Some(SampleBody {
                    at_ms,
                    length_ms: log.step_ms,
                    loss_up_percent,
                    loss_down_percent,
                    up_kbps,
                    down_kbps,
                    round_trip_ms,
                })
            }));
        }

        body.samples.sort_by_key(|sample| sample.at_ms);
        body.events.sort_by_key(|event| event.at_ms);
        body
    }
}
