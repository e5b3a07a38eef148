//! Nodes as processes of this machine, each in a network namespace if that is possible.
#![expect(unsafe_code, reason = "kill(2) has no safe wrapper")]

use super::delay::LinkDelay;
use super::fd_store::FdStore;
use super::launcher::Process;
use super::namespaces::{self, DropRule, Namespaces, run};
use super::platform::{Lasting, Platform, Service, Signal};
use super::throttling::Throttling;
use crate::history::ResourceUsage;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// Size of a node's disk in a network namespace.
const DISK: &str = "256m";
/// Source of a preloaded library that delays `fsync`; in C, because it replaces functions of the C library.
const SLOW_DISK: &str = include_str!("slow_disk.c");
/// Name of the file that fills the disk.
const FILLER: &str = "ballast";

/// The platform of real processes.
#[derive(Debug)]
pub struct RealMachines {
    binary: PathBuf,
    namespaces: Option<Namespaces>,
    /// Path of libfaketime.
    faketime: Option<PathBuf>,
}

impl RealMachines {
    /// Runs this `starling` binary on loopback addresses.
    ///
    /// # Errors
    /// If the path is empty.
    pub fn new(binary: &Path) -> io::Result<Self> {
        Ok(Self { binary: std::path::absolute(binary)?, namespaces: None, faketime: None })
    }

    /// Gives each of so many machines a network namespace and a disk.
    ///
    /// # Errors
    /// The error of `ip`.
    pub fn add_network(&mut self, machines: usize) -> io::Result<()> {
        self.namespaces = Some(Namespaces::open(machines)?);
        Ok(())
    }

    /// Runs nodes with libfaketime, if it is installed, so that their wall clocks can be changed.
    pub fn add_clocks(&mut self) {
        self.faketime = faketime();
    }
}

impl Platform for RealMachines {
    fn has_network(&self) -> bool {
        self.namespaces.is_some()
    }

    fn write_cluster_key(&self, file: File) -> io::Result<()> {
        let status = Command::new(&self.binary).arg("cluster-key").stdout(file).status()?;
        if status.success() { Ok(()) } else { Err(io::Error::other(format!("cluster-key ended with {status}"))) }
    }

    fn install(&self, machine: usize, folder: &Path, is_duplicate: bool) -> io::Result<Box<dyn Service>> {
        let mut command = if self.has_network() { Namespaces::prefix(machine).to_vec() } else { Vec::new() };
        command.extend([self.binary.display().to_string(), "--dev".into(), "--test-switches".into()]);
        let service = RealService {
            command,
            folder: folder.to_owned(),
            has_disk: self.has_network() && !is_duplicate,
            faketime: self.faketime.clone(),
            slow_disk_library: slow_disk_library(folder.parent().unwrap_or(folder))?,
            fd_store: (!is_duplicate).then(|| FdStore::open(folder)).transpose()?,
            child: None,
        };

        if service.has_disk {
            let data_folder = service.data_folder().display().to_string();
            run(&["mount", "-t", "tmpfs", "-o", &format!("size={DISK}"), "starling-chaos", &data_folder])?;
        }
        service.set_clock(0)?;
        Ok(Box::new(service))
    }

    fn set_drop_rules(&self, machine: usize, rules: &[DropRule]) -> io::Result<()> {
        self.namespaces.as_ref().map_or(Ok(()), |namespaces| namespaces.set_drop_rules(machine, rules))
    }

    fn delay(&self, machine: usize, delay: Duration) -> io::Result<Lasting> {
        Ok(Box::new(LinkDelay::start(&namespaces::cable(machine), namespaces::BRIDGE, delay, Vec::new())?))
    }
}

#[derive(Debug)]
struct RealService {
    /// The command line without the settings.
    command: Vec<String>,
    folder: PathBuf,
    has_disk: bool,
    faketime: Option<PathBuf>,
    /// Path of the library that delays `fsync`.
    slow_disk_library: PathBuf,
    fd_store: Option<FdStore>,
    child: Option<Process>,
}

