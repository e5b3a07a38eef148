//! A second socket at the address of a media socket, to which the kernel delivers transport-wide feedback. Each viewer sends
//! 10 to 20 such datagrams per second. In a socket of their own they can wait until the worker is awake anyway.

use super::bpf::{attach, instruction};
use socket2::Socket;
use std::io;
use std::os::fd::AsRawFd;

/// Version, format and packet type in the first two bytes of RTCP, without the padding bit (RFC 4585 §6.1). SRTCP
/// leaves them unencrypted.
pub(super) const HEADER_MASK: u32 = 0xdfff;
/// Version 2, format 15, and packet type 205 (RTPFB).
pub(super) const TRANSPORT_FEEDBACK: u32 = 0x8fcd;

/// Binds `feedback` to the address of `media`, and has the kernel deliver datagrams that begin with transport-wide
/// feedback to it.
///
/// Every node binds `media` without SO_REUSEPORT, so that a second node at the same port still fails to start.
pub(super) fn bind_beside(media: &Socket, feedback: &Socket) -> io::Result<()> {
    media.set_reuse_port(true)?;
    feedback.set_reuse_port(true)?;
    feedback.bind(&media.local_addr()?)?;

    // The program reads the UDP payload, and returns the position of a socket in the order of binding.
    let mut program = [
        instruction(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, (0, 0), 0),
        instruction(libc::BPF_ALU | libc::BPF_AND | libc::BPF_K, (0, 0), HEADER_MASK),
        instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, (0, 1), TRANSPORT_FEEDBACK),
        instruction(libc::BPF_RET | libc::BPF_K, (0, 0), 1),
        instruction(libc::BPF_RET | libc::BPF_K, (0, 0), 0),
    ];
    attach(media.as_raw_fd(), libc::SO_ATTACH_REUSEPORT_CBPF, &mut program)
}

#[cfg(test)]
mod tests {
    use crate::worker::socket::{BatchSocket, Inbox, ReceiveBuffers, readable, wait_readable};
    use std::net::UdpSocket;
    use std::time::Duration;

    /// Waits for `count` datagrams, and returns them.
    fn receive(socket: &BatchSocket, inbox: Inbox, count: usize) -> Vec<Vec<u8>> {
        let mut buffers = ReceiveBuffers::new();
        let mut received = Vec::new();
        while received.len() < count {
            wait_readable(&mut [readable(socket.descriptor_of(inbox))], Duration::from_secs(5));
            let batch = socket.receive(inbox, &mut buffers);
            assert_ne!(batch, 0, "{inbox:?} has only {received:?}");
            for index in 0..batch {
                received.push(buffers.datagram(index).unwrap().1.to_vec());
            }
        }

        received
    }

    #[test]
    fn only_transport_wide_feedback_arrives_at_the_feedback_socket() {
        let socket = BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap().with_feedback_socket();
        let feedback: [&[u8]; 2] = [&[0x8f, 205, 0], &[0xaf, 205, 1]];
        let nack = &[0x81, 205];
        let remb = &[0x8f, 206];
        let rtp = &[0x90, 96];
        let stun = &[0, 1];
        let others: [&[u8]; 6] = [nack, remb, rtp, stun, &[0x8f], &[]];
        for datagram in others.iter().chain(&feedback) {
            // Without the program, the kernel would choose a socket by the sender's port.
            let client = UdpSocket::bind("127.0.0.1:0").unwrap();
            client.send_to(datagram, socket.local()).unwrap();
        }

        assert_eq!(receive(&socket, Inbox::Feedback, 2), feedback);
        assert_eq!(receive(&socket, Inbox::Media, 6), others);
    }

    #[test]
    fn second_node_cannot_bind_a_port_with_a_feedback_socket() {
        for workers in [1, 3] {
            let first = BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap().with_feedback_socket();
            let sockets = first.into_group(workers).unwrap();
            assert_eq!(BatchSocket::bind(sockets[0].local()).unwrap_err().kind(), std::io::ErrorKind::AddrInUse);
        }
    }
}
