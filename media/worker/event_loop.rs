//! The thread of one worker: waits for input, reads batches, runs the core and sends. Decisions are in the core.
#![expect(clippy::disallowed_methods, reason = "the event loop reads the clock for the core")]

use crate::command::{LateDatagram, MediaCommand, MediaEvent, RelayTarget};
use crate::id::Path;
use crate::transport::classify;
use crate::worker::arena::SendArena;
use crate::worker::coalescing::Coalescing;
use crate::worker::config::TurnRequest;
use crate::worker::core::{RelayedDatagram, WorkerCore};
use crate::worker::cpu_time::thread_cpu_time;
use crate::worker::descriptors::Descriptors;
use crate::worker::feedback_wait::FeedbackWait;
use crate::worker::queue_delay;
use crate::worker::socket::{Inbox, RECEIVE_BATCH, ReceiveBuffers};
use crate::worker::steering::Steering;
use crate::worker::tcp::{ConnectionInput, ConnectionSink};
use crate::worker::wake::Waker;
use crate::worker::worker_channels::WorkerChannels;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::mpsc;

/// Batches read from one socket before the next socket is read.
const BATCHES_PER_TURN: usize = 16;
/// Time after which no further batch is read from a socket, so that timers and the other inputs get their turn.
const READ_TIME_MAX: Duration = Duration::from_millis(5);
/// Commands and TCP datagrams processed per turn, so that signalling cannot delay forwarding.
const INPUTS_PER_TURN: usize = 256;
/// Longest sleep of a worker without timers.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);
/// Longest sleep while the core still has events or messages to other workers, because their queue was full.
const EVENTS_RETRY: Duration = Duration::from_millis(5);
/// Longest sleep while datagrams wait for the kernel. A gigabit link empties the smallest usual send buffer in 2 ms.
const SEND_RETRY: Duration = Duration::from_micros(500);

/// State of one worker thread.
pub(crate) struct EventLoop {
    pub(crate) core: WorkerCore,
    pub(crate) arena: SendArena,
    pub(crate) commands: mpsc::Receiver<MediaCommand>,
    pub(crate) connections: mpsc::Receiver<ConnectionInput>,
    /// Every worker by index, for datagrams of migrated peers.
    pub(crate) workers: Arc<Vec<ConnectionSink>>,
    pub(crate) events: mpsc::Sender<MediaEvent>,
    pub(crate) turn_requests: Option<mpsc::Sender<TurnRequest>>,
    pub(crate) waker: Waker,
    pub(crate) channels: WorkerChannels,
    pub(crate) steering: Steering,
    /// Lets the control plane skip measurements, which would be the only work of an idle worker.
    pub(crate) is_idle: Arc<AtomicBool>,
    pub(crate) turns: Arc<AtomicU64>,
    /// Whether the arena has other own sockets than before.
    pub(crate) has_new_sockets: bool,
    /// If the current turn has left datagrams in a socket, the time for which they have waited.
    pub(crate) backlog: Option<Duration>,
}

impl EventLoop {
    /// Runs until every sender of commands is dropped. After a panic this worker's peers end and their clients
    /// reconnect; the worker restarts, and the rooms of other workers are not affected.
    pub(crate) fn run(mut self) {
        while catch_unwind(AssertUnwindSafe(|| self.run_turns())).is_err() {
            tracing::error!("a media worker panicked and restarts; its peers have ended");
            metrics::counter!("starling_media_worker_panics_total").increment(1);
            self.arena.discard();
            self.core.reset_after_panic();
            // The interrupted turn may have left input.
            self.waker.wake();
        }
    }

    fn run_turns(&mut self) {
        let mut buffers = ReceiveBuffers::new();
        let mut descriptors = self.descriptors();
        let mut stopped = false;
        let mut began = None;
        let mut coalescing = Coalescing::default();
        let mut feedback = FeedbackWait::default();
        while !stopped {
            began = Some(self.await_turn(began, &mut coalescing, feedback.deadline(), &mut descriptors));
            self.is_idle.store(false, Ordering::Relaxed);
            self.turns.fetch_add(1, Ordering::Relaxed);

            if descriptors.is_woken() {
                self.waker.reset();
                self.channels.clear_wake_flag();
            }

            self.receive_from_workers();
            self.read_ready(&descriptors, Inbox::Media, &mut buffers);
            self.read_feedback(&mut descriptors, &mut feedback, &mut buffers);
            self.process_connection_input();

            if std::mem::take(&mut self.has_new_sockets) {
                descriptors = self.descriptors();
            }

            stopped = self.process_commands();
            if self.core.process_backlog(Instant::now(), &mut self.arena) {
                self.waker.wake();
            }

            self.core.handle_timeout(Instant::now(), ntp_now(), &mut self.arena);
            self.arena.flush();
            self.relay();
            self.channels.wake_packet_receivers(&mut self.core);
            self.channels.send_messages(&mut self.core);

            if self.core.poll_steering_update() {
                self.steering.update();
            }
            self.publish_events();
        }
    }

