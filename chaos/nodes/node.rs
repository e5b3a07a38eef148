//! The process of a simulated node: `starling serve --dev`.

use starling::Node;
use starling::config::{Config, Sources, load};
use starling::fd_store::FdStore;
use starling_kernel::Machine;
use std::error::Error;
use std::io;
use tokio::sync::Notify;

/// The configuration with these settings, each as `NAME=VALUE`.
pub(crate) fn configure(settings: &[String]) -> io::Result<Config> {
    let settings = settings.iter().map(String::as_str).chain(["development=true"]);
    let flags = settings.map(|setting| setting.split_once('=').unwrap_or((setting, "")));
    let flags = flags.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();

    let mut loaded = load(&Sources { flags, ..Sources::default() });
    if let Some(error) = loaded.errors.first() {
        return Err(io::Error::other(error.to_string()));
    }

    loaded.config.test_switches = true;
    loaded.config.add_development_keys();
    Ok(loaded.config)
}

/// Runs a node until `terminate` has it drain and stop.
pub(crate) fn serve(
    machine: Machine,
    config: Config,
    store: Option<FdStore>,
    terminate: &Notify,
) -> Result<(), String> {
    let inherited = store.into_iter().flat_map(|_| machine.take_stored()).collect();
    let run = async {
        let node = tokio::select! {
            node = Node::start_service(config, inherited, store) => node?,
            () = terminate.notified() => return Err("stopped by SIGTERM before the node had started".into()),
        };

        tokio::select! {
            () = terminate.notified() => node.drain().await,
            error = node.node_id_taken() => {
                node.stop_at_once().await;
                return Err(error.into());
            }
        }
        node.shutdown().await;
        Ok::<(), Box<dyn Error>>(())
    };

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| error.to_string())?;
    let ended = runtime.block_on(run);
    runtime.shutdown_background();
    ended.map_err(|error| error.to_string())
}
