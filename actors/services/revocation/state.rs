//! Revocations of tokens and of meeting links, as a table.

use crate::excess::excess;
use serde::{Deserialize, Serialize};
use starling_cluster::messaging::Topic;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_tables::Table;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// Revocations of tokens that a node stores for each kind of sender, about 500 bytes each. Those beyond the limit are dropped and counted.
pub(crate) const REVOCATIONS_MAX: usize = 10_000;
/// Withdrawals of links: enough to delete every stored meeting. Further ones are refused, and none is ever dropped.
const WITHDRAWALS_MAX: usize = 250_000;
/// Links of one room that can be withdrawn one by one, so that the host of a room cannot displace the revocations of
/// others.
pub(crate) const WITHDRAWN_LINKS_MAX: usize = 50;
/// Minimum lifetime of a revocation in seconds. LiveKit's SDKs issue tokens for six hours.
pub(crate) const REVOCATION_KEPT_MIN_S: i64 = 24 * 3_600;
/// Lifetime of a revocation that a participant has requested, seconds: 366 days.
const PARTICIPANT_REVOCATION_KEPT_S: i64 = 366 * 24 * 3_600;

/// A set of refused tokens, selected by their dates because LiveKit's tokens have no id; or withdrawn meeting links.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Revocation {
    /// Name of the room.
    pub room: RoomName,
    /// Identity whose tokens are refused; empty: all identities.
    pub identity: ParticipantIdentity,
    /// Refuses tokens issued up to this Unix time in seconds.
    pub issued_until: i64,
    /// Refuses tokens without an issue date that expire up to this Unix time. An application that issues such tokens
    /// gives all of them the same lifetime, so that newer ones expire later.
    pub expires_until: i64,
    /// Unix time at which the revocation is deleted. All refused tokens and links have expired by then.
    pub ends_at: i64,
    /// Id of a withdrawn meeting link of the room; empty: all links up to `links_until`.
    pub link: String,
    /// Refuses meeting links of the room that were created up to this Unix time.
    pub links_until: i64,
    /// Refuses tokens whose `nbf` is before this Unix time.
    pub valid_from: i64,
    /// Date of the room's newest meeting link, by the clock of the node that made it. It refuses nothing.
    pub newest_link: i64,
    /// Refuses the meeting page's tokens that were issued up to this Unix time in milliseconds, because their meeting has ended.
    #[serde(skip_serializing_if = "is_zero")]
    pub meeting_ended_ms: i64,
    /// Ends the hosts' tokens that were issued up to this Unix time in milliseconds, unless their holders have entered the meeting. The
    /// access policy applies it.
    #[serde(skip_serializing_if = "is_zero")]
    pub unused_hosts_ms: i64,
}

/// Nodes compare their tables by hashes, so a row has the hash that it has at a node of 0.3.0.
impl Hash for Revocation {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            room,
            identity,
            issued_until,
            expires_until,
            ends_at,
            link,
            links_until,
            valid_from,
            newest_link,
            meeting_ended_ms,
            unused_hosts_ms,
        } = self;
        (room, identity, issued_until, expires_until, ends_at, link, links_until, valid_from, newest_link).hash(hasher);

        if *meeting_ended_ms != 0 || *unused_hosts_ms != 0 {
            (meeting_ended_ms, unused_hosts_ms).hash(hasher);
        }
    }
}

fn is_zero(number: &i64) -> bool {
    *number == 0
}

impl Revocation {
    /// Refuses the tokens of all participants that may have been in the room before `now_s`. Tokens that seem slightly
    /// older than the revocation are accepted, because the application's clock may be slow.
    pub fn of_all(room: &RoomName, now_s: i64) -> Self {
        Self {
            room: room.clone(),
            issued_until: now_s - TOKEN_LEEWAY_SECONDS,
            ends_at: now_s + REVOCATION_KEPT_MIN_S,
            ..Self::default()
        }
    }

    /// Refuses the token of one session and older tokens of the same participant.
    pub fn of_session(room: &RoomName, identity: &ParticipantIdentity, claims: &Claims, now_s: i64) -> Self {
        let all = Self::of_all(room, now_s);
        Self {
            identity: identity.clone(),
            issued_until: claims.issued_at().unwrap_or_default().max(all.issued_until),
            expires_until: claims.original_exp(),
            ends_at: claims.exp.saturating_add(TOKEN_LEEWAY_SECONDS).max(all.ends_at),
            ..all
        }
    }

    /// Refuses all tokens of a participant whose `nbf` is before `valid_from`. Their lifetimes are unknown, so the revocation
    /// does not expire.
    pub fn of_tokens_before(room: &RoomName, identity: &ParticipantIdentity, valid_from: i64) -> Self {
        let room = room.clone();
        let identity = identity.clone();
        let issued_until = valid_from.saturating_sub(1);
        Self { room, identity, issued_until, valid_from, ends_at: i64::MAX, ..Self::default() }
    }

