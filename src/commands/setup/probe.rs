//! Observations of the self-test: DNS, ports, certificates and clocks. It contacts the addresses of the configured domains, and
//! the configured certificate authority and bucket.
#![expect(clippy::disallowed_methods, reason = "the self-test measures clocks and waits for the node")]

use super::findings::{Certificate, Clock, Domain, Facts, Place, Port, Server};
use super::tls_client::{self, TlsError};
use axum::http::Uri;
use futures_util::future::join_all;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use starling::config::{Config, PortRange};
use starling::{bucket_error, default_address, machine_addresses};
use starling_certificates::validity_of;
use starling_runtime::address::is_public;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::net::{TcpStream, UdpSocket, lookup_host};
use tokio::time::{sleep, timeout};
use tokio_rustls::rustls::{CertificateError, Error};

/// Time limit of each DNS request, connection, handshake and HTTP request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between two STUN requests; one of them may be lost.
const STUN_INTERVAL: Duration = Duration::from_millis(500);
const STUN_REQUESTS: usize = 4;
/// Interval between two handshakes while the node orders its certificate.
const CERTIFICATE_INTERVAL: Duration = Duration::from_millis(500);
/// Most addresses of a domain that are contacted.
const ADDRESSES_MAX: usize = 16;

/// Observes everything. A certificate that this machine is still ordering is awaited for `patience`. `variables` are those of
/// the service.
pub(crate) async fn observe(config: &Config, variables: &BTreeMap<String, String>, patience: Duration) -> Facts {
    let machine: Vec<IpAddr> = machine_addresses().into_iter().map(|(_, address)| address).collect();
    let machine: Vec<IpAddr> = machine.into_iter().filter(|address| !is_local(*address)).collect();
    let configured = config.rtc.node_ips().unwrap_or_default();
    let media = if configured.is_empty() { machine.clone() } else { configured };
    let domains = join_all(names(config).into_iter().map(|name| domain(config, name, &machine, &media, patience)));
    let (domains, clock, bucket_error) = tokio::join!(domains, clock(config), bucket(config, variables));
    let in_dns =
        |address: &IpAddr| domains.iter().flat_map(|domain| &domain.servers).any(|server| server.address == *address);

    // Browsers also get private addresses, such as those of containers, which they cannot reach.
    let public = media.iter().copied().filter(|address| is_public(*address)).collect::<Vec<_>>();
    let used = if public.is_empty() { vec![default_address()] } else { public };
    let media_servers =
        used.into_iter().filter(|address| !in_dns(address)).map(|address| media_server(config, address, &machine));
    let media_servers = join_all(media_servers).await;
    Facts { machine, media, domains, media_servers, clock, bucket_error }
}

async fn bucket(config: &Config, variables: &BTreeMap<String, String>) -> Option<String> {
    if config.storage.is_empty() {
        return None;
    }
    let checked = timeout(2 * ANSWER_TIMEOUT, bucket_error(config, variables)).await;
    checked.unwrap_or_else(|_| Some("the service does not answer; check AWS_ENDPOINT_URL and the credentials".into()))
}

/// Observes the media ports of this machine at one of its addresses.
async fn media_server(config: &Config, address: IpAddr, machine: &[IpAddr]) -> Server {
    let place = if machine.contains(&address) { Place::Here } else { Place::Router };
    Server { address, place, ports: media_ports(config, address, place).await, certificate: Certificate::Unreachable }
}

fn is_local(address: IpAddr) -> bool {
    let is_link_local = matches!(address, IpAddr::V6(ip) if ip.segments()[0] & 0xffc0 == 0xfe80);
    address.is_loopback() || is_link_local
}

/// DNS names of the node: the configured ones, or those of the certificate in files.
fn names(config: &Config) -> Vec<String> {
    let certificate = || config.tls.files().and_then(|files| files.load().ok());
    match &*config.tls.domain {
        [] => certificate().map(|certificate| certificate.domains().to_vec()).unwrap_or_default(),
        domains => domains.to_vec(),
    }
    .into_iter()
    .filter(|name| !name.starts_with('*'))
    .collect()
}

