//! Roles in a meeting, and the tokens with their grants.

use serde::{Deserialize, Serialize};
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};

/// Validity of a token, seconds. The room's host sends new ones for as long as the participant is connected.
const TOKEN_SECONDS: i64 = 600;

/// Role in a meeting, the lower one first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Takes part.
    #[default]
    Guest,
    /// Also controls the others, records and ends the meeting.
    Host,
}

impl Role {
    /// The name in the API and in metrics.
    pub fn name(self) -> &'static str {
        if self == Self::Host { "host" } else { "guest" }
    }

    /// Claims of a participant's token.
    pub fn claims(self, room: &RoomName, identity: ParticipantIdentity, name: String, now_s: i64) -> Claims {
        let video = VideoGrants::of_meeting_page(room.to_owned(), self == Self::Host);
        Claims { sub: identity, name, nbf: Some(now_s), exp: now_s + TOKEN_SECONDS, video, ..Claims::default() }
    }
}
