//! Commands by which the control plane opens trunks and routes tracks over them, and the workers' answers.

use crate::id::TrackKey;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// One trunk, at both of its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TrunkId(pub u32);

/// The secrets of one trunk. A second trunk with the same secrets would repeat nonces.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkKeys {
    pub(crate) to_receiver: [u8; 16],
    pub(crate) to_sender: [u8; 16],
}

impl TrunkKeys {
    /// Generates secrets.
    #[must_use]
    pub fn random() -> Self {
        Self { to_receiver: rand::random(), to_sender: rand::random() }
    }
}

impl std::fmt::Debug for TrunkKeys {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("TrunkKeys")
    }
}

/// The way on which a track of another node arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrunkRoute {
    /// The worker that receives the track and passes it on.
    pub worker: usize,
    /// The trunk of that worker.
    pub trunk: TrunkId,
}

/// The trunks and routes of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrunkTable {
    /// Trunks of both directions. Workers close all others.
    pub open: BTreeSet<TrunkId>,
    /// Tracks whose publisher is at another node.
    pub routes: BTreeMap<TrackKey, TrunkRoute>,
}

/// A command about trunks.
#[derive(Debug)]
pub enum TrunkCommand {
    /// Opens the receiving end. Nothing is sent before [`Self::Connect`].
    OpenIncoming {
        /// The trunk.
        trunk: TrunkId,
        /// Its secrets.
        keys: TrunkKeys,
    },
    /// Tells the receiving end where the sending end is.
    Connect {
        /// The trunk.
        trunk: TrunkId,
        /// Index of the other node's worker.
        remote_worker: u8,
        /// Addresses of that worker, in the order in which to try them.
        addresses: Vec<SocketAddr>,
    },
    /// Opens the sending end, which answers to the address of the receiver's authenticated datagrams.
    OpenOutgoing {
        /// The trunk.
        trunk: TrunkId,
        /// Its secrets.
        keys: TrunkKeys,
        /// Index of the other node's worker.
        remote_worker: u8,
    },
    /// Replaces the table. Every worker needs it.
    SetTable(Arc<TrunkTable>),
    /// Replies with the state of the worker's trunks.
    Report(oneshot::Sender<Vec<TrunkSnapshot>>),
}

/// State of one end of a trunk.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TrunkSnapshot {
    /// The trunk.
    pub trunk: TrunkId,
    /// Whether datagrams of the other end arrive.
    pub is_up: bool,
    /// Round trip, once it is measured.
    pub round_trip: Option<Duration>,
    /// Counts.
    pub traffic: TrunkTraffic,
}

/// The media of one trunk. Counts start when the trunk opens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TrunkTraffic {
    /// Tracks that the receiver requests and the sender has.
    pub tracks: u32,
    /// Their layers that cross now.
    pub layers: u32,
    /// Media packets, without repetitions.
    pub packets: u64,
    /// Bytes of all datagrams.
    pub bytes: u64,
    /// Current bits per second.
    pub bps: u64,
    /// Media datagrams that the path has lost.
    pub lost: u64,
    /// Recent share of lost datagrams, 0.0 to 1.0.
    pub loss: f32,
    /// Lost datagrams that a repetition has replaced.
    pub repaired: u64,
    /// Lost datagrams that were given up.
    pub unrepaired: u64,
    /// Whether the sender limits its bit rate.
    pub is_congested: bool,
    /// Requested layers that the sender withholds for that reason.
    pub withheld_layers: u32,
}
