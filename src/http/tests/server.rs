//! A node on loopback, and the requests of its clients.

use super::*;
use crate::Node;
use crate::config::PortRange;
use starling_cluster::key::{ClusterKey, ClusterKeys};
use starling_media::worker::MediaPlane;
use starling_node::Rooms;
use starling_objects::{Content, Entry};
use starling_runtime::journal::{EventFacts, EventKind};
use starling_runtime::service::Routes;
use std::net::SocketAddr;
use std::path::PathBuf;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::watch;

pub(super) struct Server {
    pub(super) address: SocketAddr,
    pub(super) state: Arc<HttpState>,
    node: Node,
    /// The HTTP server of a [`starting`] node.
    _early: Option<watch::Sender<listen::ServerPhase>>,
    folder: PathBuf,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn config(change: impl FnOnce(&mut Config)) -> Config {
    let folder = std::env::temp_dir().join(format!("starling-http-{:016x}", rand::random::<u64>()));
    let mut config = Config {
        node_id: "one".into(),
        port: 0,
        bind_addresses: vec!["127.0.0.1".into()],
        data_dir: folder.display().to_string(),
        keys: KeyRing::single("devkey", "secret"),
        ..Config::default()
    };

    config.rtc.ips.includes = vec!["127.0.0.0/8".into()];
    config.rtc.tcp_port = 0;
    config.rtc.udp_port = PortRange { first: 0, last: 0 };
    config.rtc.workers = 2;
    config.cluster.bind = "127.0.0.1".into();
    config.cluster.port = 0;
    change(&mut config);
    config
}

/// The node `one`, without a cluster.
pub(super) async fn server(change: impl FnOnce(&mut Config)) -> Server {
    let config = config(change);
    let folder = config.data_dir.clone().into();
    let node = Node::start(config).await.expect("a node");
    Server { address: node.http_addresses()[0], state: Arc::clone(&node.state), node, _early: None, folder }
}

/// The cluster of `one` and `two`. Only `two` hosts rooms.
pub(super) async fn pair() -> (Server, Server) {
    let key = Secret::new(ClusterKeys::only(ClusterKey::generate().expect("a key")).format());
    let one = server(|config| {
        config.cluster.key = key.clone();
        config.roles.clear();
    })
    .await;

    let two = server(|config| {
        config.node_id = "two".into();
        config.cluster.key = key;
        config.cluster.seeds = vec![one.node.cluster_address().expect("a cluster port").to_string()];
    })
    .await;

    let mut view = one.rooms().view();
    view.wait_for(|view| view.living().any(|member| member.takes_rooms())).await.expect("a view");
    (one, two)
}

/// A node that has opened its port, but not joined its cluster. The function completes its start.
pub(super) async fn starting(change: impl Fn(&mut Config)) -> (Server, impl FnOnce()) {
    let mut server = server(&change).await;
    let rooms = server.rooms().clone();
    let (state, _) = HttpState::new(&config(change), MediaPlane::without_workers(1).0, None);

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
    let (stop, stopped) = watch::channel(listen::ServerPhase::Open);
    server.address = listener.local_addr().expect("address");
    server.state = Arc::clone(&state);
    server._early = Some(stop);
    let service = listen::Service::http(router(Arc::clone(&state)));
    tokio::spawn(listen::serve(listener, service, listen::ConnectionLimits::default(), stopped));

    (server, move || state.start_serving(rooms, Routes::default().finish().expect("no routes")))
}

impl Server {
    pub(super) fn rooms(&self) -> &Rooms {
        self.state.rooms().expect("the node serves")
    }

    /// Sends one request; returns the status, the head in lower case and the body.
    pub(super) async fn ask(&self, method: &str, path: &str, headers: &str, body: &str) -> (u16, String, String) {
        let (status, head, body) = self.ask_exactly(method, path, headers, body).await;
        (status, head.to_ascii_lowercase(), body)
    }

    pub(super) async fn ask_exactly(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> (u16, String, String) {
        let (head, body) = self.ask_bytes(method, path, headers, body).await;
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("status");
        (status, head, String::from_utf8(body).expect("text"))
    }

    pub(super) async fn ask_bytes(&self, method: &str, path: &str, headers: &str, body: &str) -> (String, Vec<u8>) {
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

    pub(super) async fn get(&self, path: &str, headers: &str) -> (u16, String) {
        let (status, _, body) = self.ask("GET", path, headers, "").await;
        (status, body)
    }

    pub(super) async fn connect(&self, path_and_query: &str) -> Result<Client, WebSocketError> {
        connect_async(format!("ws://{}{path_and_query}", self.address)).await.map(|(client, _)| client)
    }

    /// `alice` in the room `r`.
    pub(super) async fn joined(&self) -> Client {
        self.join(&good(), "").await.0
    }

    /// A client and its join response.
    pub(super) async fn join(&self, claims: &Claims, query: &str) -> (Client, lk::JoinResponse) {
        let mut client = self.connect(&format!("/rtc?access_token={}{query}", token(claims))).await.expect("session");
        match response(&mut client).await.message {
            Some(lk::signal_response::Message::Join(join)) => (client, join),
            other => panic!("{other:?}"),
        }
    }

    /// Creates a room without participants.
    pub(super) async fn open_room(&self, name: &str) {
        let request = lk::CreateRoomRequest { name: name.into(), ..Default::default() };
        self.rooms().create_room(request).await.expect("a room");
    }

    /// Stores the finished recording `EG_oldoldoldold` of the room `r`, whose file has the bytes `0123456789`.
    pub(super) async fn store_recording(&self) {
        let file = lk::FileInfo { filename: "old.mp4".into(), size: 10, ..Default::default() };
        let info = lk::EgressInfo {
            egress_id: "EG_oldoldoldold".into(),
            room_name: "r".into(),
            status: lk::EgressStatus::EgressComplete.into(),
            started_at: (clock::now_s() - 60) * 1_000_000_000,
            ended_at: clock::now_s() * 1_000_000_000,
            updated_at: clock::now_s() * 1_000_000_000,
            file_results: vec![file],
            ..Default::default()
        };

        let mut bytes = futures_util::stream::iter([Ok(bytes::Bytes::from_static(b"0123456789"))]);
        let mut entry = Entry::of_recording(&info);
        entry.content = Some(Content { version: entry.about.version, bytes: 10, checksum: None, erasures: 0 });
        self.rooms().objects().restore(entry, &mut bytes).await.expect("a stored file");
    }

    /// The facts of the operators' changes in the journal.
    pub(super) fn changes(&self) -> Vec<EventFacts> {
        let entries = self.rooms().journal().after(0, None).into_iter();
        entries.filter(|entry| entry.kind == EventKind::Ordered).map(|entry| entry.facts).collect()
    }
}
