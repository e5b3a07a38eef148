//! Erases a meeting or a person from every copy, and names what remains.

use super::answer::{Answer, COMMON, answer};
use super::change_request::ChangeRequest;
use super::object_search::involves;
use crate::http::meetings::removal::delete_stored;
use crate::http::refusal::Refusal;
use serde::{Deserialize, Serialize};
use starling_cluster::member::{Member, MemberState};
use starling_meeting::breakouts::{ROOMS_MAX, room_name};
use starling_node::Rooms;
use starling_objects::{Entry, Kind, Person};
use starling_protocol::livekit::EgressInfo;
use starling_protocol::subroom::public_name;
use starling_runtime::clock;
use starling_runtime::journal::EventFacts;
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// Time after its start in which a node may still write the reports of rooms that ended with its crash.
const RECOVERY_MS: u64 = 6 * 60_000;

/// Request to erase something.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ErasureRequest {
    /// Only list what would be erased.
    dry_run: bool,
}

/// The result of an erasure.
#[derive(Debug, Default, Serialize, ToSchema)]
struct Erasure {
    /// Whether the room had a stored meeting, which went with its links.
    stored_meeting: bool,
    /// Ids of the recordings, chat files and reports that were deleted, or from which the person was removed.
    erased: Vec<String>,
    /// The data that still exist or may exist, each with the reason.
    remaining: Vec<String>,
}

impl Erasure {
    fn new(rooms: &Rooms, entries: &[Entry], mut remaining: Vec<String>) -> Self {
        let since_ms = clock::calendar().unix_ms.unsigned_abs().saturating_sub(RECOVERY_MS);
        let may_recover =
            |it: &Member| it.state == MemberState::Dead || it.is_alive() && it.id.boot_id.number() > since_ms;
        if rooms.view().borrow().members.values().any(may_recover) {
            remaining.push(
                "any meeting that a crash has interrupted: erase again once all nodes have run for six minutes".into(),
            );
        }
        let away = rooms.objects().unreachable_holders(entries).into_iter();
        remaining.extend(away.map(|node| format!("copies on node {node}, until it runs this version in the cluster")));
        remaining.push(
            "backups, logs and events of the nodes, withdrawn links and tokens, and what webhooks have delivered"
                .into(),
        );
        let erased = entries.iter().filter(|it| !it.kind().is_part()).map(|it| it.id.clone()).collect();
        Self { stored_meeting: false, erased, remaining }
    }
}

/// Deletes the stored meeting, links, reports, recordings and chat files of a room and its breakout rooms. None of them may be running.
#[utoipa::path(post, path = "/meetings/{room}/erase", tag = "act", request_body = ErasureRequest,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = Erasure), (status = "default", description = COMMON)))]
pub(super) async fn erase_meeting(change: ChangeRequest<ErasureRequest>) -> Answer {
    let (rooms, room) = (change.state.node()?, &change.target);
    let names: Vec<String> = (1..=ROOMS_MAX).map(|number| room_name(room, number)).chain([room.clone()]).collect();
    if let Some(running) = rooms.complete_rooms().await?.rooms.iter().find(|it| names.contains(&it.name))
        && !change.body.dry_run
    {
        return Err(Refusal::InUse(format!("room {} is running: close it first", running.name)));
    }
    if let Some(running) = unfinished(rooms).await?.iter().find(|it| names.contains(&it.room_name))
        && !change.body.dry_run
    {
        return Err(Refusal::InUse(format!("recording {} has not finished yet", running.egress_id)));
    }
    let entries: Vec<Entry> =
        names.iter().flat_map(|name| Vec::from_iter(rooms.objects().catalog().of_room(name).cloned())).collect();
    let stored_meeting = change.state.stored_meetings().await?.get(room).is_some();
    let sent = entries.iter().filter_map(Entry::egress).flat_map(|info| sent_away(&info)).collect();
    let erasure = Erasure { stored_meeting, ..Erasure::new(rooms, &entries, sent) };
    if !change.body.dry_run {
        if stored_meeting {
            delete_stored(&change.state, room, |_| true).await?;
        }
        rooms.objects().delete(entries).await?;
        change.record("erase meeting", EventFacts::default());
    }
    answer(erasure)
}

