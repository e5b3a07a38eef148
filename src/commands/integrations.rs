//! `starling integrations`: the values that an administrator pastes into an application.

use crate::commands::cli::Serve;
use crate::commands::config::load_configuration;
use crate::commands::error::AnyError;
use crate::commands::key_flags::NODE_FILE;
use crate::commands::output::println;
use clap::Args;
use rand::distr::{Alphanumeric, SampleString};
use std::path::PathBuf;

#[derive(Args)]
pub(crate) struct IntegrationFlags {
    /// Configuration file of a node [default: /etc/starling/node.yaml].
    #[arg(long)]
    config: Option<PathBuf>,
    /// Print the values of a node that runs with --dev.
    #[arg(long)]
    dev: bool,
    /// URL at which applications and browsers reach the cluster [default: from tls.domain or admin.url].
    #[arg(long)]
    url: Option<reqwest::Url>,
}

pub(crate) fn print(flags: IntegrationFlags) -> Result<(), AnyError> {
    let file = flags
        .config
        .or_else(|| Some(PathBuf::from(NODE_FILE)).filter(|file| !flags.dev && file.try_exists().unwrap_or(true)));
    let config = load_configuration(&Serve { config: file, dev: flags.dev, ..Serve::default() })?.config;
    let url = flags.url.map(String::from).or_else(|| config.public_url());
    if url.is_none() && !flags.dev && config.integrations.settings().iter().any(|(_, secrets)| !secrets.is_empty()) {
        println!("The configuration names no public address. Pass it with --url, or replace localhost below.\n");
    }

    let url = url.unwrap_or_else(|| format!("http://localhost:{}{}", config.port, config.path_prefix));
    let url = url.trim_end_matches('/');
    let (_, domain) = url.split_once("://").ok_or("--url must start with https:// or http://")?;
    let bigbluebutton = &config.integrations.bigbluebutton;
    let jitsi = &config.integrations.jitsi;

    for (name, secret) in bigbluebutton.iter() {
        println!(
            "BigBlueButton, for {name}\n  URL:         {url}/bigbluebutton/\n  Secret:      {}\n",
            secret.reveal()
        );
    }

    for (id, secret) in jitsi.iter() {
        println!("Jitsi, for {id}\n  Server URL:  {url}\n  Domain:      {domain}");
        println!("  App ID:      {id}\n  App secret:  {}\n", secret.reveal());
    }

    if bigbluebutton.is_empty() && jitsi.is_empty() {
        let secret = || Alphanumeric.sample_string(&mut rand::rng(), 64);
        println!(
            "# No application is configured. Add what you need of this to the configuration of every node, and restart them:"
        );
        println!("integrations:\n  bigbluebutton:\n    moodle: {}\n  jitsi:\n    mattermost: {}", secret(), secret());
    }

    Ok(())
}
