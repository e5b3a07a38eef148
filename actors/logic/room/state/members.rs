//! The members of a room, with counters and indexes that spare scans, and their changes for the standby.
//!
//! All changes pass through this table, so that none can be forgotten. A member that [`Members::get_mut`] has lent leaves the index
//! until the next change of another one, and queries add it on the fly.

use crate::continuity::document::{Change, Listing, SessionRecord};
use crate::endpoint::message::ToEndpoint;
use crate::endpoint::{Delivery, Session};
use crate::state::listings::Listings;
use crate::state::member::{Member, RoomTrack, Sent};
use crate::state::replicated_record::ReplicatedRecord;
use starling_actor_types::blob::Blob;
use starling_media_types::id::TrackKey;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// Numbers of participants by their properties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub participants: usize,
    /// Participants with a session in this part of the room.
    pub sessions: usize,
    /// Participants of its other parts.
    pub remote: usize,
    /// Participants that keep the room open.
    pub independent: usize,
    /// Participants that take one of the room's places.
    pub places: usize,
    /// Participants that do not wait for a resume.
    pub connected: usize,
    /// Participants whose clients resume or join again when the room moves.
    pub noticing: usize,
    /// Participants whose clients cannot switch to another host's address.
    pub fixed_addresses: usize,
    /// Restored sessions that cannot continue without their connections, and do not have them yet.
    pub awaiting_connections: usize,
    /// Visible participants that are not dependent: LiveKit's `num_participants`.
    pub visible: usize,
    /// Visible publishers: LiveKit's `num_publishers`.
    pub publishers: usize,
    /// Participants that record the room.
    pub recorders: usize,
    /// Published and subscribed tracks.
    pub tracks: usize,
}

impl Counts {
    /// Adds a member's share with `usize::wrapping_add`, or removes it with `usize::wrapping_sub`.
    fn apply(&mut self, member: &Member, change: fn(usize, usize) -> usize) {
        if !member.endpoint.is_participant() {
            return;
        }

        let is_here = member.remote().is_none();
        let shares = [
            (&mut self.participants, 1),
            (&mut self.sessions, member.session().is_some().into()),
            (&mut self.remote, (!is_here).into()),
            (&mut self.independent, usize::from(!member.dependent)),
            (&mut self.places, member.takes_place().into()),
            (&mut self.connected, usize::from(is_here && !member.awaits_resume())),
            (&mut self.noticing, member.session().is_some_and(|session| !session.record.supports_migration).into()),
            (
                &mut self.fixed_addresses,
                member.session().is_some_and(|session| session.record.has_fixed_address).into(),
            ),
            (&mut self.awaiting_connections, member.awaits_connections().into()),
            (&mut self.visible, (member.visible() && !member.dependent).into()),
            (&mut self.publishers, (member.visible() && member.info.is_publisher).into()),
            (&mut self.recorders, member.records().into()),
            (&mut self.tracks, if is_here { member.tracks.len() + member.subscribed.len() } else { 0 }),
        ];

        for (count, share) in shares {
            *count = change(*count, share);
        }
    }
}

/// Everything that follows from the members.
#[derive(Debug, Default, PartialEq)]
struct Index {
    counts: Counts,
    /// Sids of members with tracks or data tracks.
    publishers: BTreeSet<String>,
    /// Sids of the meeting's hosts.
    hosts: BTreeSet<String>,
    listings: Listings,
    /// Number of the members of each other part, by the id of its subroom.
    homes: BTreeMap<String, usize>,
    /// The earliest timeout of each member that has one, with its sid.
    deadlines: BTreeSet<(Instant, String)>,
}

fn publishes(member: &Member) -> bool {
    !member.tracks.is_empty() || !member.info.data_tracks.is_empty()
}

impl Index {
    fn add(&mut self, member: &Member) {
        let sid = || member.info.sid.clone();
        self.counts.apply(member, usize::wrapping_add);
        self.publishers.extend(publishes(member).then(sid));
        self.hosts.extend(member.is_host().then(sid));
        self.listings.add(member);
        if let Some(remote) = member.remote() {
            *self.homes.entry(remote.home.clone()).or_default() += 1;
        }
        self.deadlines.extend(member.deadline().map(|at| (at, sid())));
    }

    fn remove(&mut self, member: &Member) {
        self.counts.apply(member, usize::wrapping_sub);
        self.publishers.remove(&member.info.sid);
        self.hosts.remove(&member.info.sid);
        self.listings.remove(member);

        if let Some(remote) = member.remote()
            && self.homes.get_mut(&remote.home).is_some_and(|count| {
                *count -= 1;
                *count == 0
            })
        {
            self.homes.remove(&remote.home);
        }

        if let Some(at) = member.deadline() {
            self.deadlines.remove(&(at, member.info.sid.clone()));
        }
    }
}

