//! `/agent`: WebSockets of LiveKit Agents' workers.

use super::door::{Permitted, RegisterAgent};
use super::refusal::Refusal;
use super::state::HttpState;
use axum::extract::State;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::response::Response;
use prost::Message as _;
use starling_agents::{Agents, Registration};
use starling_protocol::complexity::{check_json, check_protobuf};
use starling_protocol::frame::Encoding;
use starling_protocol::livekit::worker_message::Message as FromWorker;
use starling_protocol::livekit::{JobType, server_message};
use starling_protocol::{json, livekit as lk};
use starling_room_logic::{AgentKind, check_deployment};
use starling_runtime::clock::{calendar, now};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{interval, timeout};

/// Version of the workers' protocol.
const AGENT_PROTOCOL: i32 = 1;
/// Time for a worker's first message.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(10);
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Workers answer pings and report their load every 2.5 s. After this silence, the connection is lost.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// WebSocket of an agent worker. Needs the grant `agent`.
/// `/agent`.
pub(super) async fn connect(
    State(state): State<Arc<HttpState>>,
    Permitted { caller, .. }: Permitted<RegisterAgent>,
    upgrade: WebSocketUpgrade,
) -> Result<Response, Refusal> {
    let api_key = caller.claims.iss;
    let agents = state.services_after_start().await?.rooms.agents().clone();
    let server_info = lk::ServerInfo { agent_protocol: AGENT_PROTOCOL, ..agents.server_info() };
    let message_bytes = state.limits.get().agent_message_bytes();
    let upgrade = upgrade.max_message_size(message_bytes).max_frame_size(message_bytes);
    Ok(upgrade.on_upgrade(move |socket| async move {
        let socket = WorkerSocket { socket, encoding: Encoding::default() };
        socket.serve(&agents, api_key, server_info).await;
    }))
}

/// Connection to a worker.
struct WorkerSocket {
    socket: WebSocket,
    /// Encoding of the worker's last message, in which it also gets its messages.
    encoding: Encoding,
}

impl WorkerSocket {
    /// Registers the worker and exchanges messages until either side closes the connection.
    async fn serve(mut self, agents: &Agents, api_key: String, server_info: lk::ServerInfo) {
        let Ok(Some(request)) = timeout(REGISTER_TIMEOUT, self.receive_registration()).await else {
            return tracing::debug!("an agent worker did not register");
        };
        if let Err(error) = JobType::try_from(request.r#type) {
            return tracing::warn!(agent = request.agent_name, %error, "refused an agent worker with an unknown job type");
        }
        if let Err(error) = check_deployment(&request.deployment) {
            return tracing::warn!(agent = request.agent_name, %error, "refused an agent worker");
        }
        let Some(mut session) = agents.add_worker(registration(request, api_key)).await else { return };

        let worker_id = session.worker_id.clone();
        let response = lk::RegisterWorkerResponse { worker_id, server_info: Some(server_info), ..Default::default() };
        let response = lk::ServerMessage { message: Some(server_message::Message::Register(response)) };

        let mut ping = interval(PING_INTERVAL);
        let mut heard_at = now();
        let mut is_open = self.send(&response).await;
        while is_open {
            is_open = tokio::select! {
                message = session.messages.recv() => match message {
                    Some(message) => self.send(&message).await,
                    None => false,
                },
                frame = self.socket.recv() => {
                    heard_at = now();
                    match frame {
                        Some(Ok(frame)) => self.decode(&frame).is_ok_and(|message| {
                            message.into_iter().for_each(|message| session.handle(message));
                            true
                        }),
                        Some(Err(_)) | None => false,
                    }
                }
                _ = ping.tick() => {
                    now().duration_since(heard_at) < SILENCE_MAX && self.send_frame(Message::Ping(Vec::new().into())).await
                }
            };
        }
    }

    /// Answers pings until the worker registers. `None` after the connection has ended, or after any other message.
    async fn receive_registration(&mut self) -> Option<lk::RegisterWorkerRequest> {
        loop {
            let frame = self.socket.recv().await?.ok()?;
            let Some(message) = self.decode(&frame).ok()? else { continue };
            match message.message? {
                FromWorker::Register(request) => return Some(request),
                FromWorker::Ping(ping) => {
                    let pong = lk::WorkerPong { last_timestamp: ping.timestamp, timestamp: calendar().unix_ms };
                    let pong = lk::ServerMessage { message: Some(server_message::Message::Pong(pong)) };
                    self.send(&pong).await.then_some(())?;
                }
                _ => return None,
            }
        }
    }

    /// Decodes a frame. Pings and pongs have no message.
    fn decode(&mut self, frame: &Message) -> Result<Option<lk::WorkerMessage>, ()> {
        let unreadable =
            |error: &dyn std::fmt::Display| tracing::warn!(%error, "an agent worker sent an unreadable message");
        match frame {
            Message::Binary(bytes) => {
                self.encoding = Encoding::Binary;
                check_protobuf("livekit.WorkerMessage", bytes).map_err(|error| unreadable(&error))?;
                lk::WorkerMessage::decode(bytes.clone()).map(Some).map_err(|error| unreadable(&error))
            }
            Message::Text(text) => {
                self.encoding = Encoding::Text;
                check_json(text.as_bytes()).map_err(|error| unreadable(&error))?;
                json::from_str(text).map(Some).map_err(|error| unreadable(&error))
            }
            Message::Ping(_) | Message::Pong(_) => Ok(None),
            Message::Close(_) => Err(()),
        }
    }

    /// Returns whether the connection is still open.
    async fn send(&mut self, message: &lk::ServerMessage) -> bool {
        let frame = match self.encoding {
            Encoding::Binary => Message::Binary(message.encode_to_vec().into()),
            Encoding::Text => match json::to_string(message) {
                Ok(text) => Message::Text(text.into()),
                Err(_) => return false,
            },
        };
        self.send_frame(frame).await
    }

    /// A worker that does not read counts as lost, like one that is silent.
    async fn send_frame(&mut self, frame: Message) -> bool {
        timeout(SILENCE_MAX, self.socket.send(frame)).await.is_ok_and(|sent| sent.is_ok())
    }
}

fn registration(request: lk::RegisterWorkerRequest, api_key: String) -> Registration {
    let everything = lk::ParticipantPermission {
        can_subscribe: true,
        can_publish: true,
        can_publish_data: true,
        can_update_metadata: true,
        ..Default::default()
    };

    let kind = AgentKind {
        job_type: request.r#type,
        name: request.agent_name,
        namespace: request.namespace.unwrap_or_default(),
        deployment: request.deployment,
    };
    Registration { kind, permission: request.allowed_permissions.unwrap_or(everything), api_key }
}
