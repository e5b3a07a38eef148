//! Compatibility with the released version `0058223` in mixed clusters. Each line of `released.txt` has the type and
//! the body of a message that this version wrote. The current code must decode all of them, and keep all their fields
//! when it encodes them again.

#[path = "../../support/runtime/released_messages_tests.rs"]
mod comparison;

use crate::relay::operator_call::NodeAnswer;
use crate::relay::wire::{Call, Cast, OpenAnswer, RoomsPage};
use comparison::{Check, assert_read_and_written_whole, lost};
use starling_egress::EgressAnswer;
use starling_objects::StorageAnswer;
use starling_room_logic::RoomAnswer;
use starling_rooms::SuccessorAnswer;
use std::collections::BTreeMap;

#[test]
fn messages_of_released_nodes_are_read_and_written_whole() {
    let checks: BTreeMap<&str, Check> = BTreeMap::from([
        ("archive.ArchiveAnswer", lost::<EgressAnswer> as Check),
        ("drain.NodeAnswer", lost::<NodeAnswer>),
        ("relay.Call", lost::<Call>),
        ("relay.Cast", lost::<Cast>),
        ("relay.OpenAnswer", lost::<OpenAnswer>),
        ("relay.RoomAnswer", lost::<RoomAnswer>),
        ("relay.RoomsPage", lost::<RoomsPage>),
        ("relay.SuccessorAnswer", lost::<SuccessorAnswer>),
        ("storage.StorageAnswer", lost::<StorageAnswer>),
    ]);
    assert_read_and_written_whole(include_str!("released.txt"), &checks);
}