    fn descriptors(&self) -> Descriptors {
        Descriptors::new(&self.waker, &self.arena)
    }

    /// Ends the turn that began at `began`, and sleeps until there is input or a timer expires. Returns the time at which
    /// the next turn should begin. Feedback counts as input unless it has a deadline.
    fn await_turn(
        &mut self,
        began: Option<Instant>,
        coalescing: &mut Coalescing,
        feedback_deadline: Option<Instant>,
        descriptors: &mut Descriptors,
    ) -> Instant {
        let mut now = Instant::now();
        let started = began.unwrap_or(now);
        let took = now.saturating_duration_since(started);
        let traffic = self.core.finish_turn(took, self.backlog.take());
        if let Some(rest) = self.core.rest_after_turn(took, now) {
            std::thread::sleep(rest);
            now = Instant::now();
        }

        let pause_end = coalescing.finish_turn(started, traffic);
        let send_retry = (!self.arena.backlog.is_empty()).then(|| now + SEND_RETRY);
        let due = self.core.poll_timeout(coalescing.is_busy(now));
        let due = due.into_iter().chain(feedback_deadline).chain(send_retry).min();
        if let Some(until) = pause_end.map(|end| due.map_or(end, |due| due.min(end))).filter(|until| *until > now) {
            std::thread::sleep(until - now);
            now = Instant::now();
        }

        let sleep_max =
            if self.core.has_events() || self.core.has_worker_messages() { EVENTS_RETRY } else { SLEEP_MAX };
        let wait = due.map_or(sleep_max, |due| due.saturating_duration_since(now).min(sleep_max));
        descriptors.wait(wait, feedback_deadline.is_none());
        Instant::now().min(now + wait)
    }

    /// Processes messages, packets and datagrams from other workers.
    fn receive_from_workers(&mut self) {
        let now = Instant::now();
        let mut more = self.channels.receive_messages(now, &mut self.core);
        more |= self.core.receive_from_workers(now, &mut self.arena);
        more |= self.core.receive_handed_over(now, &mut self.arena);
        if more {
            self.waker.wake();
        }
    }

    /// Passes on datagrams for other workers, for other nodes and for the TURN server. A full queue drops them, as a network would.
    fn relay(&mut self) {
        while let Some((path, datagram)) = self.core.poll_turn_request() {
            if let (Path::Udp { socket, remote }, Some(requests)) = (path, &self.turn_requests)
                && let Some(local) = self.arena.sockets.local_of(socket)
            {
                let _ = requests.try_send(TurnRequest { local, remote, datagram: datagram.freeze() });
            }
        }

        while let Some(RelayedDatagram { peer, to, path, datagram }) = self.core.poll_relayed() {
            match (to, path) {
                (RelayTarget::Worker(worker), Path::Udp { socket, remote }) => {
                    if let (Some(sink), Some(local)) = (self.workers.get(worker), self.arena.sockets.local_of(socket)) {
                        sink.try_put(ConnectionInput::Relayed { local, remote, datagram });
                    }
                }
                (RelayTarget::Worker(_), Path::Tcp { .. }) => {}
                (RelayTarget::Node(queue), path) => {
                    let late = LateDatagram { peer, remote: path.remote(), datagram: datagram.freeze() };
                    let _ = queue.try_send(late);
                }
            }
        }
    }

    fn read_feedback(&mut self, descriptors: &mut Descriptors, wait: &mut FeedbackWait, buffers: &mut ReceiveBuffers) {
        let now = Instant::now();
        let read = wait.is_due(now).then(|| {
            if wait.deadline().is_some() {
                descriptors.poll_feedback();
            }
            self.read_ready(descriptors, Inbox::Feedback, buffers)
        });
        wait.finish_turn(now, read);
    }

    /// Reads the sockets that have datagrams in this queue. Returns the number of datagrams.
    fn read_ready(&mut self, descriptors: &Descriptors, inbox: Inbox, buffers: &mut ReceiveBuffers) -> usize {
        descriptors.ready(inbox).map(|own| self.read(own, inbox, buffers)).sum()
    }

