//! The log of all nodes, and their panics.

use parking_lot::Mutex;
use starling_kernel::{Process, elapsed};
use std::sync::Once;
use tracing_subscriber::filter::{ParseError, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// Messages of panics with the names of their processes.
static PANICS: Mutex<Vec<(&str, String)>> = Mutex::new(Vec::new());

/// Writes the nodes' log to standard error, with a filter such as `info,starling_rooms=debug`. It does not change a run.
///
/// # Errors
/// If the filter is invalid.
pub fn start_log(filter: &str) -> Result<(), ParseError> {
    let stamp: fn(&mut Writer<'_>) -> std::fmt::Result =
        |line| write!(line, "{:>7} ms  {}", elapsed().as_millis(), Process::current().name());
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_timer(stamp).with_writer(std::io::stderr);
    let _ = tracing_subscriber::registry().with(filter.parse::<Targets>()?).with(lines).try_init();
    Ok(())
}

/// Records panics from now on, also those that tokio, ractor or a media worker catch.
pub(crate) fn record_panics() {
    static HOOK: Once = Once::new();
    PANICS.lock().clear();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            print(panic);
            if starling_kernel::is_simulated() {
                PANICS.lock().push((Process::current().name(), panic.to_string()));
            }
        }));
    });
}

/// The panics in all processes with this name.
pub(crate) fn panics_of(name: &str) -> Vec<String> {
    PANICS.lock().iter().filter(|(process, _)| *process == name).map(|(_, message)| message.clone()).collect()
}
