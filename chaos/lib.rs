//! Chaos tests: a cluster with bots in its rooms, faults from a seeded plan, and invariants that
//! judge what bots and nodes reported. Nodes do not link this crate.
//!
//! `bot` participants · `testbed` the nodes under test · `fault`, `scenario` and `plan` the faults and their times ·
//! `run` the run of a plan · `history` its results · `invariant` the judges · `report` the HTML report.

pub mod bot;
pub mod fault;
pub mod fault_cost;
pub mod history;
pub mod invariant;
pub mod plan;
pub mod report;
pub mod run;
pub mod scenario;
pub mod testbed;
