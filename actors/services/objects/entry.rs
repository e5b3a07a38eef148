//! One object in the catalog. Each field merges by itself, so that any node can change it.

use crate::keys::{Kind, id_of, parent, room_tag};
use crate::sparse::Sparse;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use starling_actor_types::report::Attendance;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeSet;

/// The bucket's name among the holders of an object. No node has an empty id.
pub(crate) const BUCKET: &str = "";
/// Claims on one object; the oldest go first. A holder whose claim has gone renews it.
const CLAIMS_MAX: usize = 12;

/// An object, as nodes exchange and store it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Entry {
    /// See [`Kind`].
    pub id: String,
    /// Path in a store.
    pub key: String,
    /// The facts that lists show.
    pub about: Description,
    /// `None` for an egress without a file.
    pub content: Option<Content>,
    /// The people in it, sorted.
    #[serde(skip_serializing_if = "is_default")]
    pub people: Vec<Person>,
    /// The people who were erased from a report, sorted.
    #[serde(skip_serializing_if = "is_default")]
    pub erased: Vec<Person>,
    /// The latest claim of each holder, the newest first.
    pub(crate) claims: Vec<Claim>,
    /// The segments of a recording are no longer in the bucket.
    #[serde(skip_serializing_if = "is_default")]
    pub is_settled: bool,
    /// The latest job for the transcript of a recording.
    #[serde(skip_serializing_if = "is_default")]
    pub transcript: Option<TranscriptJob>,
    /// Time of the deletion; 0 before it. Times are milliseconds since the epoch.
    #[serde(skip_serializing_if = "is_default")]
    pub deleted_ms: i64,
    /// Retention has deleted the object, so that a backup may bring it back. Any other deletion is final.
    #[serde(skip_serializing_if = "is_default")]
    pub is_restorable: bool,
    /// How often a backup has brought the object back.
    #[serde(skip_serializing_if = "is_default")]
    pub generation: u32,
    /// Ids of the chat files that a room's shared content refers to. They stay for as long as the content.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) files: Sparse<BTreeSet<String>>,
    /// Time for which a recording stays after its delivery to an application's own bucket, milliseconds; 0 for any other object.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) delivered_keep_ms: Sparse<i64>,
}

/// Facts about an object. Of two descriptions, the greater one counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Description {
    /// 0 if it was derived from a file that was found.
    pub version: i64,
    /// The time by which lists are ordered: a room's end, a file's upload, a recording's start.
    pub time_ms: i64,
    /// The time from which the retention runs.
    pub kept_since_ms: i64,
    /// Empty for a chat file of an older version.
    pub room: RoomName,
    /// Start of a room.
    #[serde(skip_serializing_if = "is_default")]
    pub started_ms: i64,
    /// Participants of a room.
    #[serde(skip_serializing_if = "is_default")]
    pub participants: usize,
    /// Identity of a chat file's sender, if it is known.
    #[serde(skip_serializing_if = "is_default")]
    pub sender: String,
    /// `EgressInfo` of a recording without its secrets: protobuf in base64.
    #[serde(skip_serializing_if = "is_default")]
    pub egress: String,
}

/// The bytes that a copy must have. Of two contents, the greater one counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Content {
    /// 0 if it was derived from a file that was found, which may be damaged.
    pub version: i64,
    /// Length.
    pub bytes: u64,
    /// CRC-32; `None` until a node has had the bytes.
    pub checksum: Option<u32>,
    /// How many of [`Entry::erased`] are applied.
    #[serde(skip_serializing_if = "is_default")]
    pub erasures: usize,
}

/// A request for a transcript. Of two jobs, the greater one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TranscriptJob {
    /// Number of the earlier jobs.
    pub number: u32,
    /// Its progress.
    pub state: TranscriptState,
}

impl TranscriptJob {
    /// A pending job that replaces the earlier one.
    #[must_use]
    pub fn after(earlier: Option<Self>) -> Self {
        Self { number: earlier.map_or(0, |job| job.number.saturating_add(1)), state: TranscriptState::Pending }
    }
}

/// The progress of a transcript.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TranscriptState {
    /// The job waits or runs.
    Pending,
    /// The job has ended, and parts are missing.
    Partial,
    /// All speech has its text.
    Complete,
}

