//! ICE-TCP (RFC 6544), passive side: accepts connections, removes the RFC 4571 framing and forwards datagrams to the
//! worker whose ufrag is in the first STUN message.

use crate::id::ConnectionId;
use crate::transport::local_ufrag;
use crate::worker::route_table::RouteTable;
use crate::worker::socket::{BatchSocket, DATAGRAM_BYTES_MAX};
use crate::worker::wake::Waker;
use bytes::{Bytes, BytesMut};
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::OwnedWriteHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Concurrent connections per listener; further ones wait in the kernel's backlog.
const CONNECTIONS_MAX: usize = 4096;
/// Concurrent connections from one address (for IPv6, from one /64); further ones are closed. This allows 32
/// participants without UDP behind one office address, with two transports each.
const CONNECTIONS_PER_ADDRESS_MAX: usize = 64;
/// Time within which the worker must send a first datagram. The worker answers every authentic check, so without a
/// datagram the connection belongs to no peer.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time within which the first frame, a STUN request, must arrive.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_secs(5);
/// A connection without any frame for this long is closed; consent checks arrive every few seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// A connection is closed if writing one batch takes longer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes that the kernel takes before it has sent the earlier ones. The rest waits in the queue, where the worker sees
/// that the connection is behind.
const UNSENT_BYTES_MAX: u32 = 16 << 10;
/// Bytes after which a batch of frames is written.
const BATCH_BYTES: usize = 16 << 10;
/// Datagrams that may wait for one connection. Beyond it the worker drops them, as a full UDP queue would.
const WORKER_TO_CONNECTION_CAPACITY: usize = 512;
/// Datagrams from all connections that may wait for one worker. Beyond it reading stops, and TCP slows the clients
/// down.
pub(crate) const CONNECTIONS_TO_WORKER_CAPACITY: usize = 4096;

/// Input of a worker from ICE-TCP connections, and from workers that relay datagrams.
#[derive(Debug)]
pub(crate) enum ConnectionInput {
    /// A connection whose first frame names this worker.
    Opened { connection: ConnectionId, writer: mpsc::Sender<Bytes> },
    /// A datagram from a connection.
    Datagram { connection: ConnectionId, remote: SocketAddr, datagram: BytesMut },
    /// A connection has ended.
    Closed { connection: ConnectionId },
    /// A socket for an address that the machine has got, or another worker's socket there. `replaces` is the address of a
    /// socket whose address is gone.
    Socket { socket: BatchSocket, replaces: Option<SocketAddr> },
    /// A datagram for a peer of this worker, from the worker whose socket received it.
    Relayed { local: SocketAddr, remote: SocketAddr, datagram: BytesMut },
    /// A datagram of the TURN server for a client, which leaves from the address `local`.
    FromTurnServer { local: SocketAddr, remote: SocketAddr, datagram: Bytes },
}

/// The input queue of one worker.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionSink {
    pub(crate) inputs: mpsc::Sender<ConnectionInput>,
    pub(crate) waker: Waker,
}

impl ConnectionSink {
    /// Queues an input without waiting. If the queue is full, the input is dropped.
    pub(crate) fn try_put(&self, input: ConnectionInput) {
        if self.inputs.try_send(input).is_ok() {
            self.waker.wake();
        }
    }

    /// Queues an input, and waits while the queue is full. Returns `None` if the worker has ended.
    pub(crate) async fn put(&self, input: ConnectionInput) -> Option<()> {
        self.inputs.send(input).await.ok()?;
        self.waker.wake();
        Some(())
    }
}

/// Open connections of one listener by remote address.
#[derive(Debug, Default)]
struct ConnectionCounts(Mutex<HashMap<IpAddr, usize>>);

/// A connection counted for its address, until dropped.
#[derive(Debug)]
struct AddressSlot {
    addresses: Arc<ConnectionCounts>,
    address: IpAddr,
}

