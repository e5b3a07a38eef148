//! One end of a TCP connection, with the timers of Linux. It has no congestion control, and after a loss it repeats everything
//! that is unacknowledged. Offsets begin at 0, and the FIN takes one.

use crate::kernel::Errno;
use libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};
use std::collections::VecDeque;
use std::ffi::c_int;
use std::time::Duration;

const SEGMENT_BYTES: usize = 1_448;
/// Size of the send buffer, and of the receive buffer.
const BUFFER_BYTES: usize = 256 << 10;
/// First pause before a retransmission of data, and of a SYN.
const DATA_RETRY: Duration = Duration::from_millis(200);
const SYN_RETRY: Duration = Duration::from_secs(1);
/// Time limits for an acknowledgement by the defaults of tcp(7).
const DATA_TIMEOUT: Duration = Duration::from_secs(924);
const SYN_TIMEOUT: Duration = Duration::from_secs(127);

pub(crate) enum Segment {
    Syn,
    SynAck,
    Reset,
    Data(Data),
}

pub(crate) struct Data {
    offset: u64,
    pub(crate) bytes: Vec<u8>,
    is_fin: bool,
    wants_ack: bool,
    acknowledged: u64,
    window_end: u64,
}

/// The socket options that change the timers.
#[derive(Clone, Copy)]
pub(crate) struct TcpOptions {
    pub(crate) user_timeout: Option<Duration>,
    pub(crate) retry_max: Duration,
    pub(crate) has_keepalive: bool,
    pub(crate) keepalive_idle: Duration,
    pub(crate) keepalive_interval: Duration,
    pub(crate) keepalive_probes: u32,
}

