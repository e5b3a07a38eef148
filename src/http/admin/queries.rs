//! Requests of the admin API that only read.

use super::answer::{Answer, COMMON, answer};
use super::authentication::{Monitor, Viewer};
use super::body::{
    ActorsBody, ClusterBody, DrainBody, EventBody, EventsBody, LoadHistoryBody, PersonQuality, PreviewBody,
    QualityBody, RoomBody, RoomsBody, StateBody, TrunksBody,
};
use super::titles::title_of;
use crate::http::access;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::Uri;
use serde_json::Value;
use starling_cluster::View;
use starling_node::{
    ActorList, GetActor, GetLoadHistory, GetProgress, ListActors, ListBackhauls, ListEvents, Operator, PreviewDrain,
    RoomAnswer, RoomCall, Unavailable,
};
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;
use starling_runtime::journal::{EventKind, JournalEntry};
use starling_runtime::node_calls::ids;
use starling_scaling::Advice;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Most events in one response.
const EVENTS_MAX: usize = 1_000;
/// Times that the nodes are asked for a room which exists but is in none of their lists.
const ROOM_LOOKUPS_MAX: usize = 3;

/// All members of the cluster, as this node sees them.
#[utoipa::path(get, path = "/cluster", tag = "look",
    responses((status = 200, body = ClusterBody), (status = "default", description = COMMON)))]
pub(super) async fn cluster(_: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    answer(ClusterBody::of(&state.services()?.view.borrow()))
}

/// How many nodes each pool wants, why, and which node can go next.
#[utoipa::path(get, path = "/scaling", tag = "look",
    responses((status = 200, body = Advice), (status = "default", description = COMMON)))]
pub(super) async fn scaling(_: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    let view = Arc::clone(&state.services()?.view.borrow());
    answer(state.admin.scaling.advice(view).ok_or_else(|| Unavailable::new("the node has no advice yet"))?)
}

/// Rooms of all living members.
#[utoipa::path(get, path = "/rooms", tag = "look",
    responses((status = 200, body = RoomsBody), (status = "default", description = COMMON)))]
pub(super) async fn rooms(_: Viewer, State(state): State<Arc<HttpState>>) -> Answer {
    let services = state.services()?;
    let overview = services.rooms.complete_rooms().await?;
    let view = Arc::clone(&services.view.borrow());
    let missing = overview.missing.iter().map(ToString::to_string).collect();
    answer(RoomsBody { rooms: RoomBody::all(&overview.rooms, &view), missing })
}

/// One room.
#[utoipa::path(get, path = "/rooms/{room}", tag = "look",
    params(("room" = String, Path, description = "Room name"),
        ("search" = Option<String>, Query, description = "Only participants with this text in their identity or name"),
        ("limit" = Option<usize>, Query, description = "Most participants; publishers come first")),
    responses((status = 200, body = RoomBody), (status = "default", description = COMMON)))]
pub(super) async fn room(
    _: Viewer,
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    uri: Uri,
) -> Answer {
    let query = access::query(&uri);
    let Ok(limit) = query.get("limit").map(|text| text.parse::<usize>()).transpose() else {
        return Err(Refusal::Body("limit must be a number".into()));
    };

    let search = query.get("search").map(String::as_str);
    let services = state.services()?;
    let rooms = &services.rooms;
    for _ in 0..ROOM_LOOKUPS_MAX {
        let overview = rooms.cluster_rooms().await;
        let view = Arc::clone(&services.view.borrow());
        let parts = overview.rooms.iter().filter(|other| public_name(&other.name) == room);

        // After a partition a room may have two hosts: return the later placement.
        let found = RoomBody::all(parts, &view).into_iter().max_by_key(|other| other.epoch);
        if let Some(mut found) = found {
            if search.is_some() || limit.is_some() {
                found.select(search.unwrap_or_default(), limit.unwrap_or(usize::MAX));
            }
            return answer(found);
        }

        // The call waits for a room that is moving or has lost its host.
        if !rooms.call(&room, RoomCall::Room).await?.is_done() {
            return Err(Refusal::Unknown("room"));
        }
    }

    Err(Unavailable::new("the room is moving").into())
}

