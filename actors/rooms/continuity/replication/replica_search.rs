//! Search for the latest replica of a room whose host was lost, before and after the room starts on this node.

use crate::continuity::replication::message::MERGE_TIMEOUT;
use crate::continuity::replication::send::merge_into;
use crate::continuity::replication::wire::FetchReplica;
use crate::local_rooms::LocalRooms;
use crate::room::message::RoomMessage;
use futures_util::future::join_all;
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_placement::{Epoch, ranked};
use starling_protocol::RoomName;
use starling_room_logic::{Document, LATE_REPLICA_SEARCH, LateReplicas, MergeSource};
use starling_runtime::calls::ask_within;
use starling_runtime::node_calls::call_node;
use starling_runtime::service::CallError;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// First-ranked nodes (`starling_placement::ranked`) that are asked for a replica of a room whose host was lost, besides the node
/// that reported the loss. Hosts choose the standby by the same rank, and may have missed some nodes during a partition.
pub(crate) const SEARCH_FIRST: usize = 6;
/// Time for the node that reported a replica, once another replica is found. A later answer is merged into the running room.
pub(crate) const FETCH_TIMEOUT: Duration = Duration::from_millis(500);
/// The same for nodes that may have another replica.
pub(crate) const SEARCH_TIMEOUT: Duration = Duration::from_millis(250);
/// Time for a linked node while no replica is found: a room that starts late is better than one without its state.
const SLOW_FETCH_TIMEOUT: Duration = Duration::from_secs(5);
const _: () = assert!(2 * SLOW_FETCH_TIMEOUT.as_millis() <= starling_placement::limits::RESCUE_EXTENSION.as_millis());
/// Pause before a running room asks a node again that has not answered.
const LATE_FETCH_RETRY: Duration = Duration::from_secs(1);

/// A replica, with the epoch under which its host served the room.
type Replica = (Epoch, Document);

/// Result of a search.
#[derive(Debug, Default)]
pub(crate) struct SearchResult {
    /// The latest replica.
    pub replica: Option<Replica>,
    /// Linked nodes, except those that did not answer.
    pub answered: BTreeSet<MemberId>,
}

/// Finds the latest replica of a room whose host was lost: `own`, or that of another node. Several nodes may have one, and after
/// a partition an outdated node may report the loss. So the nodes that are most likely the standby are asked as well as
/// `copy_at`, and the others only if none of these has a replica.
pub(crate) async fn search(
    context: &LocalRooms,
    room: &RoomName,
    copy_at: &MemberId,
    own: Option<Replica>,
) -> SearchResult {
    let linked = linked_nodes(&context.cluster.view().borrow(), room);
    let mut result = SearchResult { replica: own, answered: linked.iter().cloned().collect() };
    let ranks = linked.into_iter().enumerate();
    let (first, others): (Vec<_>, Vec<_>) = ranks.partition(|(rank, peer)| *rank < SEARCH_FIRST || peer == copy_at);
    for nodes in [first, others] {
        let is_found = &watch::Sender::new(result.replica.is_some());
        let fetched = |(_, peer): (usize, MemberId)| async move {
            let within = if peer == *copy_at { FETCH_TIMEOUT } else { SEARCH_TIMEOUT };
            let within = within + context.cluster.view().borrow().round_trip(&peer);
            let is_dispensable = async {
                sleep(within).await;
                is_found.subscribe().wait_for(|is_found| *is_found).await.is_ok()
            };

            let answer = tokio::select! {
                biased;
                answer = fetch(context, &peer, room, None, SLOW_FETCH_TIMEOUT) => answer,
                true = is_dispensable => None,
            };
            is_found.send_modify(|is_found| *is_found |= matches!(answer, Some(Some(_))));

            (peer, answer)
        };

        for (peer, answer) in join_all(nodes.into_iter().map(fetched)).await {
            match answer {
                Some(replica) => result.replica = result.replica.into_iter().chain(replica).max_by_key(age),
                None => drop(result.answered.remove(&peer)),
            }
        }

        if result.replica.is_some() {
            break;
        }
    }

    result
}

