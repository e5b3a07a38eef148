//! The send arena of one worker: datagrams are written into the buffer from which the kernel sends them. Consecutive
//! datagrams for one destination become one segmented message (GSO).

use crate::command::Impairment;
use crate::id::{ConnectionId, Path, PeerId};
use crate::transport::{DatagramClass, classify};
use crate::worker::capture::CaptureWriter;
use crate::worker::socket::{BatchSocket, Inbox, Message, RawAddress, ReceiveBuffers};
use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// Bytes collected before a flush: about the size of one core's second-level cache.
const FLUSH_BYTES: usize = 256 << 10;
/// Room beyond [`FLUSH_BYTES`], so that flushes happen only between subscribers.
const SLACK_BYTES: usize = 128 << 10;
/// Datagrams in one segmented message (the kernel's UDP_MAX_SEGMENTS).
const SEGMENTS_MAX: usize = 64;
/// Bytes in one segmented message; below the largest UDP payload.
const SEGMENTED_BYTES_MAX: usize = 65_000;

impl crate::downtrack::PacketSink for SendArena {
    type Destination = Destination;

    #[inline]
    fn slot(&mut self, length: usize) -> &mut [u8] {
        self.reserve(length)
    }

    #[inline]
    fn commit(&mut self, destination: &Destination, length: usize) {
        self.queue(destination, length);
    }
}

/// Destination of a datagram, in the form that the kernel needs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Destination {
    Udp {
        socket: u8,
        to: RawAddress,
    },
    Tcp(ConnectionId),
    /// A recorder, identified by its peer.
    Recorder(PeerId),
}

impl From<Path> for Destination {
    fn from(path: Path) -> Self {
        match path {
            Path::Udp { socket, remote } => Self::Udp { socket, to: RawAddress::new(remote) },
            Path::Tcp { connection, .. } => Self::Tcp(connection),
        }
    }
}

/// A TCP connection is behind if this many datagrams have been waiting for this long. Its client would show old pictures.
const BEHIND_DATAGRAMS: usize = 16;
const BEHIND_TIME: Duration = Duration::from_millis(250);

/// The queue of a TCP connection.
#[derive(Debug)]
struct Connection {
    writer: mpsc::Sender<Bytes>,
    waiting_since: Option<Instant>,
}

/// Counts of sent datagrams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ArenaCounters {
    /// Datagrams passed to the kernel or to a TCP connection.
    pub(crate) datagrams: u64,
    /// Bytes of these datagrams.
    pub(crate) bytes: u64,
    /// Datagrams refused by the kernel or by a full TCP connection.
    pub(crate) refused: u64,
}

/// The datagrams that one worker is about to send.
#[derive(Debug)]
pub(crate) struct SendArena {
    /// The worker's own sockets, then handles of other workers' sockets, through which migrated peers are still
    /// reached, and handles of both kinds for the addresses of sockets that are bound to all addresses.
    sockets: Vec<BatchSocket>,
    /// Indices of the worker's own sockets.
    own: Vec<u8>,
    /// The last result of [`SendArena::socket_for`], because most datagrams of a node are sent to one address.
    last_asked: Option<(u8, IpAddr, u8)>,
    connections: HashMap<ConnectionId, Connection>,
    recorders: HashMap<PeerId, CaptureWriter>,
    buffer: Vec<u8>,
    /// End of the queued datagrams in `buffer`.
    position: usize,
    /// Messages in the order of writing, each with its socket.
    messages: Vec<Message>,
    message_sockets: Vec<u8>,
    impairment: Option<(Impairment, SmallRng)>,
    counters: ArenaCounters,
    /// Sent datagrams that a test reads instead of the kernel.
    #[cfg(test)]
    captured: Option<Vec<(Destination, Vec<u8>)>>,
}

impl SendArena {
    pub(crate) fn new(sockets: Vec<BatchSocket>) -> Self {
        Self {
            // A worker has at most a few sockets.
            own: (0..sockets.len() as u8).collect(),
            sockets,
            last_asked: None,
            connections: HashMap::new(),
            recorders: HashMap::new(),
            buffer: vec![0; FLUSH_BYTES + SLACK_BYTES],
            position: 0,
            messages: Vec::with_capacity(1024),
            message_sockets: Vec::with_capacity(1024),
            impairment: None,
            counters: ArenaCounters::default(),
            #[cfg(test)]
            captured: None,
        }
    }

