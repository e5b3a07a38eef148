//! Pauses a process for most of each period.
#![expect(unsafe_code, reason = "pidfd_send_signal(2) has no safe wrapper")]

use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Time for which a throttled process is paused.
pub const THROTTLE_PAUSE: Duration = Duration::from_millis(75);
/// Time for which it runs between two pauses.
pub const THROTTLE_RUN: Duration = Duration::from_millis(25);

/// The process is throttled until this value is dropped.
#[derive(Debug)]
pub(super) struct Throttling {
    _stop: mpsc::Sender<()>,
}

impl Throttling {
    /// `None` if the process has ended.
    pub(super) fn start(pid: u32) -> Option<Self> {
        // Unlike its number, the descriptor never stands for another process.
        let process = File::open(format!("/proc/{pid}")).ok()?;
        let (stop, stopped) = mpsc::channel();
        let signal_and_wait = move |signal: libc::c_int, time| {
            // SAFETY: the descriptor is open, and the call accepts a null pointer.
            unsafe {
                libc::syscall(libc::SYS_pidfd_send_signal, process.as_raw_fd(), signal, std::ptr::null::<()>(), 0)
            };
            stopped.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
        };

        std::thread::spawn(move || {
            while signal_and_wait(libc::SIGCONT, THROTTLE_RUN) {
                signal_and_wait(libc::SIGSTOP, THROTTLE_PAUSE);
            }
        });

        Some(Self { _stop: stop })
    }
}
