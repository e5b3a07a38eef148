//! Additional latency of a node. The veth cable of its network namespace is routed through this process, which delays
//! every frame in both directions. The kernel's own `netem` is missing on many machines.
#![expect(unsafe_code, reason = "packet sockets and TAP devices have no safe wrapper")]
#![expect(clippy::disallowed_methods, reason = "it delays frames by the clock")]

use super::namespaces::ip;
use std::collections::VecDeque;
use std::ffi::CString;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd as _, FromRawFd as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// `PACKET_VNET_HDR` of linux/if_packet.h: frames have a header with the offloads that the network card would do
/// (checksum, segmentation).
const PACKET_VNET_HDR: libc::c_int = 15;
/// `PACKET_IGNORE_OUTGOING`: the socket does not receive the frames that it sends.
const PACKET_IGNORE_OUTGOING: libc::c_int = 23;
/// Longest frame with offloads, and its header.
const FRAME_BYTES_MAX: usize = 66_000;
/// Offset of the two IPv4 addresses: after the offload header and the headers of Ethernet and IPv4.
const ADDRESSES: usize = 10 + 14 + 12;
/// Delayed frames that are stored; beyond this frames are dropped.
const FRAMES_MAX: usize = 100_000;
/// Receive buffer for times when this process gets no CPU. The default of 208 KiB holds three frames of a link
/// between nodes, and media for clients would be lost.
const BUFFER_BYTES: libc::c_int = 64 << 20;
/// Longest wait before the thread checks for its end.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Additional latency of one node, until this value is dropped.
#[derive(Debug)]
pub struct LinkDelay {
    cable: String,
    bridge: String,
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl LinkDelay {
    /// Delays every frame between a cable and a bridge in both directions, except between two addresses of `near`.
    ///
    /// # Errors
    /// The error of `ip` or of the kernel, if packet sockets or TAP devices are not available.
    pub fn start(cable: &str, bridge: &str, delay: Duration, near: Vec<Ipv4Addr>) -> io::Result<Self> {
        let tap = format!("{cable}t");
        let ends = [open_cable(cable)?, open_tap(&tap)?];

        // By default a bridge takes the lowest address of its ports. A new address would make nodes answer to the old
        // one for half a minute.
        let address = std::fs::read_to_string(format!("/sys/class/net/{bridge}/address"))?;
        ip(&format!("link set {bridge} address {}", address.trim()))?;
        ip(&format!("link set {cable} nomaster"))?;
        ip(&format!("link set {tap} master {bridge} up"))?;

        let is_over = Arc::new(AtomicBool::new(false));
        let end = Arc::clone(&is_over);
        let thread = std::thread::Builder::new().name("delay".into()).spawn(move || relay(ends, delay, &near, &end))?;
        Ok(Self { cable: cable.to_owned(), bridge: bridge.to_owned(), is_over, thread: Some(thread) })
    }
}

impl Drop for LinkDelay {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // Fails only if the thread has panicked.
            let _ = thread.join();
        }
        // The TAP device is gone with the thread; the cable may be gone with its namespace.
        let _ = ip(&format!("link set {} master {}", self.cable, self.bridge));
    }
}

