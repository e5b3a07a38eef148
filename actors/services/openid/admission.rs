//! The rules of `meetings.openid.domains` and `groups`. Pure.

use crate::claims::UserClaims;
use crate::settings::Settings;
use starling_access::Alias;

/// Entra ID's tenant of personal Microsoft accounts, which anybody can create with an address at any domain.
const PERSONAL_MICROSOFT_TENANT: &str = "9188040d-6c67-4c5b-b112-36a304b66dad";
/// Groups of a refused user that the log names.
const LOGGED_GROUPS_MAX: usize = 20;

/// Reason why a user whom the provider has identified may not log in.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Denial {
    #[error("the provider sent no claim email; meetings.openid.scopes needs email, and the account an address")]
    NoEmail,
    #[error("the address is at {0:?}, which is not in meetings.openid.domains")]
    Domain(String),
    #[error("the claim {0} is false; set meetings.openid.trust_email if users cannot choose their own addresses")]
    Unverified(&'static str),
    #[error(
        "the provider sent no claim {0}; let it send one, or set meetings.openid.trust_email if users cannot choose their own \
         addresses"
    )]
    NoVerification(&'static str),
    #[error("Google has not verified the address: the claim email_verified is not true")]
    UnverifiedAtGoogle,
    #[error("the account is a personal Google account: it has no claim hd")]
    PersonalGoogleAccount,
    #[error("the account belongs to the Google Workspace {0:?} (claim hd), which is not in meetings.openid.domains")]
    HostedDomain(String),
    #[error("the account is a personal Microsoft account (claim tid)")]
    PersonalMicrosoftAccount,
    #[error("the provider sent no claim groups; it may need a further entry in meetings.openid.scopes")]
    NoGroups,
    #[error("the user has too many groups for a token; let the provider send only the groups of this application")]
    DistributedGroups,
    #[error("the user is in none of meetings.openid.groups, but in {first:?} ({count} in all)")]
    Groups { count: usize, first: Vec<String> },
}

/// Whether UserInfo may have a claim that the login needs and the ID token lacks.
pub(crate) fn needs_user_info(claims: &UserClaims, settings: &Settings) -> bool {
    let lacks_address = claims.email().is_none() || claims.email_verified().is_none() && !settings.trust_email;
    let requests = |scope: &str| settings.scopes.iter().any(|it| it == scope);
    // Co-owners are named by address and by group.
    let uses_address = settings.restricts_domains() || requests("email");
    let uses_groups = !settings.groups.is_empty() || requests("groups");
    claims.name().is_none()
        || uses_address && lacks_address && claims.tenant().is_none()
        || uses_groups && claims.groups().is_none()
}

/// Checks the user's domain and groups.
///
/// # Errors
/// [`Denial`].
pub(crate) fn check(claims: &UserClaims, settings: &Settings) -> Result<(), Denial> {
    if settings.restricts_domains() {
        check_domain(claims, settings)?;
    }
    if !settings.groups.is_empty() {
        check_groups(claims, settings)?;
    }
    Ok(())
}

/// The address and the groups by which the user can be a co-owner. An address counts only if `domains` would trust it.
pub(crate) fn aliases(claims: &UserClaims, settings: &Settings) -> Vec<Alias> {
    let address = if check_domain(claims, settings).is_ok() { claims.email() } else { None };
    let groups = claims.groups().unwrap_or_default().into_iter().map(Alias::of_group);
    address.map(Alias::of_email).into_iter().chain(groups).collect()
}

fn check_domain(claims: &UserClaims, settings: &Settings) -> Result<(), Denial> {
    let is_allowed = |domain: &str| {
        !settings.restricts_domains() || settings.domains.iter().any(|allowed| allowed.eq_ignore_ascii_case(domain))
    };
    let (_, domain) = claims.email().and_then(|email| email.rsplit_once('@')).ok_or(Denial::NoEmail)?;
    if !is_allowed(domain) {
        return Err(Denial::Domain(domain.to_owned()));
    }

    // No administrator assigns the addresses of Google's accounts, so `trust_email` cannot vouch for unverified ones.
    if settings.is_google() && claims.email_verified() != Some(true) {
        return Err(Denial::UnverifiedAtGoogle);
    }
    if settings.trust_email {
        return Ok(());
    }

    // A personal account keeps its verified company address after its owner has left the company.
    if settings.is_google() && !domain.eq_ignore_ascii_case("gmail.com") {
        let hosted_domain = claims.hosted_domain().ok_or(Denial::PersonalGoogleAccount)?;
        if !is_allowed(hosted_domain) {
            return Err(Denial::HostedDomain(hosted_domain.to_owned()));
        }
    }

    // The issuer of Entra ID names one tenant, so the address only selects among the members and guests of that tenant.
    if claims.tenant() == Some(PERSONAL_MICROSOFT_TENANT) {
        return Err(Denial::PersonalMicrosoftAccount);
    }
    check_verification(claims)
}

