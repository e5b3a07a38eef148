//! Protection of a node from overload (`docs/capacity.md#overload`). `governor` reduces video, `admission` holds joins back, `resumes` spreads
//! resumes over time, `refusals` slows retries, and `relief` passes rooms to other nodes. These are state machines; `monitor` gives
//! them measurements, and `entrance` gives them joins.

mod admission;
mod entrance;
mod governor;
mod monitor;
mod refusals;
mod relief;
mod resumes;
mod shared;
mod takeovers;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use shared::Overload;
