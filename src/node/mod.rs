//! One node: HTTP, the media plane, the cluster and the rooms, started in this order and stopped in reverse.

mod absence;
mod error;
pub(crate) mod http_servers;
mod https_certificate;
mod ingress;
mod join;
mod media_start;
mod restart;
mod stored_data;
mod telephone;
mod watchers;

pub use error::StartError;
pub use http_servers::ListenError;
pub use stored_data::DataError;
pub(crate) use stored_data::StoredData;

use crate::cluster::{self};
use crate::config::Config;
use crate::config::fingerprints::fingerprints;
use crate::fd_store::{FdStore, Inherited};
use crate::health::address_watch::AddressWatch;
use crate::http::HttpState;
use crate::http::listen::TcpMedia;
use crate::media::Media;
use crate::node::http_servers::{HttpPorts, HttpServers};
use crate::node::https_certificate::HttpsCertificate;
use crate::node::ingress::RunningIngress;
use crate::node::join::{accept_data, identity, join_cluster, node_metadata};
use crate::node::media_start::start_media;
use crate::node::watchers::{start_tasks, watch_problems};
use crate::reload::{ChangedSettings, adopt};
use crate::rooms::{rooms_config, set_limits};
use crate::turn::{media_addresses, urls_by_name};
use crate::{health, telemetry};
use futures_util::future::BoxFuture;
use starling_certificates::Issuer;
use starling_cluster::identity::Identity;
use starling_cluster::member::NodeMetadata;
use starling_cluster::messaging::ClusterHandle;
use starling_cluster::{Cluster, JoinError};
use starling_node::{DrainPlan, NodeConfig, Rooms};
use starling_runtime::service::Routes;
use starling_storage::{GuardedClient, Storage};
use starling_telephone::Telephone;
use starling_webhooks::WebhookSender;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

/// Time limit for rooms to disconnect their clients.
const ROOMS_STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for WebSockets to send the last messages and close.
const SESSIONS_STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for the receivers of webhooks to take the last events.
const WEBHOOKS_STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// A running node. Dropping it without [`Node::shutdown`] stops it without disconnecting clients.
#[derive(Debug)]
pub struct Node {
    metadata: NodeMetadata,
    http_servers: HttpServers,
    pub(crate) state: Arc<HttpState>,
    cluster: Cluster,
    address: AddressWatch,
    rooms: Rooms,
    sessions_gone: mpsc::Receiver<()>,
    /// Tasks that answer other nodes, publish the load, check and audit the node, advise on scaling and renew the certificate.
    tasks: Vec<JoinHandle<()>>,
    /// Tasks that serve `turn.udp_port`.
    turn_tasks: JoinSet<()>,
    ingress: RunningIngress,
    telephone: Arc<Telephone>,
    /// Tasks of the stored meetings, the meetings of applications, and the telephone.
    meeting_tasks: JoinSet<()>,
    drain: DrainPlan,
    webhook: Arc<WebhookSender>,
    /// Store for the sockets that the next process continues with.
    store: Option<FdStore>,
    /// Lock that keeps other processes from using the data directory.
    _identity: Identity,
}

