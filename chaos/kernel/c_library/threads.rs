//! Threads, futexes, sleeping and the clocks.

use super::{IS_SIMULATED, read_time, returned};
use crate::kernel::{Errno, Kernel, with};
use crate::scheduler::{self, await_turn, give_turn, wait_for};
use libc::{c_int, c_long, c_void, clockid_t, pthread_attr_t, pthread_t, timespec};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The monotonic clock at the start. Code may subtract from an `Instant`.
const UPTIME: Duration = Duration::from_secs(1_000_000);
/// The wall clock at the start, milliseconds since the epoch: 1 January 2026, before the times of all real files.
const START_MS: i64 = 1_767_225_600_000;
/// Time that passes when a thread reads a clock, so that a loop can wait for a time.
const READ_TIME: Duration = Duration::from_nanos(100);

type Routine = extern "C" fn(*mut c_void) -> *mut c_void;

struct Start {
    routine: Routine,
    argument: *mut c_void,
    turn: &'static AtomicU32,
}

/// A key whose destructor passes the turn on. It runs after the destructors of Rust's thread-local values, which may wake
/// other threads.
static END_KEY: LazyLock<libc::pthread_key_t> = LazyLock::new(|| {
    extern "C" fn end_thread(_: *mut c_void) {
        let next = with(Kernel::end_thread);
        IS_SIMULATED.set(false);
        give_turn(next);
    }

    let mut key = 0;
    // SAFETY: the call writes one key.
    unsafe { libc::pthread_key_create(&raw mut key, Some(end_thread)) };
    key
});

extern "C" fn run_thread(start: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` has passed this box to this thread alone.
    let Start { routine, argument, turn } = *unsafe { Box::from_raw(start.cast::<Start>()) };
    await_turn(turn);
    IS_SIMULATED.set(true);

    // SAFETY: the value only has to differ from null.
    unsafe { libc::pthread_setspecific(*END_KEY, std::ptr::dangling()) };
    routine(argument)
}

replace! {
    fn pthread_create(handle: *mut pthread_t, attributes: *const pthread_attr_t, routine: Routine, argument: *mut c_void) -> c_int {
        let process = with(|kernel| kernel.starting.take().unwrap_or(kernel.current_process()));
        let id = with(|kernel| kernel.add_thread(process));
        let start = Box::new(Start { routine, argument, turn: with(|kernel| kernel.threads[id].turn) });

        // SAFETY: the contract of the replaced function.
        unsafe {
            let create = real!(pthread_create: fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> c_int);
            let error = create(handle, attributes, run_thread, Box::into_raw(start).cast());
            assert_eq!(error, 0, "this machine cannot start another thread");
            with(|kernel| kernel.threads[id].handle = Some(*handle));
        }
        Some(0)
    }

    fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
        wait_for(None, |kernel| match kernel.threads.iter_mut().find(|thread| thread.handle == Some(handle)) {
            Some(running) => {
                running.joiner = Some(kernel.current);
                None
            }
            None => Some(()),
        });
        None
    }

    fn sched_yield() -> c_int {
        scheduler::sleep(Duration::ZERO);
        Some(0)
    }

    fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
        scheduler::sleep(read_time(time)?);
        Some(0)
    }

    fn clock_nanosleep(clock: clockid_t, flags: c_int, time: *const timespec, left: *mut timespec) -> c_int {
        let start = if flags & libc::TIMER_ABSTIME == 0 { Duration::ZERO } else { read_clock(clock) };
        scheduler::sleep(read_time(time)?.saturating_sub(start));
        Some(0)
    }

    fn clock_gettime(clock: clockid_t, target: *mut timespec) -> c_int {
        let time = read_clock(clock);
        // SAFETY: the contract of the replaced function.
        unsafe { target.write(timespec { tv_sec: time.as_secs() as libc::time_t, tv_nsec: time.subsec_nanos().into() }) };
        Some(0)
    }

    fn syscall(number: c_long, first: usize, second: usize, third: usize, fourth: usize, fifth: usize, sixth: usize) -> c_long {
        match number {
            libc::SYS_futex => Some(returned(futex(first, second as c_int, third as u32, fourth as *const timespec))),
            libc::SYS_getrandom => Some(super::system::fill_randomly(first as *mut c_void, second) as c_long),
            _ => None,
        }
    }
}

fn read_clock(clock: clockid_t) -> Duration {
    with(|kernel| {
        kernel.now += READ_TIME;
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => {
                let start_ms = START_MS + kernel.machines[kernel.current_machine()].clock_ahead_ms;
                Duration::from_millis(start_ms.unsigned_abs()) + kernel.now
            }
            // Work takes no time.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => Duration::ZERO,
            _ => UPTIME + kernel.now,
        }
    })
}

fn futex(address: usize, operation: c_int, value: u32, time: *const timespec) -> Result<c_long, Errno> {
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => wait_on_futex(address, value, read_time(time)),
        libc::FUTEX_WAIT_BITSET => {
            let timeout = read_time(time).map(|at| at.saturating_sub(read_clock(libc::CLOCK_MONOTONIC)));
            wait_on_futex(address, value, timeout)
        }
        libc::FUTEX_WAKE => Ok(with(|kernel| wake_futex(kernel, address, value as usize))),
        _ => Err(libc::ENOSYS),
    }
}

fn wait_on_futex(address: usize, expected: u32, timeout: Option<Duration>) -> Result<c_long, Errno> {
    // SAFETY: the contract of futex(2).
    if unsafe { AtomicU32::from_ptr(address as *mut u32) }.load(Ordering::SeqCst) != expected {
        return Err(libc::EAGAIN);
    }

    let thread = with(|kernel| kernel.current);
    with(|kernel| kernel.futexes.entry(address).or_default().push_back(thread));
    let is_queued = |kernel: &Kernel| kernel.futexes.get(&address).is_some_and(|queue| queue.contains(&thread));
    if wait_for(timeout, |kernel| (!is_queued(kernel)).then_some(())).is_some() {
        return Ok(0);
    }

    with(|kernel| kernel.futexes.entry(address).or_default().retain(|other| *other != thread));
    Err(libc::ETIMEDOUT)
}

fn wake_futex(kernel: &mut Kernel, address: usize, limit: usize) -> c_long {
    let Some(mut queue) = kernel.futexes.remove(&address) else { return 0 };
    let count = limit.min(queue.len());
    queue.drain(..count).for_each(|thread| kernel.wake(thread));

    if !queue.is_empty() {
        kernel.futexes.insert(address, queue);
    }
    count as c_long
}
