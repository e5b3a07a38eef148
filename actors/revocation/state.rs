//! Revocations of tokens and of meeting links, with those that other nodes have not acknowledged.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;
use starling_protocol::token::Claims;
use std::collections::{BTreeMap, BTreeSet};

/// Revocations of tokens that a node stores, and as many of links, about 500 bytes each. Beyond the limit, the
/// oldest are dropped and counted.
pub(crate) const REVOCATIONS_MAX: usize = 10_000;
/// Links of one room that can be withdrawn one by one, so that the host of a room cannot displace the revocations of
/// others.
pub(crate) const WITHDRAWN_LINKS_MAX: usize = 50;
/// Revocations in one message to another node.
pub(crate) const REVOCATION_BATCH_MAX: usize = 1_000;
/// Minimum lifetime of a revocation in seconds. LiveKit's SDKs issue tokens for six hours.
pub(crate) const REVOCATION_KEPT_MIN_S: i64 = 24 * 3_600;

/// A set of refused tokens, selected by their dates because LiveKit's tokens have no id; or withdrawn meeting links.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Revocation {
    /// Name of the room.
    pub room: String,
    /// Identity whose tokens are refused; empty: all identities.
    pub identity: String,
    /// Refuses tokens issued up to this Unix time in seconds.
    pub issued_until: i64,
    /// Refuses tokens without an issue date that expire up to this Unix time. An application that issues such tokens
    /// gives all of them the same lifetime, so that newer ones expire later.
    pub expires_until: i64,
    /// Unix time at which the revocation is deleted. All refused tokens and links have expired by then.
    pub ends_at: i64,
    /// Id of a withdrawn meeting link of the room; empty: all links up to `links_until`.
    pub link: String,
    /// Refuses meeting links of the room that were created up to this Unix time. Older nodes skip this field; for them the
    /// revocation refuses nothing.
    pub links_until: i64,
    /// Refuses tokens whose `nbf` is before this Unix time. Older nodes skip this field, and go by `issued_until`.
    pub valid_from: i64,
}

impl Revocation {
    /// Refuses the tokens of all participants that may have been in the room before `now_s`. Tokens that seem slightly
    /// older than the revocation are accepted, because the application's clock may be slow.
    pub fn of_all(room: &str, now_s: i64) -> Self {
        Self {
            room: room.into(),
            issued_until: now_s - TOKEN_LEEWAY_SECONDS,
            ends_at: now_s + REVOCATION_KEPT_MIN_S,
            ..Self::default()
        }
    }

    /// Refuses the token of one session and older tokens of the same participant.
    pub fn of_session(room: &str, identity: &str, claims: &Claims, now_s: i64) -> Self {
        let all = Self::of_all(room, now_s);
        Self {
            identity: identity.into(),
            issued_until: claims.issued_at().unwrap_or_default().max(all.issued_until),
            expires_until: claims.original_exp(),
            ends_at: claims.exp.saturating_add(TOKEN_LEEWAY_SECONDS).max(all.ends_at),
            ..all
        }
    }

    /// Refuses all tokens of a participant whose `nbf` is before `valid_from`. Their lifetimes are unknown, so the revocation
    /// does not expire.
    pub fn of_tokens_before(room: &str, identity: &str, valid_from: i64) -> Self {
        let (room, identity, issued_until) = (room.into(), identity.into(), valid_from.saturating_sub(1));
        Self { room, identity, issued_until, valid_from, ends_at: i64::MAX, ..Self::default() }
    }

    /// Withdraws one meeting link, which expires at `ends_at`.
    pub fn of_link(room: &str, link: &str, ends_at: i64) -> Self {
        Self { room: room.into(), link: link.into(), ends_at, ..Self::default() }
    }

    /// Withdraws the meeting links of a room that exist at `now_s`, also those from nodes whose clock is fast. All have
    /// expired at `ends_at`.
    pub fn of_all_links(room: &str, now_s: i64, ends_at: i64) -> Self {
        Self { room: room.into(), links_until: now_s + TOKEN_LEEWAY_SECONDS, ends_at, ..Self::default() }
    }

