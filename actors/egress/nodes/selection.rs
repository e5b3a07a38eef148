//! Selection of the node that stores a recording. A room's host captures it, and stores the log itself if it has the role `record` and
//! free space. Otherwise its recorder sends the log to another node with the role; see `remote_log`.

use crate::message::{EgressEvent, EgressMessage};
use crate::nodes::calls::confirms;
use crate::nodes::wire::StoreLog;
use crate::recording::Recording;
use crate::service::EgressService;
use ractor::ActorRef;
use starling_cluster::member::{MemberId, Role};
use starling_jobs::Reach;
use starling_jobs::policy::{LOGS, REPLICAS, TRANSCODING};
use starling_placement::standby;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::zones::Spread;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// Error of a recording on a node with the role `record`, but without a folder for recordings.
const NO_FOLDER: &str = "this node keeps no recordings: it has no data_dir";

/// The nodes that can store replicas of a room's recordings, the best first: those in other zones, and then the room's
/// standby if it has a recording role.
pub(crate) fn replica_nodes(reach: &Reach, room: &RoomName) -> Vec<MemberId> {
    let mut candidates = reach.candidates(&REPLICAS, room);
    candidates.retain(|candidate| candidate != reach.me());
    let standby = standby(reach.view(), room, reach.me());
    candidates.sort_by_key(|candidate| Some(candidate) != standby.as_ref());
    Spread::on(reach.view(), [reach.me()]).prefer_widening(reach.view(), &mut candidates);
    candidates
}

/// The other nodes that accept compositions.
pub(crate) fn other_composers(reach: &Reach) -> BTreeSet<MemberId> {
    reach.candidates(&TRANSCODING, "").into_iter().filter(|node| node != reach.me()).collect()
}

/// The draining nodes, if another node can store logs in their place.
pub(crate) fn replaceable_log_nodes(reach: &Reach) -> BTreeSet<MemberId> {
    // This node sends its logs to others because it cannot store them.
    let has_other = reach.candidates(&LOGS, "").iter().any(|node| node != reach.me());
    let nodes = reach.possible_owners(&LOGS, "").into_iter();
    nodes.filter(|node| has_other && reach.should_hand_over(&LOGS, node)).collect()
}

impl EgressService {
    /// Whether this node has a role.
    pub(crate) fn has_role(&self, role: Role) -> bool {
        let view = self.shared.cluster.view();
        let view = view.borrow();
        let metadata = view.members.get(&view.me.node_id).and_then(|member| member.metadata.as_ref());
        metadata.is_none_or(|metadata| metadata.roles.contains(&role))
    }

    /// The folder for a recording's log; `None` if this node does not store any, or its disk fails.
    pub(crate) fn capture_folder(&self, id: &str) -> Option<PathBuf> {
        self.disk_store
            .as_ref()
            .filter(|disk| self.has_role(Role::Record) && disk.is_writable())
            .and_then(|disk_store| disk_store.folder(id))
    }

    /// The folder for the log of one more recording; `None` beyond the capture limits.
    pub(crate) fn new_capture_folder(&self, id: &str) -> Option<PathBuf> {
        let limits = self.capture;
        let has_slot = limits.recordings == 0 || self.state.captures_except(id) < limits.recordings;
        let has_space = self.disk_store.as_ref().is_some_and(|disk_store| disk_store.free_bytes() >= limits.free_bytes);
        if has_slot && has_space { self.capture_folder(id) } else { None }
    }

    /// Stores the log of another node's recorder. Returns false if this node has no folder, space or slot for it.
    pub(crate) fn store_remote_log(&mut self, egress: lk::EgressInfo, writer: MemberId) -> bool {
        let id = &egress.egress_id;
        let is_known = self.state.recordings().get(id).is_some_and(Recording::has_remote_recorder);
        let folder = if is_known { self.capture_folder(id) } else { self.new_capture_folder(id) };
        folder.is_some() && self.state.store_remote_log(egress, writer)
    }

    /// Continues with the result of [`Self::find_log_node`].
    pub(crate) fn log_node_selected(&mut self, id: &str, epoch: u32, log_node: Option<MemberId>, now_ns: i64) {
        if log_node.is_none() && self.has_role(Role::Record) && self.disk_store.is_none() {
            // A missing folder is an error of configuration: the recording fails at once instead of waiting for another node.
            self.state.recorder_started(id, Err(NO_FOLDER.into()), now_ns);
        } else {
            self.state.log_node_selected(id, epoch, log_node, now_ns);
        }
    }

    /// Asks other nodes, one after the other, to store the log of a recorder of this node.
    pub(crate) fn find_log_node(&self, id: String, epoch: u32, myself: ActorRef<EgressMessage>) {
        let Some(egress) = self.state.recordings().get(&id).map(|recording| recording.egress.clone()) else { return };
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let mut candidates = shared.reach.get().candidates(&LOGS, &egress.room_name);
            candidates.retain(|candidate| *candidate != shared.me);

            let mut log_node = None;
            for member in candidates {
                let store = StoreLog { egress: Blob::of(&egress) };
                if confirms(&shared, &member, store).await {
                    log_node = Some(member);
                    break;
                }
            }

            let _ = myself.cast(EgressMessage::Event(EgressEvent::LogNodeSelected { id, epoch, log_node }));
        });
    }
}
