//! One UDP socket that reads and writes in batches (recvmmsg, and sendmmsg with UDP_SEGMENT). Linux only.
#![expect(unsafe_code, reason = "batched datagram calls have no safe wrapper")]

use crate::worker::control_message::{self, ControlBuffer};
use crate::worker::{feedback_socket, socket_buffers, source_filter};
use std::io;
use std::mem::MaybeUninit;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::sync::{Arc, Weak};

/// Datagrams read per system call.
pub(crate) const RECEIVE_BATCH: usize = 64;
/// Largest datagram received in bytes, above the usual MTU of 1500. Longer ones are truncated, and fail authentication.
pub(crate) const DATAGRAM_BYTES_MAX: usize = 2048;
/// Messages per `sendmmsg` call.
const SEND_BATCH: usize = 64;

/// A remote address in the kernel's format, so that no packet needs a conversion.
#[derive(Clone, Copy)]
pub(crate) struct RawAddress {
    storage: libc::sockaddr_in6,
    length: u8,
}

impl std::fmt::Debug for RawAddress {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{:?}", self.address())
    }
}

impl PartialEq for RawAddress {
    fn eq(&self, other: &Self) -> bool {
        self.length == other.length && self.bytes() == other.bytes()
    }
}

impl RawAddress {
    /// Converts a socket address to the kernel's format.
    pub(crate) fn new(address: SocketAddr) -> Self {
        // SAFETY: sockaddr_in6 is plain data; all-zero is a valid value.
        let mut storage: libc::sockaddr_in6 = unsafe { std::mem::zeroed() };
        let length = match address {
            SocketAddr::V4(v4) => {
                let name = libc::sockaddr_in {
                    sin_family: libc::AF_INET as u16,
                    sin_port: v4.port().to_be(),
                    sin_addr: libc::in_addr { s_addr: u32::from_ne_bytes(v4.ip().octets()) },
                    sin_zero: [0; 8],
                };
                // SAFETY: sockaddr_in (16 bytes) fits into sockaddr_in6 (28 bytes); both are plain data.
                unsafe { std::ptr::copy_nonoverlapping((&raw const name).cast::<u8>(), (&raw mut storage).cast(), 16) };
                16
            }
            SocketAddr::V6(v6) => {
                storage.sin6_family = libc::AF_INET6 as u16;
                storage.sin6_port = v6.port().to_be();
                storage.sin6_addr.s6_addr = v6.ip().octets();
                storage.sin6_scope_id = v6.scope_id();
                28
            }
        };
        Self { storage, length }
    }

    fn bytes(&self) -> &[u8] {
        // SAFETY: `length` is 16 or 28, never above the size of sockaddr_in6, and every byte is initialised.
        unsafe { std::slice::from_raw_parts((&raw const self.storage).cast(), usize::from(self.length)) }
    }

    /// Converts the address back.
    pub(crate) fn address(&self) -> SocketAddr {
        let bytes = self.bytes();
        let port = u16::from_be_bytes([bytes[2], bytes[3]]);
        if self.length == 16 {
            return SocketAddr::from(([bytes[4], bytes[5], bytes[6], bytes[7]], port));
        }
        let address = std::net::Ipv6Addr::from(self.storage.sin6_addr.s6_addr);
        SocketAddr::V6(std::net::SocketAddrV6::new(address, port, 0, self.storage.sin6_scope_id))
    }
}

/// One message of a batch: `count` datagrams of `segment` bytes (the last may be shorter), consecutive in the arena.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Message {
    pub(crate) to: RawAddress,
    pub(crate) offset: usize,
    pub(crate) length: usize,
    pub(crate) segment: usize,
    pub(crate) count: usize,
}

/// Result of sending a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SendOutcome {
    /// Messages accepted by the kernel.
    pub(crate) sent: usize,
    /// Whether the first unsent message has several datagrams and must be split.
    pub(crate) split: bool,
    /// Whether the kernel or the device does not support segmentation on this socket.
    pub(crate) segmentation_refused: bool,
    /// Whether the socket's send buffer is full.
    pub(crate) is_full: bool,
}

