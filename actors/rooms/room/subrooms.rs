//! Messages between the parts of a large room, and a subroom's search for its root.

use crate::local_rooms::LocalRooms;
use crate::placement::actor::PLACEMENT_TIMEOUT;
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::room::state::RunningRoom;
use crate::session::Admission;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{Topic, Urgency};
use starling_placement::RoomHints;
use starling_protocol::subroom::public_name;
use starling_room_logic::{RoomInput, SubroomEvent, SubroomMessage};
use starling_runtime::calls::ask_within;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::service::{Service, count_dropped};
use std::sync::Arc;

/// Casts with a [`SubroomMessage`].
pub(crate) const SUBROOMS: Service = Service::new("subrooms", Topic(0x0c00));
/// Messages that may wait in a room's mailbox, with its data messages. A further one is refused, which ends its attachment.
const WAITING_MAX: usize = 65_536;

/// Handles a message of another node.
pub(crate) fn receive(context: &LocalRooms, from: MemberId, body: &[u8]) {
    match decode(body) {
        Ok(message) => deliver(context, from, Box::new(message)),
        Err(error) => {
            count_dropped("unreadable");
            tracing::debug!(%from, %error, "dropped an unreadable message about a subroom");
        }
    }
}

/// Passes a message to its room on this node, or refuses it.
fn deliver(context: &LocalRooms, from: MemberId, message: Box<SubroomMessage>) {
    let room = context.served.get(message.receiver()).map(|room| room.clone());
    match room.zip(Admission::take(&context.subroom_messages, WAITING_MAX)) {
        // The sender notices the silence of a room that ends meanwhile.
        Some((room, admission)) => {
            drop(
                room.cast(RoomMessage::Admitted(
                    RoomInput::Subroom(SubroomEvent::Message { from, message }),
                    admission,
                )),
            );
        }
        None => drop(message.refusal().map(|refusal| send(context, &from, Box::new(refusal)))),
    }
}

/// Returns the message if it was not sent.
fn send(context: &LocalRooms, to: &MemberId, message: Box<SubroomMessage>) -> Option<Box<SubroomMessage>> {
    if *to == context.me {
        deliver(context, to.clone(), message);
        return None;
    }
    let sent = encode(&message).map(|body| context.cluster.cast(to, SUBROOMS.topic, Urgency::Needed, body));
    (!matches!(sent, Ok(Ok(())))).then_some(message)
}

impl RunningRoom {
    pub(super) fn send_to_part(&mut self, to: MemberId, message: Box<SubroomMessage>) {
        if let Some(refusal) = send(&self.context, &to, message).and_then(|unsent| unsent.refusal()) {
            self.input(RoomInput::Subroom(SubroomEvent::Message { from: to, message: Box::new(refusal) }));
        }
    }

    pub(super) fn locate_root(&self, failed_host: Option<MemberId>, create: bool) {
        let context = Arc::clone(&self.context);
        let placement = self.placement.clone();
        let myself = self.myself.clone();
        let root = public_name(&self.entry.name).to_owned();

        tokio::spawn(async move {
            let hints = RoomHints { max_participants: 0, region: context.config.node.region.clone(), is_return: false };
            let locate = |reply| PlacementMessage::Locate { room: root.into(), create, hints, failed_host, reply };
            let located = ask_within(&placement, PLACEMENT_TIMEOUT, locate).await.and_then(Result::ok);
            let host = located.map(|located| located.host);

            // A subroom that has ended needs no root.
            let _ = myself.cast(RoomMessage::Input(RoomInput::Subroom(SubroomEvent::RootLocated(host))));
        });
    }
}
