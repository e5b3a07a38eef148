//! Reads the configuration of a running node again, for `systemctl reload` and SIGHUP.

use crate::commands::cli::Serve;
use crate::commands::config::load_checked;
use starling::config::{Config, Loaded};
use starling::fd_store::{notify_reloaded, notify_reloading};
use starling::{Node, start_warnings};

/// Adopts the changed settings that need no restart. After an error the running configuration stays in force.
pub(crate) fn reload(node: &Node, running: &mut Config, arguments: &Serve) {
    notify_reloading();
    let Loaded { config, warnings, .. } = match load_checked(arguments) {
        Ok(loaded) => loaded,
        Err(error) => {
            tracing::error!(%error, "configuration not reloaded, the node continues with the earlier one");
            // systemd shows only the first line.
            return notify_reloaded(&format!("configuration not reloaded: {}", one_line(&error.to_string())));
        }
    };

    for warning in warnings.iter().chain(&start_warnings(&config)) {
        tracing::warn!("{warning}");
    }

    let changed = node.reload(running, &config);
    for setting in &changed.adopted {
        tracing::info!(setting, "a changed setting is in effect");
    }
    for setting in &changed.need_restart {
        tracing::warn!(setting, "a changed setting needs a restart of the node");
    }

    tracing::info!(
        adopted = changed.adopted.len(),
        need_restart = changed.need_restart.len(),
        "configuration reloaded"
    );

    notify_reloaded(match changed.need_restart.is_empty() {
        true => "configuration reloaded",
        false => "configuration reloaded, some settings need a restart",
    });
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
