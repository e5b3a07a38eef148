//! Sockets of the TURN server: the connections of the clients, and one UDP socket for each relay.
#![expect(clippy::disallowed_methods, reason = "the sessions get the system time")]

use crate::credentials::Credentials;
use crate::message::read_message;
use crate::peers::Peers;
use crate::session::{Effect, INSUFFICIENT_CAPACITY, Now, QUOTA_REACHED, Refusal, Session};
use parking_lot::Mutex;
use rtc_crypto::RTCCryptoProvider;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::UdpSocket;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{timeout, timeout_at};

/// Concurrent connections; further ones are closed. Clients also connect if they can use UDP.
pub(crate) const CONNECTIONS_MAX: usize = 16_384;
/// Relays of one user name. A participant has two transports, and each may gather over several networks.
const RELAYS_PER_USER_MAX: usize = 16;
/// Responses that wait for a client. Beyond it reading stops, and TCP slows the client down.
const RESPONSES_MAX: usize = 64;
/// A connection is closed if writing one batch takes longer. Meanwhile datagrams wait in the relay's socket, where the kernel
/// drops those beyond the size of its buffer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes after which a batch of messages is written.
const BATCH_BYTES: usize = 16 << 10;
/// Largest datagram that a relay receives; longer ones are truncated, and SRTP and DTLS refuse them.
pub(crate) const DATAGRAM_BYTES_MAX: usize = 2048;

/// TURN server for the connections that other servers accept. Clones share its limits.
#[derive(Clone, Debug)]
pub struct TurnServer(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) credentials: Credentials,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) crypto: Arc<dyn RTCCryptoProvider>,
    places: Semaphore,
    /// Number of relays by user name.
    users: Mutex<HashMap<String, usize>>,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Shared").field("peers", &self.peers).finish_non_exhaustive()
    }
}

/// The UDP socket of an allocation, counted for its user name until dropped.
#[derive(Debug)]
pub(crate) struct Relay {
    socket: UdpSocket,
    pub(crate) address: SocketAddr,
    server: Arc<Shared>,
    username: String,
}

impl Relay {
    /// Sends a datagram to a peer. A full socket loses it, as any UDP path does.
    pub(crate) fn forward(&self, peer: SocketAddr, payload: &[u8]) {
        let _ = self.socket.try_send_to(payload, self.server.peers.route(peer));
    }

    /// Reads a waiting datagram. Returns its length and its peer.
    pub(crate) fn receive(&self, datagram: &mut [u8]) -> Option<(usize, SocketAddr)> {
        let (length, source) = self.socket.try_recv_from(datagram).ok()?;
        Some((length, self.server.peers.peer_at(source)))
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        metrics::gauge!("starling_turn_relays").decrement(1.0);
        self.server.release(&self.username);
    }
}

/// Output of the reading half of a connection for the writing half.
enum Outgoing {
    Message(Vec<u8>),
    Relay(Arc<Relay>),
}

impl TurnServer {
    /// A server for these credentials, whose relays reach only these peers.
    ///
    /// # Panics
    /// If the program has no cryptographic provider.
    #[must_use]
    pub fn new(credentials: Credentials, peers: Arc<dyn Peers>) -> Self {
        let crypto = rtc_crypto::default_provider().expect("the provider is a feature of this crate");
        let places = Semaphore::new(CONNECTIONS_MAX);
        Self(Arc::new(Shared { credentials, peers, crypto, places, users: Mutex::default() }))
    }

    /// Serves a client until its connection or its allocation ends.
    pub async fn serve(&self, stream: impl AsyncRead + AsyncWrite + Unpin, remote: SocketAddr) {
        let Ok(_place) = self.0.places.try_acquire() else {
            tracing::debug!(%remote, limit = CONNECTIONS_MAX, "too many TURN connections");
            return;
        };

        let nonce = format!("{:032x}", rand::random::<u128>());
        let Shared { credentials, peers, crypto, .. } = &*self.0;
        let session = Session::new(credentials.clone(), peers.clone(), crypto.clone(), remote, nonce, Instant::now());
        let session = Mutex::new(session);
        let (reader, writer) = tokio::io::split(stream);
        let (outgoing, queue) = mpsc::channel(RESPONSES_MAX);

        // The writing half ends after the last response, when the reading half has dropped its sender.
        let reading = async {
            self.read(reader, &session, outgoing).await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = reading => {}
            _ = self.write(writer, &session, queue) => {}
        }
    }

