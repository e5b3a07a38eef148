//! The sessions on authenticated links: those of ractor_cluster, whose NodeServer accepts no other connections, and in
//! a large cluster plain frames.

use crate::gateway::actor::NodeGateway;
use crate::gateway::endpoint::LinkEndpoint;
use crate::gateway::endpoints::Endpoints;
use crate::gateway::frames::{self, LinkStream};
use crate::gateway::message::GatewayMessage;
use crate::gateway::{LinkStatus, StatusChange};
use crate::limits;
use crate::member::MemberId;
use crate::messaging::MessageHandler;
use ractor::{Actor, ActorRef};
use ractor_cluster::node::{NodeConnectionMode, NodeServerSessionInformation};
use ractor_cluster::{
    BoxRead, BoxWrite, ClusterBidiStream, IncomingEncryptionMode, NodeEventSubscription, NodeServer, NodeServerMessage,
};
use starling_backoff::Backoff;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::TlsAcceptor;

/// The ractor sessions of this process.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    server: ActorRef<NodeServerMessage>,
    gateway: ActorRef<GatewayMessage>,
    endpoints: Arc<Endpoints>,
    handler: Arc<dyn MessageHandler>,
    status_changes: mpsc::UnboundedSender<StatusChange>,
}

/// An authenticated connection for a session.
pub(crate) struct SessionStream {
    /// The link's number.
    pub(crate) link: u64,
    /// The member at the other end.
    pub(crate) member: MemberId,
    /// True if the other side dialled.
    pub(crate) accepted: bool,
    /// Receiving half; it ends when the link is to be closed.
    pub(crate) read: BoxRead,
    /// Sending half.
    pub(crate) write: BoxWrite,
}

impl std::fmt::Debug for SessionStream {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("SessionStream").field("member", &self.member).finish_non_exhaustive()
    }
}

impl Sessions {
    /// Starts ractor's server and the gateway actor. `closed_port` is a TLS configuration with which no handshake
    /// succeeds, because ractor's own port cannot be switched off. ractor's cookie needs no secrecy, since every link
    /// has already proved the cluster key.
    pub(crate) async fn start(
        me: &MemberId,
        closed_port: TlsAcceptor,
        handler: Arc<dyn MessageHandler>,
        status_changes: mpsc::UnboundedSender<StatusChange>,
    ) -> Result<Self, ractor::SpawnErr> {
        let endpoints = Endpoints::new(status_changes.clone());
        let (gateway, _) = Actor::spawn(None, NodeGateway, Arc::clone(&endpoints)).await?;
        let server = NodeServer::new(
            0,
            "proved".into(),
            session_name(me),
            "starling".into(),
            Some(IncomingEncryptionMode::Tls(closed_port)),
            Some(NodeConnectionMode::Isolated),
        )
        .with_listen_addr(Ipv4Addr::LOCALHOST.into());

        let (server, _) = Actor::spawn(None, server, ()).await?;
        let events = SessionEvents { endpoints: Arc::clone(&endpoints), status_changes: status_changes.clone() };

        // A server that has just started accepts messages.
        let _ =
            server.cast(NodeServerMessage::SubscribeToEvents { id: "links".into(), subscription: Box::new(events) });
        Ok(Self { server, gateway, endpoints, handler, status_changes })
    }

    /// Opens a session over an authenticated connection.
    pub(crate) fn open(&self, stream: SessionStream) {
        let link = stream.link;
        let is_server = stream.accepted;
        self.endpoints.insert(LinkEndpoint::open(
            stream.member.clone(),
            link,
            Arc::clone(&self.handler),
            self.status_changes.clone(),
        ));

        let stream = Box::new(stream);
        let opened = NodeServerMessage::ConnectionOpenedExternal { stream, is_server };
        if self.server.cast(opened).is_err() {
            self.report_not_opened(link);
        }
    }

