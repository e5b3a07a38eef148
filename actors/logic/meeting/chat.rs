//! History of the chat, for participants who join late. It observes the messages that LiveKit's clients send: text streams with the
//! topic `lk.chat`, `ChatMessage` packets, and the JSON packets of older clients and of the server API.

pub(crate) mod archive;
mod deletion;

use crate::Meeting;
use crate::file_id::is_file_id;
use crate::records::{CHAT as PREFIX, Records};
use crate::request::{Caller, MeetingError, read};
use crate::text_stream::{FinishedStream, TEXT_BYTES_MAX, TextStreams};
use archive::{Archive, Archived};
use serde::{Deserialize, Serialize};
use starling_actor_types::shared_content::Post;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::data_stream::header::ContentHeader;
use starling_protocol::livekit::data_stream::{OperationType, TextHeader};
use std::collections::BTreeMap;

/// Topic of text streams that are chat messages.
pub(crate) const TOPIC: &str = "lk.chat";
/// Topics of older clients, for new and for changed messages.
pub(crate) const JSON_TOPICS: [&str; 2] = ["lk-chat-topic", "lk-chat-update-topic"];
/// Messages in the history, as many as the page shows. The oldest are dropped first.
const MESSAGES_MAX: usize = 500;
/// Bytes of the history. The oldest messages are dropped first.
const HISTORY_BYTES_MAX: usize = 768 * 1024;
/// Quarters of the history beyond which a guest's new message displaces their own oldest one instead of everybody's.
const QUARTERS_OF_GUEST: usize = 3;
/// Attribute of a message with a file.
const FILE_ID: &str = "file.id";
/// Digits of the time in the keys, so that their order is that of the messages.
const TIME_DIGITS: usize = 14;

/// A chat message, as pages receive it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "StoredMessage"))]
pub(crate) struct Message {
    id: String,
    /// Identity of the author; empty for the server.
    #[cfg_attr(test, ts(as = "String"))]
    identity: ParticipantIdentity,
    /// Name of the author, who may have left.
    name: String,
    /// Whether the author was a host when the server received the message.
    is_host: bool,
    text: String,
    /// Unix time at which the server received the message, milliseconds.
    at: i64,
    /// Identities of the recipients; empty for all.
    #[cfg_attr(test, ts(as = "Vec<String>"))]
    to: Vec<ParticipantIdentity>,
    /// Id of the message to which this one replies; empty for none.
    reply_to: String,
    /// Attributes of the text stream, which describe a file.
    attributes: BTreeMap<String, String>,
    is_edited: bool,
}

/// Reply to `chat/history`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ChatHistory {
    /// Unix time in milliseconds, which pages compare with their own clock.
    now: i64,
    messages: Vec<Message>,
}

/// The messages to everybody in a former breakout room.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct GroupChat {
    messages: Vec<Message>,
}

/// Reply to `chat/receipt`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ChatReceipt {
    received: bool,
}

/// Value of a record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct StoredMessage {
    /// Participant who sent the message. It differs from the author if an agent wrote for somebody, or a hidden participant.
    sender: ParticipantIdentity,
    message: Message,
}

impl StoredMessage {
    fn is_for(&self, identity: &ParticipantIdentity) -> bool {
        let to = &self.message.to;
        to.is_empty() || self.sender == *identity || to.iter().any(|recipient| recipient == identity)
    }

    /// `None` for a private message.
    fn archived(self) -> Option<Archived> {
        let Message { id, identity, name, is_host, text, at, to, mut attributes, .. } = self.message;
        let file = attributes.remove(FILE_ID).filter(|file| is_file_id(file.as_bytes())).unwrap_or_default();
        let post = Post { at_ms: at, identity, name, text, file };
        to.is_empty().then_some(Archived { id, sender: self.sender, is_host, post })
    }

    fn bytes(&self) -> usize {
        let Message { id, text, to, reply_to, attributes, .. } = &self.message;
        let attributes = attributes.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        let recipients = to.iter().map(|identity| identity.len()).sum::<usize>();
        id.len() + text.len() + reply_to.len() + recipients + attributes
    }
}

/// A message in the JSON of older clients.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct JsonMessage {
    id: String,
    message: String,
    deleted: bool,
    /// The client has sent the message as a text stream too.
    ignore_legacy: bool,
}

/// Performs a request of a page.
pub(crate) fn history(records: &Records, caller: &Caller, now_ms: i64) -> serde_json::Value {
    let stored = records.with_prefix::<StoredMessage>(PREFIX).map(|(_, stored)| stored);
    let messages: Vec<Message> =
        stored.filter(|stored| stored.is_for(&caller.identity)).map(|stored| stored.message).collect();
    serde_json::json!(ChatHistory { now: now_ms, messages })
}

/// The messages to everybody, oldest first.
fn public(records: &Records) -> impl Iterator<Item = Message> {
    records.with_prefix::<StoredMessage>(PREFIX).map(|(_, stored)| stored.message).filter(|it| it.to.is_empty())
}

