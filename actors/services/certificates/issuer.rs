//! Orders and renews the certificate of the cluster, and shares it: one node orders, and all nodes answer the challenges of
//! the certificate authority and use the certificate.

use crate::account::Accounts;
use crate::acme::{self, AcmeSettings, OrderError};
use crate::certificate::Certificate;
use crate::files::unix_time;
use crate::renewal::{Advice, ORDER_BACKOFF};
use crate::renewal_info;
use crate::resolver::Certificates;
use crate::state::{ChallengeKind, Effect, Input, State};
use crate::store::Store;
use crate::wire::{Challenge, GetStatus, Install, NodeStatus, PemCertificate, Receipt, Subject};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use instant_acme::{CertificateIdentifier, Error as AcmeError};
use parking_lot::Mutex;
use starling_cluster::member::{MemberId, NodeId};
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::node_calls::{call_all, call_node, other_nodes};
use starling_runtime::service::{CallRejection, Handler, Request, Routes};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::sleep;

/// Time limit for another node's answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Orders the certificate of this node, or receives it from another one. Clones share their state.
#[derive(Clone, Debug)]
pub struct Issuer(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    settings: AcmeSettings,
    certificates: Certificates,
    store: Arc<Store>,
    accounts: Accounts,
    state: Mutex<State>,
    /// The certificate in use.
    current: Mutex<Option<(PemCertificate, Certificate)>>,
    /// Ends a sleep: another node has sent a certificate, or is renewing the current one.
    wake: Notify,
}

/// Decides between certificates with the same start: some certificate authorities round it down to the day.
#[derive(Clone, Copy)]
enum Age {
    JustIssued,
    Unknown,
}

impl Issuer {
    /// Uses the stored certificate, if there is one for these domains.
    #[must_use]
    pub fn new(mut settings: AcmeSettings, me: NodeId, data_dir: Option<PathBuf>, certificates: Certificates) -> Self {
        settings.domains.iter_mut().for_each(|domain| domain.make_ascii_lowercase());
        settings.domains.sort();
        settings.domains.dedup();

        let store = Arc::new(Store::new(data_dir));
        let state = Mutex::new(State::new(me, settings.challenges.clone()));
        let accounts = Accounts::new(settings.clone(), Arc::clone(&store));
        let current = Mutex::default();
        let wake = Notify::new();
        let issuer = Self(Arc::new(Shared { settings, certificates, store, accounts, state, current, wake }));
        if let Some(stored) = issuer.0.store.certificate(&issuer.0.settings.url) {
            issuer.install(&PemCertificate(stored), Age::Unknown);
        }

        issuer
    }

    /// Renews the certificate until the task is aborted.
    pub async fn run(self, cluster: Arc<dyn ClusterHandle>) {
        let mut input = self.installed().unwrap_or(Input::Woken);
        loop {
            let effect = self.0.state.lock().handle(input, unix_time());
            input = match effect {
                Effect::Sleep(pause) => tokio::select! {
                    () = sleep(pause) => Input::Woken,
                    () = self.0.wake.notified() => self.installed().unwrap_or(Input::Woken),
                },
                Effect::Compare => self.compare(&*cluster).await,
                Effect::Poll => Input::Advised(self.poll().await),
                Effect::Order(kind) => self.order(&*cluster, kind).await,
            };
        }
    }

    /// Answers the other nodes. A node without an issuer tells them that it orders no certificate.
    pub fn register(issuer: Option<Self>, routes: &mut Routes) {
        let answers = &Arc::new(Answers(issuer));
        routes.add::<GetStatus>(answers);
        routes.add::<Challenge>(answers);
        routes.add::<Install>(answers);
    }

    /// This node's state for a caller whose certificate has this start.
    fn status(&self, issued_at: u64) -> NodeStatus {
        let current = self.0.current.lock().clone();
        let newer = current.filter(|(_, certificate)| certificate.validity.start.as_secs() > issued_at);
        let certificate = newer.map(|(pem, _)| pem);
        let account = self.0.accounts.record();

        if self.0.state.lock().join_renewal(issued_at) {
            self.0.wake.notify_one();
        }
        NodeStatus { certificate, account, ..self.0.state.lock().status(unix_time()) }
    }