impl ConnectionCounts {
    /// Counts a new connection. Returns `None` if its address already has [`CONNECTIONS_PER_ADDRESS_MAX`].
    fn take(self: &Arc<Self>, address: IpAddr) -> Option<AddressSlot> {
        let address = counted_address(address);
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(address).or_default();
        if *count >= CONNECTIONS_PER_ADDRESS_MAX {
            return None;
        }
        *count += 1;
        Some(AddressSlot { addresses: Arc::clone(self), address })
    }
}

impl Drop for AddressSlot {
    fn drop(&mut self) {
        let mut counts = self.addresses.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = counts.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.address);
            }
        }
    }
}

/// Returns the address by which connections are counted: the IPv4 address, or the /64 prefix, from which one IPv6 host
/// can choose its addresses.
fn counted_address(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() & (u128::MAX << 64)).into(),
        v4 => v4,
    }
}

/// Connections of one listener, with their limits.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionServer {
    workers: Arc<Vec<ConnectionSink>>,
    routes: Arc<RouteTable>,
    places: Arc<Semaphore>,
    addresses: Arc<ConnectionCounts>,
}

impl ConnectionServer {
    pub(crate) fn new(workers: Arc<Vec<ConnectionSink>>, routes: Arc<RouteTable>) -> Self {
        Self { workers, routes, places: Arc::new(Semaphore::new(CONNECTIONS_MAX)), addresses: Arc::default() }
    }

    /// Sends a datagram of the TURN server through the first worker, which can send from every port.
    pub(crate) fn send_from_turn_server(&self, local: SocketAddr, remote: SocketAddr, datagram: Bytes) {
        if let Some(worker) = self.workers.first() {
            worker.try_put(ConnectionInput::FromTurnServer { local, remote, datagram });
        }
    }

    /// Serves a connection that the listener of another protocol has accepted. Beyond the limits, it is closed.
    pub(crate) fn serve_accepted(&self, stream: TcpStream, remote: SocketAddr) {
        match self.places.clone().try_acquire_owned() {
            Ok(place) => self.spawn(stream, remote, place),
            Err(_) => tracing::debug!(%remote, limit = CONNECTIONS_MAX, "too many ICE-TCP connections"),
        }
    }

    fn spawn(&self, stream: TcpStream, remote: SocketAddr, place: OwnedSemaphorePermit) {
        static NEXT: AtomicU64 = AtomicU64::new(1);

        let Some(address_slot) = self.addresses.take(remote.ip()) else {
            tracing::debug!(%remote, limit = CONNECTIONS_PER_ADDRESS_MAX, "too many ICE-TCP connections of one address");
            return;
        };

        let connection = ConnectionId(NEXT.fetch_add(1, Ordering::Relaxed));
        let workers = self.workers.clone();
        let routes = self.routes.clone();
        tokio::spawn(async move {
            serve(stream, remote, connection, &workers, &routes, FIRST_ANSWER_TIMEOUT).await;
            drop((place, address_slot));
        });
    }
}

/// Accepts connections until the workers end.
pub(crate) async fn accept(listener: TcpListener, workers: Arc<Vec<ConnectionSink>>, routes: Arc<RouteTable>) {
    let server = ConnectionServer::new(workers.clone(), routes);
    loop {
        let Ok(place) = server.places.clone().acquire_owned().await else { return };
        let closed = async {
            if let Some(worker) = workers.first() {
                worker.inputs.closed().await;
            }
        };

        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = closed => return,
        };
        let Ok((stream, remote)) = accepted else {
            // The process has no free descriptors. Without a pause this loop would spin.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };

        server.spawn(stream, remote, place);
    }
}

/// Serves one connection until either side ends it. Ends it too if the worker sends nothing within `first_answer`.
async fn serve(
    stream: TcpStream,
    remote: SocketAddr,
    connection: ConnectionId,
    workers: &[ConnectionSink],
    routes: &RouteTable,
    first_answer: Duration,
) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    // Without this option video only arrives later.
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    let (mut reader, writer) = stream.into_split();
    let first = tokio::time::timeout(FIRST_FRAME_TIMEOUT, read_frame(&mut reader)).await.ok()??;
    let worker = workers.get(routes.worker_of_ufrag(local_ufrag(&first)?)?)?;
    let (outgoing, frames) = mpsc::channel(WORKER_TO_CONNECTION_CAPACITY);
    worker.put(ConnectionInput::Opened { connection, writer: outgoing }).await?;

    let reading = async {
        let mut next = Some(first);
        while let Some(datagram) = next {
            worker.put(ConnectionInput::Datagram { connection, remote, datagram }).await?;
            next = tokio::time::timeout(IDLE_TIMEOUT, read_frame(&mut reader)).await.ok().flatten();
        }
        Some(())
    };

    tokio::select! {
        _ = reading => {}
        _ = write_frames(writer, frames, first_answer) => {}
    }
    worker.put(ConnectionInput::Closed { connection }).await
}