    /// Like [`Self::of_tokens_before`], at the request of another participant. It expires, and never displaces the revocations of
    /// operators and applications.
    pub fn by_participant(room: &RoomName, identity: &ParticipantIdentity, valid_from: i64, now_s: i64) -> Self {
        Self { ends_at: now_s + PARTICIPANT_REVOCATION_KEPT_S, ..Self::of_tokens_before(room, identity, valid_from) }
    }

    /// Ends the roles of a meeting: refuses the meeting page's tokens that were issued up to `ended_ms`.
    pub fn of_meeting(room: &RoomName, ended_ms: i64) -> Self {
        let ends_at = ended_ms / 1_000 + REVOCATION_KEPT_MIN_S;
        Self { room: room.clone(), meeting_ended_ms: ended_ms, ends_at, ..Self::default() }
    }

    /// Keeps the revocation for its minimum lifetime from this time on.
    #[must_use]
    pub fn kept_from(self, now_s: i64) -> Self {
        Self { ends_at: self.ends_at.max(now_s + REVOCATION_KEPT_MIN_S), ..self }
    }

    /// Ends the hosts' tokens that were issued up to `until_ms` and have not been used.
    pub fn of_unused_hosts(room: &RoomName, until_ms: i64) -> Self {
        let ends_at = until_ms / 1_000 + REVOCATION_KEPT_MIN_S;
        Self { room: room.clone(), unused_hosts_ms: until_ms, ends_at, ..Self::default() }
    }

    /// Withdraws one meeting link, which expires at `ends_at`.
    pub fn of_link(room: &RoomName, link: &str, ends_at: i64) -> Self {
        Self { room: room.clone(), link: link.into(), ends_at, ..Self::default() }
    }

    /// Withdraws the meeting links of a room that exist at `now_s`, also those from nodes whose clock is fast. All have
    /// expired at `ends_at`.
    pub fn of_all_links(room: &RoomName, now_s: i64, ends_at: i64) -> Self {
        Self { room: room.clone(), links_until: now_s + TOKEN_LEEWAY_SECONDS, ends_at, ..Self::default() }
    }

    /// Notes the date of a new meeting link for a day, so that a node whose clock is behind can withdraw it.
    pub fn noting_link(room: &RoomName, created_at: i64) -> Self {
        Self {
            room: room.clone(),
            newest_link: created_at,
            ends_at: created_at + REVOCATION_KEPT_MIN_S,
            ..Self::default()
        }
    }

    pub(crate) fn withdraws_links(&self) -> bool {
        !self.link.is_empty() || self.links_until > 0
    }

    /// Whether the revocation applies to this token, which has the same room and identity.
    pub fn refuses(&self, claims: &Claims) -> bool {
        if claims.video.meeting_page && self.meeting_ended_ms > 0 && claims.issue_time_ms() <= self.meeting_ended_ms {
            return true;
        }
        if self.valid_from > 0 && claims.nbf.or(claims.iat).unwrap_or_default() < self.valid_from {
            return true;
        }

        match claims.issued_at() {
            Some(at) => at <= self.issued_until && self.issued_until >= self.valid_from,
            None => claims.original_exp() <= self.expires_until,
        }
    }

    fn key(&self) -> String {
        key(&self.room, &self.identity, &self.link)
    }

    /// Combines two revocations: refuses the tokens and links of both.
    fn merge(&mut self, other: &Self) {
        self.issued_until = self.issued_until.max(other.issued_until);
        self.expires_until = self.expires_until.max(other.expires_until);
        self.ends_at = self.ends_at.max(other.ends_at);
        self.links_until = self.links_until.max(other.links_until);
        self.valid_from = self.valid_from.max(other.valid_from);
        self.newest_link = self.newest_link.max(other.newest_link);
        self.meeting_ended_ms = self.meeting_ended_ms.max(other.meeting_ended_ms);
        self.unused_hosts_ms = self.unused_hosts_ms.max(other.unused_hosts_ms);
    }
}

/// The issue times up to which a room's tokens of the meeting page have ended, in Unix milliseconds; 0 = none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MeetingDates {
    /// All tokens, because their meeting has ended.
    pub ended_ms: i64,
    /// The tokens of hosts who have not entered.
    pub unused_hosts_ms: i64,
}

impl MeetingDates {
    /// The time after which a new token has to be dated.
    #[must_use]
    pub fn latest_ms(self) -> i64 {
        self.ended_ms.max(self.unused_hosts_ms)
    }
}

/// Reason why links are not withdrawn. Dropping others instead would make them valid again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooManyLinks {
    /// The room has too many links that were withdrawn one by one.
    #[error(
        "{WITHDRAWN_LINKS_MAX} links of this room were withdrawn one by one, which is the limit: withdraw all of them"
    )]
    OfRoom,
    /// The cluster has too many withdrawn links.
    #[error(
        "{WITHDRAWALS_MAX} links are withdrawn in this cluster, which is the limit until some of them have expired"
    )]
    OfCluster,
}