    /// Asks the certificate authority for the renewal window.
    async fn poll(&self) -> Advice {
        let Some(certificate) = self.identifier() else { return Advice::Unsupported };
        renewal_info::fetch(&self.0.settings.url, &certificate).await
    }

    /// Asks the other nodes for their states, and uses the newest certificate.
    async fn compare(&self, cluster: &dyn ClusterHandle) -> Input {
        let issued_at =
            self.0.current.lock().as_ref().map_or(0, |(_, certificate)| certificate.validity.start.as_secs());
        let request = GetStatus { subject: self.subject(), issued_at };
        let nodes = other_nodes(cluster);
        let answers = call_all(&nodes, |node| call_node(cluster, node, &request, CALL_TIMEOUT).map(Result::ok)).await;

        let mut statuses: BTreeMap<_, _> = answers.silent.into_iter().map(|node| (node.node_id, None)).collect();
        let mut has_received = false;
        for (node, status) in answers.answered {
            let Some(status) = status else { continue };
            self.0.accounts.adopt(status.account.as_ref());
            has_received |= status.certificate.as_ref().is_some_and(|pem| self.receive(&node, pem, Age::Unknown));
            statuses.insert(node.node_id, Some(status));
        }

        let installed = if has_received { self.installed() } else { None };
        installed.unwrap_or(Input::Compared(statuses))
    }

    /// Orders a certificate and gives it to all nodes.
    async fn order(&self, cluster: &dyn ClusterHandle, mut kind: ChallengeKind) -> Input {
        let Shared { settings, accounts, certificates, .. } = &*self.0;
        tracing::info!(domains = ?settings.domains, server = settings.url, ?kind, "ordering a certificate");
        let publish = |challenge: Challenge| -> BoxFuture<'_, ()> {
            certificates.add_challenge(challenge.clone());
            Box::pin(async move { tell_all(cluster, &challenge).await })
        };
        let ordered = acme::order(settings, accounts, self.identifier(), &mut kind, &publish).await;
        let result = if ordered.is_ok() { "issued" } else { "failed" };

        metrics::counter!("starling_tls_orders_total", "result" => result).increment(1);
        let certificate = match ordered {
            Ok(certificate) => certificate,
            Err(error) => {
                self.report(&error, kind);
                return Input::Failed;
            }
        };
        if !self.use_newer(&certificate, Age::JustIssued) {
            tracing::warn!(server = settings.url, "the certificate authority has issued an unusable certificate");
            return Input::Failed;
        }

