//! Upload of a large object in parts. A bucket keeps and bills the parts of an unfinished upload without listing them, so a task of its
//! own does the upload: it aborts it after a failure, when the caller goes away, and when the node stops.

use crate::failures::log_failure;
use crate::store::Store;
use bytes::{Bytes, BytesMut};
use object_store::path::Path;
use object_store::{Error, MultipartUpload, PutMultipartOptions, PutOptions, PutPayload, PutPayloadMut};
use starling_backoff::Backoff;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

/// Bytes of each part but the last. S3 accepts 10,000 parts of at least 5 MiB; Cloudflare R2 needs them to be equal.
const PART_BYTES: usize = 8 << 20;
/// Bytes of a file that are read at a time.
const FILE_PIECE_BYTES: usize = 1 << 20;
/// Parts of one object that are uploaded at the same time.
const PARTS_MAX: usize = 2;
/// Attempts to abort an upload: the failure that ended it may last.
const ABORTS_MAX: u32 = 10;
/// Pauses after failed attempts: eight minutes in all.
const ABORT_BACKOFF: Backoff = Backoff::from_secs(1, 256);
/// Time for which a stopping node waits for its uploads to be aborted.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// A running upload. Dropping it before [`Upload::finish`] has returned aborts it.
#[derive(Debug)]
pub struct Upload {
    /// Bytes of the object; `None` is its end.
    input: mpsc::Sender<Option<Bytes>>,
    /// `None` once its error has been returned.
    task: Option<JoinHandle<Result<(), Error>>>,
    /// The task stops when this is dropped.
    _is_wanted: watch::Sender<()>,
}

impl Store {
    /// Starts the upload of a large object.
    ///
    /// # Errors
    /// For an invalid key.
    pub fn upload(&self, key: &str) -> Result<Upload, Error> {
        self.upload_with(key, PutMultipartOptions::default())
    }

    /// Starts the upload of an object with attributes and tags.
    pub(crate) fn upload_with(&self, key: &str, options: PutMultipartOptions) -> Result<Upload, Error> {
        let (input, received) = mpsc::channel(1);
        let (is_wanted, wanted) = watch::channel(());
        let task = UploadTask { store: self.clone(), path: Path::parse(key)?, options, input: received, wanted };
        Ok(Upload { input, task: Some(tokio::spawn(task.run())), _is_wanted: is_wanted })
    }

    /// Aborts all uploads in parts, and refuses further ones.
    pub(crate) async fn abort_uploads(&self) {
        self.is_stopping.send_replace(true);
        if timeout(STOP_TIMEOUT, self.is_stopping.closed()).await.is_err() {
            tracing::warn!(limit = ?STOP_TIMEOUT, "uploads to the storage were not aborted in time");
        }
    }
}

impl Upload {
    /// Appends bytes to the object.
    ///
    /// # Errors
    /// When the upload has failed.
    pub async fn write(&mut self, bytes: Bytes) -> Result<(), Error> {
        match self.input.send(Some(bytes)).await {
            Ok(()) => Ok(()),
            Err(_) => self.result().await,
        }
    }

    /// Appends the content of a file, and completes the object. `sent` gets the length of each piece.
    ///
    /// # Errors
    /// When the file cannot be read, or the upload has failed.
    pub async fn finish_with_file(mut self, path: &std::path::Path, sent: impl Fn(u64)) -> Result<(), Error> {
        let unreadable = |source: std::io::Error| Error::Generic { store: "disk", source: source.into() };
        let mut file = tokio::fs::File::open(path).await.map_err(unreadable)?;
        loop {
            let mut piece = BytesMut::with_capacity(FILE_PIECE_BYTES);
            if file.read_buf(&mut piece).await.map_err(unreadable)? == 0 {
                return self.finish().await;
            }
            sent(piece.len() as u64);
            self.write(piece.freeze()).await?;
        }
    }

    /// Completes the object, which exists from then on.
    ///
    /// # Errors
    /// When the upload has failed.
    pub async fn finish(mut self) -> Result<(), Error> {
        // A task that no longer receives has an error.
        let _ = self.input.send(None).await;
        self.result().await
    }

    async fn result(&mut self) -> Result<(), Error> {
        self.task.take().ok_or_else(cancelled)?.await?
    }
}

struct UploadTask {
    store: Store,
    path: Path,
    options: PutMultipartOptions,
    input: mpsc::Receiver<Option<Bytes>>,
    wanted: watch::Receiver<()>,
}

