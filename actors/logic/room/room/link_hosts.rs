//! Hosts by a user's link, whose role ends with that user's rights.

use crate::room::RoomState;
use crate::state::member::Member;
use starling_meeting::{MeetingError, Reply};
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use std::collections::BTreeSet;
use std::time::Instant;

impl RoomState {
    /// Performs [`starling_meeting::method::InternalMethod::KeepLinkHosts`]. The access policy admits the others again as guests.
    pub(super) fn keep_link_hosts(&mut self, body: &[u8], now: Instant) -> Reply {
        let authors: BTreeSet<u64> = match serde_json::from_slice(body) {
            Ok(authors) => authors,
            Err(error) => return Reply::refusal(MeetingError::Body(error.to_string())),
        };

        let has_lost_author = |member: &&Member| {
            let who = member.caller();
            who.is_host_by_token() && who.token.link_author.is_some_and(|author| !authors.contains(&author))
        };
        let hosts = self.members.everybody().filter(has_lost_author);
        let sids: Vec<String> = hosts.map(|member| member.info.sid.clone()).collect();
        for sid in &sids {
            self.disconnect(sid, DisconnectReason::StateMismatch, Action::Reconnect, now);
        }

        Reply::json(&sids.len())
    }
}
