//! The kernel's buffers of a UDP socket: their sizes, and the datagrams that did not fit.
#![expect(unsafe_code, reason = "these socket options have no safe wrapper")]

use socket2::Socket;
use std::os::fd::AsRawFd;

/// Requested kernel buffer for each direction. Without CAP_NET_ADMIN the kernel caps it at `net.core.{r,w}mem_max`.
static REQUESTED_BYTES: i32 = 16 << 20;
/// Smallest buffer without a warning: 30 ms of a gigabit link.
const SUFFICIENT_BYTES: usize = 4 << 20;

/// Requests large buffers.
pub(super) fn enlarge(socket: &Socket) {
    for option in [libc::SO_RCVBUF, libc::SO_RCVBUFFORCE, libc::SO_SNDBUF, libc::SO_SNDBUFFORCE] {
        let value = (&raw const REQUESTED_BYTES).cast();
        let length = size_of::<i32>() as u32;
        // SAFETY: the option value is a four-byte integer, as all options demand. Failure of a forced form (no CAP_NET_ADMIN)
        // leaves the capped size of the plain form.
        unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, option, value, length) };
    }
}

/// Logs a warning if the kernel has granted only small buffers.
pub(super) fn warn_if_small(socket: &Socket) {
    // The kernel reports twice the granted size (socket(7)).
    let [rmem_max, wmem_max] = [socket.recv_buffer_size(), socket.send_buffer_size()].map(|size| size.unwrap_or(0) / 2);
    if rmem_max.min(wmem_max) < SUFFICIENT_BYTES {
        tracing::warn!(
            rmem_max,
            wmem_max,
            "UDP buffers are small, so a busy node loses packets; run `sysctl -w net.core.rmem_max={REQUESTED_BYTES} \
             net.core.wmem_max={REQUESTED_BYTES}` on the machine and restart the node"
        );
    }
}

/// Number of datagrams that the kernel has dropped instead of queueing them at this socket.
pub(super) fn receive_drops(socket: &Socket) -> u32 {
    let mut values = [0_u32; libc::SK_MEMINFO_DROPS as usize + 1];
    let mut length = size_of_val(&values) as u32;

    // SAFETY: the kernel writes at most `length` bytes. After a failure the values stay zero.
    unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_MEMINFO,
            values.as_mut_ptr().cast(),
            &raw mut length,
        )
    };

    values[libc::SK_MEMINFO_DROPS as usize]
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;

    #[test]
    fn datagrams_beyond_the_receive_buffer_are_counted() {
        let [sender, receiver] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        let address = receiver.local_addr().unwrap();
        let receiver = Socket::from(receiver);
        receiver.set_recv_buffer_size(1).unwrap();
        assert_eq!(receive_drops(&receiver), 0);
        for _ in 0..100 {
            sender.send_to(&[0; 1_200], address).unwrap();
        }
        assert!((1..100).contains(&receive_drops(&receiver)));
    }
}
