//! The media workers. Only this module uses clocks, sockets and threads in this crate.
//!
//! `start` creates the sockets and one thread for each worker. `event_loop` is the loop of such a thread, and `core`
//! makes its decisions. The control plane uses the workers through `handle`. At a port that all workers share, `steering` has
//! the kernel deliver each datagram to the worker that `route_table` names.

mod address_updater;
mod arena;
mod bpf;
mod capture;
mod coalescing;
mod config;
mod connection_table;
mod control_message;
mod core;
mod cpu_time;
mod descriptors;
mod event_loop;
mod external;
mod feedback_socket;
mod feedback_wait;
mod handle;
mod impairer;
mod queue_delay;
mod relocate;
mod route_table;
mod send_backlog;
mod socket;
mod socket_buffers;
mod socket_table;
mod source_filter;
mod standby_paths;
mod start;
mod steering;
mod steering_program;
mod tcp;
mod udp_ports;
mod wake;
mod worker_addresses;
mod worker_channels;

pub use address_updater::AddressUpdater;
pub use capture::{CAPTURE_BYTES_MAX, Capture, CaptureWriter, Packets, capture};
pub use config::{MediaConfig, MediaStartError, TurnRequest};
pub use cpu_time::{process_cpu_time, thread_cpu_time};
pub use external::external_ips;
pub use handle::{CONTROL_TO_WORKER_CAPACITY, MediaPlane, SendCommandError, WORKER_TO_CONTROL_CAPACITY};
pub use relocate::Relocation;
pub use standby_paths::StandbyPaths;
pub use start::start;
pub use worker_addresses::NodeAddresses;
