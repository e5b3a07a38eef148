//! Loads the configuration of a node from its command line, and checks it for the start and for `starling config check`.

use crate::commands::cli::{ConfigCheck, Serve};
use crate::commands::error::AnyError;
use crate::commands::output::println;
use starling::config::{Config, ConfigError, Loaded, Sources, SystemUser, load, read_file};
use starling::{start_errors, start_warnings};

/// Variable with which the tests run nodes outside development mode with the well-known key.
const TEST_SECRETS: &str = "STARLING_TEST_SECRETS";

/// Loads the configuration.
///
/// # Errors
/// All errors of the file, flags and variables.
pub(crate) fn load_configuration(arguments: &Serve) -> Result<Loaded, AnyError> {
    let loaded = load_sources(arguments)?;
    report(loaded.errors.iter().map(ToString::to_string).collect())?;
    Ok(loaded)
}

/// Loads the configuration and checks everything up to opening ports.
///
/// # Errors
/// All errors that would stop the start.
pub(crate) fn load_checked(arguments: &Serve) -> Result<Loaded, AnyError> {
    let mut loaded = load_sources(arguments)?;
    let data_dir = loaded.config.complete_data_dir(&SystemUser::of_process());
    let mut errors = all_errors(&loaded, false);
    errors.extend(data_dir.err().map(|error| format!("configuration: {error}")));
    report(errors)?;
    Ok(loaded)
}

/// Checks a configuration file and prints its warnings. The default `data_dir` is left out, because a flag may replace it.
///
/// # Errors
/// All errors that would stop the start.
pub(crate) fn check(arguments: &ConfigCheck) -> Result<(), AnyError> {
    let file = &arguments.file;
    let disable_strict_config = arguments.disable_strict_config;
    let loaded = load_sources(&Serve { config: Some(file.clone()), disable_strict_config, ..Serve::default() })?;
    for warning in loaded.warnings.iter().chain(&start_warnings(&loaded.config)) {
        println!("warning: {warning}");
    }

    report(all_errors(&loaded, true))?;
    if loaded.config.keys.is_empty() {
        println!("the file has no API keys: the node needs --keys, --key-file or LIVEKIT_KEYS");
    }
    println!("{} is a valid configuration", file.display());
    Ok(())
}

fn load_sources(arguments: &Serve) -> Result<Loaded, AnyError> {
    let yaml = match (&arguments.config, &arguments.config_body) {
        (Some(path), _) => Some(read_file(path)?),
        (None, body) => body.clone(),
    };
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let flags = arguments.settings()?;
    let keys = arguments.keys.clone();
    let allow_unknown_keys = arguments.disable_strict_config;
    let mut loaded = load(&Sources { environment, yaml, flags, keys, allow_unknown_keys });

    loaded.config.test_switches = arguments.test_switches;
    loaded.config.any_tcp_port = arguments.any_tcp_port;
    loaded.config.add_development_keys();
    Ok(loaded)
}

/// Errors of the sources, invalid settings, and what this machine lacks.
fn all_errors(loaded: &Loaded, allow_no_keys: bool) -> Vec<String> {
    let is_new = |invalid: &ConfigError| {
        let is_allowed = allow_no_keys && *invalid == ConfigError::NoKeys;
        !is_allowed && !loaded.errors.iter().any(|error| error.explains(invalid))
    };
    let mut invalid = loaded.config.errors();
    if std::env::var_os(TEST_SECRETS).is_none() {
        invalid.extend(loaded.config.weak_secrets());
    }

    let invalid = invalid.into_iter().filter(is_new);
    let errors = loaded.errors.iter().map(ToString::to_string);
    let errors = errors.chain(invalid.map(|error| format!("configuration: {error}")));
    errors.chain(start_errors(&loaded.config).iter().map(|error| crate::commands::output::with_causes(error))).collect()
}

/// Fails with all errors, one per line.
fn report(errors: Vec<String>) -> Result<(), AnyError> {
    match &*errors {
        [] => Ok(()),
        [error] => Err(error.clone().into()),
        _ => Err(format!("{} errors:\n  {}", errors.len(), errors.join("\n  ")).into()),
    }
}

/// Prints the ports that a node with this configuration opens.
pub(crate) fn print_ports(config: &Config) {
    println!("TCP {:<12} HTTP and WebSocket", config.port);
    if config.tls.is_on() {
        println!("TCP {:<12} HTTPS, secure WebSocket, and media without UDP", config.tls.port);
        println!("UDP {:<12} media and TURN, if other ports are blocked", config.tls.port);
        if config.tls.redirect_port != 0 {
            println!("TCP {:<12} redirect from HTTP to HTTPS", config.tls.redirect_port);
        }
    }

    if config.rtc.tcp_port != 0 {
        println!("TCP {:<12} media over ICE-TCP", config.rtc.tcp_port);
    }

    println!("UDP {:<12} media", config.rtc.udp_ports());
    if let Some(port) = config.turn_udp_port() {
        println!("UDP {port:<12} TURN");
    }
    if let Some(port) = config.turn_tls_port() {
        println!("TCP {port:<12} TURN over TLS");
    }
    if config.ingress.rtmp_port != 0 {
        println!("TCP {:<12} RTMP ingress", config.ingress.rtmp_port);
    }

    let telephone = &config.telephone;
    if telephone.port != 0 {
        println!("UDP {:<12} SIP", telephone.port);
        println!("TCP {:<12} SIP", telephone.port);
        if telephone.tls_port != 0 {
            println!("TCP {:<12} SIP over TLS", telephone.tls_port);
        }
        println!("UDP {:<12} sound of telephone calls", telephone.rtp_ports);
    }

    if let Some(port) = config.metrics_port() {
        println!("TCP {port:<12} metrics");
    }

    let opened = if config.cluster.has_key() { "" } else { " (opened only with a cluster key)" };
    println!("TCP {:<12} cluster links{opened}", config.cluster.port);
    println!("UDP {:<12} cluster gossip{opened}", config.cluster.port);
}
