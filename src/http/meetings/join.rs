//! `POST /meet/join`: a token for a link, for a login, or for everybody, as `meetings.access` says.

use super::breakouts;
use super::claim::{change_or_claim, claim};
use super::link_check::{check_link, check_series};
use super::login::{MeetingUser, user};
use super::presence::recorded_report;
use super::refusal::MeetingRefusal;
use super::retention::Kept;
use super::settings::{checked_title, room_config};
use super::webinar;
use crate::config::MeetingAccess;
use crate::http::door::standing::running_meeting;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_access::Role;
use starling_access::identity::{Browser, random_identity};
use starling_access::{Alias, Applicant, EntryRefusal, Relation, RoleDecision, ShownLink, User, Venue};
use starling_audit::{AuditAction, AuditEvent, actor_of};
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_integrations::jitsi::{self, Visitor};
use starling_meeting::Caller;
use starling_meeting::breakouts::main_room;
use starling_node::RoomCall;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_protocol::{livekit as lk, token};
use starling_stored_meetings::{Change, StoredMeeting};
use std::net::SocketAddr;
use std::sync::Arc;

/// Request for a token.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields))]
pub(super) struct JoinRequest {
    #[cfg_attr(test, ts(as = "String"))]
    room: RoomName,
    /// Display name.
    name: String,
    /// Last part of the link, if the participant has one.
    link: Option<String>,
    /// Jitsi's token, in place of a link or a login.
    jwt: Option<String>,
    /// Random secret with which a browser keeps its identity.
    browser: Option<String>,
    /// The room's name as it was typed, for a meeting that has no title yet.
    title: Option<String>,
}

/// A token for a meeting.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Joined {
    token: String,
    /// The WebSocket URL.
    url: String,
    #[cfg_attr(test, ts(type = "Role"))]
    role: Role,
    /// The stored title of the meeting.
    title: Option<String>,
    kept: Option<Kept>,
    /// `null` unless the meeting is end-to-end encrypted.
    key_check: Option<String>,
}

/// Issues an access token for a meeting.
/// `{"token": "…", "url": "wss://…", "role": "guest", "title": "Maths 7B"}`.
pub(super) async fn join(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let request: JoinRequest = read_json(&headers, &body)?;
    let name = request.name.trim();
    if request.room.is_empty() {
        return Err(Refusal::NoRoom.into());
    }

    let limits = state.limits.get();
    limits.check_room_name(&request.room).map_err(Refusal::from)?;
    limits.check_name(name).map_err(Refusal::from)?;

    let now = clock::now_s();
    let entitlement = match &request.jwt {
        Some(jwt) => entitlement_by_jwt(&state, &request.room, jwt, now).await?,
        None => entitlement(&state, &headers, &request.room, request.link.as_deref(), now).await?,
    };
    let title = request.title.as_deref().map(checked_title).transpose()?;

    let browser = request.browser.as_deref().map(|secret| Browser {
        secret,
        room: &request.room,
        user: entitlement.account().or(entitlement.visitor.as_ref().map(|visitor| &*visitor.user)),
        has_host_link: matches!(entitlement.applicant, Applicant::Browser { link: ShownLink::Host(_), .. }),
    });
    browser.as_ref().map(Browser::check).transpose().map_err(|error| Refusal::Body(error.to_string()))?;

    let keys = state.keys.get();
    let (key, secret) = keys.first().ok_or(Refusal::Starting)?;
    if let Some(account) = entitlement.account()
        && entitlement.applicant.opens_meeting(&entitlement.venue)
    {
        claim(&state, &request.room, account).await?;
    }

    let stored = state.stored_meetings().await?;
    let meeting = stored.get(&request.room);
    let as_host = browser.map(|browser| browser.identity(Role::Host, secret));
    let role = role(&state, &request.room, &entitlement, as_host.map(String::from)).await?;

    if let Some(user) = &entitlement.user
        && matches!(entitlement.applicant, Applicant::Browser { login: Some(Relation::CoOwner), .. })
    {
        stored.record_co_owner(&request.room, user).await;
    }

    let mut settings = meeting.map(|meeting| meeting.settings()).unwrap_or_default();
    if let Some(title) = title
        && role == Role::Host
        && settings.title.is_none()
    {
        settings.title = store_title(&state, &request.room, entitlement.account().map(String::from), title).await;
    }

    let identity = browser.map_or_else(|| random_identity(name), |browser| browser.identity(role, secret));
    let mut claims = role.claims(&request.room, identity, name.to_owned(), now);
    claims.account = entitlement.account().unwrap_or_default().to_owned();
    claims.meeting_realm = entitlement.applicant.realm(&entitlement.venue);
    claims.link_author = entitlement.link_author.map(u64::from);

    // The clock of the node that ended earlier tokens may be ahead.
    let ended_ms = state.rooms()?.revocations().meeting_dates(&request.room).latest_ms();
    claims.issued_ms = state.date_meeting_token(&claims.account).await.max(ended_ms + 1);
    claims.room_config = room_config(&settings);
    if let Some(visitor) = entitlement.visitor {
        visitor.complete(&mut claims);
    }

    let token = token::sign(&claims, key, secret).map_err(|_| Refusal::Starting)?;
    if role == Role::Host {
        state.audit(
            AuditEvent::new(actor_of(&claims), AuditAction::HostJoined).room(&request.room).address(remote.ip()),
        );
    }

    metrics::counter!("starling_meetings_tokens_total", "role" => role.name()).increment(1);
    let url = access::websocket_url(&state, &headers);
    let kept = state.meetings.retention.body(&settings);
    Ok(json(
        StatusCode::OK,
        &json!(Joined { token, url, role, title: settings.title, kept, key_check: settings.key_check }),
    ))
}

