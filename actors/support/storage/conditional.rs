//! Writes that depend on what is stored. Services differ here: some refuse conditional puts, some ignore the condition, and some never
//! accept it.

use crate::store::Store;
use bytes::Bytes;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::path::Path;
use object_store::{Error, PutMode, PutOptions, UpdateVersion};
use std::sync::atomic::Ordering;

/// Attempts to merge an object while other nodes write it too.
const CONFLICTS_MAX: usize = 16;
/// Refusals of a condition that holds, after which a plain put follows. Some versions of Ceph match no quoted ETag.
const FALSE_CONFLICTS_MAX: usize = 3;
/// Repetitions of a conditional put whose connection broke. MinIO closes the connection after a refused put, when the next request may be
/// on it already.
const RESENDS_MAX: usize = 4;

impl Store {
    /// Writes an object unless the key exists; returns whether it did. Reliable only for a store that has passed [`super::probe`].
    ///
    /// # Errors
    /// When the store fails, or has no conditional puts.
    pub async fn create(&self, key: &str, bytes: Bytes) -> Result<bool, Error> {
        self.put_if(key, bytes, PutMode::Create).await
    }

    /// Replaces a small object by the result of `merge`, which gets the stored bytes, and returns `None` if they may stay. Tries again
    /// if another node writes at the same time. Returns whether it succeeded.
    ///
    /// Without conditional puts, the object is read again after each write. That misses only a writer who read the object before this
    /// write and replaces it after the check.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn merge(
        &self,
        key: &str,
        mut merge: impl FnMut(Option<&[u8]>) -> Option<Bytes> + Send,
    ) -> Result<bool, Error> {
        let mut previous = None;
        let mut false_conflicts = 0;
        for _ in 0..CONFLICTS_MAX {
            let stored = self.read_all(key).await?;
            let Some(merged) = merge(stored.as_ref().map(|(bytes, _)| bytes.as_ref())) else { return Ok(true) };

            // This process is the only writer of a folder.
            if self.folder.is_some() {
                return self.replace_private(key, merged).await.map(|()| true);
            }

            let version = stored.map(|(_, version)| version);
            false_conflicts = if version.is_some() && version == previous { false_conflicts + 1 } else { 0 };
            previous.clone_from(&version);

            let is_written = match false_conflicts {
                0..FALSE_CONFLICTS_MAX => self.put_if_unchanged(key, merged.clone(), version).await?,
                _ => None,
            };
            match is_written {
                Some(true) => return Ok(true),
                Some(false) => {}
                None => self.replace(key, merged).await?,
            }
        }

        Ok(false)
    }

    /// Lets [`Self::merge`] use plain puts from now on.
    pub(crate) fn use_plain_puts(&self) {
        self.uses_plain_puts.store(true, Ordering::Relaxed);
    }

    /// Writes an object if it still has this version, or is still missing. Returns whether it did; `None` if the store cannot check that.
    async fn put_if_unchanged(
        &self,
        key: &str,
        bytes: Bytes,
        version: Option<UpdateVersion>,
    ) -> Result<Option<bool>, Error> {
        if self.uses_plain_puts.load(Ordering::Relaxed) || version.as_ref().is_some_and(|it| it.e_tag.is_none()) {
            return Ok(None);
        }

        match self.put_if(key, bytes, version.map_or(PutMode::Create, PutMode::Update)).await {
            Err(error) if is_not_implemented(&error) => {
                self.use_plain_puts();
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// May return false although it has written the object, if the answer to that was lost. Callers read the object then.
    async fn put_if(&self, key: &str, bytes: Bytes, mode: PutMode) -> Result<bool, Error> {
        let path = Path::parse(key)?;
        let mut resends = 0;
        loop {
            let options = PutOptions { mode: mode.clone(), ..PutOptions::default() };
            match self.objects.put_opts(&path, bytes.clone().into(), options).await {
                Ok(_) => return Ok(true),
                Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => return Ok(false),
                Err(error) if resends < RESENDS_MAX && is_broken_connection(&error) => resends += 1,
                Err(error) => return Err(error),
            }
        }
    }
}

/// Whether a request failed with its connection. object_store repeats no conditional put then.
fn is_broken_connection(error: &(dyn std::error::Error + 'static)) -> bool {
    match error.downcast_ref::<HttpError>() {
        Some(error) => matches!(error.kind(), HttpErrorKind::Interrupted | HttpErrorKind::Unknown),
        None => error.source().is_some_and(is_broken_connection),
    }
}

/// Whether the store lacks a function that a request needs. Backblaze B2 answers with status 501, Google Cloud Storage with 400 and the
/// code `NotImplemented`. object_store has both only in the text of its error.
pub(crate) fn is_not_implemented(error: &Error) -> bool {
    let text = error.to_string();
    matches!(error, Error::NotImplemented { .. })
        || text.contains("status code: 501")
        || text.contains("<Code>NotImplemented</Code>")
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[tokio::test]
    async fn plain_put_that_another_node_overwrites_is_repeated() {
        let store = Store::in_memory();
        store.use_plain_puts();
        let mut reads = 0;
        let add_a = |stored: Option<&[u8]>| {
            reads += 1;
            // The other node read the object before this one wrote it.
            let stored = if reads == 2 {
                store.replace("set", "b".into()).now_or_never().unwrap().unwrap();
                b"b"
            } else {
                stored.unwrap_or_default()
            };
            (!stored.contains(&b'a')).then(|| [stored, b"a"].concat().into())
        };
        assert!(store.merge("set", add_a).await.unwrap());
        assert_eq!(store.read_all("set").await.unwrap().unwrap().0, "ba");
    }
}
