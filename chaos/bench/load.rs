//! The load of the forwarding benchmark: one publisher and its subscribers in a separate process.
#![expect(clippy::disallowed_methods, reason = "the load sends packets at real times")]

use crate::load_client::Client;
use crate::process_usage::{Usage, usage};
use crate::signalling::Role;
use crate::udp_batch::{ReceiveBatch, Waiter};
use clap::Args;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Bytes read of each datagram for clients that only count packets. STUN and DTLS keep-alives fit.
const HEADER_BYTES: usize = 512;
/// Bytes read of each datagram for all other clients.
const DATAGRAM_BYTES: usize = 2048;
/// Time without arriving packets before and after each measured window. A busy machine delays packets, and these must
/// not count as lost.
const IDLE_TIME: Duration = Duration::from_millis(150);
/// Longest wait for [`IDLE_TIME`] without arriving packets.
const DRAIN_MAX: Duration = Duration::from_secs(3);
/// Time limit for connecting all clients.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// Time between two checks of the clients' timers.
const TIMER_INTERVAL: Duration = Duration::from_millis(5);

/// Options of the load.
#[derive(Args, Clone, Debug)]
pub(crate) struct LoadArguments {
    /// Signalling address of the forwarder.
    #[arg(long)]
    pub(crate) signal: SocketAddr,
    /// Process id of the forwarder, whose CPU time and memory are measured.
    #[arg(long)]
    pub(crate) sfu_pid: u32,
    /// Number of subscribers.
    #[arg(long, default_value_t = 100)]
    pub(crate) subscribers: usize,
    /// Number of subscribers that decrypt packets and send feedback; the others only count packets.
    #[arg(long = "whole", default_value_t = 100)]
    pub(crate) decrypting_subscribers: usize,
    /// Packets per second from the publisher; each rate is measured in a window of its own.
    #[arg(long, value_delimiter = ',', default_value = "150")]
    pub(crate) rates: Vec<u64>,
    /// Packets per burst.
    #[arg(long, default_value_t = 5)]
    pub(crate) burst: u64,
    /// Length of each window in seconds.
    #[arg(long, default_value_t = 10.0)]
    pub(crate) seconds: f64,
    /// Seconds of sending before each window starts.
    #[arg(long, default_value_t = 2.0)]
    pub(crate) warm: f64,
    /// Stop after two consecutive windows with more than 0.1 % loss.
    #[arg(long)]
    pub(crate) stop_at_loss: bool,
    /// CPU core to run on.
    #[arg(long)]
    pub(crate) core: Option<usize>,
}

/// Results of one measured window, printed as a JSON line on standard output.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Window {
    /// Intended packets per second from the publisher.
    pub(crate) rate: u64,
    /// Packets per second that arrived at all subscribers together.
    pub(crate) forwarded_per_second: f64,
    /// Share of expected packets that did not arrive; negative if duplicates arrived.
    pub(crate) loss: f64,
    /// Retransmissions and padding that arrived at subscribers which only count packets.
    pub(crate) other: u64,
    /// CPU time of the forwarder per arrived packet, microseconds.
    pub(crate) cpu_us_per_packet: f64,
    /// Share of one core that the forwarder used.
    pub(crate) sfu_core_share: f64,
    /// Share of one core that the load used. Near 1.0 the load, not the forwarder, limits the result.
    pub(crate) load_core_share: f64,
    /// Growth of the forwarder's resident memory since before the first join, kB per subscriber.
    pub(crate) rss_kb_per_subscriber: f64,
    /// CPU time of the forwarder for connecting one client, milliseconds.
    pub(crate) connect_ms_per_peer: f64,
    /// Median time from the publisher's write to decryption at a subscriber, microseconds.
    pub(crate) delay_p50_us: f64,
    /// 99th percentile of the same time, microseconds.
    pub(crate) delay_p99_us: f64,
}

