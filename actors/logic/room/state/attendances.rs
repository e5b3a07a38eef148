//! Attendance of the room's participants, for its report. Time in the waiting room does not count.

use crate::continuity::document::DOCUMENT_SESSIONS_MAX;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::subjects::speakers::Speakers;
use starling_actor_types::report::{Act, Attendance, merge_attendances};
use starling_media_types::measurement::Quality;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::TrackSource;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::{Duration, Instant};

/// Participants in one report. Further ones are left out.
pub(crate) const ATTENDANCES_MAX: usize = DOCUMENT_SESSIONS_MAX;
/// Interval at which durations are recorded.
const INTERVAL: Duration = Duration::from_secs(10);
/// Sessions whose durations are recorded in one interval; those of a larger room take turns. More would exceed the replication's
/// window, and cause a snapshot each time.
const SESSIONS_PER_INTERVAL: usize = 2_000;

/// Attendance of all participants of the room.
#[derive(Debug, Default)]
pub(crate) struct Attendances {
    /// Recorded attendance by identity.
    participants: BTreeMap<ParticipantIdentity, Attendance>,
    /// Identities whose attendance is not replicated yet.
    unreplicated: BTreeSet<ParticipantIdentity>,
    /// Current sessions by sid.
    live: BTreeMap<String, LiveSession>,
    /// Time at which durations are recorded next.
    due: Option<Instant>,
    /// Sid of the last session that had its turn.
    last_turn: String,
}

/// Durations of a session that are not recorded yet.
#[derive(Debug)]
struct LiveSession {
    identity: ParticipantIdentity,
    /// Unix time in milliseconds up to which durations are counted.
    at_ms: i64,
    now: Activity,
    present_ms: i64,
    spoke_ms: i64,
    talks: u32,
    hands: u32,
    quality_ms: BTreeMap<&'static str, i64>,
    /// Time for which each source was published and not muted.
    on_ms: BTreeMap<&'static str, i64>,
    /// Tracks that are already counted.
    tracks: BTreeSet<String>,
}

/// Activity of a participant at one moment.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Activity {
    speaks: bool,
    has_raised_hand: bool,
    quality: Quality,
    /// Sources with a published track that is not muted.
    on: BTreeSet<&'static str>,
}

impl Attendances {
    pub(crate) fn participants(&self) -> &BTreeMap<ParticipantIdentity, Attendance> {
        &self.participants
    }

    /// The account of a device that has entered; empty without one.
    pub(crate) fn account_of(&self, identity: &ParticipantIdentity) -> &str {
        self.participants.get(identity).map_or("", |attendance| &attendance.account)
    }

    /// Sids of the sessions whose durations have to be recorded now.
    fn take_due(&mut self, now: Instant, all: bool) -> BTreeSet<String> {
        if !all && self.due.is_some_and(|due| now < due) {
            return BTreeSet::new();
        }
        self.due = Some(now + INTERVAL);
        let count = if all { self.live.len() } else { self.live.len().min(SESSIONS_PER_INTERVAL) };
        let later = self.live.range::<String, _>((Bound::Excluded(&self.last_turn), Bound::Unbounded));
        let sids: Vec<String> = later.chain(&self.live).take(count).map(|(sid, _)| sid.clone()).collect();
        self.last_turn = sids.last().cloned().unwrap_or_default();
        sids.into_iter().collect()
    }

    /// Adds the attendance that another host of this room has recorded.
    pub(crate) fn merge(&mut self, others: BTreeMap<ParticipantIdentity, Attendance>) {
        self.unreplicated.extend(others.keys().cloned());
        merge_attendances(&mut self.participants, others);
    }

    /// Counts a contribution of a participant.
    pub(crate) fn count(&mut self, identity: ParticipantIdentity, act: Act) {
        if let Some(attendance) = self.participants.get_mut(&identity) {
            add_acts(attendance, act, 1);
            self.unreplicated.insert(identity);
        }
    }

    /// The attendances that changed since the last call.
    pub(crate) fn take_changes(&mut self) -> Vec<Attendance> {
        let identities = std::mem::take(&mut self.unreplicated);
        identities.iter().filter_map(|identity| self.participants.get(identity)).cloned().collect()
    }

    /// Counts the time of the sessions whose activity may have changed, and records it for new, ended and due ones and those with
    /// new tracks; with `all`, for every session. `now_ms` is the same moment in Unix time.
    pub(crate) fn record(
        &mut self,
        mut sids: BTreeSet<String>,
        members: &Members,
        speakers: &Speakers,
        now: Instant,
        now_ms: i64,
        all: bool,
    ) {
        let due = self.take_due(now, all);
        sids.extend(due.iter().cloned());
        for member in sids.iter().filter_map(|sid| members.get(sid)).filter(|member| member.takes_place()) {
            let sid = &member.info.sid;
            let activity = Activity::of(member, speakers.is_speaking(sid));
            let is_new = !self.live.contains_key(sid);
            if is_new && !self.begin_session(sid, member, &activity, now_ms) {
                continue;
            }
            let Some(live) = self.live.get_mut(sid) else { continue };

            live.advance(now_ms, activity);
            let has_news = live.hands > 0 || member.tracks.keys().any(|track| !live.tracks.contains(track));
            if (is_new || due.contains(sid) || has_news)
                && let Some(attendance) = self.participants.get_mut(&live.identity)
            {
                live.write_to(attendance, Some(member));
                self.unreplicated.insert(live.identity.clone());
            }
        }

        for mut live in sids.iter().filter(|sid| !members.contains(sid)).filter_map(|sid| self.live.remove(sid)) {
            live.advance(now_ms, live.now.clone());
            if let Some(attendance) = self.participants.get_mut(&live.identity) {
                live.write_to(attendance, None);
                self.unreplicated.insert(live.identity);
            }
        }
    }

