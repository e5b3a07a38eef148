//! The control plane's interface to the media workers: bounded queues for commands and events.

use crate::codec::{Candidate, Channels, IceCredentials};
use crate::command::MediaCommand;
use crate::id::{PeerId, RoomKey};
use crate::transport::Certificate;
use crate::worker::capture::{Capture, capture};
use crate::worker::route_table::{RouteTable, worker_prefix};
use crate::worker::standby_paths::StandbyPaths;
use crate::worker::tcp::ConnectionServer;
use crate::worker::wake::Waker;
use bytes::Bytes;
use rand::RngExt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Instant;
use tokio::net::TcpStream;
use tokio::sync::mpsc;

/// Commands that may wait for one worker. Beyond it `send` fails, and the caller ends the session that sent the
/// command.
pub const CONTROL_TO_WORKER_CAPACITY: usize = 16_384;
/// Events of all workers that may wait for the control plane. Beyond it each worker keeps its events and sends them
/// later; it never blocks.
pub const WORKER_TO_CONTROL_CAPACITY: usize = 65_536;

/// Reason why a worker did not accept a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendCommandError {
    /// The worker's queue is full.
    #[error("media worker {worker} has {CONTROL_TO_WORKER_CAPACITY} commands waiting")]
    Busy {
        /// Index of the worker.
        worker: usize,
    },
    /// The worker has ended.
    #[error("media worker {worker} has ended")]
    Ended {
        /// Index of the worker.
        worker: usize,
    },
}

/// The control plane's connection to one worker.
#[derive(Debug)]
pub(crate) struct WorkerHandle {
    pub(crate) commands: mpsc::Sender<MediaCommand>,
    /// Candidates for new sessions, which follow the node's addresses.
    pub(crate) candidates: RwLock<Arc<[Candidate]>>,
    /// Whether the worker has had no timer and no input since it answered a [`MediaCommand::Measure`].
    pub(crate) is_idle: Arc<AtomicBool>,
    pub(crate) turns: Arc<AtomicU64>,
    /// Dropped after `commands`, so that the woken worker finds the queue closed.
    pub(crate) waker: Option<WakeOnDrop>,
}

/// Wakes a worker a last time when the control plane has ended.
#[derive(Debug)]
pub(crate) struct WakeOnDrop(pub(crate) Waker);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.0.wake();
    }
}

