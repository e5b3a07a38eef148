//! Messages between signal node and host. Encoding: one byte of version, then MessagePack with field names. Names in
//! `serde(rename)`, here and in the types of the fields, are those of released versions (`released_tests.rs`).

pub(crate) use starling_runtime::node_calls::RELAY;

use crate::relay::operator_call::NodeCall;
use crate::relay::wire_join::WireJoin;
use serde::{Deserialize, Serialize};
use starling_agents::AgentCall;
use starling_certificates::CertificateCall;
use starling_cluster::member::MemberId;
use starling_egress::EgressCall;
use starling_objects::StorageCall;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, HeldRoom, JoinError, RoomCall, RoomSnapshot, Routing, Ticket};
use starling_rooms::Successor;
use starling_runtime::blob::Blob;

/// Message without an answer. The signal node chooses `session`; each direction of a session numbers its frames from 0.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Cast {
    /// Signal node to host: signal requests. `first` is the number of the first frame.
    Requests { session: u64, first: u64, frames: Vec<Blob> },
    /// Host to signal node: signal responses. `first` is the number of the first frame.
    Responses { session: u64, first: u64, frames: Vec<Blob> },
    /// Signal node to host: the WebSocket is closed.
    #[serde(rename = "EntryClosed")]
    WebSocketClosed { session: u64 },
    /// Signal node to host: detach the session from its WebSocket, so that the signal node's next process can attach to
    /// it. The host answers with [`Cast::HandedOver`].
    Detach { session: u64 },
    /// Host to signal node: after `frames` responses, the session continues at `successor`.
    HandedOver { session: u64, frames: u64, successor: Box<Successor> },
    /// Host to signal node: the session has ended after `frames` responses.
    HostClosed { session: u64, frames: u64, end: HostCloseReason },
}

/// Reason why a host ended a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HostCloseReason {
    /// The participant's session ended: close the WebSocket.
    Close,
    /// Another WebSocket has resumed the session, or the participant has left.
    Over,
    /// A frame is missing or unreadable, or too many requests wait.
    Broken,
    /// The host does not have the session.
    Unknown,
}

/// Message with an answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    /// Joins or resumes; answered by [`OpenAnswer`].
    Open {
        session: u64,
        epoch: Epoch,
        join: WireJoin,
        /// Missing from a signal node of an earlier version, which cannot follow [`OpenAnswer::Subroom`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        routing: Option<Routing>,
    },
    /// Checks a join without opening a session; answered by `Result<(), JoinError>`.
    Validate { join: WireJoin },
    /// Lists the host's rooms whose names follow `after`; answered by [`RoomsPage`]. With `held`, the answer has only names,
    /// also of replicas; nodes of earlier versions skip that field.
    Rooms {
        after: Option<RoomName>,
        #[serde(default)]
        held: Option<HeldQuery>,
    },
    /// Call of the server API for a room; answered by [`HostReply`](starling_room_logic::HostReply). Nodes of earlier versions
    /// neither send nor read `attempt`; without it, the answer is a [`RoomAnswer`](starling_room_logic::RoomAnswer).
    Room {
        room: RoomName,
        call: RoomCall,
        #[serde(default)]
        attempt: Option<Attempt>,
    },
    /// Like `Room`, for a call that may have been applied. Nodes of earlier versions would apply it again, and refuse this variant.
    RepeatRoom { room: RoomName, call: RoomCall, attempt: Attempt },
    /// Attaches a WebSocket to a migrated or detached session; answered by [`OpenAnswer`], whose `first` is empty.
    Attach { session: u64, room: RoomName, sid: String, ticket: u64 },
    /// Asks where a session continues whose host is lost; answered by
    /// [`SuccessorAnswer`](starling_rooms::SuccessorAnswer).
    Successor { room: RoomName, sid: String },
    /// Call of another node's recording service; answered by [`EgressAnswer`](starling_egress::EgressAnswer).
    Archive { call: EgressCall },
    /// Call of another node's agent service; answered by [`AgentAnswer`](starling_agents::AgentAnswer).
    Agents { call: AgentCall },
    /// Call of a node that shares its HTTPS certificate; answered by
    /// [`CertificateAnswer`](starling_certificates::CertificateAnswer).
    Certificates { call: CertificateCall },
    /// Call of another node's object storage; answered by [`StorageAnswer`](starling_objects::StorageAnswer).
    Storage { call: StorageCall },
    /// Request of an operator; answered by [`NodeAnswer`](crate::relay::operator_call::NodeAnswer).
    Node { call: NodeCall },
}

