//! Migrations that even out the load of the nodes.

use crate::cost::Cost;
use crate::tests::{TestNode, member, room_of, serving, view_of};
use crate::{Effect, Epoch, Input, Message, PlacementEvent, PlacementSettings, Registration, standby};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::{Load, MemberId};
use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// Capacity of each node, megabits per second and thousandths of a core.
const CAPACITY: u32 = 1_000;
/// Interval between two looks at the loads, milliseconds.
const STEP_MS: u64 = 10_000;

/// A directory node of all names and two further hosts, with the loads that the rooms cause.
struct Floor {
    directory: TestNode,
    ids: [MemberId; 3],
    regions: [&'static str; 3],
    /// Host, epoch and participants of each room.
    rooms: BTreeMap<RoomName, (usize, Epoch, u32)>,
    /// Times of each room's moves, milliseconds.
    moved: BTreeMap<RoomName, Vec<u64>>,
    now_ms: u64,
}

impl Floor {
    fn new(percent: u8) -> Self {
        let ids = [member("ND_a", 1), member("ND_b", 1), member("ND_c", 1)];
        let settings = PlacementSettings { rebalance_percent: percent, ..PlacementSettings::default() };
        let directory = TestNode::with_settings(&ids[0], &[&ids[1], &ids[2]], settings);
        Self { directory, ids, regions: [""; 3], rooms: BTreeMap::new(), moved: BTreeMap::new(), now_ms: 0 }
    }

    fn add(&mut self, count: usize, at: usize, participants: u32) {
        let all: Vec<&MemberId> = self.ids.iter().collect();
        let mut names = (0..).map(|number| format!("room-{number}"));
        let membership = membership(&self.ids[0], &all);
        for _ in 0..count {
            let free = names.find(|name| {
                membership.directory_node(&RoomName::from(name)) == Some(&self.ids[0])
                    && !self.rooms.contains_key(name.as_str())
            });
            self.rooms
                .insert(free.unwrap().into(), (at, Epoch { counter: 1, decider: self.ids[0].clone() }, participants));
        }
    }

    fn load(&self, node: usize) -> Load {
        let mut load = Cost::default();
        for (_, _, participants) in self.rooms.values().filter(|(at, ..)| *at == node) {
            load = load.plus(Cost::of_participants(*participants));
        }

        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small and positive")]
        let whole = |amount: f64| (amount as u32).min(CAPACITY - 1);
        let rooms = self.rooms.values().filter(|(at, ..)| *at == node).count();
        Load {
            cpu_millicores: whole(load.cpu_millicores),
            egress_mbps: whole(load.egress_mbps),
            rooms: u32::try_from(rooms).unwrap(),
            participants: 0,
            ..Load::default()
        }
    }

    /// The difference between the highest and the lowest used share of capacity.
    fn spread(&self) -> f64 {
        let share = |node| f64::from(self.load(node).egress_mbps) / f64::from(CAPACITY);
        let shares: Vec<f64> = (0..3).map(share).collect();
        shares.iter().copied().fold(0.0, f64::max) - shares.iter().copied().fold(1.0, f64::min)
    }

    /// Ten seconds: loads are gossiped, rooms register, migrations complete at once.
    fn step(&mut self) {
        let members = (0..3).map(|node| {
            let mut member = serving(&self.ids[0], &self.ids[node], CAPACITY, self.load(node));
            member.metadata.as_mut().unwrap().region = self.regions[node].into();
            member
        });

        let view = view_of(&self.ids[0], members.collect());
        let mut effects = self.directory.input(Input::View(view.clone()));
        for node in 0..3 {
            let here = self.rooms.iter().filter(|(_, (at, ..))| *at == node);
            let register = |(room, (_, epoch, participants)): (&RoomName, &(usize, Epoch, u32))| Registration {
                room: room.clone(),
                epoch: epoch.clone(),
                participants: *participants,
                standby: standby(&view, room, &self.ids[node]),
            };

            let rooms = here.map(register).collect();
            let from = self.ids[node].clone();
            effects.extend(self.directory.receive(&from, Message::Register { rooms }));
        }

        effects.extend(self.directory.advance(STEP_MS));
        self.now_ms += STEP_MS;
        while !effects.is_empty() {
            effects = std::mem::take(&mut effects).into_iter().flat_map(|effect| self.answer(effect)).collect();
        }
    }

