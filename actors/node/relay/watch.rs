//! The timers of relayed sessions: repeats messages that found a full window, and reacts to silent hosts and to this node's isolation.

use crate::relay::silent_hosts::SilentHosts;
use crate::relay::{ResumeReason, host_failover, isolation};
use crate::rooms::Rooms;
use futures_util::FutureExt;
use starling_cluster::member::MemberId;
use starling_runtime::clock;

/// Rooms of one silent host that are reported at a time. If the host stays silent, the next report follows after
/// [`SILENT_HOST_RETRY_INTERVAL`](crate::relay::silent_hosts::SILENT_HOST_RETRY_INTERVAL), without the rooms that have
/// moved.
pub(crate) const SILENT_HOST_ROOMS_MAX: usize = 1_024;

/// Runs as long as the node.
pub(crate) async fn run(rooms: Rooms) {
    let mut silent_hosts = SilentHosts::default();
    let mut view = rooms.view();
    view.mark_changed();

    let prompt = || rooms.local().replace_all_connections();
    let mut isolation = std::pin::pin!(isolation::release_clients(rooms.view(), prompt).fuse());
    loop {
        let relay = &rooms.relay;
        let retry_at = relay.tables().retries.next_deadline();
        tokio::select! {
            biased;
            () = clock::due(retry_at) => {
                let due = relay.tables().retries.due(clock::now());
                due.into_iter().for_each(|(to, cast)| relay.send_or_retry(to, cast));
            }
            () = clock::due(silent_hosts.next_deadline()) => {
                report_silent_hosts(&rooms, silent_hosts.due(clock::now()));
            }
            Ok(()) = view.changed() => {
                let view = view.borrow_and_update().clone();
                silent_hosts.update(&view, clock::now());
            }
            () = &mut isolation => {}
            () = relay.retry_added.notified() => {}
        }
    }
}

/// Reports silent hosts to the directory nodes of their rooms. A directory node probes the host and assigns the room to
/// another one if there is no answer; then this node's clients of the room follow it.
fn report_silent_hosts(rooms: &Rooms, silent: Vec<MemberId>) {
    for host in silent {
        let names = rooms.relay.rooms_at_host(&host);
        tracing::info!(%host, rooms = names.len(), "a host is silent, other hosts are sought for its rooms");
        for room in names.into_iter().take(SILENT_HOST_ROOMS_MAX) {
            let rooms = rooms.clone();
            let host = host.clone();
            tokio::spawn(async move {
                if rooms.locate_without(&room, &host).await.is_some_and(|located| located.host != host) {
                    let clients = rooms.relay.room_moved(&room, &host);
                    host_failover::fail_over(&rooms, &host, clients, ResumeReason::HostSilent);
                }
            });
        }
    }
}
