//! The UDP ports of the workers. A port belongs to one worker, or every worker has sockets at it.

use crate::worker::socket::BatchSocket;
use crate::worker::steering::Steering;
use std::io;

/// A UDP port for media.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UdpPort {
    pub(crate) number: u16,
    /// The only worker that receives at this port; `None` if all share it.
    pub(crate) owner: Option<usize>,
}

impl UdpPort {
    /// Returns a socket at the address of `first` for each worker. Workers that do not receive there get a handle for sending,
    /// with which they reach peers that have migrated from the owner.
    pub(crate) fn distribute(
        self,
        first: BatchSocket,
        workers: usize,
        steering: &Steering,
    ) -> io::Result<Vec<BatchSocket>> {
        if let Some(owner) = self.owner {
            let mut sockets: Vec<BatchSocket> = (1..workers).map(|_| first.share()).collect();
            sockets.insert(owner, first);
            return Ok(sockets);
        }

        let can_steer = first.has_feedback_socket();
        let sockets = first.into_group(workers)?;
        match &sockets[..] {
            [first, _, ..] if can_steer => steering.add_group(first),
            [first, _, ..] => tracing::warn!(
                address = %first.local(),
                "the kernel refuses SO_ATTACH_REUSEPORT_CBPF, so media workers hand datagrams over to each other, which costs \
                 CPU. To avoid it, set rtc.udp_port to a range with a port for each core"
            ),
            _ => {}
        }

        Ok(sockets)
    }
}
