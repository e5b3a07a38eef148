//! Requests of operators, and of other nodes' audits, to any node of the cluster.

use crate::relay;
use crate::relay::operator_call::{ForgetOutcome, NodeAnswer, NodeCall, OperatorError};
use crate::rooms::Rooms;
use starling_cluster::member::{Load, Member, MemberId};
use starling_placement::{BalanceReport, MoveCause, MoveRefusal};
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_rooms::PlacementMessage;
use starling_runtime::calls::{Unavailable, ask_within};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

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

impl Rooms {
    /// Performs a request of an operator at any node.
    ///
    /// # Errors
    /// [`OperatorError`] if the node is unknown or does not answer.
    pub async fn call_node(&self, node: &str, call: NodeCall) -> Result<NodeAnswer, OperatorError> {
        let member = self.living_member(node)?;
        if member == self.context().me {
            return Ok(self.handle_node_call(call).await);
        }
        relay::call_node(&self.relay, &member, call).await
    }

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
        let to = to.map(|node| self.living_member(node)).transpose()?;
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

    /// Performs a request of an operator at this node.
    pub async fn handle_node_call(&self, call: NodeCall) -> NodeAnswer {
        match call {
            NodeCall::Drain(plan) => self.drain(plan),
            NodeCall::Undrain => self.undrain(),
            NodeCall::Progress => {}
            NodeCall::Cordon(cordoned) => {
                self.context().cluster.set_ready(!cordoned);
                metrics::gauge!("starling_node_cordoned").set(f64::from(u8::from(cordoned)));
            }
            NodeCall::Preview => return NodeAnswer::Preview(self.drain_preview().await),
            NodeCall::Events { after, room } => {
                return NodeAnswer::Events(self.journal().after(after, room.as_ref()));
            }
            NodeCall::Actors { search } => return self.list_actors(&search).await,
            NodeCall::Actor { id } => return NodeAnswer::Actor(self.actor_state(&id).await),
            NodeCall::Settings => return NodeAnswer::Settings(self.settings.borrow().clone()),
            NodeCall::LoadHistory => return NodeAnswer::LoadHistory(self.load_history.minutes()),
            NodeCall::Roles(roles) => {
                tracing::info!(?roles, "an operator changed the roles of this node");
                self.context().cluster.set_roles(roles);
            }
            NodeCall::Census { signal_node } => return NodeAnswer::Census(self.census(&signal_node).await),
            NodeCall::Forget { node } => return NodeAnswer::Forgotten(self.forget(&node)),
            NodeCall::Backhauls => return NodeAnswer::Backhauls(self.context().backhauls.reports()),
        }

        NodeAnswer::Progress(self.drain_progress().await)
    }

    fn forget(&self, node: &NodeId) -> ForgetOutcome {
        let view = Arc::clone(&self.view().borrow());
        let member = view.members.get(node);
        if member.is_some_and(Member::is_alive) {
            return ForgetOutcome::Alive;
        }
        // Also for a node that is not listed: the next start may still try its address.
        self.context().cluster.forget(node);
        if member.is_some_and(Member::is_listed) { ForgetOutcome::Done } else { ForgetOutcome::Unknown }
    }

    fn living_member(&self, node: &str) -> Result<MemberId, OperatorError> {
        let view = self.view();
        let view = view.borrow();
        let member = view.living().find(|member| member.id.node_id.as_str() == node);
        member.map(|member| member.id.clone()).ok_or_else(|| OperatorError::UnknownNode { node: node.to_owned() })
    }
}
