//! The other participants and their tracks, as a session's client has them.

use super::Room;
use starling_cluster_types::member::MemberId;
use starling_media_types::id::TrackKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::response::EncodedResponse;
use starling_room_logic::{ToEndpoint, signal};
use std::collections::BTreeMap;

/// Everything that a room has sent a session about the others.
#[derive(Debug, Default)]
pub(crate) struct Roster {
    /// Messages on the current WebSocket. They are decoded only for a check.
    pub(super) received: Vec<EncodedResponse>,
    /// Keys of the subscribed tracks, by sid.
    pub(crate) subscribed: BTreeMap<String, TrackKey>,
}

impl Roster {
    pub(super) fn receive(&mut self, message: ToEndpoint) {
        match message {
            ToEndpoint::Encoded(response) => self.received.push(response),
            ToEndpoint::Subscribe(track) => drop(self.subscribed.insert(track.info.sid, track.key)),
            ToEndpoint::Unsubscribe { track_sid } => drop(self.subscribed.remove(&track_sid)),
            _ => {}
        }
    }

    /// The room and its participants by identity. Like LiveKit's SDKs, this ignores an update with a lower version.
    pub(crate) fn decoded(&self) -> (lk::Room, BTreeMap<String, lk::ParticipantInfo>) {
        let mut room = None;
        let mut participants = BTreeMap::<String, lk::ParticipantInfo>::new();
        for message in self.received.iter().filter_map(EncodedResponse::message) {
            let (new_room, infos) = match message {
                signal::Message::Join(join) => (join.room, join.other_participants),
                signal::Message::Update(update) => (None, update.participants),
                signal::Message::RoomUpdate(update) => (update.room, Vec::new()),
                _ => continue,
            };
            room = new_room.or(room);

            for info in infos {
                let is_later = |known: &lk::ParticipantInfo| known.sid == info.sid && known.version > info.version;
                if info.state() == State::Disconnected {
                    participants.remove(&info.identity);
                } else if !participants.get(&info.identity).is_some_and(is_later) {
                    participants.insert(info.identity.clone(), info);
                }
            }
        }

        (room.unwrap_or_default(), participants)
    }
}

impl Room {
    /// The infos of other participants that the room has sent a session.
    pub(crate) fn roster(&self, sid: &str) -> Option<&Roster> {
        self.sessions.get(sid).map(|session| &session.roster)
    }

    /// Keys under which this node receives the tracks of a session, by sid.
    pub(crate) fn published(&self, sid: &str) -> impl Iterator<Item = (&String, &TrackKey)> {
        self.sessions.get(sid).into_iter().flat_map(|session| &session.published)
    }

    /// The node from which the media plane takes a track; `None` in a room without subrooms.
    pub(crate) fn source(&self, track: TrackKey) -> Option<&MemberId> {
        self.sources.get(&track)
    }
}
