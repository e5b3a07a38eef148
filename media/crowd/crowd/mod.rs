//! Many people on a few threads. A thread has one timer, and visits each person in turn: one call reads all waiting datagrams, and one
//! sends all that are due. The kernel marks each arrival with its time, so the wait for a visit is not measured as delay.

mod entrances;
mod signal_task;
mod system;
mod udp;
mod worker;

pub use entrances::Entrances;
pub use system::allow_open_files;
pub use worker::Guest;

use crate::counts::Sample;
use starling_client::Certificate;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use worker::{Command, Worker};

/// WebSockets that run between two turns of a thread. With Tokio's 61, signalling would starve when the turns of a busy thread get long.
const TASKS_PER_TURN: u32 = 2_000;

/// Failure of the generator itself.
#[derive(Debug, thiserror::Error)]
pub enum CrowdError {
    /// A thread, its event loop or a socket cannot be created.
    #[error("the generator cannot create a thread or a socket: {0}")]
    System(#[from] std::io::Error),
    /// Generating the DTLS certificate failed.
    #[error("cannot generate a DTLS certificate: {0}")]
    Certificate(String),
    /// A thread has panicked.
    #[error("a thread of the generator has ended")]
    Ended,
}

/// The threads and their people. When it is dropped, all leave.
#[derive(Debug)]
pub struct Crowd {
    workers: Vec<mpsc::UnboundedSender<Command>>,
    added: usize,
}

impl Crowd {
    /// Starts the threads, without people.
    ///
    /// # Errors
    /// [`CrowdError`] if a thread or the certificate cannot be created.
    pub fn start(entrances: &Arc<Entrances>, threads: usize) -> Result<Self, CrowdError> {
        let identity = Arc::new(Certificate::generate().map_err(|error| CrowdError::Certificate(error.to_string()))?);
        let mut workers = Vec::new();
        for number in 0..threads.max(1) {
            let runtime =
                tokio::runtime::Builder::new_current_thread().event_interval(TASKS_PER_TURN).enable_all().build()?;
            let (commands, receiver) = mpsc::unbounded_channel();
            let identity = Arc::clone(&identity);
            let entrances = Arc::clone(entrances);
            let run = move || runtime.block_on(Worker::new(identity, entrances).run(receiver));
            std::thread::Builder::new().name(format!("people-{number}")).spawn(run)?;
            workers.push(commands);
        }

        Ok(Self { workers, added: 0 })
    }

    /// Adds a person. People have to be added in the order of their start.
    pub fn add(&mut self, guest: Guest) {
        // The next sample reports a thread that has ended.
        let _ = self.workers[self.added % self.workers.len()].send(Command::Add(Box::new(guest)));
        self.added += 1;
    }

    /// Has the people from this number on leave.
    pub fn remove_from(&self, number: usize) {
        for worker in &self.workers {
            let _ = worker.send(Command::RemoveFrom(number));
        }
    }

    /// Returns the measurements since the previous call.
    ///
    /// # Errors
    /// [`CrowdError`] if a thread has failed.
    pub async fn sample(&self) -> Result<Sample, CrowdError> {
        let mut sum = Sample::default();
        for answer in self.ask(Command::Sample) {
            sum.add(&answer.await.map_err(|_| CrowdError::Ended)??);
        }
        Ok(sum)
    }

    /// Has all people leave, and waits a few seconds at most until their WebSockets are closed.
    pub async fn leave(self) {
        for answer in self.ask(Command::Leave) {
            let _ = answer.await;
        }
    }

    fn ask<T>(&self, command: fn(oneshot::Sender<T>) -> Command) -> Vec<oneshot::Receiver<T>> {
        let ask = |worker: &mpsc::UnboundedSender<Command>| {
            let (reply, answer) = oneshot::channel();
            let _ = worker.send(command(reply));
            answer
        };
        self.workers.iter().map(ask).collect()
    }
}
