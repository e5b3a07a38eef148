//! Tests of the HTTP routes over loopback, with a fake of the rooms.

mod admin;
mod admin_changes;
mod admin_titles;
mod development;
mod egress;
mod fake_node;
mod fake_rooms;
mod fields;
mod files;
mod meetings;
mod pages;
mod proxies;
mod ready;
mod resume_prompt;
mod room_service;
mod sessions;
mod stored_meetings;
mod validate;
mod websocket_handoff;

use super::*;
use crate::config::Config;
use crate::room_backend::RoomBackend;
use fake_rooms::FakeRooms;
use futures_util::{SinkExt, StreamExt};
use prost::Message as _;
use serde_json::json;
use starling_cluster::SingleNode;
use starling_cluster::member::{BootId, Capacity, Load, MemberId, NodeId, NodeMetadata, Role};
use starling_cluster::messaging::ClusterHandle;
use starling_media::worker::MediaPlane;
use starling_protocol::keys::{KeyRing, Secret};
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants, sign};
use starling_runtime::service::Routes;
use starling_storage::{Storage, StorageConfig};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Error as WebSocketError, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

type Client = WebSocketStream<MaybeTlsStream<TcpStream>>;

const JSON: &str = "Content-Type: application/json\r\n";

fn pong(value: i64) -> lk::SignalResponse {
    lk::SignalResponse { message: Some(lk::signal_response::Message::Pong(value)) }
}

/// Authorization header of an administrator.
fn bearer(role: &str) -> String {
    let claims = Claims { admin: role.into(), exp: clock::now_s() + 60, ..Claims::default() };
    format!("Authorization: Bearer {}\r\n", sign(&claims, "devkey", &Secret::new("secret")).expect("token"))
}

struct Server {
    address: SocketAddr,
    rooms: Arc<FakeRooms>,
    state: Arc<HttpState>,
    _stop: watch::Sender<listen::ServerPhase>,
    _meetings: tokio::task::JoinSet<()>,
}

async fn server(change: impl FnOnce(&mut Config)) -> Server {
    let mut config = Config { keys: KeyRing::single("devkey", "secret"), ..Config::default() };
    change(&mut config);
    let rooms = Arc::new(FakeRooms::default());
    let (media, _) = MediaPlane::without_workers(1);
    let (state, _) = HttpState::new(&config, media, None);
    start_serving(&state, &rooms, Arc::new(alone()));
    serve(state, rooms).await
}

fn start_serving(state: &HttpState, rooms: &Arc<FakeRooms>, cluster: Arc<dyn ClusterHandle>) {
    state.start_serving(Arc::clone(rooms) as Arc<dyn RoomBackend>, cluster, fake_node::routes(rooms));
}

async fn serve(state: Arc<HttpState>, rooms: Arc<FakeRooms>) -> Server {
    let cluster: Arc<dyn ClusterHandle> = Arc::new(alone());
    let config = StorageConfig::default();
    let storage = Arc::new(Storage::open(config).expect("storage"));
    let mut meetings = tokio::task::JoinSet::new();
    let routes = &mut Routes::default();
    state.start_meetings(&cluster, &storage, routes, &mut meetings);
    state.start_logins(&cluster, &storage, routes, &mut meetings);
    meetings.spawn(Arc::clone(&state.audit_trail).start(cluster, &storage, routes));

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
    let address = listener.local_addr().expect("address");
    let (stop, stopped) = watch::channel(listen::ServerPhase::Open);
    let service = listen::Service::http(router(Arc::clone(&state)));
    tokio::spawn(listen::serve(listener, service, listen::ConnectionLimits::default(), stopped));
    Server { address, rooms, state, _stop: stop, _meetings: meetings }
}

/// A cluster with a single node.
fn alone() -> SingleNode {
    let now_ms = 1_700_000_000_000;
    SingleNode::new(NodeMetadata {
        region: "eu".into(),
        version: "0.1.0".into(),
        roles: [Role::Room, Role::Record].into(),
        capacity: Capacity { cpu_millicores: 2_000, egress_mbps: 1_000 },
        load: Load { rooms: 4, ..Load::default() },
        http: "http://127.0.0.1:7880".into(),
        ..NodeMetadata::new(MemberId {
            node_id: NodeId::try_from("one".to_owned()).expect("node id"),
            boot_id: BootId::after(None, now_ms),
        })
    })
}

impl Server {
    /// Sends one request; returns the status, the head in lower case and the body.
    async fn ask(&self, method: &str, path: &str, headers: &str, body: &str) -> (u16, String, String) {
        let (status, head, body) = self.ask_exactly(method, path, headers, body).await;
        (status, head.to_ascii_lowercase(), body)
    }

    async fn ask_exactly(&self, method: &str, path: &str, headers: &str, body: &str) -> (u16, String, String) {
        let (head, body) = self.ask_bytes(method, path, headers, body).await;
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("status");
        (status, head, String::from_utf8(body).expect("text"))
    }

    async fn ask_bytes(&self, method: &str, path: &str, headers: &str, body: &str) -> (String, Vec<u8>) {
        let mut stream = TcpStream::connect(self.address).await.expect("connection");
        let length = body.len();
        let host = if headers.starts_with("Host: ") { "" } else { "Host: node:7880\r\n" };
        let request = format!(
            "{method} {path} HTTP/1.1\r\n{host}Connection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
        );
        stream.write_all(request.as_bytes()).await.expect("request");

        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("answer");
        let end = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("head and body");
        (String::from_utf8_lossy(&answer[..end]).into_owned(), answer.split_off(end + 4))
    }

    async fn get(&self, path: &str, headers: &str) -> (u16, String) {
        let (status, _, body) = self.ask("GET", path, headers, "").await;
        (status, body)
    }

    async fn connect(&self, path_and_query: &str) -> Result<Client, WebSocketError> {
        connect_async(format!("ws://{}{path_and_query}", self.address)).await.map(|(client, _)| client)
    }

    /// A client that has received its first response.
    async fn joined(&self) -> Client {
        let token = token(&good());
        let mut client = self.connect(&format!("/rtc?access_token={token}")).await.expect("session");
        assert_eq!(response(&mut client).await, pong(1));
        client
    }
}

async fn response(client: &mut Client) -> lk::SignalResponse {
    match client.next().await.expect("a frame").expect("a good frame") {
        Message::Binary(bytes) => lk::SignalResponse::decode(bytes).expect("protobuf"),
        other => panic!("{other:?}"),
    }
}

async fn close_code(client: &mut Client) -> (CloseCode, String) {
    loop {
        match client.next().await.expect("a frame").expect("a good frame") {
            Message::Close(Some(frame)) => return (frame.code, frame.reason.to_string()),
            Message::Binary(_) | Message::Ping(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

fn good() -> Claims {
    Claims {
        sub: "alice".into(),
        exp: clock::now_s() + 600,
        video: VideoGrants { room_join: true, room: "r".into(), ..VideoGrants::default() },
        ..Claims::default()
    }
}

fn token(claims: &Claims) -> String {
    sign(claims, "devkey", &Secret::new("secret")).expect("token")
}

fn changed(change: impl FnOnce(&mut Claims)) -> String {
    let mut claims = good();
    change(&mut claims);
    token(&claims)
}
