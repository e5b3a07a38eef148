//! The self-test's sentences: what a browser outside meets, and what to do about it. Without I/O.

use starling::config::Config;
use starling_runtime::address::is_public;
use std::net::IpAddr;
use std::time::Duration;

/// Difference between the clocks of two nodes above which they refuse each other, seconds.
const CLOCK_DIFFERENCE_MAX_S: i64 = 30;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Everything that the self-test has observed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    /// Addresses of this machine without loopback.
    pub(crate) machine: Vec<IpAddr>,
    /// Addresses to which clients send media.
    pub(crate) media: Vec<IpAddr>,
    pub(crate) domains: Vec<Domain>,
    /// Media ports at addresses that browsers get from the node, but not from DNS.
    pub(crate) media_servers: Vec<Server>,
    pub(crate) clock: Option<Clock>,
    /// The reason why the configured bucket cannot be used.
    pub(crate) bucket_error: Option<String>,
}

/// One DNS name of the node.
#[derive(Clone, Debug)]
pub(crate) struct Domain {
    pub(crate) name: String,
    /// Addresses in DNS, or the error of the request.
    pub(crate) addresses: Result<Vec<IpAddr>, String>,
    pub(crate) servers: Vec<Server>,
}

/// The ports at one address, as this machine sees them.
#[derive(Clone, Debug)]
pub(crate) struct Server {
    pub(crate) address: IpAddr,
    pub(crate) place: Place,
    pub(crate) ports: Vec<Port>,
    pub(crate) certificate: Certificate,
}

/// Location of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// On this machine.
    Here,
    /// Public address of the router in front of this machine, or perhaps that.
    Router,
    Elsewhere,
}

#[derive(Clone, Debug)]
pub(crate) struct Port {
    pub(crate) name: String,
    pub(crate) answers: bool,
    /// Consequence for browsers if it does not answer.
    pub(crate) consequence: &'static str,
}

/// Result of a TLS handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Certificate {
    Unreachable,
    /// The node has none yet.
    Missing,
    Refused(String),
    /// Remaining validity.
    Trusted(Duration),
}

/// The clock of another machine.
#[derive(Clone, Debug)]
pub(crate) struct Clock {
    pub(crate) host: String,
    /// Seconds by which it is ahead of this machine's clock, or the reason why that is unknown.
    pub(crate) ahead_s: Result<i64, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Good,
    Unknown,
    Problem,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) verdict: Verdict,
    pub(crate) text: String,
}

impl std::fmt::Display for Finding {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let word = match self.verdict {
            Verdict::Good => "ok",
            Verdict::Unknown => "unknown",
            Verdict::Problem => "PROBLEM",
        };
        write!(formatter, "{word:<8} {}", self.text)
    }
}

fn good(text: String) -> Finding {
    Finding { verdict: Verdict::Good, text }
}

fn unknown(text: String) -> Finding {
    Finding { verdict: Verdict::Unknown, text }
}

fn problem(text: String) -> Finding {
    Finding { verdict: Verdict::Problem, text }
}

/// Findings in the order in which a browser meets them.
pub(crate) fn findings(config: &Config, facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    if facts.domains.is_empty() {
        let text = "This node has no domain: browsers use cameras only over HTTPS, which a proxy in front of port {} has to provide.";
        findings.push(unknown(text.replace("{}", &config.port.to_string())));
    }

    for domain in &facts.domains {
        findings.push(dns(domain, facts));
        findings.extend(domain.servers.iter().flat_map(ports));
        findings.extend(certificates(domain));
    }

    findings.extend(facts.media_servers.iter().flat_map(ports));
    findings.extend(media_address(facts));
    findings.extend(facts.clock.as_ref().map(clock));
    findings.extend(bucket(config, facts));
    findings
}

fn bucket(config: &Config, facts: &Facts) -> Option<Finding> {
    let url = &config.storage;
    (!url.is_empty()).then(|| match &facts.bucket_error {
        Some(error) => problem(format!("Recordings and chat files are not stored in {url}: {error}")),
        None => good(format!("{url} can be read and written.")),
    })
}

