//! Starts the media workers: binds sockets, finds external addresses and creates threads.

use crate::command::{MediaCommand, MediaEvent};
use crate::transport::Certificate;
use crate::worker::address_updater::{AddressUpdater, MediaPorts};
use crate::worker::arena::SendArena;
use crate::worker::config::{MediaConfig, MediaStartError};
use crate::worker::core::{CoreConfig, WorkerCore};
use crate::worker::event_loop::EventLoop;
use crate::worker::external::external_addresses;
use crate::worker::handle::{CONTROL_TO_WORKER_CAPACITY, MediaPlane, WORKER_TO_CONTROL_CAPACITY, WorkerHandle};
use crate::worker::socket::BatchSocket;
use crate::worker::source_filter::accept_only_from;
use crate::worker::tcp::{CONNECTIONS_TO_WORKER_CAPACITY, ConnectionInput, ConnectionServer, ConnectionSink, accept};
use crate::worker::wake::Waker;
use crate::worker::worker_addresses::{NodeAddresses, UdpAddress, WorkerAddresses};
use crate::worker::worker_channels::{WorkerChannels, connect_cores};
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::{Arc, RwLock};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// ICE-TCP connections that may wait to be accepted.
const BACKLOG: i32 = 1024;

/// Starts one worker thread per UDP port. The workers end when every clone of the [`MediaPlane`] is dropped.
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
    let mut worker_sockets = Vec::new();
    for port in &config.udp_ports {
        worker_sockets.push(bind(&config, *port)?);
    }
    let common = common_sockets(&config, &mut worker_sockets);
    let (mut handles, mut sinks, mut queues) = (Vec::new(), Vec::new(), Vec::new());
    let external = external_addresses(&worker_sockets, &config.stun_servers).await;
    check_external(&config, &worker_sockets, &external)?;
    let mut udp: Vec<Vec<UdpAddress>> = worker_sockets.iter().zip(external).map(udp_addresses).collect();
    let common_udp_port = common.is_some().then_some(config.common_udp_port).flatten();
    let ports = MediaPorts {
        udp: worker_sockets.iter().map(|sockets| ports_of(sockets)).collect(),
        common_udp: common_udp_port,
        tcp: listeners.first().and_then(|listener| listener.local_addr().ok()).map(|local| local.port()),
    };
    if let Some((owner, common)) = common {
        let common = udp[owner][common].to_vec();
        let others = udp.iter_mut().enumerate().filter(|(worker, _)| *worker != owner);
        others.for_each(|(_, addresses)| addresses.extend_from_slice(&common));
    }
    let addresses: Vec<WorkerAddresses> =
        udp.into_iter().map(|udp| WorkerAddresses { udp, tcp: tcp.clone() }).collect();
    for addresses in &addresses {
        let (handle, sink, worker_queues) = worker_queues(addresses, &config.addresses)?;
        handles.push(handle);
        sinks.push(sink);
        queues.push(worker_queues);
    }
    let sinks = Arc::new(sinks);
    let arenas = arenas(worker_sockets).map_err(MediaStartError::Worker)?;
    let mut cores: Vec<WorkerCore> =
        (0..queues.len()).map(|index| WorkerCore::new(core_config(&config, (index, queues.len())))).collect();
    connect_cores(&mut cores);
    let wakers: Vec<Waker> = queues.iter().map(|worker_queues| worker_queues.waker.clone()).collect();
    let places = cores.into_iter().zip(WorkerChannels::for_workers(&wakers));
    for (index, ((worker_queues, arena), (core, channels))) in queues.into_iter().zip(arenas).zip(places).enumerate() {
        let event_loop = EventLoop {
            core,
            channels,
            arena,
            commands: worker_queues.commands,
            connections: worker_queues.connections,
            workers: sinks.clone(),
            events: events.clone(),
            turn_requests: config.turn_requests.clone(),
            waker: worker_queues.waker,
            has_new_sockets: false,
        };
        std::thread::Builder::new()
            .name(format!("media-{index}"))
            .spawn(move || event_loop.run())
            .map_err(MediaStartError::Worker)?;
    }
    for listener in listeners {
        tokio::spawn(accept(listener, sinks.clone()));
    }
    let workers = Arc::new(handles);
    let updater = AddressUpdater::new(&workers, Arc::clone(&sinks), ports, addresses, config.bound_addresses());
    let connections = ConnectionServer::new(sinks);
    let plane = MediaPlane { workers, fallback_certificate, connections, common_udp_port };
    Ok((plane, updater, event_receiver))
}

