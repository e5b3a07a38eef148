//! An application that asks all nodes for rooms and participants throughout a run.

use super::http_client::{HttpError, call_room_service};
use crate::bot::Clock;
use crate::history::{ApiAnswers, MissingAnswer};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

/// Interval between two requests.
const INTERVAL: Duration = Duration::from_millis(50);
/// Timeout of a request: longer than a node waits for a room.
const TIMEOUT: Duration = Duration::from_secs(12);
/// The requests, in rotation; `ListRooms` with and without a name.
const METHODS: [(&str, bool); 4] =
    [("ListRooms", false), ("ListRooms", true), ("ListParticipants", true), ("GetParticipant", true)];

/// A running poller.
#[derive(Debug)]
pub struct ApiPoller {
    task: JoinHandle<()>,
    answers: Arc<Mutex<ApiAnswers>>,
}

impl ApiPoller {
    /// Starts to ask for these participants, each with its room, through these nodes, each with its name and address.
    #[must_use]
    pub fn start(clock: Clock, nodes: Vec<(String, String)>, participants: Vec<(String, String)>) -> Self {
        let answers = Arc::<Mutex<ApiAnswers>>::default();
        Self { task: tokio::spawn(poll(clock, nodes, participants, Arc::clone(&answers))), answers }
    }

    /// Ends all requests, and returns the answers so far.
    #[must_use]
    pub fn stop(self) -> ApiAnswers {
        self.task.abort();
        self.answers.lock().clone()
    }
}

async fn poll(
    clock: Clock,
    nodes: Vec<(String, String)>,
    participants: Vec<(String, String)>,
    answers: Arc<Mutex<ApiAnswers>>,
) {
    let mut requests = JoinSet::new();
    for (room, identity) in participants.iter().cycle() {
        for ((node, address), (method, has_name)) in nodes.iter().flat_map(|node| METHODS.map(|it| (node, it))) {
            let room = room.clone();
            let identity = identity.clone();
            let node = node.clone();
            let address = address.clone();
            let answers = Arc::clone(&answers);

            requests.spawn(async move {
                let names = if has_name { vec![&room] } else { Vec::new() };
                let body = json!({ "room": room, "identity": identity, "names": names });
                let from_ms = clock.now_ms();
                let response = call_room_service(&address, method, &body, TIMEOUT).await;

                let mut answers = answers.lock();
                match is_found(response, &room, &identity) {
                    Some(true) => answers.found += 1,
                    Some(false) => {
                        let method = method.into();
                        let to_ms = clock.now_ms();
                        answers.missing.push(MissingAnswer { method, node, room, identity, from_ms, to_ms });
                    }
                    None => answers.unavailable += 1,
                }
            });

            while requests.try_join_next().is_some() {}
            sleep(INTERVAL).await;
        }
    }
}

/// Whether the response has the room or the participant; `None` if the node failed to answer.
fn is_found(response: Result<Value, HttpError>, room: &str, identity: &str) -> Option<bool> {
    match response {
        Ok(answer) => Some(match (answer["rooms"].as_array(), answer["participants"].as_array()) {
            (Some(rooms), _) => rooms.iter().any(|it| it["name"] == room),
            (_, Some(participants)) => participants.iter().any(|it| it["identity"] == identity),
            _ => answer["identity"] == identity,
        }),
        Err(HttpError::Status { status: 404, .. }) => Some(false),
        Err(_) => None,
    }
}
