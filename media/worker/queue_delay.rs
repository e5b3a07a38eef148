//! The time for which a datagram has waited in the receive buffer of its socket.
#![expect(unsafe_code, reason = "this ioctl has no safe wrapper")]

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Reads the arrival time of the datagram that a socket has delivered last (`linux/sockios.h`). The first call also makes the kernel
/// record these times.
const SIOCGSTAMPNS: libc::Ioctl = 0x8907;

/// The time since the arrival of the datagram that was read last; `None` if the kernel does not tell. A step of the wall clock
/// falsifies it.
pub(super) fn of_last_datagram(descriptor: i32, now: SystemTime) -> Option<Duration> {
    let mut arrival = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the kernel writes one timespec.
    let result = unsafe { libc::ioctl(descriptor, SIOCGSTAMPNS, &raw mut arrival) };
    if result != 0 {
        return None;
    }

    let arrival = Duration::new(arrival.tv_sec.try_into().ok()?, arrival.tv_nsec.try_into().ok()?);
    now.duration_since(UNIX_EPOCH + arrival).ok()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "the kernel uses the wall clock")]

    use super::*;
    use std::net::UdpSocket;
    use std::os::fd::AsRawFd;

    #[test]
    fn delay_counts_from_the_arrival_of_the_datagram_that_was_read_last() {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let send = || socket.send_to(&[0], socket.local_addr().unwrap()).unwrap();
        assert_eq!(of_last_datagram(socket.as_raw_fd(), SystemTime::now()), None);

        // The kernel starts to record arrivals a moment after the first call.
        let is_recorded = (0..100_000).any(|_| {
            let before = SystemTime::now();
            send();
            let between = SystemTime::now();
            send();

            socket.recv(&mut [0]).unwrap();
            let first = of_last_datagram(socket.as_raw_fd(), between);
            socket.recv(&mut [0]).unwrap();
            let second = of_last_datagram(socket.as_raw_fd(), between);
            first.is_some_and(|delay| between - delay >= before) && second.is_none()
        });
        assert!(is_recorded);
    }
}
