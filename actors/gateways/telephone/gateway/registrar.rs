//! The operator's accounts: the addresses of their servers, and their registration by one node each.

use super::{Gateway, Inbox};
use crate::call::message::Input;
use crate::routing::numbers::covers;
use crate::settings::Provider;
use crate::shared::gateways;
use serde::{Deserialize, Serialize};
use starling_backoff::Backoff;
use starling_cluster::member::{LinkState, MemberId};
use starling_runtime::clock;
use starling_sip::{Peer, Registration, Uri};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const RETRY: Backoff = Backoff::from_secs(2, 120);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
const LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
/// Interval of the checks whether the account is this node's, and whether its connection is open.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Checks between two renewals that come before their time.
const DOUBT_CHECKS: u32 = 8;
/// Longest wait of a starting node for the links and metadata of the others.
const START_WAIT: Duration = Duration::from_secs(10);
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
    pub(super) registration: Option<RegistrationStatus>,
}

impl Gateway {
    pub(super) fn providers_at(&self, ip: IpAddr) -> impl Iterator<Item = &Provider> {
        self.shared.routing.settings.providers.iter().filter(move |provider| {
            let is_server = |account: &Account| account.servers.iter().any(|server| server.source.ip() == ip);
            covers(&provider.addresses, ip) || self.accounts.lock().get(&provider.name).is_some_and(is_server)
        })
    }

    /// The nodes that could register an account; none while this node is still meeting them.
    fn rank(&self, provider: &Provider) -> Vec<MemberId> {
        let view = self.shared.view();
        let has_met_all = view.living().all(|member| member.metadata.is_some() && member.link != LinkState::Down);
        let is_registered =
            self.accounts.lock().get(&provider.name).is_some_and(|account| account.registration.is_some());
        if has_met_all || is_registered || clock::now() > self.started + START_WAIT {
            gateways(&view, &provider.name)
        } else {
            Vec::new()
        }
    }

    pub(super) async fn keep_account(self: Arc<Self>, provider: Provider) {
        let Some(next_hop) = provider.next_hop() else { return };
        let account = Uri::of_server(&provider.server).unwrap_or_default().with_user(&provider.username);
        let mut registration = Registration::new(account, provider.credentials(), self.local(provider.transport));
        let mut inbox = self.open_inbox(&registration.tag, None);
        let is_ours = || provider.register && self.rank(&provider).first() == Some(&self.shared.me);

        let mut registrar = None::<Peer>;
        let mut failures = 0;
        loop {
            let was_ours = is_ours();
            let servers = self.resolve(&next_hop, provider.transport).await;
            if let Ok(servers) = &servers {
                self.accounts.lock().entry(provider.name.clone()).or_default().servers =
                    [servers, registrar.as_slice()].concat();
            }

            let server =
                registrar.take().map_or_else(|| servers.map(|all| all[failures as usize % all.len()].clone()), Ok);
            let result = match server {
                Ok(server) if was_ours => {
                    registration.start(server.clone(), true, clock::now());
                    self.complete(&mut registration, &mut inbox)
                        .await
                        .inspect(|_| registrar = Some(server))
                        .map(|lifetime| lifetime / 2)
                }
                server => server.map(|_| LOOKUP_INTERVAL),
            };
            failures = if result.is_ok() { 0 } else { failures + 1 };
            self.report(&provider, (was_ours || result.is_err()).then(|| result.clone().err()));

            let rank = self.rank(&provider);
            for check in 1..=result.unwrap_or(RETRY.pause(failures)).div_duration_f32(CHECK_INTERVAL) as u32 {
                sleep(CHECK_INTERVAL).await;
                // A node that was cut off may have registered too, and many registrars keep only the latest binding.
                let is_doubtful = |server: &Peer| !self.is_connected(server) || self.rank(&provider) != rank;
                if is_ours() != was_ours || check % DOUBT_CHECKS == 0 && registrar.as_ref().is_some_and(is_doubtful) {
                    break;
                }

                if let Some(server) = &registrar
                    && check % KEEP_ALIVE_CHECKS == 0
                {
                    self.keep_alive(server);
                }
            }

            if let Some(server) = registrar.take_if(|_| !is_ours()) {
                registration.start(server, false, clock::now());
                // If this fails, the binding expires.
                let _ = self.complete(&mut registration, &mut inbox).await;
            }
        }
    }

    async fn complete(
        self: &Arc<Self>,
        registration: &mut Registration,
        inbox: &mut Inbox,
    ) -> Result<Duration, String> {
        let exchange = async {
            loop {
                registration.poll_transmit(clock::now()).inspect(|(peer, message)| self.send(peer, message));
                let input = tokio::select! {
                    input = inbox.inputs.recv() => input,
                    () = clock::due(registration.poll_timeout()) => None,
                };
                if let Some(Input::Unreachable(_, reason)) = input {
                    return Err(reason);
                }

                if let Some(Input::Sip(_, response)) = input
                    && let Some(result) = registration.handle(&response, clock::now())
                {
                    let hint =
                        if matches!(response.code(), 401 | 403 | 407) { ": check username and password" } else { "" };
                    return result.map_err(|status| format!("the server answers {status}{hint}"));
                }
            }
        };
        timeout(ANSWER_TIMEOUT, exchange).await.map_err(|_| "the server does not answer")?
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
