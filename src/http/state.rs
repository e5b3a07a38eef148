//! State that the handlers of all routes share.

use super::admin::state::AdminState;
use super::ingress_state::IngressState;
use super::link_signer::LinkSigner;
use super::meetings::state::MeetingState;
use super::passwords::Passwords;
use super::public_name::configured_origins;
use super::refusal::Refusal;
use super::rtc::connected_participants::{ConnectedParticipants, Registration};
use super::rtc::websocket_handoff::HandoffQueue;
use super::start_wait::StartWait;
use crate::config::{Config, Integrations, Upload, has_development_key};
use crate::health::unlisted_proxy::UnlistedProxy;
use metrics_exporter_prometheus::PrometheusHandle;
use parking_lot::Mutex;
use starling_access::derived_keys::derive;
use starling_audit::{AuditEvent, AuditTrail};
use starling_cluster::View;
use starling_cluster::member::Fault;
use starling_cluster::messaging::ClusterHandle;
use starling_erasure::{Eraser, Stores};
use starling_integrations::bigbluebutton::{self, BigBlueButton, is_meeting_room};
use starling_logins::EndedLogins;
use starling_media::worker::MediaPlane;
use starling_node::{Operator, ParticipantKey, PendingRejoins, Rooms, Unavailable, is_rejoin_request};
use starling_protocol::RoomName;
use starling_protocol::keys::{KeyRing, Secret};
use starling_protocol::limits::Limits;
use starling_protocol::response::EncodedResponse;
use starling_runtime::address::AllowedAddresses;
use starling_runtime::live_setting::LiveSetting;
use starling_runtime::service::Routes;
use starling_storage::{GuardedClient, Storage};
use starling_stored_meetings::StoredMeetings;
use starling_telephone::Telephone;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{SetOnce, mpsc, watch};
use tokio::task::JoinSet;

/// Rooms and cluster, which exist once the node has joined its cluster.
#[derive(Debug)]
pub(crate) struct ClusterServices {
    pub(crate) rooms: Rooms,
    pub(crate) operator: Operator,
    pub(crate) view: watch::Receiver<Arc<View>>,
}

/// State that all handlers share.
#[derive(Debug)]
pub struct HttpState {
    services: SetOnce<ClusterServices>,
    /// Requests that wait for `services`.
    pub(super) start_wait: StartWait,
    stopped: AtomicBool,
    pub(crate) media: MediaPlane,
    pub(crate) admin: AdminState,
    pub(crate) audit_trail: Arc<AuditTrail>,
    pub(super) meetings: MeetingState,
    pub(crate) ingress: IngressState,
    /// The addresses that requests may name.
    pub(crate) allowed_addresses: AllowedAddresses,
    pub(crate) telephone_settings: crate::config::Telephone,
    /// Set once the node has joined its cluster.
    pub(crate) telephone: OnceLock<Arc<Telephone>>,
    pub(super) integrations: Integrations,
    /// Set once the node has joined its cluster.
    pub(super) bigbluebutton: OnceLock<Arc<BigBlueButton>>,
    pub(super) admin_passwords: Passwords,
    pub(super) meeting_passwords: Passwords,
    /// Set once the node has joined its cluster.
    pub(super) ended_logins: OnceLock<Arc<EndedLogins>>,
    /// Set once the node has joined its cluster.
    eraser: OnceLock<Arc<Eraser>>,
    pub(crate) keys: LiveSetting<KeyRing>,
    pub(crate) limits: LiveSetting<Limits>,
    /// `room.enable_remote_unmute`.
    pub(crate) may_unmute: bool,
    /// `room.auto_create`.
    pub(crate) auto_create: bool,
    pub(crate) upload: Upload,
    /// Time limit of a drain whose request has none.
    pub(crate) drain_deadline: Duration,
    /// Proxies that name their clients.
    pub(crate) trusted_proxies: Vec<String>,
    pub(crate) unlisted_proxy: Arc<UnlistedProxy>,
    /// Origins of this node's pages, besides the requested host.
    pub(super) origins: Vec<String>,
    /// Path below which browsers reach this node; empty = the root.
    pub(super) path_prefix: String,
    /// `development`. Access rules depend on [`Self::is_open_to_all`] instead.
    pub(super) development: bool,
    /// Set if the node serves HTTPS.
    pub(crate) https_port: OnceLock<u16>,
    pub(crate) test_switches: bool,
    pub(crate) metrics: Option<PrometheusHandle>,
    pub(crate) metrics_user: String,
    pub(crate) metrics_password: Secret,
    pub(crate) connected: ConnectedParticipants,
    pub(crate) pending_rejoins: Mutex<PendingRejoins>,
    /// WebSockets for the node's next process.
    pub(crate) handoff: HandoffQueue,
    /// Whether WebSockets are being handed over between two processes of the node, so that it accepts no sessions for a
    /// moment. `/ready` then reports a drain, because load balancers keep the connections of a draining node.
    pub(crate) has_handoff: AtomicBool,
    /// Every WebSocket holds a clone. The stopping node waits until all clones are dropped.
    session_guard: Mutex<Option<mpsc::Sender<()>>>,
}