/// Receive buffers of one worker, shared by its sockets. The kernel's descriptions of them are written once; writing all 64
/// for each call took longer than the call.
pub(crate) struct ReceiveBuffers {
    /// Never resized: `headers` point into the slots.
    slots: Vec<ReceiveSlot>,
    headers: Vec<libc::mmsghdr>,
    /// Number of headers that the last call has changed.
    used: usize,
}

// SAFETY: all pointers refer to the heap memory of `slots`, which moves to the other thread with them.
unsafe impl Send for ReceiveBuffers {}

/// Memory for one received datagram.
#[derive(Clone, Copy)]
struct ReceiveSlot {
    vector: libc::iovec,
    name: libc::sockaddr_in6,
    control: ControlBuffer,
    bytes: [u8; DATAGRAM_BYTES_MAX],
}

impl ReceiveBuffers {
    pub(crate) fn new() -> Self {
        // SAFETY: both types are plain data; all-zero is a valid value.
        let (slot, header) = unsafe { (std::mem::zeroed(), std::mem::zeroed()) };
        Self { slots: vec![slot; RECEIVE_BATCH], headers: vec![header; RECEIVE_BATCH], used: RECEIVE_BATCH }
    }

    /// Prepares the headers that the last call has used. Only their slots were borrowed since.
    fn reset(&mut self) {
        for (index, header) in self.headers.iter_mut().enumerate().take(std::mem::take(&mut self.used)) {
            let header = &mut header.msg_hdr;
            let slot = self.slots.as_mut_ptr().wrapping_add(index);

            // SAFETY: there is a slot for each header.
            unsafe {
                (*slot).vector = libc::iovec { iov_base: (&raw mut (*slot).bytes).cast(), iov_len: DATAGRAM_BYTES_MAX };
                header.msg_iov = &raw mut (*slot).vector;
                header.msg_name = (&raw mut (*slot).name).cast();
                header.msg_control = (&raw mut (*slot).control).cast();
            }

            header.msg_iovlen = 1;
            header.msg_namelen = size_of::<libc::sockaddr_in6>() as u32;
            header.msg_controllen = size_of::<ControlBuffer>();
        }
    }

    /// Returns the local address to which the datagram at `index` was sent; `None` if it is the socket's own.
    pub(crate) fn destination(&self, index: usize) -> Option<IpAddr> {
        // SAFETY: the header is as `recvmmsg` left it, and its control buffer is part of `self`.
        unsafe { control_message::destination(&self.headers[..self.used][index].msg_hdr) }
    }

    /// Returns the datagram at `index` of the last batch and its source address; `None` for an unknown address family.
    pub(crate) fn datagram(&mut self, index: usize) -> Option<(SocketAddr, &mut [u8])> {
        let header = &self.headers[..self.used][index];
        // SAFETY: there is a slot for each header. Indexing would borrow all slots, and invalidate the headers' pointers.
        let slot = unsafe { &mut *self.slots.as_mut_ptr().add(index) };
        let storage = slot.name;
        let length = match i32::from(storage.sin6_family) {
            libc::AF_INET => 16,
            libc::AF_INET6 => 28,
            _ => return None,
        };
        let from = RawAddress { storage, length }.address();

        Some((from, &mut slot.bytes[..(header.msg_len as usize).min(DATAGRAM_BYTES_MAX)]))
    }
}

/// The two receive queues of a [`BatchSocket`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Inbox {
    /// All datagrams that do not go to the other queue.
    Media,
    /// Transport-wide feedback, if there is a feedback socket.
    Feedback,
}

/// A bound, non-blocking UDP socket.
#[derive(Debug)]
pub(crate) struct BatchSocket {
    socket: Arc<socket2::Socket>,
    feedback: Option<socket2::Socket>,
    local: SocketAddr,
    segmentation: bool,
    /// Source address of sent datagrams, if the socket is bound to all addresses; `None` = chosen by the route.
    source: Option<IpAddr>,
    /// Whether the socket belongs to another worker.
    is_shared: bool,
    has_source_filter: bool,
}