impl Node {
    /// Starts a node and returns when it accepts sessions. As soon as its ports are open, `/live` succeeds and `/ready`
    /// fails.
    ///
    /// # Errors
    /// [`StartError`] naming what failed; everything that had started is stopped.
    pub fn start(config: Config) -> BoxFuture<'static, Result<Self, StartError>> {
        Self::start_service(config, Inherited::default(), None)
    }

    /// Starts a node that continues with the sockets of the previous process, and leaves its own to the next one.
    ///
    /// # Errors
    /// As [`Node::start`].
    pub fn start_service(
        config: Config,
        inherited: Inherited,
        store: Option<FdStore>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // A boxed future is compiled once here, and not in every program that starts a node.
        Box::pin(Self::start_parts(config, inherited, store))
    }

    /// Starts the parts of the node. HTTP starts before the node joins its cluster, so that `/live` succeeds meanwhile.
    async fn start_parts(config: Config, mut inherited: Inherited, store: Option<FdStore>) -> Result<Self, StartError> {
        config.validate()?;
        // Values that are set before this call are lost, such as the expiry of a stored certificate.
        let metrics = telemetry::metrics_handle();
        let cluster_keys = cluster::keys(&config)?;
        let identity = identity(&config)?;
        let data = StoredData::read(&config, cluster_keys.as_ref())?;
        let mut metadata =
            NodeMetadata { paused_since_ms: data.paused_since_ms(), ..node_metadata(&config, &identity) };
        let certificate = HttpsCertificate::load(&config, &identity.node_id)?;
        let mut ports = HttpPorts::open(&config, &mut inherited.listeners).await?;
        let rtmp = std::mem::take(&mut ports.rtmp);

        drop(std::mem::take(&mut inherited.listeners));
        let inherited_websockets = restart::inherited_websockets(inherited);

        let (media, turn) = start_media(&config, &ports).await?;
        metadata.media = media_addresses(&media.plane);
        let sip_ports = telephone::open(&config, &metadata.media, &certificate.certificates)?;
        let (state, sessions_gone) = HttpState::new(&config, media.plane.clone(), metrics);
        let mut rooms_config = rooms_config(&config, state.keys.clone(), &metadata)?;
        state.has_handoff.store(inherited_websockets.len() > 0, Ordering::Release);

        let certificates = &certificate.certificates;
        let turn_server = turn.as_ref().map(|turn| turn.built_in.server.clone());
        let turn_on_https = if config.has_turn_on_https() { turn_server.clone() } else { None };
        let tcp_media = turn_on_https.map(|turn| TcpMedia { ice: media.plane.clone(), turn });
        let http_servers = HttpServers::start(&state, ports, certificates, tcp_media, turn_server, store.is_some());

        data.check_bucket().await?;
        let (cluster, inbox) = join_cluster(&config, cluster_keys, &http_servers, &mut metadata).await?;
        accept_data(&data, &cluster, &mut rooms_config).await?;
        let turn_tasks = turn.map_or_else(JoinSet::new, |turn| {
            let https = http_servers.https_addresses.first().map(|https| (https.port(), media.plane.common_udp_port()));
            turn.serve(&cluster, &media.plane, urls_by_name(&config, certificates, https), &mut rooms_config)
        });
        let mut meeting_tasks = JoinSet::new();
        let mut routes = Routes::default();

        let rooms = start_rooms(rooms_config, media, &cluster, &state, &mut routes, &mut meeting_tasks).await?;
        Issuer::register(certificate.issuer.clone(), &mut routes);
        if cluster.isolation_at_start().is_some() {
            state.note_lone_start();
        }
        rooms.settings.send_replace(fingerprints(&config));

        let client = GuardedClient::new(state.allowed_addresses.clone());
        let webhook = start_webhooks(&config, &state, &rooms, client.clone());

        state.start_bigbluebutton(rooms.clone(), client, cluster.isolation_at_start(), &mut routes, &mut meeting_tasks);

        let ingress = RunningIngress::start(&state, rooms.clone(), &mut routes, rtmp);
        let telephone = telephone::start(&state, &rooms, sip_ports, &mut routes, &mut meeting_tasks)?;
        state.start_eraser(rooms.clone(), &mut routes, &mut meeting_tasks);
        let self_check = health::start(
            cluster.clone(),
            state.media.clone(),
            rooms.clone(),
            &mut routes,
            config.cluster.drain_on_fault,
        );

        let routes = routes.finish()?;
        let dispatcher = tokio::spawn(inbox.serve(Arc::clone(&routes), cluster.view()));
        state.read_logins().await;
        state.start_serving(rooms.clone(), routes);
        inherited_websockets.continue_all(&state);
        state.has_handoff.store(false, Ordering::Release);

        let mut tasks = start_tasks(&config, &state, &cluster, &rooms, &ingress, &telephone, metadata.capacity);
        tasks.push(dispatcher);
        tasks.push(tokio::spawn(self_check));
        tasks.push(tokio::spawn(data.keep_recorded(Arc::clone(rooms.objects()))));

        let address = AddressWatch::new(cluster.clone());
        tasks.push(watch_problems(&config, &state, &cluster, &address, &rooms, &certificate, &telephone));
        tasks.extend(certificate.renew(Arc::new(cluster.clone())));
        tracing::info!(node = %metadata.member, version = env!("CARGO_PKG_VERSION"), commit = crate::COMMIT, http = ?http_servers.http_addresses, https = ?http_servers.https_addresses, cluster = ?cluster.address(), "node started");

        Ok(Self {
            metadata,
            http_servers,
            state,
            cluster,
            address,
            rooms,
            sessions_gone,
            tasks,
            turn_tasks,
            ingress,
            telephone,
            meeting_tasks,
            drain: drain_plan(&config, store.is_some()),
            webhook,
            store,
            _identity: identity,
        })
    }

    /// Addresses of HTTP and WebSocket with the actual ports, in the order of the configuration.
    #[must_use]
    pub fn http_addresses(&self) -> &[SocketAddr] {
        &self.http_servers.http_addresses
    }

    /// Addresses of HTTPS with the actual ports; empty without a certificate.
    #[must_use]
    pub fn https_addresses(&self) -> &[SocketAddr] {
        &self.http_servers.https_addresses
    }

    /// Addresses in the ICE candidates of all workers, for UDP or for TCP, with the actual ports.
    #[must_use]
    pub fn media_addresses(&self, tcp: bool) -> Vec<SocketAddr> {
        let media = &self.state.media;
        let candidates = (0..media.worker_count()).flat_map(|worker| media.candidates(worker).to_vec());
        let mut addresses = Vec::new();
        for candidate in candidates.filter(|candidate| candidate.tcp == tcp) {
            // All workers have the same ICE-TCP addresses.
            if !addresses.contains(&candidate.address) {
                addresses.push(candidate.address);
            }
        }

        addresses
    }

    /// Addresses of `/metrics`; empty if it has no port of its own.
    #[must_use]
    pub fn metrics_addresses(&self) -> &[SocketAddr] {
        &self.http_servers.metrics_addresses
    }

    /// Addresses of RTMP; empty if the port is closed.
    #[must_use]
    pub fn rtmp_addresses(&self) -> &[SocketAddr] {
        &self.ingress.rtmp_addresses
    }

    /// Address that other nodes use to reach this one, UDP and TCP; `None` without a cluster key.
    #[must_use]
    pub fn cluster_address(&self) -> Option<SocketAddr> {
        self.cluster.address()
    }

    /// Moves the rooms and data to other nodes and closes the WebSockets, within the configured deadline. Returns at once if no
    /// other node could host a room.
    pub async fn drain(&self) {
        self.rooms.drain(self.drain);
        // Calls that cannot move are hung up after the deadline.
        let _ = tokio::join!(self.rooms.drained(), timeout(self.drain.deadline, self.telephone.drained()));
        if self.store.is_none() {
            // Clients that resume now must not reach this node again.
            self.http_servers.close_ports().await;
        }
        self.rooms.clients_left().await;
        self.rooms.secure_data().await;
    }

    /// Adopts the changed settings that need no restart. `running` is the configuration of this node.
    pub fn reload(&self, running: &mut Config, new: &Config) -> ChangedSettings {
        let changed = adopt(running, new);
        self.rooms.settings.send_replace(fingerprints(running));
        self.state.keys.set(running.keys.clone());
        self.state.admin.config.set(running.admin.clone());
        self.state.set_meeting_users(&running.meetings.users);
        self.state.limits.set(running.limit.clone());
        self.state.admin.scaling.set_policy(running.scaling.policy());

        let rooms = self.rooms.config();
        rooms.limits.change(|limits| set_limits(limits, &running.limit));
        rooms.webhook_urls.set(running.webhook.urls.clone());
        self.webhook.config.set(running.webhook.clone());

        // The caller has checked the filter.
        if let Err(error) = telemetry::set_log_filter(running.log_filter()) {
            tracing::warn!(%error, "log filter not changed");
        }
        changed
    }

    /// Waits until another living node has the same node id. This node then has to [stop](Self::stop_at_once).
    pub async fn node_id_taken(&self) -> JoinError {
        self.cluster.node_id_taken().await
    }

    /// Waits until the machine has a new address, without which this node stays alone. It then has to
    /// [stop](Self::stop_at_once), and to start again.
    pub async fn new_address(&self, config: &Config) -> IpAddr {
        self.address.replacement(config).await
    }

    /// Stops without a drain, and leaves nothing to a next process. The rooms continue from their replicas.
    pub async fn stop_at_once(mut self) {
        self.store = None;
        self.shutdown().await;
    }

    /// Leaves the cluster, disconnects all clients and stops, in bounded time. Rooms that did not move continue from
    /// their replicas at once: the other nodes do not have to detect a failure first.
    pub fn shutdown(self) -> BoxFuture<'static, ()> {
        Box::pin(self.stop_parts())
    }

    /// Stops the parts of the node. If other nodes can host rooms, it leaves the cluster before its rooms stop, so that
    /// their standbys take over at once; otherwise it leaves at the end.
    async fn stop_parts(mut self) {
        self.telephone.close().await;
        self.ingress.service.close_sessions().await;
        if let Some(store) = self.store {
            let sockets = std::mem::take(&mut self.http_servers.sockets);
            restart::leave_sockets(store, &self.state, &self.rooms, sockets, &self.http_servers).await;
        }

        self.state.stop();
        self.ingress.tasks.shutdown().await;
        self.state.audit_trail.stop().await;
        self.meeting_tasks.shutdown().await;
        self.cluster.set_draining(true);

        // Otherwise, other nodes send the remaining events.
        let sends_last_webhooks = !self.rooms.others_take_rooms();
        if !sends_last_webhooks {
            self.rooms.webhooks().prepare_to_stop().await;
            self.cluster.leave().await;
        }

        if timeout(ROOMS_STOP_TIMEOUT, self.rooms.shutdown()).await.is_err() {
            tracing::warn!(limit = ?ROOMS_STOP_TIMEOUT, "rooms did not stop in time");
        }
        if timeout(SESSIONS_STOP_TIMEOUT, self.sessions_gone.recv()).await.is_err() {
            tracing::warn!(limit = ?SESSIONS_STOP_TIMEOUT, "websockets did not close in time");
        }
        if sends_last_webhooks && timeout(WEBHOOKS_STOP_TIMEOUT, self.webhook.flush()).await.is_err() {
            tracing::warn!(limit = ?WEBHOOKS_STOP_TIMEOUT, "webhooks were not delivered in time");
        }
        if timeout(WEBHOOKS_STOP_TIMEOUT, self.webhook.stop()).await != Ok(true) {
            tracing::warn!(limit = ?WEBHOOKS_STOP_TIMEOUT, "undelivered webhooks were not stored in time");
        }

        self.tasks.iter().for_each(JoinHandle::abort);
        self.cluster.leave().await;
        self.http_servers.stop().await;
        self.turn_tasks.shutdown().await;
        tracing::info!(node = %self.metadata.member, "node stopped");
    }
}

