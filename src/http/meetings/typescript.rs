//! Generates `admin-ui/src/api/routes.ts`: the JSON of the routes for meetings, files and recordings, as far as pages use it.

use super::past::bodies::{PastList, PastMeeting, ShareRequest};
use super::{
    attendance, connection_check, join, links, live_preview, login, own_meetings, refusal, session, settings,
    telephone, watch_link,
};
use crate::http::{attachments, bigbluebutton, files, other_nodes, watch};
use starling_access::Role;
use starling_objects::TranscriptState;
use starling_typescript::TypeScript;

#[test]
fn typescript_is_up_to_date() {
    let mut types = TypeScript::default();
    types.import("Lock", "room");
    types.import("Schedule", "schedule");
    types.add_enum::<Role>("Role");
    types.add_enum::<TranscriptState>("TranscriptState");

    // Joining
    types.add::<session::Entrance>();
    types.add::<login::Login>();
    types.add::<live_preview::PreviewRequest>();
    types.add::<join::JoinRequest>();
    types.add::<join::Joined>();
    types.add::<connection_check::CheckAccess>();
    types.add::<bigbluebutton::Welcome>();
    types.add::<refusal::RefusalBody>();

    // During a meeting
    types.add::<links::LinkRequest>();
    types.add::<links::CreatedLink>();
    types.add::<telephone::Telephone>();
    types.add::<files::FileLimits>();
    types.add::<files::SentFile>();
    types.add::<other_nodes::OtherNodeList>();

    // A user's meetings
    types.add::<settings::SettingsRequest>();
    types.add::<own_meetings::MeetingList>();
    types.add::<own_meetings::Existence>();
    types.add::<attendance::SessionList>();
    types.add::<PastList>();
    types.add::<PastMeeting>();
    types.add::<ShareRequest>();

    // Recordings and streams
    types.add::<watch::RecordingLink>();
    types.add::<watch::RecordingStatus>();
    types.add::<attachments::RecordedChat>();
    types.add::<watch_link::WebinarStream>();

    types.check("routes");
}