/// Reads one frame: a 16-bit length and as many bytes (RFC 4571 §2). Returns `None` at the end of the stream, and for a
/// frame larger than any datagram that we accept.
async fn read_frame(reader: &mut (impl AsyncReadExt + Unpin)) -> Option<BytesMut> {
    let length = usize::from(reader.read_u16().await.ok()?);
    if length == 0 || length > DATAGRAM_BYTES_MAX {
        return None;
    }
    let mut frame = BytesMut::zeroed(length);
    reader.read_exact(&mut frame).await.ok()?;
    Some(frame)
}

/// Writes the worker's datagrams. Ends when the worker sends nothing within `first_answer`, when the queue is closed,
/// or when the stream fails.
async fn write_frames(
    mut writer: OwnedWriteHalf,
    mut frames: mpsc::Receiver<Bytes>,
    first_answer: Duration,
) -> Option<()> {
    let mut batch = Vec::new();
    let mut next = tokio::time::timeout(first_answer, frames.recv()).await.ok()?;
    while let Some(frame) = next {
        batch.clear();
        append_frame(&mut batch, &frame);
        while batch.len() < BATCH_BYTES
            && let Ok(frame) = frames.try_recv()
        {
            append_frame(&mut batch, &frame);
        }
        tokio::time::timeout(WRITE_TIMEOUT, writer.write_all(&batch)).await.ok()?.ok()?;
        next = frames.recv().await;
    }

    Some(())
}

