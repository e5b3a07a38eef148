//! Sessions whose WebSocket and room are on different nodes. Signalling messages cross the link between the two nodes;
//! media flow directly between the client and the host.
//!
//! The *signal node* has the WebSocket, the *host* has the room. `join_route` chooses the node that a join tries next;
//! `session_table`, `retry_queue`, `frame_batcher` and `silent_hosts` are pure state; `signal_node`, `host`, `serve` and
//! `watch` perform IO.

pub(crate) mod cluster_rooms;
pub(crate) mod frame_batcher;
pub(crate) mod host;
pub(crate) mod host_failover;
pub(crate) mod isolation;
pub(crate) mod join_route;
pub(crate) mod pump;
pub(crate) mod retry_queue;
pub(crate) mod room_call;
pub(crate) mod serve;
pub(crate) mod session_table;
pub(crate) mod signal_node;
pub(crate) mod silent_hosts;
pub(crate) mod watch;
pub(crate) mod wire;
pub(crate) mod wire_join;

pub(crate) use cluster_rooms::{cluster_rooms, held_rooms};
pub(crate) use join_route::{JoinRoute, JoinStep, RetryReason};
pub(crate) use room_call::send_attempt;
pub(crate) use signal_node::{attach_remote, join_remote, validate_remote};

use parking_lot::{Mutex, MutexGuard};
use retry_queue::RetryQueue;
use session_table::SessionTable;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CastError, ClusterHandle, Urgency};
use starling_protocol::RoomName;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::signal;
use starling_rooms::{SessionInput, SessionOutput};
use starling_runtime::{clock, encoding};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;
use wire::Cast;

/// Limit of relayed sessions as signal node, and again as host; further joins are refused as unavailable.
pub(crate) const RELAY_SESSIONS_MAX: usize = starling_room_logic::DOCUMENT_SESSIONS_MAX;

/// Key of a session at its host: the signal node, and the session number that the signal node chose.
type HostKey = (MemberId, u64);

/// Relayed sessions of this node, as signal node and as host.
#[derive(Debug)]
pub(crate) struct Relay {
    cluster: Arc<dyn ClusterHandle>,
    session_numbers: AtomicU64,
    tables: Mutex<Tables>,
    /// Wakes [`watch::run`] when `retries` has a new deadline.
    retry_added: Notify,
}

/// Sequence state and queues of all relayed sessions.
#[derive(Debug)]
struct Tables {
    /// Sessions with their WebSocket at this node, by session number.
    signal_sessions: SessionTable<u64>,
    /// The clients of `signal_sessions`.
    clients: BTreeMap<u64, Client>,
    /// Sessions with their room at this node.
    host_sessions: SessionTable<HostKey>,
    /// The participants' ends of `host_sessions`. A session that is still being opened has none.
    served: BTreeMap<HostKey, Served>,
    /// Messages about ended sessions that found a full window.
    retries: RetryQueue,
}

/// Client with a WebSocket at this node and a room on another one.
#[derive(Debug)]
struct Client {
    room: RoomName,
    sid: String,
    /// The client's WebRTC connections can continue at another host, because the client accepts a new server address.
    supports_migration: bool,
    /// The client was sent to another signal node.
    is_redirected: bool,
    /// The host was asked to detach the session.
    is_detached: bool,
    output: mpsc::Sender<SessionOutput>,
}

impl Client {
    /// Sends `Leave{RESUME}`: the client reconnects and resumes its session.
    fn send_resume(&self, reason: ResumeReason) {
        metrics::counter!("starling_relay_resumes_sent_total", "reason" => reason.label()).increment(1);
        let leave = signal::leave(DisconnectReason::ServerShutdown, Action::Resume);
        // If the WebSocket's queue is full, the WebSocket closes without a `Leave`, and the client resumes as well.
        let _ = self.output.try_send(SessionOutput::Signal(leave.into()));
    }

    /// Sends `Leave{RESUME}` and closes the WebSocket.
    fn resume(&self, reason: ResumeReason) {
        self.send_resume(reason);
        let _ = self.output.try_send(SessionOutput::Close);
    }
}

/// Reason for sending `Leave{RESUME}`: the metric's label `reason`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResumeReason {
    /// The link to the host is lost.
    LinkLost,
    /// The host has been silent, and the room has moved to another node.
    HostSilent,
    /// This signal node drains.
    EntryDrains,
}

impl ResumeReason {
    fn label(self) -> &'static str {
        match self {
            Self::LinkLost => "link_lost",
            Self::HostSilent => "host_silent",
            Self::EntryDrains => "entry_drains",
        }
    }
}

/// Session in a room of this node whose WebSocket is at another node.
#[derive(Debug)]
struct Served {
    /// Queue of requests to the participant. Dropping it informs the participant that the WebSocket is closed.
    input: SessionInput,
    /// Task that sends the participant's responses to the signal node.
    pump: AbortHandle,
}

impl Drop for Served {
    fn drop(&mut self) {
        self.pump.abort();
    }
}

impl Relay {
    pub(crate) fn new(cluster: Arc<dyn ClusterHandle>) -> Self {
        let tables = Tables {
            signal_sessions: SessionTable::new(RELAY_SESSIONS_MAX),
            clients: BTreeMap::new(),
            host_sessions: SessionTable::new(RELAY_SESSIONS_MAX),
            served: BTreeMap::new(),
            retries: RetryQueue::default(),
        };
        Self { cluster, session_numbers: AtomicU64::new(0), tables: Mutex::new(tables), retry_added: Notify::new() }
    }

