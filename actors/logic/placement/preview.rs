//! Previews of placement: the hosts that it would select now for the rooms of a draining node, or for a new room.

use crate::epoch::RoomHints;
use crate::host_selector::HostSelector;
use crate::membership::Membership;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::sync::Arc;
use std::time::Instant;

/// A fixed seed, so that equal rooms in an equal cluster have an equal preview. The drain itself draws again.
const SEED: u64 = 1;

/// The host for each room of `node`, or the obstacle in words. `rooms` has names and numbers of participants.
/// Each room is charged to its host before the next one is placed.
pub fn preview<'a>(
    view: &Arc<View>,
    node: &MemberId,
    rooms: impl Iterator<Item = (&'a RoomName, u32)>,
    now: Instant,
) -> Vec<Result<MemberId, String>> {
    let mut cluster = Membership::default();
    cluster.update(Arc::clone(view));
    let mut selector = HostSelector::new(SEED);
    let hints = RoomHints { region: view.region_of(node).to_owned(), ..RoomHints::default() };
    let mut planned = Vec::new();

    for (room, participants) in rooms {
        let excluded = |member: &MemberId| member == node;
        selector.record_participants(room, participants);
        planned.push(selector.choose(room, &hints, excluded, &cluster, now));
    }

    planned
}

/// The reason why no node would accept this new room now, in words; `None` if one would.
#[must_use]
pub fn obstacle(view: &Arc<View>, room: &RoomName, hints: &RoomHints, now: Instant) -> Option<String> {
    let mut cluster = Membership::default();
    cluster.update(Arc::clone(view));
    HostSelector::new(SEED).choose(room, hints, |_| false, &cluster, now).err()
}
