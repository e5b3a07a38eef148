//! The ingress service of a node, and its RTMP port.

use crate::http::HttpState;
use starling_ingress::{Ingress, Reservations};
use starling_node::Rooms;
use starling_runtime::service::Routes;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The tasks of the service. RTMP senders are disconnected when they end.
#[derive(Debug)]
pub(crate) struct RunningIngress {
    pub(crate) service: Arc<Ingress>,
    pub(crate) tasks: JoinSet<()>,
    pub(crate) rtmp_addresses: Vec<SocketAddr>,
    pub(crate) reservations: Arc<Reservations>,
}

impl RunningIngress {
    pub(crate) fn start(state: &HttpState, rooms: Rooms, routes: &mut Routes, rtmp: Vec<TcpListener>) -> Self {
        let mut tasks = JoinSet::new();
        let service = Ingress::start(rooms, routes, &mut tasks);
        let rtmp_addresses: Vec<SocketAddr> = rtmp.iter().filter_map(|listener| listener.local_addr().ok()).collect();
        for listener in rtmp {
            tasks.spawn(Arc::clone(&service).serve_rtmp(listener));
        }
        let reservations = Arc::clone(&service.reservations);
        state.ingress.start(Arc::clone(&service), rtmp_addresses.first().map(SocketAddr::port));
        Self { service, tasks, rtmp_addresses, reservations }
    }
}