    /// Runs a link with plain frames until it ends or the sender of `closed` is dropped.
    pub(crate) async fn run_framed(
        &self,
        member: MemberId,
        link: u64,
        stream: impl LinkStream,
        closed: oneshot::Receiver<()>,
    ) {
        let (transport, queue) = mpsc::unbounded_channel::<bytes::Bytes>();
        let endpoint = LinkEndpoint::open(member, link, Arc::clone(&self.handler), self.status_changes.clone());
        self.endpoints.insert_framed(&endpoint, Box::new(transport));

        // The gateway runs until the process ends.
        let deliver = |envelope| drop(self.gateway.cast(GatewayMessage::Deliver(envelope)));
        let result = tokio::select! {
            biased;
            result = frames::exchange(stream, queue, deliver) => result,
            _ = closed => Ok(()),
        };

        let report = |status| drop(self.status_changes.send(StatusChange { link, status }));
        if let Err(error) = result {
            tracing::debug!(member = %endpoint.member, %error, "link ended");
            // A resting link has not become silent, and would count as closed by an ending process.
            if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable)
            {
                report(LinkStatus::Silent);
            }
        }

        report(LinkStatus::Ended);
    }

    /// Sets the members whose links may rest.
    pub(crate) fn set_unwatched(&self, members: BTreeSet<MemberId>) {
        self.endpoints.set_unwatched(members);
    }

    /// Reports that a connection was lost before its session opened.
    pub(crate) fn report_not_opened(&self, link: u64) {
        let _ = self.status_changes.send(StatusChange { link, status: LinkStatus::Ended });
    }

    /// Stops sending on a link and fails everything that waits for it.
    pub(crate) fn ended(&self, link: u64) {
        self.endpoints.hide(link);
        // The gateway runs until the process ends.
        let _ = self.gateway.cast(GatewayMessage::Ended { link });
    }

    /// The endpoint of the link to this process, if messages can be sent.
    pub(crate) fn endpoint_to(&self, member: &MemberId) -> Option<Arc<LinkEndpoint>> {
        self.endpoints.by_member(member)
    }

    /// Stops ractor's server and the gateway, and with them every session.
    pub(crate) async fn stop(&self) {
        // An actor that does not stop in time ends with the process.
        let _ = self.server.stop_and_wait(None, Some(limits::LINK_REPLACE_TIMEOUT)).await;
        let _ = self.gateway.drain_and_wait(Some(limits::LINK_REPLACE_TIMEOUT)).await;
    }
}

/// Session name `node_id~boot_id`. Two processes of a node have different names, so that a session of the dead one
/// never takes precedence over that of the running one. The node with the greater name dials.
pub(crate) fn session_name(member: &MemberId) -> String {
    format!("{}~{}", member.node_id, member.boot_id.number())
}

impl ClusterBidiStream for SessionStream {
    fn split(self: Box<Self>) -> (BoxRead, BoxWrite) {
        (self.read, self.write)
    }

    fn peer_label(&self) -> Option<String> {
        Some(format!("{:016x}", self.link))
    }
}

/// Receives session events from ractor's server.
struct SessionEvents {
    endpoints: Arc<Endpoints>,
    status_changes: mpsc::UnboundedSender<StatusChange>,
}

fn link_of(session: &NodeServerSessionInformation) -> Option<u64> {
    u64::from_str_radix(&session.peer_addr, 16).ok()
}

impl SessionEvents {
    /// Looks for the peer's gateway repeatedly, since ractor mirrors it a moment after the session is authenticated,
    /// without an event.
    fn find_gateway(&self, session: &NodeServerSessionInformation) {
        let Some(link) = link_of(session) else { return };
        self.endpoints.session_opened(link, session.node_id);
        let endpoints = Arc::clone(&self.endpoints);
        tokio::spawn(async move {
            let backoff = Backoff::from_millis(1, 20);
            let mut wait = backoff.first;
            let search = async {
                while let Some(endpoint) = endpoints.find(link) {
                    if endpoints.attach(&endpoint) {
                        return;
                    }
                    tokio::time::sleep(wait).await;
                    wait = backoff.next(wait);
                }
            };

            // The link manager closes a link that does not open in time.
            let _ = tokio::time::timeout(limits::LINK_OPEN_TIMEOUT, search).await;
        });
    }
}

impl NodeEventSubscription for SessionEvents {
    fn node_session_opened(&self, session: NodeServerSessionInformation) {
        if let Some(link) = link_of(&session) {
            self.endpoints.session_opened(link, session.node_id);
        }
    }

    fn node_session_disconnected(&self, session: NodeServerSessionInformation) {
        if let Some(link) = link_of(&session) {
            let _ = self.status_changes.send(StatusChange { link, status: LinkStatus::Ended });
        }
    }

    fn node_session_authenticated(&self, session: NodeServerSessionInformation) {
        self.find_gateway(&session);
    }
}