impl HttpState {
    /// Creates the state of a node that accepts no sessions yet. The receiver ends when the last WebSocket has closed.
    #[must_use]
    pub fn new(
        config: &Config,
        media: MediaPlane,
        metrics: Option<PrometheusHandle>,
    ) -> (Arc<Self>, mpsc::Receiver<()>) {
        let (guard, all_gone) = mpsc::channel(1);
        let state = Self {
            services: SetOnce::new(),
            start_wait: StartWait::default(),
            stopped: AtomicBool::new(false),
            media,
            admin: AdminState::new(config.admin.clone(), config.scaling.policy()),
            audit_trail: AuditTrail::new(config.audit.keep),
            meetings: MeetingState::new(config),
            ingress: IngressState::new(config.ingress.clone()),
            allowed_addresses: config.egress.delivery(config.is_open_to_all()).allowed,
            telephone_settings: config.telephone.clone(),
            telephone: OnceLock::new(),
            integrations: config.integrations.clone(),
            bigbluebutton: OnceLock::new(),
            admin_passwords: Passwords::default(),
            meeting_passwords: Passwords::default(),
            ended_logins: OnceLock::new(),
            eraser: OnceLock::new(),
            keys: LiveSetting::new(config.keys.clone()),
            limits: LiveSetting::new(config.limit.clone()),
            may_unmute: config.room.enable_remote_unmute,
            auto_create: config.room.auto_create,
            upload: config.upload.clone(),
            drain_deadline: config.cluster.drain_deadline,
            trusted_proxies: config.trusted_proxies.clone(),
            unlisted_proxy: Arc::default(),
            origins: configured_origins(config),
            path_prefix: config.path_prefix.clone(),
            development: config.development,
            https_port: OnceLock::new(),
            test_switches: config.test_switches,
            metrics,
            metrics_user: config.prometheus.username.clone(),
            metrics_password: config.prometheus.password.clone(),
            connected: ConnectedParticipants::default(),
            pending_rejoins: Mutex::default(),
            handoff: HandoffQueue::default(),
            has_handoff: AtomicBool::new(false),
            session_guard: Mutex::new(Some(guard)),
        };
        (Arc::new(state), all_gone)
    }

    /// [`Config::is_open_to_all`] with the present keys, which a reload can replace.
    pub(super) fn is_open_to_all(&self) -> bool {
        self.development && has_development_key(&self.keys.get())
    }

    /// Accepts sessions from now on. A second call has no effect.
    pub fn start_serving(&self, rooms: Rooms, routes: Arc<Routes>) {
        let view = rooms.view();
        let operator = Operator::new(Arc::clone(&rooms.node().cluster), routes);
        if self.services.set(ClusterServices { rooms, operator, view }).is_err() {
            tracing::debug!("the node accepts sessions already");
        }
    }

    /// Reads the stored meetings, and keeps them up to date for as long as the task runs.
    pub(crate) fn start_meetings(
        &self,
        cluster: &Arc<dyn ClusterHandle>,
        storage: &Arc<Storage>,
        routes: &mut Routes,
        tasks: &mut JoinSet<()>,
    ) {
        let stored = self.meetings.stored.get_or_init(|| StoredMeetings::new(Arc::clone(cluster), storage));
        stored.register(routes);
        tasks.spawn(Arc::clone(stored).run());
    }

    /// Adds an event to the audit trail, without waiting for the storage or for other nodes.
    pub(crate) fn audit(&self, event: AuditEvent) {
        self.audit_trail.record(&event);
    }

    /// Starts the service behind BigBlueButton's API.
    pub(crate) fn start_bigbluebutton(
        &self,
        rooms: Rooms,
        client: GuardedClient,
        isolation: Option<starling_cluster::Isolation>,
        routes: &mut Routes,
        tasks: &mut JoinSet<()>,
    ) {
        let secrets = self.integrations.bigbluebutton.clone();
        let keys = self.keys.clone();
        let limits = self.limits.clone();
        let options = bigbluebutton::Options {
            secrets,
            keys,
            limits,
            auto_create: self.auto_create,
            dial_number: self.telephone_settings.numbers().into_iter().next(),
            client,
            isolation,
            audit_trail: Arc::clone(&self.audit_trail),
            signer: Arc::new(LinkSigner(self.keys.clone())),
            protects_recordings: self.integrations.protect_recordings,
        };
        self.bigbluebutton.get_or_init(|| BigBlueButton::start(rooms, options, routes, tasks));
    }

    /// That service, if the room is one of its meetings.
    pub(super) fn application_of(&self, room: &RoomName) -> Result<Option<&BigBlueButton>, Unavailable> {
        let service = || self.bigbluebutton.get().map(Arc::as_ref).ok_or_else(|| Unavailable::new("node is starting"));
        is_meeting_room(room).then(service).transpose()
    }