impl BatchSocket {
    /// Binds a socket; port 0 selects any free port.
    pub(crate) fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = open(address)?;
        socket.bind(&address.into())?;
        let local = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Self {
            socket: Arc::new(socket),
            feedback: None,
            local,
            segmentation: true,
            source: None,
            is_shared: false,
            has_source_filter: false,
        })
    }

    /// Adds a socket for transport-wide feedback. If the kernel refuses it, feedback arrives with the media.
    pub(crate) fn with_feedback_socket(self) -> Self {
        let bind = |feedback| feedback_socket::bind_beside(&self.socket, &feedback).map(|()| feedback);
        let feedback = open(self.local).and_then(bind).inspect_err(|error| {
            tracing::debug!(address = %self.local, %error, "transport-wide feedback has no socket of its own");
        });
        Self { feedback: feedback.ok(), ..self }
    }

    /// Whether the kernel has accepted the feedback socket, and with it a steering program.
    pub(crate) fn has_feedback_socket(&self) -> bool {
        self.feedback.is_some()
    }

    /// Returns this socket and further ones at its address, one for each worker. With feedback sockets, the first worker receives
    /// all datagrams until a steering program is attached. Without them, the kernel chooses a worker by a hash of the addresses.
    pub(crate) fn into_group(self, workers: usize) -> io::Result<Vec<Self>> {
        let join = || -> io::Result<socket2::Socket> {
            self.socket.set_reuse_port(true)?;
            let socket = open(self.local)?;
            socket.set_reuse_port(true)?;
            socket.bind(&self.local.into())?;
            Ok(socket)
        };

        // The steering program depends on the order of binding.
        let member = |_| -> io::Result<Self> {
            let socket = Arc::new(join()?);
            Ok(Self { socket, feedback: self.has_feedback_socket().then(join).transpose()?, ..self.duplicate() })
        };
        let mut sockets = (1..workers).map(member).collect::<io::Result<Vec<Self>>>()?;
        sockets.insert(0, self);

        Ok(sockets)
    }

    /// Returns a second handle of the same socket, with which another worker can send.
    pub(crate) fn share(&self) -> Self {
        Self { is_shared: true, ..self.duplicate() }
    }

    /// Returns a handle that does not keep the socket open.
    pub(crate) fn downgrade(&self) -> Weak<socket2::Socket> {
        Arc::downgrade(&self.socket)
    }

    /// Sends from `source` by default, if the socket is bound to all addresses and this is one of the machine. ICE checks with
    /// which a node begins then come from the address that clients know, and pass their NATs.
    pub(crate) fn prefer_source(&mut self, source: IpAddr) {
        if self.local.ip().is_unspecified() && std::net::UdpSocket::bind((source, 0)).is_ok() {
            self.source = Some(source);
        }
    }

    /// Returns a handle of this socket, which is bound to all addresses, that sends from one of them.
    pub(crate) fn with_source(&self, source: IpAddr) -> Self {
        let local = SocketAddr::new(source, self.local.port());
        Self { local, source: Some(source), ..self.duplicate() }
    }

    fn duplicate(&self) -> Self {
        Self { socket: Arc::clone(&self.socket), feedback: None, ..*self }
    }

    /// Whether the socket belongs to another worker.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared
    }

    pub(crate) fn local(&self) -> SocketAddr {
        self.local
    }

    pub(crate) fn descriptor(&self) -> i32 {
        self.socket.as_raw_fd()
    }

    /// Returns the descriptor of a receive queue; -1, which `ppoll` ignores, if the socket does not have it.
    pub(crate) fn descriptor_of(&self, inbox: Inbox) -> i32 {
        match inbox {
            Inbox::Media => self.descriptor(),
            Inbox::Feedback => self.feedback.as_ref().map_or(-1, AsRawFd::as_raw_fd),
        }
    }

    /// Has the kernel drop datagrams from all other addresses, in both receive queues.
    pub(crate) fn accept_only_from(&mut self, sources: &[Ipv4Addr]) -> io::Result<()> {
        self.has_source_filter = true;
        let mut sockets = std::iter::once(&*self.socket).chain(&self.feedback);
        sockets.try_for_each(|socket| source_filter::accept_only_from(socket.as_raw_fd(), sources))
    }

    /// Number of datagrams that did not fit into the receive buffer for media. It is 0 with a source filter, because the kernel
    /// counts refused datagrams as drops too.
    pub(crate) fn receive_drops(&self) -> u32 {
        if self.has_source_filter { 0 } else { socket_buffers::receive_drops(&self.socket) }
    }

    pub(crate) fn warn_of_small_buffers(&self) {
        socket_buffers::warn_if_small(&self.socket);
    }

    pub(crate) fn is_ipv4(&self) -> bool {
        matches!(self.local.ip(), IpAddr::V4(_))
    }

    /// Whether several datagrams may share one message.
    pub(crate) fn segments(&self) -> bool {
        self.segmentation
    }

    /// Stops using segmented messages on this socket.
    pub(crate) fn disable_segmentation(&mut self) {
        self.segmentation = false;
    }

    /// Sends one datagram outside any batch.
    pub(crate) fn send_one(&self, to: SocketAddr, datagram: &[u8]) {
        // The caller repeats start-up requests, so a lost one does no harm.
        let _ = self.socket.send_to(datagram, &to.into());
    }

    /// Reads a batch. Returns the number of datagrams.
    pub(crate) fn receive(&self, inbox: Inbox, buffers: &mut ReceiveBuffers) -> usize {
        buffers.reset();
        let headers = buffers.headers.as_mut_ptr();
        let count = RECEIVE_BATCH as u32;
        // SAFETY: the headers point into `buffers`, which outlives the call, and have the lengths of the pointed-to arrays.
        let count = unsafe {
            libc::recvmmsg(self.descriptor_of(inbox), headers, count, libc::MSG_DONTWAIT, std::ptr::null_mut())
        };
        buffers.used = usize::try_from(count).unwrap_or(0);
        buffers.used
    }

    /// Sends messages whose bytes are in `arena`, at most [`SEND_BATCH`] per system call.
    pub(crate) fn send(&self, arena: &mut [u8], messages: &mut [Message]) -> SendOutcome {
        let count = messages.len().min(SEND_BATCH);
        let batch = &mut messages[..count];

        // SAFETY: iovecs point into `arena` at ranges checked by the slice below, names into `batch`, control blocks
        // into a local array; all outlive the call. The kernel reads only the headers that are written.
        unsafe {
            let mut vectors = [const { MaybeUninit::<libc::iovec>::uninit() }; SEND_BATCH];
            let mut headers = [const { MaybeUninit::<libc::mmsghdr>::uninit() }; SEND_BATCH];
            let mut controls = [const { MaybeUninit::<ControlBuffer>::uninit() }; SEND_BATCH];
            for (index, message) in batch.iter_mut().enumerate() {
                let bytes = &mut arena[message.offset..message.offset + message.length];
                let header = &mut headers[index].write(std::mem::zeroed()).msg_hdr;
                header.msg_iov =
                    vectors[index].write(libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() });
                header.msg_iovlen = 1;
                header.msg_name = (&raw mut message.to.storage).cast();
                header.msg_namelen = u32::from(message.to.length);

                let segment = (message.count > 1).then_some(message.segment as u16);
                if segment.is_some() || self.source.is_some() {
                    let control = controls[index].write([0; 8]);
                    header.msg_controllen = control_message::write(control, self.source, segment);
                    header.msg_control = (&raw mut *control).cast();
                }
            }

            let sent = libc::sendmmsg(self.descriptor(), headers.as_mut_ptr().cast(), batch.len() as u32, 0);
            if sent > 0 {
                return SendOutcome { sent: sent as usize, ..SendOutcome::default() };
            }
            let error = io::Error::last_os_error().raw_os_error().unwrap_or(0);
            refusal(error, batch.first().is_some_and(|message| message.count > 1))
        }
    }
}