impl UploadTask {
    async fn run(mut self) -> Result<(), Error> {
        let mut parts = Parts { input: self.input, rest: Bytes::new(), has_ended: false };
        let first = parts.next().await?;
        if parts.has_ended {
            let PutMultipartOptions { attributes, tags, .. } = self.options;
            let options = PutOptions { attributes, tags, ..PutOptions::default() };
            return self.store.objects.put_opts(&self.path, first, options).await.map(drop);
        }

        // `Store::abort_uploads` waits until all receivers are dropped.
        let mut stopping = self.store.is_stopping.subscribe();
        if *stopping.borrow() {
            return Err(cancelled());
        }

        // Never cancelled: only the answer has the id by which the upload can be aborted.
        let mut upload = self.store.objects.put_multipart_opts(&self.path, self.options).await?;
        let result = tokio::select! {
            result = send_parts(&mut *upload, first, &mut parts) => result,
            _ = self.wanted.changed() => Err(cancelled()),
            _ = stopping.wait_for(|is_stopping| *is_stopping) => Err(cancelled()),
        };

        // A folder deletes the parts when the upload is dropped.
        if result.is_err() && self.store.folder.is_none() {
            tokio::spawn(abort(upload, self.path, stopping));
        }
        result
    }
}

/// Cuts the bytes of an object into parts.
struct Parts {
    input: mpsc::Receiver<Option<Bytes>>,
    /// Received bytes that belong to the next part.
    rest: Bytes,
    has_ended: bool,
}

impl Parts {
    async fn next(&mut self) -> Result<PutPayload, Error> {
        let mut part = PutPayloadMut::new();
        while part.content_length() < PART_BYTES && !self.has_ended {
            if self.rest.is_empty() {
                let received = self.input.recv().await.ok_or_else(cancelled)?;
                self.has_ended = received.is_none();
                self.rest = received.unwrap_or_default();
            } else {
                part.push(self.rest.split_to(self.rest.len().min(PART_BYTES - part.content_length())));
            }
        }

        Ok(part.freeze())
    }
}

async fn send_parts(upload: &mut dyn MultipartUpload, first: PutPayload, parts: &mut Parts) -> Result<(), Error> {
    let mut sending = JoinSet::new();
    let mut part = first;
    while part.content_length() > 0 {
        if sending.len() >= PARTS_MAX
            && let Some(sent) = sending.join_next().await
        {
            sent??;
        }
        sending.spawn(upload.put_part(part));
        part = parts.next().await?;
    }

    while let Some(sent) = sending.join_next().await {
        sent??;
    }
    upload.complete().await.map(drop)
}

async fn abort(mut upload: Box<dyn MultipartUpload>, path: Path, mut stopping: watch::Receiver<bool>) {
    for attempt in 1..=ABORTS_MAX {
        let is_last = attempt == ABORTS_MAX || *stopping.borrow();
        let error = match upload.abort().await {
            Ok(()) | Err(Error::NotFound { .. }) => return,
            Err(error) => error,
        };
        log_failure("delete", path.as_ref(), &error);

        if is_last {
            return tracing::warn!(key = %path, "upload not aborted: its parts stay in the bucket");
        }
        let _ = timeout(ABORT_BACKOFF.pause(attempt), stopping.wait_for(|is_stopping| *is_stopping)).await;
    }
}

fn cancelled() -> Error {
    Error::Generic { store: "upload", source: "the upload was cancelled".into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn objects_of_any_length_are_stored_whole() {
        let store = Store::in_memory();
        for length in [0, 1, PART_BYTES, 3 * PART_BYTES + 1] {
            let bytes = Bytes::from(b"starling-".repeat(length / 9 + 1)).slice(..length);
            let mut upload = store.upload("a").unwrap();
            for piece in bytes.chunks(3_000_000) {
                upload.write(bytes.slice_ref(piece)).await.unwrap();
            }
            upload.finish().await.unwrap();
            assert!(store.read_all("a").await.unwrap().unwrap().0 == bytes, "{length}");
        }
    }

    #[tokio::test]
    async fn dropped_and_stopped_uploads_leave_no_object() {
        let store = Store::in_memory();
        let mut dropped = store.upload("a/dropped").unwrap();
        let mut stopped = store.upload("a/stopped").unwrap();
        dropped.write("half".into()).await.unwrap();
        drop(dropped);
        stopped.write(vec![0; PART_BYTES + 1].into()).await.unwrap();
        store.abort_uploads().await;
        assert!(stopped.finish().await.is_err());
        assert_eq!(store.list("a").await.unwrap(), []);
    }
}
