//! Compatibility with 0.3.0 in mixed clusters. Each line of `released.txt` has the type and the body of a message that it accepts and
//! may send. The current code must decode all of them, and keep all their fields when it encodes them again.

use crate::operator;
use crate::relay::wire;
use starling_released_messages::{Check, assert_read_and_written_whole, lost, lost_of_answer, lost_of_request};
use starling_room_logic::{RoomAnswer, RoomCall};
use std::collections::BTreeMap;

#[test]
fn messages_of_released_nodes_are_read_and_written_whole() {
    let checks: BTreeMap<&str, Check> = BTreeMap::from([
        ("Open", lost_of_request::<wire::Open> as Check),
        ("Attach", lost_of_request::<wire::Attach>),
        ("Validate", lost_of_request::<wire::Validate>),
        ("Successor", lost_of_request::<wire::FindSuccessor>),
        ("Rooms", lost_of_request::<wire::ListRooms>),
        ("Cast", lost::<wire::Cast>),
        ("OpenAnswer", lost_of_answer::<wire::Open>),
        ("RoomCall", lost::<RoomCall>),
        ("RoomAnswer", lost::<RoomAnswer>),
        ("RoomsPage", lost_of_answer::<wire::ListRooms>),
        ("SuccessorAnswer", lost_of_answer::<wire::FindSuccessor>),
        ("Actor", lost_of_request::<operator::GetActor>),
        ("Actors", lost_of_request::<operator::ListActors>),
        ("Census", lost_of_request::<operator::TakeCensus>),
        ("Cordon", lost_of_request::<operator::Cordon>),
        ("Drain", lost_of_request::<operator::Drain>),
        ("Events", lost_of_request::<operator::ListEvents>),
        ("Preview", lost_of_request::<operator::PreviewDrain>),
        ("Progress", lost_of_request::<operator::GetProgress>),
        ("Roles", lost_of_request::<operator::SetRoles>),
        ("Undrain", lost_of_request::<operator::Undrain>),
        ("answer.Actor", lost_of_answer::<operator::GetActor>),
        ("answer.Actors", lost_of_answer::<operator::ListActors>),
        ("answer.Census", lost_of_answer::<operator::TakeCensus>),
        ("answer.Events", lost_of_answer::<operator::ListEvents>),
        ("answer.Preview", lost_of_answer::<operator::PreviewDrain>),
        ("answer.Progress", lost_of_answer::<operator::GetProgress>),
    ]);
    assert_read_and_written_whole(include_str!("released.txt"), &checks);
}