    /// Whether the revocation has to survive a restart of all nodes: links are valid for longer than tokens.
    pub(crate) fn withdraws_links(&self) -> bool {
        !self.link.is_empty() || self.links_until > 0
    }

    /// Whether the revocation applies to this token, which has the same room and identity.
    pub fn refuses(&self, claims: &Claims) -> bool {
        if self.valid_from > 0 && claims.nbf.or(claims.iat).unwrap_or_default() < self.valid_from {
            return true;
        }
        match claims.issued_at() {
            Some(at) => at <= self.issued_until && self.issued_until >= self.valid_from,
            None => claims.original_exp() <= self.expires_until,
        }
    }

    fn key(&self) -> Key {
        (self.room.clone(), self.identity.clone(), self.link.clone())
    }

    /// Combines two revocations: refuses the tokens and links of both.
    fn merge(&mut self, other: &Self) {
        self.issued_until = self.issued_until.max(other.issued_until);
        self.expires_until = self.expires_until.max(other.expires_until);
        self.ends_at = self.ends_at.max(other.ends_at);
        self.links_until = self.links_until.max(other.links_until);
        self.valid_from = self.valid_from.max(other.valid_from);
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
        "{REVOCATIONS_MAX} links are withdrawn in this cluster, which is the limit until some of them have expired"
    )]
    OfCluster,
}

/// Room, identity and link.
type Key = (String, String, String);

/// Revocations to send to one node.
pub(crate) type Batch = (MemberId, Vec<Revocation>);

/// All revocations on this node.
#[derive(Debug, Default)]
pub(crate) struct RevocationState {
    revocations: BTreeMap<Key, Revocation>,
    /// Revocations that each other living node has not acknowledged.
    unacknowledged: BTreeMap<MemberId, BTreeSet<Key>>,
}

impl RevocationState {
    /// Whether rooms refuse this token.
    pub(crate) fn refuses(&self, claims: &Claims) -> bool {
        // The token of a publish-only session contains the identity of its participant in `jti`.
        let identities = ["", &claims.sub, claims.jti.as_deref().unwrap_or_default()];
        let room = &claims.video.room;
        let refuses = |identity: &str| {
            let found = self.revocations.get(&(room.clone(), identity.to_owned(), String::new()));
            found.is_some_and(|revocation| revocation.refuses(claims))
        };
        !self.revocations.is_empty() && identities.into_iter().any(refuses)
    }

    /// Whether this meeting link was withdrawn, alone or with all links of its room.
    pub(crate) fn withdraws(&self, room: &str, link: &str, created_at: i64) -> bool {
        self.revocations.contains_key(&(room.to_owned(), String::new(), link.to_owned()))
            || created_at <= self.links_until(room)
    }

    /// Unix time up to which the links of a room are withdrawn; 0 = none.
    pub(crate) fn links_until(&self, room: &str) -> i64 {
        self.revocations.get(&(room.to_owned(), String::new(), String::new())).map_or(0, |it| it.links_until)
    }

    /// Checks whether further links can be withdrawn without displacing others.
    pub(crate) fn check_limits(&mut self, links: &Revocation, now_s: i64) -> Result<(), TooManyLinks> {
        // Deletes those that have expired.
        self.merge(Vec::new(), now_s);
        if self.revocations.get(&links.key()).is_some_and(Revocation::withdraws_links) {
            return Ok(());
        }
        let withdrawn = self.revocations.values().filter(|it| it.withdraws_links());
        let of_room = withdrawn.clone().filter(|it| it.room == links.room && !it.link.is_empty());
        if !links.link.is_empty() && of_room.count() >= WITHDRAWN_LINKS_MAX {
            return Err(TooManyLinks::OfRoom);
        }
        if withdrawn.count() >= REVOCATIONS_MAX { Err(TooManyLinks::OfCluster) } else { Ok(()) }
    }

    /// Withdrawn links, in a fixed order.
    pub(crate) fn withdrawn_links(&self) -> Vec<Revocation> {
        self.revocations.values().filter(|revocation| revocation.withdraws_links()).cloned().collect()
    }

