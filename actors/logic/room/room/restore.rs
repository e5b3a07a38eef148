//! Rooms and sessions that continue at this host: from a document, with their connections, or from a client's `SyncState`. Ids stay
//! the same, and participants are disconnected until their clients resume or their connections are imported.

use crate::continuity::document::{Document, SessionRecord};
use crate::continuity::wire::CHANNELS;
use crate::endpoint::message::SessionOrigin;
use crate::input::ImportedSession;
use crate::permission;
use crate::room::RoomState;
use crate::room::entry::is_waiting;
use crate::state::member::{Member, RoomTrack};
use crate::state::room_data::RoomData;
use crate::subjects::recovery::Way;
use crate::track::TrackFacts;
use starling_media_types::id::TrackKey;
use starling_meeting::Meeting;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Increase of participants' versions in a restored room. It exceeds the number of changes that can be lost with the
/// former host; clients ignore updates with a lower version.
pub(super) const RESTORED_VERSION_STEP: u32 = 1_000;

/// Reliable messages up to this age are sent again after an import, because some may have been in flight. Clients drop
/// duplicates by their sequence numbers.
const IN_FLIGHT_REPLAY_AGE: Duration = Duration::from_secs(1);
/// The same after the loss of the host, whose detection takes up to 2 s. It counts back from the takeover, or from the time at which
/// the client fell behind.
const RESCUED_REPLAY_AGE: Duration = Duration::from_secs(3);

impl RoomState {
    /// When the room started here, if it came by a migration.
    pub(crate) fn arrived_at(&self) -> Option<Instant> {
        self.has_migrated.then_some(self.calendar.at)
    }

    /// Turns a new room into the one that another node hosted. All participants are disconnected.
    #[must_use]
    pub fn restore(mut self, mut document: Document) -> Self {
        document.complete_cursors();
        let now = self.calendar.at;
        let now_ms = self.calendar.unix_ms;
        let Document { room, mut sessions, reliable_messages, attendances, meeting, calls, version: _ } = document;
        self.log.restore(reliable_messages, calls.restored(now_ms), now_ms);

        if let Some(room) = RoomData::restore(&self.room.name, room, now) {
            *self.room = room;
        }

        self.attendances.merge(attendances);
        self.meeting = Meeting::restore(meeting);
        self.restore_parts(now);
        self.restore_remote_members(&mut sessions, now);
        self.server_calls.restore(&self.log, now);
        self.resend_webhooks();

        let restored = self.restore_sessions(sessions, now);
        if self.has_migrated {
            restored.iter().for_each(|sid| self.await_relayed(sid, now));
        }

        self.with_recordings(now, |it, cx| it.resume(cx));
        self.with_agents(now, |it, cx| it.continue_jobs(cx));
        self.repeat_recent_messages();
        restored.iter().for_each(|sid| self.reconcile_subscriber(sid));

        let empty_timeout = Duration::from_secs(self.room.settings.empty_timeout_s.into());
        let wait =
            if self.room.is_configured || !self.part.decides() { self.departure_timeout() } else { empty_timeout };
        self.closes_at = self.is_deserted().then(|| now + wait);
        restored.iter().for_each(|sid| self.update_forwards(sid));
        self.check();

        self
    }

    /// Like [`RoomState::restore`], for a room whose former host is alive and transfers the sessions.
    #[must_use]
    pub fn arrive(self, document: Document) -> Self {
        Self { has_migrated: true, ..self }.restore(document)
    }

    /// Adds the sessions of a document as disconnected, and returns their sids. Those whose identity or sid exists are left out.
    pub(super) fn restore_sessions(&mut self, sessions: BTreeMap<String, SessionRecord>, now: Instant) -> Vec<String> {
        let mut restored = Vec::new();
        for (sid, record) in sessions {
            if self.restore_session(&sid, record, &BTreeMap::new(), now) {
                self.start_session(&sid, SessionOrigin::Restored);
                restored.push(sid);
            } else {
                metrics::counter!("starling_rooms_sessions_not_restored_total").increment(1);
            }
        }

        self.count_participants(now);
        restored
    }

