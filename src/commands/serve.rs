//! `starling serve`: loads the configuration, and runs the node until a signal stops it.

use crate::commands::cli::{Cli, Command, Serve, TokenCommand};
use crate::commands::error::AnyError;
use crate::commands::{config, open_files, priority, reload, token};
use clap::Parser;
use starling::config::{Config, DEV_KEY, DEV_SECRET, Loaded};
use starling::fd_store::{self, FdStore, Inherited};
use starling::http::clock::now_s;
use starling::{Node, start_warnings, telemetry};
use std::io::{IsTerminal as _, Write as _};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Time after which an idle blocking thread ends. Tokio wakes these threads in turn, so one file operation for each thread within this
/// time keeps all threads of the largest burst alive, each with a heap of its own. At one second, a busy node kept 30 threads and 18 MB.
const BLOCKING_THREAD_IDLE_MAX: Duration = Duration::from_millis(50);

pub(crate) fn run(arguments: &Serve) -> Result<(), AnyError> {
    // Descriptors are inherited with the first numbers: take them before anything else opens one.
    let inherited = Inherited::take();
    let Loaded { config, warnings, .. } = config::load_checked(arguments)?;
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

    // The node starts on this thread, and so do the threads that need its priority.
    let give_way = priority::prefer_media();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .on_thread_start(give_way)
        .thread_keep_alive(BLOCKING_THREAD_IDLE_MAX)
        .enable_all()
        .build()?;
    let result = runtime.block_on(run_node(config, inherited, arguments));
    runtime.shutdown_timeout(Duration::from_secs(1));
    match result? {
        Ending::Exit => Ok(()),
        Ending::Restart => Err(restart()),
    }
}

/// The next step of the process after its node has stopped.
enum Ending {
    Exit,
    Restart,
}

/// Replaces this process by a new one with the same arguments. Returns only if that fails.
fn restart() -> AnyError {
    telemetry::flush_log();
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // An upgrade may have replaced the file.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());

    let mut command = std::process::Command::new(program);
    command.arg0(name).args(arguments).env_remove("LISTEN_FDS").env_remove("LISTEN_PID");
    format!("the node cannot restart: {}", command.exec()).into()
}

/// Starts the node and waits for signals: SIGHUP reads the configuration again, SIGTERM and SIGINT drain the node, and a
/// second one ends the process at once.
async fn run_node(config: Config, inherited: Inherited, arguments: &Serve) -> Result<Ending, AnyError> {
    // A closed terminal sends SIGHUP too, which then has to end the process.
    let mut hangup = if std::io::stdin().is_terminal() { None } else { Some(signal(SignalKind::hangup())?) };
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let started = config.clone();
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
        && let Err(error) = print_banner(node.http_addresses(), &running)
    {
        tracing::warn!(%error, "addresses of the pages not printed");
    }

    loop {
        tokio::select! {
            () = next(&mut hangup) => reload::reload(&node, &mut running, arguments),
            _ = terminate.recv() => break tracing::info!("SIGTERM, draining"),
            _ = interrupt.recv() => break tracing::info!("SIGINT, draining"),
            error = node.node_id_taken() => {
                tracing::error!(%error, "node stops because another node has its id");
                fd_store::notify_stopping();
                node.stop_at_once().await;
                return Err(error.into());
            }
            address = node.new_address(&started) => {
                tracing::warn!(%address, "the machine has a new address: the node restarts to join its cluster with it");
                node.stop_at_once().await;
                return Ok(Ending::Restart);
            }
        }
    }

    fd_store::notify_stopping();
    let leave = async {
        node.drain().await;
        node.shutdown().await;
    };

    tokio::select! {
        () = leave => Ok(Ending::Exit),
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

fn print_banner(addresses: &[SocketAddr], config: &Config) -> Result<(), AnyError> {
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

    if config.is_open_to_all() {
        let arguments = ["starling", "token", "create", "--dev", "--room", "R", "--identity", "I"];
        if let Some(Command::Token { command: TokenCommand::Create(create) }) = Cli::try_parse_from(arguments)?.command
        {
            let token = token::create(&create, now_s())?;
            writeln!(output, "  API key        {DEV_KEY} / {DEV_SECRET}")?;
            writeln!(output, "\n  {}\n  {token}", arguments.join(" "))?;
        }
    }

    writeln!(output)?;
    // Standard output may be a full pipe.
    std::thread::Builder::new().spawn(move || std::io::stdout().write_all(&output))?;
    Ok(())
}