/// Starts the rooms, and the tables that share their storage.
async fn start_rooms(
    config: NodeConfig,
    media: Media,
    cluster: &Cluster,
    state: &Arc<HttpState>,
    routes: &mut Routes,
    tasks: &mut JoinSet<()>,
) -> Result<Rooms, StartError> {
    let cluster: Arc<dyn ClusterHandle> = Arc::new(cluster.clone());
    let start_tables = |storage: &Arc<Storage>| {
        state.start_meetings(&cluster, storage, routes, tasks);
        state.start_logins(&cluster, storage, routes, tasks);
        tasks.spawn(Arc::clone(&state.audit_trail).start(Arc::clone(&cluster), storage, routes));
    };

    let rooms = Rooms::start_with_tables(config, media.plane, media.events, Arc::clone(&cluster), start_tables).await?;
    rooms.register(routes);
    Ok(rooms)
}

fn start_webhooks(config: &Config, state: &HttpState, rooms: &Rooms, client: GuardedClient) -> Arc<WebhookSender> {
    let local = Arc::clone(rooms.local());
    let webhooks = Arc::clone(rooms.webhooks());
    let report = Box::new(move |room, id: &str, url: &str| local.webhook_delivered(room, id, url));
    let preset_urls = crate::rooms::preset_webhook_urls(config);
    WebhookSender::start(config.webhook.clone(), preset_urls, state.keys.clone(), client, webhooks, report)
}

