//! Sockets, clock and reconnects of a bot: one UDP socket and one WebSocket at a time. Reconnects follow the Rust
//! SDK: at once, then after 0.3 s, doubling up to 7 s; after ten attempts the bot joins again.
#![expect(clippy::disallowed_methods, reason = "it reads the clock for the client, which has none")]

use super::bot_log::{BotEvent, BotLog};
use super::client::{BotOptions, Client, Counts, LeaveAction};
use super::context::BotContext;
use super::signal_connection::{SignalConnection, SignalError};
use starling_protocol::livekit::JoinRequest;
use starling_protocol::livekit::signal_response::Message as Response;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::oneshot;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// Interval of the timers, and so of published packets.
const TICK: Duration = Duration::from_millis(20);
/// The same for a bot without tracks. At the shorter interval, a thousand listeners would take half of a core.
const LISTENER_TICK: Duration = Duration::from_millis(100);
/// Timeout for a WebSocket and its first message: a load balancer closes connections to a dead node sooner than TCP
/// does.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Attempts to resume before a bot joins again.
const ATTEMPTS_MAX: u32 = 10;
/// Delay before the second attempt, and the longest delay.
const FIRST_DELAY: Duration = Duration::from_millis(300);
const DELAY_MAX: Duration = Duration::from_secs(7);
/// Delay before a new session after the server ended one.
const ENDED_DELAY: Duration = Duration::from_secs(1);
/// Datagrams that are read in one turn.
const DATAGRAMS_MAX: usize = 64;
/// Longest datagram, bytes.
const DATAGRAM_BYTES: usize = 2_048;

type ConnectResult = Result<(SignalConnection, Response), SignalError>;

/// State of the WebSocket.
enum Signal {
    Open(Box<SignalConnection>),
    Connecting(Pin<Box<dyn Future<Output = ConnectResult> + Send>>),
}

enum SignalEvent {
    Received(Result<Response, SignalError>),
    ConnectResult(ConnectResult),
}

impl Signal {
    async fn next(&mut self) -> SignalEvent {
        match self {
            Self::Open(connection) => SignalEvent::Received(connection.receive().await),
            Self::Connecting(connecting) => SignalEvent::ConnectResult(connecting.await),
        }
    }
}

/// Running bot.
struct Session {
    context: Arc<BotContext>,
    log: Arc<Mutex<BotLog>>,
    options: BotOptions,
    client: Client,
    signal: Signal,
    /// Node that the WebSocket leads to.
    node: String,
    /// Time at which the last WebSocket was lost, or the bot started; and failed attempts since then.
    disconnected_at: Instant,
    attempts: u32,
    next_chat_at: Instant,
}

/// Runs a bot until `leave` is signaled.
pub(super) async fn run_bot(
    options: BotOptions,
    context: Arc<BotContext>,
    log: Arc<Mutex<BotLog>>,
    mut leave: oneshot::Receiver<()>,
) {
    let Ok(socket) = UdpSocket::bind("0.0.0.0:0").await else { return };
    let mut ticks = interval(if options.tracks.is_empty() { LISTENER_TICK } else { TICK });
    let mut session = Session::new(options, context, log);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut buffer = [0; DATAGRAM_BYTES];
    loop {
        tokio::select! {
            event = session.signal.next() => session.on_signal(event),
            _ = socket.readable() => session.receive(&socket, &mut buffer),
            _ = ticks.tick() => session.tick(&socket),
            _ = &mut leave => break,
        }
        session.flush(&socket).await;
    }
    let now_ms = session.context.clock.ms(Instant::now());
    {
        let mut log = session.log();
        log.is_joined = false;
        log.note(now_ms, BotEvent::Left);
    }
    if let Signal::Open(connection) = session.signal {
        // Without the message the node notices the closed WebSocket.
        let _ = timeout(ATTEMPT_TIMEOUT, connection.leave()).await;
    }
}

impl Session {
    fn new(options: BotOptions, context: Arc<BotContext>, log: Arc<Mutex<BotLog>>) -> Self {
        let now = Instant::now();
        let client = Client::new(options.clone(), Arc::clone(&context.identity), Counts::default());
        let signal = Signal::Connecting(Box::pin(std::future::pending()));
        let next_chat_at = now + chat_interval(&context, &options).mul_f64(rand::random());
        let mut session = Self {
            context,
            log,
            options,
            client,
            signal,
            node: String::new(),
            disconnected_at: now,
            attempts: 0,
            next_chat_at,
        };
        session.open(Duration::ZERO);
        session
    }

