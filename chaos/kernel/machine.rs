//! Machines and their processes, with the faults that they can have.

use crate::exit::Exit;
use crate::kernel::{Kernel, Kind, MachineId, MachineState, ProcessId, ProcessState, with};
use crate::network::{Direction, Header};
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// Stack of a main thread on Linux.
const MAIN_STACK_BYTES: usize = 8 << 20;

pub(crate) fn main_thread() -> std::thread::Builder {
    std::thread::Builder::new().stack_size(MAIN_STACK_BYTES)
}

/// A machine with one IPv4 address, one core, no DNS, no `/proc` and no programs.
#[derive(Clone, Copy, Debug)]
pub struct Machine(MachineId);

/// A group of threads with their descriptors. All processes share the memory, and with it all statics.
#[derive(Clone, Copy, Debug)]
pub struct Process(ProcessId);

impl Machine {
    /// Connects a new machine to the network.
    #[must_use]
    pub fn new(address: Ipv4Addr) -> Self {
        Self(with(|kernel| kernel.add_machine(address)))
    }

    /// Starts a process.
    pub fn spawn(self, name: &str, main: impl FnOnce() -> Result<(), String> + Send + 'static) -> Process {
        let name = name.to_owned().leak();
        let process = with(|kernel| kernel.add_process(self.0, name));

        with(|kernel| kernel.starting = Some(process));
        let run = move || {
            let exit = catch_unwind(AssertUnwindSafe(main)).map_or(Exit::Panicked, Exit::Returned);
            with(|kernel| kernel.end_process(process, exit));
            crate::scheduler::wait_for(None, |_| None::<()>);
        };
        main_thread().spawn(run).expect("the real machine has room for a thread");
        Process(process)
    }

    /// Sets the error of the wall clock.
    pub fn set_clock_ahead(self, milliseconds: i64) {
        self.change(|machine| machine.clock_ahead_ms = milliseconds);
    }

    /// While the disk is full, writes to files fail.
    pub fn set_disk_full(self, is_full: bool) {
        self.change(|machine| machine.is_disk_full = is_full);
    }

    /// Sets the duration of each `fsync`.
    pub fn set_sync_time(self, time: Duration) {
        self.change(|machine| machine.sync_time = time);
    }

    /// Sets the additional latency of all packets from and to the machine.
    pub fn set_delay(self, delay: Duration) {
        self.change(|machine| machine.delay = delay);
    }

    /// Sets the firewall, which returns whether it drops a packet. It runs in the kernel, and must not read a clock or the
    /// system's random numbers.
    pub fn set_filter(self, drops: impl FnMut(Direction, &Header) -> bool + Send + 'static) {
        self.change(|machine| machine.filter = Some(Box::new(drops)));
    }

    fn change(self, change: impl FnOnce(&mut MachineState)) {
        with(|kernel| change(&mut kernel.machines[self.0]));
    }

    /// Takes the descriptors that its processes have stored with sd_notify(3).
    #[must_use]
    pub fn take_stored(self) -> Vec<OwnedFd> {
        with(|kernel| kernel.take_stored(self.0)).into_iter().map(crate::c_library::own).collect()
    }
}

impl Process {
    /// The process of the calling thread.
    #[must_use]
    pub fn current() -> Self {
        Self(with(|kernel| kernel.current_process()))
    }

    /// A number that no other process has.
    #[must_use]
    pub fn id(self) -> u32 {
        self.0 as u32
    }

    /// The name with which it was started.
    #[must_use]
    pub fn name(self) -> &'static str {
        with(|kernel| kernel.processes[self.0].name)
    }

    /// Ends the process as SIGKILL does: no destructor runs, and the kernel closes its descriptors.
    pub fn kill(self) {
        with(|kernel| kernel.end_process(self.0, Exit::Killed));
    }

    /// Stops or continues the process, as SIGSTOP and SIGCONT do.
    pub fn set_paused(self, is_paused: bool) {
        with(|kernel| {
            let process = &mut kernel.processes[self.0];
            process.is_paused = is_paused;
            kernel.runnable.append(&mut process.held);
        });
    }

    /// `None` while the process runs.
    #[must_use]
    pub fn exit(self) -> Option<Exit> {
        with(|kernel| kernel.processes[self.0].exit.clone())
    }

    /// Number of its open sockets.
    #[must_use]
    pub fn sockets(self) -> usize {
        with(|kernel| kernel.sockets_of(self.0).len())
    }

    /// Number of its open files.
    #[must_use]
    pub fn files(self) -> usize {
        with(|kernel| kernel.files.values().filter(|owner| **owner == self.0).count())
    }
}

impl Kernel {
    pub(crate) fn add_machine(&mut self, address: Ipv4Addr) -> MachineId {
        self.machines.push(MachineState { address: Some(address), ..MachineState::default() });
        self.machines.len() - 1
    }

    pub(crate) fn add_process(&mut self, machine: MachineId, name: &'static str) -> ProcessId {
        self.processes.push(ProcessState { name, machine, is_paused: false, held: Vec::new(), exit: None });
        self.processes.len() - 1
    }

    /// Eventfds stay open: a thread of another process may still wake the runtime that has ended.
    fn end_process(&mut self, process: ProcessId, exit: Exit) {
        self.processes[process].exit.get_or_insert(exit);
        for descriptor in self.sockets_of(process) {
            let _ = self.close(descriptor);
        }
        self.close_files(process);
    }

    fn sockets_of(&self, process: ProcessId) -> Vec<std::ffi::c_int> {
        let own = self.descriptors.iter().filter(|(_, descriptor)| descriptor.process == Some(process));
        let sockets = own.filter(|(_, descriptor)| matches!(self.objects[&descriptor.object].kind, Kind::Socket(_)));
        sockets.map(|(number, _)| *number).collect()
    }
}
