//! The invariants of placement, replicas and sessions. Those of migrations are in `migration` and `migration_faults`,
//! those of crowded clusters in `crowded_run`.

pub(crate) mod acknowledged;
mod api_answers;
mod balance;
mod bounds;
mod ghosts;
mod identity;
mod messages;
mod one_room;
mod placement;
mod survival;
