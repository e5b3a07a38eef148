//! Participants and rooms of this node, each from two independent sources. The self-audit (`src/monitoring/audit.rs`) compares
//! them.

use crate::node_report::{Census, ParticipantKey};
use crate::operator::{OPERATOR_CALL_TIMEOUT, TakeCensus};
use crate::rooms::Rooms;
use ractor::ActorId;
use starling_cluster::View;
use starling_cluster::limits::SMALL_CLUSTER_MAX;
use starling_cluster::member::MemberId;
use starling_cluster::member::{Member, RecordingLoad};
use starling_media::id::RoomKey;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_protocol::subroom::{is_subroom, public_name};
use starling_runtime::clock;
use starling_runtime::node_calls::{Answers, call_all, call_any_node, ids};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Other hosts that a node of a large cluster asks at a time.
const HOSTS_ASKED: usize = 3;
/// Time for which it asks the same ones, milliseconds: a difference counts only if two audits in a row find it.
const TURN_MS: u64 = 30_000;

/// Rooms of all nodes, or of some in a large cluster, as far as they concern this node's audit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterCensus {
    /// Connected participants whose WebSocket is at this node.
    pub participants: BTreeSet<ParticipantKey>,
    /// Names of rooms that more than one node serves.
    pub duplicate_rooms: BTreeSet<RoomName>,
    /// Living members that did not answer.
    pub missing_nodes: Vec<NodeId>,
    /// Rooms of the nodes that answered; `None` if all nodes were asked.
    pub only_rooms: Option<BTreeSet<RoomName>>,
}

impl ClusterCensus {
    fn of(answers: Answers<Census>, is_partial: bool) -> Self {
        let mut expected = Self::default();
        let mut served = BTreeMap::<RoomName, usize>::new();
        let mut roots = BTreeSet::new();
        expected.missing_nodes.extend(answers.silent.into_iter().map(|node| node.node_id));

        for (_, census) in answers.answered {
            expected.participants.extend(census.participants);
            roots.extend(census.roots);
            for room in census.rooms {
                roots.extend(room.root());
                *served.entry(room).or_default() += 1;
            }
        }

        if is_partial {
            // A room with subrooms may have participants on nodes that were not asked.
            expected.participants.retain(|(room, _)| !roots.contains(room));
            expected.only_rooms =
                Some(served.keys().filter(|room| !roots.contains(public_name(room))).cloned().collect());
        }

        expected.duplicate_rooms = served.into_iter().filter(|(_, times)| *times > 1).map(|(room, _)| room).collect();
        expected
    }
}

/// The members to ask: all of a small cluster. In a large one, this node and a few of those with rooms, which take
/// turns; each node starts at its own position, so that all hosts are asked equally often.
fn asked_members(view: &View, turn: u64) -> Vec<&Member> {
    if view.living().nth(SMALL_CLUSTER_MAX).is_none() {
        return view.living().collect();
    }
    let has_rooms = |member: &Member| member.metadata.as_ref().is_some_and(|metadata| metadata.load.rooms > 0);
    let hosts: Vec<&Member> = view.living().filter(|member| member.id != view.me && has_rooms(member)).collect();
    let position = view.living().take_while(|member| member.id != view.me).count();
    let first = (position as u64 + turn * HOSTS_ASKED as u64) % hosts.len().max(1) as u64;
    let asked = hosts.iter().cycle().skip(first as usize).take(HOSTS_ASKED.min(hosts.len()));
    asked.copied().chain(view.alive(&view.me)).collect()
}

impl Rooms {
    /// Numbers of rooms that this node serves, and of their participants. Rooms that have moved away do not count,
    /// although this node still forwards their late data.
    #[must_use]
    pub fn counts(&self) -> (u32, u32) {
        let served = self.served();
        let participants = self.local().participants().iter().filter(|entry| served.contains(&entry.room)).count();
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        (count(served.len()), count(participants))
    }

