//! The addresses of a SIP server, by its SRV records (RFC 3263) or its name. The system's resolver has no interface for SRV.

use super::Gateway;
use futures_util::future::{join_all, select_ok};
use rand::{Rng, RngExt as _};
use simple_dns::rdata::{OPT, RData};
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};
use starling_sip::{Peer, Transport, Uri};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::net::{UdpSocket, lookup_host};
use tokio::time::{sleep, timeout};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// A query is sent this often, to the name servers in turn, until one answers.
const QUERIES: u32 = 4;
const QUERY_INTERVAL: Duration = Duration::from_millis(500);
const ANSWER_BYTES_MAX: u16 = 4_096;
const TARGETS_MAX: usize = 16;
/// SRV names that are remembered: as many as there can be trunks.
const NAMES_MAX: usize = 1_000;

/// A host with its port.
type Target = (String, u16);

/// The last answer for each SRV name. It stands in while queries fail, or calls from a provider's other servers would be refused.
#[derive(Debug, Default)]
pub(super) struct SrvAnswers(BTreeMap<String, SrvAnswer>);

#[derive(Debug, Default)]
struct SrvAnswer {
    targets: Vec<Target>,
    is_stale: bool,
}

impl SrvAnswers {
    /// Returns the targets to use, and the error if it is the first since an answer.
    fn update(&mut self, name: &str, result: io::Result<Vec<Target>>) -> (Vec<Target>, Option<io::Error>) {
        if self.0.len() >= NAMES_MAX && !self.0.contains_key(name) {
            self.0.pop_first();
        }
        let last = self.0.entry(name.into()).or_default();
        let was_stale = std::mem::replace(&mut last.is_stale, result.is_err());
        let error = result.map(|targets| last.targets = targets).err();
        let error = if was_stale { None } else { error };
        (last.targets.clone(), error)
    }
}

impl Gateway {
    /// At least one address of a server, in the order in which to try them. Their certificates must have the server's name, not a target's.
    pub(super) async fn resolve(&self, server: &Uri, transport: Transport) -> Result<Vec<Peer>, String> {
        let name = server.bare_host();
        let is_domain = server.port.is_none() && name.contains('.') && name.parse::<IpAddr>().is_err();
        let mut targets = if is_domain { self.srv_targets(name, transport).await } else { Vec::new() };

        // The name's own addresses come last: calls may arrive from them, and some routers drop queries for SRV.
        targets.push((name.into(), server.port.unwrap_or(transport.default_port())));
        let lookups = targets.iter().map(|target| async move { timeout(LOOKUP_TIMEOUT, lookup_host(target)).await? });
        let mut reason = format!("{name} has no address in the IP version of telephone.bind_address");
        let mut addresses = Vec::new();
        for (found, (host, _)) in join_all(lookups).await.into_iter().zip(&targets) {
            match found {
                Ok(found) => addresses.extend(found.filter(|address| address.is_ipv4() == self.bound.is_ipv4())),
                Err(error) => reason = format!("{host} cannot be resolved: {error}"),
            }
        }

        let mut seen = BTreeSet::new();
        addresses.retain(|address| seen.insert(*address));
        let peer = |address| Peer { name: name.into(), ..Peer::new(transport, address) };
        if addresses.is_empty() { Err(reason) } else { Ok(addresses.into_iter().map(peer).collect()) }
    }

    async fn srv_targets(&self, domain: &str, transport: Transport) -> Vec<Target> {
        let name = match transport {
            Transport::Udp => format!("_sip._udp.{domain}"),
            Transport::Tcp => format!("_sip._tcp.{domain}"),
            Transport::Tls => format!("_sips._tcp.{domain}"),
        };

        let result = ask_name_servers(&name).await;
        let (targets, error) = self.srv_answers.lock().update(&name, result);
        if let Some(error) = error {
            tracing::warn!(name, %error, known_targets = targets.len(), "the query for SRV records has failed");
        }
        targets
    }
}

