//! The calls of applications that the node's audit trail records.

use super::erasure::account;
use super::meeting::Meeting;
use super::request::Request;
use super::service::BigBlueButton;
use starling_audit::{AuditAction, AuditEvent, application_actor};

/// The effect of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change<'a> {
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

impl BigBlueButton {
    pub(super) fn audit(&self, request: &Request, meeting: &Meeting, change: Change<'_>) {
        let application = &request.application;
        let of_application = |action| AuditEvent::new(application_actor(application), action);
        let event = match change {
            Change::ModeratorJoined(user) => AuditEvent::new(account(application, user), AuditAction::HostJoined),
            Change::Ended => of_application(AuditAction::MeetingEnded),
            Change::Published(id) => of_application(AuditAction::RecordingLinkCreated).object(id).detail("published"),
            Change::Unpublished(id) => of_application(AuditAction::LinkWithdrawn).object(id).detail("unpublished"),
            Change::Deleted(id) => of_application(AuditAction::RecordingDeleted).object(id),
        };
        self.options.audit_trail.record(&event.room(&meeting.room()));
    }
}
