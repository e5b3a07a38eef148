//! The operator's accounts: the addresses of their servers, and their registration by one node each.

use super::retries::{Failure, Retries};
use super::{Gateway, Inbox};
use crate::call::message::Input;
use crate::routing::numbers::covers;
use crate::settings::Provider;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use starling_jobs::policy::REGISTRATIONS;
use starling_jobs::{Effect, Job, Jobs, Owner};
use starling_runtime::address::parse_block;
use starling_runtime::clock;
use starling_sip::{Peer, Registration, Uri};
use std::mem::take;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A larger network, such as 0.0.0.0/0 on a trunk with a password, does not name a provider.
const PREFIX_BITS_MIN: u8 = 8;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
const LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
/// Interval of the checks whether the account is this node's, and whether its connection is open.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Checks between two attempts to replace a closed connection.
const CONNECTION_CHECKS: u32 = 8;
/// Checks between two keep-alives: 20 s, within which no NAT forgets a port.
const KEEP_ALIVE_CHECKS: u32 = 80;

/// The registration of an account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrationStatus {
    /// The provider's name.
    pub provider: String,
    /// Why the last attempt has failed; `None` while the account is registered.
    pub error: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Account {
    servers: Vec<Peer>,
    /// The server that has this node's binding.
    registrar: Option<Peer>,
    pub(super) registration: Option<RegistrationStatus>,
    has_notice: bool,
}

/// Whether this node registers an account.
struct Ownership {
    jobs: Jobs,
    is_own: bool,
}

enum Change {
    /// This node has got or lost the account.
    Owner,
    /// Another node may have registered, and many registrars keep only the latest binding.
    Doubt,
}

impl Gateway {
    pub(super) fn providers_at(&self, ip: IpAddr) -> impl Iterator<Item = &Provider> {
        self.shared.routing.settings.providers.iter().filter(move |provider| {
            let is_server = |account: &Account| account.servers.iter().any(|server| server.source.ip() == ip);
            covers(&provider.addresses, ip) || self.accounts.lock().get(&provider.name).is_some_and(is_server)
        })
    }

    /// The networks of the providers and trunks that have this address. Their media servers may send from any of them.
    pub(crate) fn networks_around(&self, ip: IpAddr) -> Vec<IpNet> {
        let mut networks = Vec::new();
        for provider in self.providers_at(ip) {
            networks.extend(provider.addresses.iter().filter_map(|text| parse_block(text)));
            let accounts = self.accounts.lock();
            let servers = accounts.get(&provider.name).into_iter().flat_map(|account| &account.servers);
            networks.extend(servers.map(|server| IpNet::from(server.source.ip())));
        }

        let table = self.shared.routing.registry.table();
        let trunks = table.inbound().filter(|trunk| covers(&trunk.allowed_addresses, ip));
        networks.extend(trunks.flat_map(|trunk| &trunk.allowed_addresses).filter_map(|text| parse_block(text)));
        networks.retain(|network| network.prefix_len() >= PREFIX_BITS_MIN);
        IpNet::aggregate(&networks)
    }

    pub(super) fn registrar_of(&self, provider: &Provider) -> Option<Peer> {
        self.accounts.lock().get(&provider.name)?.registrar.clone()
    }

    /// Another node has removed its binding. Some registrars then remove this node's too.
    pub(crate) fn receive_notice(&self, provider: &str) {
        if let Some(account) = self.accounts.lock().get_mut(provider) {
            account.has_notice = true;
        }
    }

    pub(super) async fn keep_account(self: Arc<Self>, provider: Provider) {
        let Some(next_hop) = provider.next_hop() else { return };
        let account = Uri::of_server(&provider.server).unwrap_or_default().with_user(&provider.username);
        let mark = &self.shared.routing.settings.cluster_mark;
        let mut registration = Registration::new(account, provider.credentials(), self.local(provider.transport), mark);
        let mut inbox = self.open_inbox(&registration.tag, None);
        let mut ownership = Ownership { jobs: Jobs::new(REGISTRATIONS), is_own: false };
        self.follow_rank(&provider, &mut ownership).await;

        let mut registrar = None::<Peer>;
        let mut retries = Retries::default();
        loop {
            let servers = self.resolve(&next_hop, provider.transport).await;
            if let Ok(servers) = &servers {
                self.accounts.lock().entry(provider.name.clone()).or_default().servers =
                    [servers, registrar.as_slice()].concat();
            }

            let next_server = |all: Vec<Peer>| all[retries.failures() % all.len()].clone();
            let server = registrar.take().map_or_else(|| servers.map(next_server), Ok);
            let (pause, error) = match server {
                Err(reason) => retries.record(Err(Failure::Network(reason)), clock::now()),
                Ok(_) if !ownership.is_own => (LOOKUP_INTERVAL, None),
                Ok(server) => match retries.refused_password(clock::now()) {
                    Some((pause, error)) => (pause, Some(error)),
                    None => {
                        registration.start(server.clone(), true, clock::now());
                        let result = self.complete(&mut registration, &mut inbox).await;
                        registrar = result.is_ok().then_some(server);
                        retries.record(result, clock::now())
                    }
                },
            };
            self.accounts.lock().entry(provider.name.clone()).or_default().registrar.clone_from(&registrar);
            self.report(&provider, (ownership.is_own || error.is_some()).then_some(error));

            self.await_next_request(&provider, &mut ownership, registrar.as_ref(), pause).await;

            if let Some(server) = registrar.take_if(|_| !ownership.is_own) {
                registration.start(server, false, clock::now());
                // If this fails, the binding expires.
                let _ = self.complete(&mut registration, &mut inbox).await;
                ownership.jobs.released(&provider.name);
            }
        }
    }

