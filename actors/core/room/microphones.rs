//! Marks the participants that hosts keep muted. `starling_meeting` has the rules.

use crate::permission;
use crate::permission::MUTED_ATTRIBUTE;
use crate::room::RoomState;
use starling_meeting::Meeting;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::time::Instant;

/// Sets or removes the attribute, which a token may have brought from another room. Returns whether it has changed.
pub(crate) fn mark_muted(meeting: &Meeting, claims: &Claims, info: &mut lk::ParticipantInfo) -> bool {
    if claims.video.room_admin || permission::is_dependent(claims) || meeting.may_unmute(&info.identity) {
        info.attributes.remove(MUTED_ATTRIBUTE).is_some()
    } else {
        info.attributes.insert(MUTED_ATTRIBUTE.into(), "true".into()).is_none()
    }
}

impl RoomState {
    /// Updates the attributes of all participants after a change of rules or roles.
    pub(crate) fn apply_microphone_rules(&mut self, now: Instant) {
        for sid in self.members.sids() {
            let Some(member) = self.members.get_mut(&sid) else { continue };
            let claims = member.claims().clone();
            if mark_muted(&self.meeting, &claims, &mut member.info) {
                self.announce(&sid, false, now);
                self.send_own_info(&sid);
            }
        }
    }
}
