//! Live stream of the admin API: one WebSocket for each page. All pages share one regular request for the state of the
//! cluster.

use super::answer::COMMON;
use super::authentication::{Administrator, Monitor};
use super::body::{EventBody, LiveRoom, MemberBody, RoomCounts};
use super::live_feed::{Channel, ClusterState, Feed};
use super::live_health;
use super::queries::journal;
use super::titles::title_of;
use crate::http::refusal::Refusal;
use crate::http::state::{ClusterServices, HttpState};
use crate::http::{access, clock};
use axum::extract::State;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::http::Uri;
use axum::response::Response;
use serde_json::{Value, json};
use starling_cluster::member::MemberId;
use starling_room_logic::RoomsSnapshot;
use std::collections::BTreeMap;
use std::hash::RandomState;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::time::{interval, sleep, timeout};

/// Most open pages at one node.
const PAGES_MAX: usize = 256;
/// Shortest interval of the requests for the state while a page is open. A change of the members triggers one earlier.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Least pause after a request, as a multiple of its duration: a slow cluster spends at most a fifth of the time on
/// these requests.
const PAUSE_FACTOR: u32 = 4;
/// Interval of the messages that show a page that the node is alive.
const ALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// Number of those messages between two new tickets.
const MESSAGES_PER_TICKET: u64 = 60;
/// Time limit for a page to read a message.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest message of a page, bytes; pages have nothing to send.
const MESSAGE_BYTES_MAX: usize = 1_024;

/// An open page; it is counted until this is dropped.
struct OpenPage(Arc<HttpState>);

impl OpenPage {
    fn take(state: &Arc<HttpState>) -> Option<Self> {
        let live = &state.admin.live;
        let place = Self(Arc::clone(state));
        let pages = live.pages.fetch_add(1, Ordering::AcqRel);
        metrics::gauge!("starling_admin_pages").increment(1.0);
        live.page_opened.notify_one();
        (pages < PAGES_MAX).then_some(place)
    }
}

impl Drop for OpenPage {
    fn drop(&mut self) {
        self.0.admin.live.pages.fetch_sub(1, Ordering::AcqRel);
        metrics::gauge!("starling_admin_pages").decrement(1.0);
    }
}

/// Feed of changes, a WebSocket: a snapshot, followed by numbered changes. A page that sends the feed and the last number
/// it received gets only the changes it missed. Pages without a cookie send a ticket as the subprotocol `ticket.…`.
/// Monitors get pseudonyms for the rooms, and only events about nodes.
#[utoipa::path(get, path = "/live", tag = "look",
    params(("feed" = Option<String>, Query, description = "Feed of the last snapshot"),
        ("sequence" = Option<u64>, Query, description = "Number of the last change that was received")),
    responses((status = 101, description = "A WebSocket of JSON messages"), (status = "default", description = COMMON)))]
pub(super) async fn live(
    monitor: Monitor,
    State(state): State<Arc<HttpState>>,
    uri: Uri,
    upgrade: Result<WebSocketUpgrade, axum::extract::ws::rejection::WebSocketUpgradeRejection>,
) -> Result<Response, Refusal> {
    state.services()?;
    let Ok(upgrade) = upgrade else { return Err(Refusal::WebSocket) };
    let sees_content = monitor.sees_content();
    let Monitor(mut administrator) = monitor;
    administrator.begin_login(&state).await?;

    let query = access::query(&uri);
    let feed = query.get("feed").cloned().unwrap_or_default();
    let sequence = query.get("sequence").and_then(|text| text.parse().ok());
    let upgrade = upgrade.protocols(["starling.admin"]).max_message_size(MESSAGE_BYTES_MAX);
    Ok(upgrade.on_upgrade(move |socket| async move {
        let Some(_page) = OpenPage::take(&state) else { return };
        let live = &state.admin.live;
        let channel = if sees_content { &live.with_content } else { &live.health_only };
        // An error means that the page has closed.
        let _ = serve_page(&state, channel, administrator, socket, &feed, sequence).await;
    }))
}

/// Sends messages to one page until it closes, the node stops, or the login ends.
async fn serve_page(
    state: &Arc<HttpState>,
    channel: &Channel,
    administrator: Administrator,
    mut socket: WebSocket,
    feed: &str,
    sequence: Option<u64>,
) -> Result<(), axum::Error> {
    let mut changes = channel.changes.subscribe();
    let mut received = send_missed(channel, &mut socket, feed, sequence).await?;
    let mut alive = interval(ALIVE_INTERVAL);
    let mut messages = 0_u64;
    loop {
        tokio::select! {
            update = changes.recv() => match update {
                Ok(update) if update.sequence > received => {
                    received = update.sequence;
                    send(&mut socket, &update.text).await?;
                }
                Ok(_) => {}
                Err(broadcast::error::RecvError::Lagged(_)) => received = send_missed(channel, &mut socket, "", None).await?,
                Err(broadcast::error::RecvError::Closed) => return Ok(()),
            },
            _ = alive.tick() => {
                let now = clock::now_s();
                if let Some(reason) = reason_to_close(state, &administrator, now) {
                    let close = CloseFrame { code: 4_001, reason: reason.into() };
                    return socket.send(Message::Close(Some(close))).await;
                }
                if messages.is_multiple_of(MESSAGES_PER_TICKET) && let Some(ticket) = administrator.ticket(state, now) {
                    send(&mut socket, &json!({ "type": "ticket", "ticket": ticket }).to_string()).await?;
                }
                send(&mut socket, "{\"type\":\"alive\"}").await?;
                messages += 1;
            }
            message = socket.recv() => match message {
                Some(Ok(Message::Close(_))) | None => return Ok(()),
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(error),
            },
        }
    }
}

