//! systemd's file descriptor store (sd_notify(3)) for one node: it keeps descriptors that a process sends before it
//! ends, and passes them to the node's next process (sd_listen_fds(3)).

use command_fds::{CommandFdExt, FdMapping, FdMappingCollision};
use parking_lot::Mutex;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use std::io::{self, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// Most descriptors in a store.
const CAPACITY: usize = 4_096;
/// Most descriptors in one message.
const PER_MESSAGE: usize = 8;
/// First descriptor number for a process (SD_LISTEN_FDS_START).
const FIRST: i32 = 3;
/// Shell script that sets LISTEN_PID to its own process id, and then becomes the node. The id does not exist earlier.
const SET_PID: &str = "LISTEN_PID=$$ exec \"$0\" \"$@\"";

/// File descriptor store of one node.
#[derive(Debug)]
pub(super) struct FdStore {
    path: PathBuf,
    socket: UnixDatagram,
    stored: Stored,
}

type Stored = Arc<Mutex<Vec<OwnedFd>>>;

impl FdStore {
    /// Creates an empty store with its socket in this folder.
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let path = folder.join("notify");
        // Socket of an earlier run.
        let _ = std::fs::remove_file(&path);
        let socket = UnixDatagram::bind(&path)?;
        let stored = Stored::default();
        let receiver = socket.try_clone()?;
        let descriptors = Arc::clone(&stored);
        std::thread::spawn(move || while handle_message(&receiver, &descriptors).is_ok_and(|bytes| bytes > 0) {});
        Ok(Self { path, socket, stored })
    }

    pub(super) fn clear(&self) {
        self.stored.lock().clear();
    }

    /// Command that starts a process with the stored descriptors.
    pub(super) fn command(&self, arguments: &[String]) -> Result<Command, FdMappingCollision> {
        let descriptors = std::mem::take(&mut *self.stored.lock());
        let mut command = if descriptors.is_empty() {
            Command::new(&arguments[0])
        } else {
            let mut command = Command::new("sh");
            command.args(["-c", SET_PID]).arg(&arguments[0]).env("LISTEN_FDS", descriptors.len().to_string());
            command
        };
        command.args(&arguments[1..]).env("NOTIFY_SOCKET", &self.path).env("FDSTORE", CAPACITY.to_string());

        let mappings = (FIRST..).zip(descriptors).map(|(child_fd, parent_fd)| FdMapping { parent_fd, child_fd });
        command.fd_mappings(mappings.collect())?;
        Ok(command)
    }
}

impl Drop for FdStore {
    fn drop(&mut self) {
        // Ends the receiving thread.
        let _ = self.socket.shutdown(Shutdown::Both);
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Handles one message; returns its length.
fn handle_message(socket: &UnixDatagram, stored: &Stored) -> io::Result<usize> {
    let mut text = [0; 1_024];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(PER_MESSAGE))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let message = recvmsg(socket, &mut [IoSliceMut::new(&mut text)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let descriptors = control.drain().flat_map(|message| match message {
        RecvAncillaryMessage::ScmRights(descriptors) => descriptors.collect(),
        _ => Vec::new(),
    });

    let text = String::from_utf8_lossy(&text[..message.bytes]);
    if text.lines().any(|line| line == "FDSTORE=1") {
        let mut stored = stored.lock();
        let room = CAPACITY.saturating_sub(stored.len());
        stored.extend(descriptors.take(room));
    } else {
        // A barrier (sd_notify_barrier(3)) ends when its descriptor is closed. FDSTOREREMOVE needs no work, because
        // descriptors leave the store with the next process.
        drop(descriptors.collect::<Vec<_>>());
    }

    Ok(message.bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::os::fd::AsFd;

    #[test]
    fn descriptors_are_passed_to_the_next_process_once() {
        let folder = std::env::temp_dir().join(format!("starling-store-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("folder");
        let fd_store = FdStore::open(&folder).expect("store");
        let arguments = |script: &str| ["sh", "-c", script].map(str::to_owned);
        let (mut ours, theirs) = io::pipe().expect("pipe");
        fd_store.stored.lock().push(theirs.as_fd().try_clone_to_owned().expect("descriptor"));
        drop(theirs);

        let script = "test \"$LISTEN_PID\" = $$ && echo $LISTEN_FDS >&3";
        let status = fd_store.command(&arguments(script)).expect("command").status().expect("process");
        let mut output = String::new();
        ours.read_to_string(&mut output).expect("the store has closed its end of the pipe");
        assert_eq!((status.success(), output.as_str()), (true, "1\n"));

        let second = fd_store.command(&arguments("echo \"$LISTEN_FDS\"")).expect("command").output().expect("process");
        std::io::stdout().write_all(&second.stderr).expect("output");
        assert_eq!(second.stdout, b"\n");

        drop(fd_store);
        std::fs::remove_dir_all(folder).expect("folder");
    }
}
