//! The actors of one node's rooms: the shell around the state machines of `starling_room_logic`.
//!
//! [`RoomActors::start`] starts them. A supervisor starts the room and participant actors, and handles their panics; the placement
//! actor decides which node hosts a room. Media packets do not pass through here: actors send `MediaCommand`s to the media workers and
//! receive `MediaEvent`s.

mod actors;
mod continuity;
mod error;
mod join_notes;
mod local_rooms;
mod media_event_router;
mod participant;
mod peers;
mod placement;
mod room;
mod routes;
mod session;
mod supervisor;
#[cfg(test)]
mod tests;

pub use actors::{RoomActors, RoomsArguments};
pub use continuity::migration::session_migration::DETACHED_MAX;
pub use error::{RelocateError, StartError};
pub use join_notes::{JoinNote, JoinNotes};
pub use local_rooms::{BreakoutCommand, LocalRooms, WantedRoom};
pub use placement::actor::PLACEMENT_TIMEOUT;
pub use placement::message::PlacementMessage;
pub use room::message::{CheckpointStep, RoomMessage};
pub use session::{
    Admission, Opened, SESSION_REQUESTS_MAX, SESSION_RESPONSES_MAX, Session, SessionError, SessionInput, SessionOutput,
    Successor, SuccessorAnswer,
};
pub use supervisor::message::SupervisorMessage;