/// A hash of an identity, an account or a name, so that the catalog can be searched but lists nobody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Person(u64);

impl Person {
    /// The hash.
    #[must_use]
    pub fn digest(self) -> u64 {
        self.0
    }

    /// The person with exactly this identity.
    #[must_use]
    pub fn with_identity(identity: &ParticipantIdentity) -> Self {
        Self::of("identity ", identity)
    }

    /// Anybody with this name, in any case.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self::of("name ", &name.trim().to_lowercase())
    }

    /// The person with this account, such as `password:ada`, or with this user id in any account.
    #[must_use]
    pub fn with_account(account: &str) -> Self {
        Self::of("account ", account)
    }

    /// All hashes by which a participant is found.
    pub(crate) fn all_of(participant: &Attendance) -> Vec<Self> {
        let mut all = vec![Self::with_identity(&participant.identity), Self::named(&participant.name)];
        if let Some(user) = user_of(&participant.account) {
            all.extend([participant.account.as_str(), user].map(Self::with_account));
        }
        all
    }

    fn of(prefix: &str, text: &str) -> Self {
        Self(
            Sha256::new_with_prefix(prefix)
                .chain_update(text)
                .finalize()
                .first_chunk()
                .copied()
                .map_or(0, u64::from_be_bytes),
        )
    }
}

/// The user id in an account: `ada` in `password:ada`, and in `jitsi:APPLICATION:ada`.
#[must_use]
pub fn user_of(account: &str) -> Option<&str> {
    match account.split_once(':')? {
        ("jitsi" | "bbb", rest) => rest.split_once(':').map(|(_, user)| user),
        ("password" | "openid" | "bigbluebutton", user) => Some(user),
        _ => None,
    }
}

/// A holder's statement about its copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub version: i64,
    /// A node id, or [`BUCKET`].
    pub holder: String,
    pub state: CopyState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CopyState {
    /// The node has bytes with this checksum.
    Held(u32),
    /// A copy that is not verified: that of the bucket, or one that a version before 0.2.0 has stored.
    Accepted,
    /// The copy is gone or damaged.
    Missing,
    /// The node has given up its copy because of its disk limit. Older versions also do so because of their retention.
    Expired,
}

impl Entry {
    /// An object without content or copies.
    #[must_use]
    pub fn new(key: String, about: Description) -> Self {
        Self { id: id_of(&key).unwrap_or_default().into(), key, about, ..Self::default() }
    }

