//! The command line. Flags have LiveKit's names; [`Serve::settings`] converts them to settings. The types have no `Debug`,
//! because flags may contain secrets.

use crate::commands::audit::AuditFlags;
use crate::commands::autoscale::Autoscale;
use crate::commands::backup::BackupFile;
use crate::commands::integrations::IntegrationFlags;
use crate::commands::key_flags::KeyFlags;
use crate::commands::load_test::LoadTest;
use crate::commands::meeting::MeetingCommand;
use crate::commands::objects::{EraseCommand, FileCommand, ReportCommand};
use crate::commands::operator_cli::{ApiFlags, Events, NodeCommand, ParticipantCommand, RoomCommand};
use crate::commands::recording::RecordingCommand;
use crate::commands::setup::Setup;
use crate::commands::stream::StreamCommand;
use crate::commands::user::UserCommand;
use clap::{Args, Parser, Subcommand};
use starling::config::duration::from_flag;
use std::path::PathBuf;
use std::time::Duration;

/// LiveKit-compatible video conferencing server.
#[derive(Parser)]
#[command(name = "starling", version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("STARLING_COMMIT"), ")"))]
#[command(about, args_conflicts_with_subcommands = true, args_override_self = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) serve: Serve,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a node; this is the default without a command.
    Serve(Box<Serve>),
    /// Set up this machine: write its configuration, start the node, and test what browsers will meet.
    Setup(Box<Setup>),
    /// Create access tokens.
    Token {
        #[command(subcommand)]
        command: TokenCommand,
    },
    /// Print a new API key and secret.
    GenerateKeys,
    /// Print a new cluster key; all nodes of a cluster need the same one.
    ClusterKey,
    /// Print the nodes, the scaling advice and the rooms of a running cluster.
    Status(ApiFlags),
    /// Start and end machines by your command, as the cluster's scaling advice wants them.
    Autoscale(Autoscale),
    /// List, drain and manage nodes.
    Node {
        #[command(subcommand)]
        command: NodeCommand,
    },
    /// List, move and close rooms.
    Room {
        #[command(subcommand)]
        command: RoomCommand,
    },
    /// List and remove participants.
    Participant {
        #[command(subcommand)]
        command: ParticipantCommand,
    },
    /// Create and withdraw links to meetings.
    Meeting {
        #[command(subcommand)]
        command: MeetingCommand,
    },
    /// Print the addresses and secrets for Moodle, Nextcloud and other applications.
    Integrations(IntegrationFlags),
    /// Print the events of a running cluster.
    Events(Events),
    /// Search and export the audit trail: logins, roles, removals, links, operators' changes and the use of recordings.
    Audit(AuditFlags),
    /// Start, stop and manage recordings.
    Recording {
        #[command(subcommand)]
        command: RecordingCommand,
    },
    /// List, show and delete the reports of past meetings.
    Report {
        #[command(subcommand)]
        command: ReportCommand,
    },
    /// List and delete chat files.
    File {
        #[command(subcommand)]
        command: FileCommand,
    },
    /// Offboard a user.
    User {
        #[command(subcommand)]
        command: UserCommand,
    },
    /// Erase a meeting or a person from every copy, and name what remains.
    Erase {
        #[command(subcommand)]
        command: EraseCommand,
    },
    /// Write one archive with everything that a running cluster has stored.
    Backup(BackupFile),
    /// Merge an archive of `starling backup` into a running cluster of any size.
    Restore(BackupFile),
    /// Start, list and stop live streams.
    Stream {
        #[command(subcommand)]
        command: StreamCommand,
    },
    /// Fill a cluster, or LiveKit's server, with synthetic people, and report what they experience.
    LoadTest(Box<LoadTest>),
    /// Read a password from standard input and print its hash for admin.users and meetings.users.
    PasswordHash,
    /// Print the ports that a node with these settings uses.
    Ports(Box<Serve>),
    /// Check configuration files.
    Config {
        #[command(subcommand)]
        command: ConfigCommand,
    },
}

#[derive(Subcommand)]
pub(crate) enum TokenCommand {
    /// Print a new signed access token.
    Create(Box<TokenCreate>),
}

#[derive(Subcommand)]
pub(crate) enum ConfigCommand {
    /// Check a configuration file, and whether this machine has the files and addresses that it names.
    Check(ConfigCheck),
}

#[derive(Args)]
pub(crate) struct ConfigCheck {
    /// Path of the configuration file.
    pub(crate) file: PathBuf,
    /// Accept unknown keys with a warning.
    #[arg(long)]
    pub(crate) disable_strict_config: bool,
}