async fn domain(config: &Config, name: String, machine: &[IpAddr], media: &[IpAddr], patience: Duration) -> Domain {
    let addresses = match timeout(ANSWER_TIMEOUT, lookup_host((name.as_str(), config.tls.port))).await {
        Ok(Ok(found)) => {
            let mut addresses: Vec<IpAddr> = found.map(|address| address.ip()).collect();
            addresses.sort();
            addresses.dedup();
            Ok(addresses)
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("DNS does not answer".to_owned()),
    };

    let contacted = addresses.iter().flatten().filter(|address| !address.is_loopback()).take(ADDRESSES_MAX);
    let is_private = !machine.iter().any(|address| is_public(*address));
    let servers = contacted.map(|address| {
        let place = match () {
            () if machine.contains(address) => Place::Here,
            () if media.contains(address) || (is_private && is_public(*address)) => Place::Router,
            () => Place::Elsewhere,
        };
        // Another machine may wait for something else than a certificate authority.
        let patience = if place == Place::Elsewhere { Duration::ZERO } else { patience };
        server(config, &name, *address, place, patience)
    });
    let servers = join_all(servers).await;

    Domain { name, addresses, servers }
}

async fn server(config: &Config, name: &str, address: IpAddr, place: Place, patience: Duration) -> Server {
    let tls = &config.tls;
    let https = SocketAddr::new(address, tls.port);
    let tcp = async |port: u16| connect(SocketAddr::new(address, port)).await.is_some();
    let redirect = async { tls.redirect_port == 0 || tcp(tls.redirect_port).await };
    let (certificate, is_redirected, media) =
        tokio::join!(certificate(https, name, patience), redirect, media_ports(config, address, place));
    let port = |name: String, answers, consequence| Port { name, answers, consequence };

    let mut ports = vec![port(
        format!("TCP port {}", tls.port),
        certificate != Certificate::Unreachable,
        "browsers that get this address cannot open the page",
    )];

    if tls.redirect_port != 0 {
        ports.push(port(
            format!("TCP port {}", tls.redirect_port),
            is_redirected,
            "http:// links fail, and the certificate authority may be unable to verify the domain",
        ));
    }

    ports.extend(media);
    Server { address, place, ports, certificate }
}

/// Observes the ports of the media workers, and the one that they share with HTTPS.
async fn media_ports(config: &Config, address: IpAddr, place: Place) -> Vec<Port> {
    let PortRange { first, last } = config.rtc.udp_ports();
    // The other machines may have fewer cores, and with them fewer ports.
    let last = if place == Place::Elsewhere { first } else { last };
    let name = if first == last { format!("UDP port {first}") } else { format!("UDP ports {first}-{last}") };
    let answers = async |first: u16, last: u16| {
        let ports = (first..=last).map(|port| answers_stun(SocketAddr::new(address, port)));
        join_all(ports).await.into_iter().all(|answers| answers)
    };
    let common = async { !config.tls.is_on() || answers(config.tls.port, config.tls.port).await };
    let (own, common) = tokio::join!(answers(first, last), common);
    let port = |name, answers, consequence| Port { name, answers, consequence };

    let mut ports = vec![port(name, own, "audio and video have to use port 443")];
    if config.tls.is_on() {
        let consequence = "browsers whose firewall passes only this UDP port use TCP, with more delay";
        ports.push(port(format!("UDP port {}", config.tls.port), common, consequence));
    }
    ports
}

async fn connect(address: SocketAddr) -> Option<TcpStream> {
    timeout(ANSWER_TIMEOUT, TcpStream::connect(address)).await.ok()?.ok()
}

/// Whether a media port answers a STUN request.
async fn answers_stun(address: SocketAddr) -> bool {
    let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let Ok(socket) = UdpSocket::bind((any, 0)).await else { return false };
    if socket.connect(address).await.is_err() {
        return false;
    }

    let request = binding_request(rand::random());
    let mut response = [0; 128];
    for _ in 0..STUN_REQUESTS {
        // An error of an earlier request: the port is closed.
        if socket.send(&request).await.is_err() {
            return false;
        }
        if let Ok(Ok(length)) = timeout(STUN_INTERVAL, socket.recv(&mut response)).await
            && is_response(&response[..length], &request)
        {
            return true;
        }
    }

    false
}

/// A STUN binding request without credentials (RFC 8489 §5).
fn binding_request(transaction: [u8; 12]) -> [u8; 20] {
    let mut request = [0, 1, 0, 0, 0x21, 0x12, 0xa4, 0x42, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    request[8..].copy_from_slice(&transaction);
    request
}

/// Whether a datagram is the successful response to a request.
fn is_response(datagram: &[u8], request: &[u8; 20]) -> bool {
    datagram.starts_with(&[1, 1]) && datagram.get(4..20) == Some(&request[4..])
}

/// Performs a TLS handshake as a browser does, again while the node has no certificate.
async fn certificate(address: SocketAddr, name: &str, patience: Duration) -> Certificate {
    let started = Instant::now();
    loop {
        let found = handshake(address, name).await;
        if found != Certificate::Missing || started.elapsed() >= patience {
            return found;
        }
        sleep(CERTIFICATE_INTERVAL).await;
    }
}

async fn handshake(address: SocketAddr, name: &str) -> Certificate {
    let Some(stream) = connect(address).await else { return Certificate::Unreachable };
    let secured = match timeout(ANSWER_TIMEOUT, tls_client::secure(stream, name)).await {
        Ok(Ok(secured)) => secured,
        Ok(Err(error)) => return refusal(&error, name),
        Err(_) => return Certificate::Refused("the TLS handshake does not end".to_owned()),
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let certificate = secured.get_ref().1.peer_certificates().and_then(|chain| validity_of(chain.first()?));
    Certificate::Trusted(certificate.map_or(Duration::ZERO, |validity| validity.end.saturating_sub(now)))
}

fn refusal(error: &TlsError, name: &str) -> Certificate {
    let TlsError::Handshake(error) = error else { return Certificate::Refused(error.to_string()) };
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
    let reason = match cause {
        // The node refuses handshakes until it has a certificate.
        Some(Error::AlertReceived(_)) => return Certificate::Missing,
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            "they do not know the issuer of its certificate".to_owned()
        }
        Some(Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. })) => {
            "its certificate has expired, or the clock of this machine is wrong".to_owned()
        }
        Some(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => format!("its certificate has other names than {name}"),
        _ => error.to_string(),
    };
    Certificate::Refused(reason)
}

/// Compares the clock with that of the certificate authority, or with the first seed's.
async fn clock(config: &Config) -> Option<Clock> {
    let seed = config.cluster.seeds.first().and_then(|seed| seed.rsplit_once(':')).map(|(host, _)| host);
    let url = match (config.tls.domain.is_empty(), seed) {
        (false, _) => config.tls.acme_url.clone(),
        (true, Some(host)) => format!("http://{host}:{}/", config.port),
        (true, None) => return None,
    };

    let host = url.parse::<Uri>().ok().and_then(|uri| Some(uri.host()?.to_owned())).unwrap_or_else(|| url.clone());
    let ahead_s = date(&url).await.map(|date| date.as_second() - starling::http::clock::now_s());
    Some(Clock { host, ahead_s })
}

/// The text of the first cause; the errors above it repeat the URL.
fn cause(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

/// The `Date` header of a response.
async fn date(url: &str) -> Result<Timestamp, String> {
    let client = starling_http_client::http_client().timeout(ANSWER_TIMEOUT).build().map_err(|error| cause(&error))?;
    let response = client.head(url).send().await.map_err(|error| cause(&error))?;
    let date = response.headers().get("date").and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
    date.ok_or_else(|| "its answer has no date".to_owned())
}
