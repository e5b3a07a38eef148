//! Moves that this node's operators requested: each request goes to the directory node once and receives one answer.

use crate::context::Context;
use crate::effect::{Effect, MessageRefusal, MoveRefusal};
use crate::epoch::Located;
use crate::limits::{MOVE_TIMEOUT, MOVES_MAX};
use crate::message::{Message, MoveRequest};
use crate::move_cause::MoveCause;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// Moves that this node's operators wait for.
#[derive(Debug, Default)]
pub(super) struct OperatorMoves {
    pending: BTreeMap<u64, Pending>,
}

#[derive(Debug)]
struct Pending {
    room: RoomName,
    directory_node: MemberId,
    ends_at: Instant,
}

impl OperatorMoves {
    pub(super) fn is_busy(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(super) fn request(&mut self, context: &mut Context<'_>, request: u64, room: RoomName, to: Option<MemberId>) {
        let cluster = context.cluster;
        let refusal = match cluster.directory_node(&room) {
            _ if self.pending.contains_key(&request) => return,
            _ if self.pending.len() >= MOVES_MAX => format!("{MOVES_MAX} other rooms are being moved"),
            None => "this node has no view of the cluster yet".to_owned(),
            Some(directory_node) => {
                let pending = Pending {
                    room: room.clone(),
                    directory_node: directory_node.clone(),
                    ends_at: context.now + MOVE_TIMEOUT,
                };
                self.pending.insert(request, pending);
                let asker = context.me.clone();
                context.send(directory_node, Message::Move(MoveRequest { asker, request, room, to, hops: 0 }));
                return;
            }
        };
        answer(context, request, Err(MoveRefusal::Aborted { why: refusal }));
    }

    pub(super) fn answered(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        request: u64,
        room: &RoomName,
        result: Result<Located, MoveRefusal>,
    ) {
        if self.pending.get(&request).is_none_or(|pending| pending.room != *room) {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        }
        self.pending.remove(&request);
        answer(context, request, result);
    }

    /// The request or its answer is lost; the room may have moved or not.
    pub(super) fn link_lost(&mut self, context: &mut Context<'_>, member: &MemberId) {
        for (request, _) in self.pending.extract_if(.., |_, pending| pending.directory_node == *member) {
            let why = "the link to the room's directory node broke; the room may have moved".to_owned();
            answer(context, request, Err(MoveRefusal::Aborted { why }));
        }
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        for (request, _) in self.pending.extract_if(.., |_, pending| pending.ends_at <= now) {
            answer(context, request, Err(MoveRefusal::TimedOut));
        }
    }
}

fn answer(context: &mut Context<'_>, request: u64, result: Result<Located, MoveRefusal>) {
    context.effects.push(Effect::Moved { request: MoveCause::unmark(request), result });
}
