//! One node: it keeps its name, ports and data folder over restarts of its process.
#![expect(unsafe_code, reason = "kill(2) has no safe wrapper")]

use super::fd_store::FdStore;
use super::launcher::{Ports, Process};
use super::namespaces::{CLUSTER_PORT, MEDIA_PORT, Namespaces, address, run};
use super::{TestbedError, TestbedOptions};
use crate::history::ResourceUsage;
use serde_json::Value;
use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

/// HTTP port of a node that has a network of its own.
const HTTP_PORT: u16 = 7880;

/// Offset from a node's ports to those of its duplicate.
const DUPLICATE_PORT_OFFSET: u16 = 100;
/// Size of a node's disk in a network namespace.
const DISK: &str = "256m";
/// Source of a preloaded library that delays `fsync`; in C, because it replaces functions of the C library.
const SLOW_DISK: &str = include_str!("slow_disk.c");
/// Name of the file that fills the disk.
const FILLER: &str = "ballast";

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

/// One node.
#[derive(Debug)]
pub struct Node {
    /// Node name.
    pub name: String,
    number: usize,
    has_namespace: bool,
    /// Path of libfaketime.
    faketime: Option<PathBuf>,
    /// Path of the library that delays `fsync`.
    slow_disk_library: PathBuf,
    folder: PathBuf,
    settings: Vec<String>,
    ports: Ports,
    /// Service manager of the node; a duplicate has none.
    fd_store: Option<FdStore>,
    child: Option<Process>,
    /// The running process was signaled to stop, or killed.
    pub is_stopping: bool,
}

impl Node {
    /// Creates a node without starting it.
    ///
    /// # Errors
    /// If no port is free or the folder cannot be created.
    pub fn new(number: usize, options: &TestbedOptions) -> Result<Self, TestbedError> {
        let name = format!("n{}", number + 1);
        let folder = options.folder.join(&name);
        let has_namespace = options.has_network;
        let ports = if has_namespace { Ports::in_namespace(number, 0) } else { Ports::free()? };
        let faketime = options.has_clocks.then(faketime).flatten();
        let slow_disk_library = slow_disk_library(&options.folder)?;
        let settings = options.settings.clone();

        fs::create_dir_all(&folder)?;
        let fd_store = Some(FdStore::open(&folder)?);
        let child = None;
        let is_stopping = false;
        let node = Self {
            name,
            number,
            has_namespace,
            faketime,
            slow_disk_library,
            folder,
            settings,
            ports,
            fd_store,
            child,
            is_stopping,
        };
        fs::create_dir_all(node.data_folder())?;

        if has_namespace {
            let data_folder = node.data_folder().display().to_string();
            run(&["mount", "-t", "tmpfs", "-o", &format!("size={DISK}"), "starling-chaos", &data_folder])?;
        }
        node.set_clock(0)?;
        Ok(node)
    }

    /// Creates a duplicate with the node's saved name, boot counter and member list: at the address of `place`, which
    /// has shut down, or at an address of its own.
    ///
    /// # Errors
    /// If no port is free or the folder cannot be created.
    pub fn duplicate(&self, place: Option<&Self>) -> Result<Self, TestbedError> {
        let ports = match place {
            Some(place) => place.ports.clone(),
            None if self.has_namespace => Ports::in_namespace(self.number, DUPLICATE_PORT_OFFSET),
            None => Ports::free()?,
        };

        let duplicate = Self {
            name: self.name.clone(),
            number: place.unwrap_or(self).number,
            has_namespace: self.has_namespace,
            faketime: self.faketime.clone(),
            slow_disk_library: self.slow_disk_library.clone(),
            folder: self.folder.join("twin"),
            settings: self.settings.clone(),
            ports,
            fd_store: None,
            child: None,
            is_stopping: false,
        };
        fs::create_dir_all(duplicate.data_folder())?;

        for file in ["node.json", "members.json"] {
            // A node that started without its data folder may not have saved its members yet.
            let _ = fs::copy(self.data_folder().join(file), duplicate.data_folder().join(file));
        }
        duplicate.set_clock(0)?;
        Ok(duplicate)
    }