/// The lengths keep the parts apart, whatever characters they have.
fn key(room: &RoomName, identity: &ParticipantIdentity, link: &str) -> String {
    format!("{}:{room}{}:{identity}{link}", room.len(), identity.len())
}

/// All revocations on this node.
#[derive(Debug, Default)]
pub(crate) struct RevocationState {
    revocations: BTreeMap<String, Revocation>,
    /// Number of revocations that withdraw links.
    withdrawals: usize,
}

impl RevocationState {
    /// Whether rooms refuse this token.
    pub(crate) fn refuses(&self, claims: &Claims) -> bool {
        self.refuses_in(&claims.video.room, claims)
    }

    /// Whether the revocations of this room refuse the token.
    pub(crate) fn refuses_in(&self, room: &RoomName, claims: &Claims) -> bool {
        // The token of a publish-only session contains the identity of its participant in `jti`.
        let identities = [Some(&ParticipantIdentity::default()), Some(&claims.sub), claims.jti.as_ref()];
        let refuses = |identity: &ParticipantIdentity| {
            let found = self.revocations.get(&key(room, identity, ""));
            found.is_some_and(|revocation| revocation.refuses(claims))
        };
        !self.revocations.is_empty() && identities.into_iter().flatten().any(refuses)
    }

    /// Whether this meeting link was withdrawn, alone or with all links of its room.
    pub(crate) fn withdraws(&self, room: &RoomName, link: &str, created_at: i64) -> bool {
        self.revocations.contains_key(&key(room, &"".into(), link)) || created_at <= self.links_until(room)
    }

    /// Unix time up to which the links of a room are withdrawn; 0 = none.
    pub(crate) fn links_until(&self, room: &RoomName) -> i64 {
        self.revocations.get(&key(room, &"".into(), "")).map_or(0, |it| it.links_until)
    }

    pub(crate) fn meeting_dates(&self, room: &RoomName) -> MeetingDates {
        let dates =
            |it: &Revocation| MeetingDates { ended_ms: it.meeting_ended_ms, unused_hosts_ms: it.unused_hosts_ms };
        self.revocations.get(&key(room, &"".into(), "")).map(dates).unwrap_or_default()
    }

    /// Checks whether further links can be withdrawn without displacing others.
    pub(crate) fn check_limits(&self, links: &Revocation, now_s: i64) -> Result<(), TooManyLinks> {
        if self.revocations.get(&links.key()).is_some_and(Revocation::withdraws_links) {
            return Ok(());
        }

        let prefix = key(&links.room, &"".into(), "");
        let of_room = self.revocations.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
        let single = of_room.filter(|(_, it)| !it.link.is_empty() && it.ends_at > now_s);
        if !links.link.is_empty() && single.count() >= WITHDRAWN_LINKS_MAX {
            return Err(TooManyLinks::OfRoom);
        }

        if self.withdrawals >= WITHDRAWALS_MAX { Err(TooManyLinks::OfCluster) } else { Ok(()) }
    }

    /// Extends a withdrawal of all links of a room to the newest one, whatever this node's clock says.
    pub(crate) fn covering_newest_link(&self, links: Revocation) -> Revocation {
        let newest = self.revocations.get(&links.key()).map_or(0, |known| known.newest_link);
        let ahead = (newest - links.links_until).max(0);
        Revocation { links_until: links.links_until + ahead, ends_at: links.ends_at + ahead, ..links }
    }
}

impl Table for RevocationState {
    type Entry = Revocation;

    const NAME: &str = "revoked tokens and links";
    const TOPIC: Topic = Topic(0x0600);
    const KEY: &str = "revocations";
    const LEGACY_FILE: &str = "meetings/withdrawn.json";
    const BATCH_MAX: usize = 500;

    fn id(revocation: &Revocation) -> Cow<'_, str> {
        revocation.key().into()
    }

    fn versions(revocation: &Revocation) -> impl Hash {
        revocation
    }

    fn has_expired(revocation: &Revocation, now_ms: i64) -> bool {
        revocation.ends_at <= now_ms / 1_000
    }

    fn entries(&self) -> impl Iterator<Item = &Revocation> {
        self.revocations.values()
    }

    fn entry(&self, id: &str) -> Option<&Revocation> {
        self.revocations.get(id)
    }

    fn merge(&mut self, mut revocation: Revocation) {
        let id = revocation.key();
        self.entry(&id).inspect(|known| revocation.merge(known));
        self.remove(&id);
        self.withdrawals += usize::from(revocation.withdraws_links());
        self.revocations.insert(id, revocation);
    }

    fn remove(&mut self, id: &str) {
        self.withdrawals -= usize::from(self.revocations.remove(id).is_some_and(|it| it.withdraws_links()));
    }

    fn excess(&self) -> Vec<String> {
        excess(&self.revocations)
    }
}

#[cfg(test)]
mod tests;
