//! Reads and repeats the transcript of a recording, on any node.

use super::job::load;
use crate::api::Egress;
use starling_objects::{TranscriptJob, TranscriptState};
use starling_runtime::calls::Unavailable;
use starling_speech::{Format, Transcript};

/// Reasons for which a transcript is not repeated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum TranscriptError {
    #[error("transcripts are off: transcription.url is not set")]
    Off,
    #[error("the recording has no finished file")]
    NoFile,
    #[error("the transcript is complete")]
    Complete,
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

impl Egress {
    /// The state of the transcript of a recording that exists; `None` if it has none, and will get none.
    #[must_use]
    pub fn transcript_state(&self, id: &str) -> Option<TranscriptState> {
        let is_expected = self.captions.is_some() && self.shared.objects.entry(id).is_none();
        self.shared.objects.transcript_state(id).or(is_expected.then_some(TranscriptState::Pending))
    }

    /// The transcript of a recording that exists, as far as it has come; `None` if it has none, and will get none.
    ///
    /// # Errors
    /// If no copy can be reached. Before the job has begun there is only JSON, which can state that.
    pub async fn transcript_file(&self, id: &str, format: Format) -> Result<Option<String>, Unavailable> {
        self.shared.objects.complete().await?;
        let state = self.transcript_state(id);
        match load(&self.shared.objects, id).await? {
            None if state == Some(TranscriptState::Pending) && format == Format::Json => {
                Ok(Some(Transcript::default().file(format, true)))
            }
            None if state.is_some() => Err(Unavailable::new("the transcript is not ready")),
            transcript => Ok(transcript.map(|it| it.file(format, state == Some(TranscriptState::Pending)))),
        }
    }

    /// Requests the missing parts of a transcript, or the first transcript of an older recording. A pending job continues.
    ///
    /// # Errors
    /// [`TranscriptError`].
    pub async fn repeat_transcript(&self, id: &str) -> Result<(), TranscriptError> {
        self.captions.as_ref().ok_or(TranscriptError::Off)?;
        self.shared.objects.complete().await?;
        let entry = self.shared.objects.entry(id).filter(|it| it.content.is_some()).ok_or(TranscriptError::NoFile)?;
        let job = match entry.transcript {
            Some(job) if job.state == TranscriptState::Pending => job,
            Some(job) if job.state == TranscriptState::Complete => return Err(TranscriptError::Complete),
            earlier => TranscriptJob::after(earlier),
        };
        Ok(self.shared.objects.set_transcript_job(id, job).await?)
    }
}
