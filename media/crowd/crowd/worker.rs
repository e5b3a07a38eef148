//! One thread of a crowd: its schedule of visits, its sockets and its clock.
#![expect(clippy::disallowed_methods, reason = "it reads the clock for the people, who have none")]

use super::entrances::Entrances;
use super::signal_task::{LEAVE_TIMEOUT, SignalTask, Signalled};
use super::udp::{Inbox, Socket};
use crate::counts::{Counts, Sample};
use crate::options::{Behaviour, Equipment};
use crate::person::{Person, Turn};
use starling_client::{Certificate, Outbox};
use starling_media::worker::thread_cpu_time;
use starling_protocol::keys::Secret;
use starling_protocol::livekit::LeaveRequest;
use starling_protocol::livekit::signal_request::Message as Request;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, error::TryRecvError, unbounded_channel};
use tokio::sync::oneshot;
use tokio::time::{sleep_until, timeout};

/// Time between two turns of a thread.
const TURN: Duration = Duration::from_millis(2);
/// Turns between two visits of a person who speaks or has a camera (20 ms), and of any other (50 ms).
const PERIODS: [usize; 2] = [10, 25];
/// Visits that a listener skips after one without a datagram. The kernel records the arrivals meanwhile.
const RESTS: u8 = 3;
/// Time after a signal message in which a person without a connection is visited in every turn, so that handshakes do not wait.
const HANDSHAKE_TIME: Duration = Duration::from_millis(500);
/// Batches that one visit reads.
const BATCHES_MAX: usize = 32;

/// A person to add to a crowd.
#[derive(Debug)]
pub struct Guest {
    /// Number by which the person is removed.
    pub number: usize,
    /// Time of the first attempt to join.
    pub start: Instant,
    /// Access token.
    pub token: Secret,
    /// Identity and tracks.
    pub client: Equipment,
    /// Tiles and chat.
    pub behaviour: Behaviour,
}

#[derive(Debug)]
pub(super) enum Command {
    Add(Box<Guest>),
    RemoveFrom(usize),
    Sample(oneshot::Sender<io::Result<Sample>>),
    Leave(oneshot::Sender<()>),
}

/// A person with its sockets.
struct Member {
    number: usize,
    person: Person,
    socket: Socket,
    token: Arc<str>,
    /// Number of the latest WebSocket, and the way to its task.
    signal: Option<(u64, UnboundedSender<Box<Request>>)>,
    hurries_until: Option<Instant>,
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some((_, requests)) = &self.signal {
            // Fails if the WebSocket has ended already.
            let _ = requests.send(Box::new(Request::Leave(LeaveRequest::default())));
        }
    }
}

pub(super) struct Worker {
    identity: Arc<Certificate>,
    entrances: Arc<Entrances>,
    waiting: VecDeque<Box<Guest>>,
    members: Vec<Member>,
    /// For each of [`PERIODS`], the positions of its members. The n-th of them is visited in the turns that are n modulo the period.
    schedules: [Vec<usize>; 2],
    /// Visits that each member still skips. They are apart from the members, so that a skipped visit reads little memory.
    rests: Vec<u8>,
    /// Positions of the members in a handshake.
    hurrying: Vec<usize>,
    websockets: u64,
    events: (UnboundedSender<Signalled>, UnboundedReceiver<Signalled>),
    inbox: Inbox,
    turn: Turn,
    /// Time and CPU time at the last sample.
    sampled: (Instant, Duration),
    failure: Option<io::Error>,
}

impl Worker {
    pub(super) fn new(identity: Arc<Certificate>, entrances: Arc<Entrances>) -> Self {
        let now = Instant::now();
        Self {
            identity,
            entrances,
            waiting: VecDeque::new(),
            members: Vec::new(),
            schedules: Default::default(),
            rests: Vec::new(),
            hurrying: Vec::new(),
            websockets: 0,
            events: unbounded_channel(),
            inbox: Inbox::new(),
            turn: Turn { now, now_us: 0, counts: Counts::default(), outbox: Outbox::default(), scratch: Vec::new() },
            sampled: (now, thread_cpu_time()),
            failure: None,
        }
    }

    pub(super) async fn run(mut self, mut commands: UnboundedReceiver<Command>) {
        let mut due = Instant::now();
        let mut number = 0;
        let done = loop {
            sleep_until(due.into()).await;
            // A sleep that is over does not yield, and the WebSockets would starve.
            tokio::task::yield_now().await;
            let late = due.elapsed();
            let turns = 1 + (late.as_micros() / TURN.as_micros()) as usize;
            (0..turns.min(1_000)).for_each(|turn| self.turn.counts.lateness.record(late - TURN * turn as u32));
            self.run_turns(number, turns);
            due += TURN * turns as u32;
            number += turns;

            if let Err(done) = self.handle_commands(&mut commands) {
                break done;
            }
        };

        let Self { members, events: (sender, mut events), .. } = self;
        drop((members, sender));

        // Each task has a sender until it ends.
        let _ = timeout(LEAVE_TIMEOUT, async { while events.recv().await.is_some() {} }).await;
        drop(done);
    }

    /// Returns an error when the thread has to end, with the channel that waits for that.
    fn handle_commands(
        &mut self,
        commands: &mut UnboundedReceiver<Command>,
    ) -> Result<(), Option<oneshot::Sender<()>>> {
        loop {
            match commands.try_recv() {
                Ok(Command::Add(guest)) => self.waiting.push_back(guest),
                Ok(Command::RemoveFrom(number)) => {
                    self.waiting.retain(|guest| guest.number < number);
                    let kept = self.members.partition_point(|member| member.number < number);
                    self.members.truncate(kept);
                    self.rests.truncate(kept);
                    self.schedules.iter_mut().chain([&mut self.hurrying]).for_each(|list| list.retain(|at| *at < kept));
                }
                Ok(Command::Sample(reply)) => drop(reply.send(self.sample())),
                Ok(Command::Leave(done)) => return Err(Some(done)),
                Err(TryRecvError::Disconnected) => return Err(None),
                Err(TryRecvError::Empty) => return Ok(()),
            }
        }
    }

