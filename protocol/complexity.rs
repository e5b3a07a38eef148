//! Limits for the number of values in a client's message, checked before it is decoded. An empty nested message takes two bytes on the
//! wire and hundreds in memory, so a limit of bytes alone does not bound the decoder's memory.

use crate::json::DESCRIPTORS;
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{Kind, MessageDescriptor};

/// Levels of nested protobuf messages, as in prost.
const DEPTH_MAX: usize = 100;

/// The size of a message apart from its bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Complexity {
    /// Fields and items of lists.
    pub values: usize,
    /// Nested messages and entries of maps; in JSON, objects and lists.
    pub messages: usize,
}

/// Limit for the messages of clients. It leaves room for a list of all participants of the largest room, or of their tracks.
pub const CLIENT_LIMIT: Complexity = Complexity { values: 50_000, messages: 20_000 };

/// Reasons why a message is not decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ComplexityError {
    /// The limit of values is exceeded.
    #[error("too many fields and list items: the limit is {0}")]
    Values(usize),
    /// The limit of nested messages is exceeded.
    #[error("too many nested messages or objects: the limit is {0}")]
    Messages(usize),
    /// The values cannot be counted.
    #[error("not a valid protobuf message")]
    Malformed,
}

/// Checks a protobuf message against [`CLIENT_LIMIT`]. `name` is its full name, such as `livekit.SignalRequest`.
///
/// # Errors
/// [`ComplexityError`]. A message that passes may still be malformed.
pub fn check_protobuf(name: &str, bytes: &[u8]) -> Result<(), ComplexityError> {
    if CLIENT_LIMIT.admits_any(bytes) {
        return Ok(());
    }
    let descriptor = DESCRIPTORS.get_message_by_name(name).ok_or(ComplexityError::Malformed)?;
    Complexity::default().add_message(&descriptor, bytes, 0)
}

/// Checks a JSON document against [`CLIENT_LIMIT`].
///
/// # Errors
/// [`ComplexityError`]. A document that passes may still be malformed.
pub fn check_json(json: &[u8]) -> Result<(), ComplexityError> {
    check_json_within(json, CLIENT_LIMIT)
}

/// Like [`check_json`], with another limit.
///
/// # Errors
/// [`ComplexityError`].
pub fn check_json_within(json: &[u8], limit: Complexity) -> Result<(), ComplexityError> {
    if limit.admits_any(json) {
        return Ok(());
    }

    let mut count = Complexity::default();
    let mut is_in_string = false;
    let mut at = 0;
    while at < json.len() {
        match json[at] {
            b'"' => is_in_string = !is_in_string,
            b'\\' => at += 1,
            _ if is_in_string => {}
            byte @ (b',' | b'{' | b'[') => {
                count.values += 1;
                count.messages += usize::from(byte != b',');
                count.check(limit)?;
            }
            _ => {}
        }

        at += 1;
    }

    Ok(())
}

impl Complexity {
    /// Whether a message is too short to exceed this limit: a value takes at least one byte, and a nested message two.
    fn admits_any(self, bytes: &[u8]) -> bool {
        bytes.len() <= self.values && bytes.len() / 2 <= self.messages
    }

    fn check(self, limit: Self) -> Result<(), ComplexityError> {
        if self.messages > limit.messages {
            return Err(ComplexityError::Messages(limit.messages));
        }
        if self.values > limit.values {
            return Err(ComplexityError::Values(limit.values));
        }
        Ok(())
    }

