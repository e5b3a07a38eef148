//! Restores rooms from their documents, and sessions without a record from their clients' `SyncState`. Ids stay the
//! same, and participants are disconnected until their clients resume.

use crate::participant::message::Restored;
use crate::permission;
use crate::replication::{DataRecord, Document, SessionRecord, TrackRecord};
use crate::room::data_tracks;
use crate::room::info;
use crate::room::microphones::mark_muted;
use crate::room::roster::{own_record, subscriber_is_primary};
use crate::room::state::dynacast::Dynacast;
use crate::room::state::recent_messages::RecentMessages;
use crate::room::state::reorder_buffer::ReorderBuffer;
use crate::room::state::{Member, RoomState, RoomTrack};
use crate::session::Join;
use crate::track::TrackFacts;
use starling_media::command::Quality;
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_meeting::Meeting;
use starling_protocol::join::Dialect;
use starling_protocol::livekit as lk;
use starling_runtime::clock::Calendar;
use starling_runtime::ids;
use starling_runtime::ids::Numbers;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Increase of participants' versions in a restored room. It exceeds the number of changes that can be lost with the
/// former host; clients ignore updates with a lower version.
pub(crate) const RESTORED_VERSION_STEP: u32 = 1_000;
/// Age up to which a room rebuilds unknown sessions from their clients' state.
pub(crate) const REBUILD_AGE: Duration = Duration::from_secs(30);

impl RoomState {
    /// Restores a room that another node hosted. All participants are disconnected. Start their actors from the
    /// returned values before executing the effects.
    pub(crate) fn restore(
        config: Arc<crate::config::RoomsConfig>,
        key: RoomKey,
        name: &str,
        document: Document,
        numbers: Numbers,
        calendar: Calendar,
        seed: u64,
    ) -> (Self, Vec<Restored>) {
        let mut state = Self::new(config, key, name, None, numbers, calendar, seed);
        let now = calendar.at;
        let Document { room, sessions, reliable_messages, attendances, meeting, calls, .. } = document;
        if let Some(known) = room.room.read::<lk::Room>().ok().filter(|known| !known.sid.is_empty()) {
            state.room = lk::Room { name: name.into(), num_participants: 0, num_publishers: 0, ..known };
            state.sif_trailer = room.sif_trailer.bytes().to_vec();
            state.unconfigured = !room.is_settled;
            state.start_is_unreported = room.start_is_unreported;
        }
        state.egress = room.egress.read().unwrap_or_default();
        state.media = room.media;
        state.omitted_values = room.omitted_values;
        state.forwards = room.forwards;
        state.reservations.restore(room.reservations, now);
        state.restore_calls(calls, room.logs_calls, now);
        state.webhooks = room.webhooks;
        state.resend_webhooks();
        state.restore_recordings(&room.recordings, room.paused);
        state.merge_attendances_of(attendances, now);
        state.meeting = Meeting::restore(meeting);
        state.data = RecentMessages::restore(reliable_messages, calendar.unix_ms(now));
        let restored = state.restore_sessions(sessions, now);
        state.restore_dispatches(&room.dispatches, room.dismissed_agents, now);
        state.repeat_recent_messages();
        for restored in &restored {
            state.reconcile_subscriber(&restored.sid);
        }
        let wait_s = if state.unconfigured { state.room.empty_timeout } else { state.room.departure_timeout };
        state.closes_at = state.is_deserted().then(|| now + Duration::from_secs(wait_s.into()));
        restored.iter().for_each(|restored| state.update_forwards(&restored.sid));
        state.changes.mark_everything();
        state.check();
        (state, restored)
    }

    /// Adds the sessions of a document as disconnected. Sessions whose identity or sid already exists are left out.
    pub(crate) fn restore_sessions(
        &mut self,
        sessions: BTreeMap<String, SessionRecord>,
        now: Instant,
    ) -> Vec<Restored> {
        let mut restored = Vec::new();
        for (sid, record) in sessions {
            match self.member_from_record(&sid, record, &BTreeMap::new(), now) {
                Some(member) => restored.push(self.insert_restored(&sid, member)),
                None => metrics::counter!("starling_rooms_sessions_not_restored_total").increment(1),
            }
        }
        self.count_participants(now);
        restored
    }

    /// Adds a disconnected member and returns the start values of its actor.
    pub(crate) fn insert_restored(&mut self, sid: &str, member: Member) -> Restored {
        for (track_sid, track) in &member.tracks {
            self.track_owners.insert(track.facts.key, (sid.into(), track_sid.clone()));
        }
        let restored = self.restored(sid, &member, false);
        self.identities.insert(member.info.identity.clone(), sid.into());
        self.changes.mark_session(sid);
        self.members.insert(sid.into(), member);
        restored
    }