/// Asks nodes that appear after the start of a room for their replicas, and merges later ones into the room. Ends after
/// [`LATE_REPLICA_SEARCH`], or with the room: `moved_to` then closes without a value.
pub(crate) async fn merge_late_replicas(
    context: Arc<LocalRooms>,
    room: RoomName,
    mut late: LateReplicas,
    moved_to: watch::Receiver<Option<MemberId>>,
) {
    let mut view = context.cluster.view();
    let search = async {
        while moved_to.has_changed().is_ok() || moved_to.borrow().is_some() {
            let linked = linked_nodes(&view.borrow_and_update(), &room);
            for node in late.unasked(linked) {
                let Some(replica) = fetch(&context, &node, &room, Some(late.started()), SLOW_FETCH_TIMEOUT).await
                else {
                    continue;
                };

                late.moved_to.clone_from(&moved_to.borrow());
                if late.answered(node, replica.as_ref().map(age))
                    && let Some(replica) = replica
                {
                    merge_late(&context, &room, replica, late.moved_to.as_ref()).await;
                }
            }

            if matches!(timeout(LATE_FETCH_RETRY, view.changed()).await, Ok(Err(_))) {
                return;
            }
        }
    };

    // The end of the search is regular.
    let _ = timeout(LATE_REPLICA_SEARCH, search).await;
}

async fn merge_late(context: &LocalRooms, room: &RoomName, (epoch, document): Replica, moved_to: Option<&MemberId>) {
    tracing::info!(%room, %epoch, sessions = document.sessions.len(), "later replica found");
    let document = Box::new(document);
    let source = moved_to.map_or(MergeSource::FormerHost, |_| MergeSource::BeforeMove);
    let actor = context.served.get(room).map(|entry| entry.clone());
    if let Some(actor) = actor {
        ask_within(&actor, MERGE_TIMEOUT, |reply| RoomMessage::Merge { document, source, reply }).await;
    } else if let Some(host) = moved_to {
        merge_into(context, host, room.to_owned(), epoch, document, source).await;
    }
}

/// The nodes with a link to this one, first those that are most likely the room's standby.
fn linked_nodes(view: &View, room: &RoomName) -> Vec<MemberId> {
    ranked(view, room, |member| member.link == LinkState::Up)
}

/// The order of replicas: the latest epoch, and of these the latest version.
pub(crate) fn age((epoch, document): &Replica) -> (Epoch, u64) {
    (epoch.clone(), document.version)
}

/// Waits until a node has handled the request to drop its replica: the link keeps the order. A node that does not answer in time
/// handles the request when it continues.
pub(crate) async fn await_drop(context: &LocalRooms, node: &MemberId, room: &RoomName) {
    fetch(context, node, room, None, FETCH_TIMEOUT).await;
}

/// Fetches another node's replica of a room. Returns `None` if the node does not answer, and `Some(None)` if it has no replica.
async fn fetch(
    context: &LocalRooms,
    from: &MemberId,
    room: &RoomName,
    started: Option<&Epoch>,
    within: Duration,
) -> Option<Option<Replica>> {
    let request = FetchReplica { room: room.to_owned(), started: started.cloned() };
    let within = within + context.cluster.view().borrow().round_trip(from);
    let mut view = context.cluster.view();
    let is_lost = |view: &Arc<View>| view.alive(from).is_none_or(|node| node.link == LinkState::Unresponsive);
    let answer = tokio::select! {
        biased;
        answer = call_node(&*context.cluster, from, &request, within) => answer,
        true = async { view.wait_for(is_lost).await.is_ok() } => return None,
    };

    match answer {
        Ok(replica) => Some(replica),
        Err(error) => {
            tracing::info!(%room, keeper = %from, %error, "replica of a room not fetched");
            // Asking again would not help.
            matches!(error, CallError::TooLarge { .. }).then_some(None)
        }
    }
}