/// Checks that the provider vouches for the address. Entra ID has a claim of its own for that.
fn check_verification(claims: &UserClaims) -> Result<(), Denial> {
    match (claims.email_verified(), claims.domain_owner_verified()) {
        (Some(false), _) => Err(Denial::Unverified("email_verified")),
        (_, Some(false)) => Err(Denial::Unverified("xms_edov")),
        (Some(true), _) | (_, Some(true)) => Ok(()),
        (None, None) if claims.tenant().is_some() => Err(Denial::NoVerification("xms_edov")),
        (None, None) => Err(Denial::NoVerification("email_verified")),
    }
}

fn check_groups(claims: &UserClaims, settings: &Settings) -> Result<(), Denial> {
    let missing = if claims.has_distributed_groups() { Denial::DistributedGroups } else { Denial::NoGroups };
    let groups = claims.groups().ok_or(missing)?;
    if settings.groups.iter().any(|allowed| groups.contains(&allowed.as_str())) {
        return Ok(());
    }
    let first = groups.iter().take(LOGGED_GROUPS_MAX).map(|group| (*group).to_owned()).collect();
    Err(Denial::Groups { count: groups.len(), first })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    const GOOGLE: &str = "https://accounts.google.com";
    const TENANT: &str = "0b1c2d3e-0000-4000-8000-123456789abc";

    fn settings(issuer: &str) -> Settings {
        let domains = vec!["example.org".into(), "gmail.com".into()];
        Settings { issuer: issuer.into(), domains, ..Settings::default() }
    }

    /// A user with an address at example.org and these claims.
    fn user(mut claims: Value) -> UserClaims {
        claims.as_object_mut().unwrap().entry("email").or_insert_with(|| json!("ada@Example.org"));
        serde_json::from_value(claims).unwrap()
    }

    fn result(settings: &Settings, claims: Value) -> Result<(), Denial> {
        check(&user(claims), settings)
    }

    #[test]
    fn google_account_needs_the_hosted_domain() {
        for google in [settings(GOOGLE), settings("https://accounts.google.com/")] {
            assert_eq!(result(&google, json!({ "email_verified": true })), Err(Denial::PersonalGoogleAccount));
            assert_eq!(
                result(&google, json!({ "email_verified": true, "hd": "example.com" })),
                Err(Denial::HostedDomain("example.com".into()))
            );
            assert_eq!(result(&google, json!({ "email_verified": true, "hd": "example.org" })), Ok(()));
            assert_eq!(result(&google, json!({ "email_verified": true, "email": "ada@gmail.com" })), Ok(()));
        }

        assert_eq!(result(&Settings { domains: Vec::new(), ..settings(GOOGLE) }, json!({})), Ok(()));
    }

    #[test]
    fn trusted_personal_google_account_needs_a_verified_address() {
        let google = Settings { trust_email: true, ..settings(GOOGLE) };
        assert_eq!(result(&google, json!({ "email_verified": true })), Ok(()));
        assert_eq!(result(&google, json!({ "email_verified": false })), Err(Denial::UnverifiedAtGoogle));
    }

    #[test]
    fn entra_admits_its_tenant_if_the_domain_is_verified() {
        let entra = settings(&format!("https://login.microsoftonline.com/{TENANT}/v2.0"));
        assert_eq!(result(&entra, json!({ "tid": TENANT })), Err(Denial::NoVerification("xms_edov")));
        for verified in [json!(true), json!("1")] {
            assert_eq!(result(&entra, json!({ "tid": TENANT, "xms_edov": verified })), Ok(()));
        }

        for verified in [json!(false), json!("0")] {
            let claims = json!({ "tid": TENANT, "xms_edov": verified });
            assert_eq!(result(&entra, claims), Err(Denial::Unverified("xms_edov")));
        }
        let personal = json!({ "tid": PERSONAL_MICROSOFT_TENANT, "xms_edov": true });
        assert_eq!(result(&entra, personal), Err(Denial::PersonalMicrosoftAccount));
    }

    #[test]
    fn address_without_verification_is_no_alias_and_fits_no_domain() {
        let strict = settings("https://login.example.org");
        let everybody = Settings { domains: vec![crate::EVERY_DOMAIN.into()], ..strict.clone() };
        assert_eq!(result(&strict, json!({})), Err(Denial::NoVerification("email_verified")));
        assert_eq!(result(&everybody, json!({})), Ok(()));

        assert_eq!(aliases(&user(json!({})), &everybody), []);
        assert_eq!(aliases(&user(json!({ "email_verified": true })), &everybody), [Alias::of_email("ada@example.org")]);
    }

    #[test]
    fn trust_email_admits_unverified_addresses_of_the_domains_only() {
        let strict = settings("https://login.example.org");
        let trusting = Settings { trust_email: true, ..strict.clone() };
        for verified in [json!(false), json!("false"), json!("False"), json!(0)] {
            let claims = json!({ "email_verified": verified });
            assert_eq!(result(&strict, claims.clone()), Err(Denial::Unverified("email_verified")));
            assert_eq!(result(&trusting, claims), Ok(()));
        }

        let outsider = json!({ "email": "ada@example.org@example.com" });
        assert_eq!(result(&trusting, outsider), Err(Denial::Domain("example.com".into())));
        assert_eq!(result(&trusting, json!({ "email": "example.org" })), Err(Denial::NoEmail));
    }
}
