//! Links to other members: accepts and dials connections, authenticates them by the cluster key, follows the
//! membership, and carries messages.
//!
//! [`Links`] is the handle. The decisions are pure: `admission` (which nodes are accepted), `state` (which links
//! exist), `crate::gateway` (the protocol of one link).

pub mod admission;
mod closable;
mod greeting;
mod handshake;
mod handshake_limiter;
mod listener;
mod local_node;
mod manager;
mod proof;
mod retransmission;
mod state;
#[cfg(test)]
pub(crate) mod testing;
mod tls;
mod types;
mod watched;

pub use greeting::{Greeting, PROTOCOL, ProtocolRange, Purpose, Refusal};
pub use types::{AdmissionHook, GreetError, LinkConfig, LinkEvent, LinksError, Welcome};

use crate::clock;
use crate::gateway::Sessions;
use crate::limits;
use crate::link::greeting::{Answer, ONLY_FRAMES};
use crate::link::handshake::HandshakeError;
use crate::link::local_node::LocalNode;
use crate::link::manager::{DesiredLinks, LinkManager, ManagerInputs};
use crate::link::tls::Tls;
use crate::member::MemberId;
use crate::messaging::{BoxFuture, CallError, CastError, Topic, Urgency};
use crate::metrics;
use crate::view::View;
use bytes::Bytes;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Number of nodes in this process whose links run.
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// This node's links. Cheap to clone; everything ends with [`Links::stop`] or when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Links {
    local: Arc<LocalNode>,
    sessions: Sessions,
    desired: Arc<watch::Sender<DesiredLinks>>,
    running: watch::Receiver<bool>,
}

impl Links {
    /// Starts the gateway and accepts connections. Further nodes in the same process offer only plain frames: ractor's
    /// registries are global, so sessions of ractor_cluster would confuse their gateways.
    ///
    /// # Errors
    /// [`LinksError`] when the certificate or ractor's actors cannot be created.
    pub async fn start(config: LinkConfig) -> Result<Self, LinksError> {
        let certificate = |error: tls::TlsError| LinksError::Certificate(error.to_string());
        let tls = Tls::new().map_err(certificate)?;
        let closed_port = tls::acceptor_without_certificate().map_err(certificate)?;

        let LinkConfig { me, cluster, advertise, version, keys, listener, handler, events, admit } = config;
        let (status_sender, status_changes) = mpsc::unbounded_channel();
        let sessions = Sessions::start(&me, closed_port, handler, status_sender).await;
        let sessions = sessions.map_err(|error| LinksError::Gateway(error.to_string()))?;

        let is_first = RUNNING.fetch_add(1, Ordering::SeqCst) == 0;
        let protocol = if is_first { PROTOCOL } else { ONLY_FRAMES };
        let local = Arc::new(LocalNode { me, cluster, advertise, version, protocol, keys, tls });
        let (accepted, connections) = mpsc::channel(limits::LINK_COMMANDS_MAX);
        let listening = tokio::spawn(listener::listen(listener, local.tls.clone(), local.keys.clone(), accepted));
        let (desired, desired_receiver) = watch::channel(DesiredLinks::default());
        let manager = LinkManager::new(Arc::clone(&local), sessions.clone(), admit, events, rand::random());
        let (ran, running) = watch::channel(true);

        tokio::spawn(async move {
            manager.run(ManagerInputs { desired: desired_receiver, connections, status_changes }).await;
            listening.abort();
            // The port is free once the listener's task has ended.
            let _ = listening.await;
            RUNNING.fetch_sub(1, Ordering::SeqCst);
            let _ = ran.send(false);
        });

        Ok(Self { local, sessions, desired: Arc::new(desired), running })
    }

    /// Sets the living members and their addresses. Links to them are kept, or dialled if this side dials; links to
    /// others are closed.
    pub fn set_members(&self, members: Vec<(MemberId, SocketAddr)>) {
        self.desired.send_modify(|desired| desired.members = members);
    }

    /// Lets the links rest whose silence would not matter in this view.
    pub(crate) fn watch_for(&self, view: &View) {
        self.sessions.set_unwatched(watched::unwatched(view));
    }

