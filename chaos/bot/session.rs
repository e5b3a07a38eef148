//! Sockets and clock of a bot: one UDP socket and one WebSocket at a time.
#![expect(clippy::disallowed_methods, reason = "it reads the clock for the session, which has none")]

use super::bot_log::{BotEvent, BotLog};
use super::calls::Calls;
use super::context::BotContext;
use super::media;
use super::options::BotOptions;
use super::roster::Roster;
use parking_lot::Mutex;
use starling_client::{Dial, Dialer, Event, MediaPacket, Outbox, Rosters, Session, SignalConnection, SignalError};
use starling_protocol::livekit::signal_response::Message as Response;
use std::pin::Pin;
use std::sync::Arc;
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
/// Overdue packets that are sent at once; after a longer delay of the bots' thread the rest is skipped.
const CATCH_UP_MAX: u32 = 5;
/// Datagrams that are read in one turn.
const DATAGRAMS_MAX: usize = 64;
/// Longest datagram, bytes.
const DATAGRAM_BYTES: usize = 2_048;
/// Start of a chat message, which its number follows.
const CHAT_MARK: [u8; 4] = *b"chat";

type Opening = Pin<Box<dyn Future<Output = Result<(SignalConnection, Response), SignalError>> + Send>>;

/// State of the WebSocket.
enum Signal {
    Closed,
    Opening(Opening),
    Open(Box<SignalConnection>),
}

impl Signal {
    async fn next(&mut self) -> Result<Response, SignalError> {
        match self {
            Self::Closed => std::future::pending().await,
            Self::Opening(opening) => {
                let (connection, first) = opening.await?;
                *self = Self::Open(Box::new(connection));
                Ok(first)
            }
            Self::Open(connection) => connection.receive().await,
        }
    }
}

/// Running bot.
struct Bot {
    context: Arc<BotContext>,
    log: Arc<Mutex<BotLog>>,
    options: BotOptions,
    session: Session,
    roster: Roster,
    calls: Calls,
    signal: Signal,
    /// Node that the WebSocket leads to.
    node: String,
    outbox: Outbox,
    /// Number and time of the next packet of audio and of video. Numbers continue in a new session.
    next_packets: [(u32, Instant); 2],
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
    let mut bot = Bot::new(options, context, log);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut buffer = [0; DATAGRAM_BYTES];
    loop {
        bot.flush(&socket).await;
        tokio::select! {
            message = bot.signal.next() => bot.handle_signal(message),
            _ = socket.readable() => bot.receive(&socket, &mut buffer),
            _ = ticks.tick() => bot.tick(),
            _ = &mut leave => break,
        }
    }

    {
        let mut log = bot.log.lock();
        log.is_joined = false;
        log.note(bot.context.clock.now_ms(), BotEvent::Left);
    }

    if let Signal::Open(connection) = bot.signal {
        // Without the message the node notices the closed WebSocket.
        let _ = timeout(ATTEMPT_TIMEOUT, connection.leave()).await;
    }
}

impl Bot {
    fn new(options: BotOptions, context: Arc<BotContext>, log: Arc<Mutex<BotLog>>) -> Self {
        let now = Instant::now();
        Self {
            session: Session::new(options.client(context.subscribes), Arc::clone(&context.identity), now),
            roster: Roster::default(),
            calls: Calls::default(),
            signal: Signal::Closed,
            node: String::new(),
            outbox: Outbox::default(),
            next_packets: [(1, now); 2],
            next_chat_at: now + chat_interval(&context, &options).mul_f64(rand::random()),
            context,
            log,
            options,
        }
    }

    /// Opens a WebSocket to the next node.
    fn open(&mut self, Dial { delay, request }: Dial) {
        let (node, url) = self.context.load_balancer.next();
        let token = self.context.token(&self.options);
        let dialer = Dialer { tls: None, rosters: Rosters::UpTo(self.context.update_bytes_max) };
        self.log.lock().note_dial(self.context.clock.now_ms(), &node);
        self.node = node;

        self.signal = Signal::Opening(Box::pin(async move {
            sleep(delay).await;
            let attempt = async {
                let mut connection = dialer.open(&url, &token, &request).await?;
                let first = connection.receive().await?;
                Ok((connection, first))
            };
            timeout(ATTEMPT_TIMEOUT, attempt).await.unwrap_or(Err(SignalError::Timeout))
        }));
    }

    fn handle_signal(&mut self, message: Result<Response, SignalError>) {
        let now = Instant::now();
        match message {
            Ok(message) => {
                self.session.handle_signal(&message, now);
                self.handle_events(now);
                self.roster.handle_signal(
                    &message,
                    self.session.client.sid(),
                    &mut self.log.lock(),
                    self.context.clock.ms(now),
                );
            }
            Err(error) => {
                self.signal = Signal::Closed;
                self.session.handle_signal_error(error, now);
            }
        }
    }