    /// Adds revocations that originate on this node and have to reach all others.
    pub(crate) fn revoke(&mut self, revocations: Vec<Revocation>, now_s: i64) {
        for unsent in self.unacknowledged.values_mut() {
            unsent.extend(revocations.iter().map(Revocation::key));
        }
        self.merge(revocations, now_s);
    }

    /// Adds revocations. Order and repetition do not matter.
    pub(crate) fn merge(&mut self, revocations: Vec<Revocation>, now_s: i64) {
        for revocation in revocations {
            self.revocations.entry(revocation.key()).and_modify(|known| known.merge(&revocation)).or_insert(revocation);
        }
        self.revocations.retain(|_, revocation| revocation.ends_at > now_s);
        self.drop_excess(false);
        self.drop_excess(true);
    }

    /// Drops the revocations of the oldest tokens, or of the links that expire first.
    fn drop_excess(&mut self, of_links: bool) {
        let of_kind = self.revocations.iter().filter(|(_, it)| it.withdraws_links() == of_links);
        let excess = of_kind.clone().count().saturating_sub(REVOCATIONS_MAX);
        if excess > 0 {
            let end = |it: &Revocation| if of_links { it.ends_at } else { it.issued_until };
            let mut by_end: Vec<(i64, Key)> = of_kind.map(|(key, it)| (end(it), key.clone())).collect();
            by_end.sort_unstable();
            for (_, key) in by_end.into_iter().take(excess) {
                self.revocations.remove(&key);
            }
            metrics::counter!("starling_rooms_revocations_dropped_total").increment(excess as u64);
        }
    }

    /// Batches to send to the other living nodes. They count as acknowledged unless
    /// [`RevocationState::not_acknowledged`] is called.
    pub(crate) fn due(&mut self, others: &BTreeSet<MemberId>) -> Vec<Batch> {
        self.unacknowledged.retain(|member, _| others.contains(member));
        for newcomer in others {
            // A node that has just started or was disconnected may lack all revocations.
            self.unacknowledged.entry(newcomer.clone()).or_insert_with(|| self.revocations.keys().cloned().collect());
        }
        let mut batches = Vec::new();
        for (member, unsent) in &mut self.unacknowledged {
            let mut batch = Vec::new();
            while batch.len() < REVOCATION_BATCH_MAX
                && let Some(key) = unsent.pop_first()
            {
                batch.extend(self.revocations.get(&key).cloned());
            }
            if !batch.is_empty() {
                batches.push((member.clone(), batch));
            }
        }
        batches
    }

