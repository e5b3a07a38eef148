//! A simulated Linux for unchanged Rust code: threads, time, randomness, an IPv4 network and the faults of disks.
//!
//! A program that links this crate gets the functions of `c_library` in place of the C library's. They pass calls on, except on
//! the threads of a [simulation](simulate). Only one of those threads runs at a time, and time advances when all of them wait,
//! so a seed repeats its run. Files are real. The program needs the system's allocator: others read the clock.

mod c_library;
mod descriptors;
mod exit;
mod kernel;
mod machine;
mod network;
mod polling;
mod scheduler;
mod simulation;
mod sockets;
mod tcp;
#[cfg(test)]
mod tests;

pub use exit::Exit;
pub use machine::{Machine, Process};
pub use network::{Direction, Header, Protocol};
pub use simulation::{elapsed, fingerprint, is_simulated, simulate};
