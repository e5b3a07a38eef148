//! Orders a certificate from an ACME server (RFC 8555).

use crate::account::{Accounts, ExternalAccount};
use crate::state::ChallengeKind;
use crate::wire::{Challenge, PemCertificate};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, CertificateIdentifier, ChallengeType, Error as AcmeError,
    HttpClient, Identifier, NewOrder, Order, OrderStatus, RetryPolicy,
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
    /// Key for servers that require external account binding.
    pub external_account: Option<ExternalAccount>,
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
    #[error("the server creates no account")]
    Account(#[source] AcmeError),
    #[error("the server offers none of the challenges {0:?} for {1}")]
    NoChallenge(Vec<ChallengeKind>, String),
    #[error("the server refuses the order without a reason")]
    Invalid,
    #[error("{domain} could not be verified: {problem}")]
    Refused { domain: String, problem: String },
}

/// Orders a certificate, as the successor of `replaces`. `publish` gives each challenge to all nodes before the server sends
/// it. `kind` becomes another challenge of the settings if the server does not offer this one.
pub(crate) async fn order(
    settings: &AcmeSettings,
    accounts: &Accounts,
    replaces: Option<CertificateIdentifier<'_>>,
    kind: &mut ChallengeKind,
    publish: Publish<'_>,
) -> Result<PemCertificate, OrderError> {
    let names: Vec<Identifier> = settings.domains.iter().cloned().map(Identifier::Dns).collect();
    let mut order = match new_order(&account(accounts).await?, &names, replaces).await {
        Err(AcmeError::Api(problem)) if problem.r#type.as_deref() == Some(UNKNOWN_ACCOUNT) => {
            accounts.remove();
            new_order(&account(accounts).await?, &names, None).await?
        }
        order => order?,
    };
    start_challenges(&mut order, kind, &settings.challenges, publish).await?;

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

/// Client for requests to the ACME server.
pub(crate) fn client() -> reqwest::Result<reqwest::Client> {
    starling_http_client::http_client().timeout(REQUEST_TIMEOUT).build()
}

/// The node's account, or a new one.
async fn account(accounts: &Accounts) -> Result<Account, OrderError> {
    let is_new = accounts.record().is_none();
    accounts.open(Account::builder_with_http(Box::new(Client(client()?)))).await.map_err(|error| match error {
        AcmeError::Api(_) if is_new => OrderError::Account(error),
        _ => OrderError::Acme(error),
    })
}

/// Creates an order. Servers refuse `replaces` with errors of many types, for example if another account has ordered the
/// certificate, or an earlier order has named it. So any failure is followed by an order without it.
async fn new_order(
    account: &Account,
    names: &[Identifier],
    replaces: Option<CertificateIdentifier<'_>>,
) -> Result<Order, AcmeError> {
    if let Some(replaces) = replaces {
        match account.new_order(&NewOrder::new(names).replaces(replaces)).await {
            Ok(order) => return Ok(order),
            Err(AcmeError::Unsupported(_)) => {}
            Err(error) => tracing::info!(%error, "the order of a replacement has failed; ordering a new certificate"),
        }
    }
    account.new_order(&NewOrder::new(names)).await
}

/// Text of an error and of its causes.
pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}

const fn challenge_type(kind: ChallengeKind) -> ChallengeType {
    match kind {
        ChallengeKind::TlsAlpn => ChallengeType::TlsAlpn01,
        ChallengeKind::Http => ChallengeType::Http01,
    }
}

/// Publishes the challenges of all domains that are not verified yet, and has the server send them.
async fn start_challenges(
    order: &mut Order,
    kind: &mut ChallengeKind,
    usable: &[ChallengeKind],
    publish: Publish<'_>,
) -> Result<(), OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }

        let domain = authorization.identifier().to_string();
        let is_offered =
            |kind: &ChallengeKind| authorization.challenges.iter().any(|offer| offer.r#type == challenge_type(*kind));
        *kind = [*kind].into_iter().chain(usable.iter().copied()).find(is_offered).unwrap_or(*kind);

        let missing = || OrderError::NoChallenge(usable.to_vec(), domain.clone());
        let mut challenge = authorization.challenge(challenge_type(*kind)).ok_or_else(missing)?;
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
