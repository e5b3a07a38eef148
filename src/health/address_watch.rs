//! Notices that the address under which a node is a member has changed. A process keeps its address, so the node has to restart.

use crate::cluster::ClusterAddresses;
use crate::config::Config;
use crate::machine::local_address::machine_addresses;
use starling_cluster::Cluster;
use starling_cluster::messaging::ClusterHandle;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(2);

/// The advertised address of a node.
#[derive(Clone, Debug)]
pub(crate) struct AddressWatch {
    cluster: Cluster,
    /// `None` without a cluster port, and if the address is that of a router.
    own: Option<IpAddr>,
}

impl AddressWatch {
    pub(crate) fn new(cluster: Cluster) -> Self {
        let own = cluster.address().map(|address| address.ip()).filter(|ip| is_of_machine(*ip));
        Self { cluster, own }
    }

    /// Whether the machine no longer has the address.
    pub(crate) fn is_lost(&self) -> bool {
        // The list is empty if it cannot be read, as at the limit of open files.
        let all = machine_addresses();
        self.own.is_some_and(|ip| !all.is_empty() && all.iter().all(|(_, own)| *own != ip))
    }

    /// Waits until the node is alone for lack of its address, and a restart would give it another one. Returns that.
    pub(crate) async fn replacement(&self, config: &Config) -> IpAddr {
        loop {
            sleep(INTERVAL).await;
            let is_alone = self.cluster.view().borrow().living().nth(1).is_none();
            // A node that has started before the machine's network advertises the loopback address.
            if is_alone
                && (self.own.is_some_and(|ip| ip.is_loopback()) || self.is_lost())
                && let Ok(chosen) = ClusterAddresses::choose(config).await
                && let ip = chosen.advertise.ip()
                && !ip.is_loopback()
                && is_of_machine(ip)
            {
                return ip;
            }
        }
    }
}

fn is_of_machine(ip: IpAddr) -> bool {
    machine_addresses().into_iter().any(|(_, own)| own == ip)
}
