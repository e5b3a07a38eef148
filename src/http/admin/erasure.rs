//! Erases a meeting or a person from every copy, and names what remains.

use super::answer::{Answer, COMMON, answer};
use super::change_request::ChangeRequest;
use super::person_search::PersonData;
use super::room_search::RoomData;
use crate::http::refusal::Refusal;
use serde::{Deserialize, Serialize};
use starling_cluster::member::{Member, MemberState};
use starling_erasure::{Eraser, Subject};
use starling_node::Rooms;
use starling_objects::Entry;
use starling_protocol::RoomName;
use starling_runtime::clock;
use starling_runtime::journal::EventFacts;
use std::collections::BTreeMap;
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
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Erasure {
    /// Whether there was anything to erase.
    pub found: bool,
    /// Whether the room had a stored meeting, which went with its links and its PIN.
    pub stored_meeting: bool,
    /// Whether the room was a meeting of BigBlueButton's API.
    pub application_meeting: bool,
    /// Ids of the recordings, chat files, reports, ingresses and SIP dispatch rules that were deleted, or from which the person was removed.
    pub erased: Vec<String>,
    /// The identities of the person's devices.
    pub identities: Vec<String>,
    /// Number of the undelivered webhooks and callbacks that were dropped, or from which the person was removed.
    pub webhooks: usize,
    /// Number of the entries of the audit trail in which names were replaced.
    pub audit_entries: usize,
    /// The data that still exist or may exist, each with the reason.
    pub remaining: Vec<String>,
}

/// Deletes the stored meeting, links, reports, recordings, chat files, ingresses, SIP dispatch rules and undelivered webhooks of a room
/// and its breakout rooms. None of them may be running.
#[utoipa::path(post, path = "/meetings/{room}/erase", tag = "act", request_body = ErasureRequest,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = Erasure), (status = "default", description = COMMON)))]
pub(super) async fn erase_meeting(change: ChangeRequest<ErasureRequest>) -> Answer {
    let state = &change.state;
    let eraser = state.eraser()?;
    let data = RoomData::find(state, RoomName::from_ref(&change.target)).await?;
    let erasure = Erasure {
        stored_meeting: data.has_stored_meeting,
        application_meeting: data.has_application_meeting,
        erased: [ids(&data.objects), data.ingresses.clone(), data.dispatch_rules.clone()].concat(),
        webhooks: eraser.stores.events(&data.subject, i64::MAX).await?.len(),
        audit_entries: state.audit_trail.erase_room(RoomName::from_ref(&change.target), true).await?,
        remaining: data.remaining.clone(),
        ..Erasure::default()
    };

    if change.body.dry_run {
        return answer(erasure.completed(&eraser.stores.rooms, &data.objects, BTreeMap::new()));
    }
    if let Some(reason) = &data.obstacle {
        return Err(Refusal::InUse(reason.clone()));
    }

    let unfinished = erase(eraser, &data.subject, data.erase(state)).await?;
    let erasure = erasure.completed(&eraser.stores.rooms, &data.objects, unfinished);
    if erasure.found {
        change.record("erase meeting", EventFacts::default());
    }
    answer(erasure)
}

/// Removes a person with all their devices from reports, kept chats and undelivered webhooks, and deletes the chat files that they
/// sent. Recordings stay, and are named.
#[utoipa::path(post, path = "/people/{identity}/erase", tag = "act", request_body = ErasureRequest,
    params(("identity" = String, Path, description = "An identity, a login's name or an application's user id. If it fits several people, the response has status 409 and lists their full names, such as `password:ada`")),
    responses((status = 200, body = Erasure), (status = "default", description = COMMON)))]
pub(super) async fn erase_person(change: ChangeRequest<ErasureRequest>) -> Answer {
    let state = &change.state;
    let eraser = state.eraser()?;
    let data = PersonData::find(state, &change.target).await?;
    let subject = data.subject();
    let erasure = Erasure {
        erased: ids(&data.objects),
        identities: data.identities().into_iter().map(ToString::to_string).collect(),
        webhooks: eraser.stores.events(&subject, i64::MAX).await?.len(),
        audit_entries: data.erase_from_audit_trail(state, true).await?,
        remaining: data.remaining.clone(),
        ..Erasure::default()
    };

    if change.body.dry_run {
        return answer(erasure.completed(&eraser.stores.rooms, &data.objects, BTreeMap::new()));
    }
    if let Some(reason) = &data.obstacle {
        return Err(Refusal::InUse(reason.clone()));
    }

    let unfinished = erase(eraser, &subject, data.erase(state)).await?;
    let erasure = erasure.completed(&eraser.stores.rooms, &data.objects, unfinished);
    if erasure.found {
        change.record("erase person", EventFacts::default());
    }
    answer(erasure)
}

/// Makes the deletions, and has all nodes purge their storage. Returns the nodes that have not finished, each with the reason.
async fn erase(
    eraser: &Eraser,
    subject: &Subject,
    deletions: impl Future<Output = Result<(), Refusal>>,
) -> Result<BTreeMap<String, String>, Refusal> {
    eraser.stores.discard_events(subject, i64::MAX).await?;
    let deleted = deletions.await;
    // Also after a failure, and if nothing was found: the bytes of entries that are already deleted go too.
    let erasures = eraser.announce(subject).await?;
    deleted?;

    let unfinished = eraser.unfinished(&erasures).await;
    Ok(unfinished.into_iter().map(|(node, reason)| (node.node_id.to_string(), reason)).collect())
}

fn ids(objects: &[Entry]) -> Vec<String> {
    objects.iter().filter(|entry| !entry.kind().is_part()).map(|entry| entry.id.clone()).collect()
}

impl Erasure {
    /// Adds the nodes that may still have copies, and what no erasure reaches.
    fn completed(mut self, rooms: &Rooms, objects: &[Entry], mut nodes: BTreeMap<String, String>) -> Self {
        let has_meeting = self.stored_meeting || self.application_meeting;
        let has_events = self.webhooks > 0 || self.audit_entries > 0;
        self.found = has_meeting || has_events || !objects.is_empty() || !self.erased.is_empty();

        let view = rooms.view().borrow().clone();
        let absent = view.members.values().filter(|member| member.is_listed() && !member.is_alive());
        let absent = absent.map(|member| member.id.node_id.to_string());
        for node in absent.chain(rooms.objects().unreachable_holders(objects)) {
            nodes.entry(node).or_insert_with(|| "it removes them once it runs this version in the cluster".into());
        }

        self.remaining.extend(nodes.iter().map(|(node, reason)| format!("copies on node {node}: {reason}")));

        let since_ms = clock::calendar().unix_ms.unsigned_abs().saturating_sub(RECOVERY_MS);
        let may_recover =
            |it: &Member| it.state == MemberState::Dead || it.is_alive() && it.id.boot_id.number() > since_ms;
        if view.members.values().any(may_recover) {
            self.remaining.push(
                "any meeting that a crash has interrupted: erase again once all nodes have run for six minutes".into(),
            );
        }

        self.remaining.push("earlier backups, the logs of the nodes, and what webhooks have delivered".into());
        self
    }
}
