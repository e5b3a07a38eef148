//! Orders a certificate from an ACME server (RFC 8555).

use crate::state::ChallengeKind;
use crate::store::Store;
use crate::wire::{Challenge, PemCertificate};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error as AcmeError, HttpClient,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use std::pin::Pin;
use std::time::Duration;

/// Time limit for each request to the ACME server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for the server to verify all domains, and to issue the certificate.
const VERIFICATION_TIMEOUT: Duration = Duration::from_secs(120);

/// Error of an ACME server that does not have the account (RFC 8555 §6.7).
const UNKNOWN_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

/// The certificate to order.
#[derive(Clone, Debug)]
pub struct AcmeSettings {
    /// DNS names.
    pub domains: Vec<String>,
    /// Challenges that reach the nodes, the first one preferred.
    pub challenges: Vec<ChallengeKind>,
    /// Contact of the account; empty = none.
    pub email: String,
    /// Directory of the ACME server.
    pub url: String,
}

/// Gives a challenge to all nodes.
pub(crate) type Publish<'a> = &'a (dyn Fn(Challenge) -> BoxFuture<'a, ()> + Send + Sync);

/// Reason why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderError {
    #[error(transparent)]
    Acme(#[from] AcmeError),
    #[error("cannot create an HTTP client")]
    Client(#[from] reqwest::Error),
    #[error("cannot create a signing request")]
    Request(#[from] rcgen::Error),
    #[error("the server does not offer the {0:?} challenge for {1}")]
    NoChallenge(ChallengeKind, String),
    #[error("the server refuses the order without a reason")]
    Invalid,
    #[error("{domain} could not be verified: {problem}")]
    Refused { domain: String, problem: String },
}

/// Orders a certificate. `publish` gives each challenge to all nodes before the server sends it.
pub(crate) async fn order(
    settings: &AcmeSettings,
    store: &Store,
    kind: ChallengeKind,
    publish: Publish<'_>,
) -> Result<PemCertificate, OrderError> {
    let names: Vec<Identifier> = settings.domains.iter().cloned().map(Identifier::Dns).collect();
    let new = NewOrder::new(&names);
    let mut order = match account(settings, store).await?.new_order(&new).await {
        Err(AcmeError::Api(problem)) if problem.r#type.as_deref() == Some(UNKNOWN_ACCOUNT) => {
            store.remove_account();
            account(settings, store).await?.new_order(&new).await?
        }
        order => order?,
    };
    start_challenges(&mut order, kind, publish).await?;
    let retries = RetryPolicy::default().timeout(VERIFICATION_TIMEOUT);
    let status = order.poll_ready(&retries).await;
    if !matches!(status, Ok(OrderStatus::Ready)) {
        // The domains have the reason, not the order.
        let refused = refused_domain(&mut order).await;
        return Err(refused.unwrap_or_else(|| status.err().map_or(OrderError::Invalid, OrderError::Acme)));
    }
    let key = KeyPair::generate()?;
    let mut request = CertificateParams::new(settings.domains.clone())?;
    request.distinguished_name = DistinguishedName::new();
    order.finalize_csr(request.serialize_request(&key)?.der()).await?;
    let chain = order.poll_certificate(&retries).await?;
    Ok(PemCertificate(format!("{}{chain}", key.serialize_pem())))
}

/// The stored account, or a new one.
async fn account(settings: &AcmeSettings, store: &Store) -> Result<Account, OrderError> {
    let client = Client(crate::http_client().timeout(REQUEST_TIMEOUT).build()?);
    let builder = Account::builder_with_http(Box::new(client));
    if let Some(credentials) = store.account(&settings.url, &settings.email) {
        return Ok(builder.from_credentials(credentials).await?);
    }
    let contact = format!("mailto:{}", settings.email);
    let contact: &[&str] = if settings.email.is_empty() { &[] } else { &[&contact] };
    let new = NewAccount { contact, terms_of_service_agreed: true, only_return_existing: false };
    let (account, credentials) = builder.create(&new, settings.url.clone(), None).await?;
    store.save_account(&settings.url, &settings.email, credentials);
    Ok(account)
}

/// Publishes the challenges of all domains that are not verified yet, and has the server send them.
async fn start_challenges(order: &mut Order, kind: ChallengeKind, publish: Publish<'_>) -> Result<(), OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let domain = authorization.identifier().to_string();
        let acme_type = match kind {
            ChallengeKind::TlsAlpn => ChallengeType::TlsAlpn01,
            ChallengeKind::Http => ChallengeType::Http01,
        };
        let mut challenge =
            authorization.challenge(acme_type).ok_or_else(|| OrderError::NoChallenge(kind, domain.clone()))?;
        let key_authorization = challenge.key_authorization().as_str().to_owned();
        publish(Challenge { domain, token: challenge.token.clone(), key_authorization }).await;
        challenge.set_ready().await?;
    }
    Ok(())
}

/// The domain that the server could not verify, with its reason.
async fn refused_domain(order: &mut Order) -> Option<OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        let domain = authorization.identifier().to_string();
        let Ok(state) = authorization.refresh().await else { continue };
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            let problem = problem.detail.clone().unwrap_or_else(|| problem.to_string());
            return Some(OrderError::Refused { domain, problem });
        }
    }
    None
}

/// HTTP client with a time limit.
struct Client(reqwest::Client);

impl HttpClient for Client {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, AcmeError>> + Send>> {
        let client = self.0.clone();
        Box::pin(async move {
            let failed = |error| AcmeError::Other(Box::new(error));
            let request = request.map(reqwest::Body::wrap).try_into().map_err(failed)?;
            let response = client.execute(request).await.map_err(failed)?;
            Ok(http::Response::<reqwest::Body>::from(response).into())
        })
    }
}