    fn log(&self) -> MutexGuard<'_, BotLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, event: BotEvent) {
        self.log().note(self.context.clock.ms(Instant::now()), event);
    }

    /// Opens a WebSocket to the next node after a delay.
    fn open(&mut self, delay: Duration) {
        let is_new = self.client.sid().is_empty();
        let request = if is_new { self.client.join_request() } else { self.client.resume_request() };
        let (node, url) = self.context.load_balancer.next();
        self.node = node;
        let token = self.context.token(&self.options);
        self.signal = Signal::Connecting(Box::pin(async move {
            sleep(delay).await;
            timeout(ATTEMPT_TIMEOUT, connect(&url, &token, &request)).await.unwrap_or(Err(SignalError::Closed))
        }));
    }

    fn on_signal(&mut self, event: SignalEvent) {
        match event {
            SignalEvent::Received(Ok(message)) => self.handle_message(message),
            SignalEvent::Received(Err(error)) => self.resume(&error.to_string()),
            SignalEvent::ConnectResult(Ok((mut connection, first))) => {
                connection.update_bytes_max = self.context.update_bytes_max;
                self.signal = Signal::Open(Box::new(connection));
                self.client.signal_opened(Instant::now());
                self.log_join(&first);
                self.handle_message(first);
            }
            SignalEvent::ConnectResult(Err(error)) => self.connect_failed(&error),
        }
    }

    /// Logs a join or resume when the node confirms it with the first message.
    fn log_join(&mut self, first: &Response) {
        let (node, took) = (self.node.clone(), self.disconnected_at.elapsed());
        let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        let event = match first {
            Response::Join(join) => BotEvent::Joined {
                sid: join.participant.as_ref().map(|own| own.sid.clone()).unwrap_or_default(),
                room_sid: join.room.as_ref().map(|room| room.sid.clone()).unwrap_or_default(),
                node,
                took_ms,
            },
            Response::Reconnect(_) => BotEvent::Resumed { node, took_ms },
            _ => return,
        };
        self.attempts = 0;
        self.log().is_joined = true;
        self.note(event);
    }

    fn handle_message(&mut self, message: Response) {
        let now = Instant::now();
        let now_ms = self.context.clock.ms(now);
        let log = Arc::clone(&self.log);
        let mut log = log.lock().unwrap_or_else(PoisonError::into_inner);
        self.client.handle_signal(message, &mut log, now_ms, now);
    }

    fn connect_failed(&mut self, error: &SignalError) {
        self.attempts += 1;
        if self.client.sid().is_empty() {
            let (status, has_hint) = match error {
                SignalError::Refused { status, has_hint } => (*status, *has_hint),
                _ => (0, false),
            };
            self.note(BotEvent::Refused { status, has_hint });
        } else if self.attempts >= ATTEMPTS_MAX {
            return self.reconnect(&format!("{ATTEMPTS_MAX} failed attempts to resume: {error}"), Duration::ZERO);
        }
        let delay = FIRST_DELAY.saturating_mul(1 << (self.attempts - 1).min(10)).min(DELAY_MAX);
        self.open(delay.mul_f64(0.5 + rand::random::<f64>()));
    }

    fn resume(&mut self, why: &str) {
        (self.disconnected_at, self.attempts) = (Instant::now(), 0);
        self.log().is_joined = false;
        self.note(BotEvent::SignalLost { why: why.into() });
        self.client.signal_lost();
        self.open(Duration::ZERO);
    }

    fn reconnect(&mut self, why: &str, delay: Duration) {
        (self.disconnected_at, self.attempts) = (Instant::now(), 0);
        self.log().is_joined = false;
        self.note(BotEvent::Reconnected { why: why.into() });
        self.client = Client::new(self.options.clone(), Arc::clone(&self.context.identity), self.client.counts);
        self.open(delay);
    }

    fn receive(&mut self, socket: &UdpSocket, buffer: &mut [u8]) {
        let now = Instant::now();
        let now_ms = self.context.clock.ms(now);
        let log = Arc::clone(&self.log);
        let mut log = log.lock().unwrap_or_else(PoisonError::into_inner);
        for _ in 0..DATAGRAMS_MAX {
            // Errors are ICMP messages about a closed port, which the client notices as silence.
            let Ok((length, from)) = socket.try_recv_from(buffer) else { return };
            self.client.handle_datagram(from, &buffer[..length], &mut log, now_ms, now);
        }
    }

    fn tick(&mut self, socket: &UdpSocket) {
        let now = Instant::now();
        let now_ms = self.context.clock.ms(now);
        let log = Arc::clone(&self.log);
        let mut log = log.lock().unwrap_or_else(PoisonError::into_inner);
        let has_signal = matches!(self.signal, Signal::Open(_));
        for (to, packet) in self.client.handle_timeout(has_signal, &mut log, now_ms, now) {
            // A datagram for a full socket buffer is dropped, as in a network.
            let _ = socket.try_send_to(&packet, to);
        }
        if now >= self.next_chat_at && !self.client.sid().is_empty() {
            self.next_chat_at = now + chat_interval(&self.context, &self.options);
            self.client.send_chat(&mut log, now_ms, now);
        }
    }

    /// Sends the client's datagrams and requests, and follows its leave action.
    async fn flush(&mut self, socket: &UdpSocket) {
        while let Some((to, datagram)) = self.client.poll_transmit() {
            let _ = socket.try_send_to(&datagram, to);
        }
        if let Signal::Open(connection) = &mut self.signal {
            let mut failed = None;
            while let Some(request) = self.client.poll_request() {
                match timeout(ATTEMPT_TIMEOUT, connection.send(request)).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => failed = Some(error.to_string()),
                    Err(_) => failed = Some("the WebSocket accepted no request within 2 s".to_owned()),
                }
            }
            if let Some(why) = failed {
                return self.resume(&why);
            }
        }
        match self.client.take_leave_action() {
            Some(LeaveAction::Resume(why)) => self.resume(&why),
            Some(LeaveAction::Reconnect(why)) => self.reconnect(&why, Duration::ZERO),
            Some(LeaveAction::Disconnect(reason)) => {
                self.note(BotEvent::Disconnected { reason: reason.clone() });
                self.reconnect(&reason, ENDED_DELAY);
            }
            None => {}
        }
    }
}

/// Listeners join by the thousand; ten times fewer messages keep this machine's load low.
fn chat_interval(context: &BotContext, options: &BotOptions) -> Duration {
    context.chat_interval * if options.tracks.is_empty() { 10 } else { 1 }
}

async fn connect(url: &str, token: &str, request: &JoinRequest) -> ConnectResult {
    let mut connection = SignalConnection::open(url, token, request).await?;
    let first = connection.receive().await?;
    Ok((connection, first))
}
