//! One connection of a publisher: the handshake, its commands and its media.

use crate::amf::{self, Value};
use crate::chunk::{self, ChunkReader, Message};
use crate::enhanced::TrackFilter;
use crate::{RtmpError, take, take_number, within};

pub(crate) const HANDSHAKE_BYTES: usize = 1_536;
/// Largest command or metadata, and largest message of a sender whose key has not been accepted.
pub(crate) const COMMAND_BYTES_MAX: usize = 64 << 10;
/// Largest picture: a key frame of 4K at 50 Mbit/s has about 2 MB.
const MEDIA_BYTES_MAX: usize = 8 << 20;
/// Bytes between two acknowledgements, until the sender names another number.
const WINDOW_BYTES: u32 = 2_500_000;
const STREAM: u32 = 1;

// Types of messages.
const SET_CHUNK_SIZE: u8 = 1;
const ABORT: u8 = 2;
const ACKNOWLEDGEMENT: u8 = 3;
const USER_CONTROL: u8 = 4;
const WINDOW_SIZE: u8 = 5;
const PEER_BANDWIDTH: u8 = 6;
const AUDIO: u8 = 8;
const VIDEO: u8 = 9;
const AMF3_COMMAND: u8 = 17;
const DATA: u8 = 18;
pub(crate) const COMMAND: u8 = 20;
const AGGREGATE: u8 = 22;

/// Sound or picture. The values are the types of FLV tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MediaKind {
    /// Sound.
    Audio = 8,
    /// A picture.
    Video = 9,
}

/// The content of an FLV tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Media {
    /// Sound or picture.
    pub kind: MediaKind,
    /// Time of decoding.
    pub at_ms: u32,
    /// The tag's body.
    pub body: Vec<u8>,
}

impl Media {
    /// The start of an FLV file with tags of one kind.
    #[must_use]
    pub fn flv_header(kind: MediaKind) -> Vec<u8> {
        [b"FLV\x01", &[if kind == MediaKind::Audio { 4 } else { 1 }][..], b"\0\0\0\x09\0\0\0\0"].concat()
    }

    /// The FLV tag, at another time.
    #[must_use]
    pub fn flv_tag(&self, at_ms: u32) -> Vec<u8> {
        let length = self.body.len() as u32;
        let [extended, high, middle, low] = at_ms.to_be_bytes();
        let time = [high, middle, low, extended, 0, 0, 0];
        [&[self.kind as u8][..], &length.to_be_bytes()[1..], &time, &self.body, &(length + 11).to_be_bytes()].concat()
    }

    /// Whether it is a key frame of H.264.
    #[must_use]
    pub fn is_key_frame(&self) -> bool {
        self.kind == MediaKind::Video && self.body.starts_with(&[0x17, 1])
    }

    /// Whether it is the configuration of AAC or H.264.
    #[must_use]
    pub fn is_config(&self) -> bool {
        matches!(
            (self.kind, &self.body[..]),
            (MediaKind::Audio, [0xa0..=0xaf, 0, ..]) | (MediaKind::Video, [0x17, 0, ..])
        )
    }
}

/// The sender's description of its stream; 0 where it has none.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[expect(missing_docs, reason = "the fields of onMetaData")]
pub struct Metadata {
    pub width: u32,
    pub height: u32,
    pub frame_rate: f64,
}

/// Output of a [`Session`].
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The sender wants to publish with this key. [`Session::accept`] or [`Session::refuse`] answers it.
    Publish(String),
    /// The sender describes its stream.
    Metadata(Metadata),
    /// Sound or a picture.
    Media(Media),
    /// The sender has ended its stream.
    Finished,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Hello,
    Echo,
    Commands,
    Publishing,
}

/// The server's side of one connection.
#[derive(Debug, Default)]
pub struct Session {
    stage: Stage,
    application: String,
    input: Vec<u8>,
    /// Bytes of `input` that have been handled.
    handled: usize,
    chunks: ChunkReader,
    tracks: TrackFilter,
    output: Vec<u8>,
    received: u32,
    acknowledged: u32,
    window_bytes: Option<u32>,
}

