//! The parts of large rooms on simulated nodes: the work of `actors/rooms/room/subrooms.rs`.

use crate::bug::Bug;
use crate::event::Event;
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::{Input, RoomHints};
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;
use starling_room_logic::{RoomInput, SubroomEvent, SubroomMessage};

/// Numbers of the subrooms' locate requests start here: above those of clients, and below those of applications.
pub(crate) const ROOT_REQUESTS: u64 = 1 << 58;
/// One in this many messages finds the window of its link full.
const CONGESTED_ONE_IN: u32 = 1_000;

/// A subroom's actor that waits for the host of its root.
#[derive(Debug)]
pub(crate) struct RootSearch {
    subroom: RoomName,
    began: u64,
}

impl World {
    /// Whether the rooms of this history grow by subrooms.
    pub(crate) fn has_subrooms(&self) -> bool {
        self.plan.subroom_size > 0
    }

    /// Sends a message to a root or subroom. The sender receives the refusal of one that cannot leave.
    pub(crate) fn send_to_part(&mut self, node: usize, to: MemberId, message: Box<SubroomMessage>) {
        let from = self.nodes[node].member();
        let refusal = message.refusal();
        let is_congested = to != from && !self.calm && self.random.random_ratio(1, CONGESTED_ONE_IN);
        let peer = if is_congested { None } else { self.nodes.iter().position(|peer| peer.node_id == to.node_id) };
        self.history.note(&[self.now, node as u64, to.boot_id.number()]);
        self.trace(format_args!("node {node} -> {to} {message}"));

        if !peer.is_some_and(|peer| self.relay(node, peer, to.boot_id.number(), Payload::ToPart { from, message }))
            && let Some(refusal) = refusal
        {
            let payload = Payload::ToPart { from: to, message: Box::new(refusal) };
            self.schedule(self.now, Event::Local { node, boot: self.nodes[node].boot, payload });
        }
    }

    /// Passes a message to its room, or refuses it.
    pub(crate) fn receive_for_part(&mut self, node: usize, from: MemberId, message: Box<SubroomMessage>) {
        let room = message.receiver().to_owned();
        if self.nodes[node].rooms.contains_key(RoomName::from_ref(&room)) {
            let input = RoomInput::Subroom(SubroomEvent::Message { from, message });
            self.with_room(node, RoomName::from_ref(&room), |core, now| core.input(input, now));
        } else if let Some(refusal) = message.refusal() {
            self.send_to_part(node, from, Box::new(refusal));
        }
    }

    pub(crate) fn locate_root(&mut self, node: usize, subroom: &RoomName, failed_host: Option<MemberId>, create: bool) {
        let Some(began) = self.nodes[node].rooms.get(subroom).map(|actor| actor.began) else { return };
        self.numbered += 1;
        let request = ROOT_REQUESTS + self.numbered;
        let room = public_name(subroom).to_owned();
        self.root_searches.insert(request, RootSearch { subroom: subroom.to_owned(), began });
        let payload = Payload::Input(Input::Locate {
            request,
            room: room.into(),
            create,
            hints: RoomHints::default(),
            failed_host,
        });
        self.schedule(self.now, Event::Local { node, boot: self.nodes[node].boot, payload });
    }

    pub(crate) fn root_located(&mut self, node: usize, request: u64, host: Option<MemberId>) {
        let Some(RootSearch { subroom, began }) = self.root_searches.remove(&request) else { return };
        let is_ignored = self.plan.bug == Some(Bug::AttachesOnce) && self.now > began + 3_000;
        if !is_ignored && self.nodes[node].rooms.get(&subroom).is_some_and(|actor| actor.began == began) {
            self.report.subrooms.attachments += u64::from(host.is_some());
            let input = RoomInput::Subroom(SubroomEvent::RootLocated(host));
            self.with_room(node, &subroom, |core, now| core.input(input, now));
        }
    }
}