impl Default for TcpOptions {
    fn default() -> Self {
        Self {
            user_timeout: None,
            retry_max: Duration::from_secs(120),
            has_keepalive: false,
            keepalive_idle: Duration::from_secs(7_200),
            keepalive_interval: Duration::from_secs(75),
            keepalive_probes: 9,
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Connecting,
    /// The SYN is answered, but the answer is not acknowledged.
    Accepting,
    Open,
    Aborted,
}

#[derive(Clone, Copy)]
struct Retry {
    since: Duration,
    pause: Duration,
    at: Duration,
}

#[derive(Default)]
pub(crate) struct Connection {
    pub(crate) phase: Phase,
    /// The error that the next call reports.
    pub(crate) error: Option<Errno>,
    pub(crate) outbox: Vec<Segment>,
    /// The bytes from `acknowledged` on.
    unacknowledged: VecDeque<u8>,
    acknowledged: u64,
    sent: u64,
    window_end: u64,
    /// Offset of the own FIN.
    end: Option<u64>,
    is_writer_blocked: bool,
    unread: VecDeque<u8>,
    received: u64,
    has_peer_ended: bool,
    /// The last descriptor is closed.
    is_orphan: bool,
    retry: Option<Retry>,
    received_at: Duration,
    probes: u32,
}

impl Connection {
    pub(crate) fn connect(now: Duration) -> Self {
        let retry = Retry { since: now, pause: SYN_RETRY, at: now + SYN_RETRY };
        Self { outbox: vec![Segment::Syn], retry: Some(retry), window_end: BUFFER_BYTES as u64, ..Self::default() }
    }

    pub(crate) fn accept() -> Self {
        let window_end = BUFFER_BYTES as u64;
        Self { phase: Phase::Accepting, outbox: vec![Segment::SynAck], window_end, ..Self::default() }
    }

    pub(crate) fn write(&mut self, bytes: &[u8], now: Duration) -> Result<usize, Errno> {
        if self.phase == Phase::Aborted || self.end.is_some() {
            return Err(self.error.take().unwrap_or(libc::EPIPE));
        }

        let count = bytes.len().min(BUFFER_BYTES - self.unacknowledged.len());
        self.is_writer_blocked = count < bytes.len();
        if self.phase != Phase::Open || (count == 0 && self.is_writer_blocked) {
            return Err(libc::EAGAIN);
        }

        self.unacknowledged.extend(&bytes[..count]);
        self.transmit(now);
        Ok(count)
    }

    pub(crate) fn read(&mut self, limit: usize, is_peek: bool) -> Result<Vec<u8>, Errno> {
        if self.unread.is_empty() {
            return match self.error.take() {
                _ if self.has_peer_ended => Ok(Vec::new()),
                Some(error) => Err(error),
                None if self.phase == Phase::Aborted => Ok(Vec::new()),
                None => Err(libc::EAGAIN),
            };
        }

        let bytes: Vec<u8> = self.unread.iter().take(limit).copied().collect();
        if !is_peek {
            let was_half_full = self.unread.len() >= BUFFER_BYTES / 2;
            self.unread.drain(..bytes.len());
            if was_half_full && self.phase == Phase::Open {
                self.send_empty(false);
            }
        }
        Ok(bytes)
    }

    /// Sends a FIN after the bytes that were written.
    pub(crate) fn shut_down(&mut self, now: Duration) {
        self.end.get_or_insert(self.acknowledged + self.unacknowledged.len() as u64);
        self.transmit(now);
    }

    pub(crate) fn close(&mut self, now: Duration) {
        self.is_orphan = true;
        if self.phase == Phase::Open && self.unread.is_empty() {
            self.shut_down(now);
        } else {
            self.reset();
        }
    }

    pub(crate) fn reset(&mut self) {
        self.is_orphan = true;
        if self.phase != Phase::Aborted {
            self.outbox.push(Segment::Reset);
            self.abort(libc::ECONNRESET);
        }
    }

    /// Whether nothing refers to the connection any more.
    pub(crate) fn is_finished(&self) -> bool {
        self.is_orphan && (self.phase == Phase::Aborted || (self.has_peer_ended && self.is_fin_acknowledged()))
    }

    pub(crate) fn readiness(&self) -> c_int {
        let is_aborted = self.phase == Phase::Aborted;
        let has_input_ended = is_aborted || self.has_peer_ended;
        let events = [
            (EPOLLIN, has_input_ended || !self.unread.is_empty()),
            (EPOLLOUT, self.phase != Phase::Connecting && self.unacknowledged.len() < BUFFER_BYTES),
            (EPOLLRDHUP, has_input_ended),
            (EPOLLHUP, is_aborted || (self.has_peer_ended && self.end.is_some())),
            (EPOLLERR, self.error.is_some()),
        ];
        events.into_iter().filter_map(|(event, holds)| holds.then_some(event)).sum()
    }

    /// Returns whether the application has to be woken.
    pub(crate) fn handle_segment(&mut self, segment: Segment, now: Duration) -> bool {
        let phase = self.phase;
        self.received_at = now;
        self.probes = 0;

        match (segment, phase) {
            (Segment::Reset, Phase::Connecting) => self.abort(libc::ECONNREFUSED),
            (Segment::Reset, Phase::Accepting) => self.reset(),
            (Segment::Reset, Phase::Open) => self.abort(libc::ECONNRESET),
            (Segment::Syn, Phase::Accepting) => self.outbox.push(Segment::SynAck),
            (Segment::SynAck, Phase::Connecting) => {
                self.phase = Phase::Open;
                self.retry = None;
                self.send_empty(false);
            }
            (Segment::Data(data), Phase::Accepting | Phase::Open) => {
                self.phase = Phase::Open;
                return self.handle_data(data, now) || self.phase != phase;
            }
            (Segment::Data(_), Phase::Aborted) => self.outbox.push(Segment::Reset),
            _ => {}
        }
        self.phase != phase
    }

    fn handle_data(&mut self, data: Data, now: Duration) -> bool {
        let mut has_news = false;
        self.window_end = self.window_end.max(data.window_end);
        if data.acknowledged > self.acknowledged {
            let count = (data.acknowledged - self.acknowledged) as usize;
            self.unacknowledged.drain(..count.min(self.unacknowledged.len()));
            self.acknowledged = data.acknowledged;
            self.sent = self.sent.max(self.acknowledged);
            self.retry = None;
            has_news = std::mem::take(&mut self.is_writer_blocked);
        }

        let known = self.received.checked_sub(data.offset);
        if let Some(new) = known.and_then(|known| data.bytes.get(known as usize..)) {
            if self.is_orphan && !new.is_empty() {
                self.reset();
                return false;
            }

            self.unread.extend(new);
            self.received += new.len() as u64 + u64::from(data.is_fin);
            self.has_peer_ended |= data.is_fin;
            has_news |= data.is_fin || !new.is_empty();
        }

        if data.wants_ack {
            self.send_empty(false);
        }
        self.transmit(now);
        has_news
    }

    pub(crate) fn poll_timeout(&self, options: &TcpOptions) -> Option<Duration> {
        match self.retry {
            Some(retry) => Some(retry.at.min(retry.since + self.time_limit(options))),
            None if options.has_keepalive && self.phase == Phase::Open => {
                Some(self.received_at + options.keepalive_idle + options.keepalive_interval * self.probes)
            }
            None => None,
        }
    }

    /// Retransmits, probes or aborts, if that is due.
    pub(crate) fn handle_timeout(&mut self, options: &TcpOptions, now: Duration) {
        if self.poll_timeout(options).is_none_or(|at| at > now) {
            return;
        }

        let Some(retry) = self.retry else { return self.keep_alive(options, now) };
        if now >= retry.since + self.time_limit(options) {
            return self.abort(libc::ETIMEDOUT);
        }

        let pause = options.retry_max.min(retry.pause * 2);
        self.retry = Some(Retry { pause, at: now + pause, ..retry });
        if self.phase == Phase::Connecting {
            return self.outbox.push(Segment::Syn);
        }

        self.sent = self.acknowledged;
        self.transmit(now);
        if self.outbox.is_empty() {
            self.send_empty(true);
        }
    }

    fn keep_alive(&mut self, options: &TcpOptions, now: Duration) {
        let is_dead = match options.user_timeout {
            Some(limit) => self.probes > 0 && now >= self.received_at + limit,
            None => self.probes >= options.keepalive_probes,
        };
        if is_dead {
            return self.abort(libc::ETIMEDOUT);
        }

        self.probes += 1;
        self.send_empty(true);
    }

    fn time_limit(&self, options: &TcpOptions) -> Duration {
        options.user_timeout.unwrap_or(if self.phase == Phase::Connecting { SYN_TIMEOUT } else { DATA_TIMEOUT })
    }

    fn is_fin_acknowledged(&self) -> bool {
        self.end.is_some_and(|end| self.acknowledged > end)
    }

    /// Sends what the peer's window admits.
    fn transmit(&mut self, now: Duration) {
        if self.phase != Phase::Open {
            return;
        }

        let limit = self.window_end.min(self.acknowledged + self.unacknowledged.len() as u64);
        while self.sent < limit {
            let start = (self.sent - self.acknowledged) as usize;
            let count = SEGMENT_BYTES.min((limit - self.sent) as usize);
            let bytes = self.unacknowledged.range(start..start + count).copied().collect();
            self.outbox.push(Segment::Data(Data { bytes, ..self.empty(true) }));
            self.sent += count as u64;
        }

        if self.end == Some(self.sent) {
            self.outbox.push(Segment::Data(Data { is_fin: true, ..self.empty(true) }));
            self.sent += 1;
        }

        if self.sent > self.acknowledged || !self.unacknowledged.is_empty() {
            self.retry.get_or_insert(Retry { since: now, pause: DATA_RETRY, at: now + DATA_RETRY });
        }
    }

    fn send_empty(&mut self, wants_ack: bool) {
        self.outbox.push(Segment::Data(self.empty(wants_ack)));
    }

    fn empty(&self, wants_ack: bool) -> Data {
        let window_end = self.received + BUFFER_BYTES.saturating_sub(self.unread.len()) as u64;
        Data { offset: self.sent, bytes: Vec::new(), is_fin: false, wants_ack, acknowledged: self.received, window_end }
    }

    fn abort(&mut self, error: Errno) {
        self.phase = Phase::Aborted;
        self.error = Some(error);
        self.retry = None;
        self.unacknowledged.clear();
    }
}
