//! The owner of a running room. Applications, the meeting page and Jitsi's interface share the names of rooms, but not the rooms.

use serde::{Deserialize, Serialize};

/// The side that has opened a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Realm {
    /// A holder of an API key, by a token or by the server API.
    Application,
    /// A user or a visitor of the meeting page, who has chosen the name.
    Page,
    /// The meeting page, under a random name or by the link of an operator or an application. Applications and the page both enter.
    Shared,
    /// An application of Jitsi's interface, by a hash of its id.
    Jitsi(u64),
}

impl Realm {
    /// Whether a room's realm excludes a token's. A room that nobody has opened yet and a token without a realm exclude nothing.
    #[must_use]
    pub fn differ(room: Option<Self>, token: Option<Self>) -> bool {
        match (room, token) {
            (None, _) | (_, None | Some(Self::Shared)) => false,
            (Some(Self::Shared), Some(Self::Application | Self::Page)) => false,
            (Some(room), Some(token)) => room != token,
        }
    }
}