    fn sample(&mut self) -> io::Result<Sample> {
        self.failure.take().map_or(Ok(()), Err)?;
        self.read_clock();
        let (since, cpu_before) = std::mem::replace(&mut self.sampled, (self.turn.now, thread_cpu_time()));
        let cpu_us = self.sampled.1.saturating_sub(cpu_before).as_micros() as u64;
        let people = || self.members.iter().map(|member| &member.person);

        Ok(Sample {
            connected: people().filter(|person| person.is_connected()).count() as u64,
            tracks: people().map(|person| person.flowing_tracks(self.turn.now_us) as u64).sum(),
            silent_tracks: people().map(|person| person.silent_tracks(self.turn.now_us) as u64).sum(),
            busy_permille: cpu_us / (since.elapsed().as_millis() as u64).max(1),
            counts: Counts { cpu_us, ..std::mem::take(&mut self.turn.counts) },
        })
    }

    fn read_clock(&mut self) {
        self.turn.now = Instant::now();
        self.turn.now_us = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_micros() as i64);
    }

    /// Runs `count` turns from number `first` on. However late they are, a member is visited once.
    fn run_turns(&mut self, first: usize, count: usize) {
        self.read_clock();
        while let Some(guest) = self.waiting.pop_front_if(|guest| guest.start <= self.turn.now) {
            self.admit(*guest);
        }
        while let Ok(signalled) = self.events.1.try_recv() {
            self.handle_signal(signalled);
        }

        let mut hurrying = std::mem::take(&mut self.hurrying);
        hurrying.retain(|position| {
            self.visit(*position);
            let member = &mut self.members[*position];
            member.hurries_until.take_if(|until| *until <= self.turn.now || member.person.is_connected()).is_none()
        });

        self.hurrying = hurrying;
        for (schedule, period) in PERIODS.into_iter().enumerate() {
            for turn in first..first + count.min(period) {
                for at in (turn % period..self.schedules[schedule].len()).step_by(period) {
                    let position = self.schedules[schedule][at];
                    match &mut self.rests[position] {
                        0 => self.visit(position),
                        rests => *rests -= 1,
                    }
                }
            }
        }
    }

    fn admit(&mut self, Guest { number, token, client, behaviour, .. }: Guest) {
        let socket = match Socket::open() {
            Ok(socket) => socket,
            Err(error) => return self.failure = Some(error),
        };
        let is_quiet = client.camera.is_empty() && !client.microphone.is_some_and(|microphone| microphone.speaks);
        self.schedules[usize::from(is_quiet)].push(self.members.len());

        let person = Person::new(client, behaviour, Arc::clone(&self.identity), &self.turn);
        self.members.push(Member {
            number,
            person,
            socket,
            token: token.reveal().into(),
            signal: None,
            hurries_until: None,
        });

        self.rests.push(0);
        self.visit(self.members.len() - 1);
    }

    fn handle_signal(&mut self, Signalled { to: (position, websocket), message }: Signalled) {
        self.read_clock();
        let is_current = |member: &&mut Member| member.signal.as_ref().is_some_and(|(latest, _)| *latest == websocket);
        let Some(member) = self.members.get_mut(position).filter(is_current) else { return };

        match message {
            Ok(message) => member.person.handle_signal(&message, &mut self.turn),
            Err(error) => member.person.session.handle_signal_error(error, self.turn.now),
        }

        if !member.person.is_connected() && member.hurries_until.replace(self.turn.now + HANDSHAKE_TIME).is_none() {
            self.hurrying.push(position);
        }
        self.visit(position);
    }

    /// Gives a member its datagrams and the time, and sends what it has to send.
    fn visit(&mut self, position: usize) {
        self.read_clock();
        let member = &mut self.members[position];
        let turn = &mut self.turn;
        let received = turn.counts.bytes_received;

        for _ in 0..BATCHES_MAX {
            let is_full = member.socket.receive(&mut self.inbox, |from, datagram, at_us| {
                turn.counts.bytes_received += datagram.len() as u64;
                member.person.handle_datagram(from, datagram, at_us.unwrap_or(turn.now_us), turn);
            });
            if !is_full {
                break;
            }
        }

        member.person.poll(turn);
        let is_idle = turn.counts.bytes_received == received && member.person.is_listener();
        self.rests[position] = if is_idle { RESTS } else { 0 };
        member.socket.send(&turn.outbox);
        turn.counts.bytes_sent += turn.outbox.bytes.len() as u64;
        turn.counts.socket_drops += member.socket.take_drops();
        turn.outbox.clear();

        let session = &mut member.person.session;
        while let Some(((_, requests), request)) = member.signal.as_ref().zip(session.client.poll_request()) {
            // The task reports its own end.
            let _ = requests.send(Box::new(request));
        }

        if let Some(dial) = session.poll_dial() {
            let (sender, requests) = unbounded_channel();
            self.websockets += 1;
            member.signal = Some((self.websockets, sender));
            let entrances = Arc::clone(&self.entrances);
            let token = Arc::clone(&member.token);
            let events = self.events.0.clone();
            tokio::spawn(SignalTask { to: (position, self.websockets), entrances, token, requests, events }.run(dial));
        }
    }
}
