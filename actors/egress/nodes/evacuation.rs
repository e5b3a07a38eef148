//! Evacuation of segments: before this node leaves, each must be in the bucket or on a node that stays. That node composes a
//! recording that is not finished yet, as it would after a crash. `actors/services/objects/evacuation.rs` explains why several nodes can leave at once.

use crate::api::Egress;
use crate::message::{EgressMessage, EgressQuery};
use crate::nodes::calls::confirms;
use crate::nodes::replication::replicate_to;
use crate::nodes::selection::{other_composers, replica_nodes};
use crate::nodes::wire::StoreReplica;
use crate::state::stored_here::StoredHere;
use starling_cluster::member::MemberId;
use starling_objects::Unsecured;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use std::collections::BTreeMap;

/// Recordings that are on a staying node: the version (`updated_at`) and that node, by id.
#[derive(Debug, Default)]
pub struct RecordingEvacuation(BTreeMap<String, (i64, MemberId)>);

impl Egress {
    /// The live streams of this node, if another one can take them. Their rooms' hosts move them. Those that have ended
    /// here count until their segments and images are uploaded.
    fn streams_to_hand_on(&self) -> usize {
        let has_other = !other_composers(&self.shared.reach.get()).is_empty();
        let running = if has_other { self.composer.streams.reservations().len() } else { 0 };
        running + self.composer.ending_streams()
    }

    /// Copies the recordings that no staying node has, and returns the rest. With a bucket, it only counts those that are not uploaded.
    pub async fn evacuate(&self, done: &mut RecordingEvacuation) -> Unsecured {
        let mut left = Unsecured { recordings: self.streams_to_hand_on(), ..Unsecured::default() };
        let Some(disk_store) = &self.disk_store else { return left };
        let Some(stored) = ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Stored { reply })).await else {
            return Unsecured { recordings: 1, ..left };
        };

        let shared = &self.shared;
        for StoredHere { egress, is_growing, holder } in stored {
            let reach = shared.reach.get();
            let is_done =
                |(version, node): &(i64, MemberId)| *version == egress.updated_at && reach.view().alive(node).is_some();
            if !is_growing && done.0.get(&egress.egress_id).is_some_and(is_done) {
                continue;
            }

            let mut nodes = replica_nodes(&reach, RoomName::from_ref(&egress.room_name));
            nodes.sort_by_key(|node| holder.as_ref().is_none_or(|holder| holder.node_id != node.node_id));

            // A bucket gets everything but the open segment of a remote log by the service's uploads.
            let is_uploading = shared.storage.shared().is_some() && egress.status() >= lk::EgressStatus::EgressEnding;
            left.lacks_target |= nodes.is_empty() && !is_growing && shared.storage.shared().is_none();
            left.recordings += 1;

            if !is_growing && !is_uploading {
                for node in nodes.into_iter() {
                    // The status goes again after the files: the node refuses it if it has begun to leave meanwhile.
                    let status = StoreReplica { egress: Blob::of(&egress) };
                    if replicate_to(shared, disk_store, &egress, &node, usize::MAX).await == Some(true)
                        && confirms(shared, &node, status).await
                    {
                        done.0.insert(egress.egress_id.clone(), (egress.updated_at, node));
                        left.recordings -= 1;
                        break;
                    }
                }
            }
        }

        left
    }
}
