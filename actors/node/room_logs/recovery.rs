//! Ends the rooms that this node's previous process hosted, unless another node has continued them.

use super::log::RoomLog;
use super::{TABLE, close};
use crate::Rooms;
use futures_util::future::join_all;
use starling_cluster::View;
use starling_protocol::livekit as lk;
use starling_room_logic::PendingWebhook;
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_storage::log_failure;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for which the node waits for all nodes that it knew: any of them may have a room.
const ALL_NODES_WAIT: Duration = Duration::from_secs(30);
/// Further time for which a node that finds none of them assumes that it is cut off.
const ANY_NODE_WAIT: Duration = Duration::from_secs(300);
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Reads the rows, before this process writes any, and returns the work on them. `find` lists the rooms of the cluster with a name.
pub(crate) async fn recover<F>(rooms: &Rooms, find: impl Fn(String) -> F + Send + Sync) -> impl Future<Output = ()>
where
    F: Future<Output = Result<Vec<lk::Room>, Unavailable>> + Send,
{
    let mut logs: Vec<RoomLog> = Vec::new();
    if let Some(database) = rooms.storage().database() {
        for row in database.read(TABLE).await.unwrap_or_default() {
            logs.extend(serde_json::from_slice(&row).inspect_err(|error| log_failure("read", TABLE, error)).ok());
        }
    }

    async move {
        let find = &find;
        let ends = logs.into_iter().map(|log| async move {
            await_others(rooms, &log).await;
            while end_if_lost(rooms, &log, find(log.report.room.to_string()).await).await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
            while !close(rooms, &log).await {
                sleep(RETRY_PAUSE).await;
            }
        });
        join_all(ends).await;
    }
}

async fn await_others(rooms: &Rooms, log: &RoomLog) {
    let mut view = rooms.node.cluster.view();
    let has_all = |view: &View| log.others.iter().all(|other| view.living().any(|it| it.id.node_id == other.node_id));
    if timeout(ALL_NODES_WAIT, view.wait_for(|view| has_all(view))).await.is_err() {
        let _ = timeout(ANY_NODE_WAIT, view.wait_for(|view| view.living().count() > 1)).await;
    }
}

async fn end_if_lost(
    rooms: &Rooms,
    log: &RoomLog,
    running: Result<Vec<lk::Room>, Unavailable>,
) -> Result<(), Unavailable> {
    let Some(room) = log.room.as_ref().and_then(|room| room.read::<lk::Room>().ok()) else { return Ok(()) };
    let has_survivor = log.others.iter().any(|other| rooms.node.cluster.view().borrow().alive(other).is_some());

    // A room that nobody has joined leaves no report by which its end could be known.
    if running?.iter().any(|it| it.sid == room.sid) || has_survivor && log.report.participants.is_empty() {
        return Ok(());
    }

    if has_survivor {
        // The room may have ended this moment.
        sleep(RETRY_PAUSE).await;
    }

    if rooms.objects.report(&room.sid).await?.is_some() || rooms.objects.catalog().is_deleted(&room.sid) {
        return Ok(());
    }

    tracing::warn!(room = room.name, "room ended with the previous process of this node");
    if !log.report.participants.is_empty() {
        rooms.objects.write_report(log.report.clone());
    }

    if !rooms.config.webhook_urls.get().is_empty() {
        // Two former hosts send the same id.
        let id = room.sid.replace("RM_", "EV_");
        let room_created_ms = room.creation_time_ms;
        let room = Some(lk::Room { num_participants: 0, num_publishers: 0, ..room });
        let event = lk::WebhookEvent {
            event: "room_finished".into(),
            room,
            id: id.clone(),
            created_at: log.report.ended_ms / 1_000,
            ..Default::default()
        };

        rooms.webhooks.send([PendingWebhook {
            id,
            event: Blob::of(&event),
            room_created_ms,
            // Another node may adopt the room's earlier events.
            follows_other_parts: true,
            ..PendingWebhook::default()
        }]);
    }

    Ok(())
}
