//! CPU that the transcoders of RTMP senders have reserved, in thousandths of a core.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// The reservations of a node.
#[derive(Debug, Default)]
pub struct Reservations {
    reserved: AtomicU32,
    /// The part that the node's published load includes.
    reported: AtomicU32,
}

/// CPU for one sender, until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation(Arc<Reservations>, u32);

impl Reservations {
    /// The reserved CPU, which the caller adds to the node's load.
    pub fn report(&self) -> u32 {
        let reserved = self.reserved.load(Ordering::Relaxed);
        self.reported.store(reserved, Ordering::Relaxed);
        reserved
    }

    /// Reserves CPU on a node with this capacity and published load.
    pub(crate) fn take(self: &Arc<Self>, millicores: u32, capacity: u32, load: u32) -> Result<Reservation, String> {
        let other_work = load.saturating_sub(self.reported.load(Ordering::Relaxed));
        let free =
            capacity.saturating_sub(other_work).saturating_sub(self.reserved.fetch_add(millicores, Ordering::Relaxed));
        let reservation = Reservation(Arc::clone(self), millicores);
        let [needed, free] = [millicores, free].map(|millicores| f64::from(millicores) / 1_000.0);
        if needed > free {
            return Err(format!("transcoding needs {needed:.2} cores, and {free:.2} are free on this node"));
        }
        Ok(reservation)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.0.reserved.fetch_sub(self.1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservation_counts_once_before_and_after_the_load_includes_it() {
        let reservations = Arc::<Reservations>::default();
        let first = reservations.take(400, 1_000, 100).unwrap();
        assert!(reservations.take(600, 1_000, 100).unwrap_err().contains("0.50 are free"));
        let load = 100 + reservations.report();
        assert!(reservations.take(600, 1_000, load).is_err() && reservations.take(500, 1_000, load).is_ok());
        drop(first);
        assert!(reservations.take(900, 1_000, load).is_ok() && reservations.report() == 0);
    }
}