    /// Creates an arena without sockets that keeps the sent datagrams.
    #[cfg(test)]
    pub(crate) fn capturing() -> Self {
        Self { captured: Some(Vec::new()), ..Self::new(Vec::new()) }
    }

    /// Returns the datagrams sent since the last call, in order.
    #[cfg(test)]
    pub(crate) fn take_captured(&mut self) -> Vec<(Destination, Vec<u8>)> {
        self.captured.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Returns the worker's own sockets with their indices.
    pub(crate) fn own_sockets(&self) -> impl Iterator<Item = (u8, &BatchSocket)> {
        self.own.iter().map(|index| (*index, &self.sockets[usize::from(*index)]))
    }

    /// Reads a batch from a socket. Returns the number of datagrams.
    pub(crate) fn receive(&self, socket: u8, inbox: Inbox, buffers: &mut ReceiveBuffers) -> usize {
        self.sockets[usize::from(socket)].receive(inbox, buffers)
    }

    /// Adds an own socket or a handle of another worker's. It takes the place of the socket at `replaces`, whose address is
    /// gone.
    pub(crate) fn add_socket(&mut self, socket: BatchSocket, replaces: Option<SocketAddr>) {
        self.last_asked = None;
        let is_gone = |known: &BatchSocket| known.is_shared() == socket.is_shared() && Some(known.local()) == replaces;
        if let Some(place) = self.sockets.iter().position(is_gone) {
            self.sockets[place] = socket;
            return;
        }
        // A path stores the index in one byte.
        let Ok(index) = u8::try_from(self.sockets.len()) else { return };
        if !socket.is_shared() {
            self.own.push(index);
        }
        self.sockets.push(socket);
    }

    /// Adds handles of other workers' sockets. A path stores a socket index in one byte, so sockets beyond 255 are left
    /// out. Peers that migrate from them receive nothing until they use this worker's address.
    pub(crate) fn add_shared_sockets(&mut self, others: impl IntoIterator<Item = BatchSocket>) {
        let free = usize::from(u8::MAX).saturating_sub(self.sockets.len());
        self.sockets.extend(others.into_iter().take(free));
    }

    /// Returns the local address of an own or shared socket.
    pub(crate) fn local_of(&self, socket: u8) -> Option<SocketAddr> {
        #[cfg(test)]
        if self.captured.is_some() {
            return Some(([192, 0, 2, 250], 1).into());
        }
        self.sockets.get(usize::from(socket)).map(BatchSocket::local)
    }

    /// Whether a path uses another worker's socket.
    pub(crate) fn is_shared(&self, path: Path) -> bool {
        #[cfg(test)]
        if self.captured.is_some() {
            return false;
        }
        let Path::Udp { socket, .. } = path else { return false };
        self.sockets.get(usize::from(socket)).is_none_or(BatchSocket::is_shared)
    }

    /// Returns the own or shared socket that sends from this local address.
    pub(crate) fn socket_at(&mut self, local: SocketAddr) -> Option<u8> {
        if let Some(socket) = self.sockets.iter().position(|socket| socket.local() == local) {
            return Some(socket as u8);
        }
        let is_bound_to_all = |socket: &&BatchSocket| {
            let bound = socket.local();
            bound.ip().is_unspecified() && bound.is_ipv4() == local.is_ipv4() && bound.port() == local.port()
        };
        let socket = self.sockets.iter().find(is_bound_to_all)?.with_source(local.ip()).ok()?;
        // A path stores the index in one byte.
        let index = u8::try_from(self.sockets.len()).ok()?;
        self.sockets.push(socket);
        Some(index)
    }

    /// Returns the socket whose answers leave from the address to which a client has sent a datagram. `asked` is that address
    /// if `socket` is bound to all addresses.
    pub(crate) fn socket_for(&mut self, socket: u8, asked: Option<IpAddr>) -> u8 {
        let Some(asked) = asked else { return socket };
        if let Some((of, address, found)) = self.last_asked
            && (of, address) == (socket, asked)
        {
            return found;
        }
        let port = self.sockets[usize::from(socket)].local().port();
        // Without a further entry the kernel chooses the source address by the route.
        let found = self.socket_at(SocketAddr::new(asked, port)).unwrap_or(socket);
        self.last_asked = Some((socket, asked, found));
        found
    }

    /// Returns the own sockets from which a remote address may be reachable: those bound to the same IP address as
    /// `beside`, or else all of the remote's address family.
    pub(crate) fn sockets_towards(&self, remote: SocketAddr, beside: Option<SocketAddr>) -> Vec<u8> {
        #[cfg(test)]
        if self.captured.is_some() {
            return vec![0];
        }
        let those = |fits: &dyn Fn(SocketAddr) -> bool| -> Vec<u8> {
            self.own_sockets().filter(|(_, socket)| fits(socket.local())).map(|(index, _)| index).collect()
        };
        let same_family = |local: SocketAddr| local.is_ipv4() == remote.is_ipv4();
        let same = those(&|local| same_family(local) && beside.is_some_and(|beside| beside.ip() == local.ip()));
        if same.is_empty() { those(&same_family) } else { same }
    }

    pub(crate) fn counters(&self) -> ArenaCounters {
        self.counters
    }

    pub(crate) fn open_connection(&mut self, connection: ConnectionId, writer: mpsc::Sender<Bytes>) {
        self.connections.insert(connection, Connection { writer, waiting_since: None });
    }

    pub(crate) fn close_connection(&mut self, connection: ConnectionId) {
        self.connections.remove(&connection);
    }

    /// Whether a destination is a TCP connection that does not keep up. Video for it should be dropped before it is
    /// encrypted. Relays of migrated peers are no such connections.
    #[inline]
    pub(crate) fn is_behind(&mut self, destination: &Destination, now: Instant) -> bool {
        let Destination::Tcp(id) = destination else { return false };
        let Some(connection) = self.connections.get_mut(id).filter(|_| !id.is_relayed()) else { return false };
        let waiting = connection.writer.max_capacity() - connection.writer.capacity();
        if waiting < BEHIND_DATAGRAMS {
            connection.waiting_since = None;
            return false;
        }
        now.saturating_duration_since(*connection.waiting_since.get_or_insert(now)) > BEHIND_TIME
    }

    /// Sends the peer's packets to a recorder until the recorder ends.
    pub(crate) fn open_recorder(&mut self, peer: PeerId, capture: CaptureWriter) {
        // A recorder that ends between two packets is never flushed again.
        self.recorders.retain(|_, recorder| !recorder.has_ended());
        self.recorders.insert(peer, capture);
    }

    /// Drops datagrams at random (test switch). The same `seed` repeats a run.
    pub(crate) fn impair(&mut self, impairment: Impairment, seed: u64) {
        self.impairment = (impairment != Impairment::default()).then(|| (impairment, SmallRng::seed_from_u64(seed)));
    }

    /// Returns `length` writable bytes for the next datagram.
    #[inline]
    pub(crate) fn reserve(&mut self, length: usize) -> &mut [u8] {
        if self.position + length > self.buffer.len() {
            self.flush();
        }
        &mut self.buffer[self.position..self.position + length]
    }

    /// Queues the first `length` reserved bytes as a datagram to `destination`.
    #[inline]
    pub(crate) fn queue(&mut self, destination: &Destination, length: usize) {
        if let Destination::Recorder(peer) = destination {
            if let Some(recorder) = self.recorders.get_mut(peer) {
                recorder.push(&self.buffer[self.position..self.position + length]);
            }
            return;
        }
        if self.impairment.is_some() && self.drops(length) {
            return;
        }
        #[cfg(test)]
        if let Some(captured) = &mut self.captured {
            captured.push((*destination, self.buffer[self.position..self.position + length].to_vec()));
            self.counters.datagrams += 1;
            self.counters.bytes += length as u64;
            return;
        }
        let (socket, to) = match destination {
            Destination::Udp { socket, to } => (*socket, to),
            Destination::Tcp(connection) => return self.write_connection(*connection, length),
            Destination::Recorder(_) => return,
        };
        let offset = self.position;
        self.position += length;
        self.counters.datagrams += 1;
        self.counters.bytes += length as u64;
        if let (Some(message), Some(last)) = (self.messages.last_mut(), self.message_sockets.last())
            && *last == socket
            && message.length == message.count * message.segment
            && length <= message.segment
            && message.count < SEGMENTS_MAX
            && message.length + length < SEGMENTED_BYTES_MAX
            && message.to == *to
            && self.sockets[usize::from(socket)].segments()
        {
            message.length += length;
            message.count += 1;
            return;
        }
        self.messages.push(Message { to: *to, offset, length, segment: length, count: 1 });
        self.message_sockets.push(socket);
    }

    /// Copies and queues a complete datagram.
    pub(crate) fn send(&mut self, path: Path, datagram: &[u8]) {
        self.send_to(&path.into(), datagram);
    }

    /// Copies and queues a complete datagram to a destination that has no path, such as a recorder.
    pub(crate) fn send_to(&mut self, destination: &Destination, datagram: &[u8]) {
        self.reserve(datagram.len()).copy_from_slice(datagram);
        self.queue(destination, datagram.len());
    }

    /// Sends the queued datagrams if enough bytes are collected.
    #[inline]
    pub(crate) fn flush_if_full(&mut self) {
        if self.position > FLUSH_BYTES {
            self.flush();
        }
    }

    /// Drops the queued datagrams.
    pub(crate) fn discard(&mut self) {
        self.messages.clear();
        self.message_sockets.clear();
        self.position = 0;
    }

    /// Sends all queued datagrams.
    pub(crate) fn flush(&mut self) {
        if self.recorders.values().any(CaptureWriter::is_due) {
            self.flush_recorders();
        }
        let mut start = 0;
        while start < self.messages.len() {
            let socket = self.message_sockets[start];
            let end =
                start + self.message_sockets[start..].iter().take_while(|candidate| **candidate == socket).count();
            self.flush_run(usize::from(socket), start, end);
            start = end;
        }
        self.discard();
    }

    #[expect(clippy::disallowed_methods, reason = "the shell reads the clock")]
    fn flush_recorders(&mut self) {
        let now = Instant::now();
        self.recorders.retain(|_, recorder| !recorder.is_due() || recorder.flush(now));
    }

    fn flush_run(&mut self, socket: usize, mut start: usize, end: usize) {
        while start < end {
            let outcome = self.sockets[socket].send(&mut self.buffer, &mut self.messages[start..end]);
            start += outcome.sent;
            if outcome.segmentation_refused {
                self.sockets[socket].disable_segmentation();
            }
            if outcome.split {
                self.send_split(socket, start);
                start += 1;
            } else if outcome.sent == 0 {
                self.counters.refused += self.messages[start].count as u64;
                start += 1;
            }
        }
    }

    fn send_split(&mut self, socket: usize, index: usize) {
        let whole = self.messages[index];
        let mut offset = 0;
        while offset < whole.length {
            let length = whole.segment.min(whole.length - offset);
            let single = Message { offset: whole.offset + offset, length, segment: length, count: 1, ..whole };
            if self.sockets[socket].send(&mut self.buffer, &mut [single]).sent == 0 {
                self.counters.refused += 1;
            }
            offset += length;
        }
    }

    fn write_connection(&mut self, connection: ConnectionId, length: usize) {
        let datagram = Bytes::copy_from_slice(&self.buffer[self.position..self.position + length]);
        match self.connections.get(&connection).map(|connection| connection.writer.try_send(datagram)) {
            Some(Ok(())) => {
                self.counters.datagrams += 1;
                self.counters.bytes += length as u64;
            }
            _ => self.counters.refused += 1,
        }
    }

    /// Whether the test switch drops this incoming datagram.
    pub(crate) fn drops_incoming(&mut self, datagram: &[u8]) -> bool {
        let Some((impairment, random)) = &mut self.impairment else { return false };
        let share = share_of(impairment, datagram, Direction::In);
        share > 0.0 && random.random::<f64>() < share
    }

    fn drops(&mut self, length: usize) -> bool {
        let Some((impairment, random)) = &mut self.impairment else { return false };
        let share = share_of(impairment, &self.buffer[self.position..self.position + length], Direction::Out);
        share > 0.0 && random.random::<f64>() < share
    }
}

/// Direction of a datagram, as seen from the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    In,
    Out,
}