/// The messages to everybody, as a [`GroupChat`]; `None` if there are none.
pub(crate) fn public_history(records: &Records) -> Option<serde_json::Value> {
    let messages: Vec<Message> = public(records).collect();
    (!messages.is_empty()).then(|| serde_json::json!(GroupChat { messages }))
}

/// The messages to everybody for a report, with those of the archive, oldest first.
pub(crate) fn public_messages(records: &Records, is_deleted: impl Fn(&str, &ParticipantIdentity) -> bool) -> Vec<Post> {
    let history = records.with_prefix::<StoredMessage>(PREFIX).filter_map(|(_, stored)| stored.archived());
    // The merge after a network partition brings messages twice, and brings deleted ones back.
    let all = archive::messages(records).chain(history).filter(|it| !is_deleted(&it.id, &it.post.identity));
    let distinct: BTreeMap<_, _> = all.map(|it| ((it.id, it.post.identity.clone()), it.post)).collect();

    let mut posts: Vec<Post> = distinct.into_values().collect();
    posts.sort();
    posts
}

impl Meeting {
    /// Answers whether the room has received a message of the caller. That of a hidden participant has no author.
    pub(crate) fn chat_receipt(&self, caller: &Caller, body: &[u8]) -> Result<serde_json::Value, MeetingError> {
        let Message { id, .. } = read(body)?;
        let is_known = |author: &ParticipantIdentity| {
            let named = Message { id: id.clone(), identity: author.clone(), ..Message::default() };
            key_of(&self.records, &named).is_some() || self.is_message_deleted(&id, author)
        };
        let received = is_known(&caller.identity) || is_known(&ParticipantIdentity::default());
        Ok(serde_json::json!(ChatReceipt { received }))
    }
}

/// Chat of one meeting. The messages are in the records.
#[derive(Debug, Default)]
pub(crate) struct Chat {
    streams: TextStreams,
    pub(crate) archive: Archive,
}

impl Chat {
    /// Returns the change if the packet completes one.
    pub(crate) fn read(&mut self, sender: &Caller, packet: &lk::DataPacket) -> Option<Change> {
        match &packet.value {
            Some(Value::ChatMessage(chat)) => {
                Some(Change::new(&chat.id, &chat.message, recipients(packet), chat.deleted))
            }
            Some(Value::User(user)) if JSON_TOPICS.contains(&user.topic()) => from_json(user, recipients(packet)),
            _ => self.read_stream(sender, packet).map(Change::from),
        }
    }

    /// Reads a packet of a text stream; returns the stream if it has ended.
    pub(crate) fn read_stream(&mut self, sender: &Caller, packet: &lk::DataPacket) -> Option<FinishedStream> {
        let from = &sender.identity;
        match &packet.value {
            Some(Value::StreamHeader(header)) if header.topic == TOPIC => {
                self.streams.begin(from, header.clone(), recipients(packet))
            }
            Some(Value::StreamChunk(chunk)) => {
                self.streams.add_chunk(from, chunk, &recipients(packet));
                None
            }
            Some(Value::StreamTrailer(trailer)) => self.streams.end(from, trailer.clone()),
            _ => None,
        }
    }
}

/// A new, edited or deleted message.
pub(crate) struct Change {
    message: Message,
    is_deleted: bool,
}

impl Change {
    fn new(id: &str, text: &str, to: Vec<ParticipantIdentity>, is_deleted: bool) -> Self {
        let message = Message { id: id.into(), text: text.into(), to, ..Message::default() };
        Self { message, is_deleted }
    }
}

impl Meeting {
    /// Applies a change, and returns whether it is a new message. A message with the id of an earlier one of its author replaces it,
    /// unless they have different recipients: the others would read what was not for them.
    pub(crate) fn change_chat(
        &mut self,
        Change { mut message, is_deleted }: Change,
        sender: &Caller,
        author: &ParticipantIdentity,
        now_ms: i64,
    ) -> bool {
        if message.id.is_empty() || (message.text.is_empty() && !is_deleted) {
            return false;
        }

        message.identity = author.clone();
        if let Some(key) = key_of(&self.records, &message)
            && let Some(before) = self.records.get::<StoredMessage>(&key)
        {
            if before.sender != sender.identity || before.message.to != message.to {
                return false;
            }

            let edited = edit(&before.message, message);
            if is_deleted {
                self.records.remove(&key);
            } else if edited != before.message {
                self.store_message(&key, StoredMessage { message: edited, ..before }, now_ms);
            }
            return false;
        }

        let is_own = |archived: &Archived| archived.sender == sender.identity && message.to.is_empty();
        if let Some(mut archived) = self.chat.archive.take(&mut self.records, &message.id, author, is_own, now_ms) {
            if !is_deleted {
                archived.post.text = message.text;
                self.chat.archive.add(&mut self.records, &archived, now_ms);
            }
            return false;
        }
        if is_deleted {
            return false;
        }

        message.at = now_ms.max(latest(&self.records) + 1);
        message.name = if *author == sender.identity { sender.name.clone() } else { String::new() };
        message.is_host = *author == sender.identity && sender.is_host;
        let key = format!("{PREFIX}{:0TIME_DIGITS$}{}", message.at, key_end(&message));
        self.store_message(&key, StoredMessage { sender: sender.identity.clone(), message }, now_ms);
        self.records.contains(&key)
    }