/// Forwards frames to the other end when they are due. The delay is constant, so frames stay in order.
fn relay(mut ends: [File; 2], delay: Duration, near: &[Ipv4Addr], is_over: &AtomicBool) {
    let mut delayed: VecDeque<(Instant, usize, Vec<u8>)> = VecDeque::new();
    let mut buffer = vec![0; FRAME_BYTES_MAX];
    while !is_over.load(Ordering::Relaxed) {
        let wait = delayed
            .front()
            .map_or(POLL_INTERVAL, |(due, ..)| due.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
        await_frame(&ends, wait);

        for from in [0, 1] {
            while let Ok(length) = ends[from].read(&mut buffer) {
                if is_between(&buffer[..length], near) {
                    // A frame for a full device is dropped, as by network cards.
                    let _ = ends[1 - from].write(&buffer[..length]);
                } else if length > 0 && delayed.len() < FRAMES_MAX {
                    delayed.push_back((Instant::now() + delay, 1 - from, buffer[..length].to_vec()));
                }
            }
        }

        while delayed.front().is_some_and(|(due, ..)| *due <= Instant::now()) {
            if let Some((_, to, frame)) = delayed.pop_front() {
                // A frame for a full device is dropped.
                let _ = ends[to].write(&frame);
            }
        }
    }
}

/// True if both addresses of a frame are in `near`. Frames that are not IPv4 have other bytes there and do not match.
fn is_between(frame: &[u8], near: &[Ipv4Addr]) -> bool {
    let Some(ends) = frame.get(ADDRESSES..ADDRESSES + 8) else { return false };
    near.iter().any(|one| one.octets() == ends[..4]) && near.iter().any(|one| one.octets() == ends[4..])
}

fn await_frame(ends: &[File; 2], wait: Duration) {
    let mut polled = ends.each_ref().map(|end| libc::pollfd { fd: end.as_raw_fd(), events: libc::POLLIN, revents: 0 });
    let wait_ms = i32::try_from(wait.as_millis()).unwrap_or(i32::MAX).max(1);
    // SAFETY: both descriptors are open for as long as `ends` is borrowed, and the length is the array's.
    unsafe { libc::poll(polled.as_mut_ptr(), polled.len() as libc::nfds_t, wait_ms) };
}

/// Packet socket on this machine's end of a node's cable.
fn open_cable(name: &str) -> io::Result<File> {
    let every_kind = (libc::ETH_P_ALL as u16).to_be();
    // SAFETY: the call takes no pointers.
    let fd = unsafe {
        libc::socket(libc::AF_PACKET, libc::SOCK_RAW | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC, every_kind.into())
    };
    let socket = owned(fd)?;

    let options = [
        (libc::SOL_PACKET, PACKET_VNET_HDR, 1),
        (libc::SOL_PACKET, PACKET_IGNORE_OUTGOING, 1),
        (libc::SOL_SOCKET, libc::SO_RCVBUFFORCE, BUFFER_BYTES),
    ];

    for (level, option, value) in options {
        // SAFETY: `value` outlives the call, and its size is passed.
        let result = unsafe {
            libc::setsockopt(fd, level, option, (&raw const value).cast(), size_of::<libc::c_int>() as libc::socklen_t)
        };
        check(result)?;
    }

    let name = CString::new(name)?;
    // SAFETY: the name ends with a zero and outlives the call.
    let index = unsafe { libc::if_nametoindex(name.as_ptr()) };

    // SAFETY: all zeros are a valid address of this family.
    let mut address: libc::sockaddr_ll = unsafe { std::mem::zeroed() };
    address.sll_family = libc::AF_PACKET as u16;
    address.sll_protocol = every_kind;
    address.sll_ifindex = i32::try_from(index).map_err(io::Error::other)?;

    // SAFETY: the address outlives the call, and its size is passed.
    let result =
        unsafe { libc::bind(fd, (&raw const address).cast(), size_of::<libc::sockaddr_ll>() as libc::socklen_t) };
    check(result)?;
    Ok(socket)
}

/// TAP device whose frames this process reads and writes.
fn open_tap(name: &str) -> io::Result<File> {
    // SAFETY: the path ends with a zero.
    let fd = unsafe { libc::open(c"/dev/net/tun".as_ptr(), libc::O_RDWR | libc::O_NONBLOCK | libc::O_CLOEXEC) };
    let device = owned(fd)?;

    // SAFETY: all zeros are a valid request.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    for (place, byte) in request.ifr_name.iter_mut().zip(name.bytes().take(libc::IFNAMSIZ - 1)) {
        *place = byte as libc::c_char;
    }

    request.ifr_ifru.ifru_flags = (libc::IFF_TAP | libc::IFF_NO_PI | libc::IFF_VNET_HDR) as libc::c_short;
    // SAFETY: the request outlives the call and is what this ioctl reads and writes.
    check(unsafe { libc::ioctl(fd, libc::TUNSETIFF, &raw mut request) })?;
    Ok(device)
}

fn owned(fd: libc::c_int) -> io::Result<File> {
    check(fd)?;
    // SAFETY: the descriptor was just opened and has no other owner.
    Ok(unsafe { File::from_raw_fd(fd) })
}

fn check(result: libc::c_int) -> io::Result<()> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_frames_between_near_addresses_are_not_delayed() {
        let near = [Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2)];
        let frame = |from: [u8; 4], to: [u8; 4]| [&[0; ADDRESSES][..], &from, &to].concat();
        assert!(is_between(&frame([10, 0, 0, 1], [10, 0, 0, 2]), &near));
        assert!(!is_between(&frame([10, 0, 0, 1], [10, 0, 0, 254]), &near));
        assert!(!is_between(&frame([10, 0, 0, 254], [10, 0, 0, 2]), &near));
        assert!(!is_between(&[0; 30], &near) && !is_between(&frame([10, 0, 0, 1], [10, 0, 0, 2]), &[]));
    }
}
