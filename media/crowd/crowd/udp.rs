//! The UDP socket of a person, which reads and writes in batches: recvmmsg with the kernel's arrival times, and sendmmsg with
//! UDP_SEGMENT. Linux only.
#![expect(unsafe_code, reason = "batched datagram calls have no safe wrapper")]

use socket2::{Domain, SockAddr, Type};
use starling_client::Outbox;
use std::io;
use std::mem::{MaybeUninit, zeroed};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::Range;
use std::os::fd::AsRawFd;

/// Datagrams that one call reads, and messages that one call sends.
const RECEIVE_BATCH: usize = 32;
const SEND_BATCH: usize = 16;
/// Longest datagram; longer ones are truncated and fail authentication.
const DATAGRAM_BYTES: usize = 1_536;
/// Datagrams in one segmented message, which stays below the 65,507 bytes of a UDP datagram.
const SEGMENTS_MAX: usize = 40;
/// Requested kernel buffers, which hold the key frames of many tiles. Memory is used only by waiting datagrams.
const BUFFER_BYTES: usize = 2 << 20;

/// Space for one received datagram.
struct Slot {
    bytes: [u8; DATAGRAM_BYTES],
    name: libc::sockaddr_in6,
    control: [u64; 8],
    vector: libc::iovec,
}

/// Buffers for one `recvmmsg` call, which all sockets of a thread share.
pub(super) struct Inbox {
    slots: Vec<Slot>,
    headers: Vec<libc::mmsghdr>,
    /// Headers that the kernel or [`Socket::receive`] may have changed.
    used: usize,
}

impl Inbox {
    pub(super) fn new() -> Self {
        // SAFETY: all zeroes are valid for these structures of integers and pointers.
        let (slots, headers) =
            (0..RECEIVE_BATCH).map(|_| unsafe { (zeroed::<Slot>(), zeroed::<libc::mmsghdr>()) }).unzip();
        Self { slots, headers, used: RECEIVE_BATCH }
    }

    fn reset(&mut self) {
        for (slot, header) in self.slots.iter_mut().zip(&mut self.headers).take(self.used) {
            slot.vector = libc::iovec { iov_base: slot.bytes.as_mut_ptr().cast(), iov_len: DATAGRAM_BYTES };
            let header = &mut header.msg_hdr;
            header.msg_iov = &raw mut slot.vector;
            header.msg_iovlen = 1;
            header.msg_name = (&raw mut slot.name).cast();
            header.msg_namelen = size_of_val(&slot.name) as _;
            header.msg_control = slot.control.as_mut_ptr().cast();
            header.msg_controllen = size_of_val(&slot.control) as _;
        }
    }
}

/// Adjacent datagrams to one address. All have the length of the first, except that the last may be shorter.
struct Message {
    to: SockAddr,
    bytes: Range<usize>,
    segment: usize,
    datagrams: usize,
}

pub(super) struct Socket {
    socket: socket2::Socket,
    /// The socket reaches IPv6 addresses too, and has IPv4 addresses in their mapped form.
    is_dual: bool,
    has_segmentation: bool,
    /// The kernel's count of dropped incoming datagrams, and drops of both directions that have not been taken.
    kernel_drops: u32,
    drops: u64,
}

