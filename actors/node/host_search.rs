//! Search for the host of a room, which may move meanwhile.

use crate::relay::{JoinRoute, JoinStep, RetryReason};
use crate::rooms::Rooms;
use starling_cluster::member::MemberId;
use starling_placement::{Located, RoomHints};
use starling_protocol::RoomName;
use starling_room_logic::{Join, JoinError};
use std::time::Duration;

/// Pause before a request asks the directory node again, multiplied by the number of attempts.
pub(crate) const JOIN_RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Pause before the directory node is asked again for a room that may exist without its entry.
const UNLISTED_ROOM_PAUSE: Duration = Duration::from_millis(100);

/// Nodes that one request has tried, and the next step.
#[derive(Debug)]
pub(crate) struct HostSearch {
    route: JoinRoute,
    step: JoinStep,
    /// The last known host of the subroom that a ticket names.
    last_host: Option<MemberId>,
}

impl Default for HostSearch {
    fn default() -> Self {
        Self { route: JoinRoute::default(), step: JoinStep::Locate { failed_host: None }, last_host: None }
    }
}

impl HostSearch {
    /// A search for the destination of a join or resume.
    pub(crate) fn of(join: &Join) -> Self {
        Self { last_host: join.routing.ticket.as_ref().and_then(|ticket| ticket.last_host.clone()), ..Self::default() }
    }

    /// Returns the next node to try. With `create`, placement assigns a missing room to a node.
    ///
    /// # Errors
    /// [`JoinError`] if the room does not exist, or after too many attempts.
    pub(crate) async fn next(
        &self,
        rooms: &Rooms,
        room: &RoomName,
        hints: &RoomHints,
        mut create: bool,
    ) -> Result<Located, JoinError> {
        match &self.step {
            JoinStep::Try(located) => Ok(located.clone()),
            JoinStep::GiveUp => {
                Err(JoinError::Unavailable { reason: "the room is moving, or its node does not answer".into() })
            }
            JoinStep::Locate { failed_host } => {
                // No pause before the second attempt: the obstacle is usually gone by then.
                tokio::time::sleep(JOIN_RETRY_PAUSE * self.route.attempts().saturating_sub(1)).await;
                let mut failed_host = failed_host.clone();
                loop {
                    let located = rooms.locate_room(room, hints.clone(), create, failed_host.clone()).await;
                    // The root knows of the subroom, whose loss may be unreported. Its new host asks all nodes for replicas.
                    if located == Err(JoinError::RoomNotFound) && self.last_host.is_some() && !create {
                        create = true;
                        failed_host = self.last_host.clone();
                        continue;
                    }

                    // A new directory node has no entry for a room whose host has just failed.
                    if located != Err(JoinError::RoomNotFound) || rooms.is_absent(room).await {
                        return located;
                    }

                    tokio::time::sleep(UNLISTED_ROOM_PAUSE).await;
                }
            }
        }
    }

    /// Chooses the next step after a node did not accept the request.
    pub(crate) fn retry(&mut self, tried: &Located, why: RetryReason) {
        self.step = self.route.after(tried, why);
    }
}
