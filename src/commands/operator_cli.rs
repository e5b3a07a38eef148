//! Subcommands and flags for the admin API of a running cluster.

use crate::commands::key_flags::KeyFlags;
use clap::{Args, Subcommand};
use starling::config::duration::from_flag;
use std::time::Duration;

#[derive(Subcommand)]
pub(crate) enum NodeCommand {
    /// List the nodes of the cluster.
    List(ApiFlags),
    /// Move the node's rooms and data to other nodes; returns when the drain has ended.
    Drain {
        /// Id of the node.
        node: String,
        /// Time limit, such as 90s or 5m; the default is the node's cluster.drain_deadline.
        #[arg(long, value_parser = from_flag)]
        deadline: Option<Duration>,
        /// Only print where the rooms would move.
        #[arg(long)]
        preview: bool,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Cancel a drain, or let a drained node accept rooms again.
    Undrain(OneNode),
    /// Let the node accept no new rooms; its rooms stay.
    Cordon(OneNode),
    /// Let a cordoned node accept new rooms again.
    Uncordon(OneNode),
    /// Remove a node that is dead or has left from the list of members; a living node is refused.
    Forget(OneNode),
    /// Set the roles of a node until its process ends; its rooms stay.
    Roles {
        /// Id of the node.
        node: String,
        /// All roles of the node, separated by commas: room, record, transcode; or none.
        roles: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// List the actors of a node, or print the state of one.
    Actors {
        /// Id of the node.
        node: String,
        /// Id of the actor to print.
        id: Option<String>,
        /// List only actors with this text in their name, room, kind or id.
        #[arg(long, default_value = "")]
        search: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
}

#[derive(Args)]
pub(crate) struct OneNode {
    /// Id of the node.
    pub(crate) node: String,
    #[command(flatten)]
    pub(crate) flags: ApiFlags,
}

#[derive(Subcommand)]
pub(crate) enum RoomCommand {
    /// List the rooms.
    List(ApiFlags),
    /// Print one room and its participants.
    Show {
        /// Name of the room.
        room: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Move a room to another node.
    Move {
        /// Name of the room, or of a subroom as `room show` prints it.
        room: String,
        /// Id of the node; without it, the cluster chooses one.
        node: Option<String>,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Move rooms until the loads of the nodes are even, without waiting for the automatic rebalance.
    Rebalance {
        /// Only print which rooms would move.
        #[arg(long)]
        preview: bool,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Close a room and disconnect its participants.
    Close {
        /// Name of the room.
        room: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
}

#[derive(Subcommand)]
pub(crate) enum ParticipantCommand {
    /// List the participants of one room, or of all rooms.
    List {
        /// Name of the room.
        room: Option<String>,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Remove a participant from a room.
    Remove {
        /// Name of the room.
        room: String,
        /// Identity of the participant.
        identity: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
}

#[derive(Args)]
pub(crate) struct Events {
    /// Continue to print new events.
    #[arg(long, short)]
    pub(crate) follow: bool,
    /// Only events of this room.
    #[arg(long)]
    pub(crate) room: Option<String>,
    /// Only events of this node.
    #[arg(long)]
    pub(crate) node: Option<String>,
    #[command(flatten)]
    pub(crate) flags: ApiFlags,
}

#[derive(Clone, Args)]
pub(crate) struct ApiFlags {
    /// Print the answer as JSON.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) access: Access,
}

/// The node that receives the requests, and the key that signs them.
#[derive(Clone, Args)]
pub(crate) struct Access {
    /// URL of any node: http://HOST:PORT, or https://HOST of a proxy in front of it.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:7880", env = "STARLING_URL")]
    pub(crate) url: String,
    #[command(flatten)]
    pub(crate) key: KeyFlags,
    /// Token from `starling token create --admin-role`, in place of an API key.
    #[arg(long, value_name = "TOKEN", env = "STARLING_ADMIN_TOKEN", hide_env_values = true)]
    pub(crate) admin_token: Option<String>,
}