impl Session {
    /// Adds bytes of the sender. Call [`Self::poll_event`] until it returns `None` before adding more.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.drain(..std::mem::take(&mut self.handled));
        self.input.extend_from_slice(bytes);
        self.received = self.received.wrapping_add(bytes.len() as u32);
        let is_due = self.received.wrapping_sub(self.acknowledged) >= self.window_bytes.unwrap_or(WINDOW_BYTES);
        if is_due && self.stage == Stage::Publishing {
            self.acknowledged = self.received;
            self.control(ACKNOWLEDGEMENT, &self.received.to_be_bytes());
        }
    }

    /// Bytes for the sender.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    /// The next event; `None` if more bytes are needed.
    ///
    /// # Errors
    /// [`RtmpError`], after which the connection is of no use.
    pub fn poll_event(&mut self) -> Result<Option<Event>, RtmpError> {
        let input = std::mem::take(&mut self.input);
        let mut rest = &input[self.handled..];
        let event = self.read(&mut rest);
        self.handled = input.len() - rest.len();
        self.input = input;
        event
    }

    /// Lets the sender publish.
    pub fn accept(&mut self) {
        self.stage = Stage::Publishing;
        self.control(USER_CONTROL, &[0, 0, 0, 0, 0, STREAM as u8]);
        self.status("status", "NetStream.Publish.Start", "publishing");
    }

    /// Refuses or ends the stream. ffmpeg prints the reason, and OBS logs it.
    pub fn refuse(&mut self, reason: &str) {
        self.status("error", "NetStream.Publish.BadName", &reason[..reason.floor_char_boundary(500)]);
    }

    fn read(&mut self, input: &mut &[u8]) -> Result<Option<Event>, RtmpError> {
        if self.stage == Stage::Hello {
            if input.first().is_some_and(|version| *version != 3) {
                return Err(RtmpError::Malformed("the handshake is not that of plain RTMP"));
            }
            let Some(hello) = take(input, 1 + HANDSHAKE_BYTES) else { return Ok(None) };
            // A version of zero asks for the handshake without digests.
            self.output.extend([3].iter().chain(&[0; HANDSHAKE_BYTES]).chain(&hello[1..]));
            self.stage = Stage::Echo;
        }

        if self.stage == Stage::Echo {
            let Some(_) = take(input, HANDSHAKE_BYTES) else { return Ok(None) };
            self.stage = Stage::Commands;
        }

        let bytes_max = if self.stage == Stage::Publishing { MEDIA_BYTES_MAX } else { COMMAND_BYTES_MAX };
        while let Some(message) = self.chunks.read(input, bytes_max)? {
            if let Some(event) = self.handle(message)? {
                return Ok(Some(event));
            }
        }

        Ok(None)
    }

    fn handle(&mut self, Message { kind, at_ms, body }: Message) -> Result<Option<Event>, RtmpError> {
        let number = || take_number(&mut &body[..], 4).ok_or(RtmpError::Malformed("a control message is cut off"));
        let is_publishing = self.stage == Stage::Publishing;

        // A running stream needs none of these messages, and encoders send cue points and statistics in formats of their own.
        let values = |bytes: &[u8]| {
            let values = within("command size", bytes.len(), COMMAND_BYTES_MAX).and_then(|_| amf::read_all(bytes));
            if is_publishing { Ok(values.unwrap_or_default()) } else { values }
        };
        match kind {
            SET_CHUNK_SIZE => self.chunks.set_chunk_bytes(number()?)?,
            ABORT => self.chunks.abort(number()?),
            WINDOW_SIZE => self.window_bytes = Some(number()?),
            // A ping.
            USER_CONTROL if body.starts_with(&[0, 6]) && body.len() == 6 => {
                self.control(USER_CONTROL, &[&[0, 7], &body[2..]].concat())
            }
            COMMAND => return self.command(&values(&body)?),
            AMF3_COMMAND => return self.command(&values(body.get(1..).unwrap_or_default())?),
            DATA if is_publishing => return Ok(metadata(&values(&body)?).map(Event::Metadata)),
            AUDIO | VIDEO if is_publishing => {
                let kind = if kind == AUDIO { MediaKind::Audio } else { MediaKind::Video };
                let body = self.tracks.filter(kind, body)?;
                return Ok(body.map(|body| Event::Media(Media { kind, at_ms, body })));
            }
            AGGREGATE => return Err(RtmpError::Unsupported("an aggregate message")),
            _ => {}
        }

        Ok(None)
    }

    fn command(&mut self, values: &[Value]) -> Result<Option<Event>, RtmpError> {
        let [Value::Text(name), Value::Number(transaction), arguments @ ..] = values else { return Ok(None) };
        let result = |value| [Value::text("_result"), Value::Number(*transaction), Value::Null, value];
        match (name.as_str(), arguments) {
            ("connect", _) => {
                if let Some(Value::Text(application)) = arguments.first().and_then(|it| it.field("app")) {
                    self.application.clone_from(application);
                }
                self.control(WINDOW_SIZE, &WINDOW_BYTES.to_be_bytes());
                self.control(PEER_BANDWIDTH, &[&WINDOW_BYTES.to_be_bytes()[..], &[2]].concat());
                let mut reply = result(information("status", "NetConnection.Connect.Success", "connected"));
                reply[2] = Value::Object(vec![("fmsVer".into(), Value::text("FMS/3,0,1,123"))]);
                self.send(0, &reply);
            }
            ("createStream", _) => self.send(0, &result(Value::Number(STREAM.into()))),
            ("releaseStream" | "FCPublish", _) if *transaction > 0.0 => self.send(0, &result(Value::Null)),
            ("publish", _) if self.stage == Stage::Publishing => {
                return Err(RtmpError::Unsupported("a second stream on one connection"));
            }
            ("publish", _) => {
                // Some encoders have the key in the server's URL, or append parameters.
                let key = match arguments {
                    [_, Value::Text(key), ..] if !key.is_empty() => key,
                    _ => &self.application,
                };
                let path = key.split('?').next().unwrap_or_default().trim_matches([' ', '/']);
                return Ok(Some(Event::Publish(path.rsplit('/').next().unwrap_or_default().to_owned())));
            }
            ("play", _) => return Err(RtmpError::Unsupported("playing over RTMP")),
            ("FCUnpublish" | "deleteStream" | "closeStream", _) if self.stage == Stage::Publishing => {
                return Ok(Some(Event::Finished));
            }
            _ => {}
        }

        Ok(None)
    }

    fn control(&mut self, kind: u8, body: &[u8]) {
        chunk::write(&mut self.output, 2, kind, 0, body);
    }

    fn status(&mut self, level: &str, code: &str, description: &str) {
        self.send(
            STREAM,
            &[Value::text("onStatus"), Value::Number(0.0), Value::Null, information(level, code, description)],
        );
    }

    fn send(&mut self, stream: u32, values: &[Value]) {
        let mut body = Vec::new();
        values.iter().for_each(|value| value.write(&mut body));
        chunk::write(&mut self.output, 3, COMMAND, stream, &body);
    }
}

fn information(level: &str, code: &str, description: &str) -> Value {
    let fields = [("level", level), ("code", code), ("description", description)];
    Value::Object(fields.map(|(key, text)| (key.to_owned(), Value::text(text))).into())
}

fn metadata(values: &[Value]) -> Option<Metadata> {
    let fields = values.iter().skip_while(|value| **value != Value::text("onMetaData")).nth(1)?;
    let number = |name| fields.number_of(name).filter(|number| (1.0..=16_384.0).contains(number)).unwrap_or(0.0);
    Some(Metadata { width: number("width") as u32, height: number("height") as u32, frame_rate: number("framerate") })
}
