//! Transport of envelopes to one remote gateway. A trait, so that tests can run in memory.

use crate::gateway::message::GatewayMessage;
use bytes::Bytes;
use ractor::ActorRef;
use tokio::sync::mpsc;

/// Sends envelopes to one peer's gateway, in order, each at most once, without blocking. It does not report the end of
/// the link.
pub(crate) trait Transport: Send + std::fmt::Debug {
    /// Sends an envelope. On an ended link it is lost.
    fn send(&self, envelope: Bytes);
}

/// The queue of a link with plain frames. The send window limits its length.
impl Transport for mpsc::UnboundedSender<Bytes> {
    fn send(&self, envelope: Bytes) {
        // Sending fails when the link's task has ended, which that task reports.
        let _ = Self::send(self, envelope);
    }
}

/// The gateway at the other end of a ractor session.
#[derive(Debug)]
pub(crate) struct RemoteGateway(pub(crate) ActorRef<GatewayMessage>);

impl Transport for RemoteGateway {
    fn send(&self, envelope: Bytes) {
        // Sending fails when the session has ended, which ractor's session events report.
        let _ = self.0.cast(GatewayMessage::Deliver(envelope.into()));
    }
}
