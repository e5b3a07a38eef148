//! This node's part in the cluster: opens the ports, joins, and runs membership, metadata and links.
//!
//! [`Cluster`] is the handle. `join` greets seeds and saved members before foca may announce this node; `run` is the
//! task that owns foca, the roster and the UDP socket, on a `thread` of its own.

mod duplicate_id;
mod error;
mod join;
mod membership_log;
mod ports;
mod run;
mod saved_members;
mod thread;

pub use join::Isolation;

pub use error::JoinError;

use crate::config::ClusterConfig;
use crate::key::ClusterKeys;
use crate::limits::{COMMANDS_QUEUED, JOIN_ADDRESSES_MAX, LEAVE_TIMEOUT, LINK_EVENTS_QUEUED};
use crate::link::{LinkConfig, Links};
use crate::member::{Health, Load, MediaAddresses, MemberId, NodeId, NodeMetadata, Problem, Role};
use crate::messaging::{BoxFuture, CallError, CastError, ClusterHandle, MessageHandler, Topic, Urgency};
use crate::metrics;
use crate::node_metadata::{ChitchatMetadata, GossipConfig, MetadataGossip as _, encode};
use crate::single_node::SingleNode;
use crate::view::View;
use bytes::Bytes;
use duplicate_id::DuplicateId;
use join::Joiner;
use ports::Ports;
use run::Command;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// This node's part in its cluster. Cheap to clone. [`Cluster::leave`] ends it and informs the other members. Dropping
/// the last clone ends it too, but the other members take that for a death. The published view ends with it.
#[derive(Clone, Debug)]
pub struct Cluster(Kind);

#[derive(Clone, Debug)]
enum Kind {
    /// Without a cluster key, and without ports.
    SingleNode(SingleNode),
    Joined(Arc<Joined>),
}

#[derive(Debug)]
struct Joined {
    address: SocketAddr,
    own: watch::Sender<NodeMetadata>,
    views: watch::Receiver<Arc<View>>,
    commands: mpsc::Sender<Command>,
    links: Links,
    duplicate_id: DuplicateId,
    isolation: OnceLock<Option<Isolation>>,
    seed_problem: watch::Receiver<Option<Problem>>,
}

