//! Probes the media addresses of another node at its request, with STUN binding requests that its media workers answer.

use super::addresses::{ADDRESSES_MAX, control_addresses, hosts_rooms, media};
use super::report::{PROBES, Report, Request};
use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use rand::seq::IteratorRandom as _;
use starling_cluster::View;
use starling_cluster::member::{Member, MemberId};
use starling_media::stun_client::{binding_request, mapped_address};
use starling_runtime::clock;
use starling_runtime::service::{CallRejection, Handler};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time beyond the round trip after which a probe is lost.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_millis(300);
/// Third nodes that are probed as a control; one of them may have the same fault as the caller.
const CONTROLS: usize = 2;

/// Answers the requests of other nodes.
#[derive(Debug)]
pub(super) struct Prober {
    pub(super) views: watch::Receiver<Arc<View>>,
    /// This node's own address has answered the last probes.
    pub(super) is_reached: AtomicBool,
}

impl Handler<Request> for Prober {
    async fn handle(&self, from: &MemberId, request: Request) -> Result<Option<Report>, CallRejection> {
        let view = Arc::clone(&self.views.borrow());
        Ok(report(&view, from, &request, &self.is_reached).await)
    }
}

async fn report(view: &View, caller: &MemberId, request: &Request, is_reached: &AtomicBool) -> Option<Report> {
    let published = media(view.alive(caller)?);
    let is_published = |address: &SocketAddr| published.iter().any(|range| range.contains(*address));
    if request.addresses.len() > ADDRESSES_MAX || !request.addresses.iter().all(is_published) {
        return None;
    }

    let lost = try_join_all(request.addresses.iter().map(|to| probe(*to, view.round_trip(caller)))).await.ok()?;
    let control_lost = if lost.iter().any(|lost| *lost > 0) { control(view, caller).await } else { Some(0) };
    let is_reached = is_reached.load(Ordering::Relaxed);
    let unix_ms = clock::calendar().unix_ms;
    Some(Report { lost, control_lost, is_reached, unix_ms })
}

/// The least loss to some third nodes; `None` if there is none.
async fn control(view: &View, caller: &MemberId) -> Option<u32> {
    let is_third =
        |it: &&Member| it.id != view.me && it.id != *caller && hosts_rooms(it) && it.health().fault.is_none();
    let mut probes = FuturesUnordered::new();
    let thirds = view.living().filter(is_third).sample(&mut rand::rng(), CONTROLS);
    for third in thirds {
        probes.extend(control_addresses(view, third).into_iter().map(|to| probe(to, view.round_trip(&third.id))));
    }

    let mut least = None;
    while least != Some(0)
        && let Some(lost) = probes.next().await
    {
        least = Some(lost.unwrap_or(PROBES).min(least.unwrap_or(PROBES)));
    }

    least
}

/// Returns the number of lost probes. They come from a new port, as a new client's datagrams do, so that a firewall cannot
/// pass them as part of an established flow.
async fn probe(to: SocketAddr, round_trip: Duration) -> io::Result<u32> {
    let local: IpAddr = match to.ip() {
        ip if ip.is_loopback() => ip,
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };

    let socket = UdpSocket::bind((local, 0)).await?;
    let mut open = Vec::new();
    let mut lost = PROBES;
    let mut response = [0; 64];
    let exchange = async {
        for _ in 0..PROBES {
            let (request, transaction) = binding_request();
            if socket.send_to(&request, to).await.is_ok() {
                open.push(transaction);
            }
        }

        while !open.is_empty()
            && let Ok((length, _)) = socket.recv_from(&mut response).await
        {
            if let Some(index) = open.iter().position(|id| mapped_address(&response[..length], id).is_some()) {
                open.swap_remove(index);
                lost -= 1;
            }
        }
    };

    // `lost` has the result in both cases.
    let _ = timeout(PROBE_TIMEOUT + round_trip, exchange).await;
    Ok(lost)
}
