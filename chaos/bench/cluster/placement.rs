//! The placement cores of a large cluster in virtual time: rooms are created while a node joins.

use super::membership::Join;
use super::{Column, spread};
use starling_cluster::View;
use starling_cluster::member::{Capacity, LinkState, Member, MemberId, MemberState, NodeMetadata};
use starling_placement::limits::{LOCATE_TIMEOUT, SETTLE_WINDOW};
use starling_placement::{Effect, Input, PlacementCore, PlacementSettings, RoomHints};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Delay of a message.
const DELAY: Duration = Duration::from_millis(1);
/// Rooms that are created within the settle window, and again afterwards.
const ROOMS: u32 = 1_000;
/// A room that takes longer has waited.
const PROMPT: Duration = Duration::from_millis(20);

/// Pending inputs by time and order.
#[derive(Default)]
struct Queue {
    inputs: BTreeMap<(Instant, u64), (MemberId, Input)>,
    count: u64,
}

impl Queue {
    fn push(&mut self, at: Instant, to: &MemberId, input: Input) {
        self.count += 1;
        self.inputs.insert((at, self.count), (to.clone(), input));
    }
}

/// Creates rooms from the moment at which all nodes have the new member, and again three seconds later.
pub(super) fn measure(join: &Join) -> Result<Column, String> {
    let mut queue = Queue::default();
    let before: Vec<&MemberId> = join.seen_at.keys().collect();
    let after: Vec<&MemberId> = before.iter().copied().chain([&join.member]).collect();
    for (id, at) in &join.seen_at {
        queue.push(join.at - 2 * SETTLE_WINDOW, id, Input::View(view(id, &before)));
        queue.push(*at, id, Input::View(view(id, &after)));
    }

    queue.push(join.at, &join.member, Input::View(view(&join.member, &after)));
    let seen_at = *join.seen_at.values().max().ok_or("no node has the new member")?;
    let mut began = Vec::new();
    for start in [seen_at, seen_at + Duration::from_secs(3)] {
        for (number, asker) in (0..ROOMS).zip(before.iter().cycle()) {
            let request = began.len() as u64;
            let at = start + SETTLE_WINDOW / 2 * number / ROOMS;
            let room = format!("room-{request}");
            let hints = RoomHints::default();
            queue.push(at, asker, Input::Locate { request, room: room.into(), create: true, hints, failed_host: None });
            began.push(at);
        }
    }

    let times = run(queue, &began, seen_at + 2 * LOCATE_TIMEOUT)?;
    let (joining, calm) = times.split_at(ROOMS as usize);
    let waited = joining.iter().filter(|time| **time > PROMPT).count();
    Ok(vec![
        ("placing a room, at 1 ms for each message", spread(calm)),
        ("the same just after a node has joined", format!("{}; {waited} of {ROOMS} waited", spread(joining))),
    ])
}

/// Runs until all requests are answered, and returns their durations.
fn run(mut queue: Queue, began: &[Instant], end: Instant) -> Result<Vec<Duration>, String> {
    let mut cores: BTreeMap<MemberId, (PlacementCore, Option<Instant>)> = BTreeMap::new();
    let mut times = BTreeMap::new();
    let mut effects = Vec::new();
    while times.len() < began.len() {
        let next = queue.inputs.pop_first().filter(|((now, _), _)| *now < end);
        let ((now, seed), (id, input)) = next.ok_or("a room was not placed")?;
        let new = || (PlacementCore::new(id.clone(), PlacementSettings::default(), seed), None);
        let (core, tick_at) = cores.entry(id.clone()).or_insert_with(new);
        if matches!(input, Input::Tick) && tick_at.take_if(|at| *at == now).is_none() {
            continue;
        }

        core.handle(input, now, &mut effects);
        let deadline = core.next_deadline().map(|at| at.max(now));
        if let Some(at) = deadline.filter(|at| tick_at.replace(*at) != Some(*at)) {
            queue.push(at, &id, Input::Tick);
        }

        for effect in effects.drain(..) {
            match effect {
                Effect::Send { to, message, .. } => {
                    queue.push(now + DELAY, &to, Input::Received { from: id.clone(), message })
                }
                Effect::StartRoom { room, epoch, .. } => queue.push(now, &id, Input::RoomStarted { room, epoch }),
                Effect::Located { request, result } => {
                    result.map_err(|error| format!("a room was not placed: {error}"))?;
                    times.insert(request, now - began[request as usize]);
                }
                _ => {}
            }
        }
    }

    Ok(times.into_values().collect())
}

fn view(me: &MemberId, members: &[&MemberId]) -> Arc<View> {
    let member = |id: &MemberId| {
        let capacity = Capacity { cpu_millicores: 8_000, egress_mbps: 10_000 };
        let metadata = Some(NodeMetadata { capacity, ..NodeMetadata::new(id.clone()) });
        let link = if id == me { LinkState::Own } else { LinkState::Up };
        Member {
            id: id.clone(),
            address: ([127, 0, 0, 1], 7_946).into(),
            state: MemberState::Serving,
            link,
            round_trip: Duration::ZERO,
            metadata,
        }
    };
    let members = members.iter().map(|id| (id.node_id.clone(), member(id))).collect();

    Arc::new(View { me: me.clone(), generation: 1, members })
}
