//! The grants of co-hosts. They follow the meeting's records, whatever the token of a join has.

use crate::continuity::document::Listing;
use crate::endpoint::message::ToEndpoint;
use crate::permission;
use crate::room::RoomState;
use crate::room::entry::caller;
use starling_protocol::token::Claims;
use std::time::Instant;

impl RoomState {
    /// Gives the token of a join the grants of a co-host, or takes them away.
    pub(super) fn settle_grants(&self, claims: &mut Claims) {
        match self.meeting.cohost(&caller(claims)) {
            Some(role) => permission::grant_cohost(&mut claims.video, role.may_record),
            None => permission::revoke_cohost(&mut claims.video),
        }
    }

    /// Does the same for all participants. Subrooms take the role from their own sessions, by their copy of the records.
    pub(super) fn settle_roles(&mut self, now: Instant) {
        let mut changes = Vec::new();
        for member in self.members.everybody().filter(|member| self.part.decides() || member.session().is_some()) {
            let who = member.caller();
            let role = self.meeting.cohost(&who);
            let is_settled = match &role {
                Some(role) => who.is_host && (who.token.may_record || !role.may_record),
                None => !who.token.is_cohost,
            };
            if !is_settled && !who.is_host_by_token() {
                changes.push((member.info.sid.clone(), role));
            }
        }

        for (sid, role) in changes {
            match role {
                Some(role) => self.grant_host(&sid, role.may_record, now),
                None => self.revoke_host(&sid),
            }
        }
    }

    pub(super) fn grant_host(&mut self, sid: &str, may_record: bool, now: Instant) {
        if let Some(session) = self.members.session_mut(sid) {
            permission::grant_cohost(&mut session.record.claims.video, may_record);
        }
        self.to(sid, ToEndpoint::HostGranted { may_record });
        if self.members.get(sid).is_some_and(|member| member.listing == Listing::Unlisted) {
            self.announce(sid, false, now);
        }
        self.update_private_lists(sid);
        self.reconcile_publisher(sid);
    }

    fn revoke_host(&mut self, sid: &str) {
        if let Some(session) = self.members.session_mut(sid) {
            permission::revoke_cohost(&mut session.record.claims.video);
        }
        self.to(sid, ToEndpoint::HostRevoked);
        self.update_private_lists(sid);
        self.reconcile_publisher(sid);
    }
}
