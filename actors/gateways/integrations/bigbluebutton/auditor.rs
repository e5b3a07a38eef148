//! The calls of applications that the node's audit trail records.

use super::meeting::Meeting;
use super::request::Request;
use super::service::BigBlueButton;
use starling_protocol::RoomName;
use std::fmt::Debug;

/// The effect of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change<'a> {
    /// A moderator got a token. The value is the `userID`, or the identity of a moderator without one.
    ModeratorJoined(&'a str),
    /// The meeting was ended.
    Ended,
    /// The recording with this egress id was published.
    Published(&'a str),
    /// The recording was unpublished.
    Unpublished(&'a str),
    /// The recording was deleted.
    Deleted(&'a str),
}

/// The receiver of these changes.
pub trait Auditor: Debug + Send + Sync {
    /// Records an application's change in a room, without blocking.
    fn record_change(&self, application: &str, room: &RoomName, change: Change<'_>);
}

impl BigBlueButton {
    pub(super) fn audit(&self, request: &Request, meeting: &Meeting, change: Change<'_>) {
        self.options.auditor.record_change(&request.application, &meeting.room(), change);
    }
}