    /// A panic in another thread leaves the tables consistent, so that the lock needs no poisoning.
    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock()
    }

    fn next_session(&self) -> u64 {
        self.session_numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Numbers of relayed sessions: as signal node and as host.
    pub(crate) fn sessions(&self) -> (usize, usize) {
        let tables = self.tables();
        (tables.signal_sessions.len(), tables.host_sessions.len())
    }

    fn cast(&self, to: &MemberId, cast: &Cast) -> Result<(), CastError> {
        match encoding::encode(cast) {
            Ok(body) => self.cluster.cast(to, wire::SESSIONS.topic, Urgency::Needed, body),
            Err(error) => {
                tracing::warn!(%error, "cannot encode a relay message");
                Err(CastError::TooLarge { bytes: usize::MAX, limit: starling_cluster::limits::BODY_BYTES_MAX })
            }
        }
    }

    /// Sends a message that ends a session. If the link's window is full, the message is sent again later.
    fn send_or_retry(&self, to: MemberId, cast: Cast) {
        if let Err(CastError::Congested(_)) = self.cast(&to, &cast) {
            self.tables().retries.push(to, cast, clock::now());
            self.retry_added.notify_one();
        }
    }

    /// Closes a session at this signal node and informs the host.
    fn close_at_signal_node(&self, session: u64) {
        let host = {
            let mut tables = self.tables();
            tables.clients.remove(&session);
            tables.signal_sessions.close(&session)
        };
        if let Some(host) = host {
            self.send_or_retry(host, Cast::WebSocketClosed { session });
        }
    }

    /// Closes a session at this host.
    fn close_at_host(&self, key: &HostKey) {
        let mut tables = self.tables();
        tables.host_sessions.close(key);
        let served = tables.served.remove(key);
        drop(tables);
        // Dropping the input informs the participant, which must not happen under the lock.
        drop(served);
    }

    /// Closes all sessions that crossed the lost link. Returns the clients whose sessions may continue at another host;
    /// the others resume.
    fn link_lost(&self, member: &MemberId) -> Vec<Client> {
        let mut gone = Vec::new();
        let mut sent = Vec::new();
        let mut tables = self.tables();
        for session in tables.signal_sessions.remove_member(member) {
            sent.extend(tables.clients.remove(&session));
        }
        for key in tables.host_sessions.remove_member(member) {
            gone.extend(tables.served.remove(&key));
        }

        tables.retries.remove_member(member);
        drop(tables);

        // Dropping the inputs informs the participants, which must not happen under the lock.
        drop(gone);
        let has_others = self.cluster.view().borrow().living().nth(1).is_some();
        let (follow, resume): (Vec<_>, Vec<_>) =
            sent.into_iter().partition(|client| has_others && client.supports_migration);
        resume.iter().for_each(|client| client.resume(ResumeReason::LinkLost));
        follow
    }

    /// Names of the rooms at a host that have clients at this signal node.
    fn rooms_at_host(&self, host: &MemberId) -> BTreeSet<RoomName> {
        let tables = self.tables();
        tables
            .signal_sessions
            .of_member(host)
            .filter_map(|session| Some(tables.clients.get(session)?.room.clone()))
            .collect()
    }

    /// Closes the sessions of a room that has moved away from a silent host, which is not informed because the link is blocked.
    /// Returns the clients whose sessions may continue at the new host; the others resume.
    fn room_moved(&self, room: &RoomName, host: &MemberId) -> Vec<Client> {
        let mut tables = self.tables();
        let mut gone = Vec::new();
        let at_host: Vec<u64> = tables.signal_sessions.of_member(host).copied().collect();
        for session in at_host {
            if tables.clients.get(&session).is_some_and(|client| client.room == *room) {
                tables.signal_sessions.close(&session);
                gone.extend(tables.clients.remove(&session));
            }
        }

        drop(tables);
        let (follow, resume): (Vec<_>, Vec<_>) = gone.into_iter().partition(|client| client.supports_migration);
        resume.iter().for_each(|client| client.resume(ResumeReason::HostSilent));
        follow
    }

    /// Asks the hosts to detach the sessions of all WebSockets at this node, which the node's next process takes over.
    /// Each host answers with a [`Successor`](starling_rooms::Successor), which reaches the WebSocket as
    /// [`SessionOutput::HandedOver`].
    pub(crate) fn detach_clients(&self) {
        let mut tables = self.tables();
        let Tables { clients, signal_sessions, .. } = &mut *tables;
        let mut hosts = Vec::new();
        for (session, client) in clients.iter_mut() {
            if !std::mem::replace(&mut client.is_detached, true) {
                hosts.extend(signal_sessions.peer(session).map(|host| (host.clone(), *session)));
            }
        }

        drop(tables);
        for (host, session) in hosts {
            self.send_or_retry(host, Cast::Detach { session });
        }
    }

    /// Makes all clients of this draining signal node resume through another one. The node serves their old sessions
    /// until then, so that no request is lost.
    pub(crate) fn redirect_clients(&self) {
        for client in self.tables().clients.values_mut().filter(|client| !client.is_redirected) {
            client.is_redirected = true;
            client.send_resume(ResumeReason::EntryDrains);
        }
    }
}
