//! WebSockets at a node that is cut off from the others, while its clients' media have moved to their standbys.

use crate::rooms::Rooms;
use starling_cluster::View;
use starling_cluster::member::Fault;
use std::sync::Arc;
use std::time::Duration;

/// Time for load balancers to notice that this node is not ready. An earlier resume could return here.
pub const BALANCER_NOTICE: Duration = Duration::from_secs(2);
/// Pauses before each prompt. A balancer with slow checks sends some clients back to this node at first.
const PROMPT_PAUSES: [Duration; 3] = [BALANCER_NOTICE, Duration::from_secs(13), Duration::from_secs(30)];

/// Prompts the clients of this node's rooms to resume whenever it has become isolated. Ends with the cluster.
pub(super) async fn release_clients(rooms: Rooms) {
    let is_isolated =
        |view: &Arc<View>| view.alive(&view.me).is_some_and(|me| me.health().fault == Some(Fault::Isolated));
    let mut view = rooms.view();
    while view.wait_for(is_isolated).await.is_ok() {
        for pause in PROMPT_PAUSES {
            if tokio::time::timeout(pause, view.wait_for(|view| !is_isolated(view))).await.is_ok() {
                break;
            }
            rooms.context().replace_all_connections();
        }
        if view.wait_for(|view| !is_isolated(view)).await.is_err() {
            return;
        }
    }
}
