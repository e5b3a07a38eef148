//! The bit rate at which a subscriber's packets are paced.

use super::need::BandwidthNeed;

/// Factor on the estimate at which packets are paced while the path has shown no limit.
const PACING_FACTOR: f64 = 1.3;
/// Factor on the layers' bit rate at which packets are paced at least, while the path's queue is short.
const PACING_FACTOR_MIN: f64 = 1.05;
/// Share of a known bandwidth at which packets are paced. Key frames then wait in the pacer, where they delay no audio.
const PACING_SHARE: f64 = 0.97;
/// Delay of the path's queue above which pacing slows down, and the time in which this drains the rest. A full queue would
/// drop the key frames of lower layers.
const QUEUE_KEPT_MS: f64 = 100.0;
const QUEUE_DRAIN_MS: f64 = 400.0;

/// Returns bits per second; `None` if the path carries far more than is sent. `bandwidth` is the path's limit, if it has
/// shown one, and `queue_ms` the delay of its queue.
pub(super) fn pacing_bps(need: &BandwidthNeed, estimate: f64, bandwidth: Option<f64>, queue_ms: f64) -> Option<f64> {
    let lacks_layer = need.next.is_some_and(|next| next as f64 > estimate);
    let allocated = need.allocated as f64;
    match bandwidth {
        Some(bandwidth) if lacks_layer || allocated * 2.0 > bandwidth => {
            let draining = 1.0 - ((queue_ms - QUEUE_KEPT_MS) / QUEUE_DRAIN_MS).clamp(0.0, 0.5);
            Some((bandwidth * PACING_SHARE).max(allocated * PACING_FACTOR_MIN) * draining)
        }
        None if lacks_layer => Some(estimate.max(allocated) * PACING_FACTOR),
        _ => None,
    }
}