async fn ask_name_servers(name: &str) -> io::Result<Vec<Target>> {
    let (config, _) = resolv_conf::Config::parse_with_errors(&tokio::fs::read("/etc/resolv.conf").await?);
    let mut servers = config.nameservers.iter().map(IpAddr::from).cycle();
    let queries = (0..QUERIES).map(|turn| {
        let server = servers.next().unwrap_or(Ipv4Addr::LOCALHOST.into());
        Box::pin(async move {
            sleep(turn * QUERY_INTERVAL).await;
            query(SocketAddr::new(server, 53), name).await
        })
    });
    Ok(timeout(QUERIES * QUERY_INTERVAL, select_ok(queries)).await??.0)
}

async fn query(server: SocketAddr, name: &str) -> io::Result<Vec<Target>> {
    let mut query = Packet::new_query(rand::random());
    let name = Name::new(name).map_err(io::Error::other)?;
    query.questions.push(Question::new(name, TYPE::SRV.into(), CLASS::IN.into(), false));
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    *query.opt_mut() = Some(OPT { opt_codes: Vec::new(), udp_packet_size: ANSWER_BYTES_MAX, version: 0, flags: 0 });

    let socket = UdpSocket::bind(if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
    socket.connect(server).await?;
    socket.send(&query.build_bytes_vec().map_err(io::Error::other)?).await?;

    let mut bytes = Vec::with_capacity(ANSWER_BYTES_MAX.into());
    socket.recv_buf(&mut bytes).await?;
    let answer = Packet::parse(&bytes).map_err(io::Error::other)?;
    match answer.rcode() {
        _ if answer.id() != query.id() => Err(io::Error::other(format!("{server} answers another query"))),
        RCODE::NoError | RCODE::NameError => Ok(ordered_targets(&answer, &mut rand::rng())),
        code => Err(io::Error::other(format!("{server} answers {code:?}"))),
    }
}

/// By priority, and within one at random in proportion to the weights (RFC 2782).
fn ordered_targets(answer: &Packet<'_>, random: &mut impl Rng) -> Vec<Target> {
    let mut drawn = Vec::new();
    for record in &answer.answers {
        if let RData::SRV(srv) = &record.rdata {
            let turn = -random.random::<f64>().ln() / (f64::from(srv.weight) + 0.01);
            drawn.push((srv.priority, turn, (srv.target.to_string(), srv.port)));
        }
    }
    drawn.sort_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
    drawn.into_iter().map(|(.., target)| target).filter(|(host, _)| !host.is_empty()).take(TARGETS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{SeedableRng, rngs::StdRng};
    use simple_dns::{ResourceRecord, rdata::SRV};

    #[test]
    fn targets_follow_their_priority_and_then_their_weight() {
        let mut answer = Packet::new_reply(1);
        let mut random = StdRng::seed_from_u64(1);
        for (host, priority, weight) in [("spare", 20, 900), ("small", 10, 25), ("large", 10, 75)] {
            let srv = SRV { priority, weight, port: 5_060, target: Name::new_unchecked(host) };
            answer.answers.push(ResourceRecord::new(Name::new_unchecked("test"), CLASS::IN, 60, RData::SRV(srv)));
        }
        let orders = Vec::from_iter((0..1_000).map(|_| ordered_targets(&answer, &mut random)));
        assert!(orders.iter().all(|order| order[2].0 == "spare"));
        assert!((700..800).contains(&orders.iter().filter(|order| order[0].0 == "large").count()));
    }

    #[test]
    fn last_answer_outlasts_an_outage_which_is_reported_once() {
        let mut answers = SrvAnswers::default();
        let one = vec![("up.test".to_owned(), 5_060)];
        let outcomes = [Some(one), None, None, Some(Vec::new()), None].map(|found| {
            let (targets, error) = answers.update("test", found.ok_or(io::ErrorKind::TimedOut.into()));
            (targets.len(), error.is_some())
        });
        assert_eq!(outcomes, [(1, false), (1, true), (1, false), (0, false), (0, true)]);
    }
}