/// The drain before the node stops.
fn drain_plan(config: &Config, keeps_websockets: bool) -> DrainPlan {
    let deadline = config.cluster.drain_deadline;
    let notice = Some(config.cluster.drain_notice);
    DrainPlan { deadline, notice, keeps_websockets, is_scale_in: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_protocol::keys::KeyRing;
    use tokio::net::TcpListener;

    fn config() -> Config {
        Config {
            port: 0,
            bind_addresses: vec!["127.0.0.1".into()],
            keys: KeyRing::single("key", "secret"),
            ..Config::default()
        }
    }

    #[tokio::test]
    async fn stopped_node_releases_its_port() {
        let mut config = config();
        config.rtc.ips.includes = vec!["127.0.0.0/8".into()];
        config.rtc.tcp_port = 0;
        config.rtc.udp_port = crate::config::PortRange { first: 0, last: 0 };

        let node = Node::start(config).await.expect("node");
        let address = node.http_addresses()[0];
        assert_ne!(address.port(), 0);
        assert!(tokio::net::TcpStream::connect(address).await.is_ok());

        node.shutdown().await;
        TcpListener::bind(address).await.expect("the port is free");
    }

    #[tokio::test]
    async fn port_in_use_is_named_in_the_error() {
        let taken = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let address = taken.local_addr().expect("address");
        let error = Node::start(Config { port: address.port(), ..config() }).await.expect_err("a taken port");
        assert!(error.to_string().starts_with(&format!("cannot listen on {address} for port: ")), "{error}");
    }

    #[tokio::test]
    async fn unknown_codec_is_a_configuration_error() {
        let mut config = config();
        config.room.enabled_codecs[0].mime = "video/theora".into();
        let error = Node::start(config).await.expect_err("an unknown codec").to_string();
        assert!(error.contains("room.enabled_codecs is \"video/theora\""), "{error}");
    }
}
