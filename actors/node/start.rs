//! Starts the services, actors and tasks of the rooms.

use crate::config::NodeConfig;
use crate::relay::{self, Relay};
use crate::rooms::Rooms;
use crate::{breakouts, colocation, room_logs, stalls};
use futures_util::future::BoxFuture;
use starling_agents::Agents;
use starling_backhaul::Backhauls;
use starling_cluster::messaging::ClusterHandle;
use starling_egress::Egress;
use starling_media::command::MediaEvent;
use starling_media::worker::MediaPlane;
use starling_objects::{Objects, RunningRooms};
use starling_protocol::id::NodeId;
use starling_revocation::Revocations;
use starling_rooms::{RoomActors, RoomsArguments, StartError};
use starling_runtime::ThisNode;
use starling_runtime::ids::{Ids, Numbers};
use starling_storage::Storage;
use starling_webhooks::Webhooks;
use std::sync::Arc;
use tokio::sync::{SetOnce, mpsc, watch};

impl Rooms {
    /// Starts all actors and tasks of the rooms.
    ///
    /// # Errors
    /// [`StartError`] if there are no media workers, or an actor does not start.
    pub fn start(
        config: impl Into<NodeConfig>,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: Arc<dyn ClusterHandle>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that the actors are compiled in this crate only, and not again in every crate that starts them.
        Box::pin(Self::start_actors(config.into(), media, events, cluster))
    }

    async fn start_actors(
        config: NodeConfig,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: Arc<dyn ClusterHandle>,
    ) -> Result<Self, StartError> {
        Self::start_with_tables(config, media, events, cluster, |_| {}).await
    }

    /// Like [`Self::start`]. `start_tables` gets the storage as soon as it is open, so that further tables load beside the catalog.
    ///
    /// # Errors
    /// The same errors as [`Self::start`].
    pub async fn start_with_tables(
        config: NodeConfig,
        media: MediaPlane,
        events: mpsc::Receiver<MediaEvent>,
        cluster: Arc<dyn ClusterHandle>,
        start_tables: impl FnOnce(&Arc<Storage>),
    ) -> Result<Self, StartError> {
        if media.worker_count() == 0 {
            return Err(StartError::NoWorkers);
        }

        let NodeConfig { rooms: config, egress, storage, objects } = config;
        let storage = Arc::new(Storage::open(storage)?);
        let objects = Objects::new(objects, Arc::clone(&storage), Arc::clone(&cluster));
        let started = Arc::new(SetOnce::new());
        let node = cluster.view().borrow().me.node_id.clone();
        let storage_task =
            tokio::spawn(maintain_storage(Arc::clone(&objects), node, Arc::clone(&started))).abort_handle();

        start_tables(&storage);
        let config = Arc::new(config);
        let node = ThisNode::start(Arc::clone(&cluster));
        let numbers = Numbers::with_track_base(Ids::random().seed());
        let webhooks =
            Arc::new(Webhooks::new(Arc::clone(&cluster), Arc::clone(&node.reach), numbers.clone(), &storage));
        let backhauls = Arc::new(Backhauls::new(Arc::clone(&cluster), media.clone()));
        let revocations = Revocations::start(Arc::clone(&cluster), &storage).await;

        let actors = RoomActors::start(RoomsArguments {
            config: Arc::clone(&config),
            node: node.clone(),
            media: media.clone(),
            events,
            numbers,
            objects: Arc::clone(&objects),
            revocations: Arc::clone(&revocations),
            webhooks: Arc::clone(&webhooks),
            backhauls: Arc::clone(&backhauls),
        })
        .await?;

        let local = &actors.context;
        let webhook_urls = config.webhook_urls.clone();
        let egress = Egress::start(egress, node.clone(), Arc::clone(&objects), Arc::clone(local), webhook_urls).await?;
        let agents = Agents::start(Arc::clone(&config), node.clone(), Arc::clone(local)).await?;

        let rooms = Self {
            config,
            node,
            media,
            objects,
            revocations,
            webhooks,
            backhauls,
            actors,
            egress,
            agents,
            storage_task,
            relay: Arc::new(Relay::new(cluster)),
            drain_controller: Arc::default(),
            load_history: Arc::default(),
            overload: Arc::default(),
            stalls: Arc::default(),
            losses: Arc::default(),
            logs: Arc::default(),
            settings: watch::Sender::default(),
        };
        tokio::spawn(relay::watch::run(rooms.clone()));
        tokio::spawn(stalls::watch(Arc::downgrade(&rooms.stalls)));
        tokio::spawn(colocation::run(rooms.clone()));
        tokio::spawn(breakouts::run(rooms.clone()));

        // The cell is empty: it is set only here.
        let _ = started.set(rooms.clone());
        Ok(rooms)
    }
}

async fn maintain_storage(objects: Arc<Objects>, node: NodeId, rooms: Arc<SetOnce<Rooms>>) {
    let started = Arc::clone(&rooms);
    let logs = async {
        let rooms = started.wait().await;
        let recovery = room_logs::recover(rooms, |name| rooms.list_rooms(vec![name.into()])).await;
        let recovery = async {
            recovery.await;
            // The cell is empty: it is set only here.
            let _ = rooms.logs.recovered.set(());
        };
        tokio::join!(recovery, rooms.logs.run(rooms));
    };

    let running_rooms: RunningRooms = Box::new(move || {
        let rooms = rooms.clone();
        Box::pin(async move {
            let overview = rooms.wait().await.complete_rooms().await.ok()?;
            overview.missing.is_empty().then(|| overview.rooms.into_iter().map(|room| room.name).collect())
        })
    });
    tokio::join!(objects.storage.prepare(node.as_str()), objects.run(running_rooms), logs);
}