    /// Handles the messages of a client until the connection, the allocation or the writing half ends.
    async fn read(
        &self,
        mut reader: impl AsyncRead + Unpin,
        session: &Mutex<Session>,
        outgoing: mpsc::Sender<Outgoing>,
    ) -> Option<()> {
        let mut relay: Option<Arc<Relay>> = None;
        loop {
            let deadline = session.lock().deadline();
            let message = timeout_at(deadline.into(), read_message(&mut reader)).await.ok()??;
            let now = Now { instant: Instant::now(), unix_s: unix_s() };
            let effect = session.lock().handle(&message, now);
            let response = match effect {
                None => continue,
                Some(Effect::Forward { peer, payload }) => {
                    if let Some(relay) = &relay {
                        relay.forward(peer, &payload);
                    }
                    continue;
                }
                Some(Effect::OpenRelay(request)) => {
                    let opened = Arc::clone(&self.0).open_relay(&request.username).await;
                    let address = opened.as_ref().map(|relay| relay.address).map_err(|refusal| *refusal);
                    relay = opened.ok().map(Arc::new);
                    if let Some(relay) = &relay {
                        outgoing.send(Outgoing::Relay(relay.clone())).await.ok()?;
                    }
                    session.lock().relay_opened(request, address, Instant::now())
                }
                Some(Effect::Reply(response)) => response,
                Some(Effect::Close(response)) => {
                    return outgoing.send(Outgoing::Message(response)).await.ok();
                }
            };
            outgoing.send(Outgoing::Message(response)).await.ok()?;
        }
    }

    /// Writes responses, and datagrams of peers, until the reading half ends or the stream fails.
    async fn write(
        &self,
        mut writer: impl AsyncWrite + Unpin,
        session: &Mutex<Session>,
        mut queue: mpsc::Receiver<Outgoing>,
    ) -> Option<()> {
        let mut relay: Option<Arc<Relay>> = None;
        let mut batch = Vec::new();
        let mut datagram = vec![0; DATAGRAM_BYTES_MAX];
        loop {
            batch.clear();
            tokio::select! {
                biased;
                next = queue.recv() => match next? {
                    Outgoing::Message(message) => batch.extend_from_slice(&message),
                    Outgoing::Relay(opened) => relay = Some(opened),
                },
                () = readable(relay.as_deref()) => {}
            }

            while let Some(relay) = &relay
                && batch.len() < BATCH_BYTES
                && let Some((length, peer)) = relay.receive(&mut datagram)
            {
                session.lock().append_from_peer(&mut batch, peer, &datagram[..length], Instant::now());
            }

            if !batch.is_empty() {
                let written = async {
                    writer.write_all(&batch).await?;
                    writer.flush().await
                };
                timeout(WRITE_TIMEOUT, written).await.ok()?.ok()?;
            }
        }
    }
}

impl Shared {
    /// Opens the socket of an allocation.
    pub(crate) async fn open_relay(self: Arc<Self>, username: &str) -> Result<Relay, Refusal> {
        let ip = self.peers.relay_ip().ok_or(INSUFFICIENT_CAPACITY)?;
        let any = match ip {
            _ if ip.is_loopback() => ip,
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };

        let bound = async {
            let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
            let port = socket.local_addr()?.port();
            std::io::Result::Ok((socket, port))
        };

        let (socket, port) = bound.await.map_err(|error| {
            tracing::warn!(%error, "no socket for a TURN relay");
            INSUFFICIENT_CAPACITY
        })?;

        if !self.reserve(username) {
            return Err(QUOTA_REACHED);
        }
        metrics::gauge!("starling_turn_relays").increment(1.0);
        Ok(Relay { socket, address: SocketAddr::new(ip, port), server: self, username: username.to_owned() })
    }

    /// Counts a relay. Returns `false` if the user has [`RELAYS_PER_USER_MAX`].
    fn reserve(&self, username: &str) -> bool {
        let mut users = self.users.lock();
        let count = users.entry(username.to_owned()).or_default();
        let is_free = *count < RELAYS_PER_USER_MAX;
        *count += usize::from(is_free);
        is_free
    }

    fn release(&self, username: &str) {
        let mut users = self.users.lock();
        if let Some(count) = users.get_mut(username) {
            *count -= 1;
            if *count == 0 {
                users.remove(username);
            }
        }
    }
}

/// Waits for a datagram of a peer; without a relay forever.
pub(crate) async fn readable(relay: Option<&Relay>) {
    match relay {
        Some(relay) => {
            // An error, such as that of an unreachable peer, is read and ignored with the next datagram.
            let _ = relay.socket.readable().await;
        }
        None => std::future::pending().await,
    }
}