/// Connects all clients, then measures one window per rate.
pub(crate) fn run(arguments: &LoadArguments, mut report: impl FnMut(&Window)) -> io::Result<()> {
    let before = usage(arguments.sfu_pid);
    let mut load = Load::connect(arguments)?;
    load.drive_for(Duration::from_secs(1));

    let connected = usage(arguments.sfu_pid);
    let peers = arguments.subscribers as f64 + 1.0;
    let connect_ms_per_peer = (connected.cpu_ns - before.cpu_ns) as f64 / 1e6 / peers;

    let mut lossy_windows = 0;
    for rate in &arguments.rates {
        let window = load.measure(arguments, *rate, before, connect_ms_per_peer);
        report(&window);
        lossy_windows = if window.loss > 0.001 { lossy_windows + 1 } else { 0 };
        if arguments.stop_at_loss && lossy_windows == 2 {
            break;
        }
    }

    Ok(())
}

/// Schedule of the publisher's bursts.
struct Pace {
    next: Instant,
    interval: Duration,
    burst: u64,
    sent: u64,
}

struct Load {
    epoch: Instant,
    /// The publisher, then all subscribers.
    clients: Vec<Client>,
    waiter: Waiter,
    batch: ReceiveBatch,
    next_timers: Instant,
}

impl Load {
    fn connect(arguments: &LoadArguments) -> io::Result<Self> {
        let epoch = Instant::now();
        let mut load = Self {
            epoch,
            clients: Vec::new(),
            waiter: Waiter::default(),
            batch: ReceiveBatch::new(),
            next_timers: epoch,
        };

        // The publisher joins first, so that the forwarder has a track to offer to the subscribers.
        load.add(Client::join(arguments.signal, Role::Publisher, true, epoch)?);
        load.drive_until_connected()?;
        for index in 0..arguments.subscribers {
            let decrypts = index < arguments.decrypting_subscribers;
            load.add(Client::join(arguments.signal, Role::Subscriber, decrypts, Instant::now())?);
            load.poll(Instant::now(), None);
        }

        load.drive_until_connected()?;
        Ok(load)
    }

    fn add(&mut self, client: Client) {
        self.waiter.add(&client.socket);
        self.clients.push(client);
    }

    fn drive_until_connected(&mut self) -> io::Result<()> {
        let start = Instant::now();
        while !self.clients.iter().all(|client| client.connected) {
            let now = Instant::now();
            if now - start > CONNECT_TIMEOUT {
                let count = self.clients.iter().filter(|client| !client.connected).count();
                return Err(io::Error::other(format!("{count} of {} clients did not connect", self.clients.len())));
            }
            self.poll(now + TIMER_INTERVAL, None);
        }

        Ok(())
    }

