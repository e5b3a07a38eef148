//! The times for which the data of meetings are kept, which people see before they join.

use crate::config::Config;
use crate::http::clock;
use serde_json::{Value, json};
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

impl Retention {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            has_storage: config.development || crate::cluster::data_dir(config).is_some() || !config.storage.is_empty(),
            attendance: config.report.keep,
            content: config.report.content_retention(),
            recordings: config.recording.keep,
            files: config.upload.keep,
        }
    }

    /// The times for a meeting with these settings, seconds.
    pub(super) fn body(&self, settings: &Settings) -> Value {
        json!((self.has_storage || settings.keeps_content).then(|| json!({
            "attendance_s": self.attendance.as_secs(),
            "content_s": settings.keeps_content.then_some(self.content.as_secs()),
            "recordings_s": self.recordings.as_secs(),
            "files_s": self.files.as_secs(),
        })))
    }

    /// Whether the report of a room from this time has expired.
    pub(super) fn has_passed(&self, since_s: i64) -> bool {
        !self.attendance.is_zero()
            && u64::try_from(clock::now_s() - since_s).is_ok_and(|age| age > self.attendance.as_secs())
    }
}