pub(crate) fn unix_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::message::text;
    use rtc_stun::attributes::{
        ATTR_NONCE, ATTR_REALM, ATTR_REQUESTED_TRANSPORT, ATTR_USERNAME, ATTR_XOR_PEER_ADDRESS,
    };
    use rtc_stun::integrity::MessageIntegrity;
    use rtc_stun::message::{
        CLASS_REQUEST, CLASS_SUCCESS_RESPONSE, METHOD_ALLOCATE, METHOD_CREATE_PERMISSION, Message, MessageType, Method,
        TransactionId,
    };

    const USERNAME: &str = "99999999999:PA_ada";

    /// Allows one UDP socket on loopback.
    #[derive(Debug)]
    pub(crate) struct Only(pub(crate) SocketAddr);

    impl Peers for Only {
        fn has_ip(&self, ip: IpAddr) -> bool {
            ip == self.0.ip()
        }

        fn has_address(&self, address: SocketAddr) -> bool {
            address == self.0
        }

        fn relay_ip(&self) -> Option<IpAddr> {
            Some(Ipv4Addr::LOCALHOST.into())
        }
    }

    async fn ask(client: &mut tokio::io::DuplexStream, request: &[u8]) -> Message {
        client.write_all(request).await.unwrap();
        let mut response = Message::new();
        response.unmarshal_binary(&read_message(client).await.expect("a response")).unwrap();
        response
    }

    /// A request with credentials for this nonce.
    pub(crate) fn request(server: &Shared, nonce: &str, method: Method, add: impl FnOnce(&mut Message)) -> Vec<u8> {
        let mut message = Message::new();
        message.typ = MessageType::new(method, CLASS_REQUEST);
        message.transaction_id = TransactionId(rand::random());
        message.write_header();
        add(&mut message);

        for (kind, value) in [(ATTR_USERNAME, USERNAME), (ATTR_REALM, "starling"), (ATTR_NONCE, nonce)] {
            message.add(kind, value.as_bytes());
        }

        let crypto = server.crypto.crypto();
        let password = server.credentials.password(USERNAME, 1).unwrap();
        let key = MessageIntegrity::long_term_integrity_key(USERNAME.into(), "starling".into(), password, crypto);
        crate::message::finish(message, Some(&key.unwrap()), crypto)
    }

    #[tokio::test]
    async fn datagrams_pass_the_relay_until_the_client_disconnects() {
        let peer = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = peer.local_addr().unwrap();
        let server = TurnServer::new(Credentials::new("north"), Arc::new(Only(address)));
        let (mut client, stream) = tokio::io::duplex(1 << 16);
        let serving = server.clone();
        let serving = tokio::spawn(async move { serving.serve(stream, "192.0.2.1:4000".parse().unwrap()).await });

        let udp = |message: &mut Message| message.add(ATTR_REQUESTED_TRANSPORT, &[17, 0, 0, 0]);
        let refused = ask(&mut client, &request(&server.0, "", METHOD_ALLOCATE, udp)).await;
        let nonce = text(&refused, ATTR_NONCE).expect("a nonce");
        let allocated = ask(&mut client, &request(&server.0, &nonce, METHOD_ALLOCATE, udp)).await;
        assert_eq!(allocated.typ.class, CLASS_SUCCESS_RESPONSE);

        let permission = request(&server.0, &nonce, METHOD_CREATE_PERMISSION, |message| {
            crate::message::add_address(message, ATTR_XOR_PEER_ADDRESS, address);
        });
        assert_eq!(ask(&mut client, &permission).await.typ.class, CLASS_SUCCESS_RESPONSE);

        let relay = crate::message::address(&allocated, rtc_stun::attributes::ATTR_XOR_RELAYED_ADDRESS).unwrap();
        peer.send_to(b"from the peer", relay).await.unwrap();
        let received = read_message(&mut client).await.expect("a Data indication");
        assert!(received.windows(13).any(|part| part == b"from the peer"));
        assert_eq!(server.0.users.lock().get(USERNAME), Some(&1));

        drop(client);
        serving.await.unwrap();
        assert!(server.0.users.lock().is_empty(), "the relay is closed");
    }

    #[test]
    fn relays_per_user_are_limited() {
        let server = TurnServer::new(Credentials::new("north"), Arc::new(Only("127.0.0.1:1".parse().unwrap())));
        let reserved: usize = (0..100).map(|_| usize::from(server.0.reserve("ada"))).sum();
        assert_eq!(reserved, RELAYS_PER_USER_MAX);
        assert!(server.0.reserve("bob"));
        server.0.release("ada");
        assert!(server.0.reserve("ada"));
    }
}
