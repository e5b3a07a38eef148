//! The join benchmark: time from opening the WebSocket until the primary peer connection is connected, against a
//! complete node.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::results::append;
use clap::{Args, ValueEnum};
use starling_chaos::bot::join_claims;
use starling_chaos::testbed::Server;
use starling_client::{Dialer, SignalConnection, candidate_of};
use starling_protocol::keys::Secret;
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use starling_protocol::token::sign;
use std::error::Error;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use str0m::change::SdpOffer;
use str0m::net::{Protocol, Receive};
use str0m::{Candidate, Event, Input, Output, Rtc};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, oneshot};

type Failure = Box<dyn Error + Send + Sync>;

/// Time limit of a join.
const TIMEOUT: Duration = Duration::from_secs(15);
/// LiveKit's `ping_interval`.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Pause between two joins, so that follow-up work of one join does not slow down the next.
const JOIN_PAUSE: Duration = Duration::from_millis(20);

/// Options of the join benchmark.
#[derive(Args)]
pub(crate) struct JoinArguments {
    /// URL of a running node as `ws://HOST:PORT`.
    #[arg(long, required_unless_present = "starling")]
    url: Option<String>,
    /// Binary of a node to start for the benchmark.
    #[arg(long, conflicts_with = "url")]
    starling: Option<PathBuf>,
    /// Number of joins, one after the other, into the same room.
    #[arg(long, default_value_t = 100)]
    count: usize,
    /// Client library: str0m needs little CPU; webrtc behaves like an application with the `webrtc` crate, and needs the feature `webrtc`.
    #[arg(long, value_enum, default_value_t = ClientKind::Str0m)]
    client: ClientKind,
    /// API key that signs the access tokens.
    #[arg(long, default_value = "devkey")]
    api_key: String,
    /// Secret of the API key.
    #[arg(long, default_value = "secret")]
    api_secret: String,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ClientKind {
    Str0m,
    #[cfg(feature = "webrtc")]
    Webrtc,
}

/// Runs all joins and prints the results.
pub(crate) fn run(arguments: &JoinArguments) -> Result<(), Box<dyn Error>> {
    str0m::crypto::from_feature_flags().install_process_default();
    let node = arguments.starling.as_deref().map(|binary| Server::starling(binary, &[])).transpose()?;
    let url = match (&node, &arguments.url) {
        (Some(node), _) => node.url.clone(),
        (None, Some(url)) => url.clone(),
        (None, None) => return Err("give --url or --starling".into()),
    };

    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut times = runtime.block_on(join_all(arguments, &url)).map_err(|error| error as Box<dyn Error>)?;
    times.sort_unstable();

    let percentile = |share: f64| {
        let rank = (times.len() as f64 * share).ceil() as usize;
        times.get(rank.saturating_sub(1)).copied().unwrap_or_default().as_secs_f64() * 1e3
    };
    let line = format!(
        "\nJoin, WebSocket opened → primary connection up, {} joins into one room with {:?} clients on this machine: \
         p50 {:.1} ms, p95 {:.1} ms, slowest {:.1} ms.",
        times.len(),
        arguments.client,
        percentile(0.5),
        percentile(0.95),
        percentile(1.0),
    );
    println!("{line}");
    append(arguments.output.as_deref(), &format!("{line}\n"))?;

    Ok(())
}

async fn join_all(arguments: &JoinArguments, url: &str) -> Result<Vec<Duration>, Failure> {
    let mut times = Vec::new();
    #[cfg(feature = "webrtc")]
    let mut clients = Vec::new();
    let mut participants = Vec::new();
    for index in 0..arguments.count {
        let claims = join_claims(&format!("bench-{index}"), "bench");
        let token = sign(&claims, &arguments.api_key, &Secret::new(&arguments.api_secret))?;
        match arguments.client {
            #[cfg(feature = "webrtc")]
            ClientKind::Webrtc => {
                let (client, time) = crate::webrtc_client::Client::join(url, &token).await?;
                times.push(time);
                clients.push(client);
            }
            ClientKind::Str0m => {
                let (time, participant) = join_once(url, &token).await?;
                times.push(time);
                participants.push(participant);
            }
        }

        tokio::time::sleep(JOIN_PAUSE).await;
    }

    #[cfg(feature = "webrtc")]
    for client in clients {
        client.leave().await?;
    }
    for participant in participants {
        participant.abort();
    }

    Ok(times)
}

pub(crate) type ParticipantTask = tokio::task::JoinHandle<Result<(), Failure>>;

/// Joins a room and returns the time it took. The participant stays until the returned task is aborted.
async fn join_once(url: &str, token: &str) -> Result<(Duration, ParticipantTask), Failure> {
    let start = Instant::now();
    let signalling = Dialer::default().join_with_two_peers(url, token).await?;
    let participant = connect(signalling, None).await?;
    Ok((start.elapsed(), participant))
}

/// Establishes the primary peer connection of a session. `updates` gets the session's participant updates.
pub(crate) async fn connect(
    signalling: SignalConnection,
    updates: Option<mpsc::UnboundedSender<proto::ParticipantUpdate>>,
) -> Result<ParticipantTask, Failure> {
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    let local = socket.local_addr()?;
    let mut rtc = Rtc::builder().build(Instant::now());
    rtc.add_local_candidate(Candidate::host(local, "udp")?);

    let (connected, connection) = oneshot::channel();
    let mut participant =
        tokio::spawn(Participant { signalling, socket, rtc, connected: Some(connected), updates }.run());
    tokio::select! {
        result = tokio::time::timeout(TIMEOUT, connection) => match result {
            Ok(Ok(())) => Ok(participant),
            Ok(Err(_)) => Err("participant ended before it was connected".into()),
            Err(_) => Err(format!("participant was not connected within {TIMEOUT:?}").into()),
        },
        ended = &mut participant => Err(ended?.err().unwrap_or_else(|| "node ended the participant's session".into())),
    }
}

struct Participant {
    signalling: SignalConnection,
    socket: UdpSocket,
    rtc: Rtc,
    connected: Option<oneshot::Sender<()>>,
    updates: Option<mpsc::UnboundedSender<proto::ParticipantUpdate>>,
}

impl Participant {
    async fn run(mut self) -> Result<(), Failure> {
        let mut ping = tokio::time::interval(PING_INTERVAL);
        let mut buffer = vec![0; 2048];
        let local = self.socket.local_addr()?;
        loop {
            let due = self.drain().await?;
            tokio::select! {
                message = self.signalling.receive() => {
                    if self.handle_signal(message?).await? {
                        return Ok(());
                    }
                }
                received = self.socket.recv_from(&mut buffer) => {
                    let (length, source) = received?;
                    if let Ok(contents) = buffer[..length].try_into() {
                        let receive = Receive { proto: Protocol::Udp, source, destination: local, contents };
                        self.rtc.handle_input(Input::Receive(Instant::now(), receive))?;
                    }
                }
                () = tokio::time::sleep_until(due.into()) => self.rtc.handle_input(Input::Timeout(Instant::now()))?,
                _ = ping.tick() => {
                    self.signalling.send(signal_request::Message::PingReq(proto::Ping::default())).await?;
                }
            }
        }
    }