    /// Whether id and key belong together. Any other key could name a file that is no object.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        id_of(&self.key) == Some(&self.id)
    }

    /// The kind of a valid entry.
    #[must_use]
    pub fn kind(&self) -> Kind {
        Kind::of(&self.id).unwrap_or(Kind::File)
    }

    /// Whether this is a tombstone.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        self.deleted_ms != 0
    }

    /// Whether this tombstone records only that a report's retention has passed. If a node returns with the report after
    /// the tombstone has gone, the retention deletes the report again.
    pub(crate) fn is_only_expired_report(&self) -> bool {
        self.is_restorable && self.generation == 0 && self.erased.is_empty() && self.kind().is_report()
    }

    /// Length of the content.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.content.map_or(0, |content| content.bytes)
    }

    /// Name of a chat file.
    #[must_use]
    pub fn file_name(&self) -> &str {
        self.key.rsplit('/').next().unwrap_or_default()
    }

    /// See [`room_tag`].
    #[must_use]
    pub fn room_tag(&self) -> u128 {
        let in_key = self.key.split('/').nth(1).and_then(|folder| u128::from_str_radix(folder, 16).ok());
        in_key.unwrap_or_else(|| room_tag(&self.about.room))
    }

    /// Whether the object names this person.
    #[must_use]
    pub fn has(&self, person: Person) -> bool {
        self.people.binary_search(&person).is_ok()
    }

    /// This entry for another cluster.
    #[must_use]
    pub fn without_copies(self) -> Self {
        Self { claims: Vec::new(), ..self }
    }

    /// The tombstone, which has nothing that a user wrote.
    pub(crate) fn deleted(&self, now_ms: i64) -> Self {
        let key = if self.kind() == Kind::File { format!("{}/-", parent(&self.key)) } else { self.key.clone() };
        Self { id: self.id.clone(), key, deleted_ms: now_ms, ..Self::default() }
    }

    /// The tombstone after the retention. It keeps the erasures, which a backup may lack.
    pub(crate) fn expired(&self, now_ms: i64) -> Self {
        Self { is_restorable: true, generation: self.generation, erased: self.erased.clone(), ..self.deleted(now_ms) }
    }

    /// The number of nodes that have given up their copies.
    pub(crate) fn given_up(&self) -> usize {
        self.claims.iter().filter(|claim| claim.state == CopyState::Expired).count()
    }

    pub(crate) fn state_at(&self, holder: &str) -> Option<CopyState> {
        self.claims.iter().find(|claim| claim.holder == holder).map(|claim| claim.state)
    }

    /// The places that claim to have the present content.
    pub fn holders(&self) -> impl Iterator<Item = &str> {
        let current = self.content.and_then(|content| content.checksum).map(CopyState::Held);
        let claims = self.claims.iter().filter(move |it| it.state == CopyState::Accepted || Some(it.state) == current);
        claims.map(|claim| claim.holder.as_str())
    }

    pub(crate) fn is_held_by(&self, holder: &str) -> bool {
        self.holders().any(|it| it == holder)
    }

    pub(crate) fn claimed(mut self, holder: &str, state: CopyState, now_ms: i64) -> Self {
        if self.state_at(holder) != Some(state) {
            let version = self.claims.first().map_or(now_ms, |newest| now_ms.max(newest.version + 1));
            self.claims.retain(|claim| claim.holder != holder);
            self.claims.insert(0, Claim { version, holder: holder.into(), state });
        }
        self
    }

    /// Whether a further claim would displace that of another holder, who would then renew it.
    pub(crate) fn is_crowded(&self, is_living: impl Fn(&str) -> bool) -> bool {
        self.holders().filter(|holder| is_living(holder)).count() >= CLAIMS_MAX / 2
    }

    /// Time of a deletion that no backup undoes.
    fn finally_deleted_ms(&self) -> Option<i64> {
        (self.is_deleted() && !self.is_restorable).then_some(self.deleted_ms)
    }

    /// Forgets an earlier generation, except for its erasures.
    fn advance_to(&mut self, generation: u32) {
        if self.generation < generation {
            let id = std::mem::take(&mut self.id);
            let erased = std::mem::take(&mut self.erased);
            *self = Self { id, erased, generation, ..Self::default() };
        }
    }

    pub(crate) fn merge(&mut self, mut other: Self) {
        if let Some(deleted_ms) = self.finally_deleted_ms().max(other.finally_deleted_ms()) {
            self.key = std::mem::take(&mut self.key).max(other.key);
            *self = self.deleted(deleted_ms);
            return;
        }

        self.advance_to(other.generation);
        other.advance_to(self.generation);
        self.deleted_ms = self.deleted_ms.max(other.deleted_ms);
        self.key = std::mem::take(&mut self.key).max(other.key);
        self.about = std::mem::take(&mut self.about).max(other.about);
        self.content = self.content.max(other.content);
        self.transcript = self.transcript.max(other.transcript);
        self.is_settled |= other.is_settled;
        self.files.0.extend(other.files.0);
        self.delivered_keep_ms.0 = self.delivered_keep_ms.0.max(other.delivered_keep_ms.0);

        for (people, others) in [(&mut self.people, other.people), (&mut self.erased, other.erased)] {
            people.extend(others);
            people.sort_unstable();
            people.dedup();
        }

        self.people.retain(|person| self.erased.binary_search(person).is_err());
        self.claims.extend(other.claims);
        self.claims.sort_by(|one, other| (&one.holder, other).cmp(&(&other.holder, one)));
        self.claims.dedup_by(|older, newer| older.holder == newer.holder);
        self.claims.sort_by(|one, other| other.cmp(one));
        self.claims.truncate(CLAIMS_MAX);
        self.claims.shrink_to_fit();

        if self.is_deleted() {
            *self = self.expired(self.deleted_ms);
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
