//! BigBlueButton's API. `docs/design/gateways.md#bigbluebuttons-api` explains the design.
//!
//! - `request`, `xml`, `failure`: checksums, parameters and answers
//! - `settings`, `restrictions`, `documents`: the contents of `create`; `conversions` makes PDFs of its Office documents
//! - `meeting`, `table`: the rows that every node has; `service` shares them, and chooses each meeting's coordinator
//! - `calls`: the API; `auditor`: the calls that the audit trail records; `room`: the room of a meeting
//! - `lifetime`, `callbacks`, `events`: when a meeting ends and what the application receives; `coordinator` carries that out
//! - `playback`, `signer`: the links to recordings; `import`: the recordings of a former server
//! - `download`: which address of a document is read; `fetcher` carries that out
//! - `erasure`: removes a meeting from the table, and a person from callbacks

mod auditor;
mod callbacks;
mod calls;
mod conversions;
mod coordinator;
mod dial_in;
mod documents;
mod download;
mod erasure;
mod events;
mod failure;
mod fetcher;
mod import;
mod lifetime;
mod meeting;
mod playback;
mod request;
mod restrictions;
mod room;
mod service;
mod settings;
mod signer;
mod table;
#[cfg(test)]
mod tests;
mod xml;

pub use calls::{Answer, version};
pub use erasure::{account, attendees_in, user_in, without_attendees};
pub use failure::Failure;
pub use import::{ImportState, ImportStatus, OldMeeting, OldRecording};
pub use meeting::is_meeting_room;
pub use playback::Playback;
pub use request::{PARAMETERS_BYTES_MAX, Request};
pub use service::{BigBlueButton, Options};
pub use settings::plain_text;
pub use signer::{Purpose, Signer};
