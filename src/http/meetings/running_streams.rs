//! The streams to which watch links lead.

use crate::http::egress_facts::is_served;
use starling_egress::EgressFilter;
use starling_node::{Rooms, Unavailable};
use starling_protocol::RoomName;
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_runtime::clock::now;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// Age up to which the list of streams is reused.
const LIST_AGE_MAX: Duration = Duration::from_secs(1);

/// The newest stream with a watch page, by room.
type Streams = Result<BTreeMap<String, EgressInfo>, Unavailable>;

/// The cluster's streams. However many viewers wait, a node asks the others once a second.
#[derive(Debug, Default)]
pub(super) struct RunningStreams(Mutex<Option<(Instant, Streams)>>);

impl RunningStreams {
    pub(super) async fn of_room(&self, node: &Rooms, room: &RoomName) -> Result<Option<EgressInfo>, Unavailable> {
        let mut known = self.0.lock().await;
        let fresh = match known.take().filter(|(at, _)| now() < *at + LIST_AGE_MAX) {
            Some(fresh) => fresh,
            None => {
                let active = node.egress().recordings(&EgressFilter { active: true, ..Default::default() }).await;
                let streams = active.map(|all| {
                    let live = all.into_iter().filter(|it| it.status() < EgressStatus::EgressEnding && is_served(it));
                    live.rev().map(|info| (info.room_name.clone(), info)).collect()
                });
                (now(), streams)
            }
        };
        Ok(known.insert(fresh).1.as_ref().map_err(Clone::clone)?.get(room.as_str()).cloned())
    }
}
