//! Measured settings of foca.

use crate::limits::{SWIM_DEAD_KEPT, SWIM_PAYLOAD_BYTES_MAX};
use foca::{Config, PeriodicParams};
use std::num::{NonZeroU8, NonZeroU32, NonZeroUsize};
use std::time::Duration;

/// Smallest number of times that an update is passed on. `new_lan` computes 2 for three nodes, far too few under packet
/// loss.
const TRANSMISSIONS_MIN: NonZeroU8 = NonZeroU8::new(12).unwrap();
/// Time that a member of a cluster of up to ten has to refute a suspicion.
const SUSPICION: Duration = Duration::from_secs(2);
const ONE: NonZeroUsize = NonZeroUsize::new(1).unwrap();
const TWO: NonZeroUsize = NonZeroUsize::new(2).unwrap();
const THREE: NonZeroUsize = NonZeroUsize::new(3).unwrap();

/// Time that a member has to refute a suspicion. It grows with the rounds of gossip that the suspicion and the refutation need.
pub(super) fn suspicion(nodes: NonZeroU32) -> Duration {
    SUSPICION.mul_f64(f64::from(nodes.get()).log10().max(1.0))
}

/// Settings for a cluster of this size. In a small one a death is detected in 2.9 s (median), and a node that stalls for 2 s is not
/// declared dead.
pub(super) fn foca_config(nodes: NonZeroU32) -> Config {
    let lan = Config::new_lan(nodes);
    let every = |milliseconds, num_members| {
        Some(PeriodicParams { frequency: Duration::from_millis(milliseconds), num_members })
    };
    Config {
        probe_period: Duration::from_millis(500),
        probe_rtt: Duration::from_millis(150),
        suspect_to_down_after: suspicion(nodes),
        remove_down_after: Some(SWIM_DEAD_KEPT),
        max_transmissions: lan.max_transmissions.max(TRANSMISSIONS_MIN),
        max_packet_size: NonZeroUsize::new(SWIM_PAYLOAD_BYTES_MAX).unwrap_or(ONE),
        notify_down_members: true,
        periodic_announce: every(10_000, ONE),
        // Determines how long a healed partition goes unnoticed. Nodes that joined together announce together, so the
        // whole period counts, and healing has to complete within 2 s.
        periodic_announce_to_down_members: every(1_000, TWO),
        periodic_gossip: every(100, THREE),
        ..lan
    }
}