impl RealService {
    fn data_folder(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn sync_delay_file(&self) -> PathBuf {
        self.folder.join("disk")
    }

    fn clock(&self) -> PathBuf {
        self.folder.join("clock")
    }

    /// Path of the log of all its processes.
    fn log(&self) -> PathBuf {
        self.folder.join("node.log")
    }
}

impl Service for RealService {
    fn start(&mut self, settings: &[String]) -> io::Result<()> {
        let mut arguments = self.command.clone();
        arguments.extend(settings.iter().map(|setting| format!("--set={setting}")));
        arguments.extend(std::env::var("STARLING_TEST_LOG").map(|level| format!("--set=logging.level={level}")));

        let mut log = OpenOptions::new().create(true).append(true).open(self.log())?;
        writeln!(log, "--- starts")?;

        let mut command = match &self.fd_store {
            Some(fd_store) => fd_store.command(&arguments).map_err(io::Error::other)?,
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
        Ok(())
    }

    fn empty_fd_store(&self) {
        self.fd_store.iter().for_each(FdStore::clear);
    }

    fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(|child| child.0.id())
    }

    fn take_exit_status(&mut self) -> Option<String> {
        let status = self.child.as_mut()?.0.try_wait().ok()??;
        self.child = None;
        Some(status.to_string())
    }

    fn signal(&mut self, signal: Signal) {
        let Some(pid) = self.pid().and_then(|pid| i32::try_from(pid).ok()) else { return };
        let number = match signal {
            Signal::Kill => libc::SIGKILL,
            Signal::Terminate => libc::SIGTERM,
            Signal::Pause => libc::SIGSTOP,
            Signal::Continue => libc::SIGCONT,
        };

        // SAFETY: the process is a child that has not been waited for, so the number is still its own.
        unsafe { libc::kill(pid, number) };
    }

    fn throttle(&self) -> Option<Lasting> {
        Some(Box::new(Throttling::start(self.pid()?)?))
    }

    fn set_clock(&self, seconds: i32) -> io::Result<()> {
        if seconds != 0 && self.faketime.is_none() {
            return Err(io::Error::other("clock jumps need libfaketime (Debian package libfaketime)"));
        }
        fs::write(self.clock(), format!("{seconds:+}"))
    }

    fn slow_disk(&self, sync_ms: u32) -> io::Result<()> {
        fs::write(self.sync_delay_file(), sync_ms.to_string())
    }

    fn set_disk_full(&self, is_full: bool) -> io::Result<()> {
        let path = self.data_folder().join(FILLER);
        if !is_full {
            // The file is gone if the node started without its data folder meanwhile.
            let _ = fs::remove_file(path);
            return Ok(());
        }

        let mut filler = File::create(path)?;
        // Each piece is written until the disk is full.
        for piece in [vec![0; 1 << 20], vec![0; 4_096], vec![0]] {
            while filler.write_all(&piece).is_ok() {}
        }
        Ok(())
    }

    fn resource_usage(&self) -> Option<ResourceUsage> {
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

    fn panics(&self) -> Vec<String> {
        let log = fs::read(self.log()).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        log.lines().filter(|line| line.contains("panicked at")).map(str::to_owned).collect()
    }
}

impl Drop for RealService {
    fn drop(&mut self) {
        // The process has to end before its disk is unmounted.
        self.child = None;
        if self.has_disk {
            let _ = run(&["umount", &self.data_folder().display().to_string()]);
        }
    }
}

/// Compiles the library that replaces the C library's `fsync`. Rust needs a C compiler for linking, so one is
/// installed.
fn slow_disk_library(folder: &Path) -> io::Result<PathBuf> {
    let source = folder.join("slow_disk.c");
    let library = folder.join("slow_disk.so");
    if !library.exists() {
        fs::write(&source, SLOW_DISK)?;
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library).arg(&source).arg("-ldl");
        let status = compiler.status()?;
        if !status.success() {
            return Err(io::Error::other(format!("cc ended with {status}")));
        }
    }

    Ok(library)
}

/// Path of Debian's libfaketime for multi-threaded programs.
fn faketime() -> Option<PathBuf> {
    let folders = ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu", "/usr/lib"];
    folders.iter().map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1")).find(|library| library.exists())
}
