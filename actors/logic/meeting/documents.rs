//! Shared notes and whiteboard: documents of Yjs, which merge whatever people change at the same time.
//!
//! Pages send their updates to the room's host, which stores and distributes them. Each record `documents/NAME/HASH` is an update; the
//! order of updates does not matter, nor whether one arrives twice. So the records of two hosts merge into one document, and a page
//! sends again what the host may lack after a failure. Once the recent updates take as much space as the rest, one record replaces all.

mod update_format;
pub(crate) mod versions;

#[cfg(test)]
mod tests;

use crate::lock_set::{Lock, Locks};
use crate::method::DocumentsMethod;
use crate::records::{Records, digest};
use crate::request::{Caller, MeetingError, read};
use crate::shares::SharedLimit;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use update_format::{check_update, check_vector};
use versions::{Edit, Versions};
use yrs::updates::decoder::Decode as _;
use yrs::updates::encoder::Encode as _;
use yrs::{
    ClientID, Doc, GetString as _, IdSet, OffsetKind, Options, ReadTxn as _, StateVector, Transact as _, Update,
};

/// Recent updates up to this size are not yet merged into one record, bytes: a minute of typing.
const RECENT_BYTES: usize = 16 * 1024;
/// Number of records of a document after which they are merged.
const RECORDS_MAX: usize = 300;
/// Time after which a new host asks the pages for what it lacks, milliseconds: their connections have to resume first.
const ASK_AFTER_MS: i64 = 3000;

/// The documents, and the largest size of each in bytes. A page sends any of them in one request (`src/http/meetings/room.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "DocumentName"))]
pub(crate) enum Name {
    Notes,
    Whiteboard,
}

impl Name {
    fn prefix(self) -> &'static str {
        match self {
            Self::Notes => "documents/notes/",
            Self::Whiteboard => "documents/whiteboard/",
        }
    }

    fn lock(self) -> Lock {
        match self {
            Self::Notes => Lock::Notes,
            Self::Whiteboard => Lock::Whiteboard,
        }
    }

    /// One guest gets a half, because one person often draws for a whole group.
    fn limit(self) -> SharedLimit {
        let what = match self {
            Self::Notes => "size of the notes in bytes",
            Self::Whiteboard => "size of the whiteboard in bytes",
        };
        let max = self.bytes_max();
        SharedLimit { what, max, of_guest: max / 2, of_guests: max / 8 * 7 }
    }

    fn bytes_max(self) -> usize {
        match self {
            Self::Notes => 256 * 1024,
            Self::Whiteboard => 1024 * 1024,
        }
    }
}

/// Body of the requests `documents/update`, with `update`, `documents/sync`, with `vector`, and `documents/version`, with `id`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "DocumentBody"))]
pub(crate) struct Request {
    document: Name,
    #[serde(default)]
    #[cfg_attr(test, ts(as = "Option<_>", optional))]
    update: String,
    #[serde(default)]
    #[cfg_attr(test, ts(as = "Option<_>", optional))]
    vector: String,
    #[serde(default)]
    #[cfg_attr(test, ts(as = "Option<_>", optional))]
    id: String,
}

/// A change that the other pages apply.
#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct DocumentChange {
    document: Name,
    /// Base64.
    update: String,
    /// Identity of the participant.
    #[cfg_attr(test, ts(as = "String"))]
    from: ParticipantIdentity,
}

/// Reply to `documents/sync`, in base64.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct DocumentDifference {
    /// The changes that the page lacks.
    update: String,
    /// The host's state vector.
    vector: String,
}

/// Reply to `documents/update`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct UpdateReceipt {
    /// Whether the host has everything on which the update depends.
    complete: bool,
}

/// A whole document.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct DocumentContent {
    /// Base64.
    pub update: String,
}

/// The shared documents of a meeting.
#[derive(Debug, Default)]
pub(crate) struct Documents {
    /// Documents that were used since the start of this host.
    open: BTreeMap<Name, Document>,
    /// The content that each participant has inserted through this host, by document and identity.
    written: BTreeMap<(Name, ParticipantIdentity), IdSet>,
    ask_at_ms: Option<i64>,
}

impl Documents {
    /// Some of the records come from another host.
    pub(crate) fn restored(&mut self, records: &Records) {
        self.open.clear();
        self.ask_at_ms = records.with_prefix::<Blob>("documents/").next().map(|_| 0);
    }

