//! A person's place in a running meeting. The meeting's main room reports it, and the access policy decides by it.

use serde::{Deserialize, Serialize};
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, Realm};

/// The holder of a token that Starling has issued for a meeting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TokenHolder {
    /// Identity of the device.
    pub identity: ParticipantIdentity,
    /// See [`Claims::person`]. If it is empty, the room uses the person that it has for the identity.
    pub person: String,
    /// See [`Claims::issue_time_ms`].
    pub issued_ms: i64,
}

impl TokenHolder {
    /// The holder of this token.
    #[must_use]
    pub fn of(claims: &Claims) -> Self {
        Self {
            identity: claims.identity().to_owned(),
            person: claims.person().to_owned(),
            issued_ms: claims.issue_time_ms(),
        }
    }
}

/// Whether the holder of a token takes part in the meeting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Participation {
    /// The device has not entered this meeting.
    #[default]
    Absent,
    /// The device is in the waiting room.
    Waiting,
    /// The device is in the main room or a breakout room, or on its way between them.
    Present,
    /// The device has entered this meeting, and is not connected now.
    Left,
    /// A host has removed the person after the token was issued, or for the rest of the meeting.
    Removed,
}

/// The facts of a running meeting about the holder of a token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standing {
    /// Whether the holder takes part.
    pub participation: Participation,
    /// Whether a host has made the person a host, and has not taken that back.
    pub is_cohost: bool,
    /// Whether a device of the person is in the meeting as a host by link, login or role. Co-hosts cannot remove such a person.
    pub is_host_by_token: bool,
    /// See [`Claims::person`].
    pub person: String,
    /// Identities of the person's devices in the room that answers, also those in its waiting room.
    pub devices: Vec<ParticipantIdentity>,
    /// Number of the breakout room to which the person belongs; 0 = the main room.
    pub breakout_room: usize,
    /// Id of the main room, which differs for each meeting of the same name.
    pub room_sid: String,
    /// Unix time at which the main room was created, milliseconds.
    pub started_ms: i64,
    /// The side that has opened the room.
    pub realm: Option<Realm>,
}
