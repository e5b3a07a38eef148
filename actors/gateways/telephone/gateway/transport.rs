//! SIP over UDP, TCP and TLS.

use super::Gateway;
use super::connect::{Stream, explain};
use crate::call::message::Input;
use parking_lot::Mutex;
use starling_certificates::Certificates;
use starling_runtime::clock;
use starling_sip::{MESSAGE_BYTES_MAX, Message, ParseError, Peer, Transport};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

const CONNECTIONS_MAX: usize = 4_096;
/// Connections from unknown addresses that have not started a call. Each has [`IO_TIMEOUT`] to do so.
const STRANGERS_MAX: usize = 64;
const IO_TIMEOUT: Duration = Duration::from_secs(10);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(30);
const WAITING_MESSAGES_MAX: usize = 1_024;
/// RFC 5626 §3.5.1.
const PING: &[u8] = b"\r\n\r\n";

#[derive(Debug, Default)]
pub(super) struct Connections {
    open: Mutex<BTreeMap<(Transport, SocketAddr), mpsc::Sender<Message>>>,
    /// Each connection of a stranger has a reference.
    strangers: Arc<()>,
}

impl Gateway {
    pub(super) fn listen(
        self: &Arc<Self>,
        tcp: std::net::TcpListener,
        tls: Option<(std::net::TcpListener, Certificates)>,
    ) -> io::Result<()> {
        let _runtime = self.threads.sip.enter();
        self.udp.set_nonblocking(true)?;
        tokio::spawn(Arc::clone(self).read_datagrams(UdpSocket::from_std(self.udp.try_clone()?)?));

        let tls = tls.map(|(listener, certificates)| {
            let mut config = certificates.server_config();
            config.alpn_protocols.clear();
            (listener, Some(TlsAcceptor::from(Arc::new(config))))
        });

        for (listener, acceptor) in tls.into_iter().chain([(tcp, None)]) {
            listener.set_nonblocking(true)?;
            tokio::spawn(Arc::clone(self).accept_connections(TcpListener::from_std(listener)?, acceptor));
        }
        Ok(())
    }

    async fn read_datagrams(self: Arc<Self>, socket: UdpSocket) {
        let mut datagram = vec![0; MESSAGE_BYTES_MAX + 1];
        loop {
            if let Ok((length, source)) = socket.recv_from(&mut datagram).await
                && let Ok((message, _)) = Message::parse(&datagram[..length], true)
            {
                self.receive(Peer::new(Transport::Udp, message.reply_address(source)), message);
            }
        }
    }

    /// Sends a message. One that is lost here is repeated or times out, like one that the network loses.
    pub(super) fn send(self: &Arc<Self>, to: &Peer, message: &Message) {
        tracing::debug!(to = %to.address, ?message, "SIP message sent");
        if to.transport == Transport::Udp {
            return drop(self.udp.send_to(&message.encode(), to.address));
        }

        let mut open = self.connections.open.lock();
        if let Some(connection) = [to.source, to.address].iter().find_map(|address| open.get(&(to.transport, *address)))
        {
            let _ = connection.try_send(message.clone());
        } else if message.status.is_none() {
            let (sender, outgoing) = mpsc::channel(WAITING_MESSAGES_MAX);
            let _ = open.entry((to.transport, to.address)).or_insert(sender).try_send(message.clone());
            let gateway = Arc::clone(self);
            let to = to.clone();
            self.threads.sip.spawn(async move {
                let peer = Peer { source: to.address, ..to.clone() };
                gateway.run_connection(&peer, gateway.connect(&to), outgoing, None).await;
            });
        }
    }

    pub(super) fn keep_alive(&self, to: &Peer) {
        if to.transport == Transport::Udp {
            let _ = self.udp.send_to(PING, to.address);
        }
    }

    pub(super) fn is_connected(&self, to: &Peer) -> bool {
        to.transport == Transport::Udp || self.connections.open.lock().contains_key(&(to.transport, to.address))
    }

