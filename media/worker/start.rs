//! Starts the media workers: binds sockets, finds external addresses and creates threads.

use crate::command::{MediaCommand, MediaEvent};
use crate::transport::Certificate;
use crate::worker::address_updater::{AddressUpdater, MediaPorts};
use crate::worker::arena::SendArena;
use crate::worker::config::{MediaConfig, MediaStartError};
use crate::worker::core::{CoreConfig, WorkerCore, WorkerRoutes};
use crate::worker::event_loop::EventLoop;
use crate::worker::external::external_addresses;
use crate::worker::handle::{
    CONTROL_TO_WORKER_CAPACITY, MediaPlane, WORKER_TO_CONTROL_CAPACITY, WakeOnDrop, WorkerHandle,
};
use crate::worker::route_table::RouteTable;
use crate::worker::socket::BatchSocket;
use crate::worker::standby_paths::StandbyPaths;
use crate::worker::steering::Steering;
use crate::worker::tcp::{CONNECTIONS_TO_WORKER_CAPACITY, ConnectionInput, ConnectionServer, ConnectionSink, accept};
use crate::worker::udp_ports::UdpPort;
use crate::worker::wake::Waker;
use crate::worker::worker_addresses::{NodeAddresses, UdpAddress, WorkerAddresses};
use crate::worker::worker_channels::{WorkerChannels, connect_cores};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, RwLock};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// ICE-TCP connections that may wait to be accepted.
const BACKLOG: i32 = 1024;

/// Starts the worker threads. They end when every clone of the [`MediaPlane`] is dropped.
///
/// Must be called within a tokio runtime, which serves the ICE-TCP connections.
///
/// # Errors
/// [`MediaStartError`] with the address or resource that is not available.
pub async fn start(
    config: MediaConfig,
) -> Result<(MediaPlane, AddressUpdater, mpsc::Receiver<MediaEvent>), MediaStartError> {
    if config.bind.is_empty() {
        return Err(MediaStartError::NoAddress);
    }
    if config.udp_ports.is_empty() {
        return Err(MediaStartError::NoPort);
    }

    if !config.unbound_addresses().is_empty() {
        tracing::warn!(addresses = ?config.unbound_addresses(), "too many local addresses, media is not bound to these");
    }

    let fallback_certificate = Certificate::generate().map(Arc::new)?;
    let listeners = listen(&config)?;
    let own_tcp = listeners.iter().filter_map(|listener| listener.local_addr().ok());
    let tcp: Vec<SocketAddr> = own_tcp.chain(config.shared_tcp.iter().copied()).collect();
    let (events, event_receiver) = mpsc::channel(WORKER_TO_CONTROL_CAPACITY);
    let (udp_ports, first_sockets): (Vec<UdpPort>, Vec<Vec<BatchSocket>>) = bind_ports(&config)?.into_iter().unzip();
    first_sockets.iter().flatten().take(1).for_each(BatchSocket::warn_of_small_buffers);

    // Before the other workers have sockets, which might receive the responses.
    let external = external_addresses(&first_sockets, &config.stun_servers).await;
    check_external(&config, &first_sockets, &external)?;
    let count = config.worker_count();
    let shared_ports: Vec<u16> = udp_ports.iter().filter(|port| port.owner.is_none()).map(|port| port.number).collect();
    let common_udp_port = config.common_udp_port.filter(|port| shared_ports.contains(port));
    #[expect(clippy::disallowed_methods, reason = "the shell reads the clock")]
    let routes = Arc::new(RouteTable::new(count, shared_ports, std::time::Instant::now()));
    let steering = Steering::start(Arc::clone(&routes)).map_err(MediaStartError::Worker)?;

    let mut sockets: Vec<Vec<BatchSocket>> = (0..count).map(|_| Vec::new()).collect();
    let mut addresses = vec![WorkerAddresses { udp: Vec::new(), tcp }; count];
    for ((port, firsts), external) in udp_ports.iter().zip(first_sockets).zip(external) {
        for (first, external) in firsts.into_iter().zip(external) {
            let local = first.local();
            for (worker, socket) in distribute(&config, *port, first, &steering)?.into_iter().enumerate() {
                addresses[worker].udp.extend((!socket.is_shared()).then_some(UdpAddress { local, external }));
                sockets[worker].push(socket);
            }
        }
    }

    let mut handles = Vec::new();
    let mut sinks = Vec::new();
    let mut queues = Vec::new();
    for addresses in &addresses {
        let (handle, sink, worker_queues) = worker_queues(addresses, &config.addresses)?;
        handles.push(handle);
        sinks.push(sink);
        queues.push(worker_queues);
    }

    let sinks = Arc::new(sinks);
    let wakers: Vec<Waker> = queues.iter().map(|worker_queues| worker_queues.waker.clone()).collect();
    let standby_paths = StandbyPaths::default();
    let places = cores(&config, &routes, &standby_paths).into_iter().zip(WorkerChannels::for_workers(&wakers));
    for (index, ((worker_queues, sockets), (core, channels))) in queues.into_iter().zip(sockets).zip(places).enumerate()
    {
        let event_loop = EventLoop {
            core,
            channels,
            arena: arena(sockets),
            commands: worker_queues.commands,
            connections: worker_queues.connections,
            workers: sinks.clone(),
            events: events.clone(),
            turn_requests: config.turn_requests.clone(),
            waker: worker_queues.waker,
            steering: steering.clone(),
            is_idle: worker_queues.is_idle,
            turns: worker_queues.turns,
            has_new_sockets: false,
            backlog: None,
        };

        std::thread::Builder::new()
            .name(format!("media-{index}"))
            .spawn(move || event_loop.run())
            .map_err(MediaStartError::Worker)?;
    }

    let tcp_port = listeners.first().and_then(|listener| listener.local_addr().ok()).map(|local| local.port());
    for listener in listeners {
        tokio::spawn(accept(listener, sinks.clone(), Arc::clone(&routes)));
    }

    let workers = Arc::new(handles);
    let ports = MediaPorts { udp: udp_ports, tcp: tcp_port, routes: Arc::clone(&routes), steering };
    let updater = AddressUpdater::new(&workers, Arc::clone(&sinks), ports, addresses, config.bound_addresses());
    let connections = ConnectionServer::new(sinks, routes);
    let plane = MediaPlane { workers, fallback_certificate, connections, common_udp_port, standby_paths };
    Ok((plane, updater, event_receiver))
}