impl Socket {
    /// The socket gets its port with its first datagram.
    pub(super) fn open() -> io::Result<Self> {
        let open = |domain| socket2::Socket::new(domain, Type::DGRAM.nonblocking(), None);
        let dual = open(Domain::IPV6).and_then(|socket| socket.set_only_v6(false).map(|()| socket));
        let is_dual = dual.is_ok();
        let socket = dual.or_else(|_| open(Domain::IPV4))?;
        socket.set_recv_buffer_size(BUFFER_BYTES)?;
        socket.set_send_buffer_size(BUFFER_BYTES)?;

        for option in [libc::SO_TIMESTAMP, libc::SO_RXQ_OVFL] {
            let enabled: libc::c_int = 1;
            // SAFETY: the value is an integer of four bytes, as both options demand.
            if unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, option, (&raw const enabled).cast(), 4) }
                != 0
            {
                return Err(io::Error::last_os_error());
            }
        }

        Ok(Self { socket, is_dual, has_segmentation: true, kernel_drops: 0, drops: 0 })
    }

    /// Datagrams that full buffers of this socket have dropped since the last call.
    pub(super) fn take_drops(&mut self) -> u64 {
        std::mem::take(&mut self.drops)
    }

    /// Reads one batch, and passes on each datagram with its source and its arrival in microseconds since the Unix epoch. Returns whether
    /// more may be waiting.
    pub(super) fn receive(
        &mut self,
        inbox: &mut Inbox,
        mut handle: impl FnMut(SocketAddr, &mut [u8], Option<i64>),
    ) -> bool {
        inbox.reset();
        // SAFETY: the headers point into the slots, whose vector is never resized, and have the lengths of what they point to.
        let count = unsafe {
            libc::recvmmsg(
                self.socket.as_raw_fd(),
                inbox.headers.as_mut_ptr(),
                RECEIVE_BATCH as _,
                0,
                std::ptr::null_mut(),
            )
        };
        inbox.used = usize::try_from(count).unwrap_or(0);

        for (slot, header) in inbox.slots.iter_mut().zip(&inbox.headers).take(inbox.used) {
            let mut at_us = None;
            // SAFETY: the kernel has written whole control messages, each with the data of its type.
            unsafe {
                let mut next = libc::CMSG_FIRSTHDR(&raw const header.msg_hdr);
                while let Some(control) = next.as_ref() {
                    if control.cmsg_type == libc::SO_TIMESTAMP {
                        let time = libc::CMSG_DATA(next).cast::<libc::timeval>().read_unaligned();
                        at_us = Some(time.tv_sec * 1_000_000 + time.tv_usec);
                    } else if control.cmsg_type == libc::SO_RXQ_OVFL {
                        let drops = libc::CMSG_DATA(next).cast::<u32>().read_unaligned();
                        self.drops += u64::from(drops.wrapping_sub(std::mem::replace(&mut self.kernel_drops, drops)));
                    }
                    next = libc::CMSG_NXTHDR(&raw const header.msg_hdr, next);
                }
            }

            // An IPv4 address is where IPv6 has its flow label.
            let ip = if self.is_dual {
                Ipv6Addr::from(slot.name.sin6_addr.s6_addr).to_canonical()
            } else {
                Ipv4Addr::from(slot.name.sin6_flowinfo.to_ne_bytes()).into()
            };

            let length = (header.msg_len as usize).min(DATAGRAM_BYTES);
            handle(SocketAddr::new(ip, u16::from_be(slot.name.sin6_port)), &mut slot.bytes[..length], at_us);
        }

        inbox.used == RECEIVE_BATCH
    }

    /// Sends all datagrams. Those that fail are lost, as in a network.
    pub(super) fn send(&mut self, outbox: &Outbox) {
        let mut rest = &outbox.datagrams[..];
        while !rest.is_empty() {
            let messages = self.next_messages(rest);
            let done = match self.send_messages(&outbox.bytes, &messages) {
                Ok(sent) => sent.max(1),
                Err(error) if messages[0].datagrams > 1 && error.kind() != io::ErrorKind::WouldBlock => {
                    self.has_segmentation = false;
                    0
                }
                Err(error) => {
                    self.drops += u64::from(error.kind() == io::ErrorKind::WouldBlock) * messages[0].datagrams as u64;
                    1
                }
            };
            rest = &rest[messages.iter().take(done).map(|message| message.datagrams).sum()..];
        }
    }

    fn next_messages(&self, mut rest: &[(SocketAddr, Range<usize>)]) -> Vec<Message> {
        let mut messages = Vec::with_capacity(rest.len().min(SEND_BATCH));
        while let Some((to, first)) = rest.first()
            && messages.len() < SEND_BATCH
        {
            let continues = |pair: &&[(SocketAddr, Range<usize>)]| {
                self.has_segmentation
                    && pair[1].0 == *to
                    && pair[0].1.len() == first.len()
                    && pair[1].1.len() <= first.len()
            };

            let datagrams = 1 + rest.windows(2).take(SEGMENTS_MAX - 1).take_while(continues).count();
            let to = match to {
                SocketAddr::V4(to) if self.is_dual => SocketAddr::from((to.ip().to_ipv6_mapped(), to.port())),
                _ => *to,
            };

            messages.push(Message {
                to: to.into(),
                bytes: first.start..rest[datagrams - 1].1.end,
                segment: first.len(),
                datagrams,
            });

            rest = &rest[datagrams..];
        }

        messages
    }

    /// Returns the number of messages sent, or the error of the first.
    fn send_messages(&self, bytes: &[u8], messages: &[Message]) -> io::Result<usize> {
        let mut vectors = [const { MaybeUninit::<libc::iovec>::uninit() }; SEND_BATCH];
        let mut headers = [const { MaybeUninit::<libc::mmsghdr>::uninit() }; SEND_BATCH];
        let mut controls = [[0_u64; 3]; SEND_BATCH];

        // SAFETY: all pointers refer to the arguments or to these arrays, and the kernel reads only the headers that are written. A
        // control buffer has the size and alignment of one message with two bytes.
        let sent = unsafe {
            for (((message, vector), header), control) in
                messages.iter().zip(&mut vectors).zip(&mut headers).zip(&mut controls)
            {
                let bytes = &bytes[message.bytes.clone()];
                let header = &mut header.write(zeroed()).msg_hdr;
                header.msg_iov =
                    vector.write(libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() });
                header.msg_iovlen = 1;
                header.msg_name = message.to.as_ptr().cast_mut().cast();
                header.msg_namelen = message.to.len();

                if message.datagrams > 1 {
                    let control: *mut libc::cmsghdr = control.as_mut_ptr().cast();
                    header.msg_control = control.cast();
                    header.msg_controllen = libc::CMSG_SPACE(2) as _;
                    (*control).cmsg_level = libc::SOL_UDP;
                    (*control).cmsg_type = libc::UDP_SEGMENT;
                    (*control).cmsg_len = libc::CMSG_LEN(2) as _;
                    libc::CMSG_DATA(control).cast::<u16>().write_unaligned(message.segment as u16);
                }
            }

            libc::sendmmsg(self.socket.as_raw_fd(), headers.as_mut_ptr().cast(), messages.len().min(SEND_BATCH) as _, 0)
        };
        usize::try_from(sent).map_err(|_| io::Error::last_os_error())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn datagrams_of_any_lengths_make_the_round_trip_in_order() {
        let server = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        server.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
        let address = server.local_addr().unwrap();
        let mut socket = Socket::open().unwrap();
        let mut outbox = Outbox::default();
        let lengths = [100; 45].into_iter().chain([60, 60, 90]).chain(1..20);
        let sent: Vec<Vec<u8>> = lengths.zip(0..).map(|(length, number)| vec![number; length]).collect();
        sent.iter().for_each(|datagram| outbox.push(address, datagram));
        socket.send(&outbox);

        let mut buffer = [0; 200];
        let mut inbox = Inbox::new();
        let mut received = Vec::new();

        for _ in &sent {
            let (length, from) = server.recv_from(&mut buffer).unwrap();
            server.send_to(&buffer[..length], from).unwrap();
        }

        while socket.receive(&mut inbox, |from, datagram, at_us| {
            assert!(from == address && at_us.is_some());
            received.push(datagram.to_vec());
        }) {}
        assert_eq!((received, socket.take_drops()), (sent, 0));
    }
}
