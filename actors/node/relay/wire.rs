//! Messages between signal node and host. Encoding: one byte of version, then MessagePack with field names. Names in
//! `serde(rename)`, here and in the types of the fields, are those of released versions (`tests/released.rs`).

use crate::relay::wire_join::WireJoin;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, HeldRoom, HostReply, JoinError, RoomCall, RoomSnapshot, Routing, Ticket};
use starling_rooms::{Successor, SuccessorAnswer};
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{RELAY, Request, Service};

/// Joins and resumes. Its casts are [`Cast`]s.
pub(crate) const SESSIONS: Service = Service::new("sessions", RELAY);
/// Half of it holds as many waiting RPCs as one room allows.
const ROOM_CALLS: Service = Service::new("calls to rooms", RELAY).with_budget(2_048);
const ROOM_LISTS: Service = Service::new("lists of rooms", RELAY);

requests! {
    SESSIONS;
    Open("Open") -> OpenAnswer;
    Attach("Attach") -> OpenAnswer;
    Validate("Validate") -> Result<(), JoinError>;
    FindSuccessor("Successor") -> SuccessorAnswer;
}

requests! {
    ROOM_LISTS;
    ListRooms("Rooms") -> RoomsPage;
}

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

/// Joins or resumes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Open {
    pub session: u64,
    pub epoch: Epoch,
    pub join: WireJoin,
    #[serde(default)]
    pub routing: Routing,
}

/// Attaches a WebSocket to a migrated or detached session. The answer's `first` is empty.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Attach {
    pub session: u64,
    pub room: RoomName,
    pub sid: String,
    pub ticket: u64,
}

/// Checks a join without opening a session.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Validate {
    pub join: WireJoin,
}

/// Asks where a session continues whose host is lost.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FindSuccessor {
    pub room: RoomName,
    pub sid: String,
}

/// Lists the host's rooms whose names follow `after`. With `held`, the answer has only names, also of replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListRooms {
    pub after: Option<RoomName>,
    pub held: Option<HeldQuery>,
}

/// One attempt to deliver a call to a room.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CallRoom {
    pub room: RoomName,
    pub call: RoomCall,
    pub attempt: Attempt,
}

impl Request for CallRoom {
    const SERVICE: Service = ROOM_CALLS;
    const NAME: Option<&'static str> = Some("Room");

    type Answer = HostReply;

    fn is_slow(&self) -> bool {
        !self.call.duration().is_zero()
    }
}

/// 0.3.0 sends a call that may have been applied under this other name.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RepeatRoomCall(pub CallRoom);

requests! {
    ROOM_CALLS;
    RepeatRoomCall("RepeatRoom") -> HostReply;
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
    /// The node has recently lost a member. Set with `held`.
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
            let _ = decode::<OpenAnswer>(&bytes);
        }
    }
}
