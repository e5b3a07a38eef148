//! Tests of single placement cores, driven by inputs and a manual clock.

mod balance;
mod cluster;
mod host_selector;
mod messages;
mod migration_directory;
mod migration_hosts;
mod orphans;
mod refusals;
mod regions;
mod regressions;
mod rules;
mod settle;
pub(crate) mod stall_guard;
mod subroom_load;
mod zones;

use crate::{
    Effect, Epoch, Input, Message, MovingRoom, PlacementCore, PlacementSettings, PlacementSnapshot, RoomHints,
};
use serde::Deserialize;
use serde::de::IntoDeserializer;
use serde::de::value::Error;
use starling_cluster_types::View;
use starling_cluster_types::member::{
    BootId, Capacity, LinkState, Load, Member, MemberId, MemberState, NodeId, NodeMetadata,
};
use starling_protocol::RoomName;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) fn member(node: &str, boot: u64) -> MemberId {
    let name: Result<NodeId, Error> = NodeId::deserialize(node.into_deserializer());
    MemberId { node_id: name.expect("a node id is a string"), boot_id: BootId::after(None, boot) }
}

pub(super) fn serving(me: &MemberId, id: &MemberId, capacity: u32, load: Load) -> Member {
    let metadata = NodeMetadata {
        capacity: Capacity { cpu_millicores: capacity, egress_mbps: capacity },
        load,
        ..NodeMetadata::new(id.clone())
    };

    let link = if me == id { LinkState::Own } else { LinkState::Up };
    let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 7946);
    Member {
        id: id.clone(),
        address,
        state: MemberState::Serving,
        link,
        round_trip: Duration::ZERO,
        metadata: Some(metadata),
    }
}

pub(super) fn view_of(me: &MemberId, members: Vec<Member>) -> Arc<View> {
    let members = members.into_iter().map(|member| (member.id.node_id.clone(), member)).collect();
    Arc::new(View { me: me.clone(), generation: 1, members })
}

/// One placement core with its clock.
pub(super) struct TestNode {
    pub(super) me: MemberId,
    core: PlacementCore,
    start: Instant,
    now: Instant,
}

impl TestNode {
    /// The node `me` with other members of equal capacity, after the settle window.
    pub(super) fn settled(me: &MemberId, others: &[&MemberId]) -> Self {
        let mut node = Self::unsettled(me, others);
        node.advance(1_000);
        node
    }

    pub(super) fn unsettled(me: &MemberId, others: &[&MemberId]) -> Self {
        Self::with_settings(me, others, PlacementSettings::default())
    }

    #[expect(clippy::disallowed_methods, reason = "an instant cannot be made from nothing")]
    pub(super) fn with_settings(me: &MemberId, others: &[&MemberId], settings: PlacementSettings) -> Self {
        let core = PlacementCore::new(me.clone(), settings, 1);
        let start = Instant::now();
        let mut node = Self { me: me.clone(), core, start, now: start };
        node.set_members(others);
        node
    }

    pub(super) fn set_members(&mut self, others: &[&MemberId]) -> Vec<Effect> {
        let me = self.me.clone();
        let ids = others.iter().copied().chain([&me]);
        let view = view_of(&me, ids.map(|id| serving(&me, id, 1_000, Load::default())).collect());
        self.input(Input::View(view))
    }

    pub(super) fn input(&mut self, input: Input) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.core.handle(input, self.now, &mut effects);
        effects
    }

    pub(super) fn receive(&mut self, from: &MemberId, message: Message) -> Vec<Effect> {
        self.input(Input::Received { from: from.clone(), message })
    }

    pub(super) fn locate(&mut self, request: u64, room: &str, failed_host: Option<&MemberId>) -> Vec<Effect> {
        let room = room.to_owned();
        let hints = RoomHints::default();
        let failed_host = failed_host.cloned();
        self.input(Input::Locate { request, room: room.into(), create: true, hints, failed_host })
    }

    /// Advances the clock, with every tick that the core requests.
    pub(super) fn advance(&mut self, milliseconds: u64) -> Vec<Effect> {
        let end = self.now + Duration::from_millis(milliseconds);
        let mut effects = Vec::new();
        while let Some(deadline) = self.core.next_deadline().filter(|deadline| *deadline <= end) {
            self.now = self.now.max(deadline);
            effects.extend(self.input(Input::Tick));
        }
        self.now = end;
        assert!(self.now >= self.start);
        effects
    }

    /// Advances the clock without ticks, like a stalled process.
    pub(super) fn stall(&mut self, milliseconds: u64) {
        self.now += Duration::from_millis(milliseconds);
    }

    pub(super) fn snapshot(&self) -> PlacementSnapshot {
        self.core.snapshot()
    }

    pub(super) fn entries(&self) -> usize {
        self.core.snapshot().entries.len()
    }

    pub(super) fn moving(&self) -> Vec<MovingRoom> {
        self.core.snapshot().moves
    }

    pub(super) fn hosted_epoch(&self, room: &str) -> Option<Epoch> {
        self.core.snapshot().rooms.into_iter().find(|hosted| hosted.room == room).map(|hosted| hosted.epoch)
    }

    pub(super) fn entry_host(&self, room: &str) -> Option<MemberId> {
        self.core.snapshot().entries.into_iter().find(|entry| entry.room == room).map(|entry| entry.host)
    }
}

pub(super) fn sent(effects: &[Effect]) -> Vec<(&MemberId, &Message)> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { to, message, .. } => Some((to, message)),
            _ => None,
        })
        .collect()
}

/// A room name whose directory node is `directory`.
pub(super) fn room_of(directory: &MemberId, all: &[&MemberId]) -> String {
    let [room] = rooms_of(directory, all);
    room
}

/// Different room names with this directory node.
pub(super) fn rooms_of<const N: usize>(directory: &MemberId, all: &[&MemberId]) -> [String; N] {
    let mut membership = crate::membership::Membership::default();
    let members = all.iter().map(|id| serving(directory, id, 1_000, Load::default())).collect();
    membership.update(view_of(directory, members));
    let mut names = (0..10_000)
        .map(|number| format!("room-{number}"))
        .filter(|name| membership.directory_node(&RoomName::from(name)) == Some(directory));
    std::array::from_fn(|_| names.next().expect("every member has a share of the names"))
}