    /// Waits for the end of the pause, or until the account changes hands or its binding is in doubt.
    async fn await_next_request(
        self: &Arc<Self>,
        provider: &Provider,
        ownership: &mut Ownership,
        registrar: Option<&Peer>,
        pause: Duration,
    ) {
        let until = clock::now() + pause;
        for check in (1_u32..).take_while(|_| clock::now() < until) {
            sleep(CHECK_INTERVAL).await;
            match (self.follow_rank(provider, ownership).await, registrar) {
                (Some(Change::Owner), _) | (Some(Change::Doubt), Some(_)) => return,
                (_, Some(server)) if check % CONNECTION_CHECKS == 0 && !self.is_connected(server) => return,
                (_, Some(server)) if check % KEEP_ALIVE_CHECKS == 0 => self.keep_alive(server),
                _ => {}
            }
        }
    }

    async fn follow_rank(&self, provider: &Provider, ownership: &mut Ownership) -> Option<Change> {
        let Ownership { jobs, is_own } = ownership;
        let reach = self.shared.reach();
        if self.accounts.lock().get_mut(&provider.name).is_some_and(|account| take(&mut account.has_notice)) {
            jobs.receive_notice(reach.now());
        }

        let job = Job { running: is_own.then_some(0), ..Job::new(&provider.name, Owner::FirstInRank) };
        let mut change = None;
        for effect in jobs.update(&reach, provider.register.then_some(job)) {
            match effect {
                Effect::Start { .. } | Effect::Replaced { .. } => {
                    *is_own = matches!(effect, Effect::Start { .. });
                    change = Some(Change::Owner);
                }
                Effect::Renew { .. } => change = Some(Change::Doubt),
                Effect::Notify { id, to } => {
                    if self.shared.report_unregistered(&to, &id).await {
                        jobs.notified(&id);
                    }
                }
                Effect::HandOver { .. } => {}
            }
        }
        change
    }

    async fn complete(
        self: &Arc<Self>,
        registration: &mut Registration,
        inbox: &mut Inbox,
    ) -> Result<Duration, Failure> {
        let exchange = async {
            loop {
                registration.poll_transmit(clock::now()).inspect(|(peer, message)| self.send(peer, message));
                let input = tokio::select! {
                    input = inbox.inputs.recv() => input,
                    () = clock::due(registration.poll_timeout()) => None,
                };
                if let Some(Input::Unreachable(_, reason)) = input {
                    return Err(Failure::Network(reason));
                }

                if let Some(Input::Sip(_, response)) = input
                    && let Some(result) = registration.handle(&response, clock::now())
                {
                    return result.map_err(Failure::Refused);
                }
            }
        };
        timeout(ANSWER_TIMEOUT, exchange).await.map_err(|_| Failure::Network("the server does not answer".into()))?
    }

    /// `outcome` is `None` if the account is not this node's, and otherwise has the error.
    fn report(&self, provider: &Provider, outcome: Option<Option<String>>) {
        metrics::gauge!("starling_telephone_registered", "provider" => provider.name.clone())
            .set(f64::from(outcome == Some(None)));
        let status = outcome.map(|error| RegistrationStatus { provider: provider.name.clone(), error });
        let before = std::mem::replace(
            &mut self.accounts.lock().entry(provider.name.clone()).or_default().registration,
            status.clone(),
        );
        match status.filter(|status| before.as_ref() != Some(status)) {
            Some(RegistrationStatus { provider, error: Some(error) }) => {
                tracing::warn!(provider, error, "telephone provider is not usable")
            }
            Some(RegistrationStatus { provider, .. }) => {
                tracing::info!(provider, "registered at the telephone provider")
            }
            None => {}
        }
    }
}