    /// Starts to count a session. Returns false if the report has too many participants.
    fn begin_session(&mut self, sid: &str, member: &Member, activity: &Activity, now_ms: i64) -> bool {
        let identity = member.identity();
        if !self.participants.contains_key(identity) && self.participants.len() >= ATTENDANCES_MAX {
            return false;
        }

        let attendance = self.participants.entry(identity.clone()).or_default();
        // The session continues from the room's previous host.
        let goes_on = attendance.sid == sid;
        if !goes_on {
            attendance.sid = sid.into();
            attendance.sessions += 1;
            attendance.identity.clone_from(identity);
        }

        if attendance.account.is_empty() {
            attendance.account.clone_from(&member.account);
        }
        if attendance.joined_ms == 0 {
            attendance.joined_ms = now_ms;
        }

        let at_ms = if goes_on { attendance.left_ms.min(now_ms) } else { now_ms };
        let tracks = if goes_on { member.tracks.keys().cloned().collect() } else { BTreeSet::new() };
        let live = LiveSession {
            identity: identity.clone(),
            at_ms,
            now: activity.clone(),
            present_ms: 0,
            spoke_ms: 0,
            talks: 0,
            hands: 0,
            quality_ms: BTreeMap::new(),
            on_ms: BTreeMap::new(),
            tracks,
        };
        self.live.insert(sid.into(), live);

        true
    }
}

impl LiveSession {
    /// Counts the time since the last call for the current activity, then switches to `next`.
    fn advance(&mut self, now_ms: i64, next: Activity) {
        let passed = (now_ms - self.at_ms).max(0);
        let was = std::mem::replace(&mut self.now, next);
        self.at_ms = now_ms;
        self.present_ms += passed;
        self.talks += u32::from(self.now.speaks && !was.speaks);
        self.hands += u32::from(self.now.has_raised_hand && !was.has_raised_hand);
        self.spoke_ms += if was.speaks { passed } else { 0 };
        *self.quality_ms.entry(quality_name(was.quality)).or_default() += passed;

        for source in was.on {
            *self.on_ms.entry(source).or_default() += passed;
        }
    }

    /// Adds the durations to the recorded attendance.
    fn write_to(&mut self, attendance: &mut Attendance, member: Option<&Member>) {
        attendance.left_ms = attendance.left_ms.max(self.at_ms);
        attendance.present_ms += std::mem::take(&mut self.present_ms);
        attendance.spoke_ms += std::mem::take(&mut self.spoke_ms);
        for (quality, length) in std::mem::take(&mut self.quality_ms) {
            *attendance.quality_ms.entry(quality.to_owned()).or_default() += length;
        }
        for (source, length) in std::mem::take(&mut self.on_ms) {
            attendance.tracks.entry(source.to_owned()).or_default().on_ms += length;
        }

        add_acts(attendance, Act::Talk, std::mem::take(&mut self.talks));
        add_acts(attendance, Act::Hand, std::mem::take(&mut self.hands));
        let Some(member) = member else { return };

        attendance.was_host |= member.is_host();
        self.tracks.retain(|sid| member.tracks.contains_key(sid));
        attendance.rename(&member.info.name);

        for (sid, track) in &member.tracks {
            if self.tracks.insert(sid.clone()) {
                attendance.tracks.entry(source_name(track.facts.info.source).to_owned()).or_default().count += 1;
            }
        }
    }
}

impl Activity {
    fn of(member: &Member, speaks: bool) -> Self {
        let tracks = member.tracks.values().map(|track| &track.facts.info);
        let on = tracks.filter(|info| !info.muted).map(|info| source_name(info.source)).collect();
        // A host lowers a hand with a negative time.
        let has_raised_hand = member.info.attributes.get("starling.hand").is_some_and(|time| !time.starts_with('-'));
        Self { speaks, has_raised_hand, quality: member.quality.0, on }
    }
}

fn add_acts(attendance: &mut Attendance, act: Act, count: u32) {
    if count > 0 {
        let sum = attendance.acts.entry(act.name().into()).or_default();
        *sum = sum.saturating_add(count);
    }
}

/// Name of a track source in reports.
fn source_name(source: i32) -> &'static str {
    match TrackSource::try_from(source) {
        Ok(TrackSource::Camera) => "camera",
        Ok(TrackSource::Microphone) => "microphone",
        Ok(TrackSource::ScreenShare) => "screen_share",
        Ok(TrackSource::ScreenShareAudio) => "screen_share_audio",
        Ok(TrackSource::Unknown) | Err(_) => "other",
    }
}

/// Name of a connection quality in reports.
fn quality_name(quality: Quality) -> &'static str {
    match quality {
        Quality::Excellent => "excellent",
        Quality::Good => "good",
        Quality::Poor => "poor",
        Quality::Lost => "lost",
    }
}
