//! The binary `starling`: parses the command line, loads the configuration, runs the node and sets the exit code.

mod admin_client;
mod autoscale;
mod backup_command;
mod cli;
mod config_command;
mod key_flags;
mod large_room_tables;
mod list_flags;
mod livekit_flags;
mod load_test_command;
mod meeting_command;
mod object_commands;
mod open_files;
mod operate_command;
mod operator_cli;
mod output;
#[cfg(test)]
mod public_names;
mod query_command;
mod recording_command;
mod reload_command;
mod setup;
mod status_command;
mod storage_status;
mod stream_command;
mod tls_client;
mod token_command;

use clap::Parser;
use cli::{Cli, Command, ConfigCommand, Serve, TokenCommand};
use key_flags::{DEV_KEY, new_api_key};
use livekit_flags::with_settings;
use output::{print, println};
use starling::config::{Config, Loaded};
use starling::fd_store::{self, FdStore, Inherited};
use starling::{Node, start_warnings, telemetry};
use starling_cluster::key::{ClusterKey, ClusterKeys};
use starling_protocol::keys::KeyRing;
use std::error::Error;
use std::io::{IsTerminal as _, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::signal::unix::{Signal, SignalKind, signal};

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
    match run(Cli::parse_from(with_settings(std::env::args_os()))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::report(&output::with_causes(&*error));
            ExitCode::FAILURE
        }
    }
}

fn run(cli: Cli) -> Result<(), AnyError> {
    match cli.command.unwrap_or(Command::Serve(Box::new(cli.serve))) {
        Command::Serve(arguments) => serve(&arguments),
        Command::Token { command: TokenCommand::Create(arguments) } => {
            println!("{}", token_command::create(&arguments, now_s())?);
            Ok(())
        }
        Command::GenerateKeys => {
            let (key, secret) = new_api_key();
            println!("API Key:  {key}\nAPI Secret:  {secret}");
            Ok(())
        }
        Command::ClusterKey => print_cluster_key(),
        Command::Setup(arguments) => setup::run(&arguments),
        Command::Status(arguments) => status_command::run(&arguments, now_s),
        Command::Autoscale(arguments) => autoscale::run(&arguments, now_s),
        Command::Node { command } => operate_command::node(&command, now_s),
        Command::Room { command } => operate_command::room(&command, now_s),
        Command::Participant { command } => operate_command::participant(&command, now_s),
        Command::Meeting { command } => meeting_command::run(&command, now_s),
        Command::Events(arguments) => query_command::events(&arguments, now_s),
        Command::Recording { command } => recording_command::run(&command, now_s),
        Command::Report { command } => object_commands::report(&command, now_s),
        Command::File { command } => object_commands::file(&command, now_s),
        Command::Erase { command } => object_commands::erase(&command, now_s),
        Command::Backup(arguments) => backup_command::backup(&arguments, now_s),
        Command::Restore(arguments) => backup_command::restore(&arguments, now_s),
        Command::Stream { command } => stream_command::run(&command, now_s),
        Command::LoadTest(arguments) => load_test_command::run(&arguments),
        Command::PasswordHash => print_password_hash(),
        Command::Ports(arguments) => {
            config_command::print_ports(&config_command::load_configuration(&arguments)?.config);
            Ok(())
        }
        Command::Config { command: ConfigCommand::Check(arguments) } => config_command::check(&arguments),
    }
}

