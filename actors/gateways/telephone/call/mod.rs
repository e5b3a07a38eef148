//! One call. `state` joins the phone's side to the `seat` in the room, `pin` collects a PIN, and `actor` has the sockets and the clock.

pub(crate) mod actor;
mod key_filter;
pub(crate) mod message;
mod pin;
pub(crate) mod record;
mod room_link;
mod roster;
mod seat;
pub(crate) mod state;