    /// Greets the node at an address and receives its list of members, before this node announces itself.
    ///
    /// # Errors
    /// [`GreetError`]: the node does not answer, or refuses this one.
    pub async fn greet(&self, address: SocketAddr) -> Result<Welcome, GreetError> {
        let greeting = self.local.greeting(Purpose::Join);
        let answer = handshake::dial(address, &self.local.tls, &self.local.keys, &greeting).await;
        match answer.map(|(_, answer)| answer).map_err(|error| self.greet_error(address, error))? {
            Answer::Accepted { greeting, .. } if greeting.member == self.local.me => {
                Err(GreetError::ThisNode { address })
            }
            Answer::Accepted { greeting, members } => {
                Ok(Welcome { member: greeting.member, address: greeting.address, members })
            }
            Answer::Refused(refusal) => Err(self.refusal_error(address, refusal)),
        }
    }

    /// True if an earlier process with this node's id runs at the address and keeps the id.
    pub async fn is_node_id_held_at(&self, address: SocketAddr) -> bool {
        matches!(self.greet(address).await, Err(GreetError::DuplicateNodeId { holder, .. }) if holder == address)
    }

    fn greet_error(&self, address: SocketAddr, error: HandshakeError) -> GreetError {
        match error {
            HandshakeError::Refused => GreetError::Unreachable { address, why: "connection refused".into() },
            HandshakeError::Unreachable(error) => GreetError::Unreachable { address, why: error.to_string() },
            HandshakeError::Silent => GreetError::Silent { address },
            HandshakeError::WrongKey => GreetError::WrongKey { address },
            HandshakeError::Unreadable(why) => GreetError::Unreadable { address, why },
            HandshakeError::NodeRefused(refusal) => self.refusal_error(address, refusal),
        }
    }

    fn refusal_error(&self, address: SocketAddr, refusal: Refusal) -> GreetError {
        match refusal {
            Refusal::OtherCluster { name } => GreetError::OtherCluster { address, name },
            Refusal::DuplicateNodeId { address: holder } => {
                GreetError::DuplicateNodeId { node_id: self.local.me.node_id.clone(), holder }
            }
            Refusal::ClockOff { ms } => GreetError::ClockOff { address, ms },
            refusal => GreetError::Refused { address, refusal },
        }
    }

    /// Sends a message without waiting for an answer.
    ///
    /// # Errors
    /// [`CastError`] when the message was not put on a link.
    pub fn cast(&self, to: &MemberId, topic: Topic, urgency: Urgency, body: Bytes) -> Result<(), CastError> {
        let endpoint = self.sessions.endpoint_to(to).ok_or_else(|| CastError::NoLink(to.clone()))?;
        endpoint.cast(topic, urgency, body)?;
        metrics::cast();
        Ok(())
    }

    /// Sends a message and waits for the answer, at most [`limits::CALL_TIMEOUT_MAX`].
    pub fn call<'a>(
        &'a self,
        to: &'a MemberId,
        topic: Topic,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        Box::pin(async move {
            let began = clock::now();
            let result = self.send_call(to, topic, body, timeout).await;
            metrics::call(outcome(&result), clock::now().duration_since(began));
            result
        })
    }

    async fn send_call(&self, to: &MemberId, topic: Topic, body: Bytes, timeout: Duration) -> Result<Bytes, CallError> {
        let endpoint = self.sessions.endpoint_to(to).ok_or_else(|| CastError::NoLink(to.clone()))?;
        let answer = endpoint.call(topic, body, timeout)?;
        answer.await.unwrap_or_else(|_| Err(CallError::Unreachable { to: to.clone(), was_sent: true }))
    }

    /// Closes all links and the port, and waits until that is done.
    pub async fn stop(&self) {
        self.desired.send_modify(|desired| desired.stop = true);
        let mut running = self.running.clone();
        // An error means that the link manager has ended, which is the goal.
        let _ = running.wait_for(|running| !running).await;
    }
}

fn outcome(result: &Result<Bytes, CallError>) -> &'static str {
    match result {
        Ok(_) => "answered",
        Err(CallError::Busy(_)) => "busy",
        Err(CallError::Unreachable { was_sent: false, .. } | CallError::TooLarge { .. }) => "not_sent",
        Err(CallError::TimedOut { .. }) => "timeout",
        Err(CallError::Unreachable { was_sent: true, .. }) => "link_lost",
        Err(CallError::Unsupported { .. }) => "unreadable",
    }
}
