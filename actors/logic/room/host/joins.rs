//! Joins at the host: in a large room they may wait for an attachment, or go on to a subroom.

use super::stage::QUEUED_INPUTS_MAX;
use crate::client::{Join, WebSocket};
use crate::effect::RoomReply;
use crate::error::JoinError;
use crate::host::HostedRoom;
use crate::input::RoomInput;
use std::time::Instant;

impl HostedRoom {
    pub(super) fn join(&mut self, mut join: Box<Join>, websocket: WebSocket, now: Instant) {
        let request = websocket.number;
        if self.room.holds_back(&join) && !self.room.is_closed() {
            if self.held_joins.len() < QUEUED_INPUTS_MAX {
                return self.held_joins.push((join, websocket));
            }
            let reason = format!("{QUEUED_INPUTS_MAX} joins wait for a node of the room").into();
            return self.reply(request, RoomReply::Session(Err(JoinError::Unavailable { reason })));
        }

        let reply = match self.room.route_join(&mut join, now) {
            Ok(None) => RoomReply::Session(self.room.open_session(*join, &websocket, now)),
            // The root's next host has to know a new subroom.
            Ok(Some(ticket)) => RoomReply::Subroom(ticket),
            Err(error) => RoomReply::Session(Err(error)),
        };
        self.reply_after_commit(request, reply);
    }

    /// Returns the joins whose wait is over.
    pub(super) fn release_joins(&mut self) -> Vec<RoomInput> {
        let waits = self.is_serving()
            && !self.room.is_closed()
            && self.held_joins.first().is_none_or(|(join, _)| self.room.holds_back(join));
        let released = if waits { Vec::new() } else { std::mem::take(&mut self.held_joins) };
        released.into_iter().map(|(join, websocket)| RoomInput::Join { join, websocket }).collect()
    }
}
