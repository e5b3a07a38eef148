//! The way of a join through the admission of its host.

use super::admission::{PARTICIPANTS_MIN, ROOMS_CPU_SHARE, Verdict, share};
use super::shared::Overload;
use crate::pending_rejoins::PENDING_TIMEOUT;
use crate::rooms::Rooms;
use starling_cluster::member::NodeMetadata;
use starling_placement::Input;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{Join, JoinError};
use starling_runtime::clock;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::{Duration, Instant};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{SemaphorePermit, oneshot};

/// Time in which a person who has left gets back into a full node, as after a reload of the page.
const SEAT_KEPT: Duration = Duration::from_secs(20);

/// The charge for an admitted join. It is returned unless the join opens a session at this node.
#[derive(Debug)]
pub(crate) struct Charge<'a>(Option<&'a Overload>);

impl Charge<'_> {
    pub(crate) fn keep(mut self) {
        self.0 = None;
    }
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        if let Some(mut admission) = self.0.and_then(Overload::admission) {
            admission.refund();
        }
    }
}

impl Rooms {
    /// Waits until this node has the capacity for a join.
    pub(crate) async fn admit(&self, join: &Join) -> Result<Charge<'_>, JoinError> {
        let is_return = self.is_return(join);
        let (reply, answer) = oneshot::channel();
        let verdict = {
            let Some(mut admission) = self.overload.admission() else { return Ok(Charge(None)) };
            if is_return {
                admission.resume(clock::now());
                return Ok(Charge(None));
            }
            admission.join(reply, clock::now())
        };

        let verdict = match verdict {
            Some(verdict) => verdict,
            None => {
                self.overload.has_waiting.notify_one();
                answer.await.unwrap_or(Verdict::Refused)
            }
        };
        if verdict == Verdict::Refused {
            metrics::counter!("starling_admission_refused_total").increment(1);
            return Err(busy());
        }

        Ok(Charge(Some(&self.overload)))
    }

    /// Waits for the turn of a resume, which lasts until its place is dropped. After a refusal, the client keeps its media and tries again.
    pub(crate) async fn pace_resume(&self, join: &Join) -> Result<Option<SemaphorePermit<'_>>, JoinError> {
        if !join.parameters.reconnect {
            return Ok(None);
        }

        let place = self.overload.resumes.enter().await;
        if place.is_none() {
            metrics::counter!("starling_admission_refused_resumes_total").increment(1);
            return Err(JoinError::Unavailable { reason: "too many clients are resuming".into() });
        }
        Ok(place)
    }

    /// Admits this person within the next minute, however full the node is.
    pub(crate) fn expect_join(&self, room: &RoomName, identity: &ParticipantIdentity) {
        self.overload.expected().add((room.to_owned(), identity.to_owned()), clock::now());
    }

    /// Records the people who leave, for as long as the future is polled.
    pub(super) async fn keep_seats(&self) {
        let mut departures = self.local().departures();
        loop {
            match departures.recv().await {
                Ok(person) => self.overload.departed().add(person, clock::now()),
                // So many have left that the node has space.
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            }
        }
    }

    /// Runs a request that may create a room. If people who are in a meeting already need that room, a full node takes it.
    pub(crate) async fn place_if_needed<T, F: Future<Output = Result<T, JoinError>>>(
        &self,
        room: &RoomName,
        mut is_needed: bool,
        request: impl Fn() -> F,
    ) -> Result<T, JoinError> {
        loop {
            match request().await {
                // Most requests find a place at once, so this message follows only a refusal.
                Err(JoinError::NoCapacity { .. }) if std::mem::take(&mut is_needed) => {
                    self.tell_placement(Input::Needed { room: room.to_owned() });
                }
                result => return result,
            }
        }
    }

    /// Waits before the signal node answers a join that found no capacity, if its client is one of a crowd that keeps retrying.
    pub(crate) async fn pace_refusal(&self, join: &Join, began: Instant) {
        if let Some(mut admission) = self.overload.admission() {
            admission.count_refusal();
        }
        let client = BuildHasherDefault::<DefaultHasher>::new().hash_one((&join.claims.video.room, &join.claims.sub));
        let delay = self.overload.refusals.lock().delay(client, began, clock::now());
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
    }

    /// The refusal that [`Self::admit`] would return at once.
    pub(crate) fn admission_refusal(&self, join: &Join) -> Option<JoinError> {
        let refuses = self.overload.admission()?.refuses_joins();
        (refuses && !self.is_return(join)).then(busy)
    }

    /// The refusal of a new room, if every node keeps its remaining capacity for the rooms that it has.
    pub(crate) fn new_room_refusal(&self) -> Option<JoinError> {
        let refuses = |NodeMetadata { member, load, capacity, .. }: &NodeMetadata| {
            if *member == self.node.me {
                return self.overload.admission().is_some_and(|admission| admission.refuses_rooms());
            }
            load.participants as usize >= PARTICIPANTS_MIN
                && (load.shedding > 0 || share(load.cpu_millicores.into(), capacity.cpu_millicores) >= ROOMS_CPU_SHARE)
        };

        let view = self.view();
        let view = view.borrow();
        let mut hosts = view.living().filter(|it| it.takes_rooms()).filter_map(|it| it.metadata.as_ref()).peekable();
        (hosts.peek().is_some() && hosts.all(refuses))
            .then(|| JoinError::NoCapacity { why: "all nodes need their capacity for the rooms that they have".into() })
    }

    /// Whether the person is in the meeting already: the client resumes, was moved here or told to join again, has just left, or replaces its session.
    fn is_return(&self, join: &Join) -> bool {
        if join.parameters.reconnect || join.rejoins {
            return true;
        }

        // The search reads all participants, so it is left out while it cannot change the result.
        if self.overload.admission().is_none_or(|admission| admission.admits_at_once()) {
            return false;
        }

        let person = (join.claims.video.room.clone(), join.claims.sub.clone());
        let now = clock::now();
        if self.overload.expected().was_added(&person, PENDING_TIMEOUT, now)
            || self.overload.departed().was_added(&person, SEAT_KEPT, now)
        {
            return true;
        }

        let same = self.local().participants().iter().filter(|entry| entry.identity == join.claims.sub);
        let rooms: Vec<_> = same.map(|entry| entry.room).collect();
        rooms.iter().any(|key| self.local().rooms().get(key).is_some_and(|room| room.name == *join.destination()))
    }
}

/// A room answers this error with a subroom on another node.
fn busy() -> JoinError {
    JoinError::NodeFull { what: "percent of its capacity is in use; try again shortly".into(), limit: 100 }
}