    pub(super) fn telephone(&self) -> Result<&Telephone, Unavailable> {
        self.telephone.get().map(Arc::as_ref).ok_or_else(|| Unavailable::new("node is starting"))
    }

    /// Starts the service that completes erasures. The services whose data it purges must have started.
    pub(crate) fn start_eraser(&self, rooms: Rooms, routes: &mut Routes, tasks: &mut JoinSet<()>) {
        if let Some(stores) = self.stores(rooms) {
            self.eraser.get_or_init(|| Eraser::start(stores, routes, tasks));
        }
    }

    fn stores(&self, rooms: Rooms) -> Option<Stores> {
        Some(Stores {
            rooms,
            audit_trail: Arc::clone(&self.audit_trail),
            meetings: Arc::clone(self.meetings.stored.get()?),
            ingress: Arc::clone(self.ingress.service().ok()?),
            telephone: Arc::clone(self.telephone.get()?),
            bigbluebutton: Arc::clone(self.bigbluebutton.get()?),
        })
    }

    pub(super) fn eraser(&self) -> Result<&Eraser, Unavailable> {
        self.eraser.get().map(Arc::as_ref).ok_or_else(|| Unavailable::new("node is starting"))
    }

    /// Ends the application's meeting in a room that is about to be closed, so that no token opens the room again.
    pub(super) async fn end_meeting_in(&self, room: &RoomName) -> Result<(), Unavailable> {
        let Some(service) = self.application_of(room)? else { return Ok(()) };
        service.end_with_room(room).await
    }

    /// The stored meetings, once this node has all of them and all withdrawn links.
    ///
    /// # Errors
    /// [`Refusal`] while the node starts or stops, and if neither the storage nor another node provides them.
    pub(super) async fn stored_meetings(&self) -> Result<&StoredMeetings, Refusal> {
        let rooms = &self.services()?.rooms;
        let stored = self.meetings.stored.get().ok_or(Refusal::Starting)?;
        tokio::try_join!(stored.complete(), rooms.revocations().complete())?;
        Ok(stored)
    }

    /// The secret that signs a new link for a purpose. A link lasts as long as its key, so the request's own key is preferred.
    ///
    /// # Errors
    /// [`Refusal`] without keys.
    pub(super) fn link_secret(&self, request_key: Option<&str>, purpose: &str) -> Result<Secret, Refusal> {
        Ok(derive(self.keys.get().for_link(request_key).ok_or(Refusal::Starting)?.reveal(), purpose))
    }

    /// Refuses new sessions from now on.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        *self.session_guard.lock() = None;
    }

    /// Waits until the node accepts sessions.
    pub(super) async fn started(&self) {
        self.services.wait().await;
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.services().is_ok()
    }

    /// Whether this node is draining.
    pub(crate) fn drains(&self) -> bool {
        self.services.get().is_some_and(|services| {
            let view = services.view.borrow();
            let own = view.members.get(&view.me.node_id).and_then(|member| member.metadata.as_ref());
            own.is_some_and(|metadata| metadata.draining)
        })
    }

    /// The fault because of which load balancers should send clients to other nodes.
    pub(super) fn disabling_fault(&self) -> Option<Fault> {
        let view = self.services.get()?.view.borrow();
        let health = view.alive(&view.me)?.health();
        health.fault.filter(|fault| health.is_out_of_service || *fault == Fault::Isolated)
    }

    /// Rooms and cluster, while the node accepts sessions.
    ///
    /// # Errors
    /// [`Refusal`] before the node has joined its cluster, and after it began to stop.
    pub(crate) fn services(&self) -> Result<&ClusterServices, Refusal> {
        if self.stopped.load(Ordering::Acquire) {
            return Err(Refusal::ShuttingDown);
        }
        self.services.get().ok_or(Refusal::Starting)
    }

    /// The rooms of the cluster, while the node accepts sessions.
    pub(super) fn rooms(&self) -> Result<&Rooms, Refusal> {
        Ok(&self.services()?.rooms)
    }

    /// Whether this participant recently received the request to rejoin. Returns true only once.
    #[expect(clippy::disallowed_methods, reason = "the list gets the system time")]
    pub(super) fn take_pending_rejoin(&self, participant: &ParticipantKey) -> bool {
        self.pending_rejoins.lock().take(participant, Instant::now())
    }

    /// Remembers the participant if the response requests the client to rejoin.
    #[expect(clippy::disallowed_methods, reason = "the list gets the system time")]
    pub(super) fn record_pending_rejoin(&self, response: &EncodedResponse, participant: &ParticipantKey) {
        if is_rejoin_request(response) {
            self.pending_rejoins.lock().add(participant.clone(), Instant::now());
        }
    }

    /// Registers a WebSocket; `None` while the node stops.
    pub(super) fn register_websocket(&self, participant: &ParticipantKey) -> Option<Registration> {
        let guard = self.session_guard.lock().clone()?;
        Some(self.connected.register(participant.clone(), guard))
    }
}