/// The members by sid.
#[derive(Debug, Default)]
pub(crate) struct Members {
    members: BTreeMap<String, Box<Member>>,
    /// The members of a large room's other parts. They receive nothing here, so no broadcast has to pass them.
    remote: BTreeMap<String, Box<Member>>,
    /// Number of times that a track was added or removed.
    track_changes: u64,
    /// Whether records have the keys of their tracks.
    keeps_track_keys: bool,
    /// Sids of the participants by identity.
    identities: BTreeMap<ParticipantIdentity, String>,
    /// Sids of the participants with an account, by account.
    accounts: BTreeMap<String, BTreeSet<String>>,
    /// Sid of the publisher by that of the track.
    track_publishers: BTreeMap<String, String>,
    /// Sid of a track by its key in the media plane.
    track_sids: BTreeMap<TrackKey, String>,
    index: Index,
    /// The member that was last lent for changes, and is not in the index.
    lent: Option<String>,
    /// Members that may have changed since [`Members::take_changes`].
    unreplicated: BTreeSet<String>,
    /// Members that may have changed since [`Members::take_touched`].
    touched: BTreeSet<String>,
    /// The records that followers have.
    replicated: BTreeMap<String, ReplicatedRecord>,
}

impl Members {
    pub(crate) fn get(&self, sid: &str) -> Option<&Member> {
        self.members.get(sid).or_else(|| self.remote.get(sid)).map(|member| &**member)
    }

    /// Lends a member for any change but that of its sid or identity.
    pub(crate) fn get_mut(&mut self, sid: &str) -> Option<&mut Member> {
        if self.lent.as_deref() != Some(sid) {
            self.take_back();
            self.index.remove(self.members.get(sid).or_else(|| self.remote.get(sid))?);
            self.lent = Some(sid.into());
        }
        self.mark(sid);
        let member = self.members.get_mut(sid).or_else(|| self.remote.get_mut(sid))?;
        member.encoded_info.take();
        Some(member)
    }

    pub(crate) fn session_mut(&mut self, sid: &str) -> Option<&mut Session> {
        self.get_mut(sid)?.session_mut()
    }

    pub(crate) fn contains(&self, sid: &str) -> bool {
        self.get(sid).is_some()
    }

    pub(crate) fn sid_of(&self, identity: &ParticipantIdentity) -> Option<&String> {
        self.identities.get(identity)
    }

    pub(crate) fn has_identity(&self, identity: &ParticipantIdentity) -> bool {
        self.identities.contains_key(identity)
    }

    pub(crate) fn by_identity(&self, identity: &ParticipantIdentity) -> Option<&Member> {
        self.get(self.identities.get(identity)?)
    }

    /// The devices of a person, in all parts of the room.
    pub(crate) fn devices(&self, person: &str) -> impl Iterator<Item = &Member> {
        let sids = self.accounts.get(person).into_iter().flatten().chain(self.identities.get(person));
        sids.filter_map(|sid| self.get(sid))
    }

    /// The participants of all parts of the room.
    pub(crate) fn everybody(&self) -> impl Iterator<Item = &Member> {
        self.participants().chain(self.remote.values().map(|member| &**member))
    }

    /// Number of the members of the subroom with this id.
    pub(crate) fn count_at(&self, id: &str) -> usize {
        let is_lent = self.lent().and_then(Member::remote).is_some_and(|remote| remote.home == id);
        self.index.homes.get(id).copied().unwrap_or(0) + usize::from(is_lent)
    }

    pub(crate) fn track_changes(&self) -> u64 {
        self.track_changes
    }

    /// Adds the keys of their tracks to the records from now on.
    pub(crate) fn keep_track_keys(&mut self) {
        self.keeps_track_keys = true;
        self.select(|member| !member.tracks.is_empty()).iter().for_each(|sid| self.mark(sid));
    }