impl Cluster {
    /// Joins the cluster, and returns once this node accepts rooms: after a member has accepted it, or alone after
    /// [`ClusterConfig::join_wait`]. Without keys the node stays alone and opens no port.
    ///
    /// # Errors
    /// [`JoinError`], which names what prevents this node from joining.
    pub fn start(
        config: ClusterConfig,
        handler: Arc<dyn MessageHandler>,
    ) -> BoxFuture<'static, Result<Self, JoinError>> {
        // A boxed future is compiled once here, instead of in every crate that awaits it.
        Box::pin(Self::open_and_join(config, handler))
    }

    /// Opens the ports, starts all tasks and joins. After a refusal everything is stopped again.
    async fn open_and_join(config: ClusterConfig, handler: Arc<dyn MessageHandler>) -> Result<Self, JoinError> {
        let Some(keys) = config.keys.clone() else {
            let alone = SingleNode::new(config.metadata);
            alone.update(|metadata| metadata.ready = true);
            return Ok(Self(Kind::SingleNode(alone)));
        };

        let ports = Ports::open(config.listen, config.advertise)?;
        let (callers, caller_addresses) = watch::channel(BTreeSet::new());
        let (joined, joiner) = start_tasks(&config, keys, ports, handler, callers).await?;
        let cluster = Self(Kind::Joined(Arc::clone(&joined)));
        match joiner.join(config.join_wait, caller_addresses).await {
            Ok(mut joiner) => {
                let isolation = joiner.isolation().await;
                joined.isolation.get_or_init(|| isolation);
                joiner.continue_in_background();
                cluster.set_ready(true);
                Ok(cluster)
            }
            Err(refusal) => {
                cluster.leave().await;
                Err(JoinError::Refused(refusal))
            }
        }
    }

    /// Address at which other nodes reach this one, UDP and TCP; `None` for a node without a cluster key.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        match &self.0 {
            Kind::SingleNode(_) => None,
            Kind::Joined(joined) => Some(joined.address),
        }
    }

    /// `None` if this node has found others at its start, or knows of none.
    #[must_use]
    pub fn isolation_at_start(&self) -> Option<Isolation> {
        let Kind::Joined(joined) = &self.0 else { return None };
        *joined.isolation.get()?
    }

    /// The reason why this node is alone although it has seeds.
    #[must_use]
    pub fn seed_problem(&self) -> Option<Problem> {
        let Kind::Joined(joined) = &self.0 else { return None };
        *joined.seed_problem.borrow()
    }

    /// Publishes the problems that need an operator.
    pub fn set_problems(&self, problems: BTreeSet<Problem>) {
        self.change(|metadata| metadata.problems = problems);
    }

    /// Sets this node's load. It is published rounded, and at most once per [`crate::limits::LOAD_INTERVAL`].
    pub fn set_load(&self, load: Load) {
        self.change(|metadata| metadata.load = load);
    }

    /// Publishes that this node drains and accepts no new rooms, or that it no longer does.
    pub fn set_draining(&self, draining: bool) {
        self.change(|metadata| metadata.set_draining(draining));
    }

    /// Publishes whether clients can use this node.
    pub fn set_health(&self, health: Health) {
        self.change(|metadata| metadata.set_health(health));
    }

    /// Publishes whether this node accepts rooms; true once [`Cluster::start`] has returned.
    pub fn set_ready(&self, ready: bool) {
        metrics::ready(ready);
        self.change(|metadata| metadata.ready = ready);
    }

    /// Publishes the addresses at which clients send media to this node.
    pub fn set_media(&self, media: Vec<MediaAddresses>) {
        self.change(|metadata| metadata.media = media);
    }

    /// Waits until an earlier process with this node's id is found: a machine was restored from an image, or its data
    /// directory was copied. This process must end then.
    pub async fn node_id_taken(&self) -> JoinError {
        match &self.0 {
            Kind::SingleNode(_) => std::future::pending().await,
            Kind::Joined(joined) => JoinError::Refused(joined.duplicate_id.wait().await),
        }
    }

    /// Announces to the other members that this node leaves, and closes all links, within [`LEAVE_TIMEOUT`].
    pub async fn leave(&self) {
        let Kind::Joined(joined) = &self.0 else { return };
        let (done, left) = oneshot::channel();
        let asked = joined.commands.send(Command::Leave { done });
        let _ = tokio::time::timeout(LEAVE_TIMEOUT, async {
            // An error means that the task has ended, which is the goal.
            let _ = asked.await;
            let _ = left.await;
            joined.links.stop().await;
        })
        .await;
    }

    fn change(&self, change: impl FnOnce(&mut NodeMetadata)) {
        match &self.0 {
            Kind::SingleNode(alone) => alone.update(change),
            Kind::Joined(joined) => {
                joined.own.send_if_modified(|metadata| {
                    let before = metadata.clone();
                    change(metadata);
                    *metadata != before
                });
            }
        }
    }
}

impl ClusterHandle for Cluster {
    fn view(&self) -> watch::Receiver<Arc<View>> {
        match &self.0 {
            Kind::SingleNode(alone) => alone.view(),
            Kind::Joined(joined) => joined.views.clone(),
        }
    }

    fn set_draining(&self, draining: bool) {
        Self::set_draining(self, draining);
    }

    fn set_ready(&self, ready: bool) {
        Self::set_ready(self, ready);
    }

    fn set_roles(&self, roles: BTreeSet<Role>) {
        self.change(|metadata| metadata.roles = roles);
    }

    fn forget(&self, node: &NodeId) {
        let Kind::Joined(joined) = &self.0 else { return };
        if joined.commands.try_send(Command::Forget(node.clone())).is_err() {
            tracing::warn!(%node, "dead member not removed: the cluster's task has ended or is busy");
        }
    }

    fn cast(&self, to: &MemberId, topic: Topic, urgency: Urgency, body: Bytes) -> Result<(), CastError> {
        match &self.0 {
            Kind::SingleNode(alone) => alone.cast(to, topic, urgency, body),
            Kind::Joined(joined) => joined.links.cast(to, topic, urgency, body),
        }
    }

    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        topic: Topic,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        match &self.0 {
            Kind::SingleNode(alone) => alone.call(to, topic, body, timeout),
            Kind::Joined(joined) => joined.links.call(to, topic, body, timeout),
        }
    }
}

