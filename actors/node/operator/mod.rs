//! Requests of operators, and of other nodes' audits, to any node of the cluster.

mod answers;
mod inspect;
mod requests;

pub(crate) use answers::register;
pub(crate) use requests::TakeCensus;
pub use requests::{
    ActorList, Cordon, Drain, Forget, ForgetOutcome, GetActor, GetLoadHistory, GetProgress, GetSettings, ListActors,
    ListBackhauls, ListEvents, OperatorError, PreviewDrain, SetRoles, Undrain,
};

use crate::rooms::Rooms;
use futures_util::FutureExt;
use starling_cluster::View;
use starling_cluster::member::{Load, MemberId};
use starling_cluster::messaging::ClusterHandle;
use starling_placement::{BalanceReport, MoveCause, MoveRefusal};
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_rooms::PlacementMessage;
use starling_runtime::calls::{Unavailable, ask_within};
use starling_runtime::node_calls::{Answers, call_all, call_any_node};
use starling_runtime::service::{Request, Routes};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Time limit for another node's answer to an operator.
pub(crate) const OPERATOR_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for a move that an operator requests: longer than the placement actor's own limit.
pub(crate) const OPERATOR_MOVE_TIMEOUT: Duration = Duration::from_secs(6);

/// Time limit for a rebalance: longer than its survey, the time in which its moves start, and the last of them.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(30);

/// Place of a room after an operator has moved it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovedRoom {
    /// Host of the room.
    pub host: NodeId,
    /// Counter of the room's epoch.
    pub epoch: u64,
}

/// Sends the requests of operators to any node of the cluster, also to this one.
#[derive(Clone, Debug)]
pub struct Operator {
    cluster: Arc<dyn ClusterHandle>,
    own: Arc<Routes>,
}

impl Operator {
    /// `own` answers for this node.
    #[must_use]
    pub fn new(cluster: Arc<dyn ClusterHandle>, own: Arc<Routes>) -> Self {
        Self { cluster, own }
    }

    /// Sends a request to the node with this id.
    ///
    /// # Errors
    /// [`OperatorError`] if the node is unknown or does not answer.
    pub async fn call<R: Request>(&self, node: &str, request: R) -> Result<R::Answer, OperatorError> {
        let member = living_member(&self.cluster.view().borrow(), node)?;
        let answer = call_any_node(&*self.cluster, &*self.own, &member, request, OPERATOR_CALL_TIMEOUT).await;
        answer.map_err(|error| OperatorError::NoAnswer { node: member.node_id, why: error.to_string() })
    }

    /// Sends each of these nodes its request.
    pub async fn call_each<R: Request>(
        &self,
        nodes: &[MemberId],
        request: impl Fn(&MemberId) -> R,
    ) -> Answers<R::Answer> {
        call_all(nodes, |node| self.call(node.node_id.as_str(), request(node)).map(Result::ok)).await
    }
}

fn living_member(view: &View, node: &str) -> Result<MemberId, OperatorError> {
    let member = view.living().find(|member| member.id.node_id.as_str() == node);
    member.map(|member| member.id.clone()).ok_or_else(|| OperatorError::UnknownNode { node: node.to_owned() })
}

impl Rooms {
    /// Moves a room to the given node, or to the best one. A room that is there already stays.
    ///
    /// # Errors
    /// [`OperatorError`] if the node is unknown or the room cannot be moved.
    pub async fn move_room(&self, room: &RoomName, to: Option<&str>) -> Result<MovedRoom, OperatorError> {
        self.move_room_for(MoveCause::Ordered, room, to).await
    }

    /// Evens out the loads of the nodes now, or lists the moves that would.
    ///
    /// # Errors
    /// [`Unavailable`] if placement does not answer.
    pub async fn rebalance(&self, is_preview: bool) -> Result<BalanceReport, Unavailable> {
        let request = |reply| PlacementMessage::Rebalance { is_preview, reply };
        ask_within(self.placement(), REBALANCE_TIMEOUT, request)
            .await
            .ok_or_else(|| Unavailable::new("the placement does not answer"))
    }

    pub(crate) async fn move_room_for(
        &self,
        cause: MoveCause,
        room: &RoomName,
        to: Option<&str>,
    ) -> Result<MovedRoom, OperatorError> {
        let to = to.map(|node| living_member(&self.view().borrow(), node)).transpose()?;
        let room = room.to_owned();
        let moved = |reply| PlacementMessage::Move { room, to, cause, reply };
        match ask_within(self.placement(), OPERATOR_MOVE_TIMEOUT, moved).await {
            Some(Ok(at)) => Ok(MovedRoom { host: at.host.node_id, epoch: at.epoch.counter }),
            Some(Err(refusal)) => Err(refusal.into()),
            None => Err(MoveRefusal::TimedOut.into()),
        }
    }

    /// Adds the current load of this node to its history, which operators read.
    #[expect(clippy::disallowed_methods, reason = "the history has the system time")]
    pub fn record_load(&self, load: &Load) {
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
        self.load_history.add(load, now_s);
    }
}