fn reason_to_close(state: &HttpState, administrator: &Administrator, now: i64) -> Option<&'static str> {
    if now >= administrator.until || administrator.current_role(state).ok() != Some(administrator.role) {
        Some("log in again")
    } else if state.services().is_err() {
        Some("node is stopping")
    } else {
        None
    }
}

/// Sends the changes that the page has missed, or a snapshot, and returns the number of the last change. Waits for the
/// first snapshot of the cluster.
async fn send_missed(
    channel: &Channel,
    socket: &mut WebSocket,
    name: &str,
    received: Option<u64>,
) -> Result<u64, axum::Error> {
    loop {
        let caught = channel.feed().as_ref().map(|feed| feed.catch_up(name, received));
        if let Some((sequence, missed)) = caught {
            for text in missed {
                send(socket, &text).await?;
            }
            return Ok(sequence);
        }
        sleep(Duration::from_millis(20)).await;
    }
}

async fn send(socket: &mut WebSocket, text: &str) -> Result<(), axum::Error> {
    timeout(SEND_TIMEOUT, socket.send(Message::text(text))).await.map_err(axum::Error::new)?
}

/// Requests the state of the cluster while a page is open; ends when the node stops.
pub(crate) async fn poll_cluster(state: Arc<HttpState>) {
    let mut last_events: BTreeMap<MemberId, u64> = BTreeMap::new();
    let mut rooms = Vec::new();
    let pseudonyms = RandomState::new();
    while let Ok(services) = state.services() {
        let live = &state.admin.live;
        if live.pages.load(Ordering::Acquire) == 0 {
            *live.with_content.feed() = None;
            *live.health_only.feed() = None;
            last_events.clear();
            // The timeout makes the loop notice that the node has stopped.
            let _ = timeout(ALIVE_INTERVAL, live.page_opened.notified()).await;
            continue;
        }

        let mut view = services.view.clone();
        view.mark_unchanged();
        let began = now();
        read_cluster(&state, services, &mut rooms, &mut last_events, &pseudonyms).await;

        let pause = POLL_INTERVAL.max(began.elapsed() * PAUSE_FACTOR);
        // A change of the members triggers the next request early, but with a short pause.
        tokio::select! {
            () = sleep(pause) => {}
            _ = view.changed() => sleep(POLL_INTERVAL / 5).await,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the duration is measured with the system clock")]
fn now() -> std::time::Instant {
    std::time::Instant::now()
}

/// Requests rooms and events from all members and adds them to the feeds.
async fn read_cluster(
    state: &HttpState,
    services: &ClusterServices,
    rooms: &mut Vec<RoomCounts>,
    last_events: &mut BTreeMap<MemberId, u64>,
    pseudonyms: &RandomState,
) {
    let view = Arc::clone(&services.view.borrow());
    let (overview, (entries, _)) =
        tokio::join!(services.rooms.cluster_rooms(), journal(&services.operator, &view, last_events, None));
    update_rooms(rooms, &overview);

    let listed = view.members.values().filter(|member| member.is_listed());
    let nodes = listed.map(|member| (member.id.node_id.to_string(), json!(MemberBody::of(member))));
    let audit = state.admin.audit.lock().clone();
    let title = |room: &str| title_of(state, room);
    let cluster = ClusterState {
        nodes: nodes.collect(),
        rooms: by_name_and_host(rooms, title),
        missing: overview.missing.iter().map(ToString::to_string).collect(),
        audit,
    };

    let health = ClusterState {
        nodes: cluster.nodes.clone(),
        rooms: by_name_and_host(&live_health::rooms(rooms, pseudonyms), |_| None),
        missing: cluster.missing.clone(),
        audit: live_health::audit(&cluster.audit),
    };

    let live = &state.admin.live;
    let new_feed = || {
        let number = live.feeds.fetch_add(1, Ordering::Relaxed);
        Feed::new(format!("{}/{number}", view.me), view.me.node_id.to_string())
    };
    let events = entries.iter().map(|entry| json!(EventBody::titled(entry, title))).collect();
    live.with_content.publish(cluster, events, new_feed);
    live.health_only.publish(health, entries.iter().filter_map(live_health::event).collect(), new_feed);
}

/// Replaces the rooms and subrooms. Those of a living node that did not answer stay unchanged.
fn update_rooms(rooms: &mut Vec<RoomCounts>, overview: &RoomsSnapshot) {
    rooms.retain(|room| overview.missing.iter().any(|node| room.host == node.as_str()));
    rooms.extend(overview.rooms.iter().map(RoomCounts::of));
}

fn by_name_and_host(rooms: &[RoomCounts], title_of: impl Fn(&str) -> Option<String>) -> BTreeMap<String, Value> {
    let rooms = LiveRoom::all(rooms, title_of).into_iter();
    rooms.map(|room| (format!("{}@{}", room.whole.name, room.whole.host), json!(room))).collect()
}