    /// Sets the duration of each `fsync` on the node's disk.
    ///
    /// # Errors
    /// If the file with the duration cannot be written.
    pub fn slow_disk(&self, sync_ms: u32) -> Result<(), TestbedError> {
        Ok(fs::write(self.sync_delay_file(), sync_ms.to_string())?)
    }

    fn sync_delay_file(&self) -> PathBuf {
        self.folder.join("disk")
    }

    /// Data folder.
    pub(super) fn data_folder(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn clock(&self) -> PathBuf {
        self.folder.join("clock")
    }

    /// Sets the offset of the node's wall clock.
    ///
    /// # Errors
    /// If the file with the offset cannot be written, or libfaketime is missing.
    pub fn set_clock(&self, seconds: i32) -> Result<(), TestbedError> {
        if seconds != 0 && self.faketime.is_none() {
            return Err(std::io::Error::other("clock jumps need libfaketime (Debian package libfaketime)").into());
        }
        Ok(fs::write(self.clock(), format!("{seconds:+}"))?)
    }

    /// Fills the node's disk.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn fill_disk(&self) -> Result<(), TestbedError> {
        let mut filler = File::create(self.data_folder().join(FILLER))?;
        // Each piece is written until the disk is full.
        for piece in [vec![0; 1 << 20], vec![0; 4_096], vec![0]] {
            while filler.write_all(&piece).is_ok() {}
        }
        Ok(())
    }

    /// Frees the disk again.
    pub fn clear_disk(&self) {
        // The file is gone if the node started without its data folder meanwhile.
        let _ = fs::remove_file(self.data_folder().join(FILLER));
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

    /// Path of the log of all its processes.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.folder.join("node.log")
    }

    /// Starts the process, with an empty data folder unless `keep_data` is set.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start(&mut self, binary: &Path, key: &Path, seeds: &[String], keep_data: bool) -> Result<(), TestbedError> {
        let data_folder = self.data_folder();
        if !keep_data {
            // A mounted disk cannot be removed, but its files are.
            let _ = fs::remove_dir_all(&data_folder);
        }

        let log = self.log_file()?;
        let mut arguments: Vec<String> =
            if self.has_namespace { Namespaces::prefix(self.number).to_vec() } else { Vec::new() };
        arguments.push(binary.display().to_string());
        arguments.extend(self.ports.flags());
        arguments.extend(["--test-switches".into(), format!("--node-id={}", self.name)]);
        arguments.push(format!("--data-dir={}", data_folder.display()));
        arguments.push(format!("--cluster-key-file={}", key.display()));
        arguments.push(format!("--cluster-port={}", self.ports.cluster));
        arguments.push("--set=rtc.workers=1".into());

        // Bots publish no real video, so nodes cannot compose recordings.
        arguments.push("--roles=room,record".into());
        arguments.extend(self.settings.iter().map(|setting| format!("--set={setting}")));
        arguments.extend(std::env::var("STARLING_TEST_LOG").map(|level| format!("--set=logging.level={level}")));
        if self.has_namespace {
            arguments.push(format!("--bind={}", self.ports.ip));
        }

        arguments.extend(seeds.iter().filter(|seed| **seed != self.cluster()).map(|seed| format!("--seed={seed}")));
        let mut command = match &self.fd_store {
            Some(fd_store) => fd_store.command(&arguments).map_err(std::io::Error::other)?,
            None => {
                let mut command = Command::new(&arguments[0]);
                command.args(&arguments[1..]);
                command
            }
        };

