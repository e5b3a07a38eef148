//! Commands by which the control plane opens backhauls and routes tracks over them, and the workers' answers.

use crate::id::TrackKey;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// One backhaul, at both of its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BackhaulId(pub u32);

/// The secrets of one backhaul. A second backhaul with the same secrets would repeat nonces.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackhaulKeys {
    pub(crate) to_receiver: [u8; 16],
    pub(crate) to_sender: [u8; 16],
}

impl BackhaulKeys {
    /// Generates secrets.
    #[must_use]
    pub fn random() -> Self {
        Self { to_receiver: rand::random(), to_sender: rand::random() }
    }
}

impl std::fmt::Debug for BackhaulKeys {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("BackhaulKeys")
    }
}

/// The way on which a track of another node arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackhaulRoute {
    /// The worker that receives the track and passes it on.
    pub worker: usize,
    /// The backhaul of that worker.
    pub backhaul: BackhaulId,
}

/// The backhauls and routes of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackhaulTable {
    /// Backhauls of both directions. Workers close all others.
    pub open: BTreeSet<BackhaulId>,
    /// Tracks whose publisher is at another node.
    pub routes: BTreeMap<TrackKey, BackhaulRoute>,
}

/// A command about backhauls.
#[derive(Debug)]
pub enum BackhaulCommand {
    /// Opens the receiving end. Nothing is sent before [`Self::Connect`].
    OpenIncoming {
        /// The backhaul.
        backhaul: BackhaulId,
        /// Its secrets.
        keys: BackhaulKeys,
    },
    /// Tells the receiving end where the sending end is.
    Connect {
        /// The backhaul.
        backhaul: BackhaulId,
        /// Index of the other node's worker.
        remote_worker: u8,
        /// Addresses of that worker, in the order in which to try them.
        addresses: Vec<SocketAddr>,
    },
    /// Opens the sending end, which answers to the address of the receiver's authenticated datagrams.
    OpenOutgoing {
        /// The backhaul.
        backhaul: BackhaulId,
        /// Its secrets.
        keys: BackhaulKeys,
        /// Index of the other node's worker.
        remote_worker: u8,
    },
    /// Replaces the table. Every worker needs it.
    SetTable(Arc<BackhaulTable>),
    /// Replies with the state of the worker's backhauls.
    Report(oneshot::Sender<Vec<BackhaulSnapshot>>),
}

/// State of one end of a backhaul.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BackhaulSnapshot {
    /// The backhaul.
    pub backhaul: BackhaulId,
    /// Whether datagrams of the other end arrive.
    pub is_up: bool,
    /// Round trip, once it is measured.
    pub round_trip: Option<Duration>,
    /// Counts.
    pub traffic: BackhaulTraffic,
}

/// The media of one backhaul. Counts start when the backhaul opens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BackhaulTraffic {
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
