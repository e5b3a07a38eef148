//! Clients that use UDP. Their datagrams arrive at a socket of the caller, which also sends the responses.
#![expect(clippy::disallowed_methods, reason = "the sessions get the system time")]

use crate::server::{CONNECTIONS_MAX, DATAGRAM_BYTES_MAX, Relay, Shared, TurnServer, readable, unix_s};
use crate::session::{Effect, INSUFFICIENT_CAPACITY, Now, Session};
use aws_lc_rs::hmac;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep_until;

/// Seconds after which a client without an allocation needs a new nonce.
const NONCE_TIME_S: u64 = 3_600;
/// Datagrams of one relay that are forwarded before others have their turn.
const DATAGRAMS_PER_TURN: usize = 64;
/// Position of the transaction id in a STUN message.
const TRANSACTION: std::ops::Range<usize> = 8..20;

/// The addresses of a client and of the socket to which it sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClientPath {
    /// The server's address.
    pub local: SocketAddr,
    /// The client's address.
    pub remote: SocketAddr,
}

/// Sends datagrams to clients. Those that do not fit into its queue are lost, as on any UDP path.
pub type SendToClient = Arc<dyn Fn(ClientPath, &[u8]) + Send + Sync>;

/// A client with an allocation.
struct Client {
    session: Mutex<Session>,
    relay: Relay,
    /// The Allocate request and its response, which is repeated if it was lost (RFC 8656 §7.2).
    transaction: Vec<u8>,
    response: Vec<u8>,
}

/// Clients with allocations, each with the task that reads its relay. Clients without one leave no state.
struct Clients {
    server: Arc<Shared>,
    send: SendToClient,
    nonces: hmac::Key,
    by_path: HashMap<ClientPath, (Arc<Client>, AbortHandle)>,
    relays: JoinSet<ClientPath>,
}

impl TurnServer {
    /// Serves the clients whose datagrams arrive in this stream, until it ends.
    pub async fn serve_datagrams(
        &self,
        mut datagrams: impl Stream<Item = (ClientPath, Bytes)> + Unpin,
        send: SendToClient,
    ) {
        let nonces = hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>());
        let server = Arc::clone(&self.0);
        let mut clients = Clients { server, send, nonces, by_path: HashMap::new(), relays: JoinSet::new() };
        loop {
            tokio::select! {
                datagram = datagrams.next() => match datagram {
                    Some((path, datagram)) => clients.handle(path, &datagram).await,
                    None => return,
                },
                Some(ended) = clients.relays.join_next() => {
                    // A cancelled task belongs to a client that has been removed.
                    if let Ok(path) = ended {
                        clients.by_path.remove(&path);
                    }
                }
            }
        }
    }
}

impl Clients {
    async fn handle(&mut self, path: ClientPath, datagram: &[u8]) {
        let now = Now { instant: Instant::now(), unix_s: unix_s() };
        let Some((client, relaying)) = self.by_path.get(&path) else {
            return self.handle_unknown(path, datagram, now).await;
        };
        if datagram.get(TRANSACTION) == Some(&client.transaction[..]) {
            return (self.send)(path, &client.response);
        }

        let effect = client.session.lock().handle(datagram, now);
        match effect {
            Some(Effect::Forward { peer, payload }) => client.relay.forward(peer, &payload),
            Some(Effect::Reply(response)) => (self.send)(path, &response),
            Some(Effect::Close(response)) => {
                relaying.abort();
                self.by_path.remove(&path);
                (self.send)(path, &response);
            }
            // A session with an allocation refuses another one.
            Some(Effect::OpenRelay(_)) | None => {}
        }
    }

    /// Handles a message of a client without an allocation.
    async fn handle_unknown(&mut self, path: ClientPath, datagram: &[u8], now: Now) {
        let Shared { credentials, peers, crypto, .. } = &*self.server;
        let credentials = credentials.clone();
        let peers = Arc::clone(peers);
        let crypto = Arc::clone(crypto);
        let nonce = self.nonce(path, now.unix_s);

        let mut session = Session::new(credentials, peers, crypto, path.remote, nonce, now.instant);
        match session.handle(datagram, now) {
            Some(Effect::Reply(response)) => (self.send)(path, &response),
            Some(Effect::OpenRelay(request)) => {
                let opened = if self.by_path.len() < CONNECTIONS_MAX {
                    Arc::clone(&self.server).open_relay(&request.username).await
                } else {
                    Err(INSUFFICIENT_CAPACITY)
                };

                let address = opened.as_ref().map(|relay| relay.address).map_err(|refusal| *refusal);
                let response = session.relay_opened(request, address, now.instant);
                (self.send)(path, &response);

                if let (Ok(relay), Some(transaction)) = (opened, datagram.get(TRANSACTION)) {
                    let transaction = transaction.to_vec();
                    let client = Arc::new(Client { session: Mutex::new(session), relay, transaction, response });
                    let relaying = self.relays.spawn(relay_to_client(client.clone(), path, Arc::clone(&self.send)));
                    self.by_path.insert(path, (client, relaying));
                }
            }
            _ => {}
        }
    }

    /// A nonce that needs no memory. It is valid for one path, so that no one can use it from a forged address.
    fn nonce(&self, path: ClientPath, unix_s: u64) -> String {
        let text = format!("{} {} {}", path.local, path.remote, unix_s / NONCE_TIME_S);
        let tag = hmac::sign(&self.nonces, text.as_bytes());
        hex::encode(&tag.as_ref()[..16])
    }
}