    async fn accept_connections(self: Arc<Self>, listener: TcpListener, tls: Option<TlsAcceptor>) {
        loop {
            let Ok((stream, source)) = listener.accept().await else {
                // The process has no file descriptor left.
                sleep(Duration::from_millis(100)).await;
                continue;
            };

            let stranger = (!self.is_known(source.ip())).then(|| Arc::clone(&self.connections.strangers));
            let mut open = self.connections.open.lock();
            if open.len() >= CONNECTIONS_MAX
                || stranger.as_ref().is_some_and(|all| Arc::strong_count(all) > STRANGERS_MAX)
            {
                continue;
            }

            let peer = Peer::new(if tls.is_some() { Transport::Tls } else { Transport::Tcp }, source);
            let (sender, outgoing) = mpsc::channel(WAITING_MESSAGES_MAX);
            let gateway = Arc::clone(&self);
            let tls = tls.clone();
            open.insert((peer.transport, source), sender);

            let handshake = async move {
                stream.set_nodelay(true)?;
                Ok(match tls {
                    Some(tls) => Box::new(tls.accept(stream).await?) as Box<dyn Stream>,
                    None => Box::new(stream),
                })
            };
            tokio::spawn(async move { gateway.run_connection(&peer, handshake, outgoing, stranger).await });
        }
    }

    async fn run_connection(
        self: &Arc<Self>,
        peer: &Peer,
        opening: impl Future<Output = io::Result<Box<dyn Stream>>>,
        mut outgoing: mpsc::Receiver<Message>,
        stranger: Option<Arc<()>>,
    ) {
        let mut failed = BTreeSet::new();
        let Err(error) = async {
            self.exchange(peer, timeout(IO_TIMEOUT, opening).await??, &mut outgoing, &mut failed, stranger).await
        }
        .await;
        tracing::debug!(peer = %peer.source, %error, "SIP connection ended");
        outgoing.close();
        self.connections.open.lock().retain(|_, connection| !connection.is_closed());

        let cause = explain(&error, peer.transport == Transport::Tls && !failed.is_empty());
        while let Ok(unsent) = outgoing.try_recv() {
            failed.extend(unsent.tag("From").map(String::from));
        }
        let routes = self.routes.lock();
        for route in failed.iter().filter_map(|tag| routes.get(tag)) {
            let reason = format!("no connection to {}: {cause}", peer.address);
            let _ = route.inputs.try_send(Input::Unreachable(peer.address, reason));
        }
    }

    /// `unanswered` has the tags of the messages that were sent before anything was received. With TLS 1.3, a server refuses the
    /// client's certificate only then.
    async fn exchange(
        self: &Arc<Self>,
        peer: &Peer,
        mut stream: Box<dyn Stream>,
        outgoing: &mut mpsc::Receiver<Message>,
        unanswered: &mut BTreeSet<String>,
        mut stranger: Option<Arc<()>>,
    ) -> io::Result<std::convert::Infallible> {
        let mut received = Vec::new();
        let mut chunk = vec![0; 4_096];
        let mut has_received = false;
        let opened = clock::now();
        loop {
            let bytes = tokio::select! {
                biased;
                () = clock::due(stranger.as_ref().map(|_| opened + IO_TIMEOUT)) => return Err(io::ErrorKind::TimedOut.into()),
                Some(message) = outgoing.recv() => {
                    if !has_received && unanswered.len() < WAITING_MESSAGES_MAX {
                        unanswered.extend(message.tag("From").map(String::from));
                    }
                    message.encode()
                }
                () = sleep(KEEP_ALIVE_INTERVAL) => PING.to_vec(),
                length = stream.read(&mut chunk) => {
                    received.extend(Some(&chunk[..length?]).filter(|read| !read.is_empty()).ok_or(io::ErrorKind::UnexpectedEof)?);
                    has_received = true;
                    unanswered.clear();
                    let pong = if received == PING { b"\r\n".to_vec() } else { Vec::new() };
                    while let Some(message) = take_message(&mut received)? {
                        let has_call = self.receive(peer.clone(), message);
                        stranger.take_if(|_| has_call);
                    }
                    pong
                }
            };
            timeout(IO_TIMEOUT, async { stream.write_all(&bytes).await.and(stream.flush().await) }).await??;
        }
    }
}

fn take_message(received: &mut Vec<u8>) -> io::Result<Option<Message>> {
    received.drain(..received.len() - received.trim_ascii_start().len());
    match Message::parse(received, false) {
        Ok((message, length)) => {
            received.drain(..length);
            Ok(Some(message))
        }
        Err(ParseError::Incomplete) => Ok(None),
        Err(error) => Err(io::Error::other(format!("{error:?} message"))),
    }
}