/// Binds the first socket of each UDP port at each address. Shared ports are last, as they are among a worker's candidates.
fn bind_ports(config: &MediaConfig) -> Result<Vec<(UdpPort, Vec<BatchSocket>)>, MediaStartError> {
    let mut ports = Vec::new();
    let numbers = &config.udp_ports[..config.udp_ports.len().min(config.worker_count())];
    for (worker, number) in numbers.iter().enumerate() {
        let is_shared = numbers.len() == 1 || config.common_udp_port == Some(*number);
        let sockets = bind(config, *number)?;
        let number = sockets.first().map_or(*number, |socket| socket.local().port());
        ports.push((UdpPort { number, owner: (!is_shared).then_some(worker) }, sockets));
    }

    ports.sort_by_key(|(port, _)| port.owner.is_none());
    if let Some(number) = config.common_udp_port.filter(|number| !numbers.contains(number)) {
        match bind(&MediaConfig { same_machine: Vec::new(), ..config.clone() }, number) {
            Ok(sockets) => ports.push((UdpPort { number, owner: None }, sockets)),
            Err(error) => {
                let reason = std::error::Error::source(&error).map(ToString::to_string);
                tracing::warn!(%error, reason, "clients whose firewall passes only this UDP port connect by TCP");
            }
        }
    }

    Ok(ports)
}

/// Returns a socket at the address of `first` for each worker.
fn distribute(
    config: &MediaConfig,
    port: UdpPort,
    first: BatchSocket,
    steering: &Steering,
) -> Result<Vec<BatchSocket>, MediaStartError> {
    let address = first.local();
    let failed = |source| MediaStartError::Bind { protocol: "udp", address, source };
    let mut sockets = port.distribute(first, config.worker_count(), steering).map_err(failed)?;
    if !config.bound_addresses().contains(&address.ip()) {
        sockets.iter_mut().try_for_each(|socket| socket.accept_only_from(&config.same_machine)).map_err(failed)?;
    }
    Ok(sockets)
}

