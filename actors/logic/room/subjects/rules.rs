//! Applies the rules of a meeting, which `starling_meeting` has: marks hosts and the participants that are locked or kept muted, and
//! checks data messages. The actors of participants enforce the marks on tracks.

use crate::permission;
use crate::permission::{
    COHOST_ATTRIBUTE, HOST_ATTRIBUTE, KEY_CHECK_ATTRIBUTE, LOCKS_ATTRIBUTE, MUTED_ATTRIBUTE, VIEWER_ATTRIBUTE,
};
use crate::state::member::Member;
use crate::state::members::Members;
use starling_meeting::{Audience, Meeting, MessageKind};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;

/// Sets or removes all attributes of the rules, which a token may have brought from another room. Returns whether one has changed.
pub(crate) fn mark(meeting: &Meeting, member: &mut Member) -> bool {
    let claims = member.claims();
    let may_unmute =
        claims.video.room_admin || permission::is_dependent(claims) || meeting.may_unmute(&member.caller());
    let is_changed = set_attribute(&mut member.info, MUTED_ATTRIBUTE, if may_unmute { "" } else { "true" });
    mark_role(meeting, member) || is_changed
}

/// Sets or removes the attributes that not even the server API may change. Returns whether one has changed.
pub(crate) fn mark_role(meeting: &Meeting, member: &mut Member) -> bool {
    let who = member.caller();
    let is_host = who.is_host && meeting.has_page();
    let is_changed = set_attribute(&mut member.info, HOST_ATTRIBUTE, if is_host { "true" } else { "" });
    let is_cohost = is_host && who.token.is_cohost;
    let is_changed =
        set_attribute(&mut member.info, COHOST_ATTRIBUTE, if is_cohost { "true" } else { "" }) || is_changed;
    let is_viewer = meeting.is_viewer(&who);
    let is_changed =
        set_attribute(&mut member.info, VIEWER_ATTRIBUTE, if is_viewer { "true" } else { "" }) || is_changed;
    let key_check = meeting.key_check().unwrap_or_default();
    let is_changed = set_attribute(&mut member.info, KEY_CHECK_ATTRIBUTE, key_check) || is_changed;

    set_attribute(&mut member.info, LOCKS_ATTRIBUTE, &meeting.locks_of(&who).to_string()) || is_changed
}

/// An empty value removes the attribute. Returns whether it has changed.
fn set_attribute(info: &mut lk::ParticipantInfo, name: &str, value: &str) -> bool {
    if value.is_empty() {
        info.attributes.remove(name).is_some()
    } else {
        info.attributes.insert(name.into(), value.into()).as_deref() != Some(value)
    }
}

/// Whether the rules let a participant send a message to these destinations.
pub(crate) fn allows_message(
    members: &Members,
    meeting: &Meeting,
    sid: &str,
    kind: &MessageKind,
    author: &ParticipantIdentity,
    identities: &[ParticipantIdentity],
    sids: &[String],
) -> bool {
    if *kind == MessageKind::Other {
        return true;
    }

    let locks = members.get(sid).map(|sender| permission::locks(&sender.info)).unwrap_or_default();
    let is_viewer = members.get(sid).is_some_and(|sender| sender.info.attributes.contains_key(VIEWER_ATTRIBUTE));

    let audience = || {
        if identities.is_empty() && sids.is_empty() {
            return Audience::Everybody;
        }
        let named = identities.iter().map(|identity| members.by_identity(identity));
        let mut receivers = named.chain(sids.iter().map(|sid| members.get(sid)));
        // A destination that is not in the room may join while the message is still replayed.
        if receivers.all(|receiver| receiver.is_some_and(Member::is_host)) { Audience::Hosts } else { Audience::Guests }
    };
    meeting.allows_message(kind, author, locks, is_viewer, audience)
}
