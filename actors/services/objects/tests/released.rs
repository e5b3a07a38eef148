//! Compatibility with 0.3.0 in mixed clusters. Each line of `released.txt` has the type and the body of a message that it accepts and
//! may send. The current code must decode all of them, and keep all their fields when it encodes them again.

use crate::wire;
use starling_released_messages::{Check, assert_read_and_written_whole, lost_of_answer, lost_of_request};
use std::collections::BTreeMap;

#[test]
fn messages_of_released_nodes_are_read_and_written_whole() {
    let checks: BTreeMap<&str, Check> = BTreeMap::from([
        ("Read", lost_of_request::<wire::ReadPart> as Check),
        ("Report", lost_of_request::<wire::AddReport>),
        ("answer.Done", lost_of_answer::<wire::Release>),
        ("answer.Nothing", lost_of_answer::<wire::ReadPart>),
        ("answer.Part", lost_of_answer::<wire::ReadPart>),
    ]);
    assert_read_and_written_whole(include_str!("released.txt"), &checks);
}
