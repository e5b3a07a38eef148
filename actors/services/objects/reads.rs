//! Reads an object from a place that has a good copy.

use crate::entry::{BUCKET, Entry};
use crate::own_copies::Depth;
use crate::plan::{Verdict, judge};
use crate::service::Objects;
use crate::wire::{PART_BYTES_MAX, PartAnswer, ReadPart};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use starling_cluster::member::{MemberId, MemberState};
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::silent;
use starling_storage::{ObjectPart, failure};
use std::io;
use std::time::Duration;

/// Time for which a file that is served is not verified again.
const SERVED_AGE: Duration = Duration::from_secs(600);
/// Largest file that is verified before it is served. Readers would time out for a larger one, which the repair verifies.
const VERIFIED_FIRST_BYTES_MAX: u64 = 256 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Disk,
    Bucket,
    Node(MemberId),
}

impl Objects {
    /// Reads a part of an object, beginning at byte `from`.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn read(&self, entry: &Entry, from: u64) -> Result<ObjectPart, Unavailable> {
        for source in self.sources(entry) {
            if let Ok(Some(part)) = self.read_at(&source, entry, from).await
                && part.length == entry.bytes()
            {
                return Ok(part);
            }
        }
        Err(no_copy(entry))
    }

    /// All bytes of a small object, from the first place whose copy matches the checksum.
    pub(crate) async fn read_verified(&self, entry: &Entry) -> Option<Bytes> {
        for source in self.sources(entry) {
            if let Ok(Some(bytes)) = self.read_whole(entry, source).await
                && entry.content.and_then(|it| it.checksum).is_none_or(|it| it == crc32fast::hash(&bytes))
            {
                return Some(bytes);
            }
        }
        None
    }

    /// All places, those with a claim first: a claim may be on its way.
    pub(crate) fn sources(&self, entry: &Entry) -> Vec<Source> {
        let view = self.nodes().view;
        let mut others: Vec<_> = view.living().filter(|member| member.id != self.me).collect();
        let is_in_bucket = self.storage.shared().is_some() && entry.is_held_by(BUCKET);
        others.retain(|it| !is_in_bucket || entry.is_held_by(it.id.node_id.as_str()));
        others.sort_by_key(|it| (!entry.is_held_by(it.id.node_id.as_str()), it.state == MemberState::Suspect));
        [Source::Bucket, Source::Disk]
            .into_iter()
            .chain(others.into_iter().map(|it| Source::Node(it.id.clone())))
            .collect()
    }

    /// `None` if the source has no good copy.
    pub(crate) async fn read_at(
        &self,
        source: &Source,
        entry: &Entry,
        from: u64,
    ) -> Result<Option<ObjectPart>, Unavailable> {
        let store = match source {
            Source::Bucket => self.storage.shared(),
            Source::Disk if self.may_serve(entry).await => self.disk(entry.kind()),
            Source::Disk => None,
            Source::Node(node) => {
                return match self.call(node, ReadPart { key: entry.key.clone(), from }).await {
                    Ok(PartAnswer::Part { bytes, length }) => Ok(Some(ObjectPart { bytes: bytes.bytes(), length })),
                    Ok(PartAnswer::Absent) => Ok(None),
                    Ok(PartAnswer::Failed) | Err(_) => Err(silent(node)),
                };
            }
        };
        let Some(store) = store else { return Ok(None) };

        let part =
            store.read(&entry.key, from, PART_BYTES_MAX).await.map_err(|error| failure("read", &entry.key, &error))?;
        if part.is_none() && *source == Source::Bucket && entry.is_held_by(BUCKET) {
            // The bucket may have lost more, and its next comparison with the catalog may be hours away.
            self.needs_import.notify_one();
        }
        Ok(part)
    }

    async fn may_serve(&self, entry: &Entry) -> bool {
        // Readers verify a report themselves.
        if entry.kind().is_report() {
            return true;
        }

        let depth = if entry.bytes() > VERIFIED_FIRST_BYTES_MAX { Depth::Length } else { Depth::Checksum(SERVED_AGE) };
        let is_good =
            matches!(judge(entry, self.name(), self.measure(entry, depth).await.unwrap_or(None)), Verdict::Good(_));
        if is_good != entry.is_held_by(self.name()) {
            self.catalog().set_unchecked(&entry.id);
        }

        is_good
    }

    /// All bytes of the copy at one source. Fails with `NotFound` if it has none.
    pub(crate) fn stream<'a>(&'a self, entry: &'a Entry, source: Source) -> BoxStream<'a, io::Result<Bytes>> {
        let next = move |(source, from): (Source, Option<u64>)| async move {
            let Some(from) = from else { return Ok(None) };
            let part =
                self.read_at(&source, entry, from).await.map_err(io::Error::other)?.ok_or(io::ErrorKind::NotFound)?;
            let end = Some(from + part.bytes.len() as u64).filter(|end| from < *end && *end < part.length);
            Ok(Some((part.bytes, (source, end))))
        };
        stream::try_unfold((source, Some(0)), next).boxed()
    }
}

pub(crate) fn no_copy(entry: &Entry) -> Unavailable {
    Unavailable::new(format!("no good copy of {} can be reached", entry.id))
}
