//! The way of a join into a large room: the root decides, and sends the signal node to a subroom with a ticket.

use crate::continuity::document::TrackLabel;
use crate::continuity::position::Cursor;
use crate::error::JoinError;
use serde::{Deserialize, Serialize};
use starling_cluster_types::View;
use starling_cluster_types::member::{Member, MemberId, NodeId};
use starling_protocol::RoomName;
use std::collections::BTreeSet;
use std::time::Duration;

/// Round trip to a signal node in another region from which its clients get a subroom there. Nearer regions, such as the zones of
/// one site, are not worth a backhaul.
const FAR_ROUND_TRIP: Duration = Duration::from_millis(50);
/// Load from which a node leaves joins to others, percent of its capacity.
pub(crate) const BUSY_PERCENT: u64 = 80;
/// Load up to which another node takes such joins.
const SPARE_PERCENT: u64 = 60;

/// The part of a join that routes it through a large room.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Routing {
    /// The root's decision, on the way to a subroom.
    pub ticket: Option<Ticket>,
    /// Names of the subrooms that had no place for this join, on the way back to the root.
    pub refused_by: Vec<RoomName>,
    /// Set by the host.
    #[serde(skip)]
    pub surroundings: Surroundings,
}

/// A root's permission to join one of its subrooms, or to resume there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ticket {
    /// Name of the subroom.
    pub subroom: RoomName,
    /// The region in which placement should start it.
    pub region: String,
    /// Whether the participant waits until a host admits it.
    pub waits: bool,
    /// Number of participants with this one, for the join response.
    pub participants: usize,
    /// The subroom's host when it last attached. The signal node names it as failed if the directory has lost the subroom.
    pub last_host: Option<MemberId>,
    /// The root lacks the session of a resume, which may be in this subroom. If it lacks the session too, the client retries.
    pub is_tentative: bool,
    /// Whether the identity has had a session in the room before.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub returns: bool,
    /// The end of the root's messages, which the subroom may not have yet.
    #[serde(skip_serializing_if = "Cursor::is_empty")]
    pub cursor: Cursor,
    /// Tracks of a lost session that stay muted.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub mutes: BTreeSet<TrackLabel>,
}

/// The host's node and the cluster at the time of a join.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Surroundings {
    /// The limit that the node has reached.
    pub full: Option<JoinError>,
    /// The node is near its capacity, and another one is not.
    pub is_busy: bool,
    /// Another node takes subrooms.
    pub has_other_nodes: bool,
    /// The signal node's region, if that is far away and has a node that takes subrooms.
    pub far_region: Option<String>,
    /// No media pass between this node and the others.
    pub is_cut_off: bool,
}

impl Surroundings {
    /// The surroundings of a join through `signal_node`.
    #[must_use]
    pub fn of(view: &View, signal_node: &NodeId, full: Option<JoinError>) -> Self {
        let others = || view.living().filter(|it| it.id != view.me && it.takes_rooms());
        let is_far = |it: &&Member| it.round_trip > FAR_ROUND_TRIP && it.region() != view.region_of(&view.me);
        let far_region = view.members.get(signal_node).filter(is_far).map(Member::region);
        Self {
            full,
            is_busy: view.alive(&view.me).is_some_and(|me| load_percent(me) >= BUSY_PERCENT)
                && others().any(|other| load_percent(other) <= SPARE_PERCENT),
            has_other_nodes: others().next().is_some(),
            far_region: far_region
                .filter(|region| !region.is_empty() && others().any(|other| other.region() == *region))
                .map(String::from),
            is_cut_off: false,
        }
    }
}

/// Use of a node's scarcer resource.
fn load_percent(member: &Member) -> u64 {
    let Some(metadata) = &member.metadata else { return 0 };
    let percent = |used: u32, capacity: u32| (100 * u64::from(used)).checked_div(capacity.into()).unwrap_or(0);
    let cpu = percent(metadata.load.cpu_millicores, metadata.capacity.cpu_millicores);
    cpu.max(percent(metadata.load.egress_mbps, metadata.capacity.egress_mbps))
}
