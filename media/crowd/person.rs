//! One person of a load test, without sockets or a clock: a session with synthetic media and chat, which adds what it experiences to
//! the counts.

use crate::counts::Counts;
use crate::media::{Receiver, Sender, Stamp};
use crate::options::{Behaviour, Equipment};
use starling_client::sdp::RemoteTrack;
use starling_client::{Certificate, Event, MediaKind, MediaPacket, Outbox, Session};
use starling_media::packet::rtcp::{self, RtcpItem};
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval of the client's timers, less the variation of the caller's turns.
const TIMER_INTERVAL: Duration = Duration::from_millis(95);
/// Bytes of a chat message: a short sentence in the JSON of the SDKs.
const CHAT_BYTES: usize = 160;

/// The time, and the outputs that all people of a thread share.
#[derive(Debug)]
pub(crate) struct Turn {
    pub(crate) now: Instant,
    /// The same time in microseconds since the Unix epoch.
    pub(crate) now_us: i64,
    pub(crate) counts: Counts,
    pub(crate) outbox: Outbox,
    /// An empty buffer.
    pub(crate) scratch: Vec<u8>,
}

/// Events that a person has had at least once.
#[derive(Debug, Default)]
struct History {
    connected: bool,
    refused: bool,
    dropped: bool,
    rejoined: bool,
    sid: String,
}

#[derive(Debug)]
pub(crate) struct Person {
    pub(crate) session: Session,
    equipment: Equipment,
    behaviour: Behaviour,
    /// Exists once the current client has been connected.
    sender: Option<Sender>,
    receiver: Receiver,
    history: History,
    started: Instant,
    next_timers: Instant,
    next_chat: Option<Instant>,
}

/// 1 the first time, and 0 afterwards.
fn once(has_happened: &mut bool) -> u64 {
    u64::from(!std::mem::replace(has_happened, true))
}

impl Person {
    pub(crate) fn new(options: Equipment, behaviour: Behaviour, identity: Arc<Certificate>, turn: &Turn) -> Self {
        Self {
            session: Session::new(options.client(), identity, turn.now),
            equipment: options,
            sender: None,
            receiver: Receiver::new(behaviour.line_bps, turn.now_us),
            history: History::default(),
            started: turn.now,
            next_timers: turn.now,
            next_chat: behaviour.chat_interval.map(|interval| turn.now + interval.mul_f64(rand::random())),
            behaviour,
        }
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.sender.is_some()
    }

    /// Whether the person is connected, publishes nothing, and receives no video.
    pub(crate) fn is_listener(&self) -> bool {
        let client = &self.session.client;
        let is_audio = |track: &RemoteTrack| track.kind == MediaKind::Audio;
        self.is_connected() && client.local_tracks().is_empty() && client.remote_tracks().iter().all(is_audio)
    }

    pub(crate) fn flowing_tracks(&self, now_us: i64) -> usize {
        self.receiver.flowing_tracks(now_us)
    }

    pub(crate) fn silent_tracks(&self, now_us: i64) -> usize {
        self.receiver.silent_tracks(now_us)
    }

    pub(crate) fn handle_signal(&mut self, message: &Response, turn: &mut Turn) {
        if let (Response::SubscribedQualityUpdate(update), Some(sender)) = (message, &mut self.sender) {
            sender.handle_subscribed(update);
        }
        self.session.handle_signal(message, turn.now);
        self.handle_events(turn.now_us, turn);
    }

    /// Handles a datagram that arrived at `at_us`.
    pub(crate) fn handle_datagram(&mut self, from: SocketAddr, datagram: &mut [u8], at_us: i64, turn: &mut Turn) {
        let client = &mut self.session.client;
        match client.handle_datagram(from, datagram, turn.now) {
            Some(MediaPacket::Rtp(header, packet)) => {
                self.receiver.handle_rtp(&header, packet, at_us, &mut turn.counts)
            }
            Some(MediaPacket::Rtcp(compound)) => {
                // The items before a malformed one are valid.
                let _ = rtcp::visit(compound, |item| match (item, &mut self.sender) {
                    (RtcpItem::SenderReport { ssrc, ntp, .. }, _) => {
                        self.receiver.handle_sender_report(ssrc, ntp, at_us)
                    }
                    (item, Some(sender)) => sender.handle_rtcp(item, &mut turn.counts, |packet| {
                        client.send_media(packet, &mut turn.outbox);
                    }),
                    (_, None) => {}
                });
            }
            None => self.handle_events(at_us, turn),
        }
    }

