//! Public messages that have left the history of a meeting that keeps its chat. They are compressed in blocks, because all records
//! have to fit one message between nodes.

use crate::records::{Records, digest};
use crate::shares::SharedLimit;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::{decode, encode};
use starling_actor_types::shared_content::Post;
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;
use std::io::Read as _;

const KIB: usize = 1024;
/// Bytes of the records: about 15,000 messages of one line.
const STORED: SharedLimit =
    SharedLimit { what: "compressed chat in bytes", max: 1024 * KIB, of_guest: usize::MAX, of_guests: 896 * KIB };
/// Bytes before the compression, which the report has to hold.
const PLAIN: SharedLimit =
    SharedLimit { what: "chat in bytes", max: 4096 * KIB, of_guest: 512 * KIB, of_guests: 3584 * KIB };
/// Bytes of a message besides its texts.
const MESSAGE_BYTES: usize = 48;
/// Bytes of the single messages from which a block is made.
const BLOCK_BYTES: usize = 48 * KIB;

pub(crate) const ALL: &str = "archive/";
/// Prefix of the messages that are not in a block yet.
const SINGLES: &str = "archive/singles/";
const BLOCKS: &str = "archive/blocks/";
/// Number of the messages for which there was no space.
const OMITTED: &str = "archive/omitted";

/// A message in the archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Archived {
    pub id: String,
    /// Participant who sent the message; empty for the server.
    pub sender: ParticipantIdentity,
    pub is_host: bool,
    pub post: Post,
}

impl Archived {
    fn bytes(&self) -> usize {
        let Post { identity, name, text, file, .. } = &self.post;
        MESSAGE_BYTES + self.id.len() + identity.len() + name.len() + text.len() + file.len()
    }

    fn name(&self) -> String {
        name_of(&self.id, &self.post.identity)
    }
}

/// The archive of one meeting. The messages are in the records.
#[derive(Debug, Default)]
pub(crate) struct Archive {
    /// `None` until it is built from the records.
    index: Option<Index>,
}

/// Facts that would otherwise need the decompression of all blocks for each message.
#[derive(Debug, Default)]
struct Index {
    /// The key of each message's record, by [`name_of`].
    keys: BTreeMap<String, String>,
    bytes: usize,
    bytes_by_sender: BTreeMap<ParticipantIdentity, usize>,
}

impl Index {
    fn add(&mut self, key: &str, message: &Archived) {
        self.keys.insert(message.name(), key.into());
        self.bytes += message.bytes();
        *self.bytes_by_sender.entry(message.sender.clone()).or_default() += message.bytes();
    }

    fn remove(&mut self, message: &Archived) {
        self.keys.remove(&message.name());
        self.bytes = self.bytes.saturating_sub(message.bytes());
        if let Some(bytes) = self.bytes_by_sender.get_mut(&message.sender) {
            *bytes = bytes.saturating_sub(message.bytes());
        }
    }
}

impl Archive {
    /// Adds a message, or counts it as omitted if it exceeds a limit.
    pub(super) fn add(&mut self, records: &mut Records, message: &Archived, now_ms: i64) {
        let index = self.index(records);
        let is_host = message.is_host || message.sender.is_empty();
        let own = || index.bytes_by_sender.get(&message.sender).copied().unwrap_or_default() + message.bytes();
        let fits = PLAIN.check(is_host, index.bytes + message.bytes(), own).is_ok()
            && STORED.check(is_host, bytes_of(records, ALL) + message.bytes(), || 0).is_ok();
        if !fits {
            return records.put_apart(OMITTED, &(omitted(records) + 1), now_ms);
        }

        let key = format!("{SINGLES}{}", message.name());
        records.put_apart(&key, message, now_ms);
        index.add(&key, message);

        if bytes_of(records, SINGLES) >= BLOCK_BYTES {
            let singles: Vec<Archived> = records.with_prefix(SINGLES).map(|(_, single)| single).collect();
            let key = format!("{BLOCKS}{}", digest(format!("{now_ms}/{key}").as_bytes()));
            if write_block(records, &key, &singles, now_ms).is_some() {
                records.remove_prefix(SINGLES);
                index.keys.extend(singles.iter().map(|single| (single.name(), key.clone())));
            }
        }
    }

    /// Removes a message and returns it, if the archive has it and `may_take` agrees.
    pub(super) fn take(
        &mut self,
        records: &mut Records,
        id: &str,
        author: &ParticipantIdentity,
        may_take: impl Fn(&Archived) -> bool,
        now_ms: i64,
    ) -> Option<Archived> {
        let index = self.index(records);
        let key = index.keys.get(&name_of(id, author))?.clone();
        let mut messages = read(records, &key);
        let position = messages.iter().position(|it| it.id == id && it.post.identity == *author && may_take(it))?;
        let taken = messages.remove(position);

        if messages.is_empty() {
            records.remove(&key);
        } else {
            write_block(records, &key, &messages, now_ms)?;
        }
        index.remove(&taken);
        Some(taken)
    }

    /// Drops the index, after the records were changed from outside.
    pub(crate) fn reset(&mut self) {
        self.index = None;
    }

    fn index(&mut self, records: &Records) -> &mut Index {
        self.index.get_or_insert_with(|| {
            let mut index = Index::default();
            for key in keys(records) {
                read(records, key).iter().for_each(|message| index.add(key, message));
            }
            index
        })
    }
}

/// All messages, in any order. After a network partition, some may occur twice.
pub(super) fn messages(records: &Records) -> impl Iterator<Item = Archived> {
    keys(records).flat_map(|key| read(records, key))
}

/// Number of the messages for which there was no space.
pub(crate) fn omitted(records: &Records) -> usize {
    records.get(OMITTED).unwrap_or_default()
}

fn name_of(id: &str, author: &ParticipantIdentity) -> String {
    digest(format!("{}/{id}/{author}", id.len()).as_bytes())
}

fn keys(records: &Records) -> impl Iterator<Item = &str> {
    records.sizes(BLOCKS).chain(records.sizes(SINGLES)).map(|(key, _)| key)
}

fn bytes_of(records: &Records, prefix: &str) -> usize {
    records.sizes(prefix).map(|(_, bytes)| bytes).sum()
}

/// The messages of one record.
fn read(records: &Records, key: &str) -> Vec<Archived> {
    if key.starts_with(SINGLES) {
        return Vec::from_iter(records.get(key));
    }
    records.get(key).and_then(|block: Blob| inflate(&block)).unwrap_or_default()
}

fn inflate(block: &Blob) -> Option<Vec<Archived>> {
    let mut plain = Vec::new();
    DeflateDecoder::new(block.as_ref()).read_to_end(&mut plain).ok()?;
    decode(&plain).ok()
}

fn write_block(records: &mut Records, key: &str, messages: &[Archived], now_ms: i64) -> Option<()> {
    let plain = encode(&messages).ok()?;
    let mut block = Vec::new();
    DeflateEncoder::new(&plain[..], Compression::default()).read_to_end(&mut block).ok()?;
    records.put_apart(key, &Blob::from(block), now_ms);
    Some(())
}
