//! The binary `starling`: runs a command and sets the exit code.

mod commands;

use commands::output;
use starling::telemetry;
use std::error::Error;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

/// Allocator of the process. The system's `malloc` never returns the memory of closed rooms, and its locks delay
/// threads when many participants join at once.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type AnyError = Box<dyn Error + Send + Sync>;

/// Writes the last lines of the log when `main` returns or panics.
struct FlushLog;

impl Drop for FlushLog {
    fn drop(&mut self) {
        telemetry::flush_log();
    }
}

fn main() -> ExitCode {
    let _flush = FlushLog;
    match commands::run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::report(&output::with_causes(&*error));
            ExitCode::FAILURE
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "tokens carry the wall clock")]
fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_secs()).unwrap_or(i64::MAX))
}
