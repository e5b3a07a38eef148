//! Logs of the rooms that this node hosts: the connection of each participant over time, and the attendance so far. They are in the
//! database while a room runs here, so that it gets its report even if all nodes lose power.

mod log;
mod recovery;

pub(crate) use recovery::recover;

use crate::Rooms;
use futures_util::future::join_all;
use log::{Observed, RoomLog, STEP_MS};
use starling_cluster::View;
use starling_media::command::LinkSample;
use starling_media::id::RoomKey;
use starling_rooms::RoomMessage;
use starling_runtime::blob::Blob;
use starling_runtime::calls::{Unavailable, ask};
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_runtime::node_calls::other_nodes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::{Mutex, SetOnce};
use tokio::time::{MissedTickBehavior, interval, timeout};

const TABLE: &str = "rooms";
/// Attempts to store the connections of a room that has left.
const ATTEMPTS_MAX: u32 = 120;
/// Time in which a node that has rejoined its cluster closes the logs of its previous process.
const RECOVERY_WAIT: Duration = Duration::from_secs(10);

/// The logs of this node's rooms.
#[derive(Debug, Default)]
pub(crate) struct RoomLogs {
    logs: Mutex<BTreeMap<RoomKey, RoomLog>>,
    /// Set once the rows of the previous process are gone.
    pub(crate) recovered: SetOnce<()>,
}

impl RoomLogs {
    /// Returns only on a node that stores nothing.
    pub(crate) async fn run(&self, rooms: &Rooms) {
        let mut steps = interval(Duration::from_millis(STEP_MS.unsigned_abs()));
        steps.set_missed_tick_behavior(MissedTickBehavior::Skip);
        while rooms.storage().stores().next().is_some() {
            steps.tick().await;
            self.sample(rooms).await;
            self.store(rooms).await;
            self.finish(rooms).await;
        }
    }

    async fn sample(&self, rooms: &Rooms) {
        let mut logs = self.logs.lock().await;
        let mut notes = BTreeMap::<_, Vec<_>>::new();
        for note in rooms.local().take_join_notes() {
            notes.entry((note.room, note.identity.clone())).or_default().push(note);
        }
        for room in served(rooms) {
            logs.entry(room).or_insert_with(|| RoomLog::new(Ids::random().sid("")));
        }

        if rooms.local().participants().is_empty() {
            return;
        }

        let measured = rooms.local().link_samples().await;
        let now_ms = clock::calendar().unix_ms;
        let view = rooms.node.cluster.view().borrow().clone();
        for participant in rooms.local().participants() {
            let Some(log) = logs.get_mut(&participant.room) else { continue };
            let links: Vec<LinkSample> =
                participant.peers.iter().filter_map(|peer| measured.get(peer).copied()).collect();
            let notes = notes.remove(&(participant.room, participant.identity.clone())).unwrap_or_default();
            let node = rooms.node.me.node_id.as_str();
            let transport = links.first().map(|link| transport(link, &view, !rooms.config.ice_servers.is_empty()));

            log.observe(
                Observed { node, sid: &participant.sid, identity: &participant.identity, links, transport, notes },
                now_ms,
            );
        }
    }

    async fn store(&self, rooms: &Rooms) {
        let mut logs = self.logs.lock().await;
        let now_ms = clock::calendar().unix_ms;
        let mut rows = Vec::new();
        for (key, log) in logs.iter_mut() {
            if !log.is_due(now_ms) {
                continue;
            }
            let Some(actor) = rooms.local().rooms().get(key).map(|room| room.actor.clone()) else { continue };
            let Some((room, report)) = ask(&actor, |reply| RoomMessage::ReportSoFar { reply }).await else { continue };

            log.room = room.as_ref().map(Blob::of);
            log.report = report;
            log.others = other_nodes(&*rooms.node.cluster);

            let row = serde_json::to_vec(log).unwrap_or_default();
            log.stored = (now_ms, row.len());
            log.has_news = false;
            rows.push((log.id.clone(), Some(row)));
        }

        if let Some(database) = rooms.storage().database() {
            // The failure is logged, and each row is written again.
            let _ = database.write(TABLE, rows).await;
        }
    }

    /// Leaves only the rows of running rooms in the database.
    pub(crate) async fn close_ended(&self, rooms: &Rooms) -> Result<(), Unavailable> {
        let is_recovering = |_| Unavailable::new("the meetings that its last crash has interrupted are not closed yet");
        timeout(RECOVERY_WAIT, self.recovered.wait()).await.map_err(is_recovering)?;

        self.finish(rooms).await;
        if self.logs.lock().await.values().any(|log| log.failures > 0) {
            return Err(Unavailable::new("the storage has not accepted the log of a room"));
        }
        Ok(())
    }

    /// Stores the connections of the rooms that have ended or moved away.
    pub(crate) async fn finish(&self, rooms: &Rooms) {
        let mut logs = self.logs.lock().await;
        let served = served(rooms);
        let ended: Vec<_> = logs.iter().filter(|(key, _)| !served.contains(key)).collect();
        let attempts: Vec<_> = ended.into_iter().map(|(key, log)| async { (*key, close(rooms, log).await) }).collect();
        for (key, is_closed) in join_all(attempts).await {
            match logs.get_mut(&key) {
                Some(log) if !is_closed && log.failures < ATTEMPTS_MAX => log.failures += 1,
                _ => drop(logs.remove(&key)),
            }
        }
    }
}

/// Turns a row into a part of its room's report. Returns whether that has succeeded.
async fn close(rooms: &Rooms, log: &RoomLog) -> bool {
    if let Some((id, part)) = log.connections()
        && rooms.objects.add_report(&id, part).await.is_err()
    {
        return false;
    }
    let Some(database) = rooms.storage().database() else { return true };
    database.write(TABLE, vec![(log.id.clone(), None)]).await.is_ok()
}

/// Without the rooms that have moved away, whose actors stay for a while.
fn served(rooms: &Rooms) -> BTreeSet<RoomKey> {
    let actors: Vec<_> =
        rooms.local().rooms().iter().map(|room| (*room.key(), room.name.clone(), room.actor.get_id())).collect();
    actors
        .into_iter()
        .filter(|(_, name, id)| rooms.local().served().get(name).is_some_and(|it| it.get_id() == *id))
        .map(|it| it.0)
        .collect()
}

/// Media that come from a node's own address have passed its TURN server, unless the client runs on that machine.
fn transport(link: &LinkSample, view: &View, may_relay: bool) -> &'static str {
    let mut addresses =
        view.living().filter_map(|member| member.metadata.as_ref()).flat_map(|metadata| &metadata.media);
    match link.is_tcp {
        true => "tcp",
        false if may_relay && !link.remote.is_loopback() && addresses.any(|address| address.ip == link.remote) => {
            "turn"
        }
        false => "udp",
    }
}
