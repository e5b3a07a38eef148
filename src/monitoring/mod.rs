//! Tasks that watch a serving node, and report to metrics, the journal, gossip or the service manager.

pub(crate) mod audit;
pub(crate) mod load;
pub(crate) mod media_metrics;
pub(crate) mod member_events;
pub(crate) mod resources;
pub(crate) mod scaling;
pub(crate) mod watchdog;
