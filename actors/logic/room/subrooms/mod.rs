//! State and messages of a room on several nodes. Such a room consists of a *root*, which has the room's name, and of *subrooms*. Each
//! of them is an ordinary room with its own sessions, host and standby. `room/subrooms` has the decisions, and docs/design/continuity.md#subrooms
//! the reasons.

pub(crate) mod link;
pub(crate) mod record;
pub(crate) mod routing;
pub(crate) mod wire;
