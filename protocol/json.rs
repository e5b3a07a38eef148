//! LiveKit's messages as protojson. The generated code is fast, but fails on enum values that this version does not have, which
//! newer SDKs send. Such messages are converted by their descriptors, as in LiveKit: an unknown number is kept, and an unknown
//! name is skipped.

use crate::SERVER_API;
use crate::livekit as lk;
use prost::Message;
use prost_reflect::{DescriptorPool, DeserializeOptions, DynamicMessage, MessageDescriptor};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserializer, Serialize, Serializer};
use serde_json::Error;
use std::sync::LazyLock;

/// The definitions of [`SERVER_API`].
pub static DESCRIPTORS: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(SERVER_API).expect("a test decodes the same bytes"));

/// A message that is read or written as JSON.
pub trait JsonMessage: Message + Default + Serialize + DeserializeOwned {
    /// Full name in the protobuf definitions.
    const NAME: &'static str;
}

macro_rules! json_messages {
    ($($name:ident),*) => {
        $(impl JsonMessage for lk::$name {
            const NAME: &'static str = concat!("livekit.", stringify!($name));
        })*
    };
}

json_messages!(EgressInfo, ServerMessage, SignalRequest, SignalResponse, WebhookEvent, WorkerMessage);

/// Writes a message.
///
/// # Errors
/// The message has a value without a JSON form, such as a timestamp out of range.
pub fn to_string<M: JsonMessage>(message: &M) -> Result<String, Error> {
    serde_json::to_string(message).or_else(|_| serde_json::to_string(&dynamic(message)?))
}

/// Reads a message.
///
/// # Errors
/// The text is not this message.
pub fn from_str<M: JsonMessage>(text: &str) -> Result<M, Error> {
    serde_json::from_str(text).or_else(|error| {
        let mut deserializer = serde_json::Deserializer::from_str(text);
        let message = read_dynamic(&mut deserializer).and_then(|message| deserializer.end().map(|()| message));
        message.map_err(|_| error)
    })
}

/// Writes a message that is a field of a JSON document: `#[serde(serialize_with = "json::serialize")]`.
///
/// # Errors
/// As [`to_string`].
pub fn serialize<M: JsonMessage, S: Serializer>(message: &M, serializer: S) -> Result<S::Ok, S::Error> {
    let value = serde_json::to_value(message).or_else(|_| serde_json::to_value(dynamic(message)?));
    value.map_err(serde::ser::Error::custom)?.serialize(serializer)
}

/// Reads a message that is a field of a JSON document.
///
/// # Errors
/// The value is not this message.
pub fn from_value<M: JsonMessage>(value: &serde_json::Value) -> Result<M, Error> {
    M::deserialize(value).or_else(|error| read_dynamic(value).map_err(|_| error))
}

fn descriptor<M: JsonMessage>() -> Result<MessageDescriptor, Error> {
    DESCRIPTORS.get_message_by_name(M::NAME).ok_or_else(|| Error::custom(format!("{} has no descriptor", M::NAME)))
}

fn dynamic<M: JsonMessage>(message: &M) -> Result<DynamicMessage, Error> {
    DynamicMessage::decode(descriptor::<M>()?, message.encode_to_vec().as_slice()).map_err(Error::custom)
}

fn read_dynamic<'de, M: JsonMessage>(deserializer: impl Deserializer<'de, Error = Error>) -> Result<M, Error> {
    let options = DeserializeOptions::new().deny_unknown_fields(false);
    let message = DynamicMessage::deserialize_with_options(descriptor::<M>()?, deserializer, &options)?;
    message.transcode_to().map_err(Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn unknown_enum_value_is_written_as_its_number() {
        for (source, written) in [(1, json!("CAMERA")), (9, json!(9))] {
            let track = Some(lk::TrackInfo { source, mime_type: "video/VP8".into(), ..Default::default() });
            let event = lk::WebhookEvent { track, created_at: 7, ..Default::default() };
            let text = to_string(&event).unwrap();
            let expected = json!({"createdAt": "7", "track": {"source": written, "mimeType": "video/VP8"}});
            assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected);
            assert_eq!(from_str::<lk::WebhookEvent>(&text).unwrap(), event);
        }
    }

    #[test]
    fn unknown_enum_name_is_skipped() {
        let request: lk::SignalRequest = from_str(r#"{"addTrack": {"cid": "c", "source": "HOLOGRAM"}}"#).unwrap();
        let track = lk::AddTrackRequest { cid: "c".into(), ..Default::default() };
        assert_eq!(request.message, Some(lk::signal_request::Message::AddTrack(track)));
    }

    #[test]
    fn every_message_has_a_descriptor() {
        assert!(descriptor::<lk::EgressInfo>().is_ok() && descriptor::<lk::SignalResponse>().is_ok());
        assert!(descriptor::<lk::ServerMessage>().is_ok() && descriptor::<lk::WorkerMessage>().is_ok());
    }
}
