//! The ingress service, as the routes see it.

use crate::config;
use starling_ingress::{Ingress, IngressError};
use starling_node::Unavailable;
use std::sync::{Arc, OnceLock};

/// The ingress service and the RTMP port, once the node has started them.
#[derive(Debug)]
pub(crate) struct IngressState {
    pub(super) settings: config::Ingress,
    started: OnceLock<(Arc<Ingress>, Option<u16>)>,
}

impl IngressState {
    pub(super) fn new(settings: config::Ingress) -> Self {
        Self { settings, started: OnceLock::new() }
    }

    pub(crate) fn start(&self, service: Arc<Ingress>, rtmp_port: Option<u16>) {
        self.started.get_or_init(|| (service, rtmp_port));
    }

    pub(crate) fn service(&self) -> Result<&Arc<Ingress>, IngressError> {
        Ok(&self.started.get().ok_or_else(|| Unavailable::new("node is starting"))?.0)
    }

    pub(super) fn rtmp_port(&self) -> Option<u16> {
        self.started.get()?.1
    }
}