/// Gives a meeting its title, and returns it if the meeting keeps it. Neither a limit nor a slow storage keeps the host out.
async fn store_title(state: &HttpState, room: &RoomName, owner: Option<String>, title: String) -> Option<String> {
    // A breakout room belongs to the meeting of its main room.
    if owner.is_none() && title == *room || main_room(room).is_some() {
        return Some(title);
    }
    let changed = change_or_claim(state, room, owner, Change { title: Some(title), ..Change::default() }).await;
    changed
        .inspect_err(|error| tracing::warn!(room = room.as_str(), %error, "title of a meeting not stored"))
        .ok()?
        .settings()
        .title
}

/// The credentials of a request that the policy has admitted.
#[derive(Clone, Debug)]
pub(super) struct Entitlement {
    applicant: Applicant,
    venue: Venue,
    /// The user who has logged in, as the owner of meetings.
    user: Option<User>,
    /// The holder of a valid token of Jitsi.
    visitor: Option<Visitor>,
    /// The user who has made the host link.
    link_author: Option<Alias>,
    /// Whether the holder may have the link of the whole series, which outlasts other links.
    pub(super) covers_series: bool,
}

impl Entitlement {
    fn account(&self) -> Option<&str> {
        self.user.as_ref().map(|user| user.account.as_str())
    }
}

/// The stored meeting that decides about a room, and the facts of both for the policy.
async fn venue(state: &HttpState, room: &RoomName) -> Result<(Venue, Option<StoredMeeting>), Refusal> {
    let config = &state.meetings.config;
    let main = main_room(room).map(|(main, _)| main);
    let meeting = if room.is_empty() {
        None
    } else {
        let stored = state.stored_meetings().await?;
        let of_main_room = main.as_ref().and_then(|main| stored.get(main));
        of_main_room.filter(|meeting| config.private && meeting.owner().is_some()).or_else(|| stored.get(room))
    };

    let has_owner = meeting.as_ref().is_some_and(|meeting| meeting.owner().is_some());
    let is_reserved = meeting.as_ref().is_some_and(StoredMeeting::is_reserved);
    let running = if room.is_empty() || is_reserved { None } else { running_meeting(state, room).await? };
    let venue = Venue {
        access: config.access.into(),
        is_of_application: is_meeting_room(room),
        is_breakout_room: main.is_some(),
        is_private: config.private,
        has_owner,
        is_reserved,
        is_taken: meeting.is_some() || running.is_some(),
        realm: running.and_then(|running| running.realm),
        restricts_guests: meeting.as_ref().is_some_and(|meeting| meeting.settings().restrict_guests()),
    };
    Ok((venue, meeting))
}

/// Checks a token of Jitsi. A login counts for nothing then, because any site may control the page.
pub(super) async fn entitlement_by_jwt(
    state: &HttpState,
    room: &RoomName,
    jwt: &str,
    now: i64,
) -> Result<Entitlement, MeetingRefusal> {
    let visitor = jitsi::verify(jwt, room, &state.integrations.jitsi, now).map_err(MeetingRefusal::Jwt)?;
    let (venue, _) = venue(state, room).await?;
    let applicant = Applicant::Visitor { is_host: visitor.is_host, realm: visitor.realm };
    applicant.admit(&venue)?;
    let covers_series = applicant.covers_series(&venue, false);
    Ok(Entitlement { applicant, venue, user: None, visitor: Some(visitor), link_author: None, covers_series })
}

