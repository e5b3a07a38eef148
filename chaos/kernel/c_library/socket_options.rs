//! Socket options. Options that only tune a real kernel are accepted, and programs of BPF are refused.

use super::change_object;
use crate::kernel::{Errno, Role, Socket};
use libc::{IPPROTO_TCP, SOL_SOCKET, c_int, c_void, socklen_t};
use std::time::Duration;

/// The option of Linux 6.15 that limits the pause between retransmissions.
const TCP_RTO_MAX_MS: c_int = 44;
/// The size of a socket's buffers, as it is reported.
const BUFFER_BYTES: c_int = 32 << 20;

fn set(socket: &mut Socket, level: c_int, name: c_int, value: u32) -> Result<(), Errno> {
    let seconds = Duration::from_secs(value.into());
    let milliseconds = Duration::from_millis(value.into());
    let options = &mut socket.options;

    match (level, name) {
        (SOL_SOCKET, libc::SO_REUSEPORT) => socket.shares_port = value != 0,
        (SOL_SOCKET, libc::SO_KEEPALIVE) => options.has_keepalive = value != 0,
        (IPPROTO_TCP, libc::TCP_KEEPIDLE) => options.keepalive_idle = seconds,
        (IPPROTO_TCP, libc::TCP_KEEPINTVL) => options.keepalive_interval = seconds,
        (IPPROTO_TCP, libc::TCP_KEEPCNT) => options.keepalive_probes = value,
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout = (value != 0).then_some(milliseconds),
        (IPPROTO_TCP, TCP_RTO_MAX_MS) => options.retry_max = milliseconds,
        (SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_RCVBUF | libc::SO_SNDBUF) => {}
        (IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_NOTSENT_LOWAT) => {}
        // A machine has one address, so a datagram needs no note of its destination.
        (libc::IPPROTO_IP, libc::IP_PKTINFO | libc::IP_TOS) => {}
        _ => return Err(libc::ENOPROTOOPT),
    }
    Ok(())
}

fn get(socket: &mut Socket, level: c_int, name: c_int) -> Result<c_int, Errno> {
    match (level, name, &mut socket.role) {
        (SOL_SOCKET, libc::SO_ERROR, Role::Connection(connection)) => Ok(connection.error.take().unwrap_or(0)),
        (SOL_SOCKET, libc::SO_ERROR, _) => Ok(0),
        (SOL_SOCKET, libc::SO_ACCEPTCONN, role) => Ok(matches!(role, Role::Listener(_)).into()),
        (SOL_SOCKET, libc::SO_RCVBUF | libc::SO_SNDBUF, _) => Ok(BUFFER_BYTES),
        _ => Err(libc::ENOPROTOOPT),
    }
}

replace! {
    fn setsockopt(socket: c_int, level: c_int, name: c_int, value: *const c_void, length: socklen_t) -> c_int {
        change_object(socket, |kernel, id| {
            if length as usize != size_of::<u32>() {
                return Err(libc::ENOPROTOOPT);
            }

            // SAFETY: the value has four bytes.
            set(kernel.socket(id)?, level, name, unsafe { value.cast::<u32>().read_unaligned() })?;
            kernel.flush(id);
            Ok(())
        })
    }

    fn getsockopt(socket: c_int, level: c_int, name: c_int, target: *mut c_void, length: *mut socklen_t) -> c_int {
        change_object(socket, |kernel, id| {
            let value = get(kernel.socket(id)?, level, name)?;
            // SAFETY: each of these options is an integer.
            unsafe { target.cast::<c_int>().write_unaligned(value) };
            Ok(())
        })
    }
}
