//! LiveKit's client protocol: tokens, join parameters, signalling messages, ids and limits. This crate has no sockets
//! and no clock, and depends on no other crate of this repository.

pub mod complexity;
pub mod frame;
pub mod fuzz;
pub mod id;
pub mod join;
pub mod json;
pub mod keys;
pub mod limits;
mod names;
pub mod partial_message;
mod realm;
pub mod response;
pub mod subroom;
pub mod text_file;
pub mod token;

pub use names::{ParticipantIdentity, RoomName};
pub use realm::Realm;

/// Definitions of LiveKit's server API and signalling, a `google.protobuf.FileDescriptorSet`: services, field names and types, for JSON. The
/// development manual has the command that made the file from the definitions in the crate livekit-protocol.
pub const SERVER_API: &[u8] = include_bytes!("server_api.binpb");

/// LiveKit's protobuf types of the client and server API.
pub use livekit_protocol as livekit;
