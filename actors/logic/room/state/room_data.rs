//! The replicated state of a room apart from its members, messages and attendance.

use crate::continuity::document::{REMOVED_MAX, RoomRecord};
use crate::settings::RoomSettings;
use crate::state::reservations::Reservations;
use crate::subjects::agents::Agents;
use crate::subjects::omitted_values::KeptValues;
use crate::subjects::recordings::Recordings;
use crate::subrooms::record::PartsRecord;
use crate::webhook::PendingWebhook;
use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;
use starling_protocol::subroom::public_name;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Deref, DerefMut};
use std::time::Instant;

/// A value that records every mutable access as a possible change.
#[derive(Debug)]
pub(crate) struct Tracked<T> {
    value: T,
    is_changed: bool,
}

impl<T> Tracked<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value, is_changed: true }
    }

    pub(crate) fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// Returns whether the value may have changed since the last call.
    pub(crate) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }
}

impl<T> Deref for Tracked<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Tracked<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.is_changed = true;
        &mut self.value
    }
}

/// Everything in a [`RoomRecord`].
#[derive(Debug, Default)]
pub(crate) struct RoomData {
    pub sid: String,
    pub name: RoomName,
    pub creation_time_ms: i64,
    pub codecs: Vec<lk::Codec>,
    pub settings: RoomSettings,
    /// Whether the settings of the first participant's token were applied.
    pub is_configured: bool,
    /// The side that has opened the room.
    pub realm: Option<starling_protocol::Realm>,
    /// Whether the room is new, and `room_started` waits for the request that configures it.
    pub start_is_unreported: bool,
    /// LiveKit's `sif_trailer`: clients with end-to-end encryption do not decrypt frames that end with these bytes.
    pub sif_trailer: Vec<u8>,
    pub recordings: Recordings,
    /// Undelivered webhook events, oldest first.
    pub webhooks: Vec<PendingWebhook>,
    pub omitted_values: KeptValues,
    /// Rooms to which participants are forwarded, by identity.
    pub forwards: BTreeMap<ParticipantIdentity, BTreeSet<RoomName>>,
    /// Track sids of the microphones that automatic subscription leaves out.
    pub idle_microphones: BTreeSet<String>,
    pub removed: VecDeque<String>,
    pub left: VecDeque<String>,
    pub reservations: Reservations,
    pub agents: Agents,
    pub parts: PartsRecord,
}

fn remember(sids: &mut VecDeque<String>, sid: &str) {
    sids.push_back(sid.into());
    sids.drain(..sids.len().saturating_sub(REMOVED_MAX));
}

impl RoomData {
    /// The name that clients and applications know.
    pub(crate) fn public_name(&self) -> &str {
        public_name(&self.name)
    }

    /// The room for clients, without the numbers that follow from its members.
    pub(crate) fn info(&self) -> lk::Room {
        lk::Room {
            sid: self.sid.clone(),
            name: self.public_name().into(),
            creation_time: self.creation_time_ms / 1_000,
            creation_time_ms: self.creation_time_ms,
            enabled_codecs: self.codecs.clone(),
            ..self.settings.to_room()
        }
    }

    pub(crate) fn remember_removal(&mut self, sid: &str) {
        remember(&mut self.removed, sid);
    }

    pub(crate) fn remember_leave(&mut self, sid: &str) {
        remember(&mut self.left, sid);
    }

    /// Whether a session is over, although another host's document may have it.
    pub(crate) fn has_ended(&self, sid: &str) -> bool {
        self.removed.iter().chain(&self.left).any(|ended| ended == sid)
    }

    pub(crate) fn record(&self) -> RoomRecord {
        let mut record = RoomRecord {
            room: Blob::of(&self.info()),
            is_settled: self.is_configured,
            realm: self.realm,
            start_is_unreported: self.start_is_unreported,
            sif_trailer: self.sif_trailer.clone().into(),
            egress: Blob::of(&self.settings.egress),
            webhooks: self.webhooks.clone(),
            media: self.settings.media,
            omitted_values: self.omitted_values.record(),
            idle_microphones: self.idle_microphones.clone(),
            removed: self.removed.clone(),
            left: self.left.clone(),
            forwards: self.forwards.clone(),
            reservations: self.reservations.record(),
            logs_calls: true,
            parts: self.parts.clone(),
            ..RoomRecord::default()
        };
        self.recordings.write(&mut record);
        self.agents.write(&mut record);

        record
    }

    /// The data of a record; `None` if it describes no room. Timers start again.
    pub(crate) fn restore(name: &RoomName, record: RoomRecord, now: Instant) -> Option<Self> {
        let info = record.room.read::<lk::Room>().ok().filter(|info| !info.sid.is_empty())?;
        Some(Self {
            agents: Agents::restore(&record, now),
            recordings: Recordings::restore(&record),
            settings: RoomSettings::of_room(&info, record.media, record.egress.read().unwrap_or_default()),
            sid: info.sid,
            name: name.clone(),
            creation_time_ms: info.creation_time_ms,
            codecs: info.enabled_codecs,
            is_configured: record.is_settled,
            realm: record.realm,
            start_is_unreported: record.start_is_unreported,
            sif_trailer: record.sif_trailer.bytes().to_vec(),
            webhooks: record.webhooks,
            omitted_values: KeptValues::restore(record.omitted_values),
            idle_microphones: record.idle_microphones,
            removed: record.removed,
            left: record.left,
            forwards: record.forwards,
            parts: record.parts,
            reservations: Reservations::restore(record.reservations, now),
        })
    }
}
