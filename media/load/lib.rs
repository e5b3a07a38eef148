//! `starling load-test`: synthetic people in the rooms of a cluster, and a report of what they experience.
//!
//! Without sockets or a clock: `preset` and `plan` define the people, `schedule` decides how many are present, `figures` judges them, and
//! `report` and `html` show the result. Around them, `run` drives this process's `generator` and those of other machines (`sharing`), and
//! asks the servers through `api` and `cpu`.

mod api;
mod cpu;
mod error;
mod figures;
mod generator;
mod html;
mod plan;
mod preset;
mod report;
mod run;
mod schedule;
mod sharing;

pub use api::Access;
pub use cpu::CpuSource;
pub use error::Error;
pub use html::page;
pub use plan::Plan;
pub use preset::Preset;
pub use report::Report;
pub use run::{Options, run};
pub use sharing::follow;
