//! The ingress service of a node: LiveKit's API, and the tasks that keep the table.

use crate::calls::{HasSession, StopSession};
use crate::error::IngressError;
use crate::request;
use crate::reservations::Reservations;
use crate::running::{End, NODE_STOPPED};
use crate::table::{Entry, Table};
use parking_lot::Mutex;
use starling_jobs::Jobs;
use starling_jobs::policy::INGRESSES;
use starling_node::{ParticipantKey, Rooms};
use starling_protocol::limits::Limits;
use starling_protocol::livekit as lk;
use starling_protocol::{Realm, RoomName};
use starling_room_logic::PendingWebhook;
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_runtime::service::Routes;
use starling_tables::ExportedTable;
use starling_tables::{Registry, Table as _, next_version};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const INGRESSES_MAX: usize = 10_000;
/// So that the host of one meeting cannot use up those of the cluster.
const OF_ONE_ROOM_MAX: usize = 100;
/// Longest pause between two searches for the senders of dead nodes.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// Time in which the ends of sessions reach their hosts, and the alerts of these the clients.
const CLOSING_TIME: Duration = Duration::from_millis(300);

/// The ingresses of the cluster, and the senders and viewers at this node.
#[derive(Debug)]
pub struct Ingress {
    pub(crate) rooms: Rooms,
    pub(crate) registry: Arc<Registry<Table>>,
    /// WHIP and WHEP sessions, each of which ends when its sender is dropped.
    pub(crate) resources: Mutex<BTreeMap<String, oneshot::Sender<End>>>,
    /// The participants whose signalling this service does.
    pub(crate) sessions: Mutex<Vec<ParticipantKey>>,
    /// CPU that the transcoders of RTMP senders have reserved.
    pub reservations: Arc<Reservations>,
}