/// Starts all tasks, but greets no other node yet. Nodes that greet this one are answered from here on.
async fn start_tasks(
    config: &ClusterConfig,
    keys: ClusterKeys,
    ports: Ports,
    handler: Arc<dyn MessageHandler>,
    callers: watch::Sender<BTreeSet<SocketAddr>>,
) -> Result<(Arc<Joined>, Joiner), JoinError> {
    let metadata = NodeMetadata { ready: false, ..config.metadata.clone() };
    encode(&metadata).map_err(JoinError::OwnMetadata)?;
    let me = metadata.member.clone();
    let Ports { udp, tcp, address } = ports;
    let saved = saved_members::load(config.data_dir.as_deref()).await;
    let (events, link_events) = mpsc::channel(LINK_EVENTS_QUEUED);

    let link_config = LinkConfig {
        me: me.clone(),
        cluster: config.name.clone(),
        advertise: address,
        version: metadata.version.clone(),
        keys: keys.clone(),
        listener: tcp,
        handler,
        events,
        admit: Arc::new(move |greeting| {
            record_caller(&callers, greeting.address);
            Ok(())
        }),
    };

    let links = Links::start(link_config).await?;
    let gossip_config = GossipConfig { cluster_name: config.name.clone(), address, metadata: metadata.clone() };
    let (gossip, port) = ChitchatMetadata::start(gossip_config).await?;
    let others = gossip.others();
    let (commands, inbox) = mpsc::channel(COMMANDS_QUEUED);
    let own = watch::Sender::new(metadata);
    let duplicate_id = DuplicateId::new(me.node_id.clone());

    let views = thread::start(run::Parts {
        heartbeat_timeout: config.heartbeat_timeout,
        cluster_name: config.name.clone(),
        keys,
        address,
        data_dir: config.data_dir.clone(),
        udp,
        own: own.subscribe(),
        metadata: Box::new(gossip),
        others,
        port,
        links: links.clone(),
        link_events,
        commands: inbox,
        duplicate_id: duplicate_id.clone(),
    })
    .await?;

    tracing::info!(node = %me, %address, cluster = config.name, "cluster port opened");
    let joiner =
        Joiner::new(config, address, saved, links.clone(), commands.downgrade(), views.clone(), duplicate_id.clone());
    let seed_problem = joiner.problem.subscribe();
    let joined =
        Joined { address, own, views, commands, links, duplicate_id, isolation: OnceLock::new(), seed_problem };
    Ok((Arc::new(joined), joiner))
}

/// Records the address of a node that greets this one. While this node joins, such nodes may be its only contact to the
/// cluster.
fn record_caller(callers: &watch::Sender<BTreeSet<SocketAddr>>, address: SocketAddr) {
    if !callers.is_closed() {
        callers.send_if_modified(|known| known.len() < JOIN_ADDRESSES_MAX && known.insert(address));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::{BootId, MemberState};
    use crate::messaging::IncomingMessage;

    #[derive(Debug)]
    struct IgnoreMessages;

    impl MessageHandler for IgnoreMessages {
        fn handle_message(&self, _: IncomingMessage) {}

        fn link_lost(&self, _: &MemberId) {}
    }

    fn without_keys() -> ClusterConfig {
        let node_id = serde_json::from_value(serde_json::json!("n")).expect("a plain name is a node id");
        let member = MemberId { node_id, boot_id: BootId::after(None, 1) };
        let metadata = NodeMetadata { ready: false, ..NodeMetadata::new(member) };
        ClusterConfig {
            name: "alone".to_owned(),
            keys: None,
            listen: SocketAddr::from(([0, 0, 0, 0], 0)),
            advertise: None,
            seeds: vec!["127.0.0.1:1".to_owned()],
            data_dir: None,
            metadata,
            join_wait: Duration::from_secs(5),
            heartbeat_timeout: crate::heartbeats::DEFAULT_TIMEOUT,
        }
    }

    #[tokio::test]
    async fn a_node_without_keys_opens_no_port() {
        let cluster =
            Cluster::start(without_keys(), Arc::new(IgnoreMessages)).await.expect("a single node always starts");
        assert_eq!(cluster.address(), None);

        let view = cluster.view();
        assert!(view.borrow().living().all(crate::member::Member::takes_rooms));
        assert_eq!(view.borrow().members.len(), 1);

        let generation = view.borrow().generation;
        cluster.set_draining(true);
        assert_eq!(view.borrow().generation, generation + 1);
        assert!(view.borrow().living().all(|member| member.state == MemberState::Draining));
        cluster.leave().await;
    }
}