/// Interprets the error of the first message. For a segment above the path MTU the kernel returns EMSGSIZE or EINVAL,
/// although it would fragment single datagrams of that size. That concerns one receiver only, so segmentation stays
/// enabled.
fn refusal(error: i32, segmented: bool) -> SendOutcome {
    let unknown = matches!(error, libc::EIO | libc::EOPNOTSUPP | libc::ENOPROTOOPT);
    let too_large = matches!(error, libc::EMSGSIZE | libc::EINVAL);
    SendOutcome {
        sent: 0,
        split: segmented && (unknown || too_large),
        segmentation_refused: segmented && unknown,
        is_full: error == libc::EAGAIN,
    }
}

/// Creates an unbound socket for this local address.
fn open(address: SocketAddr) -> io::Result<socket2::Socket> {
    let domain = socket2::Domain::for_address(address);
    let socket = socket2::Socket::new(domain, socket2::Type::DGRAM, Some(socket2::Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }

    socket.set_nonblocking(true)?;
    socket_buffers::enlarge(&socket);
    if address.ip().is_unspecified() {
        control_message::report_destinations(socket.as_raw_fd(), address.is_ipv4())?;
    }
    Ok(socket)
}

/// Sleeps until a descriptor is readable or `wait` has elapsed.
pub(crate) fn wait_readable(descriptors: &mut [libc::pollfd], wait: std::time::Duration) {
    let wait = libc::timespec {
        tv_sec: wait.as_secs() as libc::time_t,
        tv_nsec: libc::c_long::from(wait.subsec_nanos() as i32),
    };
    // SAFETY: the slice gives pointer and count; ppoll writes only `revents` of its entries.
    unsafe { libc::ppoll(descriptors.as_mut_ptr(), descriptors.len() as u64, &raw const wait, std::ptr::null()) };
}

/// Returns a poll entry that waits for readability.
pub(crate) fn readable(descriptor: i32) -> libc::pollfd {
    libc::pollfd { fd: descriptor, events: libc::POLLIN, revents: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_unchanged_after_conversion() {
        for text in ["127.0.0.1:7882", "[::1]:7882", "[2001:db8::7]:1"] {
            let address: SocketAddr = text.parse().unwrap();
            assert_eq!(RawAddress::new(address).address(), address);
        }
    }

    #[test]
    fn datagrams_from_refused_sources_are_no_overflow() {
        let mut receiver = BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        receiver.accept_only_from(&[Ipv4Addr::new(127, 0, 0, 3)]).unwrap();
        for source in ["127.0.0.2", "127.0.0.3"] {
            std::net::UdpSocket::bind((source, 0)).unwrap().send_to(&[0], receiver.local()).unwrap();
        }
        wait_readable(&mut [readable(receiver.descriptor())], std::time::Duration::from_secs(5));
        assert_eq!(receiver.receive(Inbox::Media, &mut ReceiveBuffers::new()), 1);
        assert_eq!(socket_buffers::receive_drops(&receiver.socket), 1);
        assert_eq!(receiver.receive_drops(), 0);
    }

    #[test]
    fn small_path_mtu_splits_one_message_and_keeps_segmentation() {
        let split = SendOutcome { split: true, ..SendOutcome::default() };
        assert_eq!([refusal(libc::EMSGSIZE, true), refusal(libc::EINVAL, true)], [split; 2]);
        assert_eq!(refusal(libc::EMSGSIZE, false), SendOutcome::default());
        let refused = SendOutcome { segmentation_refused: true, ..split };
        assert_eq!(refusal(libc::EIO, true), refused);
        assert_eq!(refusal(libc::EAGAIN, true), SendOutcome { is_full: true, ..SendOutcome::default() });
    }

    #[test]
    fn segmented_message_arrives_as_single_datagrams() {
        let sender = BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let receiver = BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let mut arena = vec![7_u8; 250];
        let mut messages =
            [Message { to: RawAddress::new(receiver.local()), offset: 0, length: 250, segment: 100, count: 3 }];
        assert_eq!(sender.send(&mut arena, &mut messages).sent, 1);

        let mut buffers = ReceiveBuffers::new();
        wait_readable(&mut [readable(receiver.descriptor())], std::time::Duration::from_secs(5));
        let count = receiver.receive(Inbox::Media, &mut buffers);
        let lengths: Vec<usize> = (0..count).map(|index| buffers.datagram(index).unwrap().1.len()).collect();
        assert_eq!(lengths, [100, 100, 50]);
        assert_eq!(buffers.datagram(0).unwrap().0, sender.local());
    }
}
