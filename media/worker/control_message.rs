//! Control messages of UDP sockets: the segment size of several datagrams, and the local address of a datagram (IP_PKTINFO,
//! and IPV6_PKTINFO of RFC 3542 §6). A socket that is bound to all addresses needs the latter, because the kernel would
//! choose the source address by the route, and a client ignores answers from an address that it did not ask.
#![expect(unsafe_code, reason = "control messages are written and read in the kernel's format")]

use std::net::{IpAddr, Ipv6Addr};

/// Buffer for the control messages of one message: an IPv6 address takes 40 bytes, and a segment size 24.
pub(super) type ControlBuffer = [u64; 8];

/// Writes the control messages of an outgoing message into `buffer`. Returns their length.
pub(super) fn write(buffer: &mut ControlBuffer, source: Option<IpAddr>, segment: Option<u16>) -> usize {
    let mut length = 0;
    match source {
        Some(IpAddr::V4(source)) => {
            let source = libc::in_addr { s_addr: u32::from_ne_bytes(source.octets()) };
            let info = libc::in_pktinfo { ipi_ifindex: 0, ipi_spec_dst: source, ipi_addr: libc::in_addr { s_addr: 0 } };
            append(buffer, &mut length, libc::IPPROTO_IP, libc::IP_PKTINFO, info);
        }
        Some(IpAddr::V6(source)) => {
            let source = libc::in6_addr { s6_addr: source.octets() };
            let info = libc::in6_pktinfo { ipi6_addr: source, ipi6_ifindex: 0 };
            append(buffer, &mut length, libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, info);
        }
        None => {}
    }

    if let Some(segment) = segment {
        append(buffer, &mut length, libc::SOL_UDP, libc::UDP_SEGMENT, segment);
    }
    length
}

fn append<T>(buffer: &mut ControlBuffer, length: &mut usize, level: i32, kind: i32, value: T) {
    let size = size_of::<T>() as u32;
    // SAFETY: CMSG_SPACE and CMSG_LEN only compute sizes.
    let (space, used) = unsafe { (libc::CMSG_SPACE(size) as usize, libc::CMSG_LEN(size) as usize) };
    assert!(*length + space <= size_of::<ControlBuffer>(), "the buffer has room for an address and a segment size");

    // SAFETY: the assertion keeps the message within the buffer. Lengths are multiples of eight, so the header is aligned.
    unsafe {
        let header: *mut libc::cmsghdr = buffer.as_mut_ptr().cast::<u8>().add(*length).cast();
        (*header).cmsg_level = level;
        (*header).cmsg_type = kind;
        (*header).cmsg_len = used;
        libc::CMSG_DATA(header).cast::<T>().write_unaligned(value);
    }

    *length += space;
}

/// Returns the local address to which a received datagram was sent, if the socket reports it.
///
/// # Safety
/// `header` must be as `recvmmsg` left it, and its control buffer must still exist.
pub(super) unsafe fn destination(header: &libc::msghdr) -> Option<IpAddr> {
    // SAFETY: the caller guarantees a valid control buffer. The kernel writes whole messages, so each has the data of its type.
    unsafe {
        let control = libc::CMSG_FIRSTHDR(header).as_ref()?;
        match (control.cmsg_level, control.cmsg_type) {
            (libc::IPPROTO_IP, libc::IP_PKTINFO) => {
                let info = libc::CMSG_DATA(control).cast::<libc::in_pktinfo>().read_unaligned();
                Some(IpAddr::from(info.ipi_spec_dst.s_addr.to_ne_bytes()))
            }
            (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                let info = libc::CMSG_DATA(control).cast::<libc::in6_pktinfo>().read_unaligned();
                Some(Ipv6Addr::from(info.ipi6_addr.s6_addr).into())
            }
            _ => None,
        }
    }
}

/// Has a socket report the local address of each received datagram.
pub(super) fn report_destinations(descriptor: i32, is_ipv4: bool) -> std::io::Result<()> {
    let (level, option) =
        if is_ipv4 { (libc::IPPROTO_IP, libc::IP_PKTINFO) } else { (libc::IPPROTO_IPV6, libc::IPV6_RECVPKTINFO) };
    let enabled: i32 = 1;
    // SAFETY: the option value is a four-byte integer, as both options demand.
    let result =
        unsafe { libc::setsockopt(descriptor, level, option, (&raw const enabled).cast(), size_of::<i32>() as u32) };
    if result == 0 { Ok(()) } else { Err(std::io::Error::last_os_error()) }
}
