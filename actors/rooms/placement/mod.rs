//! Placement actor of this node: runs the core of `starling_placement`, by which all nodes agree on the host of each room.

pub(crate) mod actor;
mod journal;
pub(crate) mod message;
pub(crate) mod state;

use starling_runtime::service::{Service, Topic};

/// Topic of [`starling_placement::Message`].
pub(crate) const PLACEMENT: Service = Service::new("placement", Topic(0x0100));