    /// Creates the subscriptions from and to restored members.
    pub(crate) fn subscribe_restored(&mut self, restored: &[Restored]) {
        for restored in restored {
            self.reconcile_subscriber(&restored.sid);
            for track_sid in restored.tracks.keys() {
                self.reconcile_track(&restored.sid, track_sid);
            }
        }
    }

    fn restored(&self, sid: &str, member: &Member, is_rebuilt: bool) -> Restored {
        let subscriber = member.subscriber_peer;
        Restored {
            sid: sid.into(),
            room_key: self.key,
            publisher: member.publisher_peer,
            subscriber,
            info: member.info.clone(),
            permission: member.permission.clone(),
            record: member.own.clone(),
            tracks: member.tracks.iter().map(|(sid, track)| (sid.clone(), track.facts.key)).collect(),
            signal_node: member.signal_node.clone(),
            is_rebuilt,
        }
    }

    /// A member from its record in the document, with new ids for the media plane.
    pub(crate) fn member_from_record(
        &self,
        sid: &str,
        record: SessionRecord,
        keys: &BTreeMap<String, TrackKey>,
        now: Instant,
    ) -> Option<Member> {
        let mut info = record.info.read::<lk::ParticipantInfo>().ok()?;
        let permission = record.permission.read::<lk::ParticipantPermission>().ok()?;
        let is_known = self.members.contains_key(sid) || self.identities.contains_key(&info.identity);
        if is_known || info.sid != sid || info.identity.is_empty() {
            return None;
        }
        let tracks = self.tracks_of(sid, &record.own.tracks, keys, now);
        info.version = info.version.saturating_add(RESTORED_VERSION_STEP);
        info.tracks = tracks.values().map(|track| track.facts.info.clone()).collect();
        info.is_publisher |= !tracks.is_empty();
        let (publisher, subscriber) = self.new_peers(record.own.is_dual);
        let audience = record.audience.read().ok()?;
        Some(Member {
            permission,
            waits: self.meeting.is_waiting(&info.identity),
            dependent: record.is_dependent,
            protocol: record.protocol,
            auto_subscribe: record.auto_subscribe,
            choices: record.choices,
            audience,
            tracks,
            reliable_sequence: record.reliable_sequence,
            reorder_buffer: ReorderBuffer::default(),
            nonces: record.nonces,
            signal_node: record.signal_node,
            data: record.data,
            awaits_resume: true,
            restored_at: Some(now),
            ..Member::new(info, publisher, subscriber, record.own)
        })
    }

    /// Ids for the peers of a participant: the publisher, and the subscriber of clients with two connections.
    pub(crate) fn new_peers(&self, is_dual: bool) -> (PeerId, Option<PeerId>) {
        (self.numbers.peer(), is_dual.then(|| self.numbers.peer()))
    }

    fn tracks_of(
        &self,
        sid: &str,
        records: &[TrackRecord],
        keys: &BTreeMap<String, TrackKey>,
        now: Instant,
    ) -> BTreeMap<String, RoomTrack> {
        let announced = records.iter().filter(|record| record.is_announced);
        let known = announced.filter_map(|record| {
            let mut facts = track_from_record(sid, record, self.numbers.track())?;
            facts.key = keys.get(&facts.info.sid).copied().unwrap_or(facts.key);
            let is_taken = self.members.values().any(|member| member.tracks.contains_key(&facts.info.sid));
            (!is_taken).then(|| (facts.info.sid.clone(), self.room_track(facts, true, now)))
        });
        known.collect()
    }

    fn room_track(&self, facts: TrackFacts, subscribed_once: bool, now: Instant) -> RoomTrack {
        RoomTrack { facts, dynacast: Dynacast::new(now, self.config.dynacast_pause_delay), subscribed_once }
    }