fn bind(config: &MediaConfig, port: u16) -> Result<Vec<BatchSocket>, MediaStartError> {
    let mut port = port;
    let mut sockets = Vec::new();
    for address in config.bound_addresses() {
        let address = SocketAddr::new(*address, port);
        let mut socket =
            BatchSocket::bind(address).map_err(|source| MediaStartError::Bind { protocol: "udp", address, source })?;

        // All addresses of a worker use one port number, also if the configuration allows any.
        port = socket.local().port();
        if let Some(advertised) =
            config.addresses.advertised.iter().find(|advertised| advertised.is_ipv4() == socket.is_ipv4())
        {
            socket.prefer_source(*advertised);
        }

        sockets.push(socket.with_feedback_socket());
    }

    sockets.extend(bind_same_machine(&config.same_machine, port));
    Ok(sockets)
}

/// Binds the socket for browsers on this machine that do not use loopback.
fn bind_same_machine(sources: &[Ipv4Addr], port: u16) -> Option<BatchSocket> {
    let address = SocketAddr::from((*sources.first()?, port));
    let bound = BatchSocket::bind(address).map(BatchSocket::with_feedback_socket).and_then(|mut socket| {
        socket.accept_only_from(sources)?;
        Ok(socket)
    });
    bound.inspect_err(|error| tracing::warn!(%address, %error, "browsers without loopback cannot connect")).ok()
}

/// A node that only has private addresses would accept participants whose media cannot arrive.
fn check_external(
    config: &MediaConfig,
    workers: &[Vec<BatchSocket>],
    external: &[Vec<Option<SocketAddr>>],
) -> Result<(), MediaStartError> {
    let is_needed = config.use_external_ip && config.addresses.advertised.is_empty();
    let may_have_one = workers.iter().flatten().any(|socket| !socket.local().ip().is_loopback());
    let is_found = external.iter().flatten().any(Option::is_some);
    if is_needed && may_have_one && !is_found { Err(MediaStartError::NoExternalAddress) } else { Ok(()) }
}

fn listen(config: &MediaConfig) -> Result<Vec<TcpListener>, MediaStartError> {
    let mut listeners: Vec<TcpListener> = Vec::new();
    let Some(mut port) = config.tcp_port else { return Ok(listeners) };
    for address in config.bound_addresses() {
        let address = SocketAddr::new(*address, port);
        let failed = |source| MediaStartError::Bind { protocol: "tcp", address, source };
        let listener = listen_at(address).map_err(failed)?;
        port = listener.local_addr().map_err(failed)?.port();
        listeners.push(listener);
    }

    Ok(listeners)
}

