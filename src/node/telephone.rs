//! The telephone service of a node, and its ports.

use super::http_servers::with_long_backlog;
use super::{ListenError, StartError};
use crate::config::{Config, ConfigError};
use crate::http::HttpState;
use crate::http::meetings::dial_in::DialIn;
use crate::machine::capacity::cores;
use starling_access::derived_keys::derive;
use starling_certificates::Certificates;
use starling_cluster::member::MediaAddresses;
use starling_node::Rooms;
use starling_runtime::service::Routes;
use starling_telephone::{Provider, Settings, Sockets, Telephone};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;
use tokio::task::JoinSet;

const MARK_CHARS: usize = 8;

/// Opens the SIP ports; `None` if they are closed.
pub(super) fn open(
    config: &Config,
    media: &[MediaAddresses],
    certificates: &Certificates,
) -> Result<Option<Sockets>, StartError> {
    let section = &config.telephone;
    if section.port == 0 {
        return Ok(None);
    }

    for files in section.providers.iter().filter_map(Provider::certificate_files) {
        files.load().map_err(|error| ConfigError::Telephone(error.to_string()))?;
    }

    let is_local = config.development && config.bind_addresses.is_empty();
    let ip: IpAddr = section
        .bind_address
        .parse()
        .unwrap_or(if is_local { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED }.into());
    let is_private = |ip: &IpAddr| matches!(ip, IpAddr::V4(ip) if ip.is_private());

    let of_media = media
        .iter()
        .map(|it| it.ip)
        .filter(|it| it.is_ipv4() == ip.is_ipv4())
        .min_by_key(|it| (it.is_loopback(), is_private(it)));

    let public_ip = section.address.parse().ok().or(Some(ip).filter(|ip| !ip.is_unspecified())).or(of_media);
    let public_ip = public_ip.ok_or_else(|| {
        ConfigError::Telephone("address is needed, because media have no address of this IP version".into())
    })?;
    let plain = SocketAddr::new(ip, section.port);
    let secure = SocketAddr::new(ip, section.tls_port);
    let failed = |error| ListenError::new("telephone.port", plain, error);
    let tls = (section.tls_port != 0).then(|| TcpListener::bind(secure).and_then(with_long_backlog)).transpose();

    Ok(Some(Sockets {
        udp: UdpSocket::bind(plain).map_err(failed)?,
        tcp: TcpListener::bind(plain).and_then(with_long_backlog).map_err(failed)?,
        tls: tls
            .map_err(|error| ListenError::new("telephone.tls_port", secure, error))?
            .map(|listener| (listener, certificates.clone())),
        public_ip,
        rtp_ports: section.rtp_ports.first..=section.rtp_ports.last,
        prompts: section.read_prompts()?,
        threads: cores(config.capacity),
    }))
}

pub(super) fn start(
    state: &Arc<HttpState>,
    rooms: &Rooms,
    sockets: Option<Sockets>,
    routes: &mut Routes,
    tasks: &mut JoinSet<()>,
) -> Result<Arc<Telephone>, StartError> {
    let section = &state.telephone_settings;
    let mark = state.keys.get().first().map(|(_, secret)| derive(secret.reveal(), "SIP contact"));
    let settings = Settings {
        providers: section.providers.clone(),
        calls_max: section.calls_max.into(),
        limits: state.limits.clone(),
        allowed: state.allowed_addresses.clone(),
        cluster_mark: mark.map(|mark| mark.reveal().chars().take(MARK_CHARS).collect()).unwrap_or_default(),
    };

    let meetings = Arc::new(DialIn { state: Arc::downgrade(state), rooms: rooms.clone() });
    let service =
        Telephone::start(rooms.clone(), settings, sockets, meetings, routes, tasks).map_err(StartError::Telephone)?;
    Ok(Arc::clone(state.telephone.get_or_init(|| service)))
}
