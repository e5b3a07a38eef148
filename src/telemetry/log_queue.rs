//! The queue between the threads of a node and standard error. Only the thread `log` waits for a slow reader or disk.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::collections::VecDeque;
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// Bytes that may wait, about 6,000 lines. Further lines are dropped.
const BYTES_MAX: usize = 1 << 20;
/// Further bytes for panics and for the error with which the process ends.
const RESERVE_BYTES: usize = 64 << 10;
/// Time for the last lines when the process ends.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for the message of a panic, after which the process may abort.
const PANIC_TIMEOUT: Duration = Duration::from_millis(20);

static QUEUE: Mutex<Queue> = Mutex::new(Queue { lines: VecDeque::new(), bytes: 0, dropped: 0 });
static FILLED: Condvar = Condvar::new();
static EMPTIED: Condvar = Condvar::new();
static HAS_THREAD: OnceLock<bool> = OnceLock::new();

struct Queue {
    lines: VecDeque<Vec<u8>>,
    /// Size of the lines, and of the one that is being written.
    bytes: usize,
    /// Dropped lines that the log has not reported yet.
    dropped: u64,
}

/// Writer for tracing, which writes each line in one call.
pub(super) struct LogWriter;

impl Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        push(line, BYTES_MAX);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Starts the thread, and sends the messages of panics through it too.
pub(super) fn start() {
    HAS_THREAD.get_or_init(|| {
        std::panic::set_hook(Box::new(report_panic));
        std::thread::Builder::new().name("log".to_owned()).spawn(write_lines).is_ok()
    });
}

/// Writes a text to standard error, after the lines of the log that wait.
pub fn write_error(text: &str) {
    push(text.as_bytes(), BYTES_MAX + RESERVE_BYTES);
}

/// Waits for up to a second until the log is written. The process calls it before it ends.
pub fn flush_log() {
    flush(EXIT_TIMEOUT);
}

fn flush(limit: Duration) {
    drop(EMPTIED.wait_timeout_while(queue(), limit, |queue| queue.bytes > 0));
}

fn queue() -> MutexGuard<'static, Queue> {
    QUEUE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn push(line: &[u8], limit: usize) {
    if HAS_THREAD.get() != Some(&true) {
        // There is no other place for this error.
        let _ = io::stderr().write_all(line);
        return;
    }

    let line = line.to_vec();
    let mut queue = queue();
    if queue.bytes + line.len() > limit {
        drop(queue);
        return count_dropped();
    }

    queue.bytes += line.len();
    queue.lines.push_back(line);
    drop(queue);
    FILLED.notify_one();
}

fn count_dropped() {
    queue().dropped += 1;
    metrics::counter!("starling_log_lines_dropped_total").increment(1);
}

fn write_lines() {
    loop {
        let filled = FILLED.wait_while(queue(), |queue| queue.lines.is_empty());
        let line = filled.unwrap_or_else(PoisonError::into_inner).lines.pop_front().unwrap_or_default();
        match io::stderr().write_all(&line) {
            Ok(()) => report_dropped(),
            Err(_) => count_dropped(),
        }

        let mut queue = queue();
        queue.bytes -= line.len();
        if queue.bytes == 0 {
            EMPTIED.notify_all();
        }
    }
}

fn report_dropped() {
    let mut queue = queue();
    if queue.dropped > 0 && queue.bytes < BYTES_MAX / 2 {
        let lines = std::mem::take(&mut queue.dropped);
        drop(queue);
        tracing::error!(lines, "log lines were dropped: standard error did not accept them");
    }
}

fn report_panic(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let backtrace = Backtrace::capture();
    let frames = if backtrace.status() == BacktraceStatus::Captured { backtrace.to_string() } else { String::new() };
    let is_flowing = queue().bytes == 0;
    write_error(&format!("thread '{}' {panic}\n{frames}", thread.name().unwrap_or("<unnamed>")));
    if is_flowing {
        flush(PANIC_TIMEOUT);
    }
}
