//! The holder of an access token, with the facts that the cluster has about that token.

use crate::denial::Denial;
use starling_actor_types::standing::{Participation, Standing};
use starling_protocol::Realm;
use starling_protocol::token::{Claims, VideoGrants};
use std::net::IpAddr;

/// Time for which a host's token may prepare a meeting before its holder has entered, milliseconds: the validity of a new token.
const PREPARATION_MS: i64 = 600_000;

/// The sender of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Caller {
    /// The verified claims; empty without a token.
    pub claims: Claims,
    /// Whether the token is revoked, or its meeting or its login has ended.
    pub is_revoked: bool,
    /// The meeting's facts about the holder; `None` if the meeting is not running, or was not asked.
    pub standing: Option<Standing>,
    /// Issue time up to which the tokens of hosts who have not entered have ended, because the links were withdrawn or a co-owner removed.
    pub unused_hosts_ms: i64,
    /// Unix time of the request, milliseconds.
    pub now_ms: i64,
    /// Address of the client, for the audit trail. No decision depends on it.
    pub address: Option<IpAddr>,
}

impl Caller {
    /// Whether the request has a valid token.
    #[must_use]
    pub fn has_token(&self) -> bool {
        !self.claims.iss.is_empty()
    }

    /// Whether the token's host grants are a role in one meeting. Otherwise an application has granted them, with LiveKit's meaning.
    #[must_use]
    pub fn has_meeting_role(&self) -> bool {
        self.claims.video.meeting_page || self.claims.video.cohost
    }

    /// Whether the holder controls the token's room now.
    #[must_use]
    pub fn is_host(&self) -> bool {
        self.grants().room_admin && (!self.has_meeting_role() || self.has_entered())
    }

    /// Whether the holder may read and change the settings of the token's room, which a host may do before entering it.
    #[must_use]
    pub fn may_prepare(&self) -> bool {
        self.is_host() || (self.grants().room_admin && self.is_preparing())
    }

    /// The token's grants, without those of *Make host* once the meeting no longer confirms them.
    #[must_use]
    pub fn grants(&self) -> VideoGrants {
        let mut grants = self.claims.video.clone();
        let is_confirmed = self.standing.as_ref().is_some_and(|standing| standing.is_cohost);
        if grants.cohost && !is_confirmed {
            grants.room_admin = false;
            grants.room_record = false;
        }
        grants
    }

    /// Whether the token counts only if its holder has entered the meeting, because the right behind it may have ended.
    #[must_use]
    pub fn must_have_entered(&self) -> bool {
        let grants = &self.claims.video;
        let is_older = self.unused_hosts_ms > 0 && self.claims.issue_time_ms() <= self.unused_hosts_ms;
        grants.meeting_page && grants.room_admin && is_older && !self.is_refreshed()
    }

    /// Makes a host whose link has ended a guest. The token of a host who has not entered ends instead.
    pub fn end_host_role(&mut self) {
        self.is_revoked |= !self.is_refreshed() && !self.has_entered();

        let grants = &mut self.claims.video;
        grants.room_admin = false;
        grants.room_create = false;
        grants.room_record = false;
    }

    /// Refuses a token for a name under which another realm has opened a room since. Its holder could otherwise prepare that room.
    ///
    /// # Errors
    /// [`Denial`] unless the holder has entered the room.
    pub fn check_realm(&self) -> Result<(), Denial> {
        let realm = self.standing.as_ref().and_then(|standing| standing.realm);
        if Realm::differ(realm, self.claims.meeting_realm) && !self.has_entered() {
            return Err(Denial::NotInMeeting);
        }
        Ok(())
    }

    pub(crate) fn participation(&self) -> Participation {
        self.standing.as_ref().map_or(Participation::Absent, |standing| standing.participation)
    }

    /// A device that has left counts too, because it may be reconnecting.
    pub(crate) fn has_entered(&self) -> bool {
        matches!(self.participation(), Participation::Present | Participation::Left)
    }

    /// Whether the token is new, and does not come from a room. Its holder could get it again.
    pub(crate) fn is_preparing(&self) -> bool {
        !self.is_refreshed() && self.now_ms.saturating_sub(self.claims.issue_time_ms()) <= PREPARATION_MS
    }

    /// A room writes both of these grants into the tokens that it refreshes.
    fn is_refreshed(&self) -> bool {
        let grants = &self.claims.video;
        grants.can_subscribe_metrics.is_some() && grants.can_manage_agent_session.is_some()
    }
}
