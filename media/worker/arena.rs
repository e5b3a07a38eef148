//! The send arena of one worker: datagrams are written into the buffer from which the kernel sends them. Consecutive
//! datagrams for one destination become one segmented message (GSO).

use crate::id::{ConnectionId, Path, PeerId};
use crate::worker::capture::CaptureWriter;
use crate::worker::connection_table::ConnectionTable;
use crate::worker::impairer::{Direction, Impairer};
use crate::worker::send_backlog::SendBacklog;
use crate::worker::socket::{BatchSocket, Message, RawAddress};
use crate::worker::socket_table::SocketTable;
use std::collections::HashMap;
use std::time::Instant;

/// Bytes collected before a flush. They stay in the second-level cache while the kernel copies them.
const FLUSH_BYTES: usize = 48 << 10;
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
    pub(crate) sockets: SocketTable,
    pub(crate) connections: ConnectionTable,
    pub(crate) impairer: Impairer,
    pub(crate) backlog: SendBacklog,
    recorders: HashMap<PeerId, CaptureWriter>,
    buffer: Vec<u8>,
    /// End of the queued datagrams in `buffer`.
    position: usize,
    /// Messages in the order of writing, each with its socket.
    messages: Vec<Message>,
    message_sockets: Vec<u8>,
    counters: ArenaCounters,
    /// Sent datagrams that a test reads instead of the kernel.
    #[cfg(test)]
    captured: Option<Vec<(Destination, Vec<u8>)>>,
}

impl SendArena {
    pub(crate) fn new(sockets: Vec<BatchSocket>) -> Self {
        Self {
            sockets: SocketTable::new(sockets),
            connections: ConnectionTable::default(),
            impairer: Impairer::default(),
            backlog: SendBacklog::default(),
            recorders: HashMap::new(),
            buffer: vec![0; FLUSH_BYTES + SLACK_BYTES],
            position: 0,
            messages: Vec::with_capacity(1024),
            message_sockets: Vec::with_capacity(1024),
            counters: ArenaCounters::default(),
            #[cfg(test)]
            captured: None,
        }
    }

    /// Creates an arena without sockets that keeps the sent datagrams.
    #[cfg(test)]
    pub(crate) fn capturing() -> Self {
        Self { captured: Some(Vec::new()), sockets: SocketTable::imitated(), ..Self::new(Vec::new()) }
    }

    /// Returns the datagrams sent since the last call, in order.
    #[cfg(test)]
    pub(crate) fn take_captured(&mut self) -> Vec<(Destination, Vec<u8>)> {
        self.captured.as_mut().map(std::mem::take).unwrap_or_default()
    }

    pub(crate) fn counters(&self) -> ArenaCounters {
        self.counters
    }

    /// Sends the peer's packets to a recorder until the recorder ends.
    pub(crate) fn open_recorder(&mut self, peer: PeerId, capture: CaptureWriter) {
        // A recorder that ends between two packets is never flushed again.
        self.recorders.retain(|_, recorder| !recorder.has_ended());
        self.recorders.insert(peer, capture);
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

        if self.impairer.drops(Direction::Out, &self.buffer[self.position..self.position + length]) {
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
            && self.sockets[socket].segments()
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
        if !self.backlog.is_empty() {
            self.flush_backlog();
        }

        let mut start = 0;
        while start < self.messages.len() {
            let socket = self.message_sockets[start];
            let end =
                start + self.message_sockets[start..].iter().take_while(|candidate| **candidate == socket).count();
            self.flush_run(socket, start, end);
            start = end;
        }

        self.discard();
    }

    #[expect(clippy::disallowed_methods, reason = "the shell reads the clock")]
    fn flush_recorders(&mut self) {
        let now = Instant::now();
        self.recorders.retain(|_, recorder| !recorder.is_due() || recorder.flush(now));
    }

    #[expect(clippy::disallowed_methods, reason = "the shell reads the clock")]
    fn flush_backlog(&mut self) {
        self.backlog.drain(Instant::now(), |socket, message, bytes| {
            send_until_full(&mut self.sockets[socket], bytes, &mut [message], &mut self.counters) == 1
        });
    }

    #[expect(clippy::disallowed_methods, reason = "the shell reads the clock")]
    fn flush_run(&mut self, socket: u8, mut start: usize, end: usize) {
        if !self.backlog.holds(socket) {
            let messages = &mut self.messages[start..end];
            start += send_until_full(&mut self.sockets[socket], &mut self.buffer, messages, &mut self.counters);
        }
        for message in &self.messages[start..end] {
            self.backlog.push(socket, *message, &self.buffer, Instant::now());
        }
    }

    fn write_connection(&mut self, connection: ConnectionId, length: usize) {
        if self.connections.write(connection, &self.buffer[self.position..self.position + length]) {
            self.counters.datagrams += 1;
            self.counters.bytes += length as u64;
        } else {
            self.counters.refused += 1;
        }
    }
}

/// Sends messages until the socket's buffer is full. Returns how many were sent or refused for good.
fn send_until_full(
    socket: &mut BatchSocket,
    bytes: &mut [u8],
    messages: &mut [Message],
    counters: &mut ArenaCounters,
) -> usize {
    let mut done = 0;
    while done < messages.len() {
        let outcome = socket.send(bytes, &mut messages[done..]);
        done += outcome.sent;
        if outcome.is_full {
            break;
        }

        if outcome.segmentation_refused {
            socket.disable_segmentation();
        }

        if outcome.sent == 0 {
            let message = messages[done];
            counters.refused += if outcome.split { send_split(socket, bytes, message) } else { message.count as u64 };
            done += 1;
        }
    }

    done
}

/// Sends the datagrams of a segmented message one by one. Returns the number of refused ones.
fn send_split(socket: &BatchSocket, bytes: &mut [u8], whole: Message) -> u64 {
    let mut refused = 0;
    for offset in (0..whole.length).step_by(whole.segment.max(1)) {
        let length = whole.segment.min(whole.length - offset);
        let single = Message { offset: whole.offset + offset, length, segment: length, count: 1, ..whole };
        refused += u64::from(socket.send(bytes, &mut [single]).sent == 0);
    }
    refused
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::capture;
    use crate::worker::socket::{Inbox, ReceiveBuffers, readable, wait_readable};
    use std::net::{SocketAddr, UdpSocket};
    use std::time::Duration;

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
            assert_eq!(arena.sockets[0].receive(Inbox::Media, &mut buffers), 1);

            let socket = arena.sockets.socket_for(0, buffers.destination(0));
            assert_eq!(arena.sockets.local_of(socket), Some(SocketAddr::new(address.parse().unwrap(), port)));
            let path = Path::Udp { socket, remote: client.local_addr().unwrap() };
            assert!(!arena.sockets.is_shared(path));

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

        assert_eq!(arena.sockets.local_of(3), None, "one entry for each address");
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
