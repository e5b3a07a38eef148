//! Recordings of rooms: started through the egress API, read from the nodes' disks after the run.

use super::Testbed;
use super::http_client::{HttpError, request};
use crate::history::RecordedPeriods;
use serde_json::{Value, json};
use starling_recording::log::{Content, Item, SegmentReader, segment_files};
use std::path::Path;
use std::time::Duration;

/// Timeout of a request to a busy node.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Longest pause between packets that does not count as a gap.
const GAP_MS: u64 = 500;

impl Testbed {
    /// Starts to record a room.
    ///
    /// # Errors
    /// [`HttpError`] if the node refuses.
    pub async fn record(&mut self, room: &str) -> Result<(), HttpError> {
        let http = self.nodes[0].http();
        let path = "/twirp/livekit.Egress/StartRoomCompositeEgress";
        let report = request(&http, path, Some(&json!({ "room_name": room })), TIMEOUT).await?;
        let report: Value = serde_json::from_str(&report)?;
        self.recordings.push((room.to_owned(), report["egress_id"].as_str().unwrap_or_default().to_owned()));
        Ok(())
    }

    /// Recorded periods of each room, on any of the nodes' disks.
    #[must_use]
    pub fn recorded(&self) -> Vec<RecordedPeriods> {
        let read = |(room, id): &(String, String)| {
            let folders = self.nodes.iter().map(|node| node.data_folder().join("recordings").join(id).join("raw"));
            let mut times: Vec<u64> = folders.flat_map(|folder| packet_times(&folder)).collect();
            times.sort_unstable();
            times.dedup();

            let times =
                times.into_iter().map(|at_ms| self.clock.from_unix_ms(i64::try_from(at_ms).unwrap_or(i64::MAX)));
            let mut periods: Vec<(u64, u64)> = Vec::new();
            for at_ms in times.filter_map(|at_ms| u64::try_from(at_ms).ok()) {
                match periods.last_mut().filter(|(_, to_ms)| at_ms <= *to_ms + GAP_MS) {
                    Some((_, to_ms)) => *to_ms = at_ms,
                    None => periods.push((at_ms, at_ms)),
                }
            }

            RecordedPeriods { room: room.clone(), periods }
        };
        self.recordings.iter().map(read).collect()
    }
}

/// Receive times of all packets in a folder's segments, milliseconds since the Unix epoch.
fn packet_times(folder: &Path) -> Vec<u64> {
    let mut times = Vec::new();
    for segment in segment_files(folder).unwrap_or_default() {
        let bytes = std::fs::read(&segment.path).unwrap_or_default();
        let Ok(reader) = SegmentReader::new(&bytes) else { continue };
        let started_us = reader.header().started_unix_us;
        times.extend(reader.filter_map(|item| match item {
            Item::Record(record) if matches!(record.content, Content::Rtp(_)) => {
                Some((started_us + record.elapsed.as_micros() as u64) / 1_000)
            }
            _ => None,
        }));
    }

    times
}
