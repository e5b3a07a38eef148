//! Replicas that a simulated host finds after it has started a room whose previous host was lost.

use crate::actors::{Replica, RoomRequest};
use crate::node::LateSearch;
use crate::payload::Payload;
use crate::retired_rooms::MERGE_CALLS;
use crate::world::World;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{LATE_REPLICA_SEARCH, LateReplicas, MergeSource};
use std::collections::BTreeSet;

impl World {
    /// A room started from `found`, after the nodes in `answered` had answered.
    pub(crate) fn search_late_replicas(
        &mut self,
        node: usize,
        room: &RoomName,
        epoch: Epoch,
        found: Option<&Replica>,
        answered: BTreeSet<MemberId>,
    ) {
        let latest = found.map(|replica| (replica.age().0.clone(), replica.age().1));
        let replicas = LateReplicas::new(epoch.clone(), latest, answered);
        let search = u64::try_from(LATE_REPLICA_SEARCH.as_millis()).unwrap_or(u64::MAX);
        let late = LateSearch { epoch, replicas, ends_at: self.now + search };
        self.nodes[node].late_searches.insert(room.to_owned(), late);
        self.request_late_replicas(node);
    }

    /// Requests the replicas of nodes that have not answered yet. Called when the node's view changes.
    pub(crate) fn request_late_replicas(&mut self, node: usize) {
        let now = self.now;
        let this = &mut self.nodes[node];
        this.late_searches.retain(|room, late| {
            now < late.ends_at && (this.rooms.contains_key(room) || late.replicas.moved_to.is_some())
        });

        if this.late_searches.is_empty() {
            return;
        }

        let is_linked = |peer: &usize| {
            let seen = &self.nodes[node].peers[*peer];
            *peer != node && seen.linked && seen.boot == Some(self.nodes[*peer].boot)
        };
        let linked = (0..self.nodes.len()).filter(is_linked);
        let linked: Vec<(usize, MemberId)> = linked.map(|peer| (peer, self.nodes[peer].member())).collect();

        let mut requests = Vec::new();
        for (room, late) in &self.nodes[node].late_searches {
            let nodes = late.replicas.unasked(linked.iter().map(|(_, member)| member.clone()));
            let peers = linked.iter().filter(|(_, member)| nodes.contains(member));
            requests.extend(peers.map(|(peer, _)| (*peer, room.clone(), late.epoch.clone())));
        }

        let from = self.nodes[node].member();
        for (peer, room, epoch) in requests {
            self.relay(node, peer, self.nodes[peer].boot, Payload::Fetch { from: from.clone(), room, epoch });
        }
    }

    /// Another node answers after the start of the room: merges its replica if it is later.
    pub(crate) fn fetched_late(
        &mut self,
        node: usize,
        from: usize,
        room: &RoomName,
        epoch: &Epoch,
        theirs: Option<Replica>,
    ) {
        let peer = self.nodes[from].member();
        let Some(late) = self.nodes[node].late_searches.get_mut(room).filter(|late| late.epoch == *epoch) else {
            return;
        };

        let age = theirs.as_ref().map(|replica| (replica.age().0.clone(), replica.age().1));
        let moved_to = late.replicas.moved_to.clone();
        if late.replicas.answered(peer, age)
            && let Some(replica) = theirs
        {
            self.report.merged_late += 1;
            let source = moved_to.as_ref().map_or(MergeSource::FormerHost, |_| MergeSource::BeforeMove);
            match moved_to {
                Some(host) if !self.nodes[node].rooms.contains_key(room) => {
                    let Some(peer) = self.nodes.iter().position(|peer| peer.node_id == host.node_id) else { return };
                    self.relay(node, peer, host.boot_id.number(), Payload::MergeLate { room: room.clone(), replica });
                }
                _ => self.merge_late(node, room, replica, source),
            }
        }
    }

    pub(crate) fn merge_late(&mut self, node: usize, room: &RoomName, replica: Replica, source: MergeSource) {
        self.with_room(node, room, |core, now| {
            core.request(RoomRequest::Merge { source, replica, number: MERGE_CALLS }, now)
        });
    }
}
