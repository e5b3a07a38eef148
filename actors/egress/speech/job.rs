//! One attempt at the transcript of a recording. It continues from the stored transcript, and requests only the parts without text.

use super::endpoint::Endpoint;
use super::sound::{Sound, spooled};
use crate::dependencies::Dependencies;
use crate::nodes::fetch_segments::{fetch_missing_segments, link_segments};
use futures_util::{StreamExt, stream};
use starling_backoff::Backoff;
use starling_objects::Objects;
use starling_protocol::livekit as lk;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_speech::{Failure, Piece, Transcript};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::spawn_blocking;

/// Times between two saves. Each save leaves a tombstone in the catalog; a crash repeats the requests since the last one.
const SAVES: Backoff = Backoff::from_secs(2, 120);
/// Pieces in a row that reach their timeout, after which the rest is not requested.
const TIMEOUTS_MAX: usize = 3;

#[derive(Debug)]
pub(super) struct Job<'a> {
    pub shared: &'a Dependencies,
    pub endpoint: &'a Endpoint,
    pub info: &'a lk::EgressInfo,
    /// The recording's folder, which may not exist on this node.
    pub recording: PathBuf,
    /// A folder for this job alone.
    pub folder: &'a Path,
}

/// The stored transcript of a recording.
pub(super) async fn load(objects: &Objects, id: &str) -> Result<Option<Transcript>, Unavailable> {
    let parsed = objects.read_transcript(id).await?.map(|bytes| serde_json::from_slice(&bytes)).transpose();
    parsed.map_err(|_| Unavailable::new("the transcript is damaged, or of a later version"))
}

impl Job<'_> {
    /// Returns whether the transcript is complete.
    pub(super) async fn run(&self) -> Result<bool, Unavailable> {
        let id = &self.info.egress_id;
        let Sound { spoken, unread, languages, .. } = self.read_sound().await.unwrap_or_else(|error| {
            tracing::warn!(recording = id, %error, "sound of a recording not read");
            Sound::lost(self.info)
        });

        let mut transcript = match load(&self.shared.objects, id).await {
            // The unreachable transcript may have text that cannot be made again.
            Err(error) if !unread.is_empty() => return Err(error),
            stored => stored.ok().flatten().unwrap_or_default(),
        };

        let pieces = transcript.plan(spoken, unread);
        // No sound is sent while the answers could not be stored.
        self.save(&transcript).await?;

        // The other half of the requests is left for captions.
        let parallel = (self.endpoint.config.requests_max / 2).max(1);
        let mut answers = stream::iter(pieces).map(|piece| self.request(piece, &languages)).buffer_unordered(parallel);
        let mut saves = 0;
        let mut saved_at = clock::now();
        let mut timeouts = 0;
        let mut is_saved = true;
        while let Some((piece, result)) = answers.next().await {
            let timeout = result.clone().err().filter(|it| matches!(it, Failure::Timeout | Failure::Unavailable));
            timeouts = timeout.map_or(0, |_| timeouts + 1);
            is_saved = false;
            transcript.answered(piece, result);

            if let Some(reason) = timeout
                && timeouts >= TIMEOUTS_MAX
            {
                transcript.abandon(reason);
                break;
            }

            // The save of a deleted recording fails, which ends the job.
            if clock::now() >= saved_at + SAVES.pause(saves) || self.shared.objects.catalog().is_deleted(id) {
                self.save(&transcript).await?;
                saves += 1;
                saved_at = clock::now();
                is_saved = true;
            }
        }

        drop(answers);
        if !is_saved {
            self.save(&transcript).await?;
        }
        Ok(transcript.is_complete())
    }

    async fn read_sound(&self) -> io::Result<Sound> {
        link_segments(self.recording.clone(), self.folder.to_owned()).await?;

        let fetch = || fetch_missing_segments(self.shared, &self.info.egress_id, self.folder);
        // The second round leaves out a node that has died in the first.
        if fetch().await.is_err()
            && let Err(error) = fetch().await
        {
            tracing::warn!(recording = self.info.egress_id, %error, "segments for a transcript not fetched");
        }

        let folder = self.folder.to_owned();
        let info = self.info.clone();
        spawn_blocking(move || Sound::read(&folder, &info)).await?
    }

    async fn request(&self, piece: Piece, languages: &BTreeMap<i64, String>) -> (Piece, Result<String, Failure>) {
        let folder = self.folder.to_owned();
        let range = piece.samples.clone();
        let Ok(Ok(samples)) = spawn_blocking(move || spooled(&folder, range)).await else {
            return (piece, Err(Failure::NoSound));
        };
        // A host's first choice also applies to the time before it.
        let chosen = languages.range(..=piece.time.start_ms).next_back().or(languages.first_key_value());
        (piece, self.endpoint.transcribe(&samples, chosen.map_or("", |it| it.1), Duration::MAX).await)
    }

    async fn save(&self, transcript: &Transcript) -> Result<(), Unavailable> {
        let json = serde_json::to_vec(transcript).map_err(|error| Unavailable::new(error.to_string()))?;
        self.shared.objects.write_transcript(&self.info.egress_id, json.into()).await
    }
}
