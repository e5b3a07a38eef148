//! The links that open a recording or a stream. All have the form of `recording_link`, but sign different subjects, so that each kind
//! ends in its own way.
//!
//! | kind | ends when |
//! |---|---|
//! | plain, from a host or an application | it expires, or the meeting's owner stops sharing |
//! | of a user, made as a host | the same, or the user loses the rights to the meeting |
//! | of a past meeting's page | the owner stops sharing that page |
//! | of the owner | a day has passed, the owner stops sharing any page of the meeting, or a co-owner leaves |

use super::clock;
use super::meetings::authors::{entitled_authors, is_valid_share};
use super::recording_link::{self, RECORDING_LINKS, SAME_LINK_S, short_expiry};
use super::refusal::Refusal;
use super::state::HttpState;
use starling_access::Alias;
use starling_access::derived_keys::derive_all;
use starling_egress::EgressFilter;
use starling_meeting::breakouts::main_room_or_self;
use starling_protocol::RoomName;
use starling_revocation::Revocation;
use starling_stored_meetings::{Share, StoredMeeting};

/// Longest validity of a plain link, seconds: 366 days.
pub(super) const VALIDITY_MAX_S: i64 = 366 * 24 * 3_600;
/// Stands for all plain links of a recording in the table of withdrawn links. No link to a meeting has this id.
const PLAIN_LINKS: &str = "recording";

/// A link without an expiry. It ends when its subject changes.
pub(super) fn lasting_link(state: &HttpState, subject: &str) -> Result<String, Refusal> {
    Ok(recording_link::encode(subject, u32::MAX, &state.link_secret(None, RECORDING_LINKS)?))
}

/// A link for up to a day, which is the same at all nodes.
pub(super) fn short_link(state: &HttpState, subject: &str) -> Result<String, Refusal> {
    Ok(recording_link::encode(subject, short_expiry(clock::now_s()), &state.link_secret(None, RECORDING_LINKS)?))
}

pub(super) fn is_link(state: &HttpState, link: &str, subject: &str) -> bool {
    recording_link::is_valid(link, subject, &derive_all(&state.keys.get(), RECORDING_LINKS), clock::now_s())
}

/// The owner and the co-owners get the same links. These change when one of them is removed from `meetings.users`.
pub(super) fn for_owner(state: &HttpState, id: &str, meeting: &StoredMeeting) -> String {
    let removed: String = meeting.holder_names().filter(|name| state.meetings.is_removed_user(name)).collect();
    format!("{id} owner {} {}{removed}", meeting.created_ms(), meeting.last_unshared_ms())
}

/// The owner's link to a recording. Only a link with an author leads to one that is not in the catalog yet.
pub(super) fn owner_link(state: &HttpState, id: &str, meeting: &StoredMeeting) -> Result<String, Refusal> {
    let subject = for_owner(state, id, meeting);
    if state.rooms()?.objects().entry(id).is_some() {
        return short_link(state, &subject);
    }

    let secret = state.link_secret(None, RECORDING_LINKS)?;
    Ok(recording_link::encode_by(id, Alias::of(&subject), short_expiry(clock::now_s()), &secret))
}

pub(super) fn for_page(id: &str, share: Share) -> String {
    format!("{id} page {} {}", share.key, share.is_complete)
}

/// Opens the live stream of an egress, but not its file.
pub(super) fn for_viewers(id: &str) -> String {
    format!("{id} live")
}

/// Whether a link of any kind opens this recording.
pub(super) async fn opens(state: &HttpState, link: &str, id: &str) -> Result<bool, Refusal> {
    if !is_signed_for(state, link, id).await? {
        return Ok(false);
    }
    state.require_confirmed().await?;
    Ok(true)
}

async fn is_signed_for(state: &HttpState, link: &str, id: &str) -> Result<bool, Refusal> {
    if is_link(state, link, id) || has_entitled_author(state, link, id).await? {
        return Ok(!is_unshared(state, id).await?);
    }

    let objects = state.rooms()?.objects();
    objects.complete().await?;
    let Some(room) = objects.entry(id).map(|entry| entry.about.room) else { return Ok(false) };
    let room = main_room_or_self(&room);
    let Some(meeting) = state.stored_meetings().await?.get(&room) else { return Ok(false) };
    let shares = meeting.shares().filter(|share| is_valid_share(state, &meeting, share));
    let mut subjects = shares.map(|share| for_page(id, share)).chain([for_owner(state, id, &meeting)]);
    Ok(subjects.any(|subject| is_link(state, link, &subject)))
}

async fn has_entitled_author(state: &HttpState, link: &str, id: &str) -> Result<bool, Refusal> {
    let keys = derive_all(&state.keys.get(), RECORDING_LINKS);
    let now_s = clock::now_s();
    if !recording_link::has_author(link, id, &keys, now_s) {
        return Ok(false);
    }

    let filter = EgressFilter::of_id(id);
    let recording = state.rooms()?.recordings(&filter).await?.pop().ok_or(Refusal::Unknown("recording"))?;
    let room = main_room_or_self(RoomName::from_ref(&recording.room_name));
    let meeting = state.stored_meetings().await?.get(&room);

    let mut authors = entitled_authors(state, &room);
    authors.extend(meeting.map(|meeting| Alias::of(&for_owner(state, id, &meeting))));
    Ok(authors.iter().any(|author| recording_link::is_by(link, id, *author, &keys, now_s)))
}

/// Whether the owner has withdrawn the plain links of a recording.
pub(super) async fn is_unshared(state: &HttpState, id: &str) -> Result<bool, Refusal> {
    let rooms = state.rooms()?;
    rooms.revocations().complete().await?;
    Ok(rooms.revocations().withdraws(&id.into(), PLAIN_LINKS, i64::MAX))
}

/// Withdraws the plain links of recordings on all nodes.
pub(super) async fn unshare(state: &HttpState, ids: Vec<String>) -> Result<(), Refusal> {
    let rooms = state.rooms()?;
    // The margin is for nodes whose clock is fast.
    let ends_at = clock::now_s() + VALIDITY_MAX_S + SAME_LINK_S;
    for id in ids {
        rooms.revocations().withdraw(Revocation::of_link(RoomName::from_ref(&id), PLAIN_LINKS, ends_at)).await?;
    }
    Ok(rooms.store_withdrawn_links().await?)
}