/// Answer to a join.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum OpenAnswer {
    /// The join was accepted. If `serves` is false, `first` is a `Leave`, and there is no session.
    Opened { first: Blob, serves: bool },
    /// The join was refused.
    Refused(JoinError),
    /// The client belongs in a subroom.
    Subroom(Ticket),
    /// The room has moved to `winner`.
    Moved { winner: MemberId, epoch: Epoch },
    /// The node does not have the room, or the session.
    NotHere,
}

/// Selection of the rooms and replicas that a node holds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct HeldQuery {
    /// Only this room; `None` for all.
    pub name: Option<RoomName>,
}

/// Part of a node's rooms, sorted by name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RoomsPage {
    /// Rooms of this page.
    pub rooms: Vec<RoomSnapshot>,
    /// Rooms and replicas of this page, if they were requested instead.
    #[serde(default)]
    pub held: Vec<HeldRoom>,
    /// Name to continue after; `None` on the last page.
    pub next: Option<RoomName>,
    /// The node has recently lost a member. Set with `held`; false from nodes of earlier versions.
    #[serde(default)]
    pub has_recent_loss: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use starling_cluster::limits::BODY_BYTES_MAX;
    use starling_runtime::encoding::{VERSION, WireError, decode, encode};

    #[test]
    fn frames_round_trip_with_little_overhead() {
        let frames = vec![Blob::from(vec![200; 1_000]), Blob::from(Vec::new())];
        let cast = Cast::Requests { session: 7, first: 3, frames };
        let body = encode(&cast).unwrap();
        assert!(body.len() < 1_060, "{}", body.len());
        assert_eq!(decode::<Cast>(&body).unwrap(), cast);
    }

    #[test]
    fn unreadable_bodies_return_the_matching_error() {
        let mut body = encode(&Cast::WebSocketClosed { session: 1 }).unwrap().to_vec();
        assert!(matches!(decode::<Cast>(&body[..body.len() - 1]), Err(WireError::Malformed(_))));
        body[0] = 9;
        assert_eq!(decode::<Cast>(&body), Err(WireError::Version { theirs: 9 }));
        assert_eq!(decode::<Cast>(&[]), Err(WireError::Empty));
        assert!(matches!(encode(&vec![Blob::from(vec![0; BODY_BYTES_MAX])]), Err(WireError::TooLarge { .. })));
    }

    #[test]
    fn every_join_error_round_trips() {
        let errors = [
            JoinError::PermissionDenied,
            JoinError::TokenRevoked,
            JoinError::RoomNotFound,
            JoinError::RoomFull { limit: 3 },
            JoinError::NodeFull { what: "tracks".into(), limit: 9 },
            JoinError::ParticipantFieldTooLong { what: "name".into(), bytes: 9, limit: 8 },
            JoinError::NoCapacity { why: "all drain".into() },
            JoinError::Unavailable { reason: "room is closing".into() },
        ];

        for error in errors {
            let body = encode(&OpenAnswer::Refused(error.clone())).unwrap();
            assert!(matches!(decode(&body), Ok(OpenAnswer::Refused(same)) if same == error), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(256))]

        #[test]
        fn decoding_random_bytes_does_not_panic(mut bytes in proptest::collection::vec(any::<u8>(), 1..200)) {
            bytes[0] = VERSION;
            let _ = decode::<Cast>(&bytes);
            let _ = decode::<Call>(&bytes);
            let _ = decode::<OpenAnswer>(&bytes);
        }
    }
}
