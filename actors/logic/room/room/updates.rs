//! Updates about participants. Changes of publishers are sent at once. In a large room, changes of other participants
//! are batched, because each would be a message to every client.

use crate::continuity::document::Listing;
use crate::endpoint::message::ToEndpoint;
use crate::room::RoomState;
use crate::signal;
use crate::state::member::Member;
use crate::state::updates::Update;
use crate::subjects::privacy::has_whole_list;
use starling_protocol::ParticipantIdentity;
use starling_protocol::response::EncodedResponse;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Number of participants above which changes of those without tracks are batched.
pub(crate) const LARGE_ROOM_PARTICIPANTS: usize = 50;
/// Participants in a batch. A full batch is sent at once.
pub(crate) const UPDATE_BATCH_MAX: usize = 1_024;

/// After a takeover, a large room sends its roster this late. All rosters together grow with the square of its size, and would take the
/// CPU from the connections that are switching to this node.
const ROSTER_DELAY: Duration = Duration::from_secs(1);
/// Clients that receive the roster at one time, and the pause before the next ones.
const ROSTER_PACE: (usize, Duration) = (25, Duration::from_millis(100));

impl RoomState {
    /// Sends the current info of a participant, with a higher version, to itself and, if it is listed, to the others.
    pub(crate) fn announce(&mut self, sid: &str, is_join: bool, now: Instant) {
        let Some(member) = self.members.get_mut(sid).filter(|member| member.remote().is_none()) else { return };
        let had_tracks = !member.info.tracks.is_empty();
        if !is_join {
            member.info.version += 1;
        }

        member.list_tracks();
        let identity = member.identity().clone();
        let info = member.encoded_info().clone();
        let was_listed = member.is_listed();
        let is_urgent = had_tracks || member.info.is_publisher;
        let takes_role = !is_join && member.listing == Listing::Unlisted && member.has_role();

        self.revise_listing(sid);
        if !is_join {
            self.to(sid, ToEndpoint::Encoded(EncodedResponse::update(&[info.as_ref()])));
        }

        if self.members.get(sid).is_some_and(Member::is_listed) {
            self.broadcast_participant(Update { sid: sid.into(), identity, info }, is_urgent || takes_role, now);
            if takes_role {
                self.delay_messages(sid, now);
            }
        } else if was_listed {
            self.announce_unlisted(sid, is_urgent, now);
        }

        self.update_forwards(sid);
    }

    /// Sends an update to the other members, at once or with the next batch.
    pub(crate) fn broadcast_participant(&mut self, update: Update, is_urgent: bool, now: Instant) {
        self.update_private_lists(&update.sid);
        if !is_urgent && self.members.counts().participants > LARGE_ROOM_PARTICIPANTS {
            self.updates.add(update, now);
            if self.updates.waiting.len() >= UPDATE_BATCH_MAX {
                self.send_batch(now);
            }
            return;
        }

        let earlier = self.updates.take_earlier_sessions(&update);
        let infos: Vec<&[u8]> = earlier.iter().chain([&update]).map(|update| update.info.as_ref()).collect();
        self.broadcast(&EncodedResponse::update(&infos), Some(&update.sid));
    }

    /// Updates with all listed participants.
    pub(super) fn roster_updates(&self) -> Vec<EncodedResponse> {
        signal::updates(self.members.listed_infos().map(|(_, info)| info))
    }

    /// Updates that a returning client may have missed: the `roster`, itself, the room, and the requested video qualities.
    pub(super) fn resume_updates(&self, sid: &str, roster: &[EncodedResponse]) -> Vec<EncodedResponse> {
        let Some(member) = self.members.get(sid) else { return Vec::new() };
        let lists_all = has_whole_list(member);
        let mut updates = if lists_all { roster.to_vec() } else { signal::updates(self.private_roster(sid)) };
        updates.extend(signal::updates((!lists_all || !member.is_listed()).then(|| member.encoded_info())));
        updates.push(self.room_update());
        let qualities = member.tracks().iter().filter_map(|(track_sid, track)| track.wanted_update(track_sid));
        updates.into_iter().chain(qualities.map(EncodedResponse::from)).collect()
    }

    /// The departures that a returning client may have missed. SDKs keep a participant whom the roster merely lacks.
    pub(super) fn missed_departures(&self, sid: &str, now: Instant) -> Vec<EncodedResponse> {
        let Some(member) = self.members.get(sid).filter(|member| has_whole_list(member)) else { return Vec::new() };
        let departures = self.updates.departures_since(member.info.joined_at_ms, self.calendar.unix_ms(now));
        // SDKs find a participant by its identity, and would drop one that has joined again.
        let gone = departures.filter(|update| !self.members.has_identity(&update.identity));
        signal::updates(gone.map(|update| &update.info))
    }

    pub(super) fn send_resume_updates(&mut self, sid: &str, roster: &[EncodedResponse]) {
        self.resume_updates(sid, roster).into_iter().for_each(|update| self.to(sid, ToEndpoint::Encoded(update)));
    }

    /// Repeats the updates that clients may have missed because the previous host has failed. In a large room, only those of publishers
    /// are sent at once.
    pub(super) fn repeat_updates(&mut self, sids: Vec<String>, now: Instant) {
        let is_large = self.members.counts().participants > LARGE_ROOM_PARTICIPANTS;
        let urgent = self.members.listed().filter(|member| !is_large || member.info.is_publisher);
        let roster = signal::updates(urgent.map(Member::encoded_info));
        sids.iter().for_each(|sid| self.send_resume_updates(sid, &roster));
        if is_large && !sids.is_empty() {
            self.updates.lacking_roster.extend(sids);
            self.updates.roster_due.get_or_insert(now + ROSTER_DELAY);
        }
    }

    /// Sends the roster to the next clients that lack it.
    pub(super) fn send_due_rosters(&mut self, now: Instant) {
        if self.updates.roster_due.take_if(|at| *at <= now).is_none() {
            return;
        }

        let roster = self.roster_updates();
        let (count, pause) = ROSTER_PACE;
        let lacking = &mut self.updates.lacking_roster;
        let sids: Vec<String> = lacking.drain(..count.min(lacking.len())).collect();
        self.updates.roster_due = (!lacking.is_empty()).then_some(now + pause);

        for sid in sids {
            if self.members.get(&sid).is_some_and(has_whole_list) {
                roster.iter().for_each(|update| self.to(&sid, ToEndpoint::Encoded(update.clone())));
            }
        }
    }

    /// Sends the batch if its time has come.
    pub(crate) fn send_due_batch(&mut self, now: Instant) {
        if self.updates.due.is_some_and(|at| at <= now) {
            self.send_batch(now);
        }
    }

    /// Sends the batch. Participants receive no updates about their own identity: their own changes were sent at once,
    /// and clients would mistake the end of an earlier session for their own.
    pub(super) fn send_batch(&mut self, now: Instant) {
        self.updates.due = None;
        self.updates.sent_at = Some(now);
        let batch = std::mem::take(&mut self.updates.waiting);
        let except = |identity: &ParticipantIdentity| {
            signal::updates(batch.iter().filter(|it| it.identity != *identity).map(|it| &it.info))
        };
        let shared = except(&ParticipantIdentity::default());
        let identities = batch.iter().map(|update| &update.identity).collect::<BTreeSet<_>>();

        for sid in self.members.select(has_whole_list) {
            let own = self.members.get(&sid).map(Member::identity).filter(|own| identities.contains(own));
            for message in own.map_or_else(|| shared.clone(), &except) {
                self.to(&sid, ToEndpoint::Encoded(message));
            }
        }
    }
}