#[derive(Clone, Default, Args)]
pub(crate) struct Serve {
    /// Configuration file (YAML); a LiveKit configuration file works too.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Configuration as YAML text; ignored when --config is given.
    #[arg(long, value_name = "YAML", env = "LIVEKIT_CONFIG", hide_env_values = true)]
    pub(crate) config_body: Option<String>,
    /// Accept unknown keys in the configuration file with a warning.
    #[arg(long)]
    pub(crate) disable_strict_config: bool,
    /// Development mode: listen on loopback (media also on one other address, unless --bind is given), accept devkey/secret
    /// if no keys are set, and give tokens to the meeting page.
    #[arg(long)]
    pub(crate) dev: bool,
    /// HTTP and WebSocket port.
    #[arg(long)]
    pub(crate) port: Option<u16>,
    /// DNS name of the cluster, which switches HTTPS on: the nodes order the certificate themselves; may be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) domain: Vec<String>,
    /// Address on which HTTP listens (with --dev also media); may be repeated.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) bind: Vec<String>,
    /// API keys as "key: secret" lines (or LIVEKIT_KEYS).
    #[arg(long)]
    pub(crate) keys: Option<String>,
    /// File with "key: secret" lines; other users must have no access to it.
    #[arg(long, value_name = "FILE")]
    pub(crate) key_file: Option<String>,
    /// Region of this node; clients receive it.
    #[arg(long)]
    pub(crate) region: Option<String>,
    /// Rack or availability zone of this node. Standbys, witnesses and copies go to other zones.
    #[arg(long)]
    pub(crate) zone: Option<String>,
    /// IP address that clients use for media.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) node_ip: Option<String>,
    /// UDP port for media, or a range such as 7882-7892.
    #[arg(long, value_name = "PORT")]
    pub(crate) udp_port: Option<String>,
    /// Node of the cluster to join; may be repeated. A DNS name may have several addresses.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) seed: Vec<String>,
    /// File with the cluster key (or STARLING_CLUSTER_KEY); create it with `starling cluster-key`.
    #[arg(long, value_name = "FILE")]
    pub(crate) cluster_key_file: Option<String>,
    /// Name of the cluster; nodes of other clusters are refused.
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster_name: Option<String>,
    /// UDP and TCP port for traffic between nodes.
    #[arg(long, value_name = "PORT")]
    pub(crate) cluster_port: Option<u16>,
    /// Id of this node; the default is the one stored in --data-dir, or a random one.
    #[arg(long, value_name = "NAME")]
    pub(crate) node_id: Option<String>,
    /// Directory for the node's id, the known members, recordings, chat files and reports.
    #[arg(long, value_name = "FOLDER")]
    pub(crate) data_dir: Option<String>,
    /// S3 storage shared by all nodes, for recordings, chat files and reports: s3://BUCKET/PREFIX. The AWS_* variables
    /// hold the credentials.
    #[arg(long, value_name = "URL")]
    pub(crate) storage: Option<String>,
    /// Use a data directory or bucket that the node has refused with this code; may be repeated.
    #[arg(long, value_name = "CODE")]
    pub(crate) adopt: Vec<String>,
    /// Address that other nodes use to reach this one.
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(crate) advertise: Option<String>,
    /// Roles of this node, separated by commas: room, record, transcode.
    #[arg(long, value_name = "ROLES")]
    pub(crate) roles: Option<String>,
    /// Capacity of this node, such as 4000m,1000Mbps (CPU and network); the default is detected.
    #[arg(long, value_name = "CAPACITY")]
    pub(crate) capacity: Option<String>,
    /// Any setting by its path, such as --set rtc.tcp_port=7881; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) set: Vec<String>,
    /// Write the ports that the node has opened to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    pub(crate) ports_file: Option<PathBuf>,
    /// Let the system choose the ICE-TCP port (for tests); rtc.tcp_port=0 turns ICE-TCP off.
    #[arg(long, hide = true)]
    pub(crate) any_tcp_port: bool,
    /// Enable routes that drop packets, crash rooms and move media (for tests).
    #[arg(long, hide = true)]
    pub(crate) test_switches: bool,
}

