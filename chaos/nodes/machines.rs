//! The platform of simulated machines.

use crate::firewall::Firewall;
use crate::{log, node};
use parking_lot::Mutex;
use starling::fd_store::FdStore;
use starling_chaos::history::ResourceUsage;
use starling_chaos::testbed::{DropRule, Lasting, Platform, Service, Signal, THROTTLE_PAUSE, THROTTLE_RUN, address};
use starling_cluster::key::{ClusterKey, ClusterKeys};
use starling_kernel::{Machine, Process};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// Machines in the running simulation.
#[derive(Debug, Default)]
pub struct SimulatedMachines(Mutex<BTreeMap<usize, Machine>>);

impl SimulatedMachines {
    fn machine(&self, number: usize) -> Machine {
        *self.0.lock().entry(number).or_insert_with(|| Machine::new(address(number)))
    }
}

impl Platform for SimulatedMachines {
    fn has_network(&self) -> bool {
        true
    }

    fn write_cluster_key(&self, mut file: File) -> io::Result<()> {
        let key = ClusterKey::generate().map_err(io::Error::other)?;
        file.write_all(ClusterKeys::only(key).format().as_bytes())
    }

    fn install(&self, machine: usize, folder: &Path, is_duplicate: bool) -> io::Result<Box<dyn Service>> {
        let name = folder.file_name().unwrap_or_default().display().to_string();
        Ok(Box::new(SimulatedService { name, machine: self.machine(machine), is_duplicate, running: None }))
    }

    fn set_drop_rules(&self, machine: usize, rules: &[DropRule]) -> io::Result<()> {
        let mut firewall = Firewall::new(rules);
        self.machine(machine).set_filter(move |direction, packet| firewall.drops(direction, packet));
        Ok(())
    }

    fn delay(&self, machine: usize, delay: Duration) -> io::Result<Lasting> {
        let machine = self.machine(machine);
        machine.set_delay(delay);
        Ok(Box::new(Delay(machine)))
    }
}

#[derive(Debug)]
struct Delay(Machine);

impl Drop for Delay {
    fn drop(&mut self) {
        self.0.set_delay(Duration::ZERO);
    }
}

#[derive(Debug)]
struct Throttling(Process, JoinHandle<()>);

impl Drop for Throttling {
    fn drop(&mut self) {
        self.1.abort();
        self.0.set_paused(false);
    }
}

#[derive(Debug)]
struct SimulatedService {
    name: String,
    machine: Machine,
    is_duplicate: bool,
    /// The process and its SIGTERM.
    running: Option<(Process, Arc<Notify>)>,
}

impl SimulatedService {
    fn process(&self) -> Option<Process> {
        self.running.as_ref().map(|(process, _)| *process)
    }
}

impl Service for SimulatedService {
    fn start(&mut self, settings: &[String]) -> io::Result<()> {
        let config = node::configure(settings)?;
        let store = if self.is_duplicate { None } else { FdStore::of_service() };
        let terminate = Arc::new(Notify::new());
        let terminated = Arc::clone(&terminate);

        let machine = self.machine;
        let process = machine.spawn(&self.name, move || node::serve(machine, config, store, &terminated));
        self.running = Some((process, terminate));
        Ok(())
    }

    fn empty_fd_store(&self) {
        drop(self.machine.take_stored());
    }

    fn pid(&self) -> Option<u32> {
        self.process().map(Process::id)
    }

    fn take_exit_status(&mut self) -> Option<String> {
        let exit = self.process()?.exit()?;
        self.running = None;
        Some(format!("{exit:?}"))
    }

    fn signal(&mut self, signal: Signal) {
        let Some((process, terminate)) = &self.running else { return };
        match signal {
            Signal::Kill => process.kill(),
            Signal::Terminate => terminate.notify_one(),
            Signal::Pause => process.set_paused(true),
            Signal::Continue => process.set_paused(false),
        }
    }

    fn throttle(&self) -> Option<Lasting> {
        let process = self.process()?;
        let pauses = tokio::spawn(async move {
            loop {
                process.set_paused(false);
                sleep(THROTTLE_RUN).await;
                process.set_paused(true);
                sleep(THROTTLE_PAUSE).await;
            }
        });
        Some(Box::new(Throttling(process, pauses)))
    }

    fn set_clock(&self, seconds: i32) -> io::Result<()> {
        self.machine.set_clock_ahead(i64::from(seconds) * 1_000);
        Ok(())
    }

    fn slow_disk(&self, sync_ms: u32) -> io::Result<()> {
        self.machine.set_sync_time(Duration::from_millis(sync_ms.into()));
        Ok(())
    }

    fn set_disk_full(&self, is_full: bool) -> io::Result<()> {
        self.machine.set_disk_full(is_full);
        Ok(())
    }

    /// All nodes share their memory, so it is not measured.
    fn resource_usage(&self) -> Option<ResourceUsage> {
        let process = self.process()?;
        let sockets = process.sockets() as u64;
        Some(ResourceUsage { files: process.files() as u64 + sockets, sockets, ..ResourceUsage::default() })
    }

    fn panics(&self) -> Vec<String> {
        log::panics_of(&self.name)
    }
}

impl Drop for SimulatedService {
    fn drop(&mut self) {
        self.signal(Signal::Kill);
    }
}
