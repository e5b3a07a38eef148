//! The host's copy of a member's record at the followers.

use crate::continuity::document::{DataRecord, SessionRecord};
use crate::subrooms::record::RemoteRecord;
use starling_actor_types::blob::Blob;

/// A [`SessionRecord`], without the unused fields if it is of another part. Each subroom has a thousand of these.
#[derive(Debug, PartialEq)]
pub(super) enum ReplicatedRecord {
    Whole(Box<SessionRecord>),
    Remote(Box<RemoteRecord>, Box<DataRecord>),
}

impl From<SessionRecord> for ReplicatedRecord {
    fn from(record: SessionRecord) -> Self {
        match record {
            SessionRecord { remote: Some(remote), data, .. } => Self::Remote(remote, Box::new(data)),
            record => Self::Whole(Box::new(record)),
        }
    }
}

impl ReplicatedRecord {
    pub(super) fn record(&self) -> Box<SessionRecord> {
        match self {
            Self::Whole(record) => record.clone(),
            Self::Remote(remote, data) => Box::new(SessionRecord {
                remote: Some(remote.clone()),
                data: (**data).clone(),
                ..SessionRecord::default()
            }),
        }
    }

    /// Applies a message of the member, as followers do.
    pub(super) fn record_message(&mut self, sequence: u32, nonce: &Blob) {
        if let Self::Remote(..) = self {
            *self = Self::Whole(self.record());
        }
        if let Self::Whole(record) = self {
            record.record_message(sequence, nonce);
        }
    }
}
