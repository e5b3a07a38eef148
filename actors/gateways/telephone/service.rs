//! The telephone service of a node. Every node has the tables and the API; only one with a SIP port has a gateway.

use crate::call::message::Input;
use crate::call_table::{CallStage, CallSummary};
use crate::gateway::{Gateway, GatewayStatus, Sockets};
use crate::meetings::Meetings;
use crate::node_calls::Request;
use crate::routing::Routing;
use crate::settings::Settings;
use crate::shared::Shared;
use crate::threads::Runtimes;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_jobs::policy::CALLS;
use starling_node::{ParticipantKey, Rooms};
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{Answers, call_all};
use starling_runtime::service::Routes;
use starling_tables::{Registry, Table as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time in which the BYEs of a stopping node are sent, challenged and sent again.
const CLOSING_TIME: Duration = Duration::from_millis(700);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const ENDED_LISTED_MAX: usize = 50;

/// The telephone service of a node.
#[derive(Debug)]
pub struct Telephone {
    pub(crate) shared: Arc<Shared>,
    pub(crate) gateway: Option<Arc<Gateway>>,
}

impl Telephone {
    /// Starts the service, which runs for as long as `tasks`.
    ///
    /// # Errors
    /// The system's error if the threads or sockets cannot be set up.
    pub fn start(
        rooms: Rooms,
        settings: Settings,
        sockets: Option<Sockets>,
        meetings: Arc<dyn Meetings>,
        routes: &mut Routes,
        tasks: &mut JoinSet<()>,
    ) -> std::io::Result<Arc<Self>> {
        let node = rooms.node().clone();
        let me = rooms.view().borrow().me.clone();
        let routing = Routing { registry: Registry::new(Arc::clone(&node.cluster), rooms.storage()), settings };
        let calls = Registry::new(Arc::clone(&node.cluster), rooms.storage());
        let shared =
            Arc::new(Shared { me, rooms, routing, calls, control: Handle::current(), counting: Mutex::default() });
        let mut runtimes = Runtimes::default();
        let start = |sockets: Sockets| {
            let threads = runtimes.start(sockets.threads)?;
            Gateway::start(Arc::clone(&shared), meetings, sockets, threads)
        };
        let service = Arc::new(Self { gateway: sockets.map(start).transpose()?, shared: Arc::clone(&shared) });

        shared.routing.registry.register(routes);
        shared.calls.register(routes);
        routes.add::<Request>(&service);
        tasks.spawn(async move {
            let _runtimes = runtimes;
            tokio::join!(shared.routing.registry.run(), shared.calls.run());
        });
        Ok(service)
    }

    /// The trunks and dispatch rules.
    #[must_use]
    pub fn routing(&self) -> &Routing {
        &self.shared.routing
    }

    /// Number of the calls at this node.
    #[must_use]
    pub fn call_count(&self) -> usize {
        self.gateway.as_ref().map_or(0, |gateway| gateway.call_count())
    }

    /// Whether this node fails to register an account.
    #[must_use]
    pub fn has_failed_registration(&self) -> bool {
        self.gateway.iter().flat_map(|gateway| gateway.status().registrations).any(|account| account.error.is_some())
    }

    /// Whether any node has a call in this room.
    #[must_use]
    pub fn has_calls_in(&self, room: &RoomName) -> bool {
        self.shared.calls.table().running().any(|it| it.summary.room == *room)
    }

    /// The participants whose signalling ends here without a WebSocket.
    #[must_use]
    pub fn participants(&self) -> Vec<ParticipantKey> {
        let table = self.shared.calls.table();
        let here = table.running().filter(|it| it.node == self.shared.me && !it.summary.sid.is_empty());
        here.map(|it| (it.summary.room.clone(), it.summary.identity.clone())).collect()
    }

    /// The running calls of the cluster with their nodes, and then those that have ended last.
    ///
    /// # Errors
    /// [`Unavailable`] if this node has not read them yet.
    pub async fn calls(&self) -> Result<Vec<(MemberId, CallSummary)>, Unavailable> {
        self.shared.calls.complete().await?;
        let table = self.shared.calls.table();
        let (mut ended, mut running): (Vec<_>, Vec<_>) =
            table.entries().partition(|it| it.summary.stage == CallStage::Hangup);
        running.sort_by_key(|it| -it.summary.started_ms);
        ended.sort_by_key(|it| -it.version.0);

        Ok(running
            .iter()
            .chain(ended.iter().take(ENDED_LISTED_MAX))
            .map(|it| (it.node.clone(), it.summary.clone()))
            .collect())
    }

    /// The nodes with a SIP port.
    pub async fn gateways(&self) -> Answers<GatewayStatus> {
        let mut nodes = self.shared.reach().possible_owners(&CALLS, "");
        nodes.sort();
        call_all(&nodes, |node| async move { self.ask(node, Request::Status).await.ok() }).await
    }

    /// Waits until this node's calls have moved or ended. It does not wait if their rooms end with the node.
    pub async fn drained(&self) {
        while self.call_count() > 0 && self.shared.rooms.others_take_rooms() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Hangs up the calls that are left, and lets the node remove its registrations.
    pub async fn close(&self) {
        if let Some(gateway) = &self.gateway {
            self.shared.rooms.node().cluster.set_draining(true);
            if gateway.send_to_calls(|_| Some(Input::Stop)) + gateway.status().registrations.len() > 0 {
                sleep(CLOSING_TIME).await;
            }
        }
    }
}
