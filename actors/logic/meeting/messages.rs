//! Decides which data messages of participants the room forwards: none that a lock forbids, and no part or edit of a chat message that
//! a host has deleted.

use crate::chat::{JSON_TOPICS, TOPIC as CHAT_TOPIC};
use crate::{Lock, Locks, Meeting};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::data_stream::header::ContentHeader;
use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Topic of the pointers on the whiteboard.
const POINTER_TOPIC: &str = "starling.pointer";
/// Topic of the text streams with captions.
const CAPTIONS_TOPIC: &str = "lk.transcription";
/// Attribute of a chat message that is a file.
const FILE_ATTRIBUTE: &str = "file.id";
/// Open streams of one sender that are known not to be chat messages. Older ones count as chat messages.
const OTHER_STREAMS_MAX: usize = 64;

/// The open data streams of one participant that have another topic than the chat. Only a stream's header has the topic, so a chunk of
/// an unknown stream counts as chat: otherwise a client could open streams before a lock and fill them afterwards.
#[derive(Debug, Default)]
pub struct OtherStreams(VecDeque<u64>);

/// The kind of a data message, as far as the rules of a meeting depend on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// A chat message or a part of one, with its id if the server can read it.
    Chat(Option<String>),
    /// The part of a chat message that makes it a file, with the message's id.
    File(String),
    /// The sender's pointer on the whiteboard.
    Pointer,
    /// A reaction or a caption, which pages show over the stage.
    Overlay,
    /// A message on the topic of the server's events.
    Event,
    /// Any other message.
    Other,
}

/// The destinations of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// The message names no destination.
    Everybody,
    /// All destinations are hosts.
    Hosts,
    /// One destination is not a host.
    Guests,
}

impl OtherStreams {
    /// The kind of the sender's next message.
    pub fn classify(&mut self, packet: &lk::DataPacket) -> MessageKind {
        let chat = |id: &str| MessageKind::Chat(Some(id.into()));
        let chat_or_file = |id: &str, is_file| if is_file { MessageKind::File(id.into()) } else { chat(id) };
        match &packet.value {
            Some(Value::ChatMessage(message)) => chat(&message.id),
            // The topic is encrypted too.
            Some(Value::EncryptedPacket(_)) => MessageKind::Chat(None),
            Some(Value::User(user)) => match user.topic() {
                POINTER_TOPIC => MessageKind::Pointer,
                crate::TOPIC => MessageKind::Event,
                topic if topic == CHAT_TOPIC || JSON_TOPICS.contains(&topic) => {
                    let json: serde_json::Value = serde_json::from_slice(&user.payload).unwrap_or_default();
                    MessageKind::Chat(json["id"].as_str().map(String::from))
                }
                _ if is_reaction(packet) => MessageKind::Overlay,
                _ => MessageKind::Other,
            },
            Some(Value::Transcription(_)) => MessageKind::Overlay,
            Some(Value::StreamHeader(header)) => {
                self.close(&header.stream_id);
                if header.topic == CHAT_TOPIC {
                    let has_bytes = matches!(header.content_header, Some(ContentHeader::ByteHeader(_)));
                    let is_file = has_bytes || header.attributes.contains_key(FILE_ATTRIBUTE);
                    return chat_or_file(&header.stream_id, is_file);
                }
                if header.inline_content.is_none() {
                    self.0.truncate(OTHER_STREAMS_MAX - 1);
                    self.0.push_front(hash(&header.stream_id));
                }
                if header.topic == CAPTIONS_TOPIC { MessageKind::Overlay } else { MessageKind::Other }
            }
            Some(Value::StreamChunk(chunk)) if !self.0.contains(&hash(&chunk.stream_id)) => chat(&chunk.stream_id),
            Some(Value::StreamTrailer(trailer)) => match self.close(&trailer.stream_id) {
                true => MessageKind::Other,
                false => chat_or_file(&trailer.stream_id, trailer.attributes.contains_key(FILE_ATTRIBUTE)),
            },
            _ => MessageKind::Other,
        }
    }

    /// Returns whether the stream was open.
    fn close(&mut self, id: &str) -> bool {
        let id = hash(id);
        self.0.iter().position(|open| *open == id).and_then(|index| self.0.remove(index)).is_some()
    }
}

/// Whether a message is a reaction of the meeting page.
pub(crate) fn is_reaction(packet: &lk::DataPacket) -> bool {
    let Some(Value::User(user)) = &packet.value else { return false };
    user.topic() == "starling.gesture"
        && serde_json::from_slice::<serde_json::Value>(&user.payload).is_ok_and(|json| json["reaction"].is_string())
}

fn hash(id: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    id.hash(&mut hasher);
    hasher.finish()
}

impl Meeting {
    /// Whether the room may forward a message of `author`, whose sender has these locks.
    pub fn allows_message(
        &self,
        kind: &MessageKind,
        author: &ParticipantIdentity,
        locks: Locks,
        is_viewer: bool,
        audience: impl FnOnce() -> Audience,
    ) -> bool {
        let allows_chat = |id: Option<&str>| {
            let is_audience_locked = match audience() {
                Audience::Everybody => locks.has(Lock::PublicChat),
                Audience::Hosts => false,
                Audience::Guests => locks.has(Lock::PrivateChat),
            };
            !locks.has(Lock::Chat) && !is_audience_locked && !id.is_some_and(|id| self.is_message_deleted(id, author))
        };

        match kind {
            MessageKind::Chat(id) => allows_chat(id.as_deref()),
            MessageKind::File(id) => !locks.has(Lock::Files) && allows_chat(Some(id)),
            MessageKind::Pointer => !locks.has(Lock::Whiteboard),
            MessageKind::Overlay => !is_viewer,
            // Pages would take it for an event of the server once its sender has left.
            MessageKind::Event => !self.has_page(),
            MessageKind::Other => true,
        }
    }
}
