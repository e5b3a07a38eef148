//! The SIP side of a node: its ports, and the calls and registrations behind them.

mod admission;
mod connect;
mod incoming;
mod lookup;
mod outgoing;
mod registrar;
mod retries;
mod succession;
mod transport;
mod wrong_pins;

pub(crate) use admission::MediaSockets;
pub use registrar::RegistrationStatus;

use crate::call::message::Input;
use crate::call::state::Equipment;
use crate::meetings::Meetings;
use crate::shared::Shared;
use crate::threads::Threads;
use aws_lc_rs::hmac;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_certificates::Certificates;
use starling_client::Certificate;
use starling_runtime::clock;
use starling_sip::{Dialog, Local, Transport};
use starling_voice::Prompts;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::mpsc;

/// Messages that wait for one call. Further ones are dropped, and their sender repeats them.
const INPUTS_MAX: usize = 64;

/// The open ports of a node, with everything else that its calls need.
#[derive(Debug)]
pub struct Sockets {
    /// SIP over UDP.
    pub udp: std::net::UdpSocket,
    /// SIP over TCP, on the same port.
    pub tcp: std::net::TcpListener,
    /// SIP over TLS.
    pub tls: Option<(std::net::TcpListener, Certificates)>,
    /// The address at which providers reach the node.
    pub public_ip: IpAddr,
    /// Each call takes an even one of these ports.
    pub rtp_ports: RangeInclusive<u16>,
    /// The spoken prompts.
    pub prompts: Prompts,
    /// Threads for the sound.
    pub threads: usize,
}

/// The SIP side of a node, for operators.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GatewayStatus {
    /// The address of its SIP port.
    pub address: String,
    /// The accounts that it registers.
    pub registrations: Vec<RegistrationStatus>,
    /// Time and reason of the last INVITE that did not become a call.
    pub last_refusal: Option<(i64, String)>,
}

#[derive(Debug)]
struct Route {
    inputs: mpsc::Sender<Input>,
    /// Id and epoch; `None` for a registration.
    call: Option<(String, u32)>,
}

/// The messages with one local tag, until this is dropped.
pub(crate) struct Inbox {
    gateway: Arc<Gateway>,
    tag: String,
    pub(crate) inputs: mpsc::Receiver<Input>,
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.inputs.close();
        let mut routes = self.gateway.routes.lock();
        // A call may have returned to this node meanwhile.
        if routes.get(&self.tag).is_some_and(|route| route.inputs.is_closed()) {
            routes.remove(&self.tag);
        }
    }
}

#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) shared: Arc<Shared>,
    pub(crate) meetings: Arc<dyn Meetings>,
    pub(crate) threads: Threads,
    pub(crate) started: Instant,
    equipment: Arc<Equipment>,
    udp: std::net::UdpSocket,
    bound: SocketAddr,
    public_ip: IpAddr,
    tls_port: Option<u16>,
    rtp_ports: RangeInclusive<u16>,
    /// Key of tags and nonces, which so need no state.
    secret: hmac::Key,
    routes: Mutex<BTreeMap<String, Route>>,
    connections: transport::Connections,
    /// Each running call has a reference.
    calls: Arc<()>,
    /// By the provider's name.
    accounts: Mutex<BTreeMap<String, registrar::Account>>,
    srv_answers: Mutex<lookup::SrvAnswers>,
    wrong_pins: Mutex<wrong_pins::WrongPins>,
    last_refusal: Mutex<Option<(i64, String)>>,
}

impl Gateway {
    pub(crate) fn start(
        shared: Arc<Shared>,
        meetings: Arc<dyn Meetings>,
        sockets: Sockets,
        threads: Threads,
    ) -> io::Result<Arc<Self>> {
        let Sockets { udp, tcp, tls, public_ip, rtp_ports, prompts, .. } = sockets;
        let certificate = Arc::new(Certificate::generate().map_err(io::Error::other)?);
        let (routes, connections, calls, accounts, wrong_pins, last_refusal) = Default::default();
        let gateway = Arc::new(Self {
            shared,
            meetings,
            threads,
            started: clock::now(),
            equipment: Arc::new(Equipment { prompts, certificate }),
            bound: udp.local_addr()?,
            udp,
            public_ip,
            tls_port: tls.as_ref().and_then(|(listener, _)| Some(listener.local_addr().ok()?.port())),
            rtp_ports,
            secret: hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>()),
            routes,
            connections,
            calls,
            accounts,
            srv_answers: Mutex::default(),
            wrong_pins,
            last_refusal,
        });
        gateway.listen(tcp, tls)?;
        gateway.threads.sip.spawn(Arc::clone(&gateway).watch_cluster());

        for provider in &gateway.shared.routing.settings.providers {
            gateway.threads.sip.spawn(Arc::clone(&gateway).keep_account(provider.clone()));
        }
        Ok(gateway)
    }

    fn local(&self, transport: Transport) -> Local {
        let port = if transport == Transport::Tls {
            self.tls_port.unwrap_or(transport.default_port())
        } else {
            self.bound.port()
        };
        Local { transport, address: SocketAddr::new(self.public_ip, port) }
    }

    pub(crate) fn open_inbox(self: &Arc<Self>, tag: &str, call: Option<(String, u32)>) -> Inbox {
        let (sender, inputs) = mpsc::channel(INPUTS_MAX);
        if let Some(earlier) = self.routes.lock().insert(tag.into(), Route { inputs: sender, call }) {
            let _ = earlier.inputs.try_send(Input::Superseded);
        }
        Inbox { gateway: Arc::clone(self), tag: tag.into(), inputs }
    }

    /// Sends an input to each call for whose id there is one. Returns the number of calls that have received it.
    pub(crate) fn send_to_calls(&self, mut input: impl FnMut(&str) -> Option<Input>) -> usize {
        let send = |route: &Route| route.inputs.try_send(route.call.as_ref().and_then(|(id, _)| input(id))?).ok();
        self.routes.lock().values().filter_map(send).count()
    }

    pub(crate) fn transmit(self: &Arc<Self>, dialog: &mut Dialog, now: Instant) {
        while let Some((peer, message)) = dialog.poll_transmit(now) {
            self.send(&peer, &message);
        }
    }

    pub(crate) fn call_count(&self) -> usize {
        Arc::strong_count(&self.calls) - 1
    }

    pub(crate) fn status(&self) -> GatewayStatus {
        GatewayStatus {
            address: self.local(Transport::Udp).address.to_string(),
            registrations: self.accounts.lock().values().filter_map(|account| account.registration.clone()).collect(),
            last_refusal: self.last_refusal.lock().clone(),
        }
    }
}