    /// Adds the member of a record. Its tracks get the given `keys`, those of the record, or new ones. Returns `false` if the record is unusable.
    pub(super) fn restore_session(
        &mut self,
        sid: &str,
        record: SessionRecord,
        keys: &BTreeMap<String, TrackKey>,
        now: Instant,
    ) -> bool {
        let tracks = record.own.tracks.iter().filter(|track| track.is_announced).filter_map(|track| {
            let info = track.info.read::<lk::TrackInfo>().ok().filter(|info| !info.sid.is_empty())?;
            let known = keys.get(&info.sid).or_else(|| record.track_keys.get(&info.sid));
            let key = known.copied().unwrap_or_else(|| self.numbers.track());
            Some(TrackFacts { key, kind: track.kind, publisher_sid: sid.into(), info, codecs: track.codecs.clone() })
        });

        let tracks = tracks.collect();
        let Some(mut member) = Member::restore(record) else { return false };
        let identity = member.identity();
        if self.members.contains(sid)
            || self.members.has_identity(identity)
            || member.info.sid != sid
            || identity.is_empty()
        {
            return false;
        }

        member.waits = if self.part.decides() {
            self.meeting.is_waiting(identity)
        } else {
            is_waiting(&member.info, &member.permission)
        };

        member.info.version = member.info.version.saturating_add(RESTORED_VERSION_STEP);
        self.members.insert(member);
        self.adopt_tracks(sid, tracks, now);
        self.members.get_mut(sid).map(Member::list_tracks).is_some()
    }

    /// Adds tracks that were published at another host, unless they are locked or their sid is taken. Returns the sids of the added ones.
    fn adopt_tracks(&mut self, sid: &str, mut tracks: Vec<TrackFacts>, now: Instant) -> Vec<String> {
        tracks.retain(|facts| self.members.publisher_of(&facts.info.sid).is_none());
        if let Some(publisher) = self.members.get(sid) {
            tracks.retain(|facts| !permission::is_track_locked(&publisher.info, facts.info.r#type, facts.info.source));
        }
        let track_sids = tracks.iter().map(|facts| facts.info.sid.clone()).collect();
        for facts in tracks {
            self.members.insert_track(sid, RoomTrack::new(facts, true, self.config.dynacast_pause_delay, now));
        }
        track_sids
    }

    /// Creates the subscriptions from and to a restored member.
    pub(super) fn subscribe_restored(&mut self, sid: &str) {
        self.reconcile_subscriber(sid);
        self.reconcile_publisher(sid);
    }

    /// Adds the tracks of a rebuilt session and announces all of them in one update.
    pub(super) fn publish_rebuilt(&mut self, sid: &str, tracks: Vec<TrackFacts>, now: Instant) {
        let adopted = self.adopt_tracks(sid, tracks, now);
        let Some(member) = self.members.get_mut(sid) else { return };
        if member.concealed {
            member.unreported_tracks.clone_from(&adopted);
        }

        if std::mem::take(&mut member.concealed) || !adopted.is_empty() {
            self.announce(sid, false, now);
            self.count_participants(now);
            adopted.iter().for_each(|track_sid| self.reconcile_track(sid, track_sid));
        }

        self.report_rebuilt_tracks(sid, now);
    }

    /// Treats the tracks of a rebuilt session as published anew once it has connected. Receivers of webhooks may have seen them end.
    pub(super) fn report_rebuilt_tracks(&mut self, sid: &str, now: Instant) {
        let is_due = |member: &Member| !member.unreported_tracks.is_empty() && member.info.state() == State::Active;
        if !self.members.get(sid).is_some_and(is_due) {
            return;
        }
        let Some(member) = self.members.get_mut(sid) else { return };

        let unreported = std::mem::take(&mut member.unreported_tracks);
        let publisher = member.info.clone();
        for track in publisher.tracks.iter().filter(|track| unreported.contains(&track.sid)) {
            self.report_track("track_published", &publisher, track.clone(), now);
            self.start_auto_egress(sid, &track.sid, true, now);
        }
    }

    /// Continues sessions whose connections have arrived, and delivers the messages that were in flight.
    pub(crate) fn sessions_imported(&mut self, imported: Vec<ImportedSession>, now: Instant) {
        self.repeat_updates(imported.iter().filter(|it| it.is_rescued).map(|it| it.sid.clone()).collect(), now);
        for ImportedSession { sid, data_peer, open_channels, is_rescued } in imported {
            let Some(session) = self.members.session_mut(&sid) else { continue };
            session.awaits_resume = false;
            session.is_websocket_closed = false;

            let channels = open_channels.into_iter().filter_map(|number| CHANNELS.get(usize::from(number)));
            session.channels = channels.map(|channel| (*channel, data_peer)).collect();
            let since_ms = session.inbox.behind_since_ms.unwrap_or(self.calendar.unix_ms);
            let lag =
                Duration::from_millis(self.calendar.unix_ms(now).saturating_sub(since_ms).try_into().unwrap_or(0));
            session.inbox.doubt(if is_rescued { RESCUED_REPLAY_AGE + lag } else { IN_FLIGHT_REPLAY_AGE });

            if is_rescued {
                // The repeated messages wait for a restart of SCTP. If this host fails first, the next one repeats them too.
                session.inbox.behind_since_ms = Some(since_ms);
            } else {
                self.note_return(&sid, Way::Kept, now);
            }
            self.await_relayed(&sid, now);
            self.speakers.schedule_resync(&sid, now);
            self.replay(&sid, now);
        }
    }
}