    /// Runs the timers, and puts everything that is due into the outbox.
    pub(crate) fn poll(&mut self, turn: &mut Turn) {
        if self.next_timers <= turn.now {
            self.next_timers = turn.now + TIMER_INTERVAL;
            self.session.client.handle_timeout(turn.now);
        }

        self.handle_events(turn.now_us, turn);
        let client = &mut self.session.client;
        self.receiver.request_tiles(&self.behaviour, |settings| client.send_request(Request::TrackSetting(settings)));

        if self.sender.is_some() && self.next_chat.is_some_and(|at| at <= turn.now) {
            self.next_chat = self.behaviour.chat_interval.map(|interval| turn.now + interval);
            let mut payload = vec![b' '; CHAT_BYTES - Stamp::BYTES];
            Stamp { seat: self.behaviour.seat, sent_us: turn.now_us as u32, ..Stamp::default() }.write(&mut payload);
            client.send_chat(payload, turn.now);
            turn.counts.chat_sent += 1;
        }

        client.transmit(&mut turn.outbox);
        let Some(sender) = &mut self.sender else { return };
        let accepts_red = client.accepts_red();
        let mut send = |packet: &[u8]| {
            client.send_media(packet, &mut turn.outbox);
        };
        sender.poll(accepts_red, turn.now_us, &mut turn.counts, &mut send);
        self.receiver.poll(turn.now_us, &mut turn.counts, &mut turn.scratch, send);
    }

    /// Handles the events of an input that arrived at `at_us`.
    fn handle_events(&mut self, at_us: i64, turn: &mut Turn) {
        while let Some(event) = self.session.poll_event(turn.now) {
            let counts = &mut turn.counts;
            let history = &mut self.history;
            let client = &self.session.client;
            match event {
                Event::Joined { sid, .. } => {
                    if !history.sid.is_empty() && history.sid != sid {
                        counts.rejoined += once(&mut history.rejoined);
                    }
                    history.sid = sid;
                }
                Event::Refused(error) => {
                    counts.refused += once(&mut history.refused);
                    counts.add_reason(format!("refused: {error}"), 1);
                }
                // A server may also refuse a join with a leave request.
                Event::Reconnecting(why) if history.sid.is_empty() => {
                    counts.refused += once(&mut history.refused);
                    counts.add_reason(format!("refused: {why}"), 1);
                }
                Event::Reconnecting(why) => {
                    counts.dropped += once(&mut history.dropped);
                    counts.add_reason(format!("dropped: {why}"), 1);
                    self.sender = None;
                    self.receiver = Receiver::new(self.behaviour.line_bps, turn.now_us);
                }
                Event::Resumed { .. } => {
                    counts.resumed += 1;
                    self.receiver.repeat_tiles();
                }
                Event::Negotiated => self.receiver.set_tracks(client.remote_tracks(), turn.now_us),
                Event::Connected => {
                    if once(&mut history.connected) == 1 {
                        counts.join.record(turn.now.saturating_duration_since(self.started));
                    }
                    self.receiver.restart();
                    let new = || Sender::new(&self.equipment, client.local_tracks(), self.behaviour.seat, turn.now_us);
                    self.sender.get_or_insert_with(new);
                }
                Event::AddressChanged(_) => counts.moved += u64::from(self.sender.is_some()),
                Event::Chat(message) => {
                    if let Some(stamp) = Stamp::read(&message.payload) {
                        counts.chat_received += 1;
                        counts.chat_lost += u64::from(message.skipped);
                        counts.chat_delay.record_us(stamp.delay_us(at_us));
                    }
                }
                Event::SignalLost(why) => counts.add_reason(format!("interrupted: {why}"), 1),
                Event::Disconnected(_) | Event::Dtmf(_) | Event::Call(_) => {}
            }
        }
    }
}
