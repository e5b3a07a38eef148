//! The thread that keeps the kernel's steering programs current. Until a new route is part of them, the workers hand its
//! datagrams over to each other.
#![expect(clippy::disallowed_methods, reason = "the thread limits its share of the time")]

use crate::worker::bpf::attach;
use crate::worker::route_table::RouteTable;
use crate::worker::socket::BatchSocket;
use crate::worker::steering_program::{SteeredRoute, SteeringProgram, routes_max};
use socket2::Socket;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Shortest and longest pause after an update. The kernel compiles each program, so joins in quick succession share one.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Between these limits a pause is this many times as long as the update.
const PAUSE_FACTOR: u32 = 400;
/// Time after which a longer program is tried again. The kernel may have been short of memory, or its limit may have risen.
const LIMIT_TIME: Duration = Duration::from_secs(60);

/// The sockets of all workers at one address: an `SO_REUSEPORT` group.
#[derive(Debug)]
struct Group {
    /// Any of the sockets. The workers close them when they end, or when the address is gone.
    socket: Weak<Socket>,
    local: SocketAddr,
    attached: Option<SteeringProgram>,
    /// Number of routes that the kernel accepts, and the time at which it refused more.
    limit: Option<(usize, Instant)>,
    has_warned: bool,
}

/// A handle of the thread, which ends when all handles are dropped.
#[derive(Clone, Debug)]
pub(crate) struct Steering {
    changes: SyncSender<()>,
    /// The workers never lock it.
    groups: Arc<Mutex<Vec<Group>>>,
}

impl Steering {
    /// Starts the thread, unless there is only one worker.
    pub(crate) fn start(routes: Arc<RouteTable>) -> io::Result<Self> {
        let (changes, receiver) = sync_channel(1);
        let steering = Self { changes, groups: Arc::default() };
        if routes.workers() > 1 {
            let groups = Arc::clone(&steering.groups);
            std::thread::Builder::new()
                .name("media-steering".into())
                .spawn(move || run(&receiver, &routes, &groups))?;
        }
        Ok(steering)
    }

    /// Steers the datagrams of the group to which this socket belongs.
    pub(crate) fn add_group(&self, socket: &BatchSocket) {
        let local = socket.local();
        let socket = socket.downgrade();
        let group = Group { socket, local, attached: None, limit: None, has_warned: false };
        self.groups.lock().unwrap_or_else(PoisonError::into_inner).push(group);
        self.update();
    }

    /// Requests an update without waiting.
    pub(crate) fn update(&self) {
        // If the queue is full, an update is due anyway.
        let _ = self.changes.try_send(());
    }
}

