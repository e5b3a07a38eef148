//! Moves rooms to this node that receive participants of its rooms.

use crate::rooms::Rooms;
use parking_lot::Mutex;
use ractor::ActorRef;
use starling_media::id::RoomKey;
use starling_placement::MoveCause;
use starling_protocol::RoomName;
use starling_room_logic::{ForwardMessage, RoomInput};
use starling_rooms::{RoomMessage, WantedRoom};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::error::RecvError;

/// Attempts to move one room. Meanwhile, the other room may move as well.
const ATTEMPTS_MAX: u32 = 10;
/// Pause after a failed attempt, multiplied by the number of attempts.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// Checks whether this node serves a room that has just arrived, and the pause after the first one, multiplied by their number.
const SERVED_CHECKS_MAX: u32 = 10;
const SERVED_PAUSE: Duration = Duration::from_millis(50);

/// Runs as long as the node.
pub(crate) async fn run(rooms: Rooms) {
    let mut wanted = rooms.local().wanted_rooms();
    let moving: Arc<Mutex<BTreeSet<RoomName>>> = Arc::default();
    loop {
        let wanted = match wanted.recv().await {
            Ok(wanted) => wanted,
            Err(RecvError::Lagged(_)) => continue,
            Err(RecvError::Closed) => return,
        };
        if !moving.lock().insert(wanted.room.clone()) {
            continue;
        }

        let rooms = rooms.clone();
        let moving = Arc::clone(&moving);
        tokio::spawn(async move {
            bring(&rooms, &wanted).await;
            moving.lock().remove(&wanted.room);
        });
    }
}

/// Moves a room here, and has the other room forward its participants again.
async fn bring(rooms: &Rooms, wanted: &WantedRoom) {
    let me = rooms.me();
    for attempt in 1..=ATTEMPTS_MAX {
        let Some(source) = forwarding_room(rooms, wanted.by).await else { return };
        let is_here = rooms.local().served().contains_key(&wanted.room);
        let moved = if is_here {
            Ok(())
        } else {
            rooms.move_room_for(MoveCause::Forwarding, &wanted.room, Some(me.as_str())).await.map(drop)
        };
        match moved {
            Ok(()) => {
                // A room that has ended forwards nothing.
                let resend = ForwardMessage::Resend { room: wanted.room.clone() };
                let _ = source.cast(RoomMessage::Input(RoomInput::Forward(resend)));
                return;
            }
            Err(error) => {
                tracing::debug!(room = wanted.room.as_str(), %error, "a room could not move to the participants that it receives");
                tokio::time::sleep(ATTEMPT_PAUSE * attempt).await;
            }
        }
    }

    tracing::warn!(
        room = wanted.room.as_str(),
        "the room could not move here, so that participants are not forwarded to it"
    );
}

/// The room that forwards participants; `None` if it has ended or moved away. A room that moves here already forwards a moment
/// before this node serves it.
async fn forwarding_room(rooms: &Rooms, room: RoomKey) -> Option<ActorRef<RoomMessage>> {
    for check in 1..=SERVED_CHECKS_MAX {
        let (name, actor) = rooms.local().rooms().get(&room).map(|room| (room.name.clone(), room.actor.clone()))?;
        if rooms.local().served().contains_key(&name) {
            return Some(actor);
        }
        tokio::time::sleep(SERVED_PAUSE * check).await;
    }
    None
}