impl WorkerHandle {
    fn candidates(&self) -> Arc<[Candidate]> {
        Arc::clone(&self.candidates.read().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Every media worker of this node. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct MediaPlane {
    pub(crate) workers: Arc<Vec<WorkerHandle>>,
    /// Certificate for sessions whose own certificate cannot be generated.
    pub(crate) fallback_certificate: Arc<Certificate>,
    /// Serves the ICE-TCP connections of other listeners.
    pub(crate) connections: ConnectionServer,
    pub(crate) common_udp_port: Option<u16>,
    pub(crate) standby_paths: StandbyPaths,
}

impl MediaPlane {
    /// The paths that clients of other nodes keep open to this one.
    #[must_use]
    pub const fn standby_paths(&self) -> &StandbyPaths {
        &self.standby_paths
    }

    /// Serves an ICE-TCP connection that arrived at a port of [`MediaConfig::shared_tcp`]. Nothing must have been read
    /// from the stream. Needs a tokio runtime.
    ///
    /// [`MediaConfig::shared_tcp`]: crate::worker::MediaConfig::shared_tcp
    pub fn serve_ice_tcp(&self, stream: TcpStream, remote: SocketAddr) {
        self.connections.serve_accepted(stream, remote);
    }

    /// Sends a datagram of the TURN server to a client, from the address to which the client sends.
    pub fn send_from_turn_server(&self, local: SocketAddr, remote: SocketAddr, datagram: Bytes) {
        self.connections.send_from_turn_server(local, remote, datagram);
    }

    /// Returns the UDP port that all workers share, if it could be opened.
    #[must_use]
    pub fn common_udp_port(&self) -> Option<u16> {
        self.common_udp_port
    }

    /// Returns the number of workers.
    #[must_use]
    pub fn worker_count(&self) -> usize {
        self.workers.len()
    }

    /// Whether a worker has slept since it answered a [`MediaCommand::Measure`], so that its counters are unchanged.
    #[must_use]
    pub fn is_idle(&self, worker: usize) -> bool {
        let has_no_commands = |handle: &&WorkerHandle| handle.commands.capacity() == CONTROL_TO_WORKER_CAPACITY;
        self.workers.get(worker).filter(has_no_commands).is_some_and(|handle| handle.is_idle.load(Ordering::Relaxed))
    }

    /// Returns the number of turns that a worker has begun. It rises under any load, unless the worker sleeps or is stuck.
    #[must_use]
    pub fn turns(&self, worker: usize) -> u64 {
        self.workers.get(worker).map_or(0, |handle| handle.turns.load(Ordering::Relaxed))
    }

    /// Generates the DTLS certificate of one session.
    #[must_use]
    pub fn new_certificate(&self) -> Arc<Certificate> {
        Certificate::generate().map_or_else(
            |error| {
                tracing::error!(%error, "cannot generate a DTLS certificate; the session uses the shared one");
                Arc::clone(&self.fallback_certificate)
            },
            Arc::new,
        )
    }

    /// Returns the addresses under which clients reach a worker now; empty for an unknown worker.
    #[must_use]
    pub fn candidates(&self, worker: usize) -> Arc<[Candidate]> {
        self.workers.get(worker).map_or_else(|| Arc::from([]), WorkerHandle::candidates)
    }

    /// Generates ICE credentials whose ufrag routes datagrams and TCP connections to `worker`.
    #[must_use]
    pub fn new_credentials(&self, worker: usize) -> IceCredentials {
        let mut random = rand::rng();
        let mut text = |length: usize| -> String {
            (0..length).map(|_| char::from(random.sample(rand::distr::Alphanumeric))).collect()
        };
        IceCredentials { ufrag: format!("{}{}", worker_prefix(worker), text(10)), pwd: text(24) }
    }

    /// Opens a peer for a recorder, which receives the tracks of `SetSenders`. Packet times are relative to `started`.
    /// The peer ends with `ClosePeer`.
    ///
    /// # Errors
    /// [`SendCommandError`] as for [`MediaPlane::send`].
    pub fn record(
        &self,
        worker: usize,
        peer: PeerId,
        room: RoomKey,
        started: Instant,
    ) -> Result<Capture, SendCommandError> {
        let (writer, reader) = capture(started);
        let open = MediaCommand::OpenPeer {
            peer,
            room,
            local: self.new_credentials(worker),
            certificate: Arc::clone(&self.fallback_certificate),
            channels: Channels::OpenedByClient,
            generation: 0,
            allow_pause: Some(false),
        };
        self.send(worker, MediaCommand::Batch(vec![open, MediaCommand::Record { peer, capture: writer }]))?;

        Ok(reader)
    }

    /// Sends a command to a worker without waiting. Data messages are refused once half of the queue is full.
    ///
    /// # Errors
    /// [`SendCommandError`] if the worker's queue is full or the worker has ended.
    pub fn send(&self, worker: usize, command: MediaCommand) -> Result<(), SendCommandError> {
        let handle = self.workers.get(worker).ok_or(SendCommandError::Ended { worker })?;
        // Half of the queue is reserved for other commands, so that one client's data cannot block them.
        let is_data = matches!(command, MediaCommand::SendData { .. });
        if is_data && handle.commands.capacity() < CONTROL_TO_WORKER_CAPACITY / 2 {
            return Err(SendCommandError::Busy { worker });
        }

        handle.commands.try_send(command).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => SendCommandError::Busy { worker },
            mpsc::error::TrySendError::Closed(_) => SendCommandError::Ended { worker },
        })?;

        if let Some(WakeOnDrop(waker)) = &handle.waker {
            waker.wake();
        }
        Ok(())
    }

    /// Creates a media plane without threads or sockets for tests of the control plane. The receivers get every
    /// command, and the test produces the events.
    ///
    /// # Panics
    /// If no certificate can be generated.
    #[must_use]
    pub fn without_workers(workers: usize) -> (Self, Vec<mpsc::Receiver<MediaCommand>>) {
        let (handles, receivers) = (0..workers)
            .map(|_| {
                let (commands, receiver) = mpsc::channel(CONTROL_TO_WORKER_CAPACITY);
                let candidates = RwLock::new(Arc::from([]));
                (
                    WorkerHandle { commands, candidates, is_idle: Arc::default(), turns: Arc::default(), waker: None },
                    receiver,
                )
            })
            .unzip();

        let fallback_certificate = Arc::new(Certificate::generate().expect("a certificate"));
        #[expect(clippy::disallowed_methods, reason = "a table without routes needs no particular time")]
        let routes = Arc::new(RouteTable::new(0, Vec::new(), Instant::now()));
        let connections = ConnectionServer::new(Arc::default(), routes);
        let workers = Arc::new(handles);
        let standby_paths = StandbyPaths::default();
        (Self { workers, fallback_certificate, connections, common_udp_port: None, standby_paths }, receivers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Channel;
    use crate::id::PeerId;

    #[test]
    fn data_uses_at_most_half_of_the_command_queue() {
        let (plane, _commands) = MediaPlane::without_workers(1);
        let data = || MediaCommand::SendData { peers: vec![], channel: Channel::Lossy, payload: bytes::Bytes::new() };
        let taken = (0..CONTROL_TO_WORKER_CAPACITY).map(|_| plane.send(0, data())).filter(Result::is_ok).count();
        assert!(taken <= CONTROL_TO_WORKER_CAPACITY / 2 + 1);
        assert_eq!(plane.send(0, MediaCommand::ClosePeer { peer: PeerId(1) }), Ok(()));
    }
}
