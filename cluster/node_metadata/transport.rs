//! chitchat's transport: channels to the task that owns the UDP socket. That task encrypts and decrypts the datagrams.
//!
//! Messages are compressed, because each of chitchat's digests lists every node, and most of its bytes repeat.

use super::message_check::{MessageError, NODE_DIGEST_BYTES, check, retain_in_digest};
use super::push;
use crate::limits::{
    METADATA_DATAGRAMS_QUEUED, METADATA_DIGEST_BYTES_MAX, METADATA_MESSAGE_BYTES_MAX, METADATA_NODES_MAX,
};
use crate::member::MemberId;
use crate::metrics;
use async_trait::async_trait;
use chitchat::transport::{Socket, Transport};
use chitchat::{Chitchat, ChitchatMessage, Deserializable, Serializable};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use tokio::sync::{mpsc, watch};

/// The fastest zstd level that still removes the repetitions of digests.
const COMPRESSION_LEVEL: i32 = 1;

/// The other living members: boot id and address by node id.
pub(super) type Members = BTreeMap<String, (u64, SocketAddr)>;

/// chitchat's state, which exists only after its socket was opened.
pub(super) type StateSlot = Arc<OnceLock<Arc<tokio::sync::Mutex<Chitchat>>>>;

/// One chitchat message as bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Datagram {
    /// Address of the sender or receiver.
    pub peer: SocketAddr,
    /// The compressed message, neither encrypted nor checked.
    pub payload: Vec<u8>,
}

/// The socket owner's end of the channels.
#[derive(Debug)]
pub struct ChitchatPort {
    inbound: mpsc::Sender<Datagram>,
    outbound: mpsc::Receiver<Datagram>,
}

impl ChitchatPort {
    /// Passes a decrypted datagram to chitchat, or drops and counts it when chitchat's queue is full.
    pub fn deliver(&self, datagram: Datagram) {
        if self.inbound.try_send(datagram).is_err() {
            metrics::datagram_dropped("facts_queue_full");
        }
    }

    /// The next datagram to encrypt and send; `None` when chitchat has ended. Cancel safe.
    pub async fn next(&mut self) -> Option<Datagram> {
        self.outbound.recv().await
    }
}

/// Creates chitchat's only socket, once.
pub(super) struct ChannelTransport(Mutex<Option<ChannelSocket>>);

struct ChannelSocket {
    me: MemberId,
    members: watch::Receiver<Members>,
    state: StateSlot,
    inbound: mpsc::Receiver<Datagram>,
    outbound: mpsc::Sender<Datagram>,
}

/// Creates the ends of the channels: chitchat's, the socket owner's, and one for pushes.
pub(super) fn channel(
    me: MemberId,
    members: watch::Receiver<Members>,
    state: StateSlot,
) -> (ChannelTransport, ChitchatPort, mpsc::Sender<Datagram>) {
    let (to_chitchat, inbound) = mpsc::channel(METADATA_DATAGRAMS_QUEUED);
    let (outbound, from_chitchat) = mpsc::channel(METADATA_DATAGRAMS_QUEUED);
    let socket = ChannelSocket { me, members, state, inbound, outbound: outbound.clone() };
    let port = ChitchatPort { inbound: to_chitchat, outbound: from_chitchat };
    (ChannelTransport(Mutex::new(Some(socket))), port, outbound)
}

/// Compresses a message.
pub(super) fn compress(message: &[u8]) -> std::io::Result<Vec<u8>> {
    zstd::bulk::compress(message, COMPRESSION_LEVEL)
}

#[async_trait]
impl Transport for ChannelTransport {
    async fn open(&self, _listen: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let socket = self.0.lock().take();
        Ok(Box::new(socket.ok_or_else(|| anyhow::anyhow!("chitchat opened a second socket"))?))
    }
}

#[async_trait]
impl Socket for ChannelSocket {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let mut payload = Vec::new();
        message.serialize(&mut payload);
        let payload = compress(&self.without_ended(payload)?)?;
        if self.outbound.try_send(Datagram { peer: to, payload }).is_err() {
            metrics::datagram_dropped("facts_send_queue_full");
        }
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        while let Some(Datagram { peer, payload }) = self.inbound.recv().await {
            match self.read(&payload, peer).await {
                Ok(message) => return Ok((peer, message)),
                Err(error) => {
                    tracing::debug!(%peer, refusal = %error, "chitchat message dropped");
                    metrics::datagram_dropped(error.label());
                }
            }
        }

        anyhow::bail!("the task that owns the UDP socket has ended")
    }
}

impl ChannelSocket {
    fn without_ended(&self, message: Vec<u8>) -> Result<Vec<u8>, MessageError> {
        let members = self.members.borrow();
        retain_in_digest(message, |node_id, boot| {
            let is_me = node_id == self.me.node_id.as_str() && boot == self.me.boot_id.number();
            is_me || members.get(node_id).is_some_and(|(living, _)| *living == boot)
        })
    }

    /// Parses a datagram, and prepares chitchat for the message. Cancelling loses the datagram, as a network may.
    async fn read(&self, payload: &[u8], peer: SocketAddr) -> Result<ChitchatMessage, MessageError> {
        let bytes = zstd::bulk::decompress(payload, METADATA_MESSAGE_BYTES_MAX).map_err(|_| MessageError::Malformed)?;
        check(&bytes, &self.me)?;
        let message = ChitchatMessage::deserialize(&mut bytes.as_slice()).map_err(|_| MessageError::Malformed)?;
        let Some(state) = self.state.get() else { return Ok(message) };

        let mut chitchat = state.lock().await;
        let nodes = chitchat.node_states();
        let digest_bytes = || nodes.keys().map(|id| id.serialized_len() + NODE_DIGEST_BYTES).sum::<usize>();
        if matches!(message, ChitchatMessage::Syn { .. }) && digest_bytes() > METADATA_DIGEST_BYTES_MAX {
            return Err(MessageError::TooLarge);
        }

        // chitchat ignores a delta about a node that it does not have. The sender of a datagram has not ended.
        let sender = push::origin(&bytes).filter(|id| id.gossip_advertise_addr == peer);
        if let Some(sender) = sender.filter(|id| !nodes.contains_key(id) && nodes.len() < METADATA_NODES_MAX) {
            chitchat.reset_node_state_if_update(&sender, std::iter::empty(), 0, 0);
        }
        Ok(message)
    }
}