/// Removes a participant from all reports, and deletes the chat files that they sent. Recordings stay, and are named.
#[utoipa::path(post, path = "/people/{identity}/erase", tag = "act", request_body = ErasureRequest,
    params(("identity" = String, Path, description = "Identity")),
    responses((status = 200, body = Erasure), (status = "default", description = COMMON)))]
pub(super) async fn erase_person(change: ChangeRequest<ErasureRequest>) -> Answer {
    let (rooms, identity) = (change.state.node()?, &change.target);
    let (objects, person) = (rooms.objects(), Person::with_identity(identity));
    let running = rooms.complete_rooms().await?.rooms;
    if let Some(room) = running.iter().find(|room| room.participants.iter().any(|it| it.identity == *identity))
        && !change.body.dry_run
    {
        return Err(Refusal::InUse(format!(
            "{identity} is in room {}, whose report is written when it ends",
            public_name(&room.name)
        )));
    }
    let unfinished = unfinished(rooms).await?;
    // An earlier erasure may have failed before it had changed the content.
    let is_pending = |it: &Entry| {
        it.erased.contains(&person) && it.content.is_some_and(|content| content.erasures < it.erased.len())
    };
    let entries = objects
        .select(|it| (it.kind() != Kind::Recording && (it.has(person) || is_pending(it))).then(|| it.clone()))
        .await;
    let mut remaining = kept_objects(rooms, person, &entries.iter().map(Entry::room_tag).collect()).await;
    for entry in &entries {
        if objects.catalog().parts_of(&entry.id).any(Entry::is_shared_content) {
            remaining.push(format!("notes and polls of {}: they name no authors", entry.id));
        }
    }
    let owned = change
        .state
        .stored_meetings()
        .await?
        .page("", usize::MAX, |it| it.owner().and_then(|it| it.split_once(':')).is_some_and(|it| it.1 == identity));
    remaining.extend(owned.iter().map(|it| format!("stored meeting {}: this person owns it", it.room)));
    if !running.is_empty() || !unfinished.is_empty() {
        remaining
            .push("rooms and recordings that have not ended, if this person was in one: erase again afterwards".into());
    }
    let erasure = Erasure::new(rooms, &entries, remaining);
    if !change.body.dry_run {
        let (files, reports): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.kind() == Kind::File);
        let mut result = objects.delete(files).await;
        for report in reports {
            result = result.and(objects.erase_from(report, identity).await);
        }
        result?;
        change.record("erase person", EventFacts::default());
    }
    answer(erasure)
}

/// Completes the catalog, and returns the recordings that it cannot have yet.
async fn unfinished(rooms: &Rooms) -> Result<Vec<EgressInfo>, Refusal> {
    rooms.objects().imported().await?;
    Ok(rooms.egress().archive_all().await?)
}

/// The recordings with a person, and the objects of the rooms that they attended whose people are unknown.
async fn kept_objects(rooms: &Rooms, person: Person, attended: &BTreeSet<u128>) -> Vec<String> {
    let may_have = |it: &Entry| {
        it.kind() == Kind::Recording && it.has(person)
            || !it.is_deleted() && it.people.is_empty() && it.kind() != Kind::Transcript
    };
    let candidates = rooms.objects().select(|it| may_have(it).then(|| it.clone())).await;
    let describe = |entry: &Entry| match involves(&rooms.objects().catalog(), entry, person) {
        Some(true) => {
            Some(format!("recording {} of {}: it has this person's name, voice or picture", entry.id, entry.about.room))
        }
        None if attended.contains(&entry.room_tag()) => {
            Some(format!("{}: it is of a room that this person attended, and names nobody", entry.id))
        }
        _ => None,
    };
    candidates.iter().filter_map(describe).collect()
}

/// The places outside the cluster that have received a recording.
fn sent_away(info: &EgressInfo) -> Vec<String> {
    let files = info
        .file_results
        .iter()
        .map(|it| &it.location)
        .chain(info.segment_results.iter().map(|it| &it.playlist_location));
    let places = files
        .chain(info.stream_results.iter().map(|it| &it.url))
        .chain(info.image_results.iter().map(|it| &it.filename_prefix));
    // A presigned address is a permission to download.
    let places = places.filter(|it| !it.is_empty() && !it.starts_with('/')).filter_map(|it| it.split('?').next());
    places.map(|place| format!("{place}: {} was sent there", info.egress_id)).collect()
}
