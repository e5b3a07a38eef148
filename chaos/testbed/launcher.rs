//! Starts server processes for the testbed and the benchmarks: nodes and, for comparison, LiveKit's server.
#![expect(clippy::disallowed_methods, reason = "starting another process takes real time")]

use super::platform::Ports;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Time limit for the start of a server.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Time between two checks whether a server has started.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Ports {
    /// Unused ports on loopback.
    pub(super) fn free() -> io::Result<Self> {
        // All sockets stay open until every port is known; otherwise two ports could be the same.
        // Outgoing connections get ports from 32768 on, and could take one before its node has opened it.
        let anywhere = || (0..100).map(|_| SocketAddr::from(([127, 0, 0, 1], rand::random_range(20_000..32_768))));
        let bind = || TcpListener::bind(&*anywhere().collect::<Vec<_>>());
        let http = bind()?;
        let cluster = bind()?;
        let tcp = bind()?;
        let udp = UdpSocket::bind("127.0.0.1:0")?;
        let [http, cluster, tcp] = [http.local_addr()?, cluster.local_addr()?, tcp.local_addr()?].map(|at| at.port());

        Ok(Self { ip: "127.0.0.1".into(), http, cluster, udp: udp.local_addr()?.port(), tcp })
    }

    /// Flags of a development node that serves clients on these ports.
    fn flags(&self) -> [String; 4] {
        let Self { http, udp, tcp, .. } = self;
        ["--dev".into(), format!("--port={http}"), format!("--udp-port={udp}"), format!("--set=rtc.tcp_port={tcp}")]
    }
}

/// A process that is killed when this value is dropped.
#[derive(Debug)]
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        // Killing fails if the process has already ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A single server on loopback with the development key, which is killed when this value is dropped.
#[derive(Debug)]
pub struct Server {
    process: Process,
    /// `ws://HOST:PORT`.
    pub url: String,
}

impl Server {
    /// Starts a node without media over TCP, and waits until it accepts sessions.
    ///
    /// # Errors
    /// If no port is free, or the node does not start.
    pub fn starling(binary: &Path, arguments: &[&str]) -> io::Result<Self> {
        let ports = Ports { tcp: 0, ..Ports::free()? };
        let file = std::env::temp_dir().join(format!("starling-ports-{}-{}.json", std::process::id(), ports.http));
        let mut command = Command::new(binary);
        command.args(ports.flags()).arg("--ports-file").arg(&file).args(arguments);
        // The node writes the file when it is ready.
        Self::start(&mut command, &ports, || std::fs::remove_file(&file).is_ok())
    }

    /// Starts LiveKit's server, and waits until it accepts connections.
    ///
    /// # Errors
    /// If no port is free, or the server does not start.
    pub fn livekit(binary: &Path) -> io::Result<Self> {
        let ports @ Ports { http, udp, tcp, .. } = &Ports::free()?;
        let rtc = format!(
            "{{udp_port: {udp}, tcp_port: {tcp}, node_ip: 127.0.0.1, use_external_ip: false, enable_loopback_candidate: true}}"
        );
        let configuration = format!("port: {http}\nrtc: {rtc}\nlogging: {{level: warn}}\n");
        let mut command = Command::new(binary);
        command.args(["--dev", "--bind=127.0.0.1", "--config-body", &configuration]).stderr(Stdio::null());
        Self::start(&mut command, ports, || TcpStream::connect(("127.0.0.1", *http)).is_ok())
    }

    fn start(command: &mut Command, ports: &Ports, is_ready: impl Fn() -> bool) -> io::Result<Self> {
        let mut process = Process(command.stdout(Stdio::null()).spawn()?);
        let start = Instant::now();
        let binary = command.get_program().display();
        while !is_ready() {
            if let Some(status) = process.0.try_wait()? {
                return Err(io::Error::other(format!("{binary} ended with {status} before it was ready")));
            }
            if start.elapsed() > TIMEOUT {
                return Err(io::Error::other(format!("{binary} was not ready within {TIMEOUT:?}")));
            }
            std::thread::sleep(POLL_INTERVAL);
        }

        Ok(Self { process, url: format!("ws://{}:{}", ports.ip, ports.http) })
    }

    /// Process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }
}
