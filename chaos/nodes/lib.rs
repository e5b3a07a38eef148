//! Whole nodes in one process and in virtual time. Nodes, bots, faults and invariants are those of the chaos tests, unchanged;
//! they run on the machines of `starling-kernel`.
//!
//! `machines` the testbed's platform · `firewall` its drop rules · `node` the process of a node · `log` the nodes' log and panics ·
//! `generator` the cluster and the faults of a seed.

mod firewall;
pub mod generator;
mod log;
mod machines;
mod node;

pub use log::start_log;
pub use machines::SimulatedMachines;

use starling_chaos::testbed::OUTSIDE;
use std::path::{Path, PathBuf};

/// A folder that is removed with this value.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Runs `main` in a simulation, on the machine of the bots. It receives an empty folder for the nodes.
///
/// # Panics
/// If `main` does.
pub fn simulate<R: Send>(seed: u64, main: impl AsyncFnOnce(&Path) -> R + Send) -> R {
    // All nodes would share one recorder. Creating it measures the processor's real speed, which must not happen in virtual time.
    let _ = metrics::set_global_recorder(metrics::NoopRecorder);
    starling::telemetry::metrics_handle();
    log::record_panics();

    let folder = Folder(std::env::temp_dir().join(format!("starling-nodes-{:016x}", rand::random::<u64>())));
    starling_kernel::simulate(seed, OUTSIDE, || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a simulated machine has descriptors").block_on(main(&folder.0))
    })
}
