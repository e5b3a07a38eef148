//! Subjects of a room. Each owns its data, and gets what it may read or change as arguments; none knows the room.

pub(crate) mod agents;
pub(crate) mod auto_egress;
pub(crate) mod captions;
pub(crate) mod context;
pub(crate) mod files;
pub(crate) mod live;
pub(crate) mod microphones;
pub(crate) mod omitted_values;
pub(crate) mod people;
pub(crate) mod privacy;
pub(crate) mod quality;
pub(crate) mod recordings;
pub(crate) mod recovery;
pub(crate) mod rules;
pub(crate) mod server_calls;
pub(crate) mod speakers;
