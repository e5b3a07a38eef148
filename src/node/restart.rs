//! Restart without an interruption: a stopping process leaves its listening sockets and WebSockets to the node's next
//! process. A WebSocket can only be left if its room is on another node.

use crate::fd_store::{FdStore, Inherited};
use crate::http::HttpState;
use crate::http::rtc::websocket_handoff::DetachedWebSockets;
use crate::node::http_servers::HttpServers;
use starling_node::Rooms;
use std::os::fd::OwnedFd;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time limit for clients that resume at another node to close their WebSockets.
const RESUME_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for the hosts of this node's sessions to detach them.
const DETACH_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for detached WebSockets to be collected.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval of the progress checks.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Time limit for the service manager to store all sockets.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// Leaves the sockets to the next process. Other WebSockets stay open; their clients resume, or are disconnected
/// because the room closes.
pub(crate) async fn leave_sockets(
    store: FdStore,
    state: &HttpState,
    rooms: &Rooms,
    ports: Vec<OwnedFd>,
    servers: &HttpServers,
) {
    if rooms.others_take_rooms() {
        wait_for_resumes(state, rooms).await;
        // New connections wait in the backlog for the next process.
        servers.close_ports().await;
        // One descriptor is the record.
        let places = store.capacity().saturating_sub(ports.len() + 1);
        detach_websockets(state, rooms, places).await;
    }

    let websockets_left = state.handoff.close();
    let websockets = websockets_left.len();
    state.has_handoff.store(websockets > 0, Ordering::Release);

    let left = tokio::task::spawn_blocking(move || {
        store.save(&ports, |record| websockets_left.write(record).map_err(std::io::Error::other))
    });
    match timeout(STORE_TIMEOUT, left).await {
        Ok(Ok(Ok(()))) => tracing::info!(websockets, "WebSockets and ports are left to the next process"),
        Ok(Ok(Err(error))) => {
            tracing::warn!(%error, websockets, "cannot leave WebSockets and ports to the next process")
        }
        Ok(Err(_)) | Err(_) => tracing::warn!(websockets, "the service manager did not store the WebSockets in time"),
    }
}

/// Waits for clients that resume at another node: they must not lose media and WebSocket one after the other. Clients whose
/// room is still here stay.
async fn wait_for_resumes(state: &HttpState, rooms: &Rooms) {
    let resumed = async {
        while state.connected.websockets() > rooms.relayed().0 {
            sleep(POLL_INTERVAL).await;
        }
    };
    let _ = timeout(RESUME_TIMEOUT, resumed).await;
}

/// Detaches sessions from their WebSockets at this node, and collects the WebSockets.
async fn detach_websockets(state: &HttpState, rooms: &Rooms, places: usize) {
    state.handoff.open(places);
    let detached = async {
        while rooms.relayed().0 > 0 && !state.handoff.is_full() {
            rooms.detach_websockets();
            sleep(POLL_INTERVAL).await;
        }
    };

    if timeout(DETACH_TIMEOUT, detached).await.is_err() {
        tracing::warn!(left = rooms.relayed().0, "the hosts did not detach all WebSockets in time");
    }

    let collected = async {
        while state.connected.websockets() > 0 {
            sleep(POLL_INTERVAL).await;
        }
    };
    let _ = timeout(COLLECT_TIMEOUT, collected).await;
}

/// WebSockets that the previous process left.
pub(crate) fn inherited_websockets(inherited: Inherited) -> DetachedWebSockets {
    let streams = inherited.streams;
    let Some(record) = inherited.record else { return DetachedWebSockets::default() };
    let websockets_left = DetachedWebSockets::read(record, streams);
    let websockets_left = websockets_left.inspect_err(
        |error| tracing::warn!(%error, "cannot continue the WebSockets of the previous process, their clients resume"),
    );
    websockets_left.unwrap_or_default()
}
