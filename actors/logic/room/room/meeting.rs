//! The shell of the meeting page's features: passes requests, messages and timeouts to [`starling_meeting::Meeting`], and its effects to the
//! participants.

use crate::effect::RoomEffect;
use crate::permission::locks;
use crate::room::RoomState;
use crate::state::member::Member;
use crate::subjects::files::Files;
use crate::subjects::live::{self, live_state};
use crate::subjects::people::search_people;
use crate::subjects::privacy::has_private_list;
use crate::subjects::rules;
use starling_media_types::codec::Channel;
use starling_meeting::method::{HostsMethod, InternalMethod, LiveMethod, Method, PeopleMethod, WebinarMethod};
use starling_meeting::room_replies::HostState;
use starling_meeting::{Caller, Lock, MeetingEffect, Reply, TOPIC};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::leave_request::Action;
use std::time::{Duration, Instant};

impl RoomState {
    /// Performs a request of a meeting page. `None` if its sender is not in the room.
    pub(crate) fn meeting_request(
        &mut self,
        from: &Caller,
        method: &Method,
        body: &[u8],
        now: Instant,
    ) -> Option<Reply> {
        if *method == InternalMethod::FileAccess {
            return Some(self.files().file_access(from, body));
        }
        if *method == InternalMethod::KeepLinkHosts {
            return Some(self.keep_link_hosts(body, now));
        }
        if *method == WebinarMethod::Preview {
            return Some(Reply::json(&self.meeting.webinar_preview(from)));
        }

        let member = self.members.by_identity(&from.identity);
        // People in breakout rooms, and applications with a host's token, are not in this room.
        let absent = || self.meeting.away(&from.identity).or_else(|| from.is_host.then(|| self.absent_host(from)));
        let mut caller = member.map(Member::caller).or_else(absent)?;
        caller.is_host |= from.is_host;

        match *method {
            Method::Attendance(method) if caller.is_host => return Some(self.attendance_state(&caller, method, now)),
            Method::Live(LiveMethod::State) => {
                return Some(Reply::json(&live_state(&self.room.recordings, &self.members)));
            }
            Method::Hosts(HostsMethod::State) => return Some(Reply::json(&self.host_state())),
            Method::Captions(method) => return Some(self.captions_request(&caller, method, body, now)),
            Method::People(PeopleMethod::Search) => {
                return Some(search_people(&mut self.members, &self.meeting, &caller, body));
            }
            _ => {}
        }

        if method.is_sent_on_connect() && !caller.is_host {
            self.meeting.set_people(self.people_among(member.as_slice()));
        } else if method.needs_people() {
            self.meeting.set_people(self.people());
        }

        let reply = self.meeting.handle_request(&caller, method, body, self.calendar.unix_ms(now));
        self.apply_meeting_effects(now);
        Some(reply)
    }

    /// A host without a session. A co-host who has left is still only a co-host.
    fn absent_host(&self, from: &Caller) -> Caller {
        let mut who = from.clone();
        who.token.account = self.account_of(&from.identity);
        who.token.is_cohost = self.meeting.is_cohost(&who);
        who
    }

    /// Shows the meeting a reliable message that other participants receive.
    pub(crate) fn observe_message(&mut self, sid: &str, packet: &lk::DataPacket, now: Instant) {
        let Some(member) = self.members.get(sid) else { return };
        if !self.part.decides() {
            return;
        }
        self.meeting.observe(&member.caller(), packet, self.calendar.unix_ms(now));
        if self.captions.observe(&self.members, packet, now) {
            self.renew_recorded_roster();
        }
        self.apply_meeting_effects(now);
    }

    /// Shows the meeting a message of the server API.
    pub(crate) fn observe_server_message(&mut self, packet: &lk::DataPacket, channel: Channel, now: Instant) {
        if channel == Channel::Reliable {
            self.meeting.observe(&Caller::default(), packet, self.calendar.unix_ms(now));
            self.apply_meeting_effects(now);
        }
    }

    /// Shows the meeting the recent messages that the previous host received: some may be the first part of a longer one.
    pub(crate) fn repeat_recent_messages(&mut self) {
        for message in self.log.messages() {
            let Some(member) = self.members.get(&message.sender) else { continue };
            if let Ok(packet) = message.payload.read() {
                self.meeting.observe_again(&member.caller(), &packet);
            }
        }
    }

