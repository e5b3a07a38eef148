//! Merges the objects of a backup into the cluster.

use crate::entry::Entry;
use crate::service::Objects;
use crate::writes::PutError;
use bytes::Bytes;
use futures_util::Stream;
use std::io;

impl Objects {
    /// Stores an object where it belongs, unless the cluster has a good copy. Returns false if either side has deleted it on
    /// request. An object that retention has deleted comes back.
    ///
    /// # Errors
    /// [`PutError`].
    pub async fn restore(
        &self,
        entry: Entry,
        body: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<bool, PutError> {
        let id = entry.id.clone();
        let mut entry = entry.without_copies();
        entry.generation = self.entry(&id).map_or(entry.generation, |known| known.generation);
        match self.entry(&id) {
            // This cluster's own retention decides.
            _ if entry.is_restorable => return Ok(false),
            Some(known) if known.is_restorable && !entry.is_deleted() => return self.revive(known, entry, body).await,
            Some(known) if known.is_deleted() && !known.is_restorable => return Ok(false),
            Some(known) if entry.is_deleted() => return Ok(self.delete(vec![known]).await.map(|()| false)?),
            _ if entry.content.is_none() => {
                self.registry.publish(entry.clone()).await;
                return Ok(!entry.is_deleted());
            }
            Some(known) if self.merge_known(known.clone(), entry.clone()).await? => return Ok(true),
            _ => {}
        }

        let lock = self.lock(&id).await;
        // The backup replaces a later version that is lost.
        if let Some((content, lost)) = entry.content.as_mut().zip(self.entry(&id).and_then(|it| it.content)) {
            content.version = content.version.max(lost.version + 1);
        }

        self.write(entry, body).await?;
        drop(lock);
        self.spread(&id).await?;
        self.announce(&[id]).await;
        Ok(true)
    }

    /// Stores an object as the generation after its tombstone.
    async fn revive(
        &self,
        tombstone: Entry,
        mut entry: Entry,
        body: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<bool, PutError> {
        let id = entry.id.clone();
        // The chat of a recording outlasts the retention of its report.
        let is_needed = self.catalog().is_needed(&entry);
        if !is_needed && id.split_once('-').is_some_and(|(whole, _)| self.catalog().is_deleted(whole)) {
            return Ok(false);
        }

        entry.generation = tombstone.generation.saturating_add(1);
        // All nodes get the entry first, since those with the tombstone would delete the file.
        self.registry.publish(entry.clone()).await;
        if entry.content.is_none() {
            return Ok(true);
        }

        let lock = self.lock(&id).await;
        let entry = self.write(entry, body).await?;
        drop(lock);
        if tombstone.erased.iter().any(|person| !entry.erased.contains(person)) {
            self.apply_erasures(entry).await?;
        }

        self.spread(&id).await?;
        self.announce(&[id]).await;
        Ok(true)
    }

    /// Takes over the description, checksum and erasures of the backup: the cluster may have derived its entry from a damaged file.
    /// Returns whether it has a good copy.
    async fn merge_known(&self, known: Entry, mut saved: Entry) -> Result<bool, PutError> {
        if known.kind().is_report() {
            let is_readable = self.read_report(&known).await.is_ok();
            if is_readable && saved.erased.iter().any(|person| !known.erased.contains(person)) {
                self.apply_erasures(Entry { erased: saved.erased, ..known }).await?;
            }
            return Ok(is_readable);
        }

        if let Some(content) = saved.content.as_mut().filter(|it| it.checksum.is_some() && Some(**it) != known.content)
        {
            content.version += 1;
        }
        self.registry.publish(saved).await;
        Ok(self.read(&self.entry(&known.id).unwrap_or(known), 0).await.is_ok())
    }
}
