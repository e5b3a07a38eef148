//! Moves the participants of meetings between the main room and its breakout rooms, which may be on other nodes.

use crate::rooms::Rooms;
use futures_util::future::join_all;
use starling_meeting::breakouts::{main_room, room_name};
use starling_meeting::method::{BreakoutsMethod, InternalMethod, Method};
use starling_meeting::{BreakoutEffect, Caller};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::Kind;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{RoomAnswer, RoomCall};
use starling_rooms::BreakoutCommand;
use starling_runtime::blob::Blob;
use std::ops::RangeInclusive;
use tokio::sync::broadcast::error::RecvError;

/// Index of the reliable channel in [`CHANNELS`](starling_room_logic::CHANNELS).
const RELIABLE: u8 = 0;

/// Runs as long as the node.
pub(crate) async fn run(rooms: Rooms) {
    let mut commands = rooms.local().breakout_commands();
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
            let destination = room_name(&main, to);
            // The locks have to be there before the participants. If the room cannot be created, the move reports that.
            if to > 0
                && rooms
                    .create_room(lk::CreateRoomRequest { name: destination.to_string(), ..Default::default() })
                    .await
                    .is_ok()
            {
                rooms.share_rules(&main, to..=to).await;
            }

            rooms.move_participants(&room_name(&main, from), &destination, identities).await;
        }
        BreakoutEffect::Recall { room } => {
            let from = room_name(&main, room);
            let found: Option<lk::ListParticipantsResponse> =
                rooms.call_or_warn(&from, RoomCall::Participants).await.message();
            let people = found.unwrap_or_default().participants.into_iter();
            let people = people.filter(|person| ![Kind::Agent as i32, Kind::Egress as i32].contains(&person.kind));
            for person in people {
                if !rooms.has_place(&main, ParticipantIdentity::from_ref(&person.identity)).await {
                    rooms.move_participants(&from, &main, vec![person.identity.into()]).await;
                }
            }
        }
        BreakoutEffect::ShareRules { rooms: count } => rooms.share_rules(&main, 1..=count).await,
        // The sender of this effect is a breakout room.
        BreakoutEffect::Removed { identity, token } => {
            if let Some((main, _)) = main_room(&main) {
                let from = Caller { identity, is_host: true, ..Caller::default() };
                let body = serde_json::json!(token).to_string().into_bytes().into();
                rooms.ask_meeting(&main, from, InternalMethod::Removed.into(), body).await;
            }
        }
        BreakoutEffect::HandOver { work } => rooms.hand_over(&main, work).await,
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
    /// Copies the current rules of a main room to those of its breakout rooms that exist.
    async fn share_rules(&self, main: &RoomName, numbers: RangeInclusive<usize>) {
        let node = || Caller { is_host: true, ..Caller::default() };
        let Some(rules) = self.ask_meeting(main, node(), InternalMethod::ReadRules.into(), Blob::default()).await
        else {
            return;
        };
        let names: Vec<RoomName> = numbers.map(|number| room_name(main, number)).collect();
        join_all(
            names.iter().map(|room| self.ask_meeting(room, node(), InternalMethod::InheritRules.into(), rules.clone())),
        )
        .await;
    }

    /// Copies the work of a breakout room to its main room. Without the acknowledgement, the breakout room retries.
    async fn hand_over(&self, room: &RoomName, work: Blob) {
        let from = || Caller { identity: room.as_str().into(), is_host: true, ..Caller::default() };
        if let Some((main, _)) = main_room(room)
            && let Some(version) = self.ask_meeting(&main, from(), InternalMethod::KeepWork.into(), work).await
        {
            self.ask_meeting(room, from(), InternalMethod::WorkKept.into(), version).await;
        }
    }

    /// Whether a participant belongs in a breakout room now, or is on the way to one: new rooms may have opened since the call back.
    async fn has_place(&self, main: &RoomName, identity: &ParticipantIdentity) -> bool {
        let from = Caller { identity: identity.clone(), ..Caller::default() };
        let state =
            self.ask_meeting(main, from, BreakoutsMethod::State.into(), Blob::default()).await.unwrap_or_default();
        let state: serde_json::Value = serde_json::from_slice(&state.bytes()).unwrap_or_default();
        state["open"] == true && state["room"].as_u64() > Some(0)
    }

    /// The body of a meeting's reply, if the request has succeeded.
    async fn ask_meeting(&self, room: &RoomName, from: Caller, method: Method, body: Blob) -> Option<Blob> {
        match self.call_or_warn(room, RoomCall::Meeting { from, method, body }).await {
            RoomAnswer::Meeting(reply) if reply.status == 200 => Some(reply.body),
            _ => None,
        }
    }

    /// Performs a call that nobody waits for, and logs its failure.
    async fn call_or_warn(&self, room: &RoomName, call: RoomCall) -> RoomAnswer {
        self.call(room, call).await.unwrap_or_else(|error| {
            tracing::warn!(room = room.as_str(), %error, "a breakout room does not answer");
            RoomAnswer::Nothing
        })
    }
}
