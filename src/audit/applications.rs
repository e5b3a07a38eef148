//! The events of applications that use BigBlueButton's API.

use super::event::{APPLICATION, AuditAction, AuditEvent};
use super::trail::AuditTrail;
use starling_integrations::bigbluebutton::{Auditor, Change, account};
use starling_protocol::RoomName;

impl Auditor for AuditTrail {
    fn record_change(&self, application: &str, room: &RoomName, change: Change<'_>) {
        let of_application = |action| AuditEvent::new(format!("{APPLICATION}{application}"), action);
        let event = match change {
            Change::ModeratorJoined(user) => AuditEvent::new(account(application, user), AuditAction::HostJoined),
            Change::Ended => of_application(AuditAction::MeetingEnded),
            Change::Published(id) => of_application(AuditAction::RecordingLinkCreated).object(id).detail("published"),
            Change::Unpublished(id) => of_application(AuditAction::LinkWithdrawn).object(id).detail("unpublished"),
            Change::Deleted(id) => of_application(AuditAction::RecordingDeleted).object(id),
        };
        self.record(&event.room(room));
    }
}