    fn handle_events(&mut self, now: Instant) {
        let now_ms = self.context.clock.ms(now);
        let millis = |took: Duration| took.as_millis() as u64;
        while let Some(event) = self.session.poll_event(now) {
            let mut log = self.log.lock();
            let node = self.node.clone();
            match event {
                Event::Joined { .. } | Event::Resumed { .. } => log.is_joined = true,
                Event::SignalLost(_) | Event::Reconnecting(_) => log.is_joined = false,
                _ => {}
            }

            let event = match event {
                Event::Joined { sid, room_sid, took } => {
                    BotEvent::Joined { sid, room_sid, node, took_ms: millis(took) }
                }
                Event::Refused(SignalError::Refused { status, has_hint, .. }) => BotEvent::Refused { status, has_hint },
                Event::Refused(_) => BotEvent::Refused { status: 0, has_hint: false },
                Event::SignalLost(why) => BotEvent::SignalLost { why },
                Event::Resumed { took } => BotEvent::Resumed { node, took_ms: millis(took) },
                Event::Disconnected(reason) => BotEvent::Disconnected { reason },
                Event::Reconnecting(why) => {
                    self.roster = Roster::default();
                    BotEvent::Reconnected { why }
                }
                Event::Dtmf(_) => continue,
                Event::Call(request) => {
                    let method = request.method.clone();
                    self.calls.accept(&mut self.session.client, request, now);
                    BotEvent::Called { method }
                }
                Event::Connected => BotEvent::Connected,
                Event::AddressChanged(to) => BotEvent::AddressChanged { to: to.to_string() },
                Event::Negotiated => {
                    self.roster.add_tracks(self.session.client.remote_tracks());
                    continue;
                }
                Event::Chat(message) => {
                    if let Some(number) = message.payload.strip_prefix(&CHAT_MARK).and_then(<[u8]>::first_chunk) {
                        log.note_chat(&message.sender, u32::from_be_bytes(*number), now_ms);
                    }
                    continue;
                }
            };
            log.note(now_ms, event);
        }
    }

    fn receive(&mut self, socket: &UdpSocket, buffer: &mut [u8]) {
        let now = Instant::now();
        let now_ms = self.context.clock.ms(now);
        let mut log = self.log.lock();
        for _ in 0..DATAGRAMS_MAX {
            // Errors are ICMP messages about a closed port, which the client notices as silence.
            let Ok((length, from)) = socket.try_recv_from(buffer) else { return };
            if let Some(MediaPacket::Rtp(_, packet)) =
                self.session.client.handle_datagram(from, &mut buffer[..length], now)
                && let Some(received) = media::read_packet(packet)
                && let Some(source) = self.roster.source(received.ssrc)
            {
                log.note_packet(source, received.number, received.sent_ms, now_ms);
            }
        }
    }

    /// Runs the timers, and sends packets and chat. A packet that cannot be sent now is lost, like that of a microphone.
    fn tick(&mut self) {
        let now = Instant::now();
        let now_ms = self.context.clock.ms(now);
        let mut log = self.log.lock();
        let client = &mut self.session.client;
        client.handle_timeout(now);
        self.calls.answer_due(client, now);
        log.consent_ms = client.transport().last_consent().map(|at| self.context.clock.ms(at));

        for index in 0..client.local_tracks().len() {
            let kind = client.local_tracks()[index].kind;
            let ssrc = client.local_tracks()[index].ssrcs[0].0;
            let (number, due) = &mut self.next_packets[kind as usize];
            let interval = media::interval(kind);
            if now.saturating_duration_since(*due) > interval * CATCH_UP_MAX {
                *due = now;
            }

            while *due <= now {
                let packet = media::write_packet(kind, ssrc, *number, now_ms);
                log.sent_packets += u64::from(client.send_media(&packet, &mut self.outbox));
                *number += 1;
                *due += interval;
            }
        }

        if now >= self.next_chat_at && !client.sid().is_empty() {
            self.next_chat_at = now + chat_interval(&self.context, &self.options);
            client.send_chat([CHAT_MARK, (log.sent_chat.len() as u32).to_be_bytes()].concat(), now);
            log.sent_chat.push(now_ms);
        }
    }

    /// Sends the client's datagrams and requests, logs its events, and opens the WebSocket that it needs.
    async fn flush(&mut self, socket: &UdpSocket) {
        self.session.client.transmit(&mut self.outbox);
        for (to, datagram) in self.outbox.iter() {
            // A datagram for a full socket buffer is dropped, as in a network.
            let _ = socket.try_send_to(datagram, to);
        }

        self.outbox.clear();
        while let Signal::Open(connection) = &mut self.signal
            && let Some(request) = self.session.client.poll_request()
        {
            if let Err(error) =
                timeout(ATTEMPT_TIMEOUT, connection.send(request)).await.unwrap_or(Err(SignalError::Timeout))
            {
                self.handle_signal(Err(error));
            }
        }

        self.handle_events(Instant::now());
        if let Some(dial) = self.session.poll_dial() {
            self.open(dial);
        }
    }
}

/// Listeners join by the thousand; ten times fewer messages keep this machine's load low.
fn chat_interval(context: &BotContext, options: &BotOptions) -> Duration {
    context.chat_interval * if options.tracks.is_empty() { 10 } else { 1 }
}