    /// Marks a batch to be sent again.
    pub(crate) fn not_acknowledged(&mut self, (member, batch): &Batch) {
        if let Some(unsent) = self.unacknowledged.get_mut(member) {
            unsent.extend(batch.iter().map(Revocation::key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_cluster::member::BootId;
    use starling_protocol::token::VideoGrants;

    const NOW: i64 = 1_800_000_000;
    const SIX_HOURS: i64 = 6 * 3_600;

    /// Ada's token for the room, issued `age` seconds ago by the application's clock.
    fn dated(age: i64) -> Claims {
        Claims { nbf: Some(NOW - age), exp: NOW - age + SIX_HOURS, ..undated(age) }
    }

    fn undated(age: i64) -> Claims {
        let video = VideoGrants { room: "room".into(), ..VideoGrants::default() };
        Claims { sub: "ada".into(), nbf: Some(0), exp: NOW - age + SIX_HOURS, video, ..Claims::default() }
    }

    fn removed(claims: &Claims) -> RevocationState {
        let mut state = RevocationState::default();
        state.revoke(vec![Revocation::of_session("room", "ada", claims, NOW)], NOW);
        state
    }

    fn member(node_id: &str) -> MemberId {
        MemberId { node_id: node_id.to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) }
    }

    #[test]
    fn removed_participant_needs_a_new_token() {
        for token in [dated, undated] {
            // The participant is removed a second, ten minutes and six hours after the token was issued.
            for age in [1, 600, SIX_HOURS] {
                let state = removed(&token(age));
                assert!(state.refuses(&token(age)) && state.refuses(&token(age + 100)), "{age}");
                assert!(!state.refuses(&token(-1)) && !state.refuses(&token(0)), "{age}");
            }
        }
    }

    #[test]
    fn revocation_with_a_time_refuses_exactly_the_tokens_with_an_earlier_nbf() {
        let mut state = RevocationState::default();
        state.revoke(vec![Revocation::of_tokens_before("room", "ada", NOW)], NOW);
        state.merge(Vec::new(), NOW + 400 * REVOCATION_KEPT_MIN_S);
        assert!(state.refuses(&dated(1)) && state.refuses(&dated(5)) && state.refuses(&undated(0)));
        assert!(!state.refuses(&dated(0)) && !state.refuses(&Claims { sub: "bob".into(), ..dated(5) }));
        assert!(state.refuses(&Claims { iat: Some(NOW), ..dated(5) }));
        assert!(!state.refuses(&Claims { iat: Some(NOW - 5), ..dated(0) }));
    }

    #[test]
    fn application_clock_may_be_a_minute_off() {
        // A clock that is 50 s fast issued the first token just before the removal. One that is 50 s slow issued the
        // second just after it.
        assert!(removed(&dated(-45)).refuses(&dated(-45)));
        assert!(!removed(&dated(600)).refuses(&dated(49)));
    }

    #[test]
    fn refresh_tokens_are_refused_with_their_original_token() {
        for token in [dated, undated] {
            let mut refreshed = token(600);
            refreshed.prolong(refreshed.exp + 600);
            assert!(removed(&token(600)).refuses(&refreshed));
            // The session was resumed with a refresh token, and the client still has the original one.
            let mut claims = token(600);
            claims.renew(&refreshed);
            let state = removed(&claims);
            assert!(state.refuses(&token(600)) && state.refuses(&refreshed) && !state.refuses(&token(-1)));
        }
    }

    #[test]
    fn revocation_covers_only_one_participant_and_its_publish_only_sessions() {
        let state = removed(&dated(600));
        assert!(!state.refuses(&Claims { sub: "bob".into(), ..dated(600) }));
        let mut elsewhere = dated(600);
        elsewhere.video.room = "other".into();
        assert!(!state.refuses(&elsewhere));
        assert!(state.refuses(&Claims { sub: "ada#screen".into(), jti: Some("ada".into()), ..dated(600) }));
    }

    #[test]
    fn closed_room_refuses_older_tokens_of_all_participants() {
        let mut state = RevocationState::default();
        state.revoke(vec![Revocation::of_all("room", NOW)], NOW);
        assert!(state.refuses(&dated(61)) && state.refuses(&Claims { sub: "bob".into(), ..dated(3_600) }));
        assert!(
            !state.refuses(&dated(0)) && !state.refuses(&undated(3_600)),
            "tokens without a date are refused by session"
        );
    }

    #[test]
    fn second_revocation_never_readmits_refused_tokens() {
        let [early, late] = [dated(3_600), dated(60)].map(|claims| Revocation::of_session("room", "ada", &claims, NOW));
        for order in [[&early, &late], [&late, &early]] {
            let mut state = RevocationState::default();
            order.into_iter().for_each(|revocation| state.merge(vec![revocation.clone()], NOW));
            assert!(state.refuses(&dated(60)));
        }
    }

    #[test]
    fn other_nodes_receive_unacknowledged_revocations() {
        let (mut state, others) = (removed(&dated(600)), BTreeSet::from([member("one"), member("two")]));
        let all = state.due(&others);
        assert_eq!(
            all.iter().map(|(_, batch)| batch.len()).collect::<Vec<_>>(),
            [1, 1],
            "new nodes receive all revocations"
        );
        assert!(state.due(&others).is_empty());
        state.not_acknowledged(&all[1]);
        assert_eq!(state.due(&others), all[1..]);
        state.merge(vec![Revocation::of_all("learned", NOW)], NOW);
        assert!(state.due(&others).is_empty(), "only the revoking node informs the others");
        state.revoke(vec![Revocation::of_all("own", NOW)], NOW);
        assert_eq!(state.due(&others).len(), 2);
        assert!(state.due(&BTreeSet::new()).is_empty());
        assert_eq!(state.due(&others)[0].1.len(), 3, "a returning node receives all revocations again");
    }

    #[test]
    fn withdrawn_links_are_refused_until_they_expire() {
        let day = 24 * 3_600;
        let mut state = RevocationState::default();
        state.revoke(vec![Revocation::of_link("room", "a", NOW + day)], NOW);
        assert!(state.withdraws("room", "a", NOW - 5) && !state.withdraws("room", "b", NOW - 5));
        assert!(!state.withdraws("other", "a", NOW - 5));
        state.revoke(vec![Revocation::of_all_links("room", NOW, NOW + 2 * day)], NOW);
        assert!(state.withdraws("room", "b", NOW + 60), "the link of a node whose clock is fast");
        assert!(!state.withdraws("room", "b", state.links_until("room") + 1) && !state.withdraws("other", "b", NOW));
        assert!(!state.refuses(&dated(0)) && !state.refuses(&undated(0)), "participants stay");
        state.merge(vec![Revocation::of_all("room", NOW)], NOW);
        assert!(state.refuses(&dated(61)) && state.withdraws("room", "b", NOW));
        assert_eq!(state.withdrawn_links().len(), 2);
        state.merge(Vec::new(), NOW + day);
        assert_eq!(state.withdrawn_links().len(), 1);
        assert!(state.withdraws("room", "a", NOW), "all links of the room are still withdrawn");
    }

    #[test]
    fn withdrawn_links_do_not_displace_others() {
        let mut state = removed(&dated(600));
        let one = |room: &str, number: usize| Revocation::of_link(room, &number.to_string(), NOW + 9);
        state.merge((0..WITHDRAWN_LINKS_MAX).map(|number| one("room", number)).collect(), NOW);
        let all = |room| Revocation::of_all_links(room, NOW, NOW + 9);
        assert_eq!(state.check_limits(&one("room", WITHDRAWN_LINKS_MAX), NOW), Err(TooManyLinks::OfRoom));
        for links in [one("room", 0), all("room"), one("other", 0)] {
            assert_eq!(state.check_limits(&links, NOW), Ok(()));
        }
        state.merge((0..=REVOCATIONS_MAX).map(|number| one("busy", number)).collect(), NOW);
        assert_eq!(state.withdrawn_links().len(), REVOCATIONS_MAX);
        assert_eq!(state.check_limits(&all("new"), NOW), Err(TooManyLinks::OfCluster));
        assert_eq!(state.check_limits(&all("new"), NOW + 9), Ok(()));
        assert!(state.refuses(&dated(600)), "tokens have a limit of their own");
    }

    #[test]
    fn revocations_expire_and_excess_drops_the_earliest() {
        let mut state = removed(&dated(0));
        let ends_at = NOW + REVOCATION_KEPT_MIN_S;
        state.merge(Vec::new(), ends_at - 1);
        assert!(state.refuses(&dated(0)));
        state.merge(Vec::new(), ends_at);
        assert!(state.revocations.is_empty());
        let of = |number: usize| Revocation::of_all(&format!("room {number}"), NOW + i64::try_from(number).unwrap());
        state.merge((0..=REVOCATIONS_MAX).map(of).collect(), NOW);
        assert_eq!(state.revocations.len(), REVOCATIONS_MAX);
        assert!(!state.revocations.contains_key(&of(0).key()) && state.revocations.contains_key(&of(1).key()));
        let others = BTreeSet::from([member("one")]);
        let sizes: Vec<usize> = std::iter::from_fn(|| state.due(&others).pop()).map(|(_, batch)| batch.len()).collect();
        assert_eq!(sizes.iter().sum::<usize>(), REVOCATIONS_MAX);
        assert!(sizes.iter().all(|size| *size <= REVOCATION_BATCH_MAX));
    }
}
