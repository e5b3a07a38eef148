//! The reasons why nodes take no room. Only a node's state and its measured load refuse a room; estimates never do.

use crate::cost::Cost;
use serde::{Deserialize, Serialize};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberState, NodeMetadata, Role};
use std::collections::BTreeMap;
use std::fmt;

/// Participants that a node admits whatever its CPU load: so few are not its cause.
pub const PARTICIPANTS_MIN: u32 = 10;

/// The reason why one node takes no room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Obstacle {
    /// The node reduces video.
    Overloaded,
    /// Its measured traffic has reached its capacity.
    Bandwidth,
    /// The node needs its remaining CPU for the rooms that it has.
    Cpu,
    /// The node hosts as many rooms as it may.
    RoomLimit,
    /// The room did not start there.
    StartFailed,
    /// The node has refused the room, and its reason has not arrived.
    Refused,
    /// The node has not answered an assignment or a probe.
    Silent,
    /// The node drains.
    Draining,
    /// Its self-check has failed.
    OutOfService,
    /// The node is not ready.
    Cordoned,
    /// The node is suspect, or has no link to this node.
    Unreachable,
    /// The node lacks the role `room`.
    NoRole,
    /// The node has died.
    Dead,
}

impl Obstacle {
    /// The obstacle that a member's state or measured load is.
    pub(super) fn of(member: &Member) -> Option<Self> {
        if !member.is_alive() {
            return Some(Self::Dead);
        }
        let Some(metadata) = &member.metadata else { return Some(Self::Unreachable) };

        if !metadata.roles.contains(&Role::Room) {
            Some(Self::NoRole)
        } else if metadata.health.is_out_of_service {
            Some(Self::OutOfService)
        } else if metadata.draining || member.state == MemberState::Draining {
            Some(Self::Draining)
        } else if !metadata.ready {
            Some(Self::Cordoned)
        } else if member.state == MemberState::Suspect || !matches!(member.link, LinkState::Own | LinkState::Up) {
            Some(Self::Unreachable)
        } else if metadata.load.shedding > 0 {
            Some(Self::Overloaded)
        } else {
            Self::of_load(metadata)
        }
    }

    /// The resource whose measured use has reached the node's capacity.
    pub(super) fn of_load(metadata: &NodeMetadata) -> Option<Self> {
        let (cpu, egress) = Cost::measured(&metadata.load).shares(&metadata.capacity);
        if egress >= 1.0 {
            Some(Self::Bandwidth)
        } else if cpu >= 1.0 && metadata.load.participants >= PARTICIPANTS_MIN {
            Some(Self::Cpu)
        } else {
            None
        }
    }

    /// The words that follow "the node is".
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Overloaded => "overloaded",
            Self::Bandwidth => "out of bandwidth",
            Self::Cpu => "out of CPU",
            Self::RoomLimit => "at the limit of rooms per node",
            Self::StartFailed => "unable to start the room",
            Self::Refused => "refusing the room",
            Self::Silent => "not answering",
            Self::Draining => "draining",
            Self::OutOfService => "out of service",
            Self::Cordoned => "cordoned or still starting",
            Self::Unreachable => "suspect or unreachable",
            Self::NoRole => "without the role room",
            Self::Dead => "dead",
        }
    }
}

/// Numbers of nodes by their obstacle. Clients receive the text with HTTP status 503, so it names no node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Obstacles(BTreeMap<Obstacle, usize>);

impl Obstacles {
    /// The obstacles of the members. Those that have left on purpose do not count.
    pub(super) fn of<'a>(members: impl Iterator<Item = &'a Member>) -> Self {
        let listed = members.filter(|member| !matches!(member.state, MemberState::Left | MemberState::Forgotten));
        let mut obstacles = Self::default();
        obstacles.extend(listed.filter_map(Obstacle::of));
        obstacles
    }
}

impl Extend<Obstacle> for Obstacles {
    fn extend<Found: IntoIterator<Item = Obstacle>>(&mut self, found: Found) {
        for obstacle in found {
            *self.0.entry(obstacle).or_default() += 1;
        }
    }
}

impl fmt::Display for Obstacles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Dead nodes and those with other roles explain a refusal only if the cluster has no others.
        let is_host = |obstacle: &Obstacle| !matches!(obstacle, Obstacle::NoRole | Obstacle::Dead);
        let has_hosts = self.0.keys().any(is_host);
        let named = self.0.iter().filter(|(obstacle, _)| !has_hosts || is_host(obstacle));
        let sentence = |(obstacle, count): (&Obstacle, &usize)| match count {
            1 => format!("1 node is {}", obstacle.words()),
            _ => format!("{count} nodes are {}", obstacle.words()),
        };

        let sentences: Vec<String> = named.map(sentence).collect();
        if sentences.is_empty() {
            return formatter.write_str("the cluster has no other node");
        }
        formatter.write_str(&sentences.join(", "))
    }
}

/// The reason why no node would accept a new room now, in words; `None` if one would.
#[must_use]
pub fn obstacle(view: &View) -> Option<String> {
    let is_refused = view.members.values().all(|member| Obstacle::of(member).is_some());
    is_refused.then(|| Obstacles::of(view.members.values()).to_string())
}
