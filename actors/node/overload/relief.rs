//! The rooms that an overloaded node passes to nodes with space. The host decides, and not the planner of moves for balance: only
//! the host has the overload without the delay of gossip, and its declared capacity may not show it at all.

use super::admission::{PARTICIPANTS_MIN, share};
use starling_cluster::View;
use starling_cluster::member::{Load, MemberId, NodeMetadata};
use starling_protocol::RoomName;
use std::cmp::Reverse;
use std::time::{Duration, Instant};

/// Time from the start of an overload to the first moves, and between further ones. A move needs the CPU that shedding frees first.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Most rooms of one round, and the share of the node's participants after which it ends.
const ROUND_ROOMS_MAX: usize = 16;
const ROUND_SHARE: f64 = 0.1;
/// Share of a target's capacity up to which it receives rooms; far from an overload, so that rooms do not come back.
const TARGET_SHARE_MAX: f64 = 0.7;
/// Factor by which a room with reduced video is expected to grow at its target.
const VIDEO_RETURN_FACTOR: f64 = 1.5;
/// Time until a moved room shows in the gossiped load of its target.
const CHARGE_TIME: Duration = Duration::from_secs(5);
/// Time before this node tries to move the same room again.
const REST_TIME: Duration = Duration::from_secs(30);

/// A room of this node that may move.
#[derive(Clone, Debug)]
pub(super) struct MovableRoom {
    pub(super) name: RoomName,
    pub(super) participants: usize,
    /// Whether a client would have to resume.
    pub(super) is_noticed: bool,
}

/// A requested move.
#[derive(Clone, Debug)]
pub(super) struct Move {
    pub(super) room: RoomName,
    pub(super) to: MemberId,
    /// The room's share of this node's participants.
    share: f64,
    at: Instant,
}

/// The recent moves of one node.
#[derive(Debug, Default)]
pub(super) struct Relief {
    next_round: Option<Instant>,
    moves: Vec<Move>,
}

impl Relief {
    /// Whether [`Self::plan`] is due.
    pub(super) fn is_due(&mut self, is_overloaded: bool, now: Instant) -> bool {
        self.next_round = is_overloaded.then(|| self.next_round.unwrap_or(now + ROUND_INTERVAL));
        self.next_round.take_if(|due| *due <= now).is_some()
    }

    /// The moves of one round: first rooms whose clients notice nothing, and of those the largest that fit elsewhere.
    pub(super) fn plan(&mut self, view: &View, mut rooms: Vec<MovableRoom>, now: Instant) -> &[Move] {
        self.moves.retain(|earlier| now < earlier.at + REST_TIME);
        let own = view.alive(&view.me).and_then(|me| me.metadata.as_ref());
        let Some(own) = own.filter(|own| !own.draining && own.load.participants as usize >= PARTICIPANTS_MIN) else {
            return &[];
        };

        rooms.retain(|room| self.moves.iter().all(|earlier| earlier.room != room.name));
        rooms.sort_by_key(|room| (room.is_noticed, Reverse(room.participants)));
        let first = self.moves.len();

        let mut moved = 0.0;
        let mut too_large = usize::MAX;
        for room in rooms {
            if moved >= ROUND_SHARE || self.moves.len() - first >= ROUND_ROOMS_MAX || room.participants >= too_large {
                continue;
            }

            let share = room.participants as f64 / f64::from(own.load.participants);
            match self.target(view, own, share, now) {
                Some(to) => {
                    moved += share;
                    self.moves.push(Move { room: room.name, to, share, at: now });
                }
                None => too_large = room.participants,
            }
        }

        &self.moves[first..]
    }

    /// The node of this region that has most space after taking this share of this node's load.
    fn target(&self, view: &View, own: &NodeMetadata, part: f64, now: Instant) -> Option<MemberId> {
        let growth = if own.load.shedding > 0 { VIDEO_RETURN_FACTOR } else { 1.0 };
        let utilisation = |other: &NodeMetadata| {
            let recent =
                self.moves.iter().filter(|earlier| earlier.to == other.member && now < earlier.at + CHARGE_TIME);
            let added = growth * (part + recent.map(|earlier| earlier.share).sum::<f64>());
            let expected = |of: fn(&Load) -> u32| f64::from(of(&other.load)) + added * f64::from(of(&own.load));
            share(expected(|load| load.cpu_millicores), other.capacity.cpu_millicores)
                .max(share(expected(|load| load.egress_mbps), other.capacity.egress_mbps))
        };

        view.living()
            .filter(|other| other.id != view.me && other.takes_rooms())
            .filter_map(|other| other.metadata.as_ref())
            .filter(|other| other.region == own.region && other.load.shedding == 0)
            .map(|other| (utilisation(other), &other.member))
            .filter(|(utilisation, _)| *utilisation <= TARGET_SHARE_MAX)
            .min_by(|(one, _), (other, _)| one.total_cmp(other))
            .map(|(_, member)| member.clone())
    }
}