impl Serve {
    /// The given flags as dotted paths and YAML texts; later ones override earlier ones.
    pub(crate) fn settings(&self) -> Result<Vec<(String, String)>, String> {
        let quoted = |text: &String| serde_json::Value::from(text.as_str()).to_string();
        let mut settings: Vec<(String, String)> = Vec::new();
        let mut add = |path: &str, value: Option<String>| settings.extend(value.map(|value| (path.to_owned(), value)));
        add("port", self.port.map(|port| port.to_string()));
        add("key_file", self.key_file.as_ref().map(quoted));
        add("region", self.region.as_ref().map(quoted));
        add("zone", self.zone.as_ref().map(quoted));
        add("rtc.node_ip", self.node_ip.as_ref().map(quoted));
        add("rtc.udp_port", self.udp_port.as_ref().map(quoted));

        // --udp-port overrides a configured port range, as in LiveKit.
        add("rtc.port_range_start", self.udp_port.as_ref().map(|_| "0".to_owned()));
        add("rtc.port_range_end", self.udp_port.as_ref().map(|_| "0".to_owned()));
        add("bind_addresses", (!self.bind.is_empty()).then(|| serde_json::json!(self.bind).to_string()));
        add("tls.domain", (!self.domain.is_empty()).then(|| serde_json::json!(self.domain).to_string()));
        add("development", self.dev.then(|| "true".to_owned()));
        add("cluster.seeds", (!self.seed.is_empty()).then(|| serde_json::json!(self.seed).to_string()));
        add("cluster.key_file", self.cluster_key_file.as_ref().map(quoted));
        add("cluster.name", self.cluster_name.as_ref().map(quoted));
        add("cluster.port", self.cluster_port.map(|port| port.to_string()));
        add("cluster.advertise", self.advertise.as_ref().map(quoted));
        add("cluster.adopt", (!self.adopt.is_empty()).then(|| serde_json::json!(self.adopt).to_string()));
        add("node_id", self.node_id.as_ref().map(quoted));
        add("data_dir", self.data_dir.as_ref().map(quoted));
        add("storage", self.storage.as_ref().map(quoted));
        add("roles", self.roles.as_ref().map(quoted));
        add("capacity", self.capacity.as_ref().map(quoted));

        for text in &self.set {
            // The text may have a secret, so that the error does not repeat it.
            let (path, value) = text.split_once('=').ok_or("--set must have the form KEY=VALUE")?;
            add(path.trim(), Some(value.to_owned()));
        }

        Ok(settings)
    }
}

#[derive(Args)]
pub(crate) struct TokenCreate {
    /// Room that the token is for.
    #[arg(long, default_value = "")]
    pub(crate) room: String,
    /// Identity of the participant.
    #[arg(long, short = 'i', default_value = "")]
    pub(crate) identity: String,
    /// Display name of the participant.
    #[arg(long, default_value = "")]
    pub(crate) name: String,
    /// Validity of the token, such as 90s, 30m or 6h.
    #[arg(long, default_value = "6h", value_parser = from_flag)]
    pub(crate) ttl: Duration,
    /// Metadata of the participant.
    #[arg(long, default_value = "")]
    pub(crate) metadata: String,
    /// Attribute of the participant; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) attribute: Vec<String>,
    /// More grants, as the JSON of a token's `video` claim; may be repeated.
    #[arg(long, value_name = "JSON")]
    pub(crate) grant: Vec<String>,
    /// Permission to join the room; --room implies it.
    #[arg(long)]
    pub(crate) join: bool,
    /// Whether the participant may publish tracks.
    #[arg(long, value_name = "BOOL")]
    pub(crate) can_publish: Option<bool>,
    /// Whether the participant may publish data.
    #[arg(long, value_name = "BOOL")]
    pub(crate) can_publish_data: Option<bool>,
    /// Whether the participant may subscribe to tracks.
    #[arg(long, value_name = "BOOL")]
    pub(crate) can_subscribe: Option<bool>,
    /// Whether the participant may change its own name and metadata.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    pub(crate) can_update_own_metadata: Option<bool>,
    /// Source that the participant may publish: camera, microphone, screen_share, screen_share_audio; may be repeated.
    #[arg(long, value_name = "SOURCE")]
    pub(crate) can_publish_source: Vec<String>,
    /// Hide the participant from the others.
    #[arg(long)]
    pub(crate) hidden: bool,
    /// Permission to administer the room.
    #[arg(long)]
    pub(crate) admin: bool,
    /// Permission to use the admin page and API of the cluster: monitor, viewer or operator.
    #[arg(long, value_name = "ROLE", value_parser = ["monitor", "viewer", "operator"])]
    pub(crate) admin_role: Option<String>,
    /// Permission to create rooms.
    #[arg(long)]
    pub(crate) create: bool,
    /// Permission to list rooms.
    #[arg(long)]
    pub(crate) list: bool,
    /// Permission to record rooms.
    #[arg(long)]
    pub(crate) record: bool,
    #[command(flatten)]
    pub(crate) key: KeyFlags,
}