    /// Stores a message, and displaces older ones beyond the limits.
    fn store_message(&mut self, key: &str, stored: StoredMessage, now_ms: i64) {
        if stored.bytes() > TEXT_BYTES_MAX {
            return;
        }

        // Polls, notes and drawings share the limit of the records.
        while self.records.put(key, &stored, now_ms).is_err() {
            if !self.displace_message(&stored, now_ms) {
                return self.archive_message(stored, now_ms);
            }
        }

        while exceeds(self.records.sizes(PREFIX), 4) {
            self.displace_message(&stored, now_ms);
        }
    }

    /// Removes one message from the history to make space for a new one. Returns `false` if the history is empty.
    fn displace_message(&mut self, new: &StoredMessage, now_ms: i64) -> bool {
        let author = Some(new.message.identity.as_str());
        let own = || self.records.sizes(PREFIX).filter(move |(key, _)| author_in(key) == author);
        let is_flood = !new.message.is_host && exceeds(own(), QUARTERS_OF_GUEST);
        let oldest = if is_flood { own().next() } else { self.records.sizes(PREFIX).next() };
        let Some(key) = oldest.map(|(key, _)| key.to_owned()) else { return false };

        let displaced = self.records.get(&key);
        self.records.remove(&key);
        if let Some(displaced) = displaced {
            self.archive_message(displaced, now_ms);
        }
        true
    }

    fn archive_message(&mut self, stored: StoredMessage, now_ms: i64) {
        if self.keeps_content()
            && let Some(archived) = stored.archived()
        {
            self.chat.archive.add(&mut self.records, &archived, now_ms);
        }
    }
}

impl From<FinishedStream> for Change {
    fn from(FinishedStream { header, to, text }: FinishedStream) -> Self {
        let about = match header.content_header {
            Some(ContentHeader::TextHeader(about)) => about,
            _ => TextHeader::default(),
        };
        let mut change = Self::new(&header.stream_id, &text, to, about.operation_type() == OperationType::Delete);
        change.message.reply_to = about.reply_to_stream_id;
        change.message.attributes = header.attributes.into_iter().collect();
        change
    }
}

fn recipients(packet: &lk::DataPacket) -> Vec<ParticipantIdentity> {
    packet.destination_identities.iter().map(ParticipantIdentity::from).collect()
}

fn from_json(user: &lk::UserPacket, mut to: Vec<ParticipantIdentity>) -> Option<Change> {
    #[expect(deprecated, reason = "older clients send the destinations here")]
    let lk::UserPacket { destination_identities: identities, destination_sids: sids, .. } = user;
    let json: JsonMessage = serde_json::from_slice(&user.payload).ok()?;
    to.extend(identities.iter().map(ParticipantIdentity::from));

    // Session ids do not name a recipient for longer than the session.
    let is_readable = !json.ignore_legacy && sids.is_empty();
    is_readable.then(|| Change::new(&json.id, &json.message, to, json.deleted))
}

/// The message with a new text. Clients send some messages twice: the packet of older clients has no attributes.
fn edit(before: &Message, message: Message) -> Message {
    let is_edited = before.is_edited || before.text != message.text;
    let attributes = if message.attributes.is_empty() { before.attributes.clone() } else { message.attributes };
    let reply_to = if message.reply_to.is_empty() { before.reply_to.clone() } else { message.reply_to };
    Message { text: message.text, attributes, reply_to, is_edited, ..before.clone() }
}

/// The end of a message's key, after its time. The length keeps ids and identities apart.
fn key_end(Message { id, identity, .. }: &Message) -> String {
    format!("/{}/{id}/{identity}", id.len())
}

fn key_of(records: &Records, message: &Message) -> Option<String> {
    let end = key_end(message);
    let mut keys = records.sizes(PREFIX).map(|(key, _)| key);
    keys.find(|key| key.get(PREFIX.len() + TIME_DIGITS..) == Some(&end)).map(String::from)
}

/// Time of the latest message.
fn latest(records: &Records) -> i64 {
    let last = records.sizes(PREFIX).last();
    last.and_then(|(key, _)| key.get(PREFIX.len()..PREFIX.len() + TIME_DIGITS)?.parse().ok()).unwrap_or_default()
}

/// The author's identity in a message's key.
fn author_in(key: &str) -> Option<&str> {
    let (id_bytes, rest) = key.get(PREFIX.len() + TIME_DIGITS + 1..)?.split_once('/')?;
    rest.get(id_bytes.parse::<usize>().ok()? + 1..)
}

/// Whether these records take more than so many quarters of the history.
fn exceeds<'a>(sizes: impl Iterator<Item = (&'a str, usize)>, quarters: usize) -> bool {
    let (messages, bytes) = sizes.fold((0, 0), |(messages, sum), (_, bytes)| (messages + 1, sum + bytes));
    messages > MESSAGES_MAX / 4 * quarters || bytes > HISTORY_BYTES_MAX / 4 * quarters
}

#[cfg(test)]
mod tests;
