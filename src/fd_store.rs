//! Sockets that outlive the process: the file descriptor store of the service manager keeps them for the service's next
//! process (systemd; sd_notify(3) and sd_listen_fds(3)).
#![expect(unsafe_code, reason = "inherited descriptors have no safe wrapper")]

use rustix::fs::{MemfdFlags, memfd_create};
use sd_notify::NotifyState;
use socket2::SockRef;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsFd, BorrowedFd, FromRawFd, OwnedFd};

/// Variable with the number of descriptors that the service manager stores. systemd sets it since version 254; before,
/// the unit file has to.
const CAPACITY_VARIABLE: &str = "FDSTORE";
/// Name of every descriptor in the store.
const DESCRIPTOR_NAME: &str = "starling";

/// The file descriptor store of this service.
#[derive(Clone, Copy, Debug)]
pub struct FdStore {
    /// Number of descriptors that the store holds.
    capacity: usize,
}

/// Descriptors that this process inherited from the previous one or from a socket unit.
#[derive(Debug, Default)]
pub struct Inherited {
    /// Listening sockets.
    pub listeners: Vec<TcpListener>,
    /// Connections.
    pub streams: Vec<TcpStream>,
    /// State of the connections, as the previous process recorded it.
    pub record: Option<File>,
}

impl FdStore {
    /// The store, if this process runs as a service that has one.
    #[must_use]
    pub fn of_service() -> Option<Self> {
        std::env::var_os("NOTIFY_SOCKET")?;
        let capacity = std::env::var(CAPACITY_VARIABLE).ok()?.parse().ok().filter(|capacity| *capacity > 0)?;
        Some(Self { capacity })
    }

    /// Number of descriptors that the store holds.
    #[must_use]
    pub fn capacity(self) -> usize {
        self.capacity
    }

    /// Stores the listeners, the record that `write` writes, and the connections that it returns, for the next process.
    /// Blocks until the service manager has all of them.
    ///
    /// # Errors
    /// The system's error; the next process then starts without them.
    pub fn save(
        self,
        listeners: &[OwnedFd],
        write: impl FnOnce(&mut File) -> io::Result<Vec<TcpStream>>,
    ) -> io::Result<()> {
        let mut record = File::from(memfd_create("starling-websockets", MemfdFlags::CLOEXEC)?);
        let streams = write(&mut record)?;
        let descriptors =
            listeners.iter().map(AsFd::as_fd).chain(streams.iter().map(AsFd::as_fd)).chain([record.as_fd()]);
        descriptors.into_iter().try_for_each(save_descriptor)?;
        barrier()
    }
}

fn save_descriptor(descriptor: BorrowedFd<'_>) -> io::Result<()> {
    sd_notify::notify_with_fds(&[NotifyState::FdStore, NotifyState::FdName(DESCRIPTOR_NAME)], &[descriptor])
}

/// Waits until the service manager has handled all messages: it ignores those of a process that has exited.
fn barrier() -> io::Result<()> {
    let (mut ours, theirs) = io::pipe()?;
    sd_notify::notify_with_fds(&[NotifyState::Custom("BARRIER=1")], &[theirs.as_fd()])?;
    drop(theirs);
    ours.read(&mut [0]).map(drop)
}

impl Inherited {
    /// Takes the inherited descriptors. Call it once, before anything else opens a descriptor.
    ///
    /// # Errors
    /// The service manager's variables are invalid.
    pub fn take() -> io::Result<Self> {
        // SAFETY: the service manager opened the descriptors for this process, and nothing else here owns them.
        let inherited = sd_notify::listen_fds()?.map(|number| unsafe { OwnedFd::from_raw_fd(number) }).collect();

        if FdStore::of_service().is_some() {
            // Connections would not close as long as the store has them.
            sd_notify::notify(&[NotifyState::FdStoreRemove, NotifyState::FdName(DESCRIPTOR_NAME)])?;
        }
        Ok(inherited)
    }
}

impl FromIterator<OwnedFd> for Inherited {
    fn from_iter<Descriptors: IntoIterator<Item = OwnedFd>>(descriptors: Descriptors) -> Self {
        let mut inherited = Self::default();
        for descriptor in descriptors {
            let is_listener = SockRef::from(&descriptor).is_listener();
            match is_listener {
                Ok(true) => inherited.listeners.push(descriptor.into()),
                Ok(false) => inherited.streams.push(descriptor.into()),
                Err(_) => {
                    let mut file = File::from(descriptor);
                    // The previous process left the file's offset at the end.
                    if file.rewind().is_ok() {
                        inherited.record = Some(file);
                    }
                }
            }
        }

        inherited
    }
}

/// Reports to the service manager, if there is one, that the node accepts sessions.
pub fn notify_ready() {
    notify(&[NotifyState::Ready]);
}

/// Reports to the service manager, if there is one, that the node is stopping.
pub fn notify_stopping() {
    notify(&[NotifyState::Stopping]);
}

/// Reports to the service manager, if there is one, that the node reads its configuration again. [`notify_reloaded`] has
/// to follow.
pub fn notify_reloading() {
    match NotifyState::monotonic_usec_now() {
        // Type=notify-reload requires the time.
        Ok(time) => notify(&[NotifyState::Reloading, time]),
        Err(_) => notify(&[NotifyState::Reloading]),
    }
}

/// Reports to the service manager, if there is one, the result of a reload, which `systemctl status` shows.
pub fn notify_reloaded(result: &str) {
    notify(&[NotifyState::Ready, NotifyState::Status(result)]);
}

/// Reports to the service manager, if there is one, that the node serves.
pub(crate) fn notify_watchdog() {
    notify(&[NotifyState::Watchdog]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, ?states, "cannot notify the service manager");
    }
}