    /// Performs a request; a change goes to all pages.
    pub(crate) fn perform(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        locks: Locks,
        method: DocumentsMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<(serde_json::Value, Option<DocumentChange>), MeetingError> {
        match method {
            DocumentsMethod::Sync => Ok((self.difference(records, &read(body)?)?, None)),
            DocumentsMethod::Update => {
                caller.require_write()?;
                let Request { document, update, .. } = read(body)?;
                if locks.has(document.lock()) {
                    return Err(MeetingError::Locked(document.lock().name()));
                }
                let (change, complete) = self.apply(records, caller, document, &from_base64(&update)?, now_ms)?;
                let from = caller.identity.clone();
                let changed =
                    change.map(|update| DocumentChange { document, update: BASE64_STANDARD.encode(update), from });
                Ok((serde_json::json!(UpdateReceipt { complete }), changed))
            }
            DocumentsMethod::Versions | DocumentsMethod::Version => {
                caller.require_host()?;
                let Request { document, id, .. } = read(body)?;
                let versions = Versions { records, document };
                Ok((if method == DocumentsMethod::Versions { versions.list() } else { versions.content(&id)? }, None))
            }
        }
    }

    /// The documents that have content, each as one update, by their names in requests.
    pub(crate) fn contents(&mut self, records: &Records) -> BTreeMap<&'static str, Vec<u8>> {
        let content = |name: Name| {
            let document = self.open(records, name);
            (document.size() > 0).then(|| (name.lock().name(), document.encode()))
        };
        [Name::Notes, Name::Whiteboard].into_iter().filter_map(content).collect()
    }

    /// The changes that a page with this state vector lacks, and the vector of this host.
    fn difference(&mut self, records: &Records, request: &Request) -> Result<serde_json::Value, MeetingError> {
        let vector = from_base64(&request.vector)?;
        check_vector(&vector).map_err(|error| invalid("vector", error))?;
        let vector = StateVector::decode_v1(&vector).map_err(|error| invalid("vector", error))?;
        let document = self.open(records, request.document);
        let transaction = document.doc.transact();
        Ok(serde_json::json!(DocumentDifference {
            update: BASE64_STANDARD.encode(transaction.encode_diff_v1(&vector)),
            vector: BASE64_STANDARD.encode(transaction.state_vector().encode_v1()),
        }))
    }

    /// Applies an update. Returns what it has changed, and whether the host has everything on which the update depends.
    fn apply(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        name: Name,
        update: &[u8],
        now_ms: i64,
    ) -> Result<(Option<Vec<u8>>, bool), MeetingError> {
        let inserts = check_update(update).map_err(|error| invalid("update", error))?;
        let document = self.open.entry(name).or_insert_with(|| Document::load(records, name));

        let author = (name, caller.identity.clone());
        let check = |document: &Document| {
            let own = || self.written.get(&author).map_or(0, |written| document.bytes_of(written)) + update.len();
            name.limit().check(caller.is_host, document.bytes() + update.len(), own)
        };

        // People can always delete.
        records.keeps_reserve &= inserts;
        if inserts && check(document).is_err() {
            document.merge_records(records, name, now_ms);
            check(document)?;
        }

        let Some(Applied { change, complete, inserted, deleted }) = document.apply(update) else {
            self.open.remove(&name);
            return Err(invalid("update", "it cannot be applied"));
        };

        if let Some(change) = &change {
            if !inserted.is_empty() {
                self.written.entry(author.clone()).or_default().merge_with(inserted.clone());
            }

            let edit = Edit {
                inserted: units(&inserted),
                deleted: units(&deleted),
                deleted_of_others: self.written.get(&author).map_or(units(&deleted), |own| units(&deleted.diff(own))),
                size_before: (document.size() + units(&deleted)).saturating_sub(units(&inserted)).max(units(&deleted)),
            };

            Versions { records, document: name }.note(
                caller,
                edit,
                |records| Document::load(records, name).encode(),
                now_ms,
            );

            let stored = document.store(records, name, change, now_ms);
            if stored.is_err() {
                self.open.remove(&name);
            }
            stored?;
        }

        Ok((change, complete))
    }

    /// The text of the notes.
    pub(crate) fn notes(&self, records: &Records) -> String {
        let text = |document: &Document| {
            let transaction = document.doc.transact();
            transaction.get_text("text").map(|text| text.get_string(&transaction)).unwrap_or_default()
        };
        self.open.get(&Name::Notes).map_or_else(|| text(&Document::load(records, Name::Notes)), text)
    }

    /// The whiteboard as one update; empty if it has no content.
    pub(crate) fn whiteboard(&self, records: &Records) -> Vec<u8> {
        let update = |document: &Document| if document.size() > 0 { document.encode() } else { Vec::new() };
        self.open.get(&Name::Whiteboard).map_or_else(|| update(&Document::load(records, Name::Whiteboard)), update)
    }

    fn open(&mut self, records: &Records, name: Name) -> &mut Document {
        self.open.entry(name).or_insert_with(|| Document::load(records, name))
    }

    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        self.ask_at_ms
    }

    /// Whether to ask all pages for what this host may lack.
    pub(crate) fn handle_timeout(&mut self, now_ms: i64) -> bool {
        match self.ask_at_ms {
            // The first call after a restore, which has no time.
            Some(0) => {
                self.ask_at_ms = Some(now_ms + ASK_AFTER_MS);
                false
            }
            Some(at_ms) if at_ms <= now_ms => self.ask_at_ms.take().is_some(),
            _ => false,
        }
    }
}

/// Result of an update.
struct Applied {
    /// The changes, if there are any.
    change: Option<Vec<u8>>,
    /// Whether nothing is missing before them.
    complete: bool,
    /// New content, without that which the update itself deletes.
    inserted: IdSet,
    /// Content that the document had before.
    deleted: IdSet,
}