        tracing::info!(domains = ?settings.domains, "certificate issued");
        let subject = self.subject();
        let account = accounts.record();
        tell_all(cluster, &Install { subject, certificate, account }).await;
        self.installed().unwrap_or(Input::Failed)
    }

    /// Logs why there is no certificate, and what to check.
    fn report(&self, error: &OrderError, kind: ChallengeKind) {
        let check = match (error, kind) {
            (OrderError::Refused { .. }, ChallengeKind::TlsAlpn) => {
                "check that the name leads to this cluster, and port 443 of it to tls.port"
            }
            (OrderError::Refused { .. }, ChallengeKind::Http) => {
                "check that the name leads to this cluster, and port 80 of it to tls.redirect_port"
            }
            (OrderError::Account(_), _) => {
                "check tls.email, and tls.eab_key_id and tls.eab_hmac_key if the certificate authority requires external \
                 account binding; a key may expire, or be valid for one account only"
            }
            (OrderError::NoChallenge(..), _) => "check that tls.port and tls.redirect_port are not 0",
            (OrderError::Acme(AcmeError::Api(_)) | OrderError::Invalid, _) => {
                "the certificate authority refuses the order"
            }
            _ => "check that this node reaches tls.acme_url",
        };

        let cause = acme::with_causes(error);
        let pause = ORDER_BACKOFF.pause(self.0.state.lock().failures() + 1);
        let domains = &self.0.settings.domains;
        tracing::warn!(?domains, error = cause, next_order_in = ?pause, "no certificate was issued: {check}");
    }

    /// Uses the certificate of another node if it is newer. Returns whether it is used.
    fn receive(&self, from: &MemberId, certificate: &PemCertificate, age: Age) -> bool {
        let is_used = self.use_newer(certificate, age);
        if is_used {
            tracing::info!(%from, "received the certificate of the cluster");
            self.0.wake.notify_one();
        }
        is_used
    }

    /// Uses and stores a certificate if it is newer than the current one. Returns whether it is used.
    fn use_newer(&self, pem: &PemCertificate, age: Age) -> bool {
        let is_used = self.install(pem, age);
        if is_used {
            let shared = Arc::clone(&self.0);
            let pem = pem.clone();
            tokio::task::spawn_blocking(move || shared.store.save_certificate(&shared.settings.url, &pem.0));
        }
        is_used
    }

    /// Uses a certificate if it is for the configured domains, and newer than the current one.
    fn install(&self, pem: &PemCertificate, age: Age) -> bool {
        let Ok(certificate) = Certificate::from_pem(&pem.0, &pem.0) else { return false };
        let has_domain = |domain| certificate.domains.contains(domain);
        let start = certificate.validity.start;
        let mut current = self.0.current.lock();
        let is_newer = current.as_ref().is_none_or(|(current_pem, current)| match age {
            Age::JustIssued => current.validity.start <= start && current_pem != pem,
            Age::Unknown => current.validity.start < start,
        });
        let is_used = is_newer && self.0.settings.domains.iter().all(has_domain);
        if is_used {
            *current = Some((pem.clone(), certificate.clone()));
            self.0.certificates.set(certificate);
        }

        is_used
    }

    fn subject(&self) -> Subject {
        let AcmeSettings { domains, url, .. } = &self.0.settings;
        Subject { domains: domains.clone(), acme_url: url.clone() }
    }

    fn installed(&self) -> Option<Input> {
        self.0.current.lock().as_ref().map(|(_, certificate)| Input::Installed(certificate.issued()))
    }

    fn identifier(&self) -> Option<CertificateIdentifier<'static>> {
        self.0.current.lock().as_ref().and_then(|(_, certificate)| certificate.identifier())
    }
}

/// Calls all other nodes. Those that do not answer ask for the certificate themselves.
async fn tell_all(cluster: &dyn ClusterHandle, request: &impl Request) {
    let nodes = other_nodes(cluster);
    for node in call_all(&nodes, |node| call_node(cluster, node, request, CALL_TIMEOUT).map(Result::ok)).await.silent {
        tracing::debug!(%node, "a node has not received the challenge or certificate");
    }
}

/// The handler of the other nodes' requests.
struct Answers(Option<Issuer>);

impl Answers {
    fn issuer_of(&self, subject: &Subject) -> Option<&Issuer> {
        self.0.as_ref().filter(|issuer| issuer.subject() == *subject)
    }
}

impl Handler<GetStatus> for Answers {
    async fn handle(&self, _: &MemberId, request: GetStatus) -> Result<Option<NodeStatus>, CallRejection> {
        Ok(self.issuer_of(&request.subject).map(|issuer| issuer.status(request.issued_at)))
    }
}

impl Handler<Challenge> for Answers {
    async fn handle(&self, _: &MemberId, challenge: Challenge) -> Result<Receipt, CallRejection> {
        let Some(issuer) = &self.0 else { return Ok(Receipt::Unused) };
        issuer.0.certificates.add_challenge(challenge);
        Ok(Receipt::Done)
    }
}

impl Handler<Install> for Answers {
    async fn handle(&self, from: &MemberId, request: Install) -> Result<Receipt, CallRejection> {
        let Some(issuer) = self.issuer_of(&request.subject) else { return Ok(Receipt::Unused) };
        issuer.0.accounts.adopt(request.account.as_ref());
        issuer.receive(from, &request.certificate, Age::JustIssued);
        Ok(Receipt::Done)
    }
}
