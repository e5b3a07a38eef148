//! One node: it keeps its name, ports and data folder over restarts of its process.

use super::platform::{Platform, Ports, Service, Signal};
use super::{TestbedError, TestbedOptions};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// Offset from a node's ports to those of its duplicate.
const DUPLICATE_PORT_OFFSET: u16 = 100;

/// One node.
#[derive(Debug)]
pub struct Node {
    /// Node name.
    pub name: String,
    /// Its processes, clock and disk.
    pub service: Box<dyn Service>,
    /// Settings of its next process, each as `NAME=VALUE`.
    pub settings: Vec<String>,
    /// The running process was signaled to stop, or killed.
    pub is_stopping: bool,
    machine: usize,
    folder: PathBuf,
    ports: Ports,
}

impl Node {
    /// Creates a node without starting it.
    pub(super) fn new(machine: usize, options: &TestbedOptions, platform: &dyn Platform) -> Result<Self, TestbedError> {
        let name = format!("n{}", machine + 1);
        let folder = options.folder.join(&name);
        let ports = if platform.has_network() { Ports::of_machine(machine, 0) } else { Ports::free()? };
        let mut settings = options.settings.clone();
        if platform.has_network() {
            settings.push(format!("bind_addresses={}", json!([ports.ip])));
        }

        fs::create_dir_all(folder.join("data"))?;
        let service = platform.install(machine, &folder, false)?;
        Ok(Self { name, service, settings, is_stopping: false, machine, folder, ports })
    }

    /// Creates a duplicate with the node's saved name, boot counter and member list: at the address of `place`, which
    /// has shut down, or at an address of its own.
    pub(super) fn duplicate(&self, place: Option<&Self>, platform: &dyn Platform) -> Result<Self, TestbedError> {
        place.inspect(|place| place.service.empty_fd_store());
        let ports = match place {
            Some(place) => place.ports.clone(),
            None if platform.has_network() => Ports::of_machine(self.machine, DUPLICATE_PORT_OFFSET),
            None => Ports::free()?,
        };

        let folder = self.folder.join("twin");
        fs::create_dir_all(folder.join("data"))?;
        for file in ["node.json", "members.json"] {
            // A node that started without its data folder may not have saved its members yet.
            let _ = fs::copy(self.data_folder().join(file), folder.join("data").join(file));
        }

        let Self { machine, settings, .. } = place.unwrap_or(self);
        let service = platform.install(*machine, &folder, true)?;
        let name = self.name.clone();
        Ok(Self { name, service, settings: settings.clone(), is_stopping: false, machine: *machine, folder, ports })
    }

    /// Data folder.
    #[must_use]
    pub fn data_folder(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// HTTP address.
    #[must_use]
    pub fn http(&self) -> String {
        format!("{}:{}", self.ports.ip, self.ports.http)
    }

    /// Address for other nodes.
    #[must_use]
    pub fn cluster(&self) -> String {
        format!("{}:{}", self.ports.ip, self.ports.cluster)
    }

    /// Starts the process, with an empty data folder unless `keep_data` is set.
    pub(super) fn start(&mut self, key: &Path, seeds: &[String], keep_data: bool) -> Result<(), TestbedError> {
        if !keep_data {
            // A mounted disk cannot be removed, but its files are.
            let _ = fs::remove_dir_all(self.data_folder());
        }

        let seeds: Vec<&String> = seeds.iter().filter(|seed| **seed != self.cluster()).collect();
        let own = [
            ("node_id", json!(self.name)),
            ("data_dir", json!(self.data_folder())),
            ("port", json!(self.ports.http)),
            ("rtc.udp_port", json!(self.ports.udp)),
            ("rtc.tcp_port", json!(self.ports.tcp)),
            ("rtc.workers", json!(1)),
            ("cluster.port", json!(self.ports.cluster)),
            ("cluster.key_file", json!(key)),
            ("cluster.seeds", json!(seeds)),
            // Bots publish no real video, so nodes cannot compose recordings.
            ("roles", json!("room,record")),
        ];

        let own = own.into_iter().map(|(name, value)| format!("{name}={value}"));
        let settings: Vec<String> = own.chain(self.settings.iter().cloned()).collect();
        self.service.start(&settings)?;
        self.is_stopping = false;
        Ok(())
    }

    /// Process id while the node is running.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.service.pid()
    }

    /// Sends a signal to the process, if it is running.
    pub fn signal(&mut self, signal: Signal) {
        self.is_stopping |= self.pid().is_some() && matches!(signal, Signal::Kill | Signal::Terminate);
        self.service.signal(signal);
    }
}

/// String in a JSON response; empty for other values.
#[must_use]
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
