//! Send-side bandwidth estimation for one subscriber, from delay, loss and acknowledged bit rate, similar to
//! draft-ietf-rmcat-gcc-02, with probes instead of trials. `forward::allocation` distributes the bandwidth.

mod acknowledged;
mod busy_path;
mod estimator;
mod flight;
mod loss_model;
mod need;
mod pacer;
mod pacing_rate;
mod path_limit;
mod probe;
mod probe_schedule;
mod queue_delay;
mod queue_monitor;
#[cfg(test)]
mod tests;
mod trendline;

pub use estimator::{BandwidthEstimator, ESTIMATE_MAX_BPS, ESTIMATE_MIN_BPS, ESTIMATE_START_BPS};
pub use flight::PacketId;
pub use need::BandwidthNeed;
pub use pacer::{PACING_INTERVAL, Pacer};
