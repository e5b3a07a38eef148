//! The calls of the cluster. Only the node that has a call writes its entry, and a successor raises the epoch.

use crate::call::record::Record;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::Topic;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_sip::Status;
use starling_tables::{Table, Version, all_but_latest};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;

/// A running call is written every minute. An entry of this age belongs to a call that has been silent for too long to continue.
const STALE_MS: i64 = 5 * 60_000;
const ENDED_KEPT_MS: i64 = 3_600_000;
const ENDED_MAX: usize = 2_000;

/// Stage of a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CallStage {
    /// An outgoing call has no answer from the callee's phone yet.
    #[default]
    Dialing,
    /// A phone rings.
    Ringing,
    /// The caller is asked for a PIN.
    Pin,
    /// The keys of an outgoing call are being sent.
    Automation,
    /// The call is connected to its room.
    Active,
    /// The call is over.
    Hangup,
}

impl CallStage {
    /// Its value in `sip.callStatus`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Dialing => "dialing",
            Self::Ringing => "ringing",
            Self::Pin => "pin",
            Self::Automation => "automation",
            Self::Active => "active",
            Self::Hangup => "hangup",
        }
    }
}

/// A call as operators and the API see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallSummary {
    /// The value of `sip.callID`.
    pub id: String,
    /// Whether the cluster has called.
    pub is_outgoing: bool,
    /// Whether a host has called from the meeting page.
    pub is_from_page: bool,
    /// The trunk or provider.
    pub trunk: String,
    /// The other party's number, masked.
    pub number: String,
    /// The room; empty before a PIN.
    pub room: RoomName,
    /// The participant's identity, until the call ends.
    pub identity: ParticipantIdentity,
    /// The participant's sid.
    pub sid: String,
    /// Its stage.
    pub stage: CallStage,
    /// Whether the call was ever answered.
    pub was_answered: bool,
    /// The codec, and whether SRTP is used.
    pub media: String,
    /// Milliseconds since the epoch.
    pub started_ms: i64,
    /// Why the call has ended, or cannot move to another node.
    pub reason: String,
    /// Why packets of the phone were dropped.
    pub warning: String,
    /// The response with which it has failed.
    pub status: Option<Status>,
    /// Id and result of the latest transfer.
    pub transfer: Option<(String, Status)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct CallEntry {
    pub(crate) epoch: u32,
    pub(crate) node: MemberId,
    pub(crate) version: Version,
    pub(crate) summary: CallSummary,
    /// `None` unless the call is established.
    pub(crate) record: Option<Box<Record>>,
}

#[derive(Debug, Default)]
pub(crate) struct CallTable(BTreeMap<String, CallEntry>);

impl CallTable {
    pub(crate) fn running(&self) -> impl Iterator<Item = &CallEntry> {
        self.entries().filter(|entry| entry.summary.stage != CallStage::Hangup)
    }
}

impl Table for CallTable {
    type Entry = CallEntry;

    const NAME: &str = "telephone calls";
    const TOPIC: Topic = Topic(0x1201);
    const KEY: &str = "sip-calls";

    fn id(entry: &CallEntry) -> Cow<'_, str> {
        Cow::from(&entry.summary.id)
    }

    fn versions(entry: &CallEntry) -> impl Hash {
        (&entry.summary.id, entry.version)
    }

    fn has_expired(entry: &CallEntry, now_ms: i64) -> bool {
        now_ms - entry.version.0 > if entry.summary.stage == CallStage::Hangup { ENDED_KEPT_MS } else { STALE_MS }
    }

    fn entries(&self) -> impl Iterator<Item = &CallEntry> {
        self.0.values()
    }

    fn entry(&self, id: &str) -> Option<&CallEntry> {
        self.0.get(id)
    }

    fn merge(&mut self, entry: CallEntry) {
        let known = self.0.get(&entry.summary.id);
        if known
            .is_none_or(|known| (known.epoch, &known.node, known.version) < (entry.epoch, &entry.node, entry.version))
        {
            self.0.insert(entry.summary.id.clone(), entry);
        }
    }

    fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        let ended = self.entries().filter(|it| it.summary.stage == CallStage::Hangup);
        all_but_latest(ended.map(|it| (it.version.0, &it.summary.id)), ENDED_MAX)
    }
}
