//! Changes that a client received as done, and whether a room document contains them.

use super::{Replica, ReplicaStore, Room};
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_room_logic::Document;

/// An acknowledged change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fact {
    /// A session is in the room.
    Session {
        /// `PA_…` of the session.
        sid: String,
    },
    /// A session publishes a track.
    Track {
        /// `PA_…` of its publisher.
        sid: String,
        /// `TR_…`.
        track: String,
    },
    /// A participant has this metadata, or later metadata.
    ParticipantMetadata {
        /// `PA_…` of the session.
        sid: String,
        /// Increases with each change.
        number: u64,
    },
    /// The room has this metadata, or later metadata.
    RoomMetadata {
        /// Increases with each change.
        number: u64,
    },
    /// The room has received a session's reliable messages up to this one.
    Received {
        /// `PA_…` of the session.
        sid: String,
        /// Sequence number of the message.
        sequence: u32,
    },
}

impl Fact {
    /// The session that the change belongs to.
    #[must_use]
    pub(crate) fn sid(&self) -> Option<&str> {
        match self {
            Self::Session { sid }
            | Self::Track { sid, .. }
            | Self::ParticipantMetadata { sid, .. }
            | Self::Received { sid, .. } => Some(sid),
            Self::RoomMetadata { .. } => None,
        }
    }

    fn is_in(&self, document: &Document) -> bool {
        match self {
            Self::Session { sid } => document.sessions.contains_key(sid),
            Self::Track { sid, track } => document.sessions.get(sid).is_some_and(|session| {
                let mut tracks = session.own.tracks.iter().filter(|track| track.is_announced);
                tracks.any(|record| record.info.read::<lk::TrackInfo>().is_ok_and(|info| info.sid == *track))
            }),
            Self::ParticipantMetadata { sid, number } => {
                let info = document.sessions.get(sid).map(|session| session.info.read::<lk::ParticipantInfo>());
                info.and_then(Result::ok).is_some_and(|info| number_of(&info.metadata) >= *number)
            }
            Self::RoomMetadata { number } => {
                let room = document.room.room.read::<lk::Room>();
                room.is_ok_and(|room| number_of(&room.metadata) >= *number)
            }
            Self::Received { sid, sequence } => {
                document.sessions.get(sid).is_some_and(|session| session.reliable_sequence >= *sequence)
            }
        }
    }
}

fn number_of(metadata: &str) -> u64 {
    metadata.parse().unwrap_or(0)
}

impl Replica {
    /// Whether the replica contains the change.
    #[must_use]
    pub(crate) fn has(&self, fact: &Fact) -> bool {
        fact.is_in(&self.document)
    }

    /// The sids of all sessions.
    pub(crate) fn sids(&self) -> impl Iterator<Item = &str> {
        self.document.sessions.iter().filter(|(_, session)| session.remote.is_none()).map(|(sid, _)| sid.as_str())
    }

    /// The participant with this sid, whose session may be in another part of the room.
    pub(crate) fn participant(&self, sid: &str) -> Option<lk::ParticipantInfo> {
        let session = self.document.sessions.get(sid)?;
        session.remote.as_ref().map_or(&session.info, |remote| &remote.info).read().ok()
    }

    /// All participants, also those of other parts.
    pub(crate) fn participants(&self) -> impl Iterator<Item = lk::ParticipantInfo> {
        self.document.sessions.keys().filter_map(|sid| self.participant(sid))
    }

    /// The room's info.
    pub(crate) fn info(&self) -> lk::Room {
        self.document.room.room.read().unwrap_or_default()
    }
}

impl Room {
    /// The room's current document.
    #[must_use]
    pub(crate) fn document(&self) -> Replica {
        Replica { epoch: self.core.epoch().clone(), document: Box::new(self.core.room().document()) }
    }

    /// Whether the room has this session.
    #[must_use]
    pub(crate) fn has_session(&self, sid: &str) -> bool {
        self.sessions.contains_key(sid)
    }

    /// The sids of all sessions, and whether their clients are connected.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = (&str, bool)> {
        self.sessions.iter().map(|(sid, present)| (sid.as_str(), present.lost_at.is_none()))
    }
}

impl ReplicaStore {
    /// The stored replica of a room.
    #[must_use]
    pub(crate) fn copy(&self, room: &RoomName) -> Option<Replica> {
        let (epoch, document) = self.replicas.fetch(room)?;
        Some(Replica { epoch, document: Box::new(document) })
    }

    /// The latest replica from before the placement `started`.
    #[must_use]
    pub(crate) fn copy_before(&self, room: &RoomName, started: &Epoch, host: &MemberId) -> Option<Replica> {
        let (epoch, document) = self.replicas.fetch_before(room, started, host)?;
        Some(Replica { epoch, document: Box::new(document) })
    }
}