/// Runs a node until a signal stops it.
fn serve(arguments: &Serve) -> Result<(), AnyError> {
    // Descriptors are inherited with the first numbers: take them before anything else opens one.
    let inherited = Inherited::take();
    let Loaded { config, warnings, .. } = config_command::load_checked(arguments)?;
    telemetry::start_log(&config.logging, config.log_filter())?;
    for warning in warnings.iter().chain(&start_warnings(&config)) {
        tracing::warn!("{warning}");
    }
    let inherited = inherited.unwrap_or_else(|error| {
        tracing::warn!(%error, "sockets of the previous process are ignored: the service manager's variables are invalid");
        Inherited::default()
    });
    if let Err(error) = open_files::raise_limit() {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let result = runtime.block_on(run_node(config, inherited, arguments));
    runtime.shutdown_timeout(Duration::from_secs(1));
    result
}

/// Starts the node and waits for signals: SIGHUP reads the configuration again, SIGTERM and SIGINT drain the node, and a
/// second one ends the process at once.
async fn run_node(config: Config, inherited: Inherited, arguments: &Serve) -> Result<(), AnyError> {
    // A closed terminal sends SIGHUP too, which then has to end the process.
    let mut hangup = if std::io::stdin().is_terminal() { None } else { Some(signal(SignalKind::hangup())?) };
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut running = config.clone();
    let node = tokio::select! {
        node = Node::start_service(config, inherited, FdStore::of_service()) => node?,
        _ = terminate.recv() => return Err("stopped by SIGTERM before the node had started".into()),
        _ = interrupt.recv() => return Err("stopped by SIGINT before the node had started".into()),
    };
    if let Some(path) = &arguments.ports_file {
        write_ports(path, &node)?;
    }
    fd_store::notify_ready();
    if running.development
        && let Err(error) = print_banner(node.http_addresses(), &running.keys)
    {
        tracing::warn!(%error, "addresses of the pages not printed");
    }
    loop {
        tokio::select! {
            () = next(&mut hangup) => reload_command::reload(&node, &mut running, arguments),
            _ = terminate.recv() => break tracing::info!("SIGTERM, draining"),
            _ = interrupt.recv() => break tracing::info!("SIGINT, draining"),
            error = node.node_id_taken() => {
                tracing::error!(%error, "node stops because another node has its id");
                fd_store::notify_stopping();
                node.stop_as_duplicate().await;
                return Err(error.into());
            }
        }
    }
    fd_store::notify_stopping();
    let leave = async {
        node.drain().await;
        node.shutdown().await;
    };
    tokio::select! {
        () = leave => Ok(()),
        _ = terminate.recv() => Err("stopped by a second SIGTERM before the drain had ended".into()),
        _ = interrupt.recv() => Err("stopped by a second SIGINT before the drain had ended".into()),
    }
}

/// Waits for the next signal, forever without a stream.
async fn next(signals: &mut Option<Signal>) {
    match signals {
        Some(signals) => drop(signals.recv().await),
        None => std::future::pending().await,
    }
}

/// Prints the hash of the password on the first line of standard input.
fn print_password_hash() -> Result<(), AnyError> {
    use argon2::PasswordHasher;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    let password = line.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err("standard input has no password on its first line".into());
    }
    println!("{}", argon2::Argon2::default().hash_password(password.as_bytes())?);
    Ok(())
}

/// Prints a new cluster key. If standard output is a file, only its owner may access it afterwards: nodes refuse other
/// key files.
fn print_cluster_key() -> Result<(), AnyError> {
    use std::os::fd::AsFd;
    use std::os::unix::fs::PermissionsExt;
    let output = std::fs::File::from(std::io::stdout().as_fd().try_clone_to_owned()?);
    if output.metadata()?.is_file() {
        output.set_permissions(std::fs::Permissions::from_mode(0o600))?;
    }
    print!("{}", ClusterKeys::only(ClusterKey::generate()?).format());
    Ok(())
}

fn write_ports(path: &Path, node: &Node) -> Result<(), AnyError> {
    let ports = serde_json::json!({
        "http": node.http_addresses(),
        "https": node.https_addresses(),
        "metrics": node.metrics_addresses(),
        "rtmp": node.rtmp_addresses(),
        "udp": node.media_addresses(false),
        "tcp": node.media_addresses(true),
        "cluster": node.cluster_address().into_iter().collect::<Vec<_>>(),
    });
    // Write a second file and rename it, so that readers never see a partial one.
    let partial = path.with_extension("partial");
    std::fs::write(&partial, ports.to_string())?;
    Ok(std::fs::rename(&partial, path)?)
}

fn print_banner(addresses: &[SocketAddr], keys: &KeyRing) -> Result<(), AnyError> {
    let Some(address) = addresses.first() else { return Ok(()) };
    let host = if address.ip().is_unspecified() || address.ip().is_loopback() {
        format!("localhost:{}", address.port())
    } else {
        address.to_string()
    };
    let mut output = Vec::new();
    writeln!(output, "\n  Starling {} in development mode\n", starling::VERSION)?;
    writeln!(output, "  meeting page   http://{host}/meet")?;
    writeln!(output, "  admin page     http://{host}/admin")?;
    writeln!(output, "  signalling     ws://{host}")?;
    if let Some((key, secret)) = keys.first().filter(|(key, _)| *key == DEV_KEY) {
        let arguments = ["starling", "token", "create", "--dev", "--room", "R", "--identity", "I"];
        if let Some(Command::Token { command: TokenCommand::Create(create) }) = Cli::try_parse_from(arguments)?.command
        {
            let token = token_command::create(&create, now_s())?;
            writeln!(output, "  API key        {key} / {}", secret.reveal())?;
            writeln!(output, "\n  {}\n  {token}", arguments.join(" "))?;
        }
    }
    writeln!(output)?;
    // Standard output may be a full pipe.
    std::thread::Builder::new().spawn(move || std::io::stdout().write_all(&output))?;
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "tokens carry the wall clock")]
fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_secs()).unwrap_or(i64::MAX))
}
