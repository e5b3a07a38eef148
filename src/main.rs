//! The binary `starling`: runs a command and sets the exit code.

mod commands;

use commands::{dispatch, output};
use starling::telemetry;
use std::process::ExitCode;

/// Allocator of the process. The system's `malloc` never returns the memory of closed rooms, and its locks delay
/// threads when many participants join at once.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Writes the last lines of the log when `main` returns or panics.
struct FlushLog;

impl Drop for FlushLog {
    fn drop(&mut self) {
        telemetry::flush_log();
    }
}

fn main() -> ExitCode {
    let _flush = FlushLog;
    match dispatch::run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::report(&output::with_causes(&*error));
            ExitCode::FAILURE
        }
    }
}