    fn drive_for(&mut self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            self.poll(end, None);
        }
    }

    fn drain(&mut self) {
        let end = Instant::now() + DRAIN_MAX;
        let mut arrived = self.arrived();
        loop {
            self.drive_for(IDLE_TIME);
            let before = std::mem::replace(&mut arrived, self.arrived());
            if arrived == before || Instant::now() > end {
                return;
            }
        }
    }

    /// Media packets that arrived at all subscribers since the start of the window.
    fn arrived(&self) -> u64 {
        self.clients.iter().map(|client| client.received.media).sum()
    }

    fn send_for(&mut self, time: Duration, pace: &mut Pace) {
        let end = Instant::now() + time;
        pace.next = Instant::now();
        while Instant::now() < end {
            self.poll(end, Some(pace));
        }
    }

    fn measure(&mut self, arguments: &LoadArguments, rate: u64, before: Usage, connect_ms_per_peer: f64) -> Window {
        let interval = Duration::from_nanos(1_000_000_000 * arguments.burst / rate);
        let mut pace = Pace { next: Instant::now(), interval, burst: arguments.burst, sent: 0 };
        self.send_for(Duration::from_secs_f64(arguments.warm), &mut pace);
        self.drain();

        for client in &mut self.clients {
            client.received = crate::load_client::Received::default();
        }

        pace.sent = 0;
        let sfu_start = usage(arguments.sfu_pid);
        let load_start = usage(std::process::id());
        let start = Instant::now();
        self.send_for(Duration::from_secs_f64(arguments.seconds), &mut pace);

        let seconds = start.elapsed().as_secs_f64();
        let sfu_end = usage(arguments.sfu_pid);
        let load_end = usage(std::process::id());
        self.drain();

        // Include the CPU time for packets that were still in flight when the window ended.
        let sfu_drained = usage(arguments.sfu_pid);

        let received = self.arrived();
        let expected = pace.sent * arguments.subscribers as u64;
        let mut delays: Vec<u64> = Vec::new();
        for client in &mut self.clients {
            delays.append(&mut client.received.delays_ns);
        }

        delays.sort_unstable();
        let percentile = |share: f64| {
            let rank = (delays.len() as f64 * share).ceil() as usize;
            delays.get(rank.saturating_sub(1)).map_or(0.0, |delay| *delay as f64 / 1e3)
        };
        let cpu_ns = |from: Usage, to: Usage| (to.cpu_ns.saturating_sub(from.cpu_ns)) as f64;

        Window {
            rate,
            forwarded_per_second: received as f64 / seconds,
            loss: 1.0 - received as f64 / expected.max(1) as f64,
            other: self.clients.iter().map(|client| client.received.other).sum(),
            cpu_us_per_packet: cpu_ns(sfu_start, sfu_drained) / 1e3 / received.max(1) as f64,
            sfu_core_share: cpu_ns(sfu_start, sfu_end) / 1e9 / seconds,
            load_core_share: cpu_ns(load_start, load_end) / 1e9 / seconds,
            rss_kb_per_subscriber: (sfu_drained.rss_kb.saturating_sub(before.rss_kb)) as f64
                / arguments.subscribers as f64,
            connect_ms_per_peer,
            delay_p50_us: percentile(0.5),
            delay_p99_us: percentile(0.99),
        }
    }

    /// Waits for datagrams, timers or the next burst until `end` at the latest, and processes them.
    fn poll(&mut self, end: Instant, mut pace: Option<&mut Pace>) {
        let now = Instant::now();
        let wake = pace.as_ref().map_or(end, |pace| end.min(pace.next)).min(self.next_timers);
        self.waiter.wait(wake.saturating_duration_since(now));
        self.send_due(pace.as_deref_mut());

        for index in 0..self.clients.len() {
            if self.waiter.is_readable(index) {
                self.receive(index);
                self.send_due(pace.as_deref_mut());
            }
        }

        let now = Instant::now();
        if now >= self.next_timers {
            self.next_timers = now + TIMER_INTERVAL;
            for client in self.clients.iter_mut().filter(|client| client.due <= now) {
                client.elapse(self.epoch, now);
            }
        }
    }

    fn send_due(&mut self, pace: Option<&mut Pace>) {
        let Some(pace) = pace else { return };
        let now = Instant::now();
        if now < pace.next {
            return;
        }
        // Send a late burst at once without delaying the following ones.
        pace.next += pace.interval;
        pace.sent += pace.burst;
        self.clients[0].publish(pace.burst, self.epoch, now);
    }

    fn receive(&mut self, index: usize) {
        let client = &mut self.clients[index];
        let bytes_max = if client.counts_headers_only() { HEADER_BYTES } else { DATAGRAM_BYTES };
        let count = self.batch.receive(&client.socket, bytes_max);
        for datagram in 0..count {
            let (bytes, source) = self.batch.get(datagram);
            // Read the clock for each datagram, because the delay includes the decryption of the datagrams before it.
            let now = Instant::now();
            client.receive(bytes, source, self.epoch, now);
        }
    }
}
