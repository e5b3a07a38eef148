//! The clients that have recently joined or resumed on this node, for the logs of their connections.

use parking_lot::Mutex;
use starling_media::id::RoomKey;
use starling_protocol::ParticipantIdentity;
use starling_room_logic::Join;
use starling_runtime::clock;

/// Notes that wait to be taken; further ones are dropped.
const NOTES_MAX: usize = 10_000;
const CLIENT_CHARS_MAX: usize = 100;

/// A join or a resume.
#[derive(Clone, Debug)]
pub struct JoinNote {
    /// The room.
    pub room: RoomKey,
    /// The participant.
    pub identity: ParticipantIdentity,
    /// SDK, browser and system.
    pub client: String,
    /// Whether the client continues a session.
    pub is_resume: bool,
    /// Milliseconds since the epoch.
    pub at_ms: i64,
}

/// The notes of all rooms.
#[derive(Debug, Default)]
pub struct JoinNotes(Mutex<Vec<JoinNote>>);

impl JoinNotes {
    pub(crate) fn add(&self, room: RoomKey, join: &Join) {
        let client = &join.parameters.client;
        let sdk = format!("{} SDK", client.sdk().as_str_name().to_lowercase());
        let parts =
            [(&sdk, &client.version), (&client.browser, &client.browser_version), (&client.os, &client.os_version)];
        let named = parts
            .into_iter()
            .filter(|part| !part.0.is_empty())
            .map(|(name, version)| format!("{name} {version}").trim().to_owned());
        let client = Vec::from_iter(named).join(", ").chars().take(CLIENT_CHARS_MAX).collect();
        let identity = join.claims.identity().to_owned();
        let is_resume = join.parameters.reconnect;

        let mut notes = self.0.lock();
        if notes.len() < NOTES_MAX {
            notes.push(JoinNote { room, identity, client, is_resume, at_ms: clock::calendar().unix_ms });
        }
    }

    /// The notes since the last call.
    pub fn take(&self) -> Vec<JoinNote> {
        std::mem::take(&mut *self.0.lock())
    }
}