    fn read(&mut self, own: u8, inbox: Inbox, buffers: &mut ReceiveBuffers) -> usize {
        let mut total = 0;
        let mut began = None;
        for _ in 0..BATCHES_PER_TURN {
            let count = self.arena.sockets[own].receive(inbox, buffers);
            let now = Instant::now();
            let read_for = now.saturating_duration_since(*began.get_or_insert(now));
            self.core.prefetch_senders((0..count).filter_map(|position| {
                let socket = self.arena.sockets.socket_for(own, buffers.destination(position));
                let (remote, datagram) = buffers.datagram(position)?;
                Some((Path::Udp { socket, remote }, classify(datagram)))
            }));

            for position in 0..count {
                let socket = self.arena.sockets.socket_for(own, buffers.destination(position));
                if let Some((remote, datagram)) = buffers.datagram(position) {
                    let path = Path::Udp { socket, remote };
                    self.core.handle_datagram(now, path, datagram, &mut self.arena);
                }
            }

            self.core.forward_due(now, &mut self.arena);
            self.arena.flush();
            self.channels.wake_packet_receivers(&mut self.core);
            total += count;

            if count < RECEIVE_BATCH {
                return total;
            }
            if read_for >= READ_TIME_MAX {
                break;
            }
        }

        let delay = queue_delay::of_last_datagram(self.arena.sockets[own].descriptor_of(inbox), SystemTime::now());
        self.backlog = self.backlog.max(Some(delay.unwrap_or(Duration::MAX)));
        total
    }

    fn process_connection_input(&mut self) {
        for _ in 0..INPUTS_PER_TURN {
            match self.connections.try_recv() {
                Ok(ConnectionInput::Opened { connection, writer }) => self.arena.connections.open(connection, writer),
                Ok(ConnectionInput::Closed { connection }) => {
                    self.arena.connections.close(connection);
                    self.core.close_connection(Instant::now(), connection, &mut self.arena);
                }
                Ok(ConnectionInput::Datagram { connection, remote, mut datagram }) => {
                    let path = Path::Tcp { connection, remote };
                    self.core.handle_datagram(Instant::now(), path, &mut datagram, &mut self.arena);
                }
                Ok(ConnectionInput::Socket { socket, replaces }) => {
                    self.arena.sockets.add(socket, replaces);
                    self.has_new_sockets = true;
                }
                Ok(ConnectionInput::Relayed { local, remote, mut datagram }) => {
                    self.core.handle_from_worker(Instant::now(), local, remote, &mut datagram, &mut self.arena);
                }
                Ok(ConnectionInput::FromTurnServer { local, remote, datagram }) => {
                    if let Some(socket) = self.arena.sockets.socket_at(local) {
                        self.arena.send(Path::Udp { socket, remote }, &datagram);
                    }
                }
                Err(_) => return,
            }
        }

        self.waker.wake();
    }

    /// Processes commands. Returns whether the control plane has ended.
    fn process_commands(&mut self) -> bool {
        for _ in 0..INPUTS_PER_TURN {
            match self.commands.try_recv() {
                Ok(command) => {
                    if matches!(
                        command,
                        MediaCommand::ExportPeer { .. } | MediaCommand::Batch(_) | MediaCommand::Barrier { .. }
                    ) {
                        // Publish the peer's events of this worker before its next worker can produce any.
                        self.publish_events();
                    }

                    if matches!(command, MediaCommand::MeasurePressure { .. }) {
                        self.core.set_cpu_time(thread_cpu_time());
                    }

                    let is_idle =
                        matches!(command, MediaCommand::Measure { .. }) && self.core.poll_timeout(false).is_none();
                    self.is_idle.store(is_idle, Ordering::Relaxed);
                    self.core.handle_command(Instant::now(), command, &mut self.arena);
                }
                Err(mpsc::error::TryRecvError::Empty) => return false,
                Err(mpsc::error::TryRecvError::Disconnected) => return true,
            }
        }

        self.waker.wake();
        false
    }

    /// Publishes events while the control plane's queue has room. The rest stays in the core, which limits their
    /// number.
    fn publish_events(&mut self) {
        while let Ok(place) = self.events.try_reserve() {
            let Some(event) = self.core.poll_event() else { return };
            place.send(event);
        }
    }
}

/// Returns the wall clock as a 64-bit NTP timestamp (RFC 5905 §6).
fn ntp_now() -> u64 {
    /// Seconds from 1900 to 1970.
    const EPOCH_OFFSET_S: u64 = 2_208_988_800;
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    ((since.as_secs() + EPOCH_OFFSET_S) << 32) | ((u64::from(since.subsec_nanos()) << 32) / 1_000_000_000)
}