    /// Rebuilds a session from its client's token and parameters if a young room has no record of it. The other
    /// participants see it once its tracks are known.
    pub(crate) fn rebuild(&mut self, join: &Join, now: Instant) -> Option<Restored> {
        let sid = &join.parameters.participant_sid;
        let is_young = now.saturating_duration_since(self.started_at) < REBUILD_AGE;
        let is_free = !self.members.contains_key(sid) && !self.identities.contains_key(&join.claims.sub);
        if !is_young || !is_free || !ids::is_sid(sid, "PA_") || self.retired || self.validate(join).is_err() {
            return None;
        }
        let is_dual = join.parameters.dialect == Dialect::DualPeer;
        let (permission, waits) = self.enter(join, now).ok()?;
        let subscriber_primary = subscriber_is_primary(join);
        let (publisher, subscriber) = self.new_peers(is_dual);
        let unix_ms = self.calendar.unix_ms(now);
        let mut info = info::participant(sid, join, &permission, &self.config, unix_ms);
        self.mark_waiting(&mut info, waits);
        mark_muted(&self.meeting, &join.claims, &mut info);
        // Above every version that clients may have received.
        info.version = u32::try_from(unix_ms / 1_000).unwrap_or(u32::MAX / 2);
        let member = Member {
            permission,
            waits,
            dependent: permission::is_dependent(&join.claims),
            protocol: join.parameters.client.protocol,
            auto_subscribe: join.parameters.auto_subscribe,
            data: data_tracks::initial_record(&join.parameters),
            awaits_resume: true,
            restored_at: Some(now),
            concealed: true,
            ..Member::new(info, publisher, subscriber, own_record(join, &self.config, self.media, subscriber_primary))
        };
        let restored = self.restored(sid, &member, true);
        self.identities.insert(join.claims.sub.clone(), sid.clone());
        self.members.insert(sid.clone(), member);
        self.changes.mark_session(sid);
        if !self.is_deserted() {
            self.closes_at = None;
        }
        self.reconcile_subscriber(sid);
        self.check();
        Some(restored)
    }

    /// Adds the tracks of a rebuilt session and announces all of them in one update.
    pub(crate) fn publish_rebuilt(&mut self, sid: &str, tracks: Vec<TrackFacts>, now: Instant) {
        let is_taken = |state: &Self, track: &str| state.members.values().any(|it| it.tracks.contains_key(track));
        let tracks: Vec<TrackFacts> = tracks.into_iter().filter(|facts| !is_taken(self, &facts.info.sid)).collect();
        let names: Vec<String> = tracks.iter().map(|facts| facts.info.sid.clone()).collect();
        for facts in tracks {
            self.track_owners.insert(facts.key, (sid.into(), facts.info.sid.clone()));
            let track = self.room_track(facts, true, now);
            if let Some(member) = self.members.get_mut(sid) {
                member.tracks.insert(track.facts.info.sid.clone(), track);
            }
        }
        let Some(member) = self.members.get_mut(sid) else { return };
        if !std::mem::take(&mut member.concealed) && names.is_empty() {
            return;
        }
        self.announce(sid, false, now);
        self.count_participants(now);
        for track_sid in names {
            self.reconcile_track(sid, &track_sid);
        }
    }
}

impl Member {
    /// A participant without tracks or subscriptions.
    pub(crate) fn new(
        info: lk::ParticipantInfo,
        publisher_peer: PeerId,
        subscriber_peer: Option<PeerId>,
        own: crate::replication::ParticipantRecord,
    ) -> Self {
        Self {
            permission: info.permission.clone().unwrap_or_default(),
            forwarded_by: None,
            waits: false,
            dependent: false,
            protocol: 0,
            auto_subscribe: true,
            choices: BTreeMap::new(),
            awaited: BTreeMap::new(),
            subscribed: BTreeMap::new(),
            crowded_out: BTreeSet::new(),
            refused: BTreeSet::new(),
            audience: lk::SubscriptionPermission { all_participants: true, ..Default::default() },
            tracks: BTreeMap::new(),
            publisher_peer,
            subscriber_peer,
            data_peer: subscriber_peer.filter(|_| own.subscriber_primary).unwrap_or(publisher_peer),
            open: BTreeSet::new(),
            reliable_sequence: 0,
            reorder_buffer: ReorderBuffer::default(),
            nonces: std::collections::VecDeque::new(),
            restored_at: None,
            awaits_resume: false,
            websocket_closed: false,
            concealed: false,
            receive_states: None,
            signal_node: None,
            websocket: 0,
            data: DataRecord::default(),
            own,
            quality: (Quality::Excellent, 5.0),
            quality_sent: BTreeMap::new(),
            speakers_sent: BTreeMap::new(),
            info,
        }
    }
}

/// A track from its record in the document.
pub(crate) fn track_from_record(publisher_sid: &str, record: &TrackRecord, key: TrackKey) -> Option<TrackFacts> {
    let info = record.info.read::<lk::TrackInfo>().ok().filter(|info| !info.sid.is_empty())?;
    let (kind, codecs) = (record.kind, record.codecs.clone());
    Some(TrackFacts { key, kind, publisher_sid: publisher_sid.into(), info, codecs })
}
