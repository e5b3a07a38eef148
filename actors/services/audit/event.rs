//! The facts that a handler reports to the audit trail.

use serde::{Deserialize, Serialize};
use starling_access::Caller;
use starling_protocol::RoomName;
use starling_protocol::token::Claims;
use std::net::IpAddr;
use utoipa::ToSchema;

/// Prefix of an administrator's name.
pub(crate) const ADMIN: &str = "admin:";
/// Prefix of an API key's name.
pub(crate) const KEY: &str = "key:";
/// Prefix of the name of an application that uses BigBlueButton's API.
pub(crate) const APPLICATION: &str = "application:";
/// Prefix of an identity that would otherwise pass for an account.
pub(crate) const IDENTITY: &str = "identity:";
/// Prefixes of the actors whose names a stranger cannot choose.
const ACCOUNTS: [&str; 8] = [ADMIN, KEY, APPLICATION, "password:", "openid:", "bbb:", "bigbluebutton:", "jitsi:"];

/// The kind of an entry in the audit trail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AuditAction {
    /// A login to the admin page or the meeting page.
    Login,
    /// A wrong password or token, too many attempts, or a user whom the settings do not admit.
    LoginRefused,
    /// A logout.
    Logout,
    /// A token with the role of a host was issued.
    HostJoined,
    /// A host made somebody else a host.
    HostMade,
    /// A host took that role back.
    HostTakenBack,
    /// The owner or the co-owners of a meeting changed.
    OwnersChanged,
    /// Somebody was removed from a room.
    Removed,
    /// Somebody was removed for the rest of the meeting.
    Banned,
    /// A meeting was ended for everybody.
    MeetingEnded,
    /// A stored meeting or a past meeting was deleted.
    MeetingDeleted,
    /// A link to a meeting or to a past meeting was created.
    LinkCreated,
    /// Links were withdrawn, or sharing was stopped.
    LinkWithdrawn,
    /// A recording was started.
    RecordingStarted,
    /// A link to a recording or a stream was created, or a recording was shared.
    RecordingLinkCreated,
    /// A recording or its transcript was opened in a player.
    RecordingWatched,
    /// A recording or its transcript was downloaded.
    RecordingDownloaded,
    /// A recording was deleted.
    RecordingDeleted,
    /// Any other change by an operator, and a backup.
    OperatorChange,
}

impl AuditAction {
    /// The name in the admin API and in stored entries.
    pub fn name(self) -> String {
        let name = serde_json::to_value(self).unwrap_or_default();
        name.as_str().unwrap_or_default().to_owned()
    }

    /// Whether repeats share one entry. Players, pages and password guessers repeat these requests, and their order does not matter.
    pub(crate) fn is_counted(self) -> bool {
        matches!(
            self,
            Self::LoginRefused
                | Self::HostJoined
                | Self::RecordingLinkCreated
                | Self::RecordingWatched
                | Self::RecordingDownloaded
        )
    }
}

/// Something that somebody did. No field may have chat text, a title, a secret or a whole link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditEvent {
    /// An account such as `password:ada`, `admin:NAME`, `key:KEY`, an identity, or the kind of a link; empty if unknown.
    pub actor: String,
    /// The kind of the event.
    pub action: AuditAction,
    /// Name of the room; may be empty.
    pub room: RoomName,
    /// The person, recording or node that the action concerned; may be empty.
    pub object: String,
    /// A few fixed words. Names belong in the other fields, where an erasure finds them.
    pub detail: String,
    /// Address of the client.
    pub address: Option<IpAddr>,
}

impl AuditEvent {
    /// An event whose other fields are empty.
    pub fn new(actor: impl Into<String>, action: AuditAction) -> Self {
        Self {
            actor: actor.into(),
            action,
            room: RoomName::default(),
            object: String::new(),
            detail: String::new(),
            address: None,
        }
    }

    /// An event whose actor is the holder of a token.
    pub fn by(caller: &Caller, action: AuditAction) -> Self {
        Self::new(actor_of(&caller.claims), action).address(caller.address)
    }

    /// Sets the room.
    #[must_use]
    pub fn room(self, room: &str) -> Self {
        Self { room: room.into(), ..self }
    }

    /// Sets the object.
    #[must_use]
    pub fn object(self, object: impl Into<String>) -> Self {
        Self { object: object.into(), ..self }
    }

    /// Sets the detail.
    #[must_use]
    pub fn detail(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    /// Sets the client's address.
    #[must_use]
    pub fn address(self, address: impl Into<Option<IpAddr>>) -> Self {
        Self { address: address.into(), ..self }
    }
}

/// The holder of a token as an actor: the account, else the identity, else the API key.
#[must_use]
pub fn actor_of(claims: &Claims) -> String {
    if claims.video.meeting_page && is_account(&claims.account) {
        return claims.account.clone();
    }

    match claims.identity().as_str() {
        "" => format!("{KEY}{}", claims.iss),
        identity if is_account(identity) => format!("{IDENTITY}{identity}"),
        identity => identity.to_string(),
    }
}

/// An administrator as an actor. The admin API calls the holder of a token without a name `key KEY`.
#[must_use]
pub fn admin_actor(name: &str) -> String {
    match name.strip_prefix("key ") {
        Some(key) => format!("{KEY}{key}"),
        None => format!("{ADMIN}{name}"),
    }
}

/// An application that uses BigBlueButton's API as an actor.
#[must_use]
pub fn application_actor(name: &str) -> String {
    format!("{APPLICATION}{name}")
}

pub(crate) fn is_account(actor: &str) -> bool {
    ACCOUNTS.iter().any(|prefix| actor.starts_with(prefix))
}