/// Returns the share of datagrams of this kind that the test switch drops.
fn share_of(impairment: &Impairment, datagram: &[u8], direction: Direction) -> f64 {
    /// TLS content type of application data (RFC 5246 §6.2.1).
    const APPLICATION_DATA: u8 = 23;
    match classify(datagram) {
        DatagramClass::Rtp | DatagramClass::Rtcp => match direction {
            Direction::In => impairment.media_in,
            Direction::Out => impairment.media_out,
        },
        DatagramClass::Dtls if datagram.first() == Some(&APPLICATION_DATA) => impairment.data,
        DatagramClass::Dtls => impairment.handshake,
        DatagramClass::Stun | DatagramClass::Unknown => 0.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::capture;
    use crate::worker::socket::{readable, wait_readable};
    use std::net::UdpSocket;

    #[test]
    fn answers_leave_from_the_address_that_was_asked() {
        let own = BatchSocket::bind("0.0.0.0:0".parse().unwrap()).unwrap();
        let port = own.local().port();
        let mut arena = SendArena::new(vec![own]);
        let mut buffers = ReceiveBuffers::new();
        for address in ["127.0.0.2", "127.0.0.1", "127.0.0.2"] {
            let client = UdpSocket::bind("127.0.0.1:0").unwrap();
            // A connected socket receives datagrams from this address only.
            client.connect((address, port)).unwrap();
            client.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
            client.send(b"request").unwrap();
            wait_readable(&mut [readable(arena.sockets[0].descriptor())], Duration::from_secs(5));
            assert_eq!(arena.receive(0, Inbox::Media, &mut buffers), 1);
            let socket = arena.socket_for(0, buffers.destination(0));
            assert_eq!(arena.local_of(socket), Some(SocketAddr::new(address.parse().unwrap(), port)));
            let path = Path::Udp { socket, remote: client.local_addr().unwrap() };
            assert!(!arena.is_shared(path));
            // Two datagrams of one size are one segmented message.
            arena.send(path, b"first");
            arena.send(path, b"other");
            arena.flush();
            let mut answer = [0; 16];
            for expected in [b"first", b"other"] {
                let length = client.recv(&mut answer).unwrap();
                assert_eq!(&answer[..length], expected, "from {address}");
            }
        }
        assert_eq!(arena.sockets.len(), 3, "one entry for each address");
    }

    #[test]
    fn tcp_connection_is_behind_while_datagrams_wait_in_its_queue() {
        let start = crate::downtrack::testing::start();
        let (writer, mut queue) = mpsc::channel(64);
        let mut arena = SendArena::new(Vec::new());
        arena.open_connection(ConnectionId(1), writer);
        let destination = Destination::Tcp(ConnectionId(1));
        for _ in 0..BEHIND_DATAGRAMS {
            arena.send_to(&destination, &[0x80; 20]);
        }
        assert!(!arena.is_behind(&destination, start), "a burst");
        assert!(arena.is_behind(&destination, start + BEHIND_TIME * 2));
        queue.try_recv().unwrap();
        assert!(!arena.is_behind(&destination, start + BEHIND_TIME * 3));
    }

    #[test]
    fn ended_recorder_is_forgotten_when_the_next_one_starts() {
        let start = crate::downtrack::testing::start();
        let mut arena = SendArena::capturing();
        let (writer, ended) = capture(start);
        arena.open_recorder(PeerId(1), writer);
        drop(ended);
        let (writer, _running) = capture(start);
        arena.open_recorder(PeerId(2), writer);
        assert_eq!(arena.recorders.keys().collect::<Vec<_>>(), [&PeerId(2)]);
    }
}
