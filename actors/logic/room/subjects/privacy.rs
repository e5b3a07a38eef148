//! The locks that hide guests from each other: `other_cameras` and `people`.
//!
//! LiveKit's clients play only tracks of participants that they list. So a client with the lock `people` lists another guest for as
//! long as that guest sends it sound or video.

use crate::permission::locks;
use crate::state::member::Member;
use starling_meeting::{Lock, Locks};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::collections::BTreeMap;

/// The participants that one client with the lock `people` lists: their identities by sid.
pub(crate) type PrivateList = BTreeMap<String, ParticipantIdentity>;

/// Whether the member receives updates only about those that [`shows_person`] allows.
pub(crate) fn has_private_list(member: &Member) -> bool {
    !member.waits && locks(&member.info).has(Lock::People)
}

/// Whether the member receives the updates about all listed participants.
pub(crate) fn has_whole_list(member: &Member) -> bool {
    !member.waits && !has_private_list(member)
}

/// Whether a receiver with these locks may list a participant.
pub(crate) fn shows_person(locks: Locks, person: &Member) -> bool {
    let is_received = |track: &lk::TrackInfo| !track.muted && !hides_camera(locks, track);
    !locks.has(Lock::People) || !is_guest(person) || person.info.tracks.iter().any(is_received)
}

/// Whether a receiver with these locks may subscribe to a track.
pub(crate) fn shows_track(locks: Locks, publisher: &Member, track: &lk::TrackInfo) -> bool {
    shows_person(locks, publisher) && !(hides_camera(locks, track) && is_guest(publisher))
}

/// Every video but a shared screen counts as a camera.
pub(crate) fn is_camera(track: &lk::TrackInfo) -> bool {
    track.r#type() == lk::TrackType::Video && track.source() != lk::TrackSource::ScreenShare
}

fn hides_camera(locks: Locks, track: &lk::TrackInfo) -> bool {
    locks.has(Lock::OtherCameras) && is_camera(track)
}

fn is_guest(member: &Member) -> bool {
    !member.is_host() && !member.is_service()
}
