//! The TCP side of the cluster port. It limits the connections that have not proved the cluster key, and passes on
//! those that have proved it and greeted.

use crate::clock;
use crate::key::ClusterKeys;
use crate::link::greeting::Greeting;
use crate::link::handshake::{self, AuthenticatedStream, HandshakeError};
use crate::link::handshake_limiter::{HandshakeLimiter, LimitReached};
use crate::link::tls::Tls;
use crate::metrics;
use parking_lot::Mutex;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

/// An accepted connection whose other side has proved the cluster key.
#[derive(Debug)]
pub(crate) struct IncomingConnection {
    pub(crate) connection: AuthenticatedStream,
    pub(crate) greeting: Greeting,
    pub(crate) from: SocketAddr,
}

/// Pause after a failed accept: the system may be out of sockets for a while, and retrying at once would only use CPU.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);

/// Accepts connections until the task is aborted.
pub(crate) async fn listen(
    listener: TcpListener,
    tls: Tls,
    keys: ClusterKeys,
    connections: mpsc::Sender<IncomingConnection>,
) {
    let limiter = Arc::new(Mutex::new(HandshakeLimiter::default()));
    loop {
        let (stream, from) = match listener.accept().await {
            Ok((stream, from)) => (stream, SocketAddr::new(from.ip().to_canonical(), from.port())),
            Err(error) => {
                tracing::warn!(%error, "cluster port cannot accept connections");
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            }
        };

        match HandshakeSlot::acquire(&limiter, from.ip()) {
            Ok(slot) => {
                tokio::spawn(admit(stream, from, tls.clone(), keys.clone(), connections.clone(), slot));
            }
            Err(LimitReached::All) => metrics::handshake_refused("full"),
            Err(LimitReached::ThisIp) => metrics::handshake_refused("full_for_ip"),
        }
    }
}

/// Authenticates a connection, reads its greeting, and passes both to the link manager. `slot` counts the connection
/// until then.
async fn admit(
    stream: TcpStream,
    from: SocketAddr,
    tls: Tls,
    keys: ClusterKeys,
    connections: mpsc::Sender<IncomingConnection>,
    slot: HandshakeSlot,
) {
    match handshake::accept(stream, &tls, &keys).await {
        Ok((connection, greeting)) => {
            // Sending fails when the links were stopped.
            let _ = connections.send(IncomingConnection { connection, greeting, from }).await;
        }
        Err(error) => {
            let reason = reason(&error);
            metrics::handshake_refused(reason);
            if matches!(error, HandshakeError::WrongKey) && slot.may_log_wrong_key() {
                tracing::warn!(%from, "connection with another cluster key refused");
            } else {
                tracing::debug!(%from, reason, %error, "connection to the cluster port failed");
            }
        }
    }

    drop(slot);
}

fn reason(error: &HandshakeError) -> &'static str {
    match error {
        HandshakeError::Refused | HandshakeError::Unreachable(_) => "broken",
        HandshakeError::Silent => "silent",
        HandshakeError::WrongKey => "wrong_key",
        HandshakeError::Unreadable(_) => "unreadable",
        HandshakeError::NodeRefused(_) => "unwelcome",
    }
}

/// Place of an unproved connection within the limits; released when dropped.
struct HandshakeSlot {
    limiter: Arc<Mutex<HandshakeLimiter>>,
    ip: IpAddr,
}

impl HandshakeSlot {
    fn acquire(limiter: &Arc<Mutex<HandshakeLimiter>>, ip: IpAddr) -> Result<Self, LimitReached> {
        limiter.lock().acquire(ip)?;
        Ok(Self { limiter: Arc::clone(limiter), ip })
    }

    fn may_log_wrong_key(&self) -> bool {
        self.limiter.lock().may_log_wrong_key(clock::now())
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        self.limiter.lock().release(self.ip);
    }
}