fn run(changes: &Receiver<()>, table: &RouteTable, groups: &Mutex<Vec<Group>>) {
    while changes.recv().is_ok() {
        let began = Instant::now();
        let [ipv4, ipv6] = table.steered_routes();
        groups.lock().unwrap_or_else(PoisonError::into_inner).retain_mut(|group| {
            let Some(socket) = group.socket.upgrade() else { return false };
            let is_ipv4 = group.local.is_ipv4();
            group.update(began, if is_ipv4 { &ipv4 } else { &ipv6 }, table.workers(), |program| {
                attach(
                    socket.as_raw_fd(),
                    libc::SO_ATTACH_REUSEPORT_CBPF,
                    &mut program.instructions(table.seed(), is_ipv4),
                )
            });

            true
        });

        std::thread::sleep((began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

impl Group {
    /// Attaches a program with as many routes as the kernel accepts. If it accepts none, the former program stays.
    fn update(
        &mut self,
        now: Instant,
        routes: &[SteeredRoute],
        workers: usize,
        mut attach: impl FnMut(&SteeringProgram) -> io::Result<()>,
    ) {
        self.limit.take_if(|(_, since)| now.saturating_duration_since(*since) >= LIMIT_TIME);
        let mut count = self.limit.map_or(routes_max(workers), |(limit, _)| limit).min(routes.len());
        let error = loop {
            let program = SteeringProgram::new(routes, workers, count);
            if self.attached.as_ref() == Some(&program) {
                break None;
            }

            match attach(&program) {
                Ok(()) => {
                    self.attached = Some(program);
                    break None;
                }
                // The limit is in bytes of the kernel's own translation, so only an attempt shows whether a program fits.
                Err(error) if error.raw_os_error() == Some(libc::ENOMEM) && count > 0 => {
                    count = count * 7 / 8;
                    self.limit = Some((count, now));
                }
                Err(error) => break Some(error),
            }
        };

        if (error.is_some() || count < routes.len()) && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                address = %self.local,
                paths = routes.len(),
                steered = if error.is_some() { 0 } else { count },
                error = error.map(tracing::field::display),
                "the kernel does not steer all clients to their media workers, which costs CPU. Raise net.core.optmem_max to \
                 131072, or set rtc.udp_port to a range"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::socket::{Inbox, ReceiveBuffers, readable, wait_readable};
    use crate::worker::steering_program::{Rank, steering_key};
    use std::net::UdpSocket;

    const SEED: u32 = 0xdead_beef;
    const RTP: &[u8] = &[0x80, 96];
    const FEEDBACK: &[u8] = &[0x8f, 205];
    const CHANNEL_DATA: &[u8] = &[0x40, 0];

    /// The sockets of all workers at one port.
    struct Port {
        sockets: Vec<BatchSocket>,
        buffers: ReceiveBuffers,
    }

    impl Port {
        fn new(address: &str, workers: usize) -> Self {
            let first = BatchSocket::bind(address.parse().unwrap()).unwrap().with_feedback_socket();
            Self { sockets: first.into_group(workers).unwrap(), buffers: ReceiveBuffers::new() }
        }

        fn attach(&self, routes: &[SteeredRoute]) {
            let program = SteeringProgram::new(routes, self.sockets.len(), routes.len());
            let mut code = program.instructions(SEED, self.sockets[0].is_ipv4());
            attach(self.sockets[0].descriptor(), libc::SO_ATTACH_REUSEPORT_CBPF, &mut code).unwrap();
        }

        /// Sends a datagram, and returns the worker and the queue that receive it.
        fn deliver(&mut self, client: &UdpSocket, datagram: &[u8]) -> (usize, Inbox) {
            client.send_to(datagram, self.sockets[0].local()).unwrap();
            let queues = (0..self.sockets.len()).flat_map(|worker| [(worker, Inbox::Media), (worker, Inbox::Feedback)]);
            let descriptor = |(worker, inbox): (usize, Inbox)| readable(self.sockets[worker].descriptor_of(inbox));
            let mut entries: Vec<_> = queues.clone().map(descriptor).collect();
            wait_readable(&mut entries, Duration::from_secs(10));
            let ((worker, inbox), _) = queues.zip(entries).find(|(_, entry)| entry.revents != 0).unwrap();
            assert_eq!(self.sockets[worker].receive(inbox, &mut self.buffers), 1);
            (worker, inbox)
        }
    }

    fn routes(sources: impl Iterator<Item = SocketAddr>, workers: usize) -> Vec<SteeredRoute> {
        let route = |(number, source): (usize, SocketAddr)| SteeredRoute {
            key: steering_key(SEED, source),
            worker: number % workers,
            rank: Rank::Subscriber,
        };
        sources.enumerate().map(route).collect()
    }

    /// These numbers fit into the 20 KiB of kernels before 6.9.
    #[test]
    fn kernel_delivers_thousands_of_clients_to_their_workers() {
        for (workers, clients) in [(2, 8_000), (7, 8_000), (62, 4_000)] {
            let mut port = Port::new("127.0.0.1:0", workers);
            let number = port.sockets[0].local().port();
            let source = |client: usize| SocketAddr::from(([127, 1, (client >> 8) as u8, client as u8], number));
            let routes = routes((0..clients).map(source), workers);
            port.attach(&routes);

            for (client, route) in routes.iter().enumerate().step_by(3) {
                let client = UdpSocket::bind(source(client)).unwrap();
                assert_eq!(port.deliver(&client, RTP), (route.worker, Inbox::Media));
                assert_eq!(port.deliver(&client, FEEDBACK), (route.worker, Inbox::Feedback));
            }
        }
    }

    #[test]
    fn kernel_tells_the_ports_of_one_address_apart_in_both_families() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            // IPv6 may be switched off.
            let Ok(first) = UdpSocket::bind(address) else { continue };
            let others = (1..100).map(|_| UdpSocket::bind(address).unwrap());
            let clients: Vec<UdpSocket> = others.chain([first]).collect();
            let mut port = Port::new(address, 5);
            let routes = routes(clients.iter().map(|client| client.local_addr().unwrap()), 5);
            port.attach(&routes);

            for (client, route) in clients.iter().zip(routes) {
                assert_eq!(port.deliver(client, RTP), (route.worker, Inbox::Media), "{address}");
            }
        }
    }

    #[test]
    fn turn_client_keeps_its_worker_when_routes_change() {
        let mut port = Port::new("127.0.0.1:0", 5);
        let client = UdpSocket::bind("127.0.0.1:0").unwrap();
        let receivers = [0, 50, 100, 200, 400, 800].map(|count| {
            port.attach(&routes((0..count).map(|number| ([192, 0, 2, 1], number).into()), 5));
            assert_eq!(port.deliver(&client, RTP).1, Inbox::Media, "an unknown client");
            port.deliver(&client, CHANNEL_DATA)
        });
        assert_eq!(receivers, [(receivers[0].0, Inbox::Media); 6]);
    }

    #[test]
    fn program_shrinks_to_the_kernels_limit_and_grows_later() {
        let local = "127.0.0.1:1".parse().unwrap();
        let mut group = Group { socket: Weak::new(), local, attached: None, limit: None, has_warned: false };
        let routes = routes((0..3_000).map(|number| ([192, 0, 2, 1], number).into()), 4);
        let start = Instant::now();

        let mut attempts = |now, length_max| {
            let mut lengths = Vec::new();
            group.update(now, &routes, 4, |program| {
                lengths.push(program.instructions(SEED, true).len());
                let fits = lengths.last() <= Some(&length_max);
                if fits { Ok(()) } else { Err(io::Error::from_raw_os_error(libc::ENOMEM)) }
            });
            lengths
        };

        let first = attempts(start, 400);
        assert!(first[0] > 500 && (340..=400).contains(first.last().unwrap()), "{first:?}");
        assert_eq!(attempts(start + LIMIT_TIME / 2, 4_096), [0; 0], "the program is unchanged");
        assert_eq!(attempts(start + LIMIT_TIME, 4_096), [first[0]]);
        assert!(group.has_warned);
    }
}
