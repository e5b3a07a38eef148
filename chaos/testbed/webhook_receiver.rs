//! An application's receiver of webhooks.

use crate::bot::Clock;
use crate::history::Webhook;
use axum::http::StatusCode;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

/// Chooses the status of the answer to an event, and the time that the answer takes.
pub type Behaviour = fn(&Webhook) -> (u16, Duration);

#[derive(Debug)]
struct State {
    behaviour: Behaviour,
    accepted: Vec<Webhook>,
    refused: usize,
}

/// A running receiver, which accepts every event at first.
#[derive(Debug)]
pub struct WebhookReceiver {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    task: JoinHandle<()>,
}

impl WebhookReceiver {
    /// Accepts every event at once.
    pub const UP: Behaviour = |_| (200, Duration::ZERO);
    /// Refuses every event.
    pub const DOWN: Behaviour = |_| (503, Duration::ZERO);

    pub(super) fn start(clock: Clock, ip: Ipv4Addr) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind((ip, 0))?;
        listener.set_nonblocking(true)?;
        let listener = TcpListener::from_std(listener)?;
        let address = listener.local_addr()?;

        let state = Arc::new(Mutex::new(State { behaviour: Self::UP, accepted: Vec::new(), refused: 0 }));
        let shared = Arc::clone(&state);
        let routes = axum::Router::new().fallback(async move |body: String| receive(&shared, clock, &body).await);
        let task = tokio::spawn(async move { drop(axum::serve(listener, routes).await) });
        Ok(Self { address, state, task })
    }

    /// The settings with which a node sends its webhooks here.
    pub(super) fn settings(&self) -> [String; 2] {
        [format!("webhook.urls={}", json!([format!("http://{}/", self.address)])), "webhook.api_key=devkey".to_owned()]
    }

    /// Changes the answers to later requests.
    pub fn behave(&self, behaviour: Behaviour) {
        self.state.lock().behaviour = behaviour;
    }

    /// The events that were answered with status 200, in the order of their arrival.
    #[must_use]
    pub fn accepted(&self) -> Vec<Webhook> {
        self.state.lock().accepted.clone()
    }

    /// Number of the other requests.
    #[must_use]
    pub fn refused(&self) -> usize {
        self.state.lock().refused
    }
}

impl Drop for WebhookReceiver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn receive(state: &Mutex<State>, clock: Clock, body: &str) -> StatusCode {
    let Ok(event) = serde_json::from_str::<Value>(body) else { return StatusCode::BAD_REQUEST };
    let text = super::node::text;
    let webhook = Webhook {
        at_ms: clock.now_ms(),
        id: text(&event["id"]),
        event: text(&event["event"]),
        room: text(&event["room"]["name"]),
        room_sid: text(&event["room"]["sid"]),
        participant_sid: text(&event["participant"]["sid"]),
    };

    let (status, takes) = (state.lock().behaviour)(&webhook);
    match status {
        200 => state.lock().accepted.push(webhook),
        _ => state.lock().refused += 1,
    }

    tokio::time::sleep(takes).await;
    StatusCode::from_u16(status).unwrap_or_default()
}
