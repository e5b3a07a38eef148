//! Encoding of placement messages, and refusal of invalid ones.

use crate::limits::{MESSAGE_BYTES_MAX, ROOM_NAME_BYTES_MAX};
use crate::tests::member;
use crate::{BODY_VERSION, Epoch, Message, MessageError};
use proptest::prelude::*;
use starling_protocol::RoomName;

fn assign(room: &str) -> Message {
    Message::Assign {
        room: room.into(),
        epoch: Epoch { counter: 7, decider: member("ND_a", 1) },
        participants: 0,
        replica_at: None,
    }
}

#[test]
fn a_decoded_message_equals_the_encoded_one() {
    let bytes = assign("standup").encode().unwrap();
    assert_eq!(Message::decode(&bytes).unwrap(), assign("standup"));
}

#[test]
fn an_unknown_version_is_reported_even_with_an_unknown_message() {
    let mut bytes = vec![0x92, 0xcd, 0x00, 0x2a];
    bytes.extend([0x81, 0xa3, b'N', b'e', b'w', 0xc0]);
    let refusal = Message::decode(&bytes);
    assert!(matches!(refusal, Err(MessageError::Version { theirs: 42, ours: BODY_VERSION })), "{refusal:?}");
}

#[test]
fn long_names_large_messages_and_corrupt_bytes_are_refused() {
    let long = assign(&"x".repeat(ROOM_NAME_BYTES_MAX + 1)).encode().unwrap();
    assert!(matches!(Message::decode(&long), Err(MessageError::RoomName { .. })));
    assert!(matches!(Message::decode(&vec![0; MESSAGE_BYTES_MAX + 1]), Err(MessageError::TooLarge { .. })));
    assert!(matches!(Message::decode(&[]), Err(MessageError::Malformed(_))));
}

#[test]
fn the_longest_room_name_may_have_subrooms() {
    let message =
        assign(&starling_protocol::subroom::name(&RoomName::from(&"x".repeat(ROOM_NAME_BYTES_MAX)), "SR_000000000001"));
    assert_eq!(Message::decode(&message.encode().unwrap()).unwrap(), message);
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = Message::decode(&bytes);
    }
}
