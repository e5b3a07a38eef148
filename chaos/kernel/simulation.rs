//! The start and the end of a simulation.

use crate::c_library::{IS_SIMULATED, stay_on_this_core};
use crate::kernel::{KERNEL, Kernel, with};
use crate::machine::main_thread;
use std::net::Ipv4Addr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Runs `main` on a simulated machine with this address, and returns its result or repeats its panic. Simulations of one
/// process run one after the other. Threads that remain never run again, and keep their memory.
pub fn simulate<R: Send>(seed: u64, address: Ipv4Addr, main: impl FnOnce() -> R + Send) -> R {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);

    let mut kernel = Kernel::new(seed);
    let machine = kernel.add_machine(address);
    let process = kernel.add_process(machine, "main");
    kernel.add_thread(process);
    kernel.choose_next();
    *KERNEL.lock().unwrap_or_else(PoisonError::into_inner) = Some(kernel);

    // A new thread has drawn no random numbers yet.
    let ended = std::thread::scope(|scope| {
        let run = || {
            // Passing the turn to a thread on another core takes many times as long.
            stay_on_this_core();
            IS_SIMULATED.set(true);
            let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(main));
            IS_SIMULATED.set(false);
            result
        };
        main_thread().spawn_scoped(scope, run).expect("the real machine has room for a thread").join().flatten()
    });

    with(|kernel| (0..kernel.processes.len()).for_each(|process| kernel.close_files(process)));
    ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Whether the calling thread belongs to a simulation.
#[must_use]
pub fn is_simulated() -> bool {
    IS_SIMULATED.get()
}

/// Time since the start of the simulation. Unlike the clocks, it can be read without changing the run.
#[must_use]
pub fn elapsed() -> Duration {
    with(|kernel| kernel.now)
}

/// A hash of the order and the times in which threads have run so far.
#[must_use]
pub fn fingerprint() -> u64 {
    with(|kernel| kernel.fingerprint)
}
