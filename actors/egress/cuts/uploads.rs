//! Uploads segments and images in their order. An upload is repeated until it succeeds, the bucket refuses it, or the queue is full.

use super::bucket_playlist::BucketPlaylist;
use bytes::Bytes;
use serde_json::{Value, json};
use starling_room_logic::cuts::ImageOutput;
use starling_room_logic::file_name::rfc_3339;
use starling_runtime::clock;
use starling_storage::{Content, Destination};
use starling_streams::{CutStatus, Cutter, Segment};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

/// Bytes that wait for one bucket: three minutes of the default stream.
const QUEUE_BYTES: usize = 72 << 20;
const QUEUE_OBJECTS: usize = 1_024;
/// Refusals in a row after which an output fails. They mostly mean wrong credentials.
const REFUSALS_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(1);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// Images that the manifest lists.
const LISTED_IMAGES_MAX: usize = 10_000;
const PLAYLIST_TYPE: &str = "application/x-mpegurl";

pub(super) fn now_ns() -> i64 {
    clock::calendar().unix_ms.saturating_mul(1_000_000)
}

/// The way of one output to its bucket.
#[derive(Debug)]
pub(super) struct Uploader {
    pub destination: Destination,
    pub status: watch::Sender<CutStatus>,
}

/// An object with its share of the queue's bytes.
type Queued<T> = (T, OwnedSemaphorePermit);

impl Uploader {
    /// Returns the location.
    pub(super) async fn put(&self, name: &str, bytes: Bytes, content_type: &'static str) -> Result<String, String> {
        let mut refusals = 0;
        loop {
            let upload = self.destination.put(name, Content::Bytes(bytes.clone()), content_type);
            let (cause, is_refusal) = match tokio::time::timeout(UPLOAD_TIMEOUT, upload).await {
                Ok(Ok(location)) => {
                    self.status.send_modify(|status| status.error.clear());
                    return Ok(location);
                }
                Ok(Err(error)) => (error.to_string(), error.is_refusal()),
                Err(_) => ("the server does not answer".to_owned(), false),
            };

            let error = format!("the upload to {} failed: {cause}", self.destination.bucket);
            refusals = if is_refusal { refusals + 1 } else { 0 };
            if refusals == REFUSALS_MAX {
                return Err(error);
            }
            self.status.send_modify(|status| status.error = error);
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// A function that queues an object of some bytes, and the other end.
    #[expect(clippy::type_complexity, reason = "an alias cannot name a closure")]
    fn queue<T>(&self) -> (impl Fn(usize, T) -> Result<(), String>, mpsc::Receiver<Queued<T>>) {
        let (sender, receiver) = mpsc::channel(QUEUE_OBJECTS);
        let space = Arc::new(Semaphore::new(QUEUE_BYTES));
        let push = move |bytes: usize, object| {
            let share = Arc::clone(&space).try_acquire_many_owned(bytes.try_into().unwrap_or(u32::MAX)).ok();
            share.and_then(|share| sender.try_send((object, share)).ok()).ok_or_else(|| {
                let error = self.status.borrow().error.clone();
                if error.is_empty() { format!("{} is too slow for the stream", self.destination.bucket) } else { error }
            })
        };
        (push, receiver)
    }

    /// Waits for the final status of this output at the previous composing node, and continues its sums.
    async fn continue_after(&self, previous: impl Future<Output = Option<CutStatus>>) {
        let Some(previous) = previous.await else { return };
        self.status.send_modify(|status| {
            status.count = previous.count;
            status.bytes = previous.bytes;
            status.duration_ms = previous.duration_ms;
            status.runs = previous.runs;
        });
    }

    /// Uploads segments and playlists until the stream ends. The times in the first segment begin at `start_ms`.
    pub(super) async fn segments(
        &self,
        cutter: Cutter,
        frame_rate: u32,
        start_ms: u64,
        playlist: &mut BucketPlaylist,
        previous: impl Future<Output = Option<CutStatus>>,
    ) -> Result<(), String> {
        let (push, mut queue) = self.queue::<Segment>();
        let frames = (playlist.segment_ms * frame_rate).div_ceil(1_000);
        let cutting = cutter.segments(frames, start_ms, move |segment| push(segment.bytes.len(), segment));

        let uploading = async {
            self.continue_after(previous).await;
            playlist.earlier.clone_from(&self.status.borrow().runs);

            while let Some((Segment { bytes, frames }, _share)) = queue.recv().await {
                let size = bytes.len() as u64;
                let duration_ms = frames * 1_000 / frame_rate;
                self.put(&playlist.path(playlist.count()), bytes.into(), "video/mp2t").await?;
                playlist.durations_ms.push(duration_ms);

                self.status.send_modify(|status| {
                    status.count = playlist.count();
                    status.bytes += size;
                    status.duration_ms += u64::from(duration_ms);
                    status.runs = playlist.runs();
                });

                self.playlists(playlist, false).await?;
            }

            Ok(())
        };
        tokio::try_join!(cutting, uploading).map(drop)
    }

    pub(super) async fn playlists(&self, playlist: &BucketPlaylist, is_ended: bool) -> Result<(), String> {
        let names = &playlist.names;
        for (name, is_live) in names.live_playlist.iter().map(|name| (name, true)).chain([(&names.playlist, false)]) {
            let path = format!("{}{name}", names.folder);
            let text = playlist.text(is_live, is_ended);
            let location = self.put(&path, text.into(), PLAYLIST_TYPE).await?;
            self.status.send_modify(|status| {
                *(if is_live { &mut status.live_location } else { &mut status.location }) = location
            });
        }

        Ok(())
    }

    /// Uploads images until the stream ends. Returns their entries for the manifest.
    pub(super) async fn images(
        &self,
        cutter: Cutter,
        output: &ImageOutput,
        prefix: &str,
        previous: impl Future<Output = Option<CutStatus>>,
    ) -> Result<Vec<Value>, String> {
        let (push, mut queue) = self.queue::<(Vec<u8>, i64)>();
        let cutting = cutter.images(output.interval_s * 1_000, output.size, move |image, age| {
            let taken_at = now_ns() - i64::try_from(age.as_nanos()).unwrap_or(0);
            push(image.len(), (image, taken_at))
        });

        let uploading = async {
            self.continue_after(previous).await;

            let mut listed = Vec::new();
            while let Some(((image, taken_at), _share)) = queue.recv().await {
                let name = output.name(prefix, self.status.borrow().count, taken_at);
                let location = self.put(&name, image.into(), "image/jpeg").await?;
                self.status.send_modify(|status| status.count += 1);
                if listed.len() < LISTED_IMAGES_MAX {
                    listed.push(json!({ "filename": name, "timestamp": rfc_3339(taken_at), "location": location }));
                }
            }

            Ok(listed)
        };
        tokio::try_join!(cutting, uploading).map(|((), listed)| listed)
    }
}
