//! Requests of the admin API that every node answers.

use crate::room_backend::RoomBackend;
use starling_cluster::member::MemberId;
use starling_node::{NodeAnswer, NodeCall};
use starling_runtime::node_calls::{Answers, call_all};

/// Sends each node its `call`. A node counts as silent without one, or if `read` does not accept its answer.
pub(super) async fn ask_all<A>(
    rooms: &dyn RoomBackend,
    nodes: Vec<MemberId>,
    call: impl Fn(&MemberId) -> Option<NodeCall>,
    read: fn(NodeAnswer) -> Option<A>,
) -> Answers<A> {
    call_all(&nodes, |node| async { read(rooms.call_node(node.node_id.as_str(), call(node)?).await.ok()?) }).await
}
