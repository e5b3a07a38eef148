//! Standard output of the commands. The macros of `std` panic if it cannot be written, as in `starling events | head`.

use std::fmt::Arguments;
use std::io::{ErrorKind, Write as _, stdout};

/// Exit code that shells report for a program that SIGPIPE has ended.
const CLOSED_PIPE: i32 = 141;

/// Like `std::print`, but a failure ends the command with an error.
macro_rules! print_text {
    ($($argument:tt)*) => { $crate::commands::output::write(format_args!($($argument)*)) };
}

/// Like `std::println`, but a failure ends the command with an error.
macro_rules! print_line {
    () => { $crate::commands::output::write(format_args!("\n")) };
    ($($argument:tt)*) => { $crate::commands::output::write(format_args!("{}\n", format_args!($($argument)*))) };
}

pub(crate) use {print_line as println, print_text as print};

/// Writes to standard output, or ends the process. A running node must not use it.
pub(crate) fn write(text: Arguments<'_>) {
    let mut output = stdout().lock();
    let Err(error) = output.write_fmt(text).and_then(|()| output.flush()) else { return };
    if error.kind() == ErrorKind::BrokenPipe {
        std::process::exit(CLOSED_PIPE);
    }
    report(&format!("cannot write to standard output: {error}"));
    std::process::exit(1);
}

/// Writes the error with which the process ends. If that fails too, only the exit code remains.
pub(crate) fn report(error: &str) {
    starling::telemetry::write_error(&format!("starling: {error}\n"));
}

/// The text of an error, followed by those of its causes.
pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        // Some errors include their cause in their own text.
        if !text.ends_with(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }

    text
}
