//! The state of the running simulation.

use crate::tcp::{Connection, Segment, TcpOptions};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::c_int;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::atomic::AtomicU32;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Never contended, because only one thread runs. Code that holds it must not call a simulated function, not even to create
/// a `HashMap`.
pub(crate) static KERNEL: Mutex<Option<Kernel>> = Mutex::new(None);

/// An `errno`.
pub(crate) type Errno = c_int;
pub(crate) type ThreadId = usize;
pub(crate) type ProcessId = usize;
pub(crate) type MachineId = usize;
pub(crate) type ObjectId = u64;
/// The time of a timer, and a number that orders timers of the same time.
pub(crate) type TimerId = (Duration, u64);

pub(crate) struct Kernel {
    /// Time since the start.
    pub(crate) now: Duration,
    pub(crate) random: SmallRng,
    pub(crate) machines: Vec<MachineState>,
    pub(crate) processes: Vec<ProcessState>,
    pub(crate) threads: Vec<Thread>,
    pub(crate) current: ThreadId,
    pub(crate) runnable: Vec<ThreadId>,
    pub(crate) timers: BTreeMap<TimerId, Timer>,
    /// Waiting threads by the address of their futex.
    pub(crate) futexes: BTreeMap<usize, VecDeque<ThreadId>>,
    pub(crate) descriptors: BTreeMap<c_int, Descriptor>,
    pub(crate) objects: BTreeMap<ObjectId, Object>,
    /// Real descriptors of files, with the processes that have opened them.
    pub(crate) files: BTreeMap<c_int, ProcessId>,
    /// The process of the next new thread, if not that of its creator.
    pub(crate) starting: Option<ProcessId>,
    /// A hash of the order and the times in which threads have run.
    pub(crate) fingerprint: u64,
    last_number: u64,
}

#[derive(Default)]
pub(crate) struct MachineState {
    pub(crate) address: Option<Ipv4Addr>,
    pub(crate) clock_ahead_ms: i64,
    pub(crate) is_disk_full: bool,
    pub(crate) sync_time: Duration,
    /// Additional latency of packets from and to the machine.
    pub(crate) delay: Duration,
    pub(crate) filter: Option<crate::network::Filter>,
    /// Arrival of the latest packet for each other machine. Packets never overtake each other.
    pub(crate) last_arrivals: BTreeMap<MachineId, Duration>,
    /// Bound sockets by whether they use TCP, and by port.
    pub(crate) ports: BTreeMap<(bool, u16), Vec<ObjectId>>,
    pub(crate) last_port: u16,
    /// Connections by their local and remote address.
    pub(crate) connections: BTreeMap<(SocketAddrV4, SocketAddrV4), ObjectId>,
    /// The file descriptor store of the service manager.
    pub(crate) stored: Vec<c_int>,
}

pub(crate) struct ProcessState {
    pub(crate) name: &'static str,
    pub(crate) machine: MachineId,
    pub(crate) is_paused: bool,
    /// Threads that would run if the process were not paused.
    pub(crate) held: Vec<ThreadId>,
    pub(crate) exit: Option<crate::Exit>,
}

pub(crate) struct Thread {
    pub(crate) process: ProcessId,
    /// A real futex, which is 1 when the thread may continue.
    pub(crate) turn: &'static AtomicU32,
    pub(crate) is_waiting: bool,
    pub(crate) timer: Option<TimerId>,
    /// The thread's `pthread_t`, until it ends.
    pub(crate) handle: Option<libc::pthread_t>,
    pub(crate) joiner: Option<ThreadId>,
}

pub(crate) enum Timer {
    Wake(ThreadId),
    Arrival(MachineId, Packet),
    Tcp(ObjectId),
}

pub(crate) struct Packet {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) payload: Payload,
}

pub(crate) enum Payload {
    Datagram(Vec<u8>),
    Segment(Segment),
}

pub(crate) struct Descriptor {
    pub(crate) object: ObjectId,
    /// `None` in the file descriptor store.
    pub(crate) process: Option<ProcessId>,
}

/// The target of descriptors.
pub(crate) struct Object {
    pub(crate) kind: Kind,
    pub(crate) descriptors: usize,
    pub(crate) is_nonblocking: bool,
    /// Epoll instances and descriptors, with the events and the token that were registered.
    pub(crate) watchers: BTreeMap<(ObjectId, c_int), (u32, u64)>,
    pub(crate) waiters: BTreeSet<ThreadId>,
}

pub(crate) enum Kind {
    /// An eventfd.
    Counter(u64),
    /// An epoll instance, with the objects and descriptors that have changed.
    Epoll(BTreeSet<(ObjectId, c_int)>),
    /// A socket for sd_notify(3).
    ServiceManager,
    Socket(Box<Socket>),
}

pub(crate) struct Socket {
    pub(crate) machine: MachineId,
    pub(crate) local: Option<SocketAddrV4>,
    pub(crate) peer: Option<SocketAddrV4>,
    pub(crate) shares_port: bool,
    pub(crate) options: TcpOptions,
    pub(crate) timer: Option<TimerId>,
    pub(crate) role: Role,
}

pub(crate) enum Role {
    Udp(VecDeque<(SocketAddrV4, Vec<u8>)>),
    /// TCP before `listen` or `connect`.
    Unconnected,
    Listener(VecDeque<ObjectId>),
    Connection(Connection),
}

/// Runs work on the kernel of the running simulation.
pub(crate) fn with<R>(work: impl FnOnce(&mut Kernel) -> R) -> R {
    work(KERNEL.lock().unwrap_or_else(PoisonError::into_inner).as_mut().expect("a simulation runs"))
}

impl Kernel {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            now: Duration::ZERO,
            random: SmallRng::seed_from_u64(seed),
            machines: Vec::new(),
            processes: Vec::new(),
            threads: Vec::new(),
            current: 0,
            runnable: Vec::new(),
            timers: BTreeMap::new(),
            futexes: BTreeMap::new(),
            descriptors: BTreeMap::new(),
            objects: BTreeMap::new(),
            files: BTreeMap::new(),
            starting: None,
            fingerprint: 0,
            last_number: 0,
        }
    }

    /// A number that nothing else has.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(crate) fn set_timer(&mut self, at: Duration, timer: Timer) -> TimerId {
        let id = (at, self.next_number());
        self.timers.insert(id, timer);
        id
    }

    pub(crate) fn current_process(&self) -> ProcessId {
        self.threads[self.current].process
    }

    pub(crate) fn current_machine(&self) -> MachineId {
        self.processes[self.current_process()].machine
    }

    pub(crate) fn socket(&mut self, id: ObjectId) -> Result<&mut Socket, Errno> {
        match self.objects.get_mut(&id).map(|object| &mut object.kind) {
            Some(Kind::Socket(socket)) => Ok(socket),
            _ => Err(libc::ENOTSOCK),
        }
    }

    /// Makes a waiting thread runnable. Threads check again why they wait, so a needless call does no harm.
    pub(crate) fn wake(&mut self, id: ThreadId) {
        let thread = &mut self.threads[id];
        if !std::mem::take(&mut thread.is_waiting) {
            return;
        }

        if let Some(timer) = thread.timer.take() {
            self.timers.remove(&timer);
        }
        self.runnable.push(id);
    }
}
