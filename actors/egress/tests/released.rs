//! Compatibility with 0.3.0 in mixed clusters. Each line of `released.txt` has the type and the body of a message that it accepts and
//! may send. The current code must decode all of them, and keep all their fields when it encodes them again.

use crate::nodes::wire;
use starling_released_messages::{Check, assert_read_and_written_whole, lost_of_answer, lost_of_request};
use std::collections::BTreeMap;

#[test]
fn messages_of_released_nodes_are_read_and_written_whole() {
    let checks: BTreeMap<&str, Check> = BTreeMap::from([
        ("Compose", lost_of_request::<wire::Compose> as Check),
        ("Has", lost_of_request::<wire::HasRecording>),
        ("Hold", lost_of_request::<wire::StoreLog>),
        ("Inherit", lost_of_request::<wire::TakeOver>),
        ("Keep", lost_of_request::<wire::AppendFile>),
        ("Known", lost_of_request::<wire::GetStatus>),
        ("List", lost_of_request::<wire::ListFirst>),
        ("Made", lost_of_request::<wire::CompositionResult>),
        ("Note", lost_of_request::<wire::StoreReplica>),
        ("Retry", lost_of_request::<wire::Retry>),
        ("Segment", lost_of_request::<wire::ReadFile>),
        ("Segments", lost_of_request::<wire::ListFiles>),
        ("Video", lost_of_request::<wire::ReadResult>),
        ("Work", lost_of_request::<wire::ListWork>),
        ("answer.Done", lost_of_answer::<wire::Retry>),
        ("answer.List", lost_of_answer::<wire::GetStatus>),
        ("answer.Nothing", lost_of_answer::<wire::GetStatus>),
        ("answer.Part", lost_of_answer::<wire::ReadFile>),
        ("answer.Segments", lost_of_answer::<wire::ListFiles>),
        ("answer.Work", lost_of_answer::<wire::ListWork>),
    ]);
    assert_read_and_written_whole(include_str!("released.txt"), &checks);
}