    /// All members but those of other parts, ordered by sid. The same holds for the following selections.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Member> {
        self.members.values().map(|member| &**member)
    }

    /// The members that are participants, ordered by sid.
    pub(crate) fn participants(&self) -> impl Iterator<Item = &Member> {
        self.all().filter(|member| member.endpoint.is_participant())
    }

    /// Sids of the participants.
    pub(crate) fn sids(&self) -> Vec<String> {
        self.select(|member| member.endpoint.is_participant())
    }

    /// Sids of the members for which `is_wanted` holds.
    pub(crate) fn select(&self, is_wanted: impl Fn(&Member) -> bool) -> Vec<String> {
        self.all().filter(|member| is_wanted(member)).map(|member| member.info.sid.clone()).collect()
    }

    /// Adds a member whose sid and identity are free.
    pub(crate) fn insert(&mut self, member: Member) {
        let sid = member.info.sid.clone();
        debug_assert!(!self.contains(&sid) && !self.has_identity(member.identity()), "one member per identity");
        if member.endpoint.is_participant() {
            self.identities.insert(member.identity().clone(), sid.clone());
        }
        if !member.account.is_empty() {
            self.accounts.entry(member.account.clone()).or_default().insert(sid.clone());
        }

        for (track_sid, track) in &member.tracks {
            self.track_publishers.insert(track_sid.clone(), sid.clone());
            self.track_sids.insert(track.facts.key, track_sid.clone());
        }

        self.index.add(&member);
        self.mark(&sid);
        self.track_changes += member.tracks.len() as u64;
        let table = if member.remote().is_some() { &mut self.remote } else { &mut self.members };
        table.insert(sid, Box::new(member));
    }

    /// Removes a member with its tracks.
    pub(crate) fn remove(&mut self, sid: &str) -> Option<Member> {
        self.take_back();
        let member = self.members.remove(sid).or_else(|| self.remote.remove(sid))?;
        self.track_changes += member.tracks.len() as u64;
        self.index.remove(&member);
        self.identities.remove(member.identity());

        if let Some(sids) = self.accounts.get_mut(&member.account) {
            sids.remove(sid);
            if sids.is_empty() {
                self.accounts.remove(&member.account);
            }
        }

        for (track_sid, track) in &member.tracks {
            self.track_publishers.remove(track_sid);
            self.track_sids.remove(&track.facts.key);
        }

        self.mark(sid);
        if !self.replicated.contains_key(sid) {
            self.unreplicated.remove(sid);
        }
        Some(*member)
    }

    /// Adds a track to a member, or replaces its track with the same sid.
    pub(crate) fn insert_track(&mut self, sid: &str, track: RoomTrack) {
        let key = track.facts.key;
        let track_sid = track.facts.info.sid.clone();
        if let Some(member) = self.get_mut(sid) {
            member.tracks.insert(track_sid.clone(), track);
            self.track_publishers.insert(track_sid.clone(), sid.into());
            self.track_sids.insert(key, track_sid);
            self.track_changes += 1;
        }
    }

    pub(crate) fn remove_track(&mut self, sid: &str, track_sid: &str) -> Option<RoomTrack> {
        let track = self.get_mut(sid)?.tracks.remove(track_sid)?;
        self.track_publishers.remove(track_sid);
        self.track_changes += 1;
        self.track_sids.remove(&track.facts.key);
        Some(track)
    }

    /// Sid of a track's publisher.
    pub(crate) fn publisher_of(&self, track_sid: &str) -> Option<&String> {
        self.track_publishers.get(track_sid)
    }

    /// Sids of publisher and track, by the track's key in the media plane.
    pub(crate) fn track_by_key(&self, key: TrackKey) -> Option<(&String, &String)> {
        let track_sid = self.track_sids.get(&key)?;
        Some((self.track_publishers.get(track_sid)?, track_sid))
    }

    /// Keys of all tracks by sid.
    pub(crate) fn track_keys(&self) -> BTreeMap<String, TrackKey> {
        self.track_sids.iter().map(|(key, track_sid)| (track_sid.clone(), *key)).collect()
    }

    pub(crate) fn counts(&self) -> Counts {
        let mut counts = self.index.counts;
        self.lent().inspect(|member| counts.apply(member, usize::wrapping_add));
        counts
    }

    /// The members with tracks or data tracks.
    pub(crate) fn publishers(&self) -> impl Iterator<Item = &Member> {
        self.indexed(&self.index.publishers, publishes)
    }

    /// The hosts of the meeting.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = &Member> {
        self.indexed(&self.index.hosts, Member::is_host)
    }

    /// The members about which other clients receive updates, ordered by sid.
    pub(crate) fn listed(&self) -> impl Iterator<Item = &Member> {
        self.listed_infos().filter_map(|(sid, _)| self.get(sid))
    }

    /// Sids and encoded infos of [`Members::listed`].
    pub(crate) fn listed_infos(&self) -> impl Iterator<Item = (&String, &Blob)> {
        let lent = self.lent().filter(|member| member.is_listed()).map(|it| (&it.info.sid, it.encoded_info()));
        let infos = self.index.listings.listed();
        let split = lent.map(|(sid, _)| sid.clone()).unwrap_or_default();
        infos.range(..split.clone()).chain(lent).chain(infos.range(split..))
    }

    /// Number of the visible members without a role that have this listing, and the sid of the first in [`Listings`]' order.
    pub(crate) fn with_listing(&mut self, listing: Listing) -> (usize, Option<&String>) {
        self.take_back();
        self.index.listings.group(listing)
    }

    /// The earliest timeout of any member.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let indexed = self.index.deadlines.first().map(|(at, _)| *at);
        indexed.into_iter().chain(self.lent().and_then(Member::deadline)).min()
    }

    /// Sids of the members with a timeout that has passed.
    pub(crate) fn due(&mut self, now: Instant) -> Vec<String> {
        self.take_back();
        self.index.deadlines.iter().take_while(|(at, _)| *at <= now).map(|(_, sid)| sid.clone()).collect()
    }

    /// Delivers a message to the endpoint of a member, which changes nothing that is replicated or indexed.
    pub(crate) fn deliver(&mut self, room: &RoomName, sid: &str, message: ToEndpoint) -> Option<Delivery> {
        self.members.get_mut(sid).or_else(|| self.remote.get_mut(sid))?.endpoint.deliver(room, sid, message)
    }

    /// Changes the record of the updates that a member was sent, which is neither replicated nor indexed.
    pub(crate) fn update_sent(&mut self, sid: &str, change: impl FnOnce(&mut Sent)) {
        if let Some(member) = self.members.get_mut(sid) {
            change(&mut member.sent);
        }
    }

    /// Sids of the members that joined, left or may have changed since the last call.
    pub(crate) fn take_touched(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.touched)
    }

    /// The sessions of the room document.
    pub(crate) fn records(&self) -> BTreeMap<String, SessionRecord> {
        let all = self.members.iter().chain(&self.remote);
        all.filter_map(|(sid, member)| Some((sid.clone(), member.record(self.keeps_track_keys)?))).collect()
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.unreplicated.is_empty()
    }

    /// Changes of the sessions since the last call. Followers apply the `messages` before them, which advance their senders' records.
    pub(crate) fn take_changes(&mut self, messages: &[Change]) -> Vec<Change> {
        for (sid, sequence, nonce) in messages.iter().filter_map(Change::used_sequence) {
            if let Some(record) = self.replicated.get_mut(sid) {
                record.record_message(sequence, nonce);
            }
        }

        let changes = std::mem::take(&mut self.unreplicated).into_iter().filter_map(|sid| {
            match self.get(&sid).and_then(|member| member.record(self.keeps_track_keys)).map(ReplicatedRecord::from) {
                Some(record) if self.replicated.get(&sid) == Some(&record) => None,
                Some(replicated) => {
                    let record = replicated.record();
                    self.replicated.insert(sid.clone(), replicated);
                    Some(Change::Session { sid, record })
                }
                None => self.replicated.remove(&sid).map(|_| Change::SessionEnded { sid }),
            }
        });
        changes.collect()
    }

    /// Whether the counters and indexes equal the result of a scan.
    #[cfg(test)]
    pub(crate) fn is_consistent(&mut self) -> bool {
        let counts = self.counts();
        let deadline = self.next_deadline();
        self.take_back();

        let mut scanned = Index::default();
        let all = || self.members.values().chain(self.remote.values());
        all().for_each(|member| scanned.add(member));

        let tracks = || all().flat_map(|member| member.tracks.values().map(move |track| (member, &track.facts)));
        (counts, deadline) == (scanned.counts, scanned.deadlines.first().map(|(at, _)| *at))
            && scanned == self.index
            && (self.identities.len(), self.track_publishers.len()) == (counts.participants, tracks().count())
            && tracks().all(|(member, it)| self.track_by_key(it.key) == Some((&member.info.sid, &it.info.sid)))
            && self.all().all(|member| member.encoded_info().read().as_ref() == Ok(&member.info))
    }

    fn mark(&mut self, sid: &str) {
        for sids in [&mut self.unreplicated, &mut self.touched] {
            if !sids.contains(sid) {
                sids.insert(sid.into());
            }
        }
    }

    fn lent(&self) -> Option<&Member> {
        self.get(self.lent.as_ref()?)
    }

    /// Puts the lent member back into the index.
    fn take_back(&mut self) {
        if let Some(member) = self.lent.take().and_then(|sid| self.members.get(&sid).or_else(|| self.remote.get(&sid)))
        {
            self.index.add(member);
        }
    }

    fn indexed<'a>(
        &'a self,
        sids: &'a BTreeSet<String>,
        belongs: fn(&Member) -> bool,
    ) -> impl Iterator<Item = &'a Member> {
        let lent = self.lent().filter(|member| belongs(member)).map(|member| &member.info.sid);
        sids.iter().chain(lent).collect::<BTreeSet<_>>().into_iter().filter_map(|sid| self.get(sid))
    }
}
