//! The network between the machines: latency and firewalls.

use crate::kernel::{Kernel, MachineId, Packet, Payload, Timer};
use crate::tcp::Segment;
use rand::RngExt;
use std::net::SocketAddrV4;
use std::ops::Range;
use std::time::Duration;

/// Latency between two machines, microseconds.
const LATENCY_US: Range<u64> = 100..1_000;
/// Latency within a machine.
const LOCAL_LATENCY: Duration = Duration::from_micros(10);
/// Bytes of the headers of IP and TCP.
const HEADER_BYTES: usize = 40;

/// Returns whether it drops a packet.
pub(crate) type Filter = Box<dyn FnMut(Direction, &Header) -> bool + Send>;

/// Direction of a packet at a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// The packet arrives.
    In,
    /// The packet leaves.
    Out,
}

/// Transport protocol of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// UDP.
    Udp,
    /// TCP.
    Tcp,
}

/// A packet as a firewall sees it.
#[derive(Clone, Copy, Debug)]
pub struct Header {
    /// Transport protocol.
    pub protocol: Protocol,
    /// Source.
    pub from: SocketAddrV4,
    /// Destination.
    pub to: SocketAddrV4,
    /// Length of the packet.
    pub bytes: usize,
    /// Time since the start of the simulation.
    pub at: Duration,
}

impl Kernel {
    /// Sends a packet. It is lost if no machine has its destination.
    pub(crate) fn send_packet(&mut self, sender: MachineId, packet: Packet) {
        let ip = *packet.to.ip();
        if ip.is_loopback() || self.machines[sender].address == Some(ip) {
            self.set_timer(self.now + LOCAL_LATENCY, Timer::Arrival(sender, packet));
            return;
        }

        let Some(receiver) = self.machines.iter().position(|machine| machine.address == Some(ip)) else { return };
        if self.drops(sender, Direction::Out, &packet) {
            return;
        }

        let latency = Duration::from_micros(self.random.random_range(LATENCY_US));
        let earliest = self.now + latency + self.machines[sender].delay + self.machines[receiver].delay;
        let last = self.machines[sender].last_arrivals.entry(receiver).or_default();
        let arrival = earliest.max(*last);
        *last = arrival;
        self.set_timer(arrival, Timer::Arrival(receiver, packet));
    }

    pub(crate) fn receive_packet(&mut self, machine: MachineId, packet: Packet) {
        if self.drops(machine, Direction::In, &packet) {
            return;
        }

        match packet.payload {
            Payload::Datagram(bytes) => self.receive_datagram(machine, packet.from, packet.to, bytes),
            Payload::Segment(segment) => self.receive_segment(machine, packet.from, packet.to, segment),
        }
    }

    fn drops(&mut self, machine: MachineId, direction: Direction, packet: &Packet) -> bool {
        let Some(filter) = &mut self.machines[machine].filter else { return false };
        let (protocol, bytes) = match &packet.payload {
            Payload::Datagram(bytes) => (Protocol::Udp, bytes.len()),
            Payload::Segment(Segment::Data(data)) => (Protocol::Tcp, data.bytes.len()),
            Payload::Segment(_) => (Protocol::Tcp, 0),
        };

        let bytes = HEADER_BYTES + bytes;
        filter(direction, &Header { protocol, from: packet.from, to: packet.to, bytes, at: self.now })
    }
}