    /// Counts the fields of a message. A malformed one is refused here, because prost decodes a field that overruns its message
    /// before it reports the error.
    fn add_message(
        &mut self,
        descriptor: &MessageDescriptor,
        mut bytes: &[u8],
        depth: usize,
    ) -> Result<(), ComplexityError> {
        if depth > DEPTH_MAX {
            return Err(ComplexityError::Malformed);
        }

        while !bytes.is_empty() {
            let (number, content) = take_field(&mut bytes).ok_or(ComplexityError::Malformed)?;
            self.values += 1;

            if let Some(content) = content
                && let Some(field) = descriptor.get_field(number)
            {
                match field.kind() {
                    Kind::Message(nested) => {
                        self.messages += 1;
                        self.add_message(&nested, content, depth + 1)?;
                    }
                    Kind::String | Kind::Bytes => {}
                    // A packed list has at most one number per byte.
                    _ => self.values += content.len(),
                }
            }

            self.check(CLIENT_LIMIT)?;
        }

        Ok(())
    }
}

/// Takes the first field, and returns its number, with its content if it is length-delimited. `None` if it is malformed.
fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<(u32, Option<&'a [u8]>)> {
    let (number, wire_type) = decode_key(bytes).ok()?;
    let length = match wire_type {
        WireType::Varint => return decode_varint(bytes).ok().map(|_| (number, None)),
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => usize::try_from(decode_varint(bytes).ok()?).ok()?,
        // LiveKit's messages are proto3, which has no groups.
        WireType::StartGroup | WireType::EndGroup => return None,
    };

    let content = bytes.split_off(..length)?;
    Some((number, (wire_type == WireType::LengthDelimited).then_some(content)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::livekit as lk;
    use prost::Message;

    #[test]
    fn ten_thousand_destinations_pass_in_both_encodings() {
        let destination_identities = (0..10_000).map(|number| format!("participant-{number}")).collect();
        let request = lk::SendDataRequest { destination_identities, data: vec![10; 99_000], ..Default::default() };
        assert_eq!(check_protobuf("livekit.SendDataRequest", &request.encode_to_vec()), Ok(()));
        assert_eq!(check_json(&serde_json::to_vec(&request).unwrap()), Ok(()));
    }

    #[test]
    fn nested_messages_pass_up_to_the_limit() {
        let check = |count| {
            let agents = vec![lk::RoomAgentDispatch::default(); count];
            let request = lk::CreateRoomRequest { name: "room".into(), agents, ..Default::default() };
            check_protobuf("livekit.CreateRoomRequest", &request.encode_to_vec())
        };
        assert_eq!(check(20_000), Ok(()));
        assert_eq!(check(20_001), Err(ComplexityError::Messages(20_000)));
    }

    #[test]
    fn packed_numbers_and_unknown_fields_count_as_values() {
        let permission = lk::ParticipantPermission { can_publish_sources: vec![1; 50_001], ..Default::default() };
        for bytes in [permission.encode_to_vec(), [0xa0, 0x06, 0].repeat(50_001)] {
            assert_eq!(check_protobuf("livekit.ParticipantPermission", &bytes), Err(ComplexityError::Values(50_000)));
        }
    }

    #[test]
    fn field_that_overruns_its_message_is_refused() {
        // `sync_state` has four bytes, and its `subscription` 60,000.
        let bytes = [&[0x62, 4, 0x12, 0xe0, 0xd4, 3][..], &[0x1a, 0].repeat(30_000)].concat();
        assert_eq!(check_protobuf("livekit.SignalRequest", &bytes), Err(ComplexityError::Malformed));
    }

    #[test]
    fn json_is_counted_outside_of_its_strings() {
        let check = |json: String| check_json(json.as_bytes());
        assert_eq!(check(format!(r#"["\"{}"]"#, "{},".repeat(99_000))), Ok(()));
        assert_eq!(check(format!(r#"["\\",{}0]"#, "{},".repeat(99_000))), Err(ComplexityError::Messages(20_000)));
        assert_eq!(check(format!("[{}0]", "0,".repeat(50_000))), Err(ComplexityError::Values(50_000)));
    }

    #[test]
    fn messages_of_clients_have_descriptors() {
        for name in ["SignalRequest", "JoinRequest", "WorkerMessage", "DataPacket"] {
            assert!(DESCRIPTORS.get_message_by_name(&format!("livekit.{name}")).is_some(), "{name}");
        }
    }
}
