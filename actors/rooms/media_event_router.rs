//! Router of media events: passes each event to the room or participant that it concerns.

use crate::local_rooms::LocalRooms;
use crate::participant::message::ParticipantMessage;
use crate::room::message::{MigrationStep, RoomMessage};
use crate::session::Admission;
use bytes::Bytes;
use prost::Message as _;
use starling_media::codec::Channel;
use starling_media::command::MediaEvent;
use starling_media::id::PeerId;
use starling_protocol::livekit as lk;
use starling_room_logic::RoomInput;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Data messages that may wait in a room's mailbox; further ones are dropped and counted.
pub(crate) const ROOM_DATA_WAITING_MAX: usize = 8_192;
/// The same for reliable messages, whose senders are slowed long before: the windows of 32 senders.
const ROOM_RELIABLE_WAITING_MAX: usize = 65_536;

/// Runs until the media workers end.
pub(crate) async fn run(context: Arc<LocalRooms>, mut events: mpsc::Receiver<MediaEvent>) {
    while let Some(event) = events.recv().await {
        route(&context, event);
    }
}

/// Passes on one event. Sending fails only for actors that have ended; their events are obsolete.
fn route(context: &LocalRooms, event: MediaEvent) {
    match event {
        MediaEvent::Speakers { room, levels } => context.send_to_room(room, RoomInput::Speakers(levels)),
        MediaEvent::Barrier { room } => {
            if let Some(entry) = context.rooms.get(&room) {
                let _ = entry.actor.cast(RoomMessage::Migration(MigrationStep::ExportBarrier));
            }
        }
        MediaEvent::Data { peer, channel, payload, credit } => {
            let Some(owner) = context.peers.get(&peer).map(|entry| entry.clone()) else { return };
            let Some(room) = context.rooms.get(&owner.room) else { return };
            let limit = if credit.is_some() { ROOM_RELIABLE_WAITING_MAX } else { ROOM_DATA_WAITING_MAX };
            let Some(admission) = Admission::take(&room.data_waiting, limit) else {
                metrics::counter!("starling_actors_data_dropped_total", "reason" => "overload").increment(1);
                return;
            };

            let (channel, payload) = as_data_packet(channel, payload);
            let _ = room
                .actor
                .cast(RoomMessage::Admitted(RoomInput::Data { sid: owner.sid, channel, payload, credit }, admission));
        }
        MediaEvent::PeerConnected { peer }
        | MediaEvent::PathChanged { peer, .. }
        | MediaEvent::PeerEnded { peer, .. }
        | MediaEvent::ChannelOpen { peer, .. }
        | MediaEvent::LayerStarted { peer, .. }
        | MediaEvent::Quality { peer, .. }
        | MediaEvent::CheckpointDue { peer }
        | MediaEvent::ReaderLag { peer, .. }
        | MediaEvent::VideoLimited { peer, .. }
        | MediaEvent::StreamPaused { peer, .. } => to_participant(context, peer, event),
    }
}

fn to_participant(context: &LocalRooms, peer: PeerId, event: MediaEvent) {
    if let Some(owner) = context.peers.get(&peer) {
        let _ = owner.participant.cast(ParticipantMessage::Media(Box::new(event)));
    }
}

/// Turns the bytes of a channel with a custom label into a reliable user packet for all participants, as LiveKit does.
fn as_data_packet(channel: Channel, payload: Bytes) -> (Channel, Bytes) {
    if channel != Channel::Custom {
        return (channel, payload);
    }
    let user = lk::UserPacket { payload: payload.into(), ..Default::default() };
    let packet = lk::DataPacket { value: Some(lk::data_packet::Value::User(user)), ..Default::default() };
    (Channel::Reliable, packet.encode_to_vec().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_of_a_custom_channel_become_a_reliable_user_packet() {
        let (channel, payload) = as_data_packet(Channel::Custom, Bytes::from_static(b"raw"));
        let packet = lk::DataPacket::decode(payload).unwrap();
        let Some(lk::data_packet::Value::User(user)) = packet.value else { panic!("a user packet") };
        assert_eq!((channel, &user.payload[..]), (Channel::Reliable, &b"raw"[..]));
    }
}