/// Checks link and login.
///
/// # Errors
/// [`MeetingRefusal`] if they do not suffice for the meeting.
pub(super) async fn entitlement(
    state: &HttpState,
    headers: &HeaderMap,
    room: &RoomName,
    link: Option<&str>,
    now: i64,
) -> Result<Entitlement, MeetingRefusal> {
    if state.meetings.config.access == MeetingAccess::Off {
        return Err(MeetingRefusal::Off);
    }

    if link.is_some() || user(state, headers, now).is_some() {
        state.require_confirmed().await?;
    }

    // The wait for the stored meetings comes first: a node that has just started learns of withdrawals meanwhile.
    let (venue, meeting) = venue(state, room).await?;
    let user = user(state, headers, now).map(MeetingUser::into_user);
    let login = user.as_ref().map(|user| meeting.map_or(Relation::Colleague, |meeting| meeting.relation(user)));
    let checked = link.map(|link| check_series(state, room, check_link(state, room, link, now)?, now)).transpose();
    let link = match &checked {
        Ok(None) => ShownLink::Missing,
        Ok(Some(link)) if link.role == Role::Host => ShownLink::Host(link.issuer.realm()),
        Ok(Some(link)) => ShownLink::Guest(link.issuer.realm()),
        Err(_) => ShownLink::Refused,
    };

    let applicant = Applicant::Browser { login, link };
    let valid_link = match (applicant.admit(&venue), checked) {
        (Err(EntryRefusal::LinkRefused), Err(reason)) => return Err(reason),
        (Err(refusal), _) => return Err(refusal.into()),
        (Ok(()), checked) => checked.ok().flatten(),
    };

    let covers_series = applicant.covers_series(&venue, valid_link.is_some_and(|link| link.is_of_series()));
    let link_author = match valid_link {
        Some(link) if !applicant.is_host_by_login(&venue) => link.issuer.author(),
        _ => None,
    };
    Ok(Entitlement { applicant, venue, user, visitor: None, link_author, covers_series })
}

/// The role that the policy gives. `as_host` is the identity that the browser has as a host.
async fn role(
    state: &HttpState,
    room: &RoomName,
    entitlement: &Entitlement,
    as_host: Option<String>,
) -> Result<Role, MeetingRefusal> {
    let decision = entitlement.applicant.role(&entitlement.venue)?;
    let is_host = match decision {
        RoleDecision::Host => true,
        RoleDecision::Guest => false,
        RoleDecision::HostIfFirstOrReturning if !has_begun(state, room).await? => true,
        _ if entitlement.visitor.is_some() => has_attended(state, room, as_host.map(ParticipantIdentity::from)).await?,
        _ => is_present(state, room, as_host.map(ParticipantIdentity::from)).await?,
    };
    Ok(if is_host { Role::Host } else { Role::Guest })
}

/// Whether a join would make the user a viewer of a webinar.
pub(super) async fn joins_as_viewer(
    state: &HttpState,
    room: &RoomName,
    entitlement: &Entitlement,
    meeting: Option<&StoredMeeting>,
) -> bool {
    let is_prepared = meeting.is_some_and(|meeting| meeting.settings().is_webinar);
    webinar::will_be_viewer(state, room, Caller::default()).await.unwrap_or(is_prepared)
        && matches!(role(state, room, entitlement, None).await, Ok(Role::Guest))
}

/// The first participant of a meeting is its host. A meeting whose participants are in breakout rooms has begun before.
async fn has_begun(state: &HttpState, room: &RoomName) -> Result<bool, Refusal> {
    let rooms = state.rooms()?.list_rooms(vec![room.to_owned()]).await?;
    Ok(rooms.iter().any(|room| room.num_participants > 0) && !has_only_callers(state, room).await?
        || (!rooms.is_empty() && breakouts::are_open(state, room).await?))
}

/// A telephone cannot host, and callers often come early.
async fn has_only_callers(state: &HttpState, room: &RoomName) -> Result<bool, Refusal> {
    if !state.telephone.get().is_some_and(|telephone| telephone.has_calls_in(room)) {
        return Ok(false);
    }

    let list =
        state.services()?.rooms.call(room, RoomCall::Participants).await?.message::<lk::ListParticipantsResponse>();
    Ok(list.is_some_and(|list| list.participants.iter().all(|it| it.kind() != lk::participant_info::Kind::Standard)))
}

async fn is_present(
    state: &HttpState,
    room: &RoomName,
    identity: Option<ParticipantIdentity>,
) -> Result<bool, Refusal> {
    let Some(identity) = identity else { return Ok(false) };
    Ok(state.rooms()?.call(room, RoomCall::Participant { identity }).await?.is_done())
}

/// An application loads its frame anew, so its user has left before joining again.
async fn has_attended(
    state: &HttpState,
    room: &RoomName,
    identity: Option<ParticipantIdentity>,
) -> Result<bool, Refusal> {
    let report = recorded_report(state, room).await?;
    let mut people = report.iter().flat_map(|report| &report.participants);
    Ok(identity.is_some_and(|identity| people.any(|person| person.identity == identity)))
}
