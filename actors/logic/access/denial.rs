//! The reasons why the policy refuses a request.

/// A refusal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// The request has no token, or one for another purpose. The text is LiveKit's.
    #[error("permissions denied")]
    Unauthorized,
    /// The token lacks this grant.
    #[error("permissions denied: the token lacks the grant {0}")]
    Grant(String),
    /// The token names no room.
    #[error("no room name")]
    NoRoom,
    /// The token names no identity.
    #[error("identity cannot be empty")]
    NoIdentity,
    /// The token was revoked, or its meeting or its login has ended.
    #[error("token is revoked: its participant was removed or the room closed; join with a newly issued one")]
    Revoked,
    /// A host has removed the token's holder.
    #[error("permissions denied: a host has removed the participant or denied it entry")]
    Removed,
    /// The token's role applies only in a running meeting that its holder has entered.
    #[error("permissions denied: the participant is not in the meeting")]
    NotInMeeting,
    /// The participant belongs to another room of the meeting.
    #[error("permissions denied: the participant does not belong to this breakout room")]
    OtherBreakoutRoom,
    /// The token's role does not include this.
    #[error("permissions denied: {0}")]
    Role(&'static str),
    /// The recording is of another room or meeting. The caller must not learn whether it exists.
    #[error("no such recording")]
    OtherRecording,
}
