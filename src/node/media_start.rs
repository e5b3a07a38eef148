//! Starts the media plane and the built-in TURN server.

use super::error::StartError;
use crate::config::Config;
use crate::machine::capacity::cores;
use crate::media::{self, Media, MediaConfig};
use crate::node::http_servers::HttpPorts;
use crate::turn::port::TurnPort;
use crate::turn::{BuiltInTurn, media_addresses};
use starling_cluster::Cluster;
use starling_cluster::messaging::ClusterHandle;
use starling_media::worker::{MediaPlane, TurnRequest};
use starling_node::NodeConfig;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Datagrams of TURN clients that may wait. Beyond it they are lost.
const TURN_REQUESTS_MAX: usize = 4_096;

/// The built-in TURN server before it serves: its relays need the view of the cluster.
pub(super) struct WaitingTurn {
    pub(super) built_in: BuiltInTurn,
    port: TurnPort,
    /// Datagrams that reach the media plane's common UDP port.
    requests: mpsc::Receiver<TurnRequest>,
}

impl WaitingTurn {
    /// Adds the server's URLs to those that rooms send to clients. Returns the tasks that serve `turn.udp_port`.
    pub(super) fn serve(
        self,
        cluster: &Cluster,
        media: &MediaPlane,
        urls_by_name: Vec<String>,
        config: &mut NodeConfig,
    ) -> JoinSet<()> {
        let Self { built_in, port, requests } = self;
        built_in.set_view(cluster.view());
        built_in.serve_datagrams(requests, media.clone());
        let urls = port.urls(&media_addresses(media)).into_iter().chain(urls_by_name);
        config.rooms.ice_servers.extend(urls.map(|url| Arc::new(built_in.for_clients(url)) as _));
        port.serve(&built_in.server)
    }
}

/// Starts the media plane, and opens the ports of TURN if it is on.
pub(super) async fn start_media(
    config: &Config,
    ports: &HttpPorts,
) -> Result<(Media, Option<WaitingTurn>), StartError> {
    let port = TurnPort::open(config).await?;
    let (sender, requests) = mpsc::channel(TURN_REQUESTS_MAX);
    let turn = config.has_turn().then(|| WaitingTurn { built_in: BuiltInTurn::new(config), port, requests });
    let has_turn_on_https = config.has_turn_on_https();
    let media_config = MediaConfig {
        https: if has_turn_on_https { ports.https_addresses() } else { Vec::new() },
        // Firewalls that let HTTP/3 pass let media on this port pass too.
        common_udp_port: ports.https_addresses().first().map(SocketAddr::port),
        turn_requests: has_turn_on_https.then_some(sender),
        ..MediaConfig::new(config, cores(config.capacity))
    };
    Ok((media::start(&media_config).await?, turn))
}
