//! Messages by which two nodes open and close a backhaul. The receiver of the media sends both.

use serde::{Deserialize, Serialize};
use starling_media::backhaul::{BackhaulId, BackhaulKeys};
use starling_runtime::requests;
use starling_runtime::service::{Service, Topic};
use std::net::{IpAddr, SocketAddr};

/// Calls open a backhaul, and casts close one.
pub(crate) const BACKHAULS: Service = Service::new("backhauls", Topic(0x0b00)).ordered();
/// Addresses that are tried; further ones are ignored.
const ADDRESSES_MAX: usize = 16;

requests! {
    BACKHAULS;
    Open() -> Opened;
}

/// Opens a backhaul to the caller, in place of an earlier one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Open {
    #[serde(rename = "trunk")]
    pub(crate) backhaul: BackhaulId,
    pub(crate) keys: BackhaulKeys,
    /// The caller's worker.
    pub(crate) worker: u8,
}

/// The sending end of a new backhaul.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Opened {
    pub(crate) worker: u8,
    /// The worker's UDP candidates.
    pub(crate) addresses: Vec<SocketAddr>,
}

/// Closes a backhaul to the sender of this message.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Close {
    #[serde(rename = "trunk")]
    pub(crate) backhaul: BackhaulId,
}

impl Opened {
    /// Returns the addresses to try. The node's address in the cluster comes first, because that network is usually the shorter
    /// and cheaper one.
    pub(crate) fn addresses_from(&self, cluster_ip: IpAddr) -> Vec<SocketAddr> {
        let internal = self.addresses.first().map(|first| SocketAddr::new(cluster_ip, first.port()));
        let advertised = self.addresses.iter().copied().filter(|address| Some(*address) != internal);
        internal.into_iter().chain(advertised).take(ADDRESSES_MAX).collect()
    }
}
