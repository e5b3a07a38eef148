//! Earlier versions of a document, which hosts can restore. A version is the document just before a change: one that deletes much, one
//! that deletes the work of others, or the first one after some minutes.
//!
//! When there are too many, the least valuable version goes, not the oldest one. The value is the amount of other people's work that was
//! deleted after it, which a participant cannot raise by writing and deleting content of their own.

use super::{DocumentContent, Name};
use crate::records::Records;
use crate::request::{Caller, MeetingError};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;
use std::io::Read as _;

/// Versions of one document.
pub(super) const VERSIONS_MAX: usize = 30;
/// Time after which any change makes a version, milliseconds.
const INTERVAL_MS: i64 = 5 * 60_000;
/// Time after which the smallest deletion of other people's work makes a version, milliseconds.
const DELETION_INTERVAL_MS: i64 = 30_000;
/// Characters or elements of others whose deletion always makes a version.
const MANY_UNITS: u64 = 10;
/// Names of one version, and the characters of each.
const NAMES_MAX: usize = 30;
const NAME_CHARS_MAX: usize = 64;

/// Effect of an update, in characters of the notes or elements of the whiteboard.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Edit {
    pub inserted: u64,
    pub deleted: u64,
    /// The part of `deleted` that others than the sender had written.
    pub deleted_of_others: u64,
    /// Size of the document before the update.
    pub size_before: u64,
}

/// Description of a version. Its content is a record of its own, so that a change of the description replicates little.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Version {
    at_ms: i64,
    /// Participants who wrote since the version before.
    names: Vec<String>,
    /// Identity of the participant whose change followed.
    changed_by: ParticipantIdentity,
    /// Characters or elements that participants other than their authors deleted between this version and the next one.
    lost: u64,
    /// Time since the version before, milliseconds.
    span_ms: i64,
    /// Size of the compressed content.
    bytes: usize,
}

/// The changes since the latest version.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Draft {
    since_ms: i64,
    names: Vec<String>,
}

/// Reply to `documents/versions`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct VersionList {
    /// Newest first.
    versions: Vec<ListedVersion>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct ListedVersion {
    id: String,
    /// Unix time, milliseconds.
    at: i64,
    /// Participants who wrote since the version before.
    names: Vec<String>,
}

/// The versions of one document in the records.
pub(super) struct Versions<'a> {
    pub records: &'a mut Records,
    pub document: Name,
}