    async fn drain(&mut self) -> Result<Instant, Failure> {
        loop {
            match self.rtc.poll_output()? {
                Output::Timeout(due) => return Ok(due),
                Output::Transmit(transmit) => {
                    self.socket.send_to(&transmit.contents, transmit.destination).await?;
                }
                Output::Event(Event::Connected) => {
                    if let Some(connected) = self.connected.take() {
                        // Sending fails if the join has timed out.
                        let _ = connected.send(());
                    }
                }
                Output::Event(_) => {}
            }
        }
    }

    /// Handles a signalling message. Returns true when the node ends the session.
    async fn handle_signal(&mut self, message: signal_response::Message) -> Result<bool, Failure> {
        match message {
            signal_response::Message::Offer(offer) => {
                // Make str0m start the DTLS handshake as browsers and SDKs do; with `actpass` it may wait for the node
                // instead.
                let offered = offer.sdp.replace("a=setup:actpass", "a=setup:passive");
                let answer = self.rtc.sdp_api().accept_offer(SdpOffer::from_sdp_string(&offered)?)?;
                let answer = proto::SessionDescription {
                    r#type: "answer".into(),
                    sdp: answer.to_sdp_string(),
                    id: offer.id,
                    ..Default::default()
                };
                self.signalling.send(signal_request::Message::Answer(answer)).await?;
                self.rtc.handle_input(Input::Timeout(Instant::now()))?;
            }
            signal_response::Message::Trickle(trickle) => {
                if let Some(line) = candidate_of(&trickle)
                    && let Ok(candidate) = Candidate::from_sdp_string(&line)
                {
                    self.rtc.add_remote_candidate(candidate);
                    self.rtc.handle_input(Input::Timeout(Instant::now()))?;
                }
            }
            signal_response::Message::Update(update) => {
                if let Some(updates) = &self.updates {
                    updates.send(update)?;
                }
            }
            signal_response::Message::Leave(_) => return Ok(true),
            _ => {}
        }

        Ok(false)
    }
}
