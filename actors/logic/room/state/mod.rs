//! The parts of a room's state. Those that are replicated record their own changes: [`room_data::Tracked`], [`members::Members`],
//! [`message_log::MessageLog`] and [`attendances::Attendances`].

pub(crate) mod attendances;
pub(crate) mod delayed_data;
pub(crate) mod dynacast;
pub(crate) mod inbox;
mod listings;
pub(crate) mod member;
pub(crate) mod members;
pub(crate) mod message_log;
pub(crate) mod reorder_buffer;
mod replicated_record;
pub(crate) mod reservations;
pub(crate) mod room_data;
pub(crate) mod updates;
