//! The times for which the data of meetings are kept, which people see before they join.

use crate::config::Config;
use crate::http::clock;
use serde::Serialize;
use starling_stored_meetings::Settings;
use std::time::Duration;

/// A time of zero means until somebody deletes the data.
#[derive(Debug)]
pub(super) struct Retention {
    /// Whether the node has a place for any of them.
    has_storage: bool,
    attendance: Duration,
    content: Duration,
    recordings: Duration,
    files: Duration,
}

/// The times for one meeting, seconds; 0 means until somebody deletes the data.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Kept {
    attendance_s: u64,
    /// Of the public chat, notes and polls; `null` if they end with the meeting.
    content_s: Option<u64>,
    recordings_s: u64,
    files_s: u64,
}

impl Retention {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            has_storage: crate::rooms::storage_directory(config).is_some() || !config.storage.is_empty(),
            attendance: config.report.keep,
            content: config.report.content_retention(),
            recordings: config.recording.keep,
            files: config.upload.keep,
        }
    }

    /// The times for a meeting with these settings.
    pub(super) fn body(&self, settings: &Settings) -> Option<Kept> {
        (self.has_storage || settings.keeps_content).then(|| Kept {
            attendance_s: self.attendance.as_secs(),
            content_s: settings.keeps_content.then_some(self.content.as_secs()),
            recordings_s: self.recordings.as_secs(),
            files_s: self.files.as_secs(),
        })
    }

    /// Whether the report of a room from this time has expired.
    pub(super) fn has_passed(&self, since_s: i64) -> bool {
        !self.attendance.is_zero()
            && u64::try_from(clock::now_s() - since_s).is_ok_and(|age| age > self.attendance.as_secs())
    }
}
