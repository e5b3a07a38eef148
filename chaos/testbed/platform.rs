//! The machines of a testbed and their network: real ones, or those of a simulation.

use super::namespaces::{CLUSTER_PORT, DropRule, MEDIA_PORT, address};
use crate::history::ResourceUsage;
use std::fmt::Debug;
use std::io;
use std::path::Path;
use std::time::Duration;

/// HTTP port of a node that has an address of its own.
const HTTP_PORT: u16 = 7880;

/// A fault that lasts until this value is dropped.
pub type Lasting = Box<dyn Debug>;

/// Signals to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Terminate,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Continue,
}

/// Address and ports of a server.
#[derive(Clone, Debug)]
pub(super) struct Ports {
    pub(super) ip: String,
    pub(super) http: u16,
    pub(super) cluster: u16,
    pub(super) udp: u16,
    pub(super) tcp: u16,
}

impl Ports {
    /// The default ports plus an offset, at the address of a machine.
    pub(super) fn of_machine(machine: usize, offset: u16) -> Self {
        let udp = MEDIA_PORT + offset;
        let ip = address(machine).to_string();
        Self { ip, http: HTTP_PORT + offset, cluster: CLUSTER_PORT + offset, udp, tcp: udp - 1 }
    }
}

/// Numbered machines and the network between them. All methods fail if a command, file or device is not available.
pub trait Platform: Debug {
    /// Whether each machine has an [address] of its own, and not only loopback.
    fn has_network(&self) -> bool;

    /// Writes a new cluster key.
    fn write_cluster_key(&self, file: std::fs::File) -> io::Result<()>;

    /// Installs the service of a node on a machine. Its data folder is `data` in `folder`. A duplicate has neither a disk nor a
    /// file descriptor store of its own.
    fn install(&self, machine: usize, folder: &Path, is_duplicate: bool) -> io::Result<Box<dyn Service>>;

    /// Replaces the drop rules of a machine.
    fn set_drop_rules(&self, machine: usize, rules: &[DropRule]) -> io::Result<()>;

    /// Adds latency to the packets from and to a machine.
    fn delay(&self, machine: usize, delay: Duration) -> io::Result<Lasting>;
}

/// The processes of one node, of which one runs at a time. Dropping the service kills it.
pub trait Service: Debug {
    /// Starts a process in development mode with these settings, each as `NAME=VALUE`.
    fn start(&mut self, settings: &[String]) -> io::Result<()>;

    /// Closes the sockets that an ended process has left for the next one, as `systemctl stop` does.
    fn empty_fd_store(&self);

    /// Process id, from the start until [`Self::take_exit_status`] has reported the end.
    fn pid(&self) -> Option<u32>;

    /// Exit status, once after the process has ended.
    fn take_exit_status(&mut self) -> Option<String>;

    /// Sends a signal to the process, if it is running.
    fn signal(&mut self, signal: Signal);

    /// Lets the process run for only 25 ms in every 100 ms; `None` if it has ended.
    fn throttle(&self) -> Option<Lasting>;

    /// Sets the offset of the wall clock.
    fn set_clock(&self, seconds: i32) -> io::Result<()>;

    /// Sets the duration of each `fsync`.
    fn slow_disk(&self, sync_ms: u32) -> io::Result<()>;

    /// Fills the disk, or frees it again.
    fn set_disk_full(&self, is_full: bool) -> io::Result<()>;

    /// Resource usage of the process, without its actors, which only the admin API can count.
    fn resource_usage(&self) -> Option<ResourceUsage>;

    /// The messages of all panics so far.
    fn panics(&self) -> Vec<String>;
}