impl Ingress {
    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.registry
    }

    /// Starts the service, whose tasks run as long as `tasks`.
    pub fn start(rooms: Rooms, routes: &mut Routes, tasks: &mut JoinSet<()>) -> Arc<Self> {
        let registry = Registry::new(Arc::clone(&rooms.node().cluster), rooms.storage());
        let this = Arc::new(Self {
            rooms,
            registry,
            resources: Mutex::default(),
            sessions: Mutex::default(),
            reservations: Arc::default(),
        });
        this.register(routes);
        tasks.spawn(Arc::clone(&this).keep_table());
        tasks.spawn(Arc::clone(&this).watch_senders());

        this
    }

    /// The participants whose signalling ends here without a WebSocket.
    pub fn participants(&self) -> Vec<ParticipantKey> {
        self.sessions.lock().clone()
    }

    /// Ends the WHIP and WHEP sessions that depend on this node with a DTLS alert, on which OBS connects again. After a timeout it would not.
    pub async fn close_sessions(&self) {
        let had_relays = self.rooms.local().datagram_relays().close_lasting(self.rooms.local());
        let sessions = std::mem::take(&mut *self.resources.lock());
        if had_relays || !sessions.is_empty() {
            sessions.into_values().for_each(|stop| drop(stop.send(End::Failed(NODE_STOPPED.into()))));
            sleep(CLOSING_TIME).await;
        }
    }

    async fn keep_table(self: Arc<Self>) {
        self.registry.run().await;
    }

    async fn watch_senders(self: Arc<Self>) {
        let mut view = self.rooms.view();
        let mut jobs = Jobs::new(INGRESSES);
        loop {
            self.end_lost_senders(&mut jobs).await;
            // Views of a large cluster change all the time.
            sleep(SEARCH_INTERVAL / 10).await;
            let _ = timeout(SEARCH_INTERVAL, view.changed()).await;
        }
    }

    /// Waits until a missing ingress is one that does not exist.
    pub(crate) async fn complete(&self) -> Result<(), Unavailable> {
        self.registry.complete().await
    }

    /// The ingresses of a room, or all; with an id, that one.
    ///
    /// # Errors
    /// [`IngressError::Unknown`] for an id that does not exist.
    pub async fn list(&self, room: &RoomName, id: &str) -> Result<Vec<lk::IngressInfo>, IngressError> {
        if !id.is_empty() {
            return Ok(vec![self.find(id).await?]);
        }
        self.complete().await?;
        let table = self.registry.table();
        Ok(table.entries().filter_map(Entry::whole).filter(|info| room.is_empty() || info.room_name == *room).collect())
    }

    /// One ingress.
    ///
    /// # Errors
    /// [`IngressError::Unknown`] if it does not exist.
    pub async fn find(&self, id: &str) -> Result<lk::IngressInfo, IngressError> {
        self.entry(id).await?.whole().ok_or(IngressError::Unknown)
    }

    async fn entry(&self, id: &str) -> Result<Entry, IngressError> {
        self.complete().await?;
        self.registry.table().get(id).cloned().ok_or(IngressError::Unknown)
    }

    /// Creates an ingress. With a realm, its sender enters only rooms of that realm.
    ///
    /// # Errors
    /// [`IngressError`] for a wrong request, beyond the limits, and if the storage fails.
    pub async fn create(
        &self,
        request: lk::CreateIngressRequest,
        realm: Option<Realm>,
        limits: &Limits,
    ) -> Result<lk::IngressInfo, IngressError> {
        let info = request::create(request, &mut Ids::random(), limits)?;
        self.complete().await?;
        if self.registry.table().settings().count() >= INGRESSES_MAX {
            return Err(IngressError::TooMany { what: "ingresses", limit: INGRESSES_MAX });
        }
        if !info.room_name.is_empty()
            && self.list(RoomName::from_ref(&info.room_name), "").await?.len() >= OF_ONE_ROOM_MAX
        {
            return Err(IngressError::TooMany { what: "ingresses of one room", limit: OF_ONE_ROOM_MAX });
        }

        let entry = Entry { id: info.ingress_id.clone(), realm, ..Entry::default() };
        if let Err(error) = self.change(entry.clone(), Some(info)).await {
            // The caller never learns of its key.
            self.registry.publish(Entry { version: next_version(entry.version), ..entry }).await;
            return Err(error.into());
        }

        self.find(&entry.id).await
    }

    /// Changes an ingress. Its sender is disconnected, unless only the ingress's name or `enabled` change.
    ///
    /// # Errors
    /// [`IngressError`] for a wrong request, an unknown ingress, and if the storage fails.
    pub async fn update(
        &self,
        request: lk::UpdateIngressRequest,
        limits: &Limits,
    ) -> Result<lk::IngressInfo, IngressError> {
        let id = request.ingress_id.clone();
        let mut entry = self.entry(&request.ingress_id).await?;
        // Only an application can give an ingress a room.
        if !request.room_name.is_empty() {
            entry.realm = None;
        }

        let info = request::update(entry.info.clone().ok_or(IngressError::Unknown)?, request, limits)?;
        self.change(entry, Some(info)).await?;
        self.find(&id).await
    }

    /// Deletes an ingress, and disconnects its sender.
    ///
    /// # Errors
    /// [`IngressError`] for an unknown ingress, and if the storage fails.
    pub async fn delete(&self, id: &str) -> Result<lk::IngressInfo, IngressError> {
        let entry = self.entry(id).await?;
        let mut info = entry.whole().ok_or(IngressError::Unknown)?;
        self.change(entry, None).await?;
        info.state.get_or_insert_default().set_status(lk::ingress_state::Status::EndpointInactive);
        Ok(info)
    }

    async fn change(&self, entry: Entry, info: Option<lk::IngressInfo>) -> Result<(), Unavailable> {
        self.registry.publish(Entry { version: next_version(entry.version), info, ..entry }).await;
        let error =
            || Unavailable::new("the storage has not accepted the change, so a restart of all nodes may undo it");
        self.registry.store().await.then_some(()).ok_or_else(error)
    }

    /// Ends a WHIP or WHEP session on whichever node has it. Returns whether it existed.
    ///
    /// # Errors
    /// [`Unavailable`] if a node that may have it does not answer.
    pub async fn stop(&self, resource: &str) -> Result<bool, Unavailable> {
        let was_here = self.resources.lock().remove(resource).is_some();
        Ok(was_here || self.any_other_node(&StopSession { resource: resource.to_owned() }).await?)
    }

    /// Whether any node has this WHIP or WHEP session.
    ///
    /// # Errors
    /// [`Unavailable`] if a node that may have it does not answer.
    pub async fn has_session(&self, resource: &str) -> Result<bool, Unavailable> {
        let is_here = self.resources.lock().contains_key(resource);
        Ok(is_here || self.any_other_node(&HasSession { resource: resource.to_owned() }).await?)
    }

    /// Sends a webhook without the stream key.
    pub(crate) fn announce(&self, event: &str, info: lk::IngressInfo) {
        if self.rooms.config().webhook_urls.get().is_empty() {
            return;
        }

        let id = Ids::random().sid("EV_");
        let event = lk::WebhookEvent {
            event: event.into(),
            ingress_info: Some(lk::IngressInfo { stream_key: String::new(), ..info }),
            id: id.clone(),
            created_at: clock::calendar().unix_ms / 1_000,
            ..Default::default()
        };
        self.rooms.webhooks().send([PendingWebhook { id, event: Blob::of(&event), ..PendingWebhook::default() }]);
    }
}
