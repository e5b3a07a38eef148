//! Lists of the cluster's rooms that include those which are moving or have just lost their host.

use crate::relay;
use crate::rooms::Rooms;
use futures_util::{StreamExt, TryStreamExt, stream};
use starling_cluster::member::LinkState;
use starling_cluster::member::MemberId;
use starling_placement::RoomHints;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_room_logic::{Holdings, RoomCall, RoomsSnapshot, Survey};
use starling_runtime::calls::{REQUEST_WAIT_MAX, Unavailable};
use starling_runtime::clock;
use starling_runtime::node_calls::{call_all, ids};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Rooms that are read at the same time.
const ROOMS_READ_AT_ONCE: usize = 64;
/// Pause before the nodes are asked again.
const SURVEY_PAUSE: Duration = Duration::from_millis(100);
/// Names of a list that are located one by one. Beyond it, one survey of all nodes costs less.
const NAMES_LOCATED_MAX: usize = 1_000;

impl Rooms {
    /// Rooms of the cluster with these names; without names, all.
    ///
    /// # Errors
    /// [`Unavailable`] if a room could be missing from the list.
    pub async fn list_rooms(&self, names: Vec<RoomName>) -> Result<Vec<lk::Room>, Unavailable> {
        in_time(async {
            let is_long = names.len() > NAMES_LOCATED_MAX;
            let mut names = if names.is_empty() { Vec::from_iter(self.complete_survey().await.names()) } else { names };
            let mut seen = BTreeSet::new();
            names.retain(|name| seen.insert(name.clone()));
            if is_long {
                let running = self.complete_survey().await.names();
                names.retain(|name| running.contains(name));
            }
            self.read_rooms(names).await
        })
        .await
    }

    /// Rooms of the whole cluster with their participants. Every room is listed, unless `missing` names a node.
    ///
    /// # Errors
    /// [`Unavailable`] if a room does not answer.
    pub async fn complete_rooms(&self) -> Result<RoomsSnapshot, Unavailable> {
        in_time(async {
            loop {
                let survey = self.survey(None).await;
                let snapshot = self.cluster_rooms().await;
                if !snapshot.missing.is_empty() {
                    return Ok(snapshot);
                }

                if let Some(mut unlisted) = survey.map(|survey| survey.names()) {
                    for room in &snapshot.rooms {
                        unlisted.remove(&room.name);
                    }
                    if !self.any_part_answers(unlisted).await? {
                        return Ok(snapshot);
                    }
                }

                sleep(SURVEY_PAUSE).await;
            }
        })
        .await
    }

    /// Whether one of these rooms and subrooms exists. Each of those is running when it has answered.
    async fn any_part_answers(&self, names: BTreeSet<RoomName>) -> Result<bool, Unavailable> {
        let read = |name: RoomName| async move { self.call_part(&name, RoomCall::Room, &RoomHints::default()).await };
        let answers = stream::iter(names).map(read).buffered(ROOMS_READ_AT_ONCE);
        Ok(answers.try_fold(false, |any, answer| std::future::ready(Ok(any || answer.is_done()))).await?)
    }

    /// Reads those of the rooms that exist. Each of them is running when it has answered.
    pub(crate) async fn read_rooms(&self, names: Vec<RoomName>) -> Result<Vec<lk::Room>, Unavailable> {
        let read = stream::iter(names).map(|name| async move { self.call(&name, RoomCall::Room).await });
        read.buffered(ROOMS_READ_AT_ONCE)
            .try_filter_map(|answer| std::future::ready(Ok(answer.message())))
            .try_collect()
            .await
    }

    /// Asks for all rooms until enough nodes answer.
    pub(crate) async fn complete_survey(&self) -> Survey {
        loop {
            if let Some(survey) = self.survey(None).await {
                return survey;
            }
            sleep(SURVEY_PAUSE).await;
        }
    }

    /// Whether the nodes confirm that the room does not exist. A replica counts as a leftover only if a second survey agrees.
    pub(crate) async fn is_absent(&self, name: &RoomName) -> bool {
        match self.survey(Some(name)).await {
            Some(first) if first.is_absent(name) && first.has_replica(name) => {
                self.survey(Some(name)).await.is_some_and(|second| second.is_absent(name))
            }
            first => first.is_some_and(|first| first.is_absent(name)),
        }
    }

    /// Asks all living nodes for one room or for all; `None` if too few answer.
    pub(crate) async fn survey(&self, name: Option<&RoomName>) -> Option<Survey> {
        let view = Arc::clone(&self.view().borrow());
        let asked = ids(view.living());
        let ask = async |node: &MemberId| match view.alive(node)?.link {
            LinkState::Own => self.holdings(name.cloned()).await,
            LinkState::Up => relay::held_rooms(&*self.node.cluster, node, name.cloned()).await,
            LinkState::Down | LinkState::Closed | LinkState::Silent | LinkState::Unresponsive => None,
        };
        Survey::of(&view, call_all(&asked, &ask).await.answered.into_iter().collect())
    }

    /// This node's answer to a survey; `None` if an actor does not answer.
    pub(crate) async fn holdings(&self, name: Option<RoomName>) -> Option<Holdings> {
        let rooms = self.actors.held_rooms(name).await?;
        let view = Arc::clone(&self.view().borrow());
        let has_recent_loss = self.losses.lock().has_recent(&view, clock::now());
        Some(Holdings { rooms, has_recent_loss })
    }
}

/// Limits a request that asks several rooms or nodes.
pub(crate) async fn in_time<T>(request: impl Future<Output = Result<T, Unavailable>>) -> Result<T, Unavailable> {
    let late = |_| Err(Unavailable::new("a node of the cluster does not answer"));
    timeout(REQUEST_WAIT_MAX, request).await.unwrap_or_else(late)
}