    /// Number of the subrooms among the rooms of [`Rooms::counts`].
    #[must_use]
    pub fn subroom_count(&self) -> u32 {
        let subrooms = self.local().served().iter().filter(|room| is_subroom(room.key())).count();
        u32::try_from(subrooms).unwrap_or(u32::MAX)
    }

    /// Number of participants in the rooms that this node serves whose clients would notice a move: they resume or join again.
    #[must_use]
    pub fn noticing_participants(&self) -> u32 {
        let served = self.served();
        let rooms = self.local().rooms().iter().filter(|entry| served.contains(entry.key()));
        let noticing: usize = rooms.map(|entry| entry.noticing.load(std::sync::atomic::Ordering::Relaxed)).sum();
        u32::try_from(noticing).unwrap_or(u32::MAX)
    }

    /// Recordings that this node captures and composes.
    #[must_use]
    pub fn recording_load(&self) -> RecordingLoad {
        self.egress().load()
    }

    /// Rooms that this process has refused for lack of capacity.
    #[must_use]
    pub fn refused_rooms(&self) -> u32 {
        self.journal().refused_rooms()
    }

    /// Sids of the participants in the rooms that this node serves, according to the registry of participant actors.
    #[must_use]
    pub fn registered_participants(&self) -> BTreeSet<String> {
        let served = self.served();
        let participants = self.local().participants().iter();
        participants.filter(|entry| served.contains(&entry.room)).map(|entry| entry.sid.clone()).collect()
    }

    /// Sids of the participants in the rooms that this node serves, according to the room actors.
    pub async fn participants_in_rooms(&self) -> BTreeSet<String> {
        let rooms = self.snapshot().await.rooms;
        rooms.into_iter().flat_map(|room| room.participants).map(|participant| participant.sid).collect()
    }

    /// Collects the rooms of living members for this node's audit.
    pub async fn cluster_census(&self) -> ClusterCensus {
        let view = Arc::clone(&self.view().borrow());
        let asked = asked_members(&view, clock::calendar().unix_ms.unsigned_abs() / TURN_MS);
        let is_partial = asked.len() < view.living().count();

        let ask = async |node: &MemberId| {
            let request = TakeCensus { signal_node: self.me() };
            call_any_node(&*self.node.cluster, self, node, request, OPERATOR_CALL_TIMEOUT).await.ok()
        };
        ClusterCensus::of(call_all(&ids(asked), &ask).await, is_partial)
    }

    /// Lists this node's rooms, and the participants in them whose WebSocket is at node `entry`.
    pub async fn census(&self, signal_node: &NodeId) -> Census {
        let mut census = Census::default();
        let mut names = Vec::new();
        let rooms = self.snapshot().await.rooms;

        // A forwarded participant has its actor and its WebSocket in another room.
        let homes = self.local().participants().iter().map(|entry| (entry.sid.clone(), entry.room));
        let homes: BTreeMap<String, RoomKey> = homes.collect();
        for room in rooms {
            let is_forwarded = |sid: &str| {
                homes.get(sid).and_then(|key| self.local().rooms().get(key)).is_some_and(|home| home.name != room.name)
            };
            let there = room.participants.into_iter().filter(|participant| {
                participant.connected && participant.signal_node == *signal_node && !is_forwarded(&participant.sid)
            });
            census.participants.extend(there.map(|participant| (room.name.public(), participant.identity)));
            names.push(room.name);
        }

        census.rooms.extend(names);
        let hosted = self.placement_snapshot().await.rooms.into_iter();
        census.roots = hosted.filter(|hosted| hosted.has_subrooms).map(|hosted| hosted.room).collect();
        census
    }