/// A document, with the size of its records.
struct Document {
    doc: Doc,
    records: BTreeMap<String, usize>,
}

impl Document {
    fn load(records: &Records, name: Name) -> Self {
        let mut updates: Vec<(&str, Blob)> = records.with_prefix(name.prefix()).collect();
        // Another host, perhaps of a later version, has checked them by its own rules.
        updates.retain(|(_, update)| check_update(&update.bytes()).is_ok());
        loop {
            let records = updates.iter().map(|(hash, update)| ((*hash).to_owned(), update.len())).collect();
            let document = Self { doc: new_doc(), records };
            match updates.iter().position(|(_, update)| document.apply(&update.bytes()).is_none()) {
                Some(unusable) => drop(updates.remove(unusable)),
                None => return document,
            }
        }
    }

    fn bytes(&self) -> usize {
        self.records.values().sum()
    }

    /// Bytes that the Yjs clients with these insertions take in the document.
    fn bytes_of(&self, written: &IdSet) -> usize {
        let transaction = self.doc.transact();
        let all = transaction.state_vector();
        let own: BTreeSet<ClientID> = written.iter().map(|(client, _)| *client).collect();
        let others = all.iter().filter(|(client, _)| !own.contains(client));
        let others: StateVector = others.map(|(client, clock)| (*client, *clock)).collect();

        // Each difference also lists all deletions.
        transaction.encode_diff_v1(&others).len().saturating_sub(transaction.encode_diff_v1(&all).len())
    }

    /// Number of characters or map entries.
    fn size(&self) -> u64 {
        let snapshot = self.doc.transact().snapshot();
        let inserted: u64 = snapshot.state_map.iter().map(|(_, clock)| u64::from(*clock)).sum();
        inserted.saturating_sub(units(&snapshot.delete_set))
    }

    /// The whole document as one update.
    fn encode(&self) -> Vec<u8> {
        self.doc.transact().encode_diff_v1(&StateVector::default())
    }

    /// `None` after a panic, which leaves the document unusable.
    fn apply(&self, update: &[u8]) -> Option<Applied> {
        let applied = catch_unwind(AssertUnwindSafe(|| {
            let update = Update::decode_v1(update).ok()?;
            // The destructor of a transaction continues its work, and would panic again.
            let mut transaction = ManuallyDrop::new(self.doc.transact_mut());
            transaction.apply_update(update).ok()?;
            transaction.commit();

            let change = transaction.has_changes().then(|| transaction.encode_update_v1());
            // The current vector ends where the first change of a client is missing, the other one after the last change.
            let has_gap = *transaction.after_state() != transaction.state_vector();
            let complete = !has_gap && !transaction.has_missing_updates();
            let inserted = transaction.insert_set().diff(transaction.delete_set());
            let deleted = transaction.delete_set().diff(transaction.insert_set());
            drop(ManuallyDrop::into_inner(transaction));

            Some(Applied { change, complete, inserted, deleted })
        }));
        applied.ok().flatten()
    }

    fn store(&mut self, records: &mut Records, name: Name, update: &[u8], now_ms: i64) -> Result<(), MeetingError> {
        let hash = digest(update);
        records.put(&format!("{}{hash}", name.prefix()), &Blob::from(update.to_vec()), now_ms)?;
        self.records.insert(hash, update.len());
        let largest = self.records.values().max().copied().unwrap_or_default();
        if self.records.len() > RECORDS_MAX || self.bytes() - largest > largest.max(RECENT_BYTES) {
            self.merge_records(records, name, now_ms);
        }
        Ok(())
    }

    /// Replaces all records of the document by one without deleted content.
    fn merge_records(&mut self, records: &mut Records, name: Name, now_ms: i64) {
        let update = self.encode();
        let hash = digest(&update);
        self.records = BTreeMap::from([(hash.clone(), update.len())]);
        records.combine(name.prefix(), &hash, update.into(), now_ms);
    }
}

/// Prints the size only, because the content is personal data.
impl fmt::Debug for Document {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Document({} bytes)", self.bytes())
    }
}

/// The host never changes a document itself, so that no change has its client id. It counts characters as browsers do: `yrs` would
/// otherwise panic when a change has half of an emoji.
fn new_doc() -> Doc {
    Doc::with_options(Options { offset_kind: OffsetKind::Utf16, ..Options::with_client_id(ClientID::new(0)) })
}

/// Number of characters or map entries.
fn units(ids: &IdSet) -> u64 {
    ids.iter().flat_map(|(_, ranges)| ranges.iter()).map(|range| u64::from(range.end.saturating_sub(range.start))).sum()
}

fn from_base64(text: &str) -> Result<Vec<u8>, MeetingError> {
    BASE64_STANDARD.decode(text).map_err(|error| invalid("base64", error))
}

fn invalid(what: &str, reason: impl fmt::Display) -> MeetingError {
    MeetingError::Body(format!("{what}: {reason}"))
}