fn append_frame(batch: &mut Vec<u8>, frame: &[u8]) {
    if let Ok(length) = u16::try_from(frame.len()) {
        batch.extend_from_slice(&length.to_be_bytes());
        batch.extend_from_slice(frame);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::route_table::Route;
    use crate::worker::steering_program::Rank;

    #[tokio::test]
    async fn frames_are_read_back_as_they_were_appended() {
        let mut batch = Vec::new();
        append_frame(&mut batch, &[1; 20]);
        append_frame(&mut batch, &[2; DATAGRAM_BYTES_MAX]);
        let mut reader = &batch[..];
        assert_eq!(read_frame(&mut reader).await.unwrap(), [1; 20][..]);
        assert_eq!(read_frame(&mut reader).await.unwrap().len(), DATAGRAM_BYTES_MAX);
        assert!(read_frame(&mut reader).await.is_none());
    }

    #[tokio::test]
    async fn oversized_or_empty_frame_ends_the_connection() {
        for length in [0_u16, DATAGRAM_BYTES_MAX as u16 + 1, u16::MAX] {
            let mut bytes = length.to_be_bytes().to_vec();
            bytes.resize(70_000, 0);
            assert!(read_frame(&mut &bytes[..]).await.is_none());
        }
    }

    /// Returns a connected pair of streams on loopback.
    async fn pair() -> (TcpStream, TcpStream, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (server, remote) = listener.accept().await.unwrap();
        (client, server, remote)
    }

    fn worker() -> (ConnectionSink, mpsc::Receiver<ConnectionInput>) {
        let (inputs, received) = mpsc::channel(16);
        (ConnectionSink { inputs, waker: Waker::new().unwrap() }, received)
    }

    fn routes(workers: usize) -> Arc<RouteTable> {
        Arc::new(RouteTable::new(workers, Vec::new(), crate::downtrack::testing::start()))
    }

    /// Returns a framed STUN request whose username belongs to worker 0.
    fn check() -> Vec<u8> {
        let mut request = vec![0, 1, 0, 12, 0x21, 0x12, 0xa4, 0x42];
        request.resize(20, 7);
        request.extend([0, 6, 0, 8]);
        let worker = crate::worker::route_table::worker_prefix(0).to_string();
        request.extend(format!("{worker}xyz:abc").bytes());
        let mut framed = Vec::new();
        append_frame(&mut framed, &request);
        framed
    }

    #[tokio::test]
    async fn connection_of_a_migrated_peer_finds_its_present_worker() {
        let (mut client, server, remote) = pair().await;
        let (named, mut at_named) = worker();
        let (present, mut at_present) = worker();
        let routes = routes(2);
        let route = Route { worker: 1, rank: Rank::Spare, protected_until: None };
        routes.claim(crate::downtrack::testing::start(), routes.ufrag_key(b"0xyz"), route);
        client.write_all(&check()).await.unwrap();
        serve(server, remote, ConnectionId(1), &[named, present], &routes, Duration::from_millis(10)).await.unwrap();
        assert!(matches!(at_present.try_recv(), Ok(ConnectionInput::Opened { .. })) && at_named.try_recv().is_err());
    }

    #[tokio::test]
    async fn tcp_connection_without_an_answer_is_closed() {
        let (mut client, server, remote) = pair().await;
        let (sink, mut received) = worker();
        client.write_all(&check()).await.unwrap();
        serve(server, remote, ConnectionId(1), &[sink], &routes(1), Duration::from_millis(10)).await.unwrap();
        let ConnectionInput::Opened { .. } = received.recv().await.unwrap() else { panic!("not opened") };
        let ConnectionInput::Datagram { .. } = received.recv().await.unwrap() else { panic!("no datagram") };
        let ConnectionInput::Closed { .. } = received.recv().await.unwrap() else { panic!("not closed") };
        assert_eq!(client.read(&mut [0; 10]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn answered_tcp_connection_stays_open() {
        let (mut client, server, remote) = pair().await;
        let (sink, mut received) = worker();
        client.write_all(&check()).await.unwrap();

        let first_answer = Duration::from_millis(50);
        let serving =
            tokio::spawn(
                async move { serve(server, remote, ConnectionId(1), &[sink], &routes(1), first_answer).await },
            );
        let ConnectionInput::Opened { writer, .. } = received.recv().await.unwrap() else { panic!("not opened") };

        writer.try_send(Bytes::from_static(b"answer")).unwrap();
        assert_eq!(read_frame(&mut client).await.unwrap(), b"answer"[..]);
        let wait = tokio::time::timeout(first_answer * 4, client.read_u8()).await;
        assert!(wait.is_err(), "closed in spite of the answer");

        drop(client);
        serving.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn tcp_connections_per_address_are_limited() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (sink, _received) = worker();
        tokio::spawn(accept(listener, Arc::new(vec![sink]), routes(1)));

        let mut clients = Vec::new();
        for _ in 0..CONNECTIONS_PER_ADDRESS_MAX {
            clients.push(TcpStream::connect(address).await.unwrap());
        }

        let mut further = TcpStream::connect(address).await.unwrap();
        assert_eq!(further.read(&mut [0; 10]).await.unwrap(), 0, "the first beyond the limit is closed");
        let open = tokio::time::timeout(Duration::from_millis(20), clients[0].read(&mut [0; 10])).await;
        assert!(open.is_err(), "those within the limit stay");
    }

    #[test]
    fn closed_tcp_connection_frees_its_slot() {
        let addresses = Arc::new(ConnectionCounts::default());
        let take = |address: &str| addresses.take(address.parse().unwrap());
        let mut places: Vec<AddressSlot> =
            (0..CONNECTIONS_PER_ADDRESS_MAX).map(|_| take("2001:db8::1").unwrap()).collect();
        assert!(take("2001:db8::2").is_none(), "the same /64");
        assert!(take("2001:db8:0:1::1").is_some() && take("192.0.2.1").is_some());

        places.pop();
        assert!(take("2001:db8::2").is_some());
        places.clear();
        assert!(addresses.0.lock().unwrap().is_empty());
    }
}