impl Versions<'_> {
    /// The reply to `documents/versions`.
    pub(super) fn list(&self) -> Value {
        let describe = |(id, version): (String, Version)| ListedVersion { id, at: version.at_ms, names: version.names };
        json!(VersionList { versions: self.all().into_iter().rev().map(describe).collect() })
    }

    /// The reply to `documents/version`.
    pub(super) fn content(&self, id: &str) -> Result<Value, MeetingError> {
        let compressed: Blob = self.records.get(&self.key("content/", id)).ok_or(MeetingError::NoSuch("version"))?;
        let mut update = Vec::new();
        let inflated = DeflateDecoder::new(compressed.as_ref()).read_to_end(&mut update);
        inflated.map_err(|_| MeetingError::Conflict("the version is damaged"))?;
        Ok(json!(DocumentContent { update: BASE64_STANDARD.encode(update) }))
    }

    /// Notes a change that the document's records do not have yet. `before` encodes the document of these records.
    pub(super) fn note(&mut self, by: &Caller, edit: Edit, before: impl FnOnce(&Records) -> Vec<u8>, now_ms: i64) {
        let draft_key = self.key("draft", "");
        let stored: Option<Draft> = self.records.get(&draft_key);
        let mut draft = stored.clone().unwrap_or(Draft { since_ms: now_ms, names: Vec::new() });
        if self.is_due(edit, now_ms - draft.since_ms) {
            let content = before(self.records);
            let ended = std::mem::replace(&mut draft, Draft { since_ms: now_ms, names: Vec::new() });
            self.add(&content, ended, by, now_ms);
        }

        if edit.deleted_of_others > 0
            && let Some((id, mut latest)) = self.all().pop()
        {
            latest.lost = latest.lost.saturating_add(edit.deleted_of_others);
            self.records.put_apart(&self.key("about/", &id), &latest, now_ms);
        }

        let name = if by.name.is_empty() { by.identity.as_str() } else { &by.name };
        add_names(&mut draft.names, [name.chars().take(NAME_CHARS_MAX).collect()]);
        if stored.as_ref() != Some(&draft) {
            self.records.put_apart(&draft_key, &draft, now_ms);
        }
    }

    fn is_due(&self, edit: Edit, age_ms: i64) -> bool {
        let Edit { inserted, deleted, deleted_of_others, size_before } = edit;
        // Each step of a drag replaces the elements that move.
        let removed = if self.document == Name::Whiteboard { deleted.saturating_sub(inserted) } else { deleted };
        let is_large = removed > size_before / 4 || deleted_of_others > (size_before / 10).min(MANY_UNITS);
        let is_first =
            || age_ms >= DELETION_INTERVAL_MS || self.records.sizes(&self.key("about/", "")).next().is_none();
        size_before > 0 && (is_large || age_ms >= INTERVAL_MS || (deleted_of_others > 0 && is_first()))
    }

    fn add(&mut self, update: &[u8], draft: Draft, by: &Caller, now_ms: i64) {
        let mut content = Vec::new();
        if DeflateEncoder::new(update, Compression::fast()).read_to_end(&mut content).is_err() {
            return;
        }

        let at_ms = self.all().last().map_or(now_ms, |(_, latest)| now_ms.max(latest.at_ms + 1));
        let version = Version {
            at_ms,
            names: draft.names,
            changed_by: by.identity.clone(),
            lost: 0,
            span_ms: now_ms - draft.since_ms,
            bytes: content.len(),
        };

        let id = format!("{at_ms:014}");
        self.records.put_apart(&self.key("content/", &id), &Blob::from(content), now_ms);
        self.records.put_apart(&self.key("about/", &id), &version, now_ms);
        self.prune(now_ms);
    }

    /// Drops versions until those before the latest one are as large as the document may be. The latest one stays, because its value
    /// is not known yet.
    fn prune(&mut self, now_ms: i64) {
        let mut all = self.all();
        while let Some((_, earlier)) = all.split_last().filter(|(_, earlier)| earlier.len() > 1) {
            let bytes: usize = earlier.iter().map(|(_, version)| version.bytes).sum();
            if earlier.len() < VERSIONS_MAX && bytes <= self.document.bytes_max() {
                return;
            }

            let index = least_valuable(earlier);
            let (id, dropped) = all.remove(index);
            self.records.remove(&self.key("content/", &id));
            self.records.remove(&self.key("about/", &id));

            let Some((id, next)) = all.get_mut(index) else { return };
            add_names(&mut next.names, dropped.names);
            self.records.put_apart(&self.key("about/", id), next, now_ms);
        }
    }

    /// The versions with their ids, the oldest first.
    fn all(&self) -> Vec<(String, Version)> {
        let prefix = self.key("about/", "");
        self.records.with_prefix(&prefix).map(|(id, version)| (id.to_owned(), version)).collect()
    }

    fn key(&self, kind: &str, id: &str) -> String {
        format!("versions/{}/{kind}{id}", self.document.lock().name())
    }
}

/// Index of the version to drop. Of the versions before one participant's changes, the most valuable one goes last.
fn least_valuable(versions: &[(String, Version)]) -> usize {
    let value = |version: &Version| (version.lost, version.span_ms.min(INTERVAL_MS), version.at_ms);
    let rank = |version: &Version| {
        let mut of_same = versions.iter().filter(|(_, other)| other.changed_by == version.changed_by);
        (of_same.all(|(_, other)| value(other) <= value(version)), value(version))
    };
    versions.iter().enumerate().min_by_key(|(_, (_, version))| rank(version)).map_or(0, |(index, _)| index)
}

fn add_names(names: &mut Vec<String>, more: impl IntoIterator<Item = String>) {
    for name in more {
        if names.len() < NAMES_MAX && !names.contains(&name) {
            names.push(name);
        }
    }
}
