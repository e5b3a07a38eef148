//! Compatibility with 0.3.0 in mixed clusters. Each line of `released.txt` has the type and the body of a message that it accepts and
//! may send. The current code must decode all of them, and keep all their fields when it encodes them again.

use crate::continuity::{checkpoint, migration, replication};
use starling_placement::Message as Placement;
use starling_released_messages::{Check, assert_read_and_written_whole, lost, lost_of_request};
use std::collections::BTreeMap;

#[test]
fn messages_of_released_nodes_are_read_and_written_whole() {
    let checks: BTreeMap<&str, Check> = BTreeMap::from([
        ("Fetch", lost_of_request::<replication::wire::FetchReplica> as Check),
        ("Merge", lost_of_request::<replication::wire::MergeDocument>),
        ("document.Message", lost::<starling_room_logic::continuity::wire::Message>),
        ("Expect", lost_of_request::<migration::wire::AwaitRoom>),
        ("Hand", lost_of_request::<migration::wire::ImportSessions>),
        ("handover.Cast", lost::<migration::wire::Cast>),
        ("handover.HandedSession", lost::<migration::wire::SessionTransfer>),
        ("placement", lost_of_placement),
        ("GiveUp", lost_of_request::<checkpoint::wire::DiscardTerm>),
        ("Decide", lost_of_request::<checkpoint::wire::Decide>),
        ("spare.Cast", lost::<checkpoint::wire::Cast>),
    ]);
    assert_read_and_written_whole(include_str!("released.txt"), &checks);
}

/// Placement messages are encoded without field names: released nodes cannot read a body with an additional field.
fn lost_of_placement(released: &[u8]) -> Option<String> {
    match Placement::decode(released) {
        Ok(message) if message.encode().expect("a body") == released => None,
        Ok(message) => Some(format!("{message:?} is written otherwise")),
        Err(error) => Some(error.to_string()),
    }
}
