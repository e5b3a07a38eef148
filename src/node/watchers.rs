//! The tasks that watch a serving node.

use crate::cluster::{self};
use crate::config::Config;
use crate::health::address_watch::AddressWatch;
use crate::health::problems;
use crate::http::HttpState;
use crate::machine::capacity::capacity_problem;
use crate::monitoring::{audit, load, member_events, resources, watchdog};
use crate::node::https_certificate::HttpsCertificate;
use crate::node::ingress::RunningIngress;
use starling_cluster::Cluster;
use starling_cluster::member::Capacity;
use starling_cluster::messaging::ClusterHandle;
use starling_node::Rooms;
use starling_telephone::Telephone;
use std::sync::Arc;
use tokio::task::JoinHandle;

/// Starts the tasks that watch a serving node. Returns those that have to be aborted when it stops.
pub(super) fn start_tasks(
    config: &Config,
    state: &Arc<HttpState>,
    cluster: &Cluster,
    rooms: &Rooms,
    ingress: &RunningIngress,
    telephone: &Arc<Telephone>,
    capacity: Capacity,
) -> Vec<JoinHandle<()>> {
    tokio::spawn(resources::report(cluster::data_dir(config)));
    tokio::spawn(watchdog::run(state.media.clone()));
    tokio::spawn(member_events::watch(cluster.view(), rooms.clone()));
    tokio::spawn(crate::http::admin::live::poll_cluster(Arc::clone(state)));

    let reserved = Arc::clone(&ingress.reservations);
    vec![
        tokio::spawn(load::report(
            cluster.clone(),
            rooms.clone(),
            state.media.clone(),
            reserved,
            Arc::clone(telephone),
            capacity,
        )),
        tokio::spawn(audit::watch(Arc::clone(state), rooms.clone())),
        tokio::spawn(advise(Arc::clone(state), cluster.clone())),
    ]
}

pub(super) fn watch_problems(
    config: &Config,
    state: &HttpState,
    cluster: &Cluster,
    address: &AddressWatch,
    rooms: &Rooms,
    certificate: &HttpsCertificate,
    telephone: &Arc<Telephone>,
) -> JoinHandle<()> {
    let parts = problems::Parts {
        cluster: cluster.clone(),
        address: address.clone(),
        storage: Arc::clone(rooms.storage()),
        data_dir: cluster::data_dir(config),
        certificates: certificate.certificates.clone(),
        has_domain: certificate.issuer.is_some(),
        lacks_capacity: capacity_problem(config).is_some(),
        telephone: Arc::clone(telephone),
        unlisted_proxy: Arc::clone(&state.unlisted_proxy),
    };
    tokio::spawn(parts.watch())
}

async fn advise(state: Arc<HttpState>, cluster: Cluster) {
    state.admin.scaling.run(cluster.view()).await;
}
