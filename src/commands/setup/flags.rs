//! Flags of `starling setup`.

use clap::{Args, Subcommand};
use starling::config::is_block;
use std::path::PathBuf;

/// Folder from which the systemd unit reads the configuration.
pub(super) const FOLDER: &str = "/etc/starling";

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Setup {
    #[command(subcommand)]
    pub(super) command: Option<SetupCommand>,
    #[command(flatten)]
    pub(super) flags: SetupFlags,
}

#[derive(Subcommand)]
pub(super) enum SetupCommand {
    /// Test what a browser outside meets: DNS, ports, certificate and clock. Fails if there is a problem.
    Check {
        /// Configuration file of the node.
        #[arg(long, value_name = "FILE", default_value = "/etc/starling/node.yaml")]
        config: PathBuf,
    },
}

/// Flags of `starling setup`. On a terminal, it asks for settings that they leave open.
#[derive(Clone, Default, Args)]
pub(crate) struct SetupFlags {
    /// Join token that `starling setup` printed on another machine of the cluster; - reads it from standard input.
    #[arg(long, value_name = "TOKEN")]
    pub(super) join: Option<String>,
    /// DNS name that browsers open; the node orders its certificate. May be repeated; '' = no HTTPS, behind a proxy.
    #[arg(long, value_name = "NAME")]
    pub(super) domain: Vec<String>,
    /// Address to which the certificate authority may write.
    #[arg(long, value_name = "ADDRESS")]
    pub(super) email: Option<String>,
    /// Node with the same cluster key; may be repeated. A join token has them.
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) seed: Vec<String>,
    /// Bucket for recordings and files: s3://BUCKET/PREFIX. The AWS_* variables of this command have the credentials.
    #[arg(long, value_name = "URL")]
    pub(super) storage: Option<String>,
    /// Public IP address of this machine, if it is behind a NAT.
    #[arg(long, value_name = "ADDRESS")]
    pub(super) node_ip: Option<String>,
    /// Proxy that terminates TLS, as an IP address or a block; may be repeated. Without a domain, the default is this machine.
    #[arg(long, value_name = "ADDRESS", value_parser = block, conflicts_with = "join")]
    pub(super) proxy: Vec<String>,
    /// IP addresses or blocks of all machines of the cluster, with commas. The firewall opens the cluster port only to them.
    #[arg(long, value_name = "ADDRESSES", value_parser = block, value_delimiter = ',')]
    pub(super) nodes: Vec<String>,
    /// Open the ports of the node in ufw or firewalld; otherwise the commands are only printed.
    #[arg(long)]
    pub(super) firewall: bool,
    /// Replace a configuration with other settings, and keep a copy of it.
    #[arg(long)]
    pub(super) force: bool,
    /// Folder of the configuration. The systemd unit reads the default one.
    #[arg(long, value_name = "FOLDER", default_value = FOLDER)]
    pub(super) folder: PathBuf,
    /// Only write files: neither start the node nor test it.
    #[arg(long)]
    pub(super) no_start: bool,
}

fn block(text: &str) -> Result<String, &'static str> {
    if is_block(text) { Ok(text.to_owned()) } else { Err("expected an IP address or a block such as 10.0.0.0/24") }
}