        let mut libraries = self.slow_disk_library.display().to_string();
        command.env("STARLING_CHAOS_DISK", self.sync_delay_file());
        if let Some(library) = &self.faketime {
            libraries += &format!(":{}", library.display());
            // libfaketime reads the file again each second.
            command.env("FAKETIME_TIMESTAMP_FILE", self.clock());
            command.env("FAKETIME_CACHE_DURATION", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }

        command.env("LD_PRELOAD", libraries);
        command.env("RUST_BACKTRACE", "1").current_dir(&self.folder).stdin(Stdio::null());
        self.child = Some(Process(command.stdout(log.try_clone()?).stderr(log).spawn()?));
        self.is_stopping = false;
        Ok(())
    }

    fn log_file(&self) -> std::io::Result<File> {
        let mut log = OpenOptions::new().create(true).append(true).open(self.log())?;
        writeln!(log, "--- starts")?;
        Ok(log)
    }

    /// Process id while the node is running.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(|child| child.0.id())
    }

    /// Exit status, once after the process has ended.
    pub fn take_exit_status(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.0.try_wait().ok()??;
        self.child = None;
        Some(status)
    }

    /// Sends a signal to the process, if it is running.
    pub fn signal(&mut self, signal: Signal) {
        let Some(pid) = self.pid().and_then(|pid| i32::try_from(pid).ok()) else { return };
        let number = match signal {
            Signal::Kill => libc::SIGKILL,
            Signal::Terminate => libc::SIGTERM,
            Signal::Pause => libc::SIGSTOP,
            Signal::Continue => libc::SIGCONT,
        };

        self.is_stopping |= matches!(signal, Signal::Kill | Signal::Terminate);
        // SAFETY: the process is a child that has not been waited for, so the number is still its own.
        unsafe { libc::kill(pid, number) };
    }

    /// Resource usage of the process, without its actors, which only the admin API can count.
    #[must_use]
    pub fn resource_usage(&self) -> Option<ResourceUsage> {
        let pid = self.pid()?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        let memory_kb = line.split_whitespace().next()?.parse().ok()?;
        // A descriptor that is closed meanwhile has no target.
        let files = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten().map(|file| fs::read_link(file.path()));
        let files: Vec<bool> = files.map(|to| to.is_ok_and(|to| to.to_string_lossy().starts_with("socket:"))).collect();
        let sockets = files.iter().filter(|is_socket| **is_socket).count() as u64;
        Some(ResourceUsage { memory_kb, files: files.len() as u64, sockets, actors: 0 })
    }

    /// Lines of the log about panics.
    #[must_use]
    pub fn panics(&self) -> Vec<String> {
        let log = fs::read(self.log()).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        log.lines().filter(|line| line.contains("panicked at")).map(str::to_owned).collect()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process has to end before its disk is unmounted.
        self.child = None;
        if self.has_namespace {
            // Fails for a duplicate, which has no mounted disk.
            let _ = run(&["umount", &self.data_folder().display().to_string()]);
        }
    }
}

impl Ports {
    fn in_namespace(node: usize, offset: u16) -> Self {
        let http = HTTP_PORT + offset;
        let cluster = CLUSTER_PORT + offset;
        let udp = MEDIA_PORT + offset;
        Self { ip: address(node), http, cluster, udp, tcp: udp - 1 }
    }
}

/// Compiles the library that replaces the C library's `fsync`. Rust needs a C compiler for linking, so one is
/// installed.
fn slow_disk_library(folder: &Path) -> std::io::Result<PathBuf> {
    let source = folder.join("slow_disk.c");
    let library = folder.join("slow_disk.so");
    if !library.exists() {
        fs::write(&source, SLOW_DISK)?;
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library).arg(&source).arg("-ldl");
        let status = compiler.status()?;
        if !status.success() {
            return Err(std::io::Error::other(format!("cc ended with {status}")));
        }
    }

    Ok(library)
}

/// Path of Debian's libfaketime for multi-threaded programs.
pub(super) fn faketime() -> Option<PathBuf> {
    let folders = ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu", "/usr/lib"];
    folders.iter().map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1")).find(|library| library.exists())
}

/// String in a JSON response; empty for other values.
#[must_use]
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
