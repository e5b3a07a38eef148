//! Runs one thread at a time. A thread keeps its turn until it waits; then the seed chooses among the runnable ones.

use crate::c_library::real_futex;
use crate::kernel::{Kernel, ProcessId, Thread, ThreadId, Timer, with};
use rand::RngExt;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Shortest wait, so that a thread that polls lets the others and the time advance.
const WAIT_MIN: Duration = Duration::from_micros(1);

/// Calls `attempt` until it has a result, and again after each wake-up; `None` after the timeout. The attempt has to
/// arrange for the wake-up.
pub(crate) fn wait_for<T>(timeout: Option<Duration>, mut attempt: impl FnMut(&mut Kernel) -> Option<T>) -> Option<T> {
    let mut deadline = None;
    loop {
        let step = with(|kernel| {
            let deadline = *deadline.get_or_insert_with(|| timeout.map(|time| kernel.now + time.max(WAIT_MIN)));
            let result = attempt(kernel);
            if result.is_some() || deadline.is_some_and(|at| at <= kernel.now) {
                return Ok(result);
            }

            let own = kernel.suspend(deadline);
            Err((own, kernel.choose_next()))
        });

        match step {
            Ok(result) => return result,
            Err((own, next)) if std::ptr::eq(own, next) => {}
            Err((own, next)) => {
                give_turn(next);
                await_turn(own);
            }
        }
    }
}

pub(crate) fn sleep(time: Duration) {
    wait_for(Some(time), |_| None::<()>);
}

pub(crate) fn give_turn(turn: &AtomicU32) {
    turn.store(1, Ordering::Release);
    real_futex(turn, libc::FUTEX_WAKE, 1);
}

pub(crate) fn await_turn(turn: &AtomicU32) {
    while turn.swap(0, Ordering::Acquire) == 0 {
        real_futex(turn, libc::FUTEX_WAIT, 0);
    }
}

impl Kernel {
    /// Adds a runnable thread.
    pub(crate) fn add_thread(&mut self, process: ProcessId) -> ThreadId {
        let turn = Box::leak(Box::default());
        self.threads.push(Thread { process, turn, is_waiting: false, timer: None, handle: None, joiner: None });
        self.runnable.push(self.threads.len() - 1);
        self.threads.len() - 1
    }

    /// Ends the current thread, and returns the turn of the next one.
    pub(crate) fn end_thread(&mut self) -> &'static AtomicU32 {
        let thread = &mut self.threads[self.current];
        thread.handle = None;
        if let Some(joiner) = thread.joiner {
            self.wake(joiner);
        }
        self.choose_next()
    }

    fn suspend(&mut self, deadline: Option<Duration>) -> &'static AtomicU32 {
        let timer = deadline.map(|at| self.set_timer(at, Timer::Wake(self.current)));
        let thread = &mut self.threads[self.current];
        thread.is_waiting = true;
        thread.timer = timer;
        thread.turn
    }

    /// Advances the time until a thread can run, and returns its turn.
    pub(crate) fn choose_next(&mut self) -> &'static AtomicU32 {
        loop {
            self.run_due_timers();
            if self.runnable.is_empty() {
                let Some(((at, _), _)) = self.timers.first_key_value() else { deadlock() };
                self.now = *at;
                continue;
            }

            let position = self.random.random_range(0..self.runnable.len());
            let id = self.runnable.swap_remove(position);
            let process = &mut self.processes[self.threads[id].process];
            if process.is_paused || process.exit.is_some() {
                process.held.push(id);
                continue;
            }

            self.current = id;
            self.fingerprint =
                (self.fingerprint ^ id as u64 ^ self.now.as_nanos() as u64).wrapping_mul(0x100_0000_01b3);
            return self.threads[id].turn;
        }
    }

    fn run_due_timers(&mut self) {
        while let Some(first) = self.timers.first_entry()
            && first.key().0 <= self.now
        {
            match first.remove() {
                Timer::Wake(thread) => self.wake(thread),
                Timer::Arrival(machine, packet) => self.receive_packet(machine, packet),
                Timer::Tcp(id) => self.handle_tcp_timer(id),
            }
        }
    }
}

#[expect(clippy::print_stderr, reason = "a panic cannot unwind through the C library")]
fn deadlock() -> ! {
    eprintln!("deadlock: all threads of the simulation wait without a timeout");
    std::process::abort()
}
