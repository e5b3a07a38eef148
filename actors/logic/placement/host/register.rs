//! Batches of registrations, small enough not to block a link.

use crate::context::Context;
use crate::limits::{REGISTER_BYTES_MAX, REGISTRATIONS_MAX};
use crate::message::{Message, Registration};
use starling_cluster_types::Urgency;
use starling_cluster_types::member::MemberId;
use std::collections::BTreeMap;

/// Bytes of a registration besides its room name, decider and standby: two numbers, two boot ids and MessagePack
/// headers.
const REGISTRATION_OVERHEAD_BYTES: usize = 64;

/// Open batches, by directory node.
#[derive(Default)]
pub(super) struct Batches {
    open: BTreeMap<MemberId, Batch>,
}

#[derive(Default)]
struct Batch {
    rooms: Vec<Registration>,
    bytes: usize,
}

impl Batches {
    pub(super) fn add(&mut self, context: &mut Context<'_>, directory_node: &MemberId, registration: Registration) {
        let decider = registration.epoch.decider.node_id.as_str().len();
        let standby = registration.standby.as_ref().map_or(0, |standby| standby.node_id.as_str().len());
        let bytes = registration.room.len() + decider + standby + REGISTRATION_OVERHEAD_BYTES;
        if !self.open.contains_key(directory_node) {
            self.open.insert(directory_node.clone(), Batch::default());
        }

        let Some(batch) = self.open.get_mut(directory_node) else { return };
        if batch.bytes + bytes > REGISTER_BYTES_MAX || batch.rooms.len() >= REGISTRATIONS_MAX {
            send(context, directory_node, std::mem::take(batch).rooms);
        }
        batch.bytes += bytes;
        batch.rooms.push(registration);
    }

    pub(super) fn send_remaining(self, context: &mut Context<'_>) {
        for (directory_node, batch) in self.open {
            send(context, &directory_node, batch.rooms);
        }
    }
}

/// Sends a droppable message: the next second's registrations replace it.
fn send(context: &mut Context<'_>, directory_node: &MemberId, rooms: Vec<Registration>) {
    context.send_with(directory_node, Message::Register { rooms }, Urgency::Droppable);
}
