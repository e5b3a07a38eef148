//! Moves the participants of meetings between the main room and its breakout rooms, which may be on other nodes.

use crate::rooms::Rooms;
use starling_core::{RoomAnswer, RoomCall};
use starling_meeting::BreakoutEffect;
use starling_meeting::breakouts::room_name;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::Kind;
use starling_rooms::BreakoutCommand;
use starling_runtime::blob::Blob;
use tokio::sync::broadcast::error::RecvError;

/// Index of the reliable channel in [`CHANNELS`](starling_core::CHANNELS).
const RELIABLE: u8 = 0;

/// Runs as long as the node.
pub(crate) async fn run(rooms: Rooms) {
    let mut commands = rooms.context().breakout_commands.subscribe();
    loop {
        match commands.recv().await {
            Ok(command) => drop(tokio::spawn(perform(rooms.clone(), command))),
            Err(RecvError::Lagged(lost)) => {
                tracing::warn!(lost, "too many participants moved to breakout rooms at once")
            }
            Err(RecvError::Closed) => return,
        }
    }
}

async fn perform(rooms: Rooms, BreakoutCommand { main, effect }: BreakoutCommand) {
    match effect {
        BreakoutEffect::Move { identities, from, to } => {
            rooms.move_participants(&room_name(&main, from), &room_name(&main, to), identities).await;
        }
        BreakoutEffect::Recall { room } => {
            let from = room_name(&main, room);
            let found: Option<lk::ListParticipantsResponse> =
                rooms.call_or_warn(&from, RoomCall::Participants).await.message();
            let people = found.unwrap_or_default().participants.into_iter();
            let people = people.filter(|person| ![Kind::Agent as i32, Kind::Egress as i32].contains(&person.kind));
            rooms.move_participants(&from, &main, people.map(|person| person.identity).collect()).await;
        }
        BreakoutEffect::Close { room } => drop(rooms.call_or_warn(&room_name(&main, room), RoomCall::Close).await),
        BreakoutEffect::Send { room, payload } => {
            let user = lk::UserPacket { payload, topic: Some(starling_meeting::TOPIC.into()), ..Default::default() };
            let packet = lk::DataPacket { value: Some(lk::data_packet::Value::User(user)), ..Default::default() };
            let call = RoomCall::SendData { packet: Blob::of(&packet), channel: RELIABLE };
            // The room does not exist until somebody moves there.
            let _ = rooms.call_or_warn(&room_name(&main, room), call).await;
        }
    }
}

impl Rooms {
    /// Performs a call that nobody waits for, and logs its failure.
    async fn call_or_warn(&self, room: &str, call: RoomCall) -> RoomAnswer {
        self.call(room, call).await.unwrap_or_else(|error| {
            tracing::warn!(room, %error, "a breakout room does not answer");
            RoomAnswer::Nothing
        })
    }
}