    /// Time of the meeting's next deadline.
    pub(crate) fn next_meeting_deadline(&self) -> Option<Instant> {
        let wait_ms = self.meeting.poll_timeout()?.saturating_sub(self.calendar.unix_ms(self.calendar.at));
        Some(self.calendar.at + Duration::from_millis(u64::try_from(wait_ms).unwrap_or_default()))
    }

    /// Performs what is due in the meeting.
    pub(crate) fn update_meeting(&mut self, now: Instant) {
        if self.next_meeting_deadline().is_some_and(|at| at <= now) {
            self.meeting.handle_timeout(self.calendar.unix_ms(now));
            self.apply_meeting_effects(now);
        }
    }

    pub(crate) fn apply_meeting_effects(&mut self, now: Instant) {
        while let Some(effect) = self.meeting.poll_effect() {
            match effect {
                MeetingEffect::Send { to, payload } => self.send_event(to, payload, now),
                MeetingEffect::SendToHosts { payload } => {
                    let hosts: Vec<ParticipantIdentity> =
                        self.members.hosts().map(|host| host.identity().clone()).collect();
                    // Without destinations, the message would be for everybody.
                    if !hosts.is_empty() {
                        self.send_event(hosts, payload, now);
                    }
                }
                MeetingEffect::Admit { identity } => self.admit(&identity, now),
                MeetingEffect::Remove { identity } => {
                    if let Some(sid) = self.members.sid_of(&identity).cloned() {
                        self.disconnect(&sid, DisconnectReason::ParticipantRemoved, Action::Disconnect, now);
                    }
                }
                MeetingEffect::Expel { person } => self.expel(&person, None, now),
                MeetingEffect::RemovalsChanged => self.evict_excluded(now),
                MeetingEffect::Count { identity, act } => self.attendances.count(identity, act),
                MeetingEffect::RulesChanged => self.apply_rules(now),
                MeetingEffect::Breakout(effect) => self.effects.push_back(RoomEffect::Breakout(effect)),
                MeetingEffect::EntryModeChanged => self.announce_entry_mode(now),
            }
        }
    }

    fn send_event(&mut self, to: Vec<ParticipantIdentity>, payload: Vec<u8>, now: Instant) {
        let user = lk::UserPacket { payload, topic: Some(TOPIC.into()), ..Default::default() };
        let packet = lk::DataPacket {
            destination_identities: to.into_iter().map(String::from).collect(),
            value: Some(Value::User(user)),
            ..Default::default()
        };
        self.send_data(&packet, Channel::Reliable, now);
    }

    /// Updates the grants and attributes of all participants after a change of rules or roles.
    pub(crate) fn apply_rules(&mut self, now: Instant) {
        self.settle_roles(now);

        let hiding = |member: &Member| (has_private_list(member), locks(&member.info).has(Lock::OtherCameras));
        for sid in self.members.select(|member| member.session().is_some()) {
            let Some(member) = self.members.get_mut(&sid) else { continue };
            let before = hiding(member);
            if !rules::mark(&self.meeting, member) {
                continue;
            }

            let after = hiding(member);
            if after.0 && !before.0 {
                self.begin_private_list(&sid);
            }

            self.announce(&sid, false, now);
            self.send_own_info(&sid);
            if before != after {
                self.reconcile_subscriber(&sid);
            }
        }

        self.renew_recorded_roster();
    }

    pub(crate) fn files(&self) -> Files<'_> {
        Files { members: &self.members, meeting: &self.meeting, attendances: &self.attendances }
    }

    fn host_state(&self) -> HostState {
        let has_host = self.members.hosts().any(|host| !host.is_service());
        if has_host { HostState::default() } else { self.meeting.state_without_host() }
    }

    /// Informs the pages when guests begin or cease to wait in vain.
    pub(super) fn announce_host_state(&mut self, now: Instant) {
        if self.closed || !self.part.decides() || !self.meeting.has_page() {
            return;
        }

        let state = self.host_state();
        if std::mem::replace(&mut self.announced_hosts, state) != state {
            self.meeting.announce_host_state(state);
            self.apply_meeting_effects(now);
        }
    }

    pub(super) fn announce_live_state(&mut self, now: Instant) {
        let state = live_state(&self.room.recordings, &self.members);
        if !self.closed && live::announce(&mut self.announced_live, state, &mut self.meeting) {
            self.apply_meeting_effects(now);
        }
    }
}
