//! Rooms of the whole cluster, collected from all living members in pages.

use crate::relay::wire::{HeldQuery, ListRooms, RoomsPage};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_protocol::RoomName;
use starling_room_logic::{HeldRoom, Holdings, RoomSnapshot, RoomsSnapshot};
use starling_runtime::node_calls::{call_all, call_node, other_nodes};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for one page of a member.
pub(crate) const ROOMS_PAGE_TIMEOUT: Duration = Duration::from_secs(1);
/// Rooms in one page.
pub(crate) const PAGE_ROOMS_MAX: usize = 200;
/// Participants at which a page takes no further room: about 1 MiB.
pub(crate) const PAGE_PARTICIPANTS_MAX: usize = 2_000;
/// Names in one page of rooms and replicas: 4 MiB with the longest names.
pub(crate) const PAGE_NAMES_MAX: usize = 1_000;
/// Pages that are read from one member, 51,200 rooms at most. A member with more pages counts as missing.
pub(crate) const PAGES_MAX: usize = 256;

/// One page: the rooms whose names follow `after`. `rooms` must be sorted by name.
pub(crate) fn page(rooms: Vec<RoomSnapshot>, after: Option<&RoomName>) -> RoomsPage {
    let mut page = RoomsPage::default();
    let mut participants = 0;
    for room in rooms.into_iter().filter(|room| after.is_none_or(|after| room.name > *after)) {
        if page.rooms.len() >= PAGE_ROOMS_MAX || participants >= PAGE_PARTICIPANTS_MAX {
            page.next = page.rooms.last().map(|last| last.name.clone());
            break;
        }
        participants += room.participants.len();
        page.rooms.push(room);
    }

    page
}

/// One page of the rooms and replicas whose names follow `after`. `held` must be sorted by name.
pub(crate) fn page_of_names(mut held: Vec<HeldRoom>, after: Option<&RoomName>) -> RoomsPage {
    held.retain(|room| after.is_none_or(|after| room.name > *after));
    let is_last = held.len() <= PAGE_NAMES_MAX;
    held.truncate(PAGE_NAMES_MAX);
    let next = if is_last { None } else { held.last().map(|last| last.name.clone()) };
    RoomsPage { held, next, ..RoomsPage::default() }
}

/// Adds the rooms of all other living members to the rooms of this node.
pub(crate) async fn cluster_rooms(cluster: Arc<dyn ClusterHandle>, mut all: RoomsSnapshot) -> RoomsSnapshot {
    let answers = call_all(&other_nodes(&*cluster), |node| all_pages(&*cluster, node, None)).await;
    all.rooms.extend(answers.answered.into_iter().flat_map(|(_, pages)| pages.rooms));
    all.missing.extend(answers.silent.into_iter().map(|node| node.node_id));
    all.rooms.sort_by(|one, other| (&one.name, &one.host).cmp(&(&other.name, &other.host)));
    all.missing.sort();
    all
}

/// The rooms and replicas of another member, or those with this name; `None` if it does not answer.
pub(crate) async fn held_rooms(
    cluster: &dyn ClusterHandle,
    member: &MemberId,
    name: Option<RoomName>,
) -> Option<Holdings> {
    let RoomsPage { held, has_recent_loss, .. } = all_pages(cluster, member, Some(HeldQuery { name })).await?;
    Some(Holdings { rooms: held, has_recent_loss })
}

async fn all_pages(cluster: &dyn ClusterHandle, member: &MemberId, held: Option<HeldQuery>) -> Option<RoomsPage> {
    let mut all = RoomsPage::default();
    for _ in 0..PAGES_MAX {
        let request = ListRooms { after: all.next.take(), held: held.clone() };
        let page = call_node(cluster, member, &request, ROOMS_PAGE_TIMEOUT).await.ok()?;
        all.rooms.extend(page.rooms);
        all.held.extend(page.held);
        all.next = page.next;
        all.has_recent_loss |= page.has_recent_loss;

        if all.next.is_none() {
            return Some(all);
        }
    }

    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn room(name: String) -> RoomSnapshot {
        let host = crate::tests::node_metadata("ND_a").member.node_id;
        RoomSnapshot {
            name: name.into(),
            sid: "RM_".into(),
            host,
            epoch: 1,
            standby: None,
            exceeds_standby: false,
            worker: 0,
            participants: Vec::new(),
            recordings: Vec::new(),
        }
    }

    #[test]
    fn pages_contain_every_room_once() {
        let rooms: Vec<_> = (0..450).map(|number| room(format!("{number:04}"))).collect();
        let mut collected = Vec::new();
        let mut after = None;
        let mut pages = 0;
        loop {
            let page = page(rooms.clone(), after.as_ref());
            assert!(page.rooms.len() <= PAGE_ROOMS_MAX);
            collected.extend(page.rooms);
            pages += 1;
            after = page.next;
            if after.is_none() {
                break;
            }
        }

        assert_eq!((collected, pages), (rooms, 3));
    }
}
