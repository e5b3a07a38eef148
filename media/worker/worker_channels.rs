//! Wake-up flags and message queues between the worker threads. The packet rings belong to the cores.

use crate::worker::core::{WorkerCore, WorkerMessage, packet_ring};
use crate::worker::wake::Waker;
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::sync::mpsc;

/// Messages from all other workers that may wait for one worker. A sender that finds the queue full keeps the latest
/// message of each kind.
const MESSAGES_MAX: usize = 4_096;
/// Messages processed per turn, so that other workers cannot delay this worker's sockets.
const MESSAGES_PER_TURN: usize = 1_024;

/// Wakes one worker, once for all input that arrives before the worker reads it.
#[derive(Debug)]
struct WakeFlag {
    is_set: AtomicBool,
    waker: Waker,
}

impl WakeFlag {
    fn set(&self) {
        // Both sides swap the flag: either the worker sees the input written before, or this thread sees that the
        // worker has cleared the flag, and wakes it.
        if !self.is_set.swap(true, Ordering::AcqRel) {
            self.waker.wake();
        }
    }

    fn clear(&self) {
        self.is_set.swap(false, Ordering::AcqRel);
    }
}

/// The sending end of one worker's input.
#[derive(Clone, Debug)]
struct WorkerInput {
    wake_flag: Arc<WakeFlag>,
    messages: mpsc::Sender<(usize, WorkerMessage)>,
}

/// One worker's connections to the other workers.
#[derive(Debug)]
pub(crate) struct WorkerChannels {
    worker: usize,
    /// Messages for this worker, each with the index of its sender.
    messages: mpsc::Receiver<(usize, WorkerMessage)>,
    /// By worker index, including this worker.
    inputs: Vec<WorkerInput>,
}

impl WorkerChannels {
    /// Connects as many workers as there are wakers.
    pub(crate) fn for_workers(wakers: &[Waker]) -> Vec<Self> {
        let (inputs, receivers): (Vec<WorkerInput>, Vec<_>) = wakers
            .iter()
            .map(|waker| {
                let (messages, receiver) = mpsc::channel(MESSAGES_MAX);
                let wake_flag = Arc::new(WakeFlag { is_set: AtomicBool::new(false), waker: waker.clone() });
                (WorkerInput { wake_flag, messages }, receiver)
            })
            .unzip();
        let channels = |(worker, messages)| Self { worker, messages, inputs: inputs.clone() };

        receivers.into_iter().enumerate().map(channels).collect()
    }

    /// Clears the wake-up flag, so that new input wakes this worker again. Must be called before the input is read.
    pub(crate) fn clear_wake_flag(&self) {
        if let Some(input) = self.inputs.get(self.worker) {
            input.wake_flag.clear();
        }
    }

    /// Processes messages from other workers. Returns whether more are waiting.
    pub(crate) fn receive_messages(&mut self, now: Instant, core: &mut WorkerCore) -> bool {
        for _ in 0..MESSAGES_PER_TURN {
            let Ok((from, message)) = self.messages.try_recv() else { return false };
            core.handle_worker_message(now, from, message);
        }
        true
    }

    /// Wakes the workers that have new packets in their rings.
    pub(crate) fn wake_packet_receivers(&self, core: &mut WorkerCore) {
        while let Some(worker) = core.poll_worker_to_wake() {
            if let Some(input) = self.inputs.get(worker) {
                input.wake_flag.set();
            }
        }
    }

    /// Sends messages to the other workers as far as their queues have room.
    pub(crate) fn send_messages(&self, core: &mut WorkerCore) {
        if !core.has_worker_messages() {
            return;
        }

        for (worker, input) in self.inputs.iter().enumerate() {
            let mut sent = false;
            while let Ok(place) = input.messages.try_reserve() {
                let Some(message) = core.poll_worker_message(worker) else { break };
                place.send((self.worker, message));
                sent = true;
            }
            if sent {
                input.wake_flag.set();
            }
        }
    }
}

/// Creates a packet ring in each direction between every two workers.
pub(crate) fn connect_cores(cores: &mut [WorkerCore]) {
    for core in cores.iter_mut() {
        core.seed_numbering_ids(rand::rng().random());
    }

    for one in 0..cores.len() {
        for other in one + 1..cores.len() {
            let (up, up_end) = packet_ring();
            let (down, down_end) = packet_ring();
            cores[one].connect(one, other, up, down_end);
            cores[other].connect(other, one, down, up_end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_awake(waker: &Waker) -> bool {
        let mut descriptors = vec![crate::worker::socket::readable(waker.descriptor())];
        crate::worker::socket::wait_readable(&mut descriptors, std::time::Duration::ZERO);
        descriptors[0].revents != 0
    }

    #[test]
    fn a_worker_is_woken_once_until_it_clears_its_flag() {
        let wakers = [Waker::new().unwrap(), Waker::new().unwrap()];
        let channels = WorkerChannels::for_workers(&wakers);
        let wake_flag = &channels[0].inputs[1].wake_flag;
        wake_flag.set();
        assert!(is_awake(&wakers[1]) && !is_awake(&wakers[0]));

        wakers[1].reset();
        wake_flag.set();
        assert!(!is_awake(&wakers[1]), "the worker has not read its input yet");

        channels[1].clear_wake_flag();
        wake_flag.set();
        assert!(is_awake(&wakers[1]));
    }
}