/// Media quality of a room's participants: round trips, losses, bit rates, layers.
#[utoipa::path(get, path = "/rooms/{room}/quality", tag = "look",
    params(("room" = String, Path, description = "Room name"),
        ("sids" = Option<String>, Query, description = "Only of these participants, separated by commas")),
    responses((status = 200, body = QualityBody), (status = "default", description = COMMON)))]
pub(super) async fn quality(
    _: Viewer,
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    uri: Uri,
) -> Answer {
    let sids = access::query(&uri).remove("sids");
    let RoomAnswer::Quality(mut qualities) = state.rooms()?.call(&room, RoomCall::Quality).await? else {
        return Err(Refusal::Unknown("room"));
    };
    if let Some(sids) = &sids {
        let sids: BTreeSet<&str> = sids.split(',').collect();
        qualities.retain(|person| sids.contains(person.sid.as_str()));
    }
    answer(QualityBody { room: room.into(), participants: qualities.into_iter().map(PersonQuality::of).collect() })
}

/// Trunks between all living members, with their traffic and loss. All rooms of two nodes share their trunks.
#[utoipa::path(get, path = "/trunks", tag = "look",
    responses((status = 200, body = TrunksBody), (status = "default", description = COMMON)))]
pub(super) async fn trunks(_: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    let services = state.services()?;
    let view = Arc::clone(&services.view.borrow());
    let answers = services.operator.call_each(&ids(view.living()), |_| ListBackhauls).await;
    let missing = answers.missing();
    let answers: Vec<_> = answers.answered.into_iter().map(|(node, trunks)| (node.node_id, trunks)).collect();
    answer(TrunksBody::of(&answers, missing))
}

/// Events from the journals of all living members, the oldest first. If there are too many, the newest ones.
#[utoipa::path(get, path = "/events", tag = "look",
    params(("room" = Option<String>, Query, description = "Only of this room and its subrooms"),
        ("node" = Option<String>, Query, description = "Only of this node"),
        ("kind" = Option<String>, Query, description = "Only of this kind"),
        ("after_ms" = Option<i64>, Query, description = "Only later than this, milliseconds since the epoch")),
    responses((status = 200, body = EventsBody), (status = "default", description = COMMON)))]
pub(super) async fn events(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let query = access::query(&uri);
    let after_ms = match query.get("after_ms").map(|text| text.parse::<i64>()) {
        Some(Err(_)) => return Err(Refusal::Body("after_ms must be a number".into())),
        Some(Ok(after_ms)) => after_ms,
        None => i64::MIN,
    };

    let services = state.services()?;
    let view = Arc::clone(&services.view.borrow());
    let (entries, missing) = journal(&services.operator, &view, &mut BTreeMap::new(), query.get("room")).await;
    let is = |name: &str, value: Option<&String>| query.get(name).is_none_or(|wanted| value == Some(wanted));
    let of_room = entries
        .iter()
        .filter(|entry| query.get("room").is_none_or(|room| entry.facts.is_about(RoomName::from_ref(room))));
    let title = |room: &str| title_of(&state, room);
    let mut events: Vec<EventBody> = of_room.map(|entry| EventBody::titled(entry, title)).collect();
    events.retain(|event| {
        let of_node = is("node", event.from.as_ref()) || is("node", event.to.as_ref());
        is("kind", Some(&event.kind)) && of_node && event.at_ms > after_ms
    });
    let skip = events.len().saturating_sub(EVENTS_MAX);

    answer(EventsBody { events: events.split_off(skip), missing })
}

