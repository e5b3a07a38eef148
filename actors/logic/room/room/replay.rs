//! Sends clients that join, resume or arrive with their connections the reliable messages that they lack.

use crate::continuity::document::RELIABLE_TAIL_AGE;
use crate::continuity::position::Cursor;
use crate::continuity::reliable_message::ReliableMessage;
use crate::room::RoomState;
use crate::state::inbox::REPORT_WAIT;
use crate::state::member::Member;
use starling_media_types::codec::Channel;
use starling_media_types::id::PeerId;
use starling_protocol::livekit as lk;
use std::time::Instant;

impl RoomState {
    /// Marks a participant's data channel as open.
    pub(crate) fn channel_opened(&mut self, sid: &str, channel: Channel, peer: PeerId, now: Instant) {
        let Some(session) = self.members.session_mut(sid) else { return };
        if session.channels.insert(channel, peer) != Some(peer) && channel == Channel::Reliable {
            self.replay(sid, now);
        }
    }

    /// Handles the last sequence numbers that a resuming client has received.
    pub(crate) fn messages_reported(&mut self, sid: &str, states: &[lk::DataChannelReceiveState], now: Instant) {
        let Some(session) = self.members.session_mut(sid) else { return };
        session.inbox.report(states);
        // Older SDKs report nothing and drop no duplicates. A channel that has stayed open retransmits by itself.
        if !states.is_empty() || session.inbox.held.is_some() {
            self.replay(sid, now);
        }
    }

    /// Records since when a client is behind, so that a standby which takes over its connection repeats its backlog.
    pub(super) fn note_lag(&mut self, sid: &str, is_behind: bool, now: Instant) {
        let since_ms = is_behind.then(|| self.calendar.unix_ms(now));
        let has_changed = self
            .members
            .get(sid)
            .and_then(Member::session)
            .is_some_and(|it| it.inbox.behind_since_ms.is_some() != is_behind);
        if has_changed && let Some(session) = self.members.session_mut(sid) {
            session.inbox.behind_since_ms = since_ms;
        }
    }

    /// Moves a session's admission past messages that are not for it.
    pub(super) fn skip_messages(&mut self, sid: &str, cursor: &Cursor) {
        if let Some(session) = self.members.session_mut(sid) {
            session.inbox.admitted.advance_to(cursor);
        }
    }

    /// Keeps a message from the guests who were outside when a host that was cut off accepted it. Positions do not order the two events.
    pub(super) fn skip_late_message(&mut self, message: &ReliableMessage) {
        let was_outside =
            |member: &&Member| member.session().is_some_and(|it| it.inbox.admitted_ms > Some(message.at_ms));
        let guests: Vec<String> =
            self.members.participants().filter(was_outside).map(|it| it.info.sid.clone()).collect();
        let cursor = message.position.into_iter().collect();
        guests.iter().for_each(|sid| self.skip_messages(sid, &cursor));
    }

    /// Stops waiting for a client that sends no report.
    pub(super) fn expire_report_wait(&mut self, sid: &str, now: Instant) {
        if let Some(session) = self.members.session_mut(sid).filter(|it| it.inbox.deadline.is_some_and(|at| at <= now))
        {
            session.inbox.doubt(RELIABLE_TAIL_AGE);
            self.replay(sid, now);
        }
    }

    /// Sends a client what it lacks of the log, if it is ready. Until then new messages wait too, because SDKs drop a message that
    /// arrives after its successor.
    pub(super) fn replay(&mut self, sid: &str, now: Instant) {
        let channel = Channel::Reliable;
        let now_ms = self.calendar.unix_ms(now);
        let Some(member) = self.members.get(sid) else { return };
        let Some((session, peer)) = member.session().zip(member.data_peer(channel)) else { return };

        let is_ready = !session.inbox.awaits_report();
        if is_ready {
            let addressed = self.log.messages().iter().filter(|message| message.is_for(sid, member.identity()));
            let missing = addressed
                .filter(|message| member.is_owed(message) && session.inbox.may_lack(message, session.protocol, now_ms));
            let missing: Vec<ReliableMessage> = missing.cloned().collect();
            self.delayed_data.withdraw(peer, &missing, |message| member.is_owed(message));
            missing.iter().for_each(|message| self.send_in_turn(message, channel, vec![peer], now));
        }

        let Some(session) = self.members.session_mut(sid) else { return };
        if is_ready {
            session.inbox.held = None;
        } else {
            session.inbox.deadline.get_or_insert(now + REPORT_WAIT);
        }
    }
}