pub(super) fn listen_at(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = socket2::Socket::new(socket2::Domain::for_address(address), socket2::Type::STREAM, None)?;
    if address.is_ipv6() {
        // Otherwise a listener on all IPv6 addresses also takes the port of the IPv4 addresses.
        socket.set_only_v6(true)?;
    }

    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// The receiving ends of a worker's queues, before its thread exists.
struct WorkerQueues {
    commands: mpsc::Receiver<MediaCommand>,
    connections: mpsc::Receiver<ConnectionInput>,
    waker: Waker,
    is_idle: Arc<AtomicBool>,
    turns: Arc<AtomicU64>,
}

fn worker_queues(
    addresses: &WorkerAddresses,
    node: &NodeAddresses,
) -> Result<(WorkerHandle, ConnectionSink, WorkerQueues), MediaStartError> {
    let waker = Waker::new().map_err(MediaStartError::Worker)?;
    let (commands, command_receiver) = mpsc::channel(CONTROL_TO_WORKER_CAPACITY);
    let (inputs, connections) = mpsc::channel(CONNECTIONS_TO_WORKER_CAPACITY);
    let candidates = RwLock::new(addresses.candidates(node).into());
    let is_idle = Arc::<AtomicBool>::default();
    let turns = Arc::<AtomicU64>::default();

    let handle = WorkerHandle {
        commands,
        candidates,
        is_idle: Arc::clone(&is_idle),
        turns: Arc::clone(&turns),
        waker: Some(WakeOnDrop(waker.clone())),
    };

    let sink = ConnectionSink { inputs, waker: waker.clone() };
    Ok((handle, sink, WorkerQueues { commands: command_receiver, connections, waker, is_idle, turns }))
}

/// Creates the arena of a worker. Its own sockets come first, because the table of sockets is limited.
fn arena(sockets: Vec<BatchSocket>) -> SendArena {
    let (of_others, own): (Vec<_>, Vec<_>) = sockets.into_iter().partition(BatchSocket::is_shared);
    let mut arena = SendArena::new(own);
    of_others.into_iter().for_each(|socket| arena.sockets.add(socket, None));
    arena
}

/// Creates the cores of all workers, connected with each other.
fn cores(config: &MediaConfig, table: &Arc<RouteTable>, standby_paths: &StandbyPaths) -> Vec<WorkerCore> {
    let core = |routes| {
        let mut core = WorkerCore::new(core_config(config, standby_paths.clone()));
        core.set_routes(routes);
        core
    };
    let mut cores: Vec<WorkerCore> = WorkerRoutes::for_workers(table).into_iter().map(core).collect();
    connect_cores(&mut cores);
    cores
}

fn core_config(config: &MediaConfig, standby_paths: StandbyPaths) -> CoreConfig {
    CoreConfig {
        standby_paths,
        has_turn_server: config.turn_requests.is_some(),
        hold: config.hold,
        allow_pause: config.allow_pause,
        speech: config.speech,
        congestion_control: config.congestion_control,
        slow_reader_threshold: config.slow_reader_threshold,
        gcm: config.gcm,
        test_switches: config.test_switches,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;
    use std::time::Duration;

    fn ports(plane: &MediaPlane) -> Vec<Vec<u16>> {
        let udp = |worker| plane.candidates(worker).iter().filter(|it| !it.tcp).map(|it| it.address.port()).collect();
        (0..plane.worker_count()).map(udp).collect()
    }

    fn free_port() -> u16 {
        UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
    }

    async fn until(condition: impl Fn() -> bool) {
        let polling = async {
            while !condition() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), polling).await.unwrap();
    }

    #[tokio::test]
    async fn workers_share_one_port_which_no_other_node_gets_until_they_end() {
        let (plane, _updater, _events) = start(MediaConfig { workers: 3, ..MediaConfig::default() }).await.unwrap();
        let port = ports(&plane)[0][0];
        assert_eq!(ports(&plane), [[port]; 3]);
        let second = start(MediaConfig { udp_ports: vec![port], workers: 3, ..MediaConfig::default() }).await;
        assert!(
            matches!(second, Err(MediaStartError::Bind { source, .. }) if source.kind() == std::io::ErrorKind::AddrInUse)
        );
        drop(plane);
        until(|| UdpSocket::bind(("127.0.0.1", port)).is_ok()).await;
    }

    #[tokio::test]
    async fn several_ports_have_one_worker_each_and_all_share_the_common_port() {
        let common = free_port();
        for (udp_ports, counts) in [(vec![0, 0], [2, 2]), (vec![common, 0], [1, 2])] {
            let config = MediaConfig { udp_ports, workers: 3, common_udp_port: Some(common), ..MediaConfig::default() };
            let (plane, ..) = start(config).await.unwrap();
            let ports = ports(&plane);
            assert_eq!(ports.iter().map(Vec::len).collect::<Vec<_>>(), counts);
            assert!(ports[0][0] != ports[1][0] && ports.iter().all(|ports| ports.last() == Some(&common)), "{ports:?}");
            assert_eq!(plane.common_udp_port(), Some(common));
            drop(plane);
            until(|| UdpSocket::bind(("127.0.0.1", common)).is_ok()).await;
        }
    }

    #[tokio::test]
    async fn measured_worker_is_idle_until_its_next_input() {
        let (plane, ..) = start(MediaConfig::default()).await.unwrap();
        assert!(!plane.is_idle(0));
        let (reply, load) = tokio::sync::oneshot::channel();
        plane.send(0, MediaCommand::Measure { reply }).unwrap();
        load.await.unwrap();

        // The wake-up for the command may come after the worker has found it, and then takes another measurement.
        until(|| {
            plane.is_idle(0)
                || plane.send(0, MediaCommand::Measure { reply: tokio::sync::oneshot::channel().0 }).is_err()
        })
        .await;

        UdpSocket::bind("127.0.0.1:0").unwrap().send_to(b"input", plane.candidates(0)[0].address).unwrap();
        until(|| !plane.is_idle(0)).await;
    }
}
