//! A kernel filter for sockets that only programs on this machine may use.

use super::bpf::{attach, instruction};
use std::io;
use std::net::Ipv4Addr;

/// Addresses that a filter compares with; a jump of the filter spans at most 255 instructions.
const SOURCES_MAX: usize = 64;
/// Offset of the source address in an IPv4 header (RFC 791 §3.1).
const SOURCE_OFFSET: u32 = 12;

/// Has the kernel drop datagrams from other addresses than `sources`. If these are addresses of this machine, nobody else can
/// reach the socket: Linux also drops datagrams that arrive from outside with a source address of its own.
pub(crate) fn accept_only_from(descriptor: i32, sources: &[Ipv4Addr]) -> io::Result<()> {
    let sources = &sources[..sources.len().min(SOURCES_MAX)];
    let network_header = libc::SKF_NET_OFF as u32;
    let mut program =
        vec![instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, (0, 0), network_header + SOURCE_OFFSET)];
    program.extend(sources.iter().enumerate().map(|(index, source)| {
        // To the last instruction, over the other comparisons and the refusal.
        instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, ((sources.len() - index) as u8, 0), source.to_bits())
    }));
    program.push(instruction(libc::BPF_RET | libc::BPF_K, (0, 0), 0));
    program.push(instruction(libc::BPF_RET | libc::BPF_K, (0, 0), u32::MAX));

    attach(descriptor, libc::SO_ATTACH_FILTER, &mut program)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;
    use std::os::fd::AsRawFd;
    use std::time::Duration;

    #[test]
    fn datagrams_from_other_sources_are_dropped() {
        let receiver = UdpSocket::bind("127.0.0.1:0").unwrap();
        receiver.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
        let sources = [Ipv4Addr::new(127, 0, 0, 3), Ipv4Addr::new(127, 0, 0, 4)];
        accept_only_from(receiver.as_raw_fd(), &sources).unwrap();

        for source in ["127.0.0.2", "127.0.0.3", "127.0.0.4"] {
            let sender = UdpSocket::bind((source, 0)).unwrap();
            sender.send_to(source.as_bytes(), receiver.local_addr().unwrap()).unwrap();
        }

        let mut received = [0; 16];
        for expected in ["127.0.0.3", "127.0.0.4"] {
            let length = receiver.recv(&mut received).unwrap();
            assert_eq!(&received[..length], expected.as_bytes());
        }
    }
}
