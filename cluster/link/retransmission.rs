//! The longest pause between TCP's retransmissions. By default each pause doubles, so a link stays silent for up to twice as long
//! as the network was cut, and a second cut can close it.
#![expect(unsafe_code, reason = "TCP_RTO_MAX_MS has no safe wrapper")]

use std::io;
use std::os::fd::AsRawFd;
use tokio::net::TcpStream;

/// The socket option of Linux 6.15 and later.
const TCP_RTO_MAX_MS: libc::c_int = 44;
/// The least value that Linux accepts, milliseconds.
const PAUSE_MAX_MS: libc::c_int = 1_000;

/// Limits the pause. Fails on older kernels.
pub(super) fn limit_pause(stream: &TcpStream) -> io::Result<()> {
    let value = PAUSE_MAX_MS;
    let length = size_of_val(&value) as libc::socklen_t;
    // SAFETY: the descriptor is open, and `value` has `length` bytes and outlives the call.
    let result = unsafe {
        libc::setsockopt(stream.as_raw_fd(), libc::IPPROTO_TCP, TCP_RTO_MAX_MS, (&raw const value).cast(), length)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