    pub(crate) fn served(&self) -> BTreeSet<RoomKey> {
        let served: BTreeSet<ActorId> = self.local().served().iter().map(|actor| actor.get_id()).collect();
        let rooms = self.local().rooms().iter();
        rooms.filter(|room| served.contains(&room.actor.get_id())).map(|room| *room.key()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(answers: &[(NodeId, Option<Census>)]) -> Answers<Census> {
        let id = |node: &NodeId| MemberId {
            node_id: node.clone(),
            boot_id: starling_cluster::member::BootId::after(None, 1),
        };
        let answered = answers.iter().filter_map(|(node, census)| Some((id(node), census.clone()?))).collect();
        Answers { answered, silent: answers.iter().filter(|it| it.1.is_none()).map(|it| id(&it.0)).collect() }
    }

    #[test]
    fn a_large_cluster_asks_three_hosts_at_a_time_and_all_in_turn() {
        use starling_cluster::member::{LinkState, MemberState};

        let view = |nodes: usize| {
            let members = (0..nodes).map(|number| {
                let mut metadata = crate::tests::node_metadata(&format!("ND_{number:02}"));
                metadata.load.rooms = u32::from(number % 2 == 1);
                let id = metadata.member.clone();
                let address = ([127, 0, 0, 1], 1).into();
                let state = MemberState::Serving;
                let link = LinkState::Up;

                (
                    id.node_id.clone(),
                    Member {
                        id,
                        address,
                        state,
                        link,
                        round_trip: std::time::Duration::ZERO,
                        metadata: Some(metadata),
                    },
                )
            });
            View { me: crate::tests::node_metadata("ND_04").member, generation: 1, members: members.collect() }
        };
        assert_eq!(asked_members(&view(SMALL_CLUSTER_MAX), 0).len(), SMALL_CLUSTER_MAX);

        let large = view(30);
        let turns: Vec<_> = (7..12).map(|turn| asked_members(&large, turn)).collect();
        assert!(turns.iter().all(|asked| asked.len() == 4 && asked.iter().any(|member| member.id == large.me)));

        let asked: BTreeSet<_> = turns.iter().flatten().map(|member| &member.id).collect();
        assert_eq!(asked.len(), 16, "15 hosts and this node");
    }

    #[test]
    fn partial_census_skips_rooms_with_subrooms_but_finds_their_duplicates() {
        let subroom = "talk~SR_000000000001";
        let names = |names: &[&str]| names.iter().map(|&name| RoomName::from(name)).collect::<BTreeSet<_>>();
        let census = |node: &str, rooms: &[&str], roots: &[&str]| {
            let participants = rooms.iter().map(|room| (RoomName::from(*room).public(), "ada".into())).collect();
            let census = Census { rooms: names(rooms), roots: names(roots), participants };
            (NodeId::try_from(node.to_owned()).expect("node id"), Some(census))
        };

        let answers = [census("a", &["hall", "standup", subroom], &["hall"]), census("b", &[subroom], &[])];
        let partial = ClusterCensus::of(split(&answers), true);
        assert_eq!((partial.only_rooms, partial.duplicate_rooms), (Some(names(&["standup"])), names(&[subroom])));
        assert_eq!(Vec::from_iter(partial.participants), [("standup".into(), "ada".into())]);
        assert_eq!(ClusterCensus::of(split(&answers), false).participants.len(), 3);
    }

    #[test]
    fn cluster_census_merges_answers_and_names_silent_nodes() {
        let node = |name: &str| NodeId::try_from(name.to_owned()).expect("node id");
        let census = |rooms: &[&str], participants: &[(&str, &str)]| {
            let participants = participants.iter().map(|(room, who)| ((*room).into(), (*who).into()));
            Some(Census {
                rooms: rooms.iter().map(|&room| room.into()).collect(),
                participants: participants.collect(),
                ..Census::default()
            })
        };

        let answers = [
            (node("a"), census(&["r", "s"], &[("r", "ada")])),
            (node("b"), None),
            (node("c"), census(&["r"], &[("r", "bob")])),
        ];

        let expected = ClusterCensus::of(split(&answers), false);
        let participants: Vec<&str> = expected.participants.iter().map(|(_, who)| who.as_str()).collect();
        assert_eq!((participants, expected.missing_nodes), (vec!["ada", "bob"], vec![node("b")]));
        assert_eq!(expected.duplicate_rooms, BTreeSet::from(["r".into()]));
    }
}