    fn answer(&mut self, effect: Effect) -> Vec<Effect> {
        match effect {
            Effect::Send { to, message: Message::Prepare { room, epoch, .. }, .. } => {
                self.directory.receive(&to, Message::Prepared { room, epoch })
            }
            Effect::PrepareRoom { room, epoch, .. } => self.directory.input(Input::Prepared { room, epoch }),
            Effect::Send { to, message: Message::Freeze { room, epoch, .. }, .. } => {
                self.directory.receive(&to, Message::Synced { room, epoch })
            }
            Effect::FreezeRoom { room, epoch, .. } => self.directory.input(Input::Synced { room, epoch }),
            Effect::Event(PlacementEvent::Moved { room, host, epoch, .. }) => {
                let at = self.ids.iter().position(|id| *id == host).unwrap();
                let entry = self.rooms.get_mut(&room).unwrap();
                entry.0 = at;
                entry.1 = epoch;
                self.moved.entry(room).or_default().push(self.now_ms);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }
}

fn membership(me: &MemberId, all: &[&MemberId]) -> crate::membership::Membership {
    let mut membership = crate::membership::Membership::default();
    membership.update(view_of(me, all.iter().map(|id| serving(me, id, CAPACITY, Load::default())).collect()));
    membership
}

#[test]
fn rested_rooms_move_until_the_loads_are_similar() {
    let mut floor = Floor::new(30);
    floor.add(20, 1, 9);
    assert!(floor.spread() > 0.8, "{}", floor.spread());

    (0..59).for_each(|_| floor.step());
    assert!(floor.moved.is_empty(), "rooms rest first");
    (0..120).for_each(|_| floor.step());
    assert!(floor.spread() <= 0.35, "{}", floor.spread());

    let moves = floor.moved.len();
    (0..600).for_each(|_| floor.step());
    assert_eq!(floor.moved.len(), moves, "no move without a change of load");
    assert!(floor.moved.values().all(|times| times.len() == 1));
}

#[test]
fn other_rooms_move_instead_of_a_pinned_one() {
    let mut floor = Floor::new(30);
    floor.add(1, 1, 12);
    let largest = floor.rooms.keys().next().unwrap().clone();
    floor.add(19, 1, 9);

    for step in 0..200 {
        floor.step();
        if step % 6 == 0 {
            floor.directory.receive(&floor.ids[1], Message::Pinned { room: largest.clone() });
        }
    }

    assert!(floor.spread() <= 0.35 && !floor.moved.contains_key(&largest), "{:?}", floor.moved);
}

#[test]
fn host_pins_a_room_each_minute_while_a_move_would_end_a_session() {
    let directory = member("ND_a", 1);
    let me = member("ND_b", 1);
    let room = room_of(&directory, &[&directory, &me]);
    let epoch = Epoch { counter: 1, decider: directory.clone() };
    let mut host = TestNode::settled(&me, &[&directory]);
    host.receive(&directory, Message::Assign { room: room.clone().into(), epoch, participants: 1, replica_at: None });

    let pins = [false, true, false].map(|is_pinned| {
        host.input(Input::RoomLoad { room: room.clone().into(), participants: 1, is_pinned });
        let effects = (0..1_500).flat_map(|_| host.advance(100));
        effects.filter(|it| matches!(it, Effect::Send { message: Message::Pinned { .. }, .. })).count()
    });
    assert_eq!(pins, [0, 3, 0]);
}

#[test]
fn no_room_moves_if_balancing_is_off_or_would_not_help() {
    let mut off = Floor::new(0);
    off.add(20, 1, 9);
    (0..200).for_each(|_| off.step());
    assert!(off.moved.is_empty());
    let mut one = Floor::new(30);
    one.add(1, 1, 100);
    assert!(one.spread() > 0.3);
    (0..200).for_each(|_| one.step());
    assert!(one.moved.is_empty(), "the other node would have the load instead");
}

#[test]
fn random_loads_never_move_a_room_twice_within_its_rest() {
    let mut floor = Floor::new(30);
    let mut random = SmallRng::seed_from_u64(4);
    for node in 0..3 {
        floor.add(12, node, 4);
    }

    let mut back = 0;
    for minute in 0..1_000_u32 {
        if minute % 20 == 0 {
            for (_, _, participants) in floor.rooms.values_mut() {
                // A few large meetings among small ones make the loads uneven.
                *participants =
                    if random.random_ratio(1, 8) { random.random_range(20..60) } else { random.random_range(0..10) };
            }
        }

        let before: BTreeMap<RoomName, usize> =
            floor.rooms.iter().map(|(room, (at, ..))| (room.clone(), *at)).collect();
        let spread = floor.spread();
        (0..6).for_each(|_| floor.step());

        let changed = floor.rooms.iter().filter(|(room, (at, ..))| before[*room] != *at).count();
        if changed > 0 && floor.spread() > spread {
            back += 1;
        }
    }

    let rest = crate::limits::REBALANCE_COOLDOWN.as_millis();
    for (room, times) in &floor.moved {
        let soon = times.windows(2).find(|pair| u128::from(pair[1] - pair[0]) < rest);
        assert_eq!(soon, None, "{room} moved twice within its rest");
    }
    assert!(!floor.moved.is_empty(), "some moved");
    assert_eq!(back, 0, "moves never left the loads farther apart");
}

#[test]
fn rooms_move_only_within_their_region() {
    let mut floor = Floor { regions: ["us", "eu", "eu"], ..Floor::new(30) };
    floor.add(20, 1, 8);
    (0..360).for_each(|_| floor.step());
    let at = |node| floor.rooms.values().filter(|(at, ..)| *at == node).count();
    assert!(at(0) == 0 && at(2) > 0, "{} rooms in the other region, {} at the neighbour", at(0), at(2));
}