/// Reads the journals of all living members, sorted by time, and optionally only the entries of one room. `known` holds
/// the last number of each member that was read, and is updated. Also returns the members that did not answer.
pub(super) async fn journal(
    operator: &Operator,
    view: &View,
    known: &mut BTreeMap<starling_cluster::member::MemberId, u64>,
    room: Option<&String>,
) -> (Vec<JournalEntry>, Vec<String>) {
    known.retain(|member, _| view.alive(member).is_some());
    let request =
        |node: &_| ListEvents { after: known.get(node).copied().unwrap_or(0), room: room.cloned().map(RoomName::from) };
    let answers = operator.call_each(&ids(view.living()), request).await;
    let mut entries = Vec::new();
    let missing = answers.missing();

    for (member, answer) in answers.answered {
        if let Some(last) = answer.last() {
            known.insert(member.clone(), last.number);
        }
        // Every node records changes of the members: return only those that this node recorded.
        let own = member == view.me;
        entries.extend(answer.into_iter().filter(|entry| own || entry.kind != EventKind::Member));
    }

    entries.sort_by(|one, other| (one.at_ms, &one.node, one.number).cmp(&(other.at_ms, &other.node, other.number)));
    (entries, missing)
}

/// Number of a node's actors by kind, and the actors that match a search.
#[utoipa::path(get, path = "/nodes/{node}/actors", tag = "look",
    params(("node" = String, Path, description = "Node id"),
        ("search" = Option<String>, Query, description = "Part of the actor's kind, name, room or id")),
    responses((status = 200, body = ActorsBody), (status = "default", description = COMMON)))]
pub(super) async fn actors(
    _: Viewer,
    State(state): State<Arc<HttpState>>,
    Path(node): Path<String>,
    uri: Uri,
) -> Answer {
    let search = access::query(&uri).remove("search").unwrap_or_default();
    let ActorList { kinds, found } = state.services()?.operator.call(&node, ListActors { search }).await?;
    answer(ActorsBody::of(node, kinds, found))
}

/// State of one actor.
#[utoipa::path(get, path = "/nodes/{node}/actors/{actor}", tag = "look",
    params(("node" = String, Path, description = "Node id"), ("actor" = String, Path, description = "Id of the actor")),
    responses((status = 200, body = StateBody), (status = "default", description = COMMON)))]
pub(super) async fn actor(
    _: Viewer,
    State(state): State<Arc<HttpState>>,
    Path((node, id)): Path<(String, String)>,
) -> Answer {
    let json = state.services()?.operator.call(&node, GetActor { id }).await?.ok_or(Refusal::Unknown("actor"))?;
    let state: Option<Value> = serde_json::from_str(&json).map_err(|_| Refusal::Unreadable)?;
    answer(StateBody { node_id: node, answers: state.is_some(), state: state.unwrap_or_default() })
}

/// Load of a node over the last day.
#[utoipa::path(get, path = "/nodes/{node}/load", tag = "look", params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = LoadHistoryBody), (status = "default", description = COMMON)))]
pub(super) async fn load(_: Monitor, State(state): State<Arc<HttpState>>, Path(node): Path<String>) -> Answer {
    let minutes = state.services()?.operator.call(&node, GetLoadHistory).await?;
    answer(LoadHistoryBody::of(node, minutes))
}

/// Progress of a node's drain. For monitors, the names of the rooms are empty.
#[utoipa::path(get, path = "/nodes/{node}/drain", tag = "look", params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = DrainBody), (status = "default", description = COMMON)))]
pub(super) async fn progress(
    monitor: Monitor,
    State(state): State<Arc<HttpState>>,
    Path(node): Path<String>,
) -> Answer {
    let drain = DrainBody::of(&state.services()?.operator.call(&node, GetProgress).await?);
    answer(if monitor.sees_content() { drain } else { drain.without_names() })
}

/// Target of every room if the node were drained now. For monitors, the names of the rooms are empty.
#[utoipa::path(get, path = "/nodes/{node}/drain/preview", tag = "look",
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = PreviewBody), (status = "default", description = COMMON)))]
pub(super) async fn preview(monitor: Monitor, State(state): State<Arc<HttpState>>, Path(node): Path<String>) -> Answer {
    let preview = PreviewBody::of(&node, &state.services()?.operator.call(&node, PreviewDrain).await?);
    answer(if monitor.sees_content() { preview } else { preview.without_names() })
}
