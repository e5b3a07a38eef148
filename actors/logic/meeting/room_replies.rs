//! The JSON of the requests that the room answers itself, because it has the members and the egresses.

use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;

/// The captions that the cluster makes with the operator's transcription service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct CaptionState {
    /// Whether the host has an endpoint, which also transcribes recordings.
    pub available: bool,
    /// Whether speech goes to the endpoint now.
    pub active: bool,
    /// Whether the requests to the endpoint fail.
    pub failing: bool,
    /// The spoken language; empty unless a host has chosen one.
    pub language: String,
}

/// Summary of a room's egresses for all participants; it names no destination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct LiveState {
    /// Whether an egress has outputs other than files, also while it starts. Only then is each change sent as an event.
    pub has_streams: bool,
    /// Whether an active egress sends to a server or as HLS.
    pub live: bool,
    /// Whether an active egress writes a file, or a recorder is in the room.
    pub recording: bool,
}

/// Guests who wait although nobody can admit them. All participants may read it, also those who wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct HostState {
    /// Devices in the waiting room while neither the room nor its breakout rooms have a host; otherwise 0.
    pub stranded: usize,
}

/// The part of the [`LiveState`] for people who are about to enter the room.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct LivePreview {
    recording: bool,
    live: bool,
}

/// Body of `people/search`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct PeopleSearch {
    /// Part of a name, in any case, with or without accents.
    pub text: String,
    /// Whether to leave out the participants that the client already lists.
    pub only_audience: bool,
    /// Matches to skip.
    pub offset: usize,
    /// Largest number of people in the reply.
    pub limit: Option<usize>,
}

/// Reply to `people/search`.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct FoundPeople {
    /// One page of the matches, sorted by name.
    pub people: Vec<FoundPerson>,
    /// Number of all matches.
    pub matches: usize,
    /// Number of people in the room.
    pub total: usize,
    /// Size of the audience.
    pub audience: usize,
}

/// A participant who matches a search.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct FoundPerson {
    /// Identity of the participant.
    #[cfg_attr(test, ts(as = "String"))]
    pub identity: ParticipantIdentity,
    /// Display name, or the identity without one.
    pub name: String,
    /// Whether clients list the participant.
    pub listed: bool,
    /// Whether the participant is a viewer of a webinar.
    pub viewer: bool,
}
