//! Tests of the overload protection in virtual time, with a model of a node's load.

mod admission;
mod governor;
pub(crate) mod relief;
mod resumes;
mod takeovers;

use std::time::Duration;

const TICK: Duration = Duration::from_millis(200);
