//! Describes the node to its cluster, and joins it.
#![expect(clippy::disallowed_methods, reason = "the boot id contains the time")]

use super::error::StartError;
use super::stored_data::StoredData;
use crate::cluster::{self, ClusterAddresses};
use crate::config::Config;
use crate::machine::capacity::capacity;
use crate::node::http_servers::HttpServers;
use crate::{COMMIT, VERSION};
use starling_cluster::Cluster;
use starling_cluster::identity::{Identity, IdentityError};
use starling_cluster::key::ClusterKeys;
use starling_cluster::member::NodeMetadata;
use starling_cluster::messaging::ClusterHandle;
use starling_node::NodeConfig;
use starling_objects::ALONE_TIME;
use starling_runtime::service::Inbox;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Time in which other nodes find a node that has neither seeds nor former members. Until then it applies no retention.
const DISCOVERY_TIME: Duration = Duration::from_secs(12);

/// Completes the metadata with the URL for browsers, and joins the cluster. Also returns the inbox for other nodes' messages.
pub(super) async fn join_cluster(
    config: &Config,
    keys: Option<ClusterKeys>,
    http_servers: &HttpServers,
    metadata: &mut NodeMetadata,
) -> Result<(Cluster, Inbox), StartError> {
    let addresses = ClusterAddresses::choose(config).await?;
    metadata.http = url_for_browsers(config, http_servers, keys.is_some().then(|| addresses.advertise.ip()));
    if keys.is_none() {
        tracing::info!("no cluster key: this node is alone and opens no cluster port");
    }

    let (inbox, deliver) = Inbox::open();
    let cluster = Cluster::start(cluster::cluster_config(config, keys, addresses, metadata.clone()), deliver).await?;
    Ok((cluster, inbox))
}

/// Checks the age of the stored data, and completes the settings of their retention. Leaves the cluster if they are outdated.
pub(super) async fn accept_data(
    data: &StoredData,
    cluster: &Cluster,
    config: &mut NodeConfig,
) -> Result<(), StartError> {
    if let Err(error) = data.check_age(cluster).await {
        cluster.leave().await;
        return Err(error.into());
    }

    let has_others = cluster.isolation_at_start().is_some() || cluster.view().borrow().members.len() > 1;
    config.storage.claimant = data.claimant.clone();
    config.objects.last_time_ms = data.served_ms();
    config.objects.alone_time = match cluster.address() {
        None => Duration::ZERO,
        Some(_) if has_others => ALONE_TIME,
        Some(_) => DISCOVERY_TIME,
    };
    Ok(())
}

/// URL at which browsers reach this node; empty if no address of it is known.
fn url_for_browsers(config: &Config, http_servers: &HttpServers, advertised: Option<IpAddr>) -> String {
    let url = match config.admin.url.as_str() {
        "" => cluster::http_url(&http_servers.http_addresses, advertised),
        url => url.to_owned(),
    };
    if url.is_empty() { url } else { url + &config.path_prefix }
}

pub(super) fn identity(config: &Config) -> Result<Identity, IdentityError> {
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis());
    let wanted = (!config.node_id.is_empty()).then_some(config.node_id.as_str());
    if let Some(folder) = config.data_path() {
        // With the usual umask, every user of the machine could read the recordings.
        let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.map_err(|error| IdentityError::Io { path: folder.to_owned(), action: "made", error })?;
        tracing::info!(data_dir = %folder.display(), "using the data directory");
    }

    Identity::load(config.data_path(), wanted, u64::try_from(now_ms).unwrap_or(u64::MAX))
}

pub(super) fn node_metadata(config: &Config, identity: &Identity) -> NodeMetadata {
    NodeMetadata {
        region: config.region.clone(),
        zone: config.zone.clone(),
        version: format!("{VERSION}+{COMMIT}"),
        roles: config.roles.iter().copied().collect(),
        capacity: capacity(config.capacity),
        has_telephone: config.telephone.port != 0,
        ready: false,
        ..NodeMetadata::new(identity.member())
    }
}
