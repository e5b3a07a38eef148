//! Merges a backup into a running cluster. Later changes and requested deletions win, so it can be repeated.

use super::archive::{Counts, Item, Reader, damaged, invalid};
use bytes::Bytes;
use futures_util::stream::BoxStream;
use serde::{Deserialize, Serialize};
use starling_erasure::Eraser;
use starling_objects::{Entry, Objects, PutError};
use starling_protocol::keys::KeyRing;
use starling_tables::ExportedTable;
use std::io;
use utoipa::ToSchema;

/// The result of a restore.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Restored {
    /// The objects of the backup that the cluster has now.
    pub counts: Counts,
    /// Objects that stay deleted.
    pub deleted: usize,
    /// Objects that are left out, because this cluster's retention has passed.
    pub expired: usize,
    /// Ids of the objects that the backup lacks, or that do not match their checksums.
    pub missing: Vec<String>,
    /// API keys of the old cluster that this one lacks. Their links do not work.
    pub missing_keys: Vec<String>,
}

pub(crate) async fn import(
    objects: &Objects,
    eraser: &Eraser,
    tables: &[&dyn ExportedTable],
    keys: &KeyRing,
    input: BoxStream<'static, io::Result<Bytes>>,
) -> Result<Restored, PutError> {
    objects.complete().await?;
    let (mut reader, summary) = Reader::open(input).await?;
    let missing_keys = summary.keys.into_iter().filter(|key| keys.secret(key).is_none()).collect();
    let mut result = Restored { missing_keys, ..Restored::default() };
    let ending = loop {
        let name = match reader.advance().await? {
            Item::File(name) => name,
            Item::End(ending) => break ending,
        };
        if let Some(table) = tables.iter().find(|table| name.starts_with(&format!("tables/{}/", table.name()))) {
            table.import(&reader.whole().await?).await?;
        } else if name.starts_with("entries/") {
            add_object(objects, eraser, &mut reader, &mut result).await?;
        } else {
            return Err(invalid(&format!("the backup has {name:?}, which needs a later version")).into());
        }
    };

    objects.store_catalog().await?;
    result.missing.extend(ending.missing);
    result.missing.sort();
    result.missing.dedup();
    Ok(result)
}

async fn add_object(
    objects: &Objects,
    eraser: &Eraser,
    reader: &mut Reader<'_>,
    result: &mut Restored,
) -> Result<(), PutError> {
    let entry: Entry = reader.json().await?;
    let id = entry.id.clone();
    let kind = entry.kind();
    if !entry.is_valid() || !matches!(reader.advance().await?, Item::File(name) if name == format!("objects/{id}")) {
        return Err(damaged().into());
    }

    let counted = usize::from(!kind.is_part() && !entry.is_deleted());
    if !entry.is_deleted() && objects.is_expired(&entry) {
        result.expired += counted;
        return Ok(());
    }

    if let Some(tombstone) = objects.entry(&id).filter(|known| known.is_restorable)
        && eraser.has_missed(&entry, tombstone.deleted_ms).await?
    {
        result.deleted += counted;
        return Ok(());
    }

    match objects.restore(entry, &mut reader.content()).await {
        Ok(true) => result.counts.add(kind),
        Ok(false) => result.deleted += counted,
        Err(PutError::Body(error)) if error.kind() == io::ErrorKind::InvalidData => result.missing.push(id),
        Err(error) => return Err(error),
    }

    Ok(())
}
