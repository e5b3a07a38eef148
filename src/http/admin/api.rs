//! The responses that the command line reads. A field that the latest release lacks needs a default.

pub use super::audit::AuditEntryBody;
pub use super::body::{
    ActorsBody, AttendanceBody, CapacityBody, ClusterBody, ConnectionsBody, DrainBody, EventBody, FaultBody, FileBody,
    ForgottenBody, LeftBody, LoadBody, MemberBody, MovedBody, PartBody, ParticipantBody, PreviewBody, RecordingBody,
    ReportBody, ReportSummary, RoleName, RolesBody, RoomBody, RoomsBody, StateBody, StreamDestination, TrunkBody,
    TrunksBody,
};
pub use super::consistency::{SettingsBody, StorageBody};
pub use super::erasure::Erasure;
pub use super::imports::ImportBody;
pub use super::meetings::MeetingBody;
pub use super::offboarding::{Offboarding, Readmission};
pub use super::rebalance::{BalanceMoveBody, NodeShareBody, RebalanceBody};
pub use super::stream::{LinkBody, StreamBody};
pub use super::telephone::{CallBody, TelephoneBody};
pub use crate::backup::import::Restored;
pub use crate::http::meetings::links::CreatedLink;
