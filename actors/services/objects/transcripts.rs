//! Transcripts of recordings. The job is a field of the recording's entry, so every node has it. Each saved state is a new object, which
//! replaces the earlier ones only once it is stored.

use crate::entry::{Description, Entry, TranscriptJob, TranscriptState};
use crate::keys::TRANSCRIPTS;
use crate::plan::Reason;
use crate::reads::no_copy;
use crate::service::{Objects, now_ms};
use bytes::Bytes;
use futures_util::stream;
use starling_runtime::calls::Unavailable;

impl Objects {
    /// Changes the job of a recording, unless it has a later one.
    ///
    /// # Errors
    /// If the storage fails.
    pub async fn set_transcript_job(&self, recording: &str, job: TranscriptJob) -> Result<(), Unavailable> {
        if let Some(entry) = self.entry(recording).filter(|entry| !entry.is_deleted()) {
            self.registry.publish(Entry { transcript: Some(job), ..entry }).await;
        }
        self.store_catalog().await
    }

    /// The state of a recording's transcript; `None` without one.
    pub fn transcript_state(&self, recording: &str) -> Option<TranscriptState> {
        let catalog = self.catalog();
        // A transcript that was found after the loss of the catalog may be unfinished.
        let found = || catalog.transcripts_of(recording).next().map(|_| TranscriptState::Partial);
        catalog.get(recording)?.transcript.map(|job| job.state).or_else(found)
    }

    /// The latest transcript of a recording that can be read; `None` if none was saved.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn read_transcript(&self, recording: &str) -> Result<Option<Bytes>, Unavailable> {
        let mut tried = Vec::new();
        loop {
            // The job may replace a version while it is being read.
            let next = self.catalog().transcripts_of(recording).filter(|it| !tried.contains(*it)).last().cloned();
            let Some(entry) = next else { return tried.first().map_or(Ok(None), |entry| Err(no_copy(entry))) };
            if let Some(bytes) = self.read_verified(&entry).await {
                return Ok(Some(bytes));
            }

            tried.push(entry);
        }
    }

    /// Saves a transcript in place of the earlier ones.
    ///
    /// # Errors
    /// If the storage fails, or the recording was deleted.
    pub async fn write_transcript(&self, recording: &str, bytes: Bytes) -> Result<(), Unavailable> {
        let about = self.catalog().get(recording).map(|entry| entry.about.clone());
        let about = about.ok_or_else(|| Unavailable::new("the recording was deleted"))?;
        let earlier: Vec<Entry> = self.catalog().transcripts_of(recording).cloned().collect();
        let version = earlier.iter().map(|it| it.about.version + 1).fold(now_ms(), i64::max);
        let key = format!("{TRANSCRIPTS}/{recording}-{version:014}{:08x}.json", crc32fast::hash(&bytes));
        let entry = Entry::new(key, Description { version, egress: String::new(), ..about });
        self.put(entry, &mut stream::iter([Ok(bytes)])).await?;
        self.bury(&earlier, Reason::Replaced).await
    }
}