/// Sends the datagrams of a relay to its client until the allocation expires.
async fn relay_to_client(client: Arc<Client>, path: ClientPath, send: SendToClient) -> ClientPath {
    let mut message = Vec::new();
    let mut datagram = vec![0; DATAGRAM_BYTES_MAX];
    loop {
        let deadline = client.session.lock().deadline();
        tokio::select! {
            () = readable(Some(&client.relay)) => {}
            () = sleep_until(deadline.into()) => {
                // The client may have refreshed its allocation meanwhile.
                if client.session.lock().deadline() <= deadline {
                    return path;
                }
            }
        }

        for _ in 0..DATAGRAMS_PER_TURN {
            let Some((length, peer)) = client.relay.receive(&mut datagram) else { break };
            message.clear();
            client.session.lock().append_from_peer(&mut message, peer, &datagram[..length], Instant::now());
            if !message.is_empty() {
                send(path, &message);
            }
        }

        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{address, text};
    use crate::server::tests::{Only, request};
    use rtc_stun::attributes::{
        ATTR_LIFETIME, ATTR_NONCE, ATTR_REQUESTED_TRANSPORT, ATTR_XOR_PEER_ADDRESS, ATTR_XOR_RELAYED_ADDRESS,
    };
    use rtc_stun::message::{
        CLASS_ERROR_RESPONSE, CLASS_SUCCESS_RESPONSE, METHOD_ALLOCATE, METHOD_CREATE_PERMISSION, METHOD_REFRESH,
        Message,
    };
    use std::time::Duration;
    use tokio::net::UdpSocket;
    use tokio::sync::mpsc;
    use tokio::time::timeout;

    /// Client of a server, with the server's responses.
    struct TestClient {
        server: TurnServer,
        requests: mpsc::UnboundedSender<(ClientPath, Bytes)>,
        responses: mpsc::UnboundedReceiver<Vec<u8>>,
        path: ClientPath,
    }

    impl TestClient {
        fn new(peer: SocketAddr) -> Self {
            let server = TurnServer::new(crate::Credentials::new("north"), Arc::new(Only(peer)));
            let (requests, mut queue) = mpsc::unbounded_channel();
            let (responding, responses) = mpsc::unbounded_channel();
            let send = move |_, datagram: &[u8]| drop(responding.send(datagram.to_vec()));
            let serving = server.clone();
            let datagrams = futures_util::stream::poll_fn(move |task| queue.poll_recv(task));
            tokio::spawn(async move { serving.serve_datagrams(datagrams, Arc::new(send)).await });
            let path = ClientPath { local: ([192, 0, 2, 1], 443).into(), remote: ([192, 0, 2, 2], 4000).into() };
            Self { server, requests, responses, path }
        }

        async fn receive(&mut self) -> Vec<u8> {
            timeout(Duration::from_secs(5), self.responses.recv()).await.unwrap().unwrap()
        }

        async fn ask(&mut self, request: &[u8]) -> Message {
            self.requests.send((self.path, Bytes::copy_from_slice(request))).unwrap();
            let mut response = Message::new();
            response.unmarshal_binary(&self.receive().await).unwrap();
            response
        }
    }

    #[tokio::test]
    async fn client_gets_one_relay_until_it_ends_its_allocation() {
        let peer = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let mut client = TestClient::new(peer.local_addr().unwrap());
        let server = Arc::clone(&client.server.0);
        let udp = |message: &mut Message| message.add(ATTR_REQUESTED_TRANSPORT, &[17, 0, 0, 0]);
        let refused = client.ask(&request(&server, "", METHOD_ALLOCATE, udp)).await;
        let nonce = text(&refused, ATTR_NONCE).expect("a nonce");

        client.path.remote.set_port(4001);
        let elsewhere = client.ask(&request(&server, &nonce, METHOD_ALLOCATE, udp)).await;
        assert_eq!(elsewhere.typ.class, CLASS_ERROR_RESPONSE, "the nonce belongs to another address");

        client.path.remote.set_port(4000);
        let allocate = request(&server, &nonce, METHOD_ALLOCATE, udp);
        let allocated = client.ask(&allocate).await;
        assert_eq!(allocated.typ.class, CLASS_SUCCESS_RESPONSE);
        assert_eq!(client.ask(&allocate).await.raw, allocated.raw, "the first response may be lost");

        let permission = request(&server, &nonce, METHOD_CREATE_PERMISSION, |message| {
            crate::message::add_address(message, ATTR_XOR_PEER_ADDRESS, peer.local_addr().unwrap());
        });
        assert_eq!(client.ask(&permission).await.typ.class, CLASS_SUCCESS_RESPONSE);

        peer.send_to(b"from the peer", address(&allocated, ATTR_XOR_RELAYED_ADDRESS).unwrap()).await.unwrap();
        assert!(client.receive().await.windows(13).any(|part| part == b"from the peer"));

        let end = request(&server, &nonce, METHOD_REFRESH, |message| message.add(ATTR_LIFETIME, &[0; 4]));
        assert_eq!(client.ask(&end).await.typ.class, CLASS_SUCCESS_RESPONSE);
        let again = client.ask(&request(&server, &nonce, METHOD_ALLOCATE, udp)).await;
        assert_eq!(again.typ.class, CLASS_SUCCESS_RESPONSE);
    }
}
