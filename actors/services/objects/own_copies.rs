//! Compares the files on this node's disk with their entries, and makes the claims true.

use crate::entry::{BUCKET, Content, CopyState, Entry};
use crate::keys::Kind;
use crate::plan::{Measured, Verdict, judge};
use crate::reads::Source;
use crate::service::{CHUNK, Objects, Verified, now_ms};
use crate::wire::PART_BYTES_MAX;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_storage::{ObjectError, Store, failure, log_failure};
use std::time::Duration;

/// How closely a file is examined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// A claimed copy of the right length counts as good, unless it is known to have changed.
    Length,
    /// The file is read, unless that was done within this time.
    Checksum(Duration),
}

impl Objects {
    /// This node's file for an entry; `None` if there is none.
    pub(crate) async fn measure(&self, entry: &Entry, depth: Depth) -> Result<Option<Measured>, ObjectError> {
        let Some(disk) = self.disk(entry.kind()) else { return Ok(None) };
        let Some(file) = disk.info(&entry.key).await? else { return Ok(None) };
        let known = self.verified.lock().get(&entry.id).copied();
        let unchanged = known.filter(|it| it.written_ms == file.written_ms && it.measured.0 == file.bytes);
        match (unchanged, depth, entry.state_at(self.name())) {
            (Some(known), Depth::Length, _) => return Ok(Some(known.measured)),
            (Some(known), Depth::Checksum(age), _) if clock::now() < known.at + age => return Ok(Some(known.measured)),
            (None, Depth::Length, Some(CopyState::Held(checksum)))
                if known.is_none() && file.bytes == entry.bytes() && entry.is_held_by(self.name()) =>
            {
                return Ok(Some((file.bytes, checksum)));
            }
            // The checksum of a cut file does not matter.
            _ if file.bytes < entry.bytes() && !entry.kind().is_report() => return Ok(Some((file.bytes, 0))),
            _ => {}
        }

        let Some(measured) = checksum(disk, &entry.key).await? else { return Ok(None) };
        self.verified
            .lock()
            .insert(entry.id.clone(), Verified { measured, written_ms: file.written_ms, at: clock::now() });
        Ok(Some(measured))
    }

    /// Checks copies, and sends the claims that have changed. Fails if any could not be put right.
    pub(crate) async fn check_all(&self, ids: &[impl AsRef<str> + Sync], depth: Depth) -> Result<(), Unavailable> {
        let mut result = Ok(());
        for some in ids.chunks(CHUNK) {
            let mut changed = Vec::new();
            for id in some {
                let id = id.as_ref();
                let _lock = self.lock(id).await;
                let Some(before) = self.entry(id) else { continue };
                result = result.and(self.check(before.clone(), depth).await);
                if depth == Depth::Length {
                    result = result.and(self.erase_in_bucket(&before).await);
                }
                changed.extend((self.entry(id) != Some(before)).then_some(id));
            }

            self.announce(&changed).await;
        }

        result
    }

    /// The caller holds the lock. A damaged file stays until a good one replaces it: it may be the last.
    pub(crate) async fn check(&self, entry: Entry, depth: Depth) -> Result<(), Unavailable> {
        let claim = entry.state_at(self.name());
        // Without a disk limit, the claim is from other settings or an older version, and the node takes the copy again.
        let is_given_up =
            claim == Some(CopyState::Expired) && self.config.has_disk_limit && entry.kind() == Kind::Recording;
        if entry.is_deleted() || is_given_up {
            return self.remove_own(&entry).await;
        }
        let Some(content) = entry.content else { return Ok(()) };

        // A file that cannot be read is no copy.
        let found = self.measure(&entry, depth).await.inspect_err(|error| log_failure("read", &entry.key, error));
        let found = found.unwrap_or(None);
        let verdict = judge(&entry, self.name(), found);
        let is_mergeable = matches!(verdict, Verdict::OtherVersion | Verdict::Damaged)
            && entry.kind().is_report()
            && self.own_report(&entry).await.is_some();

        match verdict {
            Verdict::Good(_) if claim.is_none() && self.is_crowded(&entry) => {}
            Verdict::Good(checksum) => {
                let entry = Entry { content: Some(Content { checksum: Some(checksum), ..content }), ..entry };
                self.apply(entry.clone().claimed(self.name(), CopyState::Held(checksum), now_ms()));
                self.move_to_bucket(&entry.id).await?;
            }
            _ if is_mergeable => {
                self.apply(entry.clone().claimed(self.name(), CopyState::Held(found.unwrap_or_default().1), now_ms()));
                self.rewrite_report(&entry.id, None).await?;
                self.move_to_bucket(&entry.id).await?;
            }
            _ => {
                if entry.is_held_by(self.name()) {
                    tracing::warn!(object = entry.id, "the copy of an object on this node is missing or damaged");
                    metrics::counter!("starling_storage_bad_copies_total").increment(1);
                }

                if claim.is_some() {
                    self.apply(entry.clone().claimed(self.name(), CopyState::Missing, now_ms()));
                }

                // Nothing would replace this file, which may still have an erased person.
                if verdict != Verdict::Absent && !entry.erased.is_empty() {
                    self.remove_own(&entry).await?;
                }
            }
        }

        Ok(())
    }

    fn is_crowded(&self, entry: &Entry) -> bool {
        let nodes = self.nodes();
        entry.is_crowded(|holder| nodes.is_living(holder))
    }

    /// The file leaves the disk only after the bucket has it, so the move can be interrupted at any point.
    async fn move_to_bucket(&self, id: &str) -> Result<(), Unavailable> {
        let Some((bucket, entry)) = self.storage.shared().zip(self.entry(id).filter(|it| !it.is_deleted())) else {
            return Ok(());
        };
        let Some(disk) = self.disk(entry.kind()) else { return Ok(()) };

        let failed = |error| failure("copy", &entry.key, &error);
        if entry.kind().is_report() {
            self.rewrite_report(id, None).await?;
        } else if !has_copy(bucket, &entry).await.map_err(failed)? {
            self.write(entry.clone(), &mut self.stream(&entry, Source::Disk)).await?;
        }

        let moved = self.entry(id).unwrap_or_default().claimed(BUCKET, CopyState::Accepted, now_ms());
        self.apply(moved.claimed(self.name(), CopyState::Missing, now_ms()));
        self.verified.lock().remove(id);
        disk.delete(&entry.key).await.map_err(failed)
    }
}

/// Whether the bucket has the entry's content. A node that has lost its catalog may have moved a damaged file there.
async fn has_copy(bucket: &Store, entry: &Entry) -> Result<bool, ObjectError> {
    if bucket.length(&entry.key).await? != Some(entry.bytes()) {
        return Ok(false);
    }

    // The checksum of an imported file, which has version 0, proves nothing.
    let Some(original) = entry.content.filter(|it| it.version > 0).and_then(|it| it.checksum) else { return Ok(true) };
    Ok(checksum(bucket, &entry.key).await? == Some((entry.bytes(), original)))
}

pub(crate) async fn checksum(store: &Store, key: &str) -> Result<Option<Measured>, ObjectError> {
    let mut hasher = crc32fast::Hasher::new();
    let mut read = 0;
    while let Some(part) = store.read(key, read, PART_BYTES_MAX).await? {
        hasher.update(&part.bytes);
        read += part.bytes.len() as u64;
        if read >= part.length || part.bytes.is_empty() {
            return Ok(Some((read, hasher.finalize())));
        }
    }

    Ok(None)
}