/// Returns the different ports of these sockets.
fn ports_of(sockets: &[BatchSocket]) -> Vec<u16> {
    let mut ports: Vec<u16> = sockets.iter().map(|socket| socket.local().port()).collect();
    ports.dedup();
    ports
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

/// Returns the worker with the port that all share, and which of its sockets these are. Without a worker that has this port
/// anyway, the first one gets further sockets.
fn common_sockets(config: &MediaConfig, workers: &mut [Vec<BatchSocket>]) -> Option<(usize, Range<usize>)> {
    let port = config.common_udp_port?;
    if let Some(owner) = config.udp_ports.iter().position(|own| *own == port) {
        return Some((owner, 0..workers[owner].len()));
    }
    let sockets = bind(&MediaConfig { same_machine: Vec::new(), ..config.clone() }, port);
    let sockets = sockets.inspect_err(|error| {
        let reason = std::error::Error::source(error).map(ToString::to_string);
        tracing::warn!(%error, reason, "clients whose firewall passes only this UDP port connect by TCP");
    });
    let first = workers.first_mut()?;
    let start = first.len();
    first.extend(sockets.ok()?);
    Some((0, start..first.len()))
}

fn udp_addresses((sockets, external): (&Vec<BatchSocket>, Vec<Option<SocketAddr>>)) -> Vec<UdpAddress> {
    let pairs = sockets.iter().zip(external);
    pairs.map(|(socket, external)| UdpAddress { local: socket.local(), external }).collect()
}

/// Binds the socket for browsers on this machine that do not use loopback.
fn bind_same_machine(sources: &[Ipv4Addr], port: u16) -> Option<BatchSocket> {
    let address = SocketAddr::from((*sources.first()?, port));
    let bound = BatchSocket::bind(address).and_then(|socket| {
        accept_only_from(socket.descriptor(), sources)?;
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
}

fn worker_queues(
    addresses: &WorkerAddresses,
    node: &NodeAddresses,
) -> Result<(WorkerHandle, ConnectionSink, WorkerQueues), MediaStartError> {
    let waker = Waker::new().map_err(MediaStartError::Worker)?;
    let (commands, command_receiver) = mpsc::channel(CONTROL_TO_WORKER_CAPACITY);
    let (inputs, connections) = mpsc::channel(CONNECTIONS_TO_WORKER_CAPACITY);
    let candidates = RwLock::new(addresses.candidates(node).into());
    let handle = WorkerHandle { commands, candidates, waker: Some(waker.clone()) };
    let sink = ConnectionSink { inputs, waker: waker.clone() };
    Ok((handle, sink, WorkerQueues { commands: command_receiver, connections, waker }))
}

/// Creates one arena per worker with its own sockets and handles of all other workers' sockets.
fn arenas(worker_sockets: Vec<Vec<BatchSocket>>) -> std::io::Result<Vec<SendArena>> {
    let mut borrowed = Vec::new();
    for index in 0..worker_sockets.len() {
        let others = worker_sockets.iter().enumerate().filter(|(other, _)| *other != index);
        let shared = others.flat_map(|(_, sockets)| sockets).map(BatchSocket::share);
        borrowed.push(shared.collect::<std::io::Result<Vec<_>>>()?);
    }
    let arenas = worker_sockets.into_iter().zip(borrowed).map(|(own, others)| {
        let mut arena = SendArena::new(own);
        arena.sockets.add_shared(others);
        arena
    });
    Ok(arenas.collect())
}

fn core_config(config: &MediaConfig, worker: (usize, usize)) -> CoreConfig {
    CoreConfig {
        worker,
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
