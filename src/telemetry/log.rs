//! Log output, and the filter that selects its lines.

use super::log_queue::{self, LogWriter};
use crate::config::Logging;
use std::io::IsTerminal as _;
use std::sync::OnceLock;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::reload::Handle;

/// Levels of LiveKit's logger that tracing lacks, with the closest ones.
const LIVEKIT_LEVELS: [(&str, &str); 4] =
    [("warning", "warn"), ("dpanic", "error"), ("panic", "error"), ("fatal", "error")];
/// Crates of a node that write log lines.
const CRATES: [&str; 25] = [
    "starling",
    "starling_agents",
    "starling_audit",
    "starling_certificates",
    "starling_cluster",
    "starling_egress",
    "starling_erasure",
    "starling_ingress",
    "starling_telephone",
    "starling_integrations",
    "starling_load_test",
    "starling_media",
    "starling_meeting",
    "starling_node",
    "starling_openid",
    "starling_placement",
    "starling_protocol",
    "starling_recording",
    "starling_tables",
    "starling_rooms",
    "starling_runtime",
    "starling_scaling",
    "starling_storage",
    "starling_objects",
    "starling_turn",
];
/// Crates that a filter for `starling_rooms` covers too, unless it names them.
const PARTS_OF_ROOMS: [&str; 4] =
    ["starling_room_logic", "starling_revocation", "starling_backhaul", "starling_webhooks"];

/// Replaces the filter of the running log; returns whether it did.
type ReplaceFilter = Box<dyn Fn(EnvFilter) -> bool + Send + Sync>;

static RUNNING_FILTER: OnceLock<ReplaceFilter> = OnceLock::new();

/// The log filter is invalid.
#[derive(Debug, thiserror::Error)]
#[error(
    "logging.level is {level:?}, but must be error, warn, info, debug, trace, off, or a filter such as \
     info,starling_media=debug"
)]
pub struct LevelError {
    level: String,
}

/// Parses a level or filter; an empty one is `info`.
///
/// # Errors
/// [`LevelError`] for an unknown level, or an unknown crate of Starling. tracing would take both for names of other
/// crates, and write only errors.
pub fn log_filter(level: &str) -> Result<EnvFilter, LevelError> {
    let failed = || LevelError { level: level.to_owned() };

    let mut parts: Vec<String> = Vec::new();
    for part in level.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let lower = part.to_ascii_lowercase();
        let livekit = LIVEKIT_LEVELS.iter().find(|(name, _)| *name == lower).map(|(_, level)| *level);
        if livekit.is_none() && part.parse::<LevelFilter>().is_err() && !is_directive(part) {
            return Err(failed());
        }

        parts.push(livekit.unwrap_or(part).to_owned());
        if let Some(rest) = part.strip_prefix("starling_rooms").filter(|rest| !rest.starts_with(':')) {
            let unnamed = PARTS_OF_ROOMS.iter().filter(|name| !level.contains(**name));
            parts.extend(unnamed.map(|name| format!("{name}{rest}")));
        }
    }

    let level = if parts.is_empty() { "info".to_owned() } else { parts.join(",") };
    EnvFilter::try_new(with_crate_filters(&level)).map_err(|_| failed())
}

/// Whether a text selects log lines by their module, as in `starling_media=debug`.
fn is_directive(part: &str) -> bool {
    let target = part.split(['=', '[']).next().unwrap_or_default();
    let name = target.split("::").next().unwrap_or_default();
    let is_ours = CRATES.contains(&name) || PARTS_OF_ROOMS.contains(&name);
    let is_module = !name.contains([':', ' ']) && (!name.starts_with("starling") || is_ours);
    is_module && (part.contains(['=', '[']) || target.contains("::") || is_ours)
}

/// Starts the log on stderr. Lines that cannot be written in time are dropped. A second call has no effect.
///
/// # Errors
/// [`LevelError`] for an invalid level or filter.
pub fn start_log(logging: &Logging, level: &str) -> Result<(), LevelError> {
    let has_colours =
        std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let builder = tracing_subscriber::fmt().with_env_filter(log_filter(level)?).with_writer(|| LogWriter);
    log_queue::start();

    // tracing would report its own errors with `eprintln!`, which waits for a full pipe and panics on a closed one.
    let builder = builder.with_ansi(has_colours).log_internal_errors(false);
    let (result, replace) = if logging.json {
        let builder = builder.json().with_filter_reloading();
        let replace = replace_by(builder.reload_handle());
        (builder.try_init(), replace)
    } else {
        let builder = builder.with_filter_reloading();
        let replace = replace_by(builder.reload_handle());
        (builder.try_init(), replace)
    };

    if result.is_err() || RUNNING_FILTER.set(replace).is_err() {
        tracing::debug!("the log has already been started");
    }
    Ok(())
}

fn replace_by<S: 'static>(handle: Handle<EnvFilter, S>) -> ReplaceFilter {
    Box::new(move |filter| handle.reload(filter).is_ok())
}

/// Replaces the filter of the running log. Without a log it has no effect.
///
/// # Errors
/// [`LevelError`] for an invalid level or filter; the earlier one then stays.
pub fn set_log_filter(level: &str) -> Result<(), LevelError> {
    let filter = log_filter(level)?;
    if !RUNNING_FILTER.get().is_some_and(|replace| replace(filter)) {
        tracing::debug!("there is no log whose filter could change");
    }
    Ok(())
}

/// Adds filters for noisy crates. The DTLS and SCTP crates warn about every unknown extension, which clients can send
/// at will; ractor_cluster repeats the log lines of the links without node names; chitchat warns when it stops;
/// object_store logs each repetition of a request.
fn with_crate_filters(level: &str) -> String {
    format!("rtc_dtls=error,rtc_sctp=error,ractor_cluster=error,chitchat=error,object_store=warn,{level}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_and_filters_are_accepted_and_other_words_refused() {
        for level in [
            "",
            "info",
            "INFO",
            "warning",
            "fatal",
            "off",
            "info,starling_media=debug",
            "starling_media",
            "starling::http=debug",
            "a::b=trace",
            "[room{name=demo}]=debug",
        ] {
            assert!(log_filter(level).is_ok(), "{level}");
        }

        let wrong = [
            "verbose",
            "info,verbose",
            "starling_media=verbose",
            "starling_medai=debug",
            "starling_medai",
            "starling_media:debug",
            "info starling=debug",
        ];

        for level in wrong {
            let error = log_filter(level).expect_err(level).to_string();
            assert!(
                error.starts_with(&format!("logging.level is {level:?}, but must be error, warn, info")),
                "{error}"
            );
        }
    }

    #[test]
    fn filter_for_rooms_covers_their_core_and_webhooks() {
        let filter = log_filter("warn,starling_rooms=debug,starling_webhooks=error").unwrap().to_string();
        assert!(filter.contains("starling_room_logic=debug") && filter.contains("starling_webhooks=error"), "{filter}");
    }

    #[test]
    fn crates_of_a_node_can_be_selected() {
        let manifest = include_str!("../../Cargo.toml");
        let named = manifest.lines().filter_map(|line| line.strip_suffix(".workspace = true"));
        let without_logs = [
            "starling-backoff",
            "starling-access",
            "starling-actor-types",
            "starling-http-client",
            "starling-logins",
            "starling-stored-meetings",
        ];
        for name in named.filter(|name| name.starts_with("starling-") && !without_logs.contains(name)) {
            assert!(log_filter(&format!("{}=debug", name.replace('-', "_"))).is_ok(), "{name}");
        }
    }
}