fn list(addresses: &[IpAddr]) -> String {
    addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn dns(domain: &Domain, facts: &Facts) -> Finding {
    let name = &domain.name;
    let addresses = match &domain.addresses {
        Ok(addresses) if !addresses.is_empty() => addresses,
        found => {
            let reason = found.as_ref().err().map(|error| format!(" ({error})")).unwrap_or_default();
            let own = list(&facts.media);
            return problem(format!(
                "{name} has no address in DNS{reason}: browsers do not find the server. Add a record with {own}."
            ));
        }
    };

    let all = list(addresses);
    let place = |wanted: Place| domain.servers.iter().find(|server| server.place == wanted);
    if addresses.iter().all(IpAddr::is_loopback) {
        let text =
            format!("{name} leads to {all} here, probably by /etc/hosts. The address that browsers get is unknown.");
        return unknown(text);
    }

    if let Some(server) = place(Place::Here) {
        return match addresses.len() {
            1 => good(format!("{name} leads to this machine, {all}.")),
            _ => good(format!("{name} leads to {all}. This machine is {}.", server.address)),
        };
    }

    if facts.media.iter().any(|address| addresses.contains(address)) {
        return good(format!("{name} leads to {all}, the public address of this machine."));
    }

    if let Some(server) = place(Place::Router) {
        return unknown(format!(
            "{name} leads to {all}, and this machine has only private addresses. If {} is its public address, set \
             rtc.node_ip to it.",
            server.address
        ));
    }

    unknown(format!(
        "{name} leads to {all}, and not to this machine ({}). That is right if these are other nodes or a load balancer; \
         otherwise browsers open another server.",
        list(&facts.machine)
    ))
}

fn ports(server: &Server) -> Vec<Finding> {
    let Server { address, place, ports, .. } = server;
    let open: Vec<&str> = ports.iter().filter(|port| port.answers).map(|port| port.name.as_str()).collect();
    let open = open.join(", ");

    let mut findings = Vec::new();
    match place {
        _ if open.is_empty() => {}
        Place::Here => findings.push(unknown(format!(
            "{address} is this machine, and answers at {open}. Whether firewalls outside of it pass these ports, only another \
             machine can find out: run `starling setup check` there."
        ))),
        Place::Router | Place::Elsewhere => findings.push(good(format!("{address} answers at {open}."))),
    }

    for Port { name, consequence, .. } in ports.iter().filter(|port| !port.answers) {
        findings.push(match place {
            Place::Here => problem(format!(
                "{name} does not answer on this machine: {consequence}. `systemctl status starling` shows whether the node runs."
            )),
            Place::Router => unknown(format!(
                "{address} does not answer at {name} from here. Many routers accept such connections only from outside; if \
                 they fail there too, {consequence}."
            )),
            Place::Elsewhere => problem(format!(
                "{address} does not answer at {name}: {consequence}. Open the port in the firewalls there, and start the node."
            )),
        });
    }

    findings
}

fn certificates(domain: &Domain) -> Vec<Finding> {
    let name = &domain.name;
    let mut findings = Vec::new();
    let trusted = domain.servers.iter().filter_map(|server| match server.certificate {
        Certificate::Trusted(left) => Some(left),
        _ => None,
    });
    if let Some(left) = trusted.min() {
        let (count, unit) =
            if left >= 2 * DAY { (left.as_secs() / DAY.as_secs(), "days") } else { (left.as_secs() / 3_600, "hours") };
        findings.push(good(format!("Browsers accept the certificate of {name}. It is valid for {count} more {unit}.")));
    }

    for Server { address, certificate, .. } in &domain.servers {
        match certificate {
            Certificate::Missing => findings.push(problem(format!(
                "{address} has no certificate for {name} yet: browsers show an error. The node orders one, and its log has the \
                 reason if that fails: journalctl -u starling"
            ))),
            Certificate::Refused(reason) => {
                findings.push(problem(format!("Browsers warn of {name} at {address}: {reason}.")));
            }
            Certificate::Unreachable | Certificate::Trusted(_) => {}
        }
    }

    findings
}

/// Private addresses of a node to which browsers come from the internet.
fn media_address(facts: &Facts) -> Option<Finding> {
    let mut dns = facts.domains.iter().filter_map(|domain| domain.addresses.as_ref().ok()).flatten();
    let is_unreachable = !facts.media.is_empty() && !facts.media.iter().copied().any(is_public);
    (is_unreachable && dns.any(|address| is_public(*address))).then(|| {
        problem(format!(
            "Browsers outside cannot send audio and video to {}: these addresses are private. Set rtc.node_ip to the public \
             address of this machine.",
            list(&facts.media)
        ))
    })
}

fn clock(clock: &Clock) -> Finding {
    let Clock { host, ahead_s } = clock;
    match ahead_s {
        Ok(seconds) if seconds.abs() <= 2 => good(format!("The clock agrees with that of {host}.")),
        Ok(seconds) => {
            let text = format!("The clock differs by {} s from that of {host}", seconds.abs());
            if seconds.abs() > CLOCK_DIFFERENCE_MAX_S {
                let text = format!(
                    "{text}: access tokens and certificates count as invalid, and nodes refuse each other. Synchronize it: \
                     timedatectl set-ntp true"
                );
                return problem(text);
            }
            good(format!("{text}; nodes accept up to {CLOCK_DIFFERENCE_MAX_S} s."))
        }
        Err(reason) => unknown(format!("Whether the clock is right is unknown: {host} does not answer ({reason}).")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    fn server(address: &str, place: Place, answers: bool, certificate: Certificate) -> Server {
        let port =
            |name: &str, answers| Port { name: name.into(), answers, consequence: "browsers cannot open the page" };
        Server {
            address: ip(address),
            place,
            ports: vec![port("TCP port 443", answers), port("TCP port 80", true)],
            certificate,
        }
    }

    fn facts(addresses: &[&str], servers: Vec<Server>, own: &str) -> Facts {
        let addresses = Ok(addresses.iter().map(|address| ip(address)).collect());
        let domains = vec![Domain { name: "meet.example.org".into(), addresses, servers }];
        Facts { machine: vec![ip(own)], media: vec![ip(own)], domains, ..Facts::default() }
    }

    fn texts(facts: &Facts) -> String {
        let findings = findings(&Config::default(), facts);
        findings.iter().map(|finding| format!("{finding}\n")).collect()
    }

    #[test]
    fn two_good_machines_have_no_problem() {
        let here = server("198.51.100.1", Place::Here, true, Certificate::Trusted(90 * DAY));
        let other = server("198.51.100.2", Place::Elsewhere, true, Certificate::Trusted(90 * DAY));
        let text = texts(&facts(&["198.51.100.1", "198.51.100.2"], vec![here, other], "198.51.100.1"));

        let expected = [
            "ok       meet.example.org leads to 198.51.100.1, 198.51.100.2. This machine is 198.51.100.1.",
            "unknown  198.51.100.1 is this machine, and answers at TCP port 443, TCP port 80. Whether",
            "ok       198.51.100.2 answers at TCP port 443, TCP port 80.",
            "ok       Browsers accept the certificate of meet.example.org. It is valid for 90 more days.",
        ];
        assert_eq!(text.lines().count(), expected.len(), "{text}");
        assert!(text.lines().zip(expected).all(|(line, start)| line.starts_with(start)), "{text}");
    }

    #[test]
    fn each_problem_has_its_consequence_and_remedy() {
        let closed = server("198.51.100.2", Place::Elsewhere, false, Certificate::Missing);
        let wrong = server("198.51.100.2", Place::Elsewhere, true, Certificate::Refused("it has expired".into()));
        let mut no_dns = facts(&[], Vec::new(), "198.51.100.1");
        no_dns.clock = Some(Clock { host: "acme.example".into(), ahead_s: Ok(-40) });

        let behind_nat = facts(
            &["198.51.100.2"],
            vec![server("198.51.100.2", Place::Router, false, Certificate::Unreachable)],
            "10.0.0.1",
        );

        let cases = [
            (
                &no_dns,
                "PROBLEM  meet.example.org has no address in DNS: browsers do not find the server. Add a record with 198.51.100.1.",
            ),
            (&no_dns, "PROBLEM  The clock differs by 40 s from that of acme.example: access tokens"),
            (
                &facts(&["198.51.100.2"], vec![closed], "198.51.100.1"),
                "PROBLEM  198.51.100.2 does not answer at TCP port 443: browsers cannot open the page.",
            ),
            (
                &facts(&["198.51.100.2"], vec![wrong.clone()], "198.51.100.1"),
                "PROBLEM  Browsers warn of meet.example.org at 198.51.100.2: it has expired.",
            ),
            (
                &facts(&["198.51.100.2"], vec![wrong], "198.51.100.1"),
                "unknown  meet.example.org leads to 198.51.100.2, and not to this machine (198.51.100.1)",
            ),
            (&behind_nat, "PROBLEM  Browsers outside cannot send audio and video to 10.0.0.1"),
            (&behind_nat, "unknown  198.51.100.2 does not answer at TCP port 443 from here."),
            (
                &behind_nat,
                "unknown  meet.example.org leads to 198.51.100.2, and this machine has only private addresses.",
            ),
            (
                &facts(&["127.0.1.1"], Vec::new(), "10.0.0.1"),
                "unknown  meet.example.org leads to 127.0.1.1 here, probably by /etc/hosts.",
            ),
            (&Facts::default(), "unknown  This node has no domain"),
        ];

        for (facts, expected) in cases {
            let text = texts(facts);
            assert!(text.lines().any(|line| line.starts_with(expected)), "{expected} is missing in {text}");
        }
    }
}
